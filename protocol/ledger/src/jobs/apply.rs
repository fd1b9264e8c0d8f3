//! Applies check-ins, registrations, misses and removals of jobs, and decides whether a job's problem
//! opens an incident.
//!
//! A problem lasts until the job is well. Further failures and misses belong to the open incident.
//! They are reported again only after an operator has closed that incident.

use crate::{
    Ledger,
    incident::Incident,
    incident_store::IncidentStore,
    jobs::{
        Quiet, Telling, WORDS_MAX,
        ping_dedup::{REFUSED_MAX, told},
    },
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::{Jobs, Probe};
use protocol_records::{Silence, Trigger};
use protocol_types::feature::Feature;
use protocol_types::{
    id::{IncidentId, Name, PeerId},
    job::{JobEvent, JobRef, Ping, Signal, is_host},
    refusal::Refusal,
    time::format_span,
};

/// Applies job events that a peer forwards. Unusable events are refused one by one, and the
/// rest is applied: one log entry holds events from many independent callers. Each caller gets
/// its own answer.
pub(crate) fn apply_job_events(
    ledger: &mut Ledger,
    context: &Context,
    words: &[JobEvent],
    nonce: Option<u64>,
) -> Outcome {
    ledger.roster.known(context.by)?;
    if words.len() > WORDS_MAX || words.iter().any(|word| word.check_size().is_err()) {
        return Err(Refusal::too_large("the batch of job events", WORDS_MAX));
    }
    let carried = &ledger.job_store.carried;
    if let Some(refused) = nonce.and_then(|nonce| carried.find(context.by, nonce)) {
        return told(refused.clone());
    }
    let judged = Vec::from_iter(words.iter().map(|word| harmless_as_success(ledger, word)));
    let refused = ledger.job_store.take_all(&judged, context.at);
    // If the only event is refused, the whole record is refused.
    if let ([_], [(_, refusal)]) = (words, refused.as_slice()) {
        return Err(refusal.clone());
    }
    if let Some(nonce) = nonce.filter(|_| refused.len() <= REFUSED_MAX) {
        let is_member = |peer| ledger.roster.member(peer).is_some();
        ledger.job_store.carried.add((context.by, nonce), refused.clone(), is_member);
    }
    told(refused)
}

fn harmless_as_success(ledger: &Ledger, word: &JobEvent) -> JobEvent {
    if let JobEvent::Ping(ping @ Ping { signal: Signal::Fail(Some(code)), .. }) = word
        && let Some(job) = ledger.job_store.find(&ping.job)
        && ledger.documents.checks().any(|check| {
            matches!(&check.probe, Probe::Job(spec) if spec.harmless_exit_codes.contains(code)
                && matches!(&spec.jobs, Jobs::Job(declared) if declared.name == job.name))
        })
    {
        return JobEvent::Ping(Ping { signal: Signal::Success, ..ping.clone() });
    }
    word.clone()
}

/// Applies the leader's list of jobs that have been silent for too long.
pub(crate) fn apply_forgotten_jobs(
    ledger: &mut Ledger,
    context: &Context,
    silent: &[Silence],
) -> Outcome {
    if silent.len() > WORDS_MAX {
        return Err(Refusal::too_large("what is forgotten", WORDS_MAX));
    }
    let mut refused = None;
    let mut taken = false;
    for silence in silent {
        match ledger.job_store.fall_silent(silence, &ledger.documents, context.at) {
            Ok(()) => taken = true,
            Err(refusal) => refused = Some(refusal),
        }
    }
    refused.filter(|_| !taken).map_or(Ok(Effect::Done), Err)
}

/// Checks whether an incident may be opened about a job. The job must still have this problem,
/// and the check must cover the job. The check must not have reported the problem yet, and must
/// have no open incident about the job.
pub(crate) fn job_is_due(ledger: &Ledger, trigger: &Trigger) -> Result<(), Refusal> {
    let not = |why: String| Err(Refusal::Misassigned { why });
    let Trigger::Job { check, job, since, .. } = trigger else { return Ok(()) };
    let Some(known) = ledger.job_store.named(job) else {
        return not(format!("there is no job \"{job}\""));
    };
    let about = ledger.documents.check(check).filter(|check| known.is_watched_by(check));
    let Some(about) = about else {
        return not(format!("check \"{check}\" is not about job \"{job}\""));
    };
    if let Some(needed) = ledger.job_store.lacks_in(known, about, ledger.last_at) {
        let needed = format_span(needed);
        return not(format!("job \"{job}\" has to keep failing for another {needed} first"));
    }
    if known.is_quiet(ledger.last_at) {
        return not(format!(
            "job \"{job}\" is muted for now, because a person voted on its alerts"
        ));
    }
    if let Some(incident) = ledger.incidents.open_about_job(check, job) {
        return Err(Refusal::AlreadyOpen { incident });
    }
    match &known.trouble {
        Some(trouble) if trouble.since == *since && !trouble.told.contains(check) => Ok(()),
        Some(_) | None => {
            not(format!("job \"{job}\" does not have this problem, or it was reported already"))
        }
    }
}

/// Whether `peer` was the host of this job, and was removed. Other hosts only stand in for a job.
pub(crate) fn has_lost_own_host(ledger: &Ledger, trigger: &Trigger, peer: PeerId) -> bool {
    let job = trigger.job().and_then(|name| ledger.job_store.named(name));
    let former =
        ledger.roster.current_or_former(peer).filter(|_| ledger.roster.member(peer).is_none());
    job.and_then(|job| job.labels.get("host"))
        .zip(former)
        .is_some_and(|(host, it)| is_host(host, it))
}

/// Records what happened to this check's report of a job's problem.
pub(crate) fn notify_of_job(ledger: &mut Ledger, trigger: &Trigger, telling: Telling) {
    let Trigger::Job { check, job, since, .. } = trigger else { return };
    let at = ledger.last_at;
    let Some(job) = ledger.job_store.find_mut(&JobRef::Name(job.clone())) else { return };
    let trouble = job.trouble.as_mut();
    let Some(trouble) = trouble.filter(|trouble| trouble.lasts_since(*since)) else { return };
    match telling {
        Telling::Told => {
            trouble.told.insert(check.clone());
            job.quiet = Some(Quiet::told(job.quiet, at));
        }
        Telling::Anew => {
            trouble.told.remove::<Name>(check);
        }
        Telling::Closed => {
            trouble.closed.insert(check.clone());
        }
    }
}

/// Records the report about a job that no check selects, so that people can vote on it.
pub(crate) fn allow_votes(ledger: &mut Ledger, job: &str) {
    let at = ledger.last_at;
    if ledger.has(Feature::DailyUse)
        && let Some(job) = ledger.job_store.find_mut(&JobRef::Name(job.to_owned()))
    {
        job.quiet = Some(Quiet::told(job.quiet, at));
    }
}

impl IncidentStore {
    pub fn open_about_job(&self, check: &Name, job: &str) -> Option<IncidentId> {
        let about = |incident: &&Incident| {
            let Trigger::Job { check: by, job: of, .. } = &incident.trigger else { return false };
            by == check && of == job
        };
        self.open_incidents().find(about).map(|incident| incident.id)
    }
}
