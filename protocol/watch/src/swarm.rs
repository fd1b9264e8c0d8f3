//! Judges a service of Swarm by its tasks. Swarm replaces those by itself, so only a service without any is down.

use crate::health::{Effect, Fault, Health};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The tasks of a crash loop run for a shorter time.
const STABLE_AFTER: Duration = Duration::from_secs(20);
/// A pull and a start take less time. Swarm keeps the last five tasks of each replica.
const STARTS_WITHIN: Duration = Duration::from_secs(300);
const FAILURES_MIN: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskState {
    /// It waits for a node, for its image or for its health check.
    Pending,
    Running,
    /// It has ended, although Swarm has not asked for that.
    Failed,
    Stopped,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SwarmTask {
    pub state: TaskState,
    /// The time since it has got this state.
    pub age: Duration,
    pub error: String,
}

pub(crate) fn judge_replicas(desired: u64, tasks: &[SwarmTask]) -> Health {
    let those = |state| tasks.iter().filter(move |it| it.state == state);
    let running = those(TaskState::Running).filter(|it| it.age >= STABLE_AFTER).count();
    let failures = those(TaskState::Failed).filter(|it| it.age < STARTS_WITHIN).count();
    let is_stuck = tasks.iter().map(|it| it.age).min().is_some_and(|age| age >= STARTS_WITHIN);
    let text = format!("has {running} of {desired} replicas in Swarm");
    if desired == 0 {
        Health::Absent("was scaled to 0 in Swarm".to_owned())
    } else if running > 0 {
        Health::Works(text)
    } else if failures >= FAILURES_MIN || is_stuck {
        let latest = tasks.iter().filter(|it| !it.error.is_empty()).min_by_key(|it| it.age);
        let text = latest.map_or(text.clone(), |it| format!("{text}: {}", it.error));
        Health::Fails(Fault { text, effect: Effect::Loss })
    } else {
        Health::Waits(text)
    }
}

#[cfg(test)]
mod tests {
    use super::{TaskState::*, *};

    #[test]
    fn update_gets_time_but_a_loop_and_a_stuck_task_do_not() {
        let loops = [(Failed, 30), (Failed, 20), (Failed, 10)];
        for (desired, tasks, expected) in [
            (2, vec![(Running, 900), (Failed, 5)], "Works"),
            (1, vec![(Stopped, 5), (Pending, 5)], "Waits"),
            (1, vec![(Stopped, 90), (Stopped, 60), (Stopped, 9), (Running, 5)], "Waits"),
            (1, [&loops[..], &[(Running, 2)]].concat(), "Fails"),
            (1, [&loops[..], &[(Running, 25)]].concat(), "Works"),
            (1, vec![(Stopped, 400), (Pending, 400)], "Fails"),
            (0, loops.to_vec(), "Absent"),
        ] {
            let task = |(state, seconds)| SwarmTask {
                state,
                age: Duration::from_secs(seconds),
                error: String::new(),
            };
            let found = judge_replicas(desired, &Vec::from_iter(tasks.iter().copied().map(task)));
            assert!(format!("{found:?}").starts_with(expected), "{tasks:?}: {found:?}");
        }
    }
}
