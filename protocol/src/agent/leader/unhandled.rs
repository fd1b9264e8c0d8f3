//! Opens incidents about problems that would otherwise reach no one: a silence that can't be
//! confirmed, a host that only sends, a missed job without a check, and an alert for an unknown host.

use crate::agent::narrator::one_line;
use crate::{
    agent::{
        Output, Proposal,
        context::AgentContext,
        failure_detector::suspicion::{RoundResult, SuspicionTracker},
        leader::proposals::PendingProposals,
        paths::{facts::Path, summaries},
    },
    ledger::{
        incident::{Incident, Subject},
        jobs::{Job, TroubleKind},
    },
    record::{Record, Trigger, Unhandled},
    types::{
        id::PeerId,
        time::{Now, Timestamp},
    },
};
use std::time::Duration;

/// How often the leader looks. It compares all alerts with all hosts.
const LOOKS_EVERY: Duration = Duration::from_secs(5);

/// How long a silence can stay unconfirmed. Witnesses that are busy for a moment need seconds.
const UNCONFIRMED_FOR: Duration = Duration::from_secs(60);

/// The maximum number of such open incidents. Senders must not be able to fill the ledger.
/// `status` counts all the problems.
const OPEN_MAX: usize = 100;

/// The host of the incident, the problem, its start, and its summary.
type Found = (PeerId, Unhandled, Timestamp, String);

#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct UnhandledTimer {
    /// When the leader next looks for problems that nothing else handles.
    unhandled_due: Duration,
}

impl UnhandledTimer {
    pub(super) fn open_unhandled(
        &mut self,
        suspicions: &SuspicionTracker,
        proposals: &mut PendingProposals,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        if now.mono < self.unhandled_due {
            return;
        }
        self.unhandled_due = now.mono + LOOKS_EVERY;
        let at = context.clock.now(now);
        let is_unhandled = |one: &&Incident| matches!(one.trigger, Trigger::Unhandled { .. });
        let room =
            OPEN_MAX.saturating_sub(context.ledger.open_incidents().filter(is_unhandled).count());
        let of_hosts = unconfirmed_silences(suspicions, context, now)
            .into_iter()
            .chain(closed_hosts(context, at))
            .filter(|one| context.is_new(one));
        let of_senders =
            context.unwatched(at).chain(context.without_host(at)).filter(|one| context.is_new(one));
        for (peer, problem, since, summary) in of_hosts.chain(of_senders.take(room)) {
            let proposal = Proposal::OpenUnhandled(peer, problem.clone());
            let trigger = Trigger::Unhandled { problem, since, summary };
            proposals.propose(context, now, proposal, Record::Opened { peer, trigger }, out);
        }
    }
}

fn unconfirmed_silences(
    suspicions: &SuspicionTracker,
    context: &AgentContext,
    now: Now,
) -> Vec<Found> {
    // The incident of a storm already names these hosts.
    let all = suspicions
        .unconfirmed
        .iter()
        .filter(|_| context.ledger.whole().is_some_and(|whole| whole.brake().is_none()));
    let lasting = all.filter(|(_, since)| now.mono >= **since + UNCONFIRMED_FOR);
    let lasting = lasting.filter(|(peer, _)| !context.is_being_replaced(**peer, now));
    let found = lasting.filter_map(|(peer, _)| {
        let why = match suspicions.results.get(peer) {
            Some((_, RoundResult::Unconfirmed(refusal))) => refusal.to_string(),
            Some((_, RoundResult::Silent(_))) | None => {
                "the leader does not trust its own probes".to_owned()
            }
        };
        let summary = if suspicions.deaf.contains(peer) {
            summaries::of_deaf_host()
        } else {
            format!("{why}; nothing is repaired, so look at this host and its network")
        };
        let started = context.ledger.roster().member(*peer)?.since;
        let since = context.view.since(*peer).map_or(started, |since| since.max(started));
        Some((*peer, Unhandled::Silence, since, summary))
    });
    found.collect()
}

fn closed_hosts(context: &AgentContext, at: Timestamp) -> impl Iterator<Item = Found> {
    context.closed_hosts().into_iter().filter_map(move |(peer, since)| {
        let summary = summaries::of_closed_host(context.entrance_of(peer)?);
        Some((peer, Unhandled::Silence, since.min(at), summary))
    })
}

/// The leader may have just started, and must have looked itself.
fn may_still_be_closed(context: &AgentContext, incident: &Incident) -> bool {
    let peer = incident.peer;
    let is_unknown = peer != context.info.id && context.has_answered_as_listed(peer).is_none();
    let is_closed_here = matches!(context.path(context.info.id, peer), Path::Closed(_));
    summaries::closed_address(incident).is_some()
        && (is_unknown || context.closed_hosts().contains_key(&peer) || is_closed_here)
}

/// Describes why the problem is over, or is handled elsewhere now.
pub(super) fn is_handled(
    suspicions: &SuspicionTracker,
    context: &AgentContext,
    incident: &Incident,
    problem: &Unhandled,
    at: Timestamp,
) -> Option<String> {
    let (ledger, peer) = (&context.ledger, incident.peer);
    match problem {
        Unhandled::Silence if ledger.incidents.is_silent(peer) => {
            Some("the silence is confirmed now, which is a new incident".to_owned())
        }
        Unhandled::Silence if !ledger.roster().is_running(peer) => {
            Some("the host was stopped on purpose".to_owned())
        }
        Unhandled::Silence if may_still_be_closed(context, incident) => None,
        Unhandled::Silence => {
            suspicions.is_heard(context, peer).then(|| "the host answers again".to_owned())
        }
        Unhandled::Job(name) => match ledger.whole()?.job_store().named(name) {
            Some(job) if context.is_watched(job) => {
                Some(format!("a check selects job \"{name}\" now"))
            }
            Some(job)
                if job
                    .trouble
                    .as_ref()
                    .is_some_and(|it| it.lasts_since(incident.trigger.since())) =>
            {
                None
            }
            Some(_) | None => Some(format!("job \"{name}\" no longer has this problem")),
        },
        Unhandled::Alert(id) => {
            let firing = ledger.alerts().firing.get(id).filter(|it| it.fires_at(at));
            match firing {
                Some(firing) if ledger.lacks_host(&firing.alert).is_some() => None,
                Some(_) => {
                    Some("the alert has a known host now, or no check selects it".to_owned())
                }
                None => Some("the alert without a known host has ended".to_owned()),
            }
        }
        Unhandled::Vote => {
            let mut voters = ledger.mesh()?.trust.voters().into_keys();
            let is_done = voters.all(|voter| ledger.roster().member(voter).is_some());
            is_done.then(|| "an admin has changed the voters".to_owned())
        }
    }
}

impl AgentContext {
    /// Whether the problem has no incident yet. An earlier leader may have opened one for itself.
    fn is_new(&self, (peer, problem, since, _): &Found) -> bool {
        let leaders = self.raft_status.voters.keys().filter(|_| problem.has_no_host());
        !leaders.chain([peer]).any(|host| {
            let latest =
                self.ledger.incidents.latest_about(*host, Subject::Unhandled(problem.clone()));
            latest.is_some_and(|latest| !latest.state.is_over() || latest.trigger.since() == *since)
        })
    }

    fn is_watched(&self, job: &Job) -> bool {
        self.ledger.documents().checks().any(|check| job.is_watched_by(check))
            && !job.has_no_next_run()
    }

    /// The jobs that were missed or have failed, and that no check selects or can repair.
    pub fn unwatched_jobs(&self) -> impl Iterator<Item = &Job> {
        self.ledger.whole().into_iter().flat_map(|whole| whole.job_store().troubled()).filter(
            |job| {
                let is_serious =
                    job.trouble.as_ref().is_some_and(|it| it.kind != TroubleKind::Irregular);
                is_serious && !self.is_watched(job)
            },
        )
    }

    fn unwatched(&self, at: Timestamp) -> impl Iterator<Item = Found> {
        self.unwatched_jobs().filter(move |job| !job.is_quiet(at)).filter_map(move |job| {
            let text =
                job.notification_text(at, &self.info.address.ip().to_string(), self.time_zone());
            let why = if job.has_no_next_run() {
                ""
            } else {
                "; no check selects this job, so nothing is repaired"
            };
            let summary = one_line(&text) + why;
            Some((
                self.info.id,
                Unhandled::Job(job.name.clone()),
                job.trouble.as_ref()?.began,
                summary,
            ))
        })
    }

    fn without_host(&self, at: Timestamp) -> impl Iterator<Item = Found> {
        self.ledger.alerts().firing(at).filter_map(move |(id, firing)| {
            let (check, probe) = self.ledger.lacks_host(&firing.alert)?;
            self.ledger.silences_of(&firing.alert, at).is_empty().then_some(())?;
            let named = probe.host_texts(&firing.alert).join("\", \"");
            let named = if named.is_empty() { "it has no host label".to_owned() } else { format!("there is no host \"{}\"", one_line(&named)) };
            let summary = format!(
                "{}; check \"{check}\" selects it, but {named}, so nothing is repaired; correct the labels of the alert, or set `host_label` in the check",
                one_line(&firing.alert.in_words())
            );
            Some((self.info.id, Unhandled::Alert(id), firing.since, summary))
        })
    }
}
