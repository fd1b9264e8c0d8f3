//! Job deadlines: the leader finds jobs that did not check in on time, and opens incidents for
//! them.
//!
//! A job does not count as missed if the leader may have been unable to receive its check-in. The
//! leader must therefore have led for as long as clients retry, by its monotonic clock. It also
//! waits a little longer than it needs to notice a lost quorum.

use crate::{
    agent::{Output, Proposal, context::AgentContext, leader::proposals::PendingProposals},
    document::{Check, Probe},
    ledger::{
        jobs::{Deadline, Job, RETRIES_WITHIN, WORDS_MAX},
        whole::WholeLedger,
    },
    record::{Missing, Record, Silence, Trigger},
    types::{
        id::{Name, PeerId},
        job::{Due, JobId, is_host},
        member::{Member, MemberStatus as Running},
        time::{Now, Timestamp, format_span},
    },
};
use std::{collections::BTreeMap, time::Duration};

/// How long after its deadline a job counts as missed. By then, a leader without a quorum knows it,
/// and check-ins that arrived on time are in the log.
pub const MISSED_AFTER: Duration = Duration::from_secs(3);

/// How often the deadlines are checked.
const LOOKS_EVERY: Duration = Duration::from_millis(500);

/// The maximum number of open incidents about jobs that people were not notified of yet. More are
/// opened as these end or are reported.
const OPEN_MAX: usize = 100;

/// The deadlines of all jobs, as computed by the leader.
#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct Deadlines {
    pub(crate) known: BTreeMap<JobId, (u64, Option<Deadline>)>,
    pub(crate) due: Duration,
}

impl Deadlines {
    pub(super) fn forget(&mut self) {
        *self = Self::default();
    }

    /// Whether the next deadline of this job is still in the future.
    pub(crate) fn has_time(&self, job: &Job, at: Timestamp) -> bool {
        match self.known.get(&job.id) {
            Some((_, Some(deadline))) => deadline.at > at,
            // A job has no deadline here if it is not expected at the moment, for example because
            // it failed.
            Some((_, None)) | None => {
                Due::read(&job.pace.schedule).is_ok_and(|due| job.has_time(&due, at))
            }
        }
    }

    /// Reports missed and forgotten jobs, keeps the log active while jobs are expected, and opens
    /// incidents.
    pub(super) fn watch_jobs(
        &mut self,
        proposals: &mut PendingProposals,
        leader_since: Option<Duration>,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        if context.ledger.whole().is_none_or(|whole| whole.job_store().is_empty()) {
            return;
        }
        if self.due <= now.mono {
            self.due = now.mono + LOOKS_EVERY;
            self.say_who_is_missed(proposals, leader_since, context, now, out);
            self.say_who_is_forgotten(proposals, leader_since, context, now, out);
            say_that_it_listens(proposals, context, now, out);
        }
        open_jobs(proposals, context, now, out);
    }

    fn say_who_is_missed(
        &mut self,
        proposals: &mut PendingProposals,
        leader_since: Option<Duration>,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let at = context.clock.now(now);
        let Some(job_store) = context.ledger.whole().map(WholeLedger::job_store) else { return };
        let known = &mut self.known;
        // A newer format can give a deadline to a job that had none.
        let is_learning = |job: &Job| job.learned.is_some() && job.is_waited_for();
        known.retain(|id, (_, deadline)| {
            job_store.job(*id).is_some_and(|job| deadline.is_some() || !is_learning(job))
        });
        for job in job_store.jobs() {
            if known.get(&job.id).is_none_or(|(version, _)| *version != job.version) {
                known.insert(job.id, (job.version, job_store.deadline(job)));
            }
        }
        let leads_for = now.mono.saturating_sub(leader_since.unwrap_or(now.mono));
        if leads_for < RETRIES_WITHIN || at < job_store.not_before() {
            return;
        }
        let missed = known.iter().filter_map(|(job, (version, deadline))| {
            let deadline = deadline.filter(|deadline| deadline.at.plus(MISSED_AFTER) <= at)?;
            let (job, version) = (*job, *version);
            Some(Missing { job, version, deadline: deadline.at, of_run: deadline.of_run })
        });
        let jobs: Vec<Missing> = missed.take(WORDS_MAX).collect();
        if !jobs.is_empty() {
            proposals.propose(context, now, Proposal::Missed, Record::Missed { jobs }, out);
        }
    }

    /// Reports the jobs that were silent for longer than a document allows, so that they are
    /// forgotten. Check-ins that arrived before that time are in the log by then.
    fn say_who_is_forgotten(
        &mut self,
        proposals: &mut PendingProposals,
        leader_since: Option<Duration>,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let documents = context.ledger.documents();
        let Some(soonest) = documents.forgets_soonest() else { return };
        let at = context.clock.now(now);
        let Some(job_store) = context.ledger.whole().map(WholeLedger::job_store) else { return };
        let leads_for = now.mono.saturating_sub(leader_since.unwrap_or(now.mono));
        if leads_for < RETRIES_WITHIN || at < job_store.not_before() {
            return;
        }
        let silent = job_store.jobs().filter_map(|job| {
            let since = job.silent_since()?;
            let long = |after: Duration| since.plus(after).plus(MISSED_AFTER) <= at;
            // Comparing with the shortest limit first avoids a closer look at most jobs.
            let forgotten = long(soonest) && long(documents.forgets_after(job)?);
            let forgotten = forgotten && !self.has_time(job, at);
            forgotten.then_some(Silence { job: job.id, since })
        });
        let jobs: Vec<Silence> = silent.take(WORDS_MAX).collect();
        if !jobs.is_empty() {
            proposals.propose(context, now, Proposal::Forgotten, Record::Forgotten { jobs }, out);
        }
    }
}

fn say_that_it_listens(
    proposals: &mut PendingProposals,
    context: &AgentContext,
    now: Now,
    out: &mut Vec<Output>,
) {
    let silent = context.clock.now(now).since(context.ledger.last_at());
    // The interval is never shorter than this, so it does not have to be computed yet.
    if silent < Duration::from_secs(5) {
        return;
    }
    let every = context.ledger.whole().and_then(|whole| whole.job_store().listens_every());
    if every.is_some_and(|every| silent >= every) {
        proposals.propose(context, now, Proposal::Listening, Record::LogKeepalive, out);
    }
}

fn open_jobs(
    proposals: &mut PendingProposals,
    context: &AgentContext,
    now: Now,
    out: &mut Vec<Output>,
) {
    let Some(job_store) = context.ledger.whole().map(WholeLedger::job_store) else { return };
    let mut troubled = job_store.troubled().peekable();
    if troubled.peek().is_none() {
        return;
    }
    let at = context.clock.now(now);
    let checks: Vec<&Check> = context
        .ledger
        .documents()
        .checks()
        .filter(|check| matches!(check.probe, Probe::Job(_)))
        .collect();
    let mut closed: BTreeMap<&Name, bool> = BTreeMap::new();
    let server = context.info.address.ip().to_string();
    let open = context.ledger.open_incidents();
    let open = open.filter(|open| open.trigger.is_about_job() && open.notices.is_empty()).count();
    let mut found: Vec<(PeerId, Name, JobId, Trigger)> = Vec::new();
    for job in troubled {
        let Some(trouble) = &job.trouble else { continue };
        if job.is_quiet(at) {
            continue;
        }
        for check in &checks {
            if open + found.len() >= OPEN_MAX {
                break;
            }
            if trouble.told.contains(&check.name) || !job.is_watched_by(check) {
                continue;
            }
            if job_store.lacks_in(job, check, at).is_some() {
                continue;
            }
            // The problem is reported when the service hours begin, if it still exists.
            let is_closed = || context.ledger.documents().reopens_at(check, at).is_some();
            if *closed.entry(&check.name).or_insert_with(is_closed) {
                continue;
            }
            // An incident about an earlier problem of this job is still open.
            if context.ledger.incidents.open_about_job(&check.name, &job.name).is_some() {
                continue;
            }
            // `unhandled` tells people about it.
            if job.has_no_next_run() {
                break;
            }
            let Some(peer) = context.stand_in_for(job, check) else { continue };
            let trigger = Trigger::Job {
                check: check.name.clone(),
                job: job.name.clone(),
                since: trouble.since,
                summary: job.notification_text(at, &server, context.time_zone()),
            };
            found.push((peer, check.name.clone(), job.id, trigger));
        }
    }
    for (peer, check, job, trigger) in found {
        let record = Record::Opened { peer, trigger };
        proposals.propose(context, now, Proposal::OpenJob(check, job), record, out);
    }
}

impl AgentContext {
    /// The host that an incident about a job is opened for. This is the job's own host if the check
    /// selects it. Otherwise it is the first selected host by name, preferably one that is up.
    pub fn stand_in_for(&self, job: &Job, check: &Check) -> Option<PeerId> {
        let fits = |member: &Member| check.selector.fits(&member.labels);
        let group = || self.ledger.roster().hosts().filter(|(_, member)| fits(member));
        let named = job.labels.get("host");
        // A host can also report another one's name as its label `hostname`. The real name wins.
        let host = named.and_then(|host| {
            let named = group().filter(|(_, member)| is_host(host, member));
            named.min_by_key(|(_, member)| member.info().name.as_str() != host)
        });
        if let Some((peer, _)) = host {
            return Some(peer);
        }
        let first = |there: bool| {
            group()
                .filter(|(peer, member)| {
                    // An agentless host can only represent its own jobs.
                    let agentless_host = member.status() == Running::AgentlessHost;
                    let heard = *peer == self.info.id || self.view.is_alive(*peer) != Some(false);
                    !agentless_host && (!there || (heard && member.status() == Running::Running))
                })
                .min_by_key(|(_, member)| member.info().name.clone())
                .map(|(peer, _)| peer)
        };
        // If the check selects no host, nothing can be repaired, but people must still be notified.
        first(true).or_else(|| first(false)).or(Some(self.info.id))
    }

    /// Returns a description if the problem of the job is over.
    pub(super) fn job_is_well(&self, check: &Name, name: &str, since: Timestamp) -> Option<String> {
        let known = self.ledger.documents().check(check);
        if !known.is_some_and(|check| matches!(check.probe, Probe::Job(_))) {
            return Some(format!("check \"{check}\" no longer monitors jobs"));
        }
        let job_store = self.ledger.whole()?.job_store();
        let Some(job) = job_store.named(name) else {
            return Some(match job_store.forgotten(name) {
                Some(gone) => format!(
                    "job \"{name}\" did not check in for {} and was forgotten, as set by forget_after",
                    format_span(Duration::from_secs(gone.silent.as_secs()))
                ),
                None => format!("job \"{name}\" was checked out"),
            });
        };
        // If the job fails again without a success in between, the problem continues. After a
        // success, a new failure has its own incident.
        let well = job.trouble.as_ref().is_none_or(|trouble| !trouble.lasts_since(since));
        well.then(|| match job.last {
            _ if job.paused => format!("job \"{name}\" pauses"),
            _ if job.trouble.is_some() && job.rhythm.is_irregular() => {
                format!("job \"{name}\" has another problem now, which is a new incident")
            }
            Some(last) if last >= since => format!("job \"{name}\" checked in at {last}"),
            _ if job.snoozed_until > since => {
                format!("job \"{name}\" is snoozed until {}", job.snoozed_until)
            }
            Some(_) | None => format!("job \"{name}\" no longer has this problem"),
        })
    }

    /// The checks that monitor a job, each with the host that its incident would be opened for.
    pub fn checks_of_job(&self, job: &Job) -> Vec<(Name, Option<PeerId>)> {
        let checks = self.ledger.documents().checks();
        checks
            .filter(|check| job.is_watched_by(check))
            .map(|check| (check.name.clone(), self.stand_in_for(job, check)))
            .collect()
    }
}
