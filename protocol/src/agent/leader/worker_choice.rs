//! Chooses the host that runs the next step of an incident.

use super::hold_timeouts::nobody;
use crate::{
    agent::{
        context::AgentContext,
        failure_detector::{storm_rounds::Storms, suspicion::SuspicionTracker},
    },
    document::{By, Step},
    ledger::incident::Incident,
    record::ProbeResult,
    types::{
        id::PeerId,
        outcome::{Outcome, Part},
        refusal::Refusal,
        rendezvous_hash,
    },
};
use std::collections::BTreeSet;

/// Chooses the host that runs the next step.
///
/// For a step by a neighbor, only hosts that respond qualify. They are compared by these
/// criteria, in this order:
///
/// - they answer the leader's probes, and have reached the affected host,
/// - they have no refused or unknown attempt in this incident,
/// - they are in the same zone,
/// - they run no other step,
/// - they are healthy.
///
/// Hashing decides between equal hosts.
pub(super) fn choose_worker(
    suspicions: &SuspicionTracker,
    storms: &Storms,
    context: &AgentContext,
    incident: &Incident,
    step: &Step,
) -> Result<PeerId, Refusal> {
    // An agentless host counts as responding, because its surgeon fetches the step.
    let heard = |peer: PeerId| {
        suspicions.is_heard(context, peer) || context.ledger.roster().is_agentless(peer)
    };
    if incident.next_part != Part::Act {
        // `verify` and `undo` must run on the host that ran the step.
        let why = "the host that ran the step does not respond".to_owned();
        let worker = incident.worker_of(incident.next_step_index).filter(|worker| heard(*worker));
        return worker.ok_or(Refusal::NoWorker { why });
    }
    let target = incident.target_of(step);
    match step.by {
        By::Leader => Ok(context.info.id),
        By::Affected if heard(target) => Ok(target),
        By::Affected => {
            let why = "the affected host does not respond".to_owned();
            Err(Refusal::NoWorker { why })
        }
        By::Neighbor => {
            let zone = context.ledger.roster().member(target).map_or("", |member| member.zone());
            let busy: BTreeSet<PeerId> = context
                .ledger
                .open_incidents()
                .filter_map(|other| Some(other.in_flight()?.worker))
                .collect();
            context
                .ledger
                .roster()
                .running()
                .filter(|(peer, _)| *peer != target && heard(*peer))
                .filter(|(peer, _)| !context.ledger.incidents.is_silent(*peer))
                .filter(|(peer, _)| {
                    context.ledger.roster().may_act_as_neighbor(incident, step, *peer)
                })
                .min_by_key(|(peer, member)| {
                    let failed = incident
                        .attempts
                        .iter()
                        .filter(|attempt| attempt.worker == *peer)
                        .filter(|attempt| {
                            matches!(attempt.outcome(), Some(Outcome::Unknown | Outcome::Refused))
                        })
                        .count();
                    let weight = rendezvous_hash::weight(incident.id.0, *peer);
                    let owes = storms.has_pending_probe(*peer);
                    (
                        owes || gave_no_testimony(incident, *peer)
                            || context.are_apart(*peer, target)
                            || context.are_apart(*peer, context.info.id),
                        failed,
                        member.zone() != zone,
                        busy.contains(peer),
                        context.view.worst_severity(*peer),
                        u64::MAX - weight,
                    )
                })
                .map(|(peer, _)| peer)
                .ok_or_else(|| Refusal::NoWorker { why: nobody(incident, step) })
        }
    }
}

/// Whether this host was asked as a witness and did not answer. It may be silent itself.
fn gave_no_testimony(incident: &Incident, peer: PeerId) -> bool {
    incident.trigger.witnesses().iter().any(|testimony| {
        testimony.witness == peer
            && matches!(testimony.seen, ProbeResult::Unreachable | ProbeResult::SelfDegraded)
    })
}
