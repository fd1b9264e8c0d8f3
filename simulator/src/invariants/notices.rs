//! Notifications are delivered at least once and rarely repeated. A notification that the log calls
//! delivered has reached its channel. It is repeated only if a leader may have died in between. A
//! person who was called is also notified when the incident ends, or is called again about the same problem.

use super::{AttemptKey, Observed};
use crate::invariants::invariant::{AgentStep, Invariant};
use protocol::{
    agent::leader::notification_groups::LONGEST_PAUSE,
    ledger::{
        Ledger,
        incident::{Incident, Notice},
        overtaken::later_failures,
    },
    record::DeliveryStatus,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long the notification of the end can take if the channel works. A leader first waits for the
/// answer to a call of its predecessor, and pauses between two tries and between two summaries.
const REPORTED_WITHIN: Duration = LONGEST_PAUSE.saturating_add(Duration::from_secs(60));

/// Records since when a called person is waiting for the notification of the end.
#[derive(Debug, Default)]
pub(super) struct Notices {
    /// Notifications that were not delivered when their incident ended.
    unsent: BTreeSet<AttemptKey>,
    waiting: BTreeMap<AttemptKey, Duration>,
}

impl Invariant for Notices {
    fn name(&self) -> &'static str {
        "notifications are delivered at least once and rarely repeated"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        if !agent_step.applied {
            return Ok(());
        }
        // Allows one for each leader, and one for each late answer.
        let most = world.elections().saturating_mul(2).saturating_add(1);
        if let Some(((incident, notice), times)) =
            world.received().iter().find(|(_, times)| **times > most)
        {
            return Err(format!("notification {notice} of {incident} was sent {times} times"));
        }
        for incident in world.truth().incidents().values() {
            for notice in &incident.notices {
                let key = (incident.id, notice.number);
                let delivered = matches!(notice.done, Some((_, DeliveryStatus::Yes, _)));
                if delivered && !world.received().contains_key(&key) {
                    return Err(format!(
                        "the log says that notification {} of {} was delivered, but it never arrived",
                        notice.number, incident.id
                    ));
                }
                // A request of a deposed leader may still be on its way when the log says that it
                // was not sent. No agent can know that it arrives.
                let unsent = matches!(notice.done, Some((_, DeliveryStatus::No, _)));
                if unsent && incident.state.is_over() && !world.received().contains_key(&key) {
                    self.unsent.insert(key);
                }
                if !self.unsent.contains(&key) && waits_for_the_end(world, incident, notice) {
                    self.waiting.entry(key).or_insert(world.time());
                }
            }
        }
        Ok(())
    }

    fn at_end(&mut self, world: &dyn Observed) -> Result<(), String> {
        for ((id, number), since) in &self.waiting {
            let Some(incident) = world.truth().incidents().get(id) else { continue };
            let waits = incident.notices.iter().any(|notice| {
                notice.number == *number && waits_for_the_end(world, incident, notice)
            });
            if waits && world.time().saturating_sub(*since) > REPORTED_WITHIN {
                return Err(format!(
                    "notification {number} of {id} called a person who was never notified of the end"
                ));
            }
        }
        Ok(())
    }
}

/// Whether this notification called a person who has not been notified of the end yet.
fn waits_for_the_end(world: &dyn Observed, incident: &Incident, notice: &Notice) -> bool {
    let reached = |notice: &Notice| world.received().contains_key(&(incident.id, notice.number));
    let heard = |end: &Notice| end.news.is_end() && end.notifier == notice.notifier && reached(end);
    // An all-clear would be false by now. The later call is owed its own end.
    let is_overtaken = |end: &Notice| {
        let calls = |later: &Incident| {
            later.notices.iter().any(|it| {
                it.news.is_call()
                    && it.notifier == notice.notifier
                    && world.received().contains_key(&(later.id, it.number))
            })
        };
        end.notifier == notice.notifier && later_failures(world.truth(), incident, end).any(calls)
    };
    incident.state.is_over()
        && notice.news.is_call()
        && reached(notice)
        && tells_of_ends(world.truth(), notice)
        && !incident.notices.iter().any(|it| heard(it) || is_overtaken(it))
}

fn tells_of_ends(ledger: &Ledger, notice: &Notice) -> bool {
    ledger.documents().notifier(&notice.notifier).is_some_and(|known| known.policy.recovery)
}
