//! Answers queries from the agent's own knowledge, without asking other hosts.
//!
//! Every agent has a copy of the ledger, so this works without a leader. Operators can see what
//! happened even while the mesh has no quorum.

use crate::{
    exit_code::Exit,
    requests::{Answer, Failure, Query},
    views::{self, FullMeshView, PreviewView, RollbackView, envelope::SCHEMA, find_peer},
};
use protocol::{
    agent::Agent,
    document::problem::did_you_mean,
    ledger::incident::Incident,
    types::{
        id::{IncidentId, PeerId},
        refusal::Refusal,
        time::Now,
    },
};
use protocol::{
    ledger::track_record::TrackRecord,
    types::document_key::{DocumentKey, DocumentKind},
};
use serde::Serialize;
use std::collections::BTreeMap;

/// People copy this address, so it is short. A connected machine learns more hosts.
const VOTERS_NAMED: usize = 5;

const ONLY_A_SLICE: &str =
    "this host keeps only its own part of a large mesh's data: run this command on a voter";

pub fn answer(agent: &Agent, now: Now, counters: &BTreeMap<String, u64>, query: &Query) -> Answer {
    let (ledger, at) = (agent.ledger(), agent.log_now(now));
    let latest = ledger.documents().revision();
    let no_peer = |name: &str| {
        let names = ledger.roster().hosts().map(|(_, member)| member.info().name.as_str());
        let hint = did_you_mean(name, names);
        let hint = hint.unwrap_or_else(|| "`hearten host list` names them".to_owned());
        Failure::not_found(format!("there is no host \"{name}\": {hint}"))
    };
    let no_revision = |wanted: u64| {
        let oldest = ledger.documents().oldest_revision();
        Failure::not_found(if wanted > latest {
            format!("there is no revision {wanted}: the latest is {latest}")
        } else {
            format!(
                "the mesh keeps only revisions {oldest} to {latest}: apply your own copy of older documents"
            )
        })
    };
    let peer = |name: &str| find_peer(agent, name).ok_or_else(|| no_peer(name));
    let incident = |id: IncidentId| -> Result<&Incident, Refusal> {
        ledger.incidents().get(&id).ok_or(Refusal::UnknownIncident { incident: id })
    };
    let whole = || ledger.whole().ok_or_else(|| Failure::unavailable(ONLY_A_SLICE));
    if needs_whole_ledger(query) {
        whole()?;
    }
    Ok(match query {
        Query::Status => json(&views::full_status::FullStatus::of(agent, now))?,
        Query::Peers => views::peers(agent),
        Query::Secrets => views::secrets::secrets(ledger),
        Query::Recipients => views::secrets::recipients(ledger),
        Query::Peer { name } => {
            let (id, member) = peer(name)?;
            views::peer(agent, id, member, now)
        }
        Query::Incidents { open, peer, since } => {
            let known = |name: &String| known_peer(agent, name).ok_or_else(|| no_peer(name));
            let peer = peer.as_ref().map(known).transpose()?;
            views::incidents(agent, now, *open, peer, *since)
        }
        // Only the daemon can ask the hosts.
        Query::Events { .. } => views::envelope::list(Vec::<views::incident_row::EventRow>::new()),
        Query::Incident { id } => views::incident(agent, now, incident(*id)?),
        Query::Explain { id } => views::explain(agent, now, incident(*id)?),
        Query::WhyNot { check, peer: name } => views::why_not(agent, now, check, peer(name)?.0)?,
        Query::Documents => views::documents(agent),
        Query::Document { key } => views::document(agent, key)
            .ok_or_else(|| Refusal::UnknownDocument { key: key.clone() })?,
        Query::History => views::history(agent),
        Query::Mesh => json(&FullMeshView::of(agent, now).ok_or(Refusal::NotFounded)?)?,
        Query::Sources => json(&views::past::SourcesView::of(ledger, at))?,
        Query::Past { since, id } => json(&views::past::PastView::of(ledger, *since, *id))?,
        Query::TrackRecord { runbook: name } => {
            let key = DocumentKey { kind: DocumentKind::Runbook, name: name.clone() };
            let runbook = ledger.documents().runbooks().find(|one| one.name == *name);
            let mut record = json(&TrackRecord::of(
                ledger,
                runbook.ok_or(Refusal::UnknownDocument { key })?,
                at,
            ))?;
            record["schema"] = SCHEMA.into();
            record
        }
        Query::MeshAddress => {
            json(&views::mesh_address(agent, VOTERS_NAMED).ok_or(Refusal::NotFounded)?)?
        }
        Query::RevisionsInUse => json(&ledger.revisions_in_use())?,
        Query::Proposals => {
            let with_state =
                whole()?.proposals().map(|open| (open, ledger.check_open(open, at).err()));
            json(&with_state.collect::<Vec<_>>())?
        }
        Query::Preview { sources } => json(&PreviewView::of(agent, sources))?,
        Query::Difference { from, to } => {
            let to = to.unwrap_or(latest);
            views::difference(agent, *from, to).ok_or_else(|| no_revision((*from).max(to)))?
        }
        Query::Rollback { revision } => {
            json(&RollbackView::of(agent, *revision).ok_or_else(|| no_revision(*revision))?)?
        }
        Query::Checks => views::checks(agent),
        Query::Runbooks => views::runbooks(agent),
        Query::Plan { runbook, peer: name } => views::plan(agent, runbook, peer(name)?.0, at)?,
        Query::Maintenances => views::maintenances(agent, at),
        Query::Alerts => views::alerts(agent, at),
        Query::Jobs => views::jobs(agent, at),
        Query::Job { name } => views::job(agent, name, at)?,
        Query::AgentlessHosts => views::agentless_hosts(agent),
        Query::Stats { by, days } => {
            let mut answer = views::stats(agent, *by, at, *days);
            answer["letter"] =
                protocol::agent::leader::letter::weekly_letter(agent.context(), at).text.into();
            answer
        }
        Query::RaftMembers => views::members(agent),
        Query::Counters => {
            json(&views::CountersView { schema: SCHEMA, counters: counters.clone() })?
        }
    })
}

/// Whether the answer depends on state of which a slice has nothing.
const fn needs_whole_ledger(query: &Query) -> bool {
    matches!(
        query,
        Query::Explain { .. }
            | Query::Events { .. }
            | Query::WhyNot { .. }
            | Query::Plan { .. }
            | Query::Maintenances
            | Query::Proposals
            | Query::Jobs
            | Query::Job { .. }
            | Query::AgentlessHosts
            | Query::Past { .. }
            | Query::TrackRecord { .. }
            | Query::Stats { .. }
    )
}

/// Converts a view to JSON. It can only fail because of a bug.
pub fn json(view: &impl Serialize) -> Answer {
    serde_json::to_value(view).map_err(|error| Failure::new(Exit::Failed, error.to_string()))
}

/// Also finds hosts that left the mesh, because their incidents remain.
pub fn known_peer(agent: &Agent, name: &str) -> Option<PeerId> {
    find_peer(agent, name).map(|(peer, _)| peer).or_else(|| {
        let roster = agent.ledger().roster();
        let mut affected = agent.ledger().incidents().values().rev().map(|incident| incident.peer);
        affected.find(|peer| roster.name(*peer) == name || peer.to_string() == name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::views::{StatusView, test_fixtures::Sample};
    use protocol::ledger::slice::Slicer;

    fn ask(sample: &Sample, query: &Query) -> Answer {
        answer(&sample.agent, sample.now(), &BTreeMap::new(), query)
    }

    fn keep_only_a_slice(sample: &mut Sample) {
        let mut slicer = Slicer::default();
        slicer.follow(sample.agent.ledger());
        sample.restart_with(slicer.slice_for(sample.agent.info().id).to_ledger());
    }

    #[test]
    fn slice_does_not_claim_that_there_is_no_maintenance() {
        let mut sample = Sample::quiet();
        sample.maintain("kernel", "web");
        assert!(ask(&sample, &Query::Maintenances).unwrap().to_string().contains("kernel"));
        keep_only_a_slice(&mut sample);
        for query in [Query::Maintenances, Query::Proposals, Query::Jobs] {
            assert_eq!(ask(&sample, &query).unwrap_err().message, ONLY_A_SLICE);
        }
        assert!(ask(&sample, &Query::Mesh).is_ok(), "operators can still sign");
    }

    #[test]
    fn status_from_a_slice_is_a_warning_even_if_all_known_hosts_are_well() {
        let status = |sample: &Sample| StatusView {
            quorum: true,
            hosts: Vec::new(),
            ..serde_json::from_value(ask(sample, &Query::Status).unwrap()).unwrap()
        };
        let mut sample = Sample::quiet();
        assert_eq!(status(&sample).plugin_code(), 0);
        keep_only_a_slice(&mut sample);
        assert_eq!(status(&sample).plugin_code(), 1);
        assert!(status(&sample).headline().contains("db-1: the storm brake, maintenance"));
    }
}
