//! The history of a `[[test]]` run: all events in order, as sentences with times relative to the
//! start of the test. Expectations are compared with the facts of these events.

use super::to_scenario::WARM_UP;
use crate::world::{execution::Happened, state::World};
use protocol::{
    document::test::{About, Given, Happens, HostEvent, JobCall, OperatorAction, Test, Turn},
    explain,
    ledger::incident::{self, Incident, NotificationKind, Subject},
    record::Unhandled,
    types::{
        id::{IncidentId, Name, PeerId},
        incident_state::IncidentState,
        outcome::{Outcome, Part},
        time::{Timestamp, format_span},
    },
};
use std::time::Duration;

#[derive(Debug, Default)]
pub(crate) struct History {
    pub(crate) moments: Vec<Moment>,
    /// The final state of each incident, oldest first.
    pub(crate) states: Vec<IncidentStatus>,
}

#[derive(Debug)]
pub(crate) struct Moment {
    pub(crate) at: Duration,
    pub(crate) text: String,
    /// The fact that an expectation can match. `None` for events that are only shown.
    pub(crate) fact: Option<Fact>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fact {
    pub(crate) peer: Name,
    pub(crate) what: Seen,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Seen {
    Step {
        runbook: Option<Name>,
        step: String,
        worker: Name,
        leads: bool,
        attempt: u32,
        /// The final outcome in the log.
        ends: Option<Outcome>,
    },
    Turn(Turn, About),
    Held(&'static str),
    /// A notification was sent through this notifier.
    Notice(Name),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct IncidentStatus {
    pub(crate) id: IncidentId,
    pub(crate) peer: Name,
    pub(crate) about: About,
    pub(crate) state: IncidentState,
    /// The name of the rule that puts the incident on hold, and its explanation.
    pub(crate) held: Option<(&'static str, String)>,
    pub(crate) attempts: usize,
}

impl History {
    /// Collects the history of a test run.
    pub(crate) fn of(test: &Test, world: &World<'_>) -> Self {
        let mut moments: Vec<Moment> = test.given.iter().filter_map(given).collect();
        let incidents = world.raft.truth.incidents();
        for incident in incidents.values() {
            for line in &incident.timeline {
                let message = explain::line(&world.raft.truth, incident, line);
                moments.push(Moment {
                    at: since_beginning(world, line.at),
                    text: format!("{}: {}", incident.id, retold(world, &message)),
                    fact: ledger_fact(world, incident, &line.fact),
                });
            }
        }
        let seen = world.history.iter().filter_map(|(at, happened)| {
            let (text, fact) = outside(world, happened)?;
            Some(Moment { at: at.saturating_sub(WARM_UP), text, fact })
        });
        moments.extend(seen);
        // The sort is stable: events at the same time keep their order.
        moments.sort_by_key(|moment| moment.at);
        let states = incidents.values().map(|incident| IncidentStatus {
            id: incident.id,
            peer: name(world, incident.peer),
            about: about(incident),
            state: incident.state,
            held: incident.held.as_ref().map(|r| (r.word(), retold(world, &r.to_string()))),
            attempts: incident.attempts.len(),
        });
        Self { moments, states: states.collect() }
    }

    pub(crate) fn actions(&self) -> usize {
        let is_step = |moment: &&Moment| {
            moment.fact.as_ref().is_some_and(|fact| matches!(fact.what, Seen::Step { .. }))
        };
        self.moments.iter().filter(is_step).count()
    }
}

fn given(given: &Given) -> Option<Moment> {
    let peers: Vec<&str> = given.peers.iter().map(Name::as_str).collect();
    let peers = peers.join(", ");
    let text = match &given.what {
        Happens::Check { check, says } => {
            format!("given: check \"{check}\" says {} on {peers}", says.as_str())
        }
        Happens::Fate(event) => {
            let becomes = match event {
                HostEvent::AgentDown => "agent-down: the host answers, its agent does not",
                HostEvent::Unreachable => "unreachable: the host is down",
                HostEvent::Stopped => "stopped on purpose",
                HostEvent::Back => "back",
            };
            format!("given: {peers} is {becomes}")
        }
        Happens::Deed(OperatorAction::Freeze) => "given: an operator freezes the mesh".to_owned(),
        Happens::Deed(OperatorAction::Unfreeze) => {
            "given: an operator unfreezes the mesh".to_owned()
        }
        Happens::Deed(OperatorAction::Close) => {
            format!("given: an operator closes the open incidents about {peers}")
        }
        Happens::Deed(OperatorAction::Approve) => {
            format!("given: an operator approves the waiting steps for {peers}")
        }
        Happens::Deed(OperatorAction::Deny) => {
            format!("given: an operator denies the waiting steps for {peers}")
        }
        Happens::Job { job, call, times, every } => {
            let text = match call {
                JobCall::Signal(signal) => {
                    format!("given: job \"{job}\" sends {}", signal.as_str())
                }
                JobCall::Metric(value) => format!("given: job \"{job}\" sends the metric {value}"),
            };
            if *times > 1 {
                format!("{text}, {times} times, every {}", format_span(*every))
            } else {
                text
            }
        }
        Happens::Setup(_) => return None,
        Happens::Notifier { notifier, is_up } => {
            format!("given: notifier \"{notifier}\" is {}", if *is_up { "back" } else { "down" })
        }
        Happens::Run { runbook } => format!("given: an operator runs {runbook} on {peers}"),
        Happens::Maintenance { lasts } => {
            format!("given: {peers} is under maintenance for {}", format_span(*lasts))
        }
    };
    Some(Moment { at: given.at, text, fact: None })
}

fn ledger_fact(world: &World<'_>, incident: &Incident, fact: &incident::Fact) -> Option<Fact> {
    let turn = |turn| Some(Seen::Turn(turn, about(incident)));
    let what = if let incident::Fact::Held(refusal) = fact {
        Some(Seen::Held(refusal.word()))
    } else if matches!(fact, incident::Fact::Opened) {
        turn(Turn::Opened)
    } else if matches!(fact, incident::Fact::Resolved(_)) {
        turn(Turn::Resolved)
    } else if matches!(fact, incident::Fact::HandedOver(_)) {
        turn(Turn::HandedOver)
    } else if matches!(fact, incident::Fact::Closed(_)) {
        turn(Turn::Closed)
    } else {
        None
    };
    what.map(|what| Fact { peer: name(world, incident.peer), what })
}

/// Describes an event outside of the ledger, as a sentence and a fact.
fn outside(world: &World<'_>, happened: &Happened) -> Option<(String, Option<Fact>)> {
    let find = |id: &IncidentId| world.raft.truth.incidents().get(id);
    match happened {
        Happened::Executed { key: (id, number), worker, leads } => {
            let incident = find(id)?;
            let attempt = incident.attempts.iter().find(|a| a.number == *number)?;
            let step = incident.step(attempt.step)?.name.clone();
            let (worker, peer) = (name(world, *worker), name(world, incident.peer));
            let part = match attempt.part {
                Part::Act => "executes",
                Part::Verify => "verifies",
                Part::Undo => "undoes",
            };
            let text = format!("{id}: {worker} {part} step \"{step}\" for {peer}");
            if attempt.part != Part::Act {
                return Some((text, None));
            }
            let what = Seen::Step {
                runbook: incident.plan.as_ref().map(|plan| plan.name.clone()),
                step,
                worker,
                leads: *leads,
                attempt: *number,
                ends: attempt.outcome(),
            };
            Some((text, Some(Fact { peer, what })))
        }
        Happened::Ended { key: (id, number), outcome } => {
            Some((format!("{id}: attempt {number} ends: {}", outcome.as_str()), None))
        }
        Happened::Told { key: (id, number) } => {
            let incident = find(id)?;
            let notice = incident.notices.iter().find(|notice| notice.number == *number)?;
            let notifier = &notice.notifier;
            let news = match notice.news {
                NotificationKind::Called => "a person has to look",
                NotificationKind::Asked => "a person has to approve",
                NotificationKind::Resolved => "it is well again",
                NotificationKind::Repaired => "a step repaired it",
                NotificationKind::Closed => "an operator closed the incident",
                NotificationKind::Recurring => "the repair is needed again and again",
            };
            let text = format!("{id}: \"{notifier}\" is notified: {news}");
            let what = Seen::Notice(notifier.clone());
            Some((text, Some(Fact { peer: name(world, incident.peer), what })))
        }
    }
}

fn about(incident: &Incident) -> About {
    match Subject::of(&incident.trigger) {
        Subject::Check(check) => About::Check(check),
        Subject::Silence => About::Silence,
        Subject::Storm => About::Storm,
        Subject::Ladder(ladder) => About::Ladder(ladder),
        // In a `[[test]]`, all jobs belong to a check.
        Subject::Job(check, _) => About::Check(check),
        Subject::Operator(runbook) => About::Runbook(runbook),
        Subject::Notifier(notifier) => About::Notifier(notifier),
        Subject::Vote | Subject::Unhandled(Unhandled::Vote) => About::Vote,
        Subject::Unhandled(Unhandled::Silence) => About::Silence,
        Subject::Unhandled(Unhandled::Job(_) | Unhandled::Alert(_)) => About::Unhandled,
    }
}

fn name(world: &World<'_>, peer: PeerId) -> Name {
    let of_agentless_host = || {
        world.raft.truth.roster().current_or_former(peer).map(|member| member.info().name.clone())
    };
    let of_peer = world.hosts.get(&peer).map(|host| host.info.name.clone());
    of_peer
        .or_else(of_agentless_host)
        .unwrap_or_else(|| unreachable!("the host is a current or former member of the mesh"))
}

pub(crate) fn since_beginning(world: &World<'_>, at: Timestamp) -> Duration {
    at.since(world.scenario.model.epoch).saturating_sub(WARM_UP)
}

/// Rewrites a sentence of the ledger: uses times relative to the start of the test, and host names
/// instead of ids.
fn retold(world: &World<'_>, message: &str) -> String {
    let word = |word: &str| {
        let core = word.trim_end_matches([',', ';', ':', '.', ')']);
        let rest = &word[core.len()..];
        if let Ok(at) = Timestamp::from_rfc3339(core) {
            return format!("{}{rest}", clock(since_beginning(world, at)));
        }
        match PeerId::parse(core) {
            Ok(peer) if world.hosts.contains_key(&peer) => format!("{}{rest}", world.name(peer)),
            Ok(_) | Err(_) => word.to_owned(),
        }
    };
    message.split(' ').map(word).collect::<Vec<String>>().join(" ")
}

/// Formats a time of the test as minutes and seconds, `0:41.3`, with hours if necessary.
pub(crate) fn clock(at: Duration) -> String {
    let tenths = at.as_millis() / 100;
    let (seconds, tenth) = (tenths / 10, tenths % 10);
    let (minutes, second) = (seconds / 60, seconds % 60);
    match (minutes / 60, minutes % 60) {
        (0, minute) => format!("{minute}:{second:02}.{tenth}"),
        (hour, minute) => format!("{hour}:{minute:02}:{second:02}.{tenth}"),
    }
}
