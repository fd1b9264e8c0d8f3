//! The invariants: properties that must always hold, one per file. They are checked after every
//! step of every agent.
//!
//! An invariant sees the whole world and the outputs of the agent's last step. It does its own
//! bookkeeping and does not rely on results of the code that it checks, unless the ledger itself is
//! the subject.

mod agentless_hosts;
mod at_most_once;
mod authorised;
mod budgets;
mod chat_answers;
mod confirmed;
mod cooldown;
mod default_limits;
mod equal_ledgers;
mod equal_slices;
mod evidence_first;
mod freeze;
mod helpful_step_is_last;
mod idle_when_healthy;
pub mod invariant;
mod job_deadlines;
mod job_expiry;
mod limits;
mod live_host_not_fenced;
mod liveness;
mod local_starts;
mod lockout_first;
mod no_quorum;
mod notices;
mod notified_in_time;
pub mod observation;
mod package_holds;
mod problem;
mod quorum;
mod shared_undos;
mod stale_terms;
mod standing_approvals;
mod stop_not_undone;
mod storm_brake;
mod streams;
mod verified_resolution;
mod witnessed_silence;

pub use invariant::{AgentStep, Invariant};
pub use observation::fingerprint;
pub use observation::{AttemptKey, CallingJob, Flow, Logged, MESSAGE, Observed, Operation};

use protocol::{
    ledger::Ledger,
    ledger::incident::{Attempt, Incident},
    record::{Entry, Record},
};

/// A violated invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broken {
    pub invariant: &'static str,
    pub what: String,
}

pub fn all() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(at_most_once::Once::default()),
        Box::new(limits::Limits::default()),
        Box::new(budgets::Budgets::default()),
        Box::new(confirmed::Confirmed),
        Box::new(evidence_first::EvidenceFirst),
        Box::new(witnessed_silence::Attested),
        Box::new(freeze::Frozen),
        Box::new(job_deadlines::JobStore::default()),
        Box::new(job_expiry::Forgotten::default()),
        Box::new(storm_brake::Brake::default()),
        Box::new(no_quorum::Minority::default()),
        Box::new(liveness::Liveness),
        Box::new(quorum::Quorum::default()),
        Box::new(authorised::Authorised::default()),
        Box::new(cooldown::CoolDown::default()),
        Box::new(equal_ledgers::EqualLedgers),
        Box::new(notices::Notices::default()),
        Box::new(notified_in_time::NotifiedInTime::default()),
        Box::new(idle_when_healthy::Quiet::default()),
        Box::new(streams::Streams::default()),
        Box::new(agentless_hosts::Surgeons::default()),
        Box::new(stale_terms::Terms::default()),
        Box::new(verified_resolution::Verified::default()),
        Box::new(live_host_not_fenced::LiveHostNotFenced::default()),
        Box::new(helpful_step_is_last::HelpfulStepIsLast::default()),
        Box::new(default_limits::DefaultLimits),
        Box::new(equal_slices::EqualSlices),
        Box::new(stop_not_undone::StopNotUndone),
        Box::new(local_starts::LocalStarts::default()),
        Box::new(shared_undos::SharedUndos),
        Box::new(package_holds::PackageHolds::default()),
        Box::new(lockout_first::LockoutFirst),
        Box::new(chat_answers::ChatAnswers::default()),
        Box::new(standing_approvals::StandingApprovals::default()),
    ]
}

/// If an entry opens an incident, returns how many peers could have witnessed it. The leader and
/// the affected peer do not count.
pub fn able_to_attest(before: &Ledger, entry: &Entry) -> Option<usize> {
    let Record::Opened { peer, .. } = &entry.record else { return None };
    let able = before.roster().running().map(|(other, _)| other).filter(|other| {
        other != peer && *other != entry.by && !before.incident_store().is_silent(*other)
    });
    Some(able.count())
}

/// Whether this attempt only starts a crashed service.
fn is_start(incident: &Incident, attempt: &Attempt) -> bool {
    attempt.step == 0 && incident.plan.as_ref().is_some_and(|plan| plan.starts_after_a_crash())
}
