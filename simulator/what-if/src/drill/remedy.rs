//! Says what a surprise means, and what to change.

use super::fault::{Fault, Part, Stage};
use crate::mesh::{Host, Vote};
use protocol::{
    document::{Document, Retry},
    drill_report::SurpriseKind,
    ledger::incident::Incident,
    types::{id::Name, incident_state::IncidentState, refusal::Refusal, time::format_span},
};
use simulator::trial::Trial;

const SHORTEN_MAINTENANCE: &str = "shorten the `[[maintenance]]`, or narrow its `where`";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) kind: SurpriseKind,
    pub(super) effect: String,
    pub(super) remedy: String,
    /// The host and the step whose absence shows it.
    pub(super) missing: (Option<Name>, Option<String>),
}

pub(super) fn for_quorum(stage: &Stage<'_>, fault: &Fault) -> Finding {
    let lost: Vec<&Name> =
        fault.0.iter().filter(|part| part.is_silence()).flat_map(Part::hosts).collect();
    let voters: Vec<&Host> = stage.mesh.voters().collect();
    let (hit, down): (Vec<&Host>, Vec<&Host>) = voters
        .iter()
        .filter(|host| !host.is_up || lost.contains(&&host.name))
        .partition(|host| host.is_up);
    let effect = match (hit.len(), voters.len()) {
        (_, 1) => "it has the only voter, so most repairs stop".to_owned(),
        (hit, all) if down.is_empty() => {
            format!("{hit} of {all} voters are there, so most repairs stop")
        }
        (hit, all) => {
            format!("{} of {all} voters are gone then, so most repairs stop", hit + down.len())
        }
    };
    let voters_in = |zone: &str| voters.iter().filter(|host| host.zone() == zone).count();
    let mut others: Vec<&Host> = stage
        .mesh
        .hosts
        .iter()
        .filter(|host| host.is_up && !host.votes() && !lost.contains(&&host.name))
        .collect();
    others.sort_by_key(|host| voters_in(host.zone()));
    let promote = |host: &Host| format!("hearten host promote {}", host.name);
    let remedy = match (&down[..], &others[..], hit.iter().rfind(|host| host.vote != Vote::Leader))
    {
        ([first, ..], ..) => format!("bring back {}", first.name),
        _ if stage.mesh.hosts.len() < 3 => {
            "add hosts: it takes three voters to outlive one".to_owned()
        }
        _ if lost.len() > 1 && stage.mesh.zones().len() < 3 => {
            "put a voter into a third zone: of two zones, one always has the majority".to_owned()
        }
        (_, [first, second, ..], None) => {
            let elsewhere =
                others.iter().find(|host| host.zone() != first.zone()).unwrap_or(second);
            format!("{}; {}", promote(first), promote(elsewhere))
        }
        (_, [first, ..], Some(voter)) => {
            format!("{}; hearten host demote {}", promote(first), voter.name)
        }
        _ => "let more hosts vote, with `hearten host promote`".to_owned(),
    };
    Finding { kind: SurpriseKind::LostQuorum, effect, remedy, missing: (None, None) }
}

pub(super) fn for_hold(
    trial: &Trial<'_>,
    incident: &Incident,
    step: u32,
    refusal: &Refusal,
) -> Finding {
    let runbook = incident.plan.as_ref().map_or("", |plan| plan.name.as_str());
    let step = incident.step(step).map_or("", |step| &step.name);
    let host =
        trial.ledger().roster().current_or_former(incident.peer).map(|it| it.info().name.clone());
    let remedy = match refusal.word() {
        "no-worker" => format!(
            "change `where` or `by` of step \"{step}\" in runbook \"{runbook}\", or label a host for it"
        ),
        "parameter" => format!(
            "give the hosts what runbook \"{runbook}\" needs, in `[[host]]` documents, or give its parameter a `default`"
        ),
        "maintenance" => SHORTEN_MAINTENANCE.to_owned(),
        "quorum-lost" => "let more hosts vote, with `hearten host promote`".to_owned(),
        "not-attested" => "add hosts, or lower the number of witnesses in `[mesh]`".to_owned(),
        "min-healthy" => format!(
            "lower `min_healthy_percent` for runbook \"{runbook}\": too few hosts can meet it"
        ),
        _ => format!("loosen the limits of runbook \"{runbook}\""),
    };
    let effect =
        format!("step \"{step}\" never runs: {refusal}").trim_end_matches([':', ' ']).to_owned();
    Finding { kind: SurpriseKind::HeldBack, effect, remedy, missing: (host, Some(step.to_owned())) }
}

/// `incident` is that of the problem, at the end of the time.
pub(super) fn for_silence(
    stage: &Stage<'_>,
    fault: &Fault,
    problem: &Part,
    incident: Option<&Incident>,
) -> Finding {
    let notifiers = stage.catalog.documents().filter_map(|it| it.as_notifier()).count();
    let down = fault
        .0
        .iter()
        .find_map(|part| if let Part::NotifierDown(name) = part { Some(name) } else { None });
    let remedy = match (down, incident) {
        _ if notifiers == 0 => "add a notifier, with `hearten notifier add`".to_owned(),
        (Some(_), _) if notifiers == 1 => "add a second notifier".to_owned(),
        (Some(down), Some(one)) if !one.notices.is_empty() => {
            format!("let \"{down}\" `escalate` to another notifier, or notify both")
        }
        (_, None) if is_under_maintenance(stage, problem) => SHORTEN_MAINTENANCE.to_owned(),
        (_, None) => match problem.check() {
            Some(check) => format!(
                "it opens no incident: see `hearten explain --check {} --host HOST`, and its `start_delay`",
                check.base()
            ),
            None => "it opens no incident: add hosts that can witness it".to_owned(),
        },
        (_, Some(incident)) => delay(incident),
    };
    let effect =
        format!("no one learns within {} that {}", format_span(stage.within), problem.problem());
    Finding { kind: SurpriseKind::Unreported, effect, remedy, missing: (None, None) }
}

fn is_under_maintenance(stage: &Stage<'_>, problem: &Part) -> bool {
    let hosts = || problem.hosts().iter().filter_map(|name| stage.mesh.host(name));
    stage.catalog.documents().any(|it| {
        let Document::Maintenance(window) = it else { return false };
        window.schedule.covers(stage.starts).is_some()
            && hosts().any(|host| window.selector.fits(&host.labels))
    })
}

/// What keeps an incident from reaching a person.
fn delay(incident: &Incident) -> String {
    let runbook = incident.plan.as_ref().map_or("", |plan| plan.name.as_str());
    let last = incident.last_attempt().and_then(|attempt| incident.step(attempt.step));
    if let Some(notice) = incident.notices.first() {
        return format!(
            "notifier \"{}\" holds the message back: shorten its `quiet` time, or add one for the night",
            notice.notifier
        );
    }
    let Some(step) = last.filter(|_| incident.state != IncidentState::HandedOver) else {
        return match &incident.held {
            Some(why) if incident.state != IncidentState::HandedOver => {
                format!("end what holds back runbook \"{runbook}\" ({})", why.word())
            }
            Some(_) | None => {
                "no notifier takes this incident: add a route without conditions".to_owned()
            }
        };
    };
    let key = match step.retry {
        Retry::Until { .. } => "within",
        Retry::Times { times: 1.., .. } if incident.attempts.len() > 1 => "retries",
        Retry::Times { .. } if incident.in_flight().is_some() => "timeout",
        Retry::Times { .. } if incident.not_before.is_some() => "backoff",
        Retry::Times { .. } => "settle",
    };
    format!(
        "lower `{key}` of step \"{}\" in runbook \"{runbook}\", or put a `notify` step before it",
        step.name
    )
}
