//! Remembers who has paused this host, so that a deploy only ends its own pause.
//!
//! The agent has one manual pause. It lasts until the last of these has ended. Commands need no name for their pause:
//! `unpause` belongs to the `pause` with which it shares the most parent processes.

use crate::{
    record::pause::{PAUSE_MAX, Pause},
    types::time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A script may pause each minute, and never unpause.
const KEPT_MAX: usize = 32;

/// Its start tells it from a later process with the same number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessId {
    pub pid: i32,
    pub started: u64,
}

/// Where a command has run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseCaller {
    /// Its parent comes first.
    pub ancestors: Vec<ProcessId>,
    pub has_terminal: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseChange {
    /// One that lasts no time ends the pause of this caller.
    pub pause: Pause,
    pub is_quiet: bool,
    pub caller: PauseCaller,
    pub ends_all: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Holder {
    pause: Pause,
    is_quiet: bool,
    caller: PauseCaller,
    began: Timestamp,
}

/// Stored on the host. The oldest comes first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseHolders(Vec<Holder>);

impl Holder {
    /// After the clock was set back, a pause must not begin anew.
    fn age(&self, now: Timestamp) -> Duration {
        now.since(self.began).max(self.began.since(now))
    }

    fn left(&self, now: Timestamp) -> Duration {
        self.pause.lasts.saturating_sub(Duration::from_secs(self.age(now).as_secs()))
    }

    fn parent(&self) -> Option<&ProcessId> {
        self.caller.ancestors.first()
    }

    fn closeness(&self, other: &PauseCaller) -> usize {
        self.caller.ancestors.iter().filter(|it| other.ancestors.contains(it)).count()
    }

    fn looks_like(&self, other: &Self) -> bool {
        (&self.pause.reason, self.caller.has_terminal)
            == (&other.pause.reason, other.caller.has_terminal)
    }
}

impl PauseHolders {
    /// For a pause whose caller is not known.
    pub fn of_one(pause: Pause, is_quiet: bool, began: Timestamp) -> Self {
        let caller = PauseCaller { ancestors: Vec::new(), has_terminal: true };
        Self(vec![Holder { pause, is_quiet, caller, began }])
    }

    pub fn change(
        &mut self,
        change: PauseChange,
        now: Timestamp,
        runs: impl Fn(ProcessId) -> bool,
    ) {
        let has_parent = |it: &Holder| it.parent().is_some_and(|parent| runs(*parent));
        // A script whose pause is over may still unpause.
        self.0.retain(|it| {
            !it.left(now).is_zero() || (has_parent(it) && it.age(now) < 2 * PAUSE_MAX)
        });
        let PauseChange { pause, is_quiet, caller, ends_all } = change;
        if ends_all {
            return self.0.clear();
        } else if pause.lasts.is_zero() {
            return self.end(&caller, now);
        }
        let new = Holder { pause, is_quiet, caller, began: now };
        self.0.retain(|old| {
            // A tool such as Ansible starts each command from another process.
            let is_repeated = !new.caller.has_terminal && old.looks_like(&new) && !has_parent(old);
            !is_repeated && old.parent() != new.parent()
        });
        if self.0.len() >= KEPT_MAX
            && let Some(shortest) = (0..self.0.len()).min_by_key(|place| self.0[*place].left(now))
        {
            self.0.remove(shortest);
        }
        self.0.push(new);
    }

    /// Among equally close pauses, the latest one ends.
    fn end(&mut self, caller: &PauseCaller, now: Timestamp) {
        let is_active = |it: &Holder| !it.left(now).is_zero();
        let possible = self.0.iter().filter(|it| {
            is_active(it) || it.parent().is_some_and(|parent| caller.ancestors.contains(parent))
        });
        let own = possible.max_by_key(|it| (it.closeness(caller), is_active(it)));
        let Some(own) = own.cloned() else { return };
        for one in &mut self.0 {
            if one.closeness(caller) == own.closeness(caller) && one.looks_like(&own) {
                one.pause.lasts = Duration::ZERO;
            }
        }
    }

    /// The one pause that stands for all, from now on. It has the reason of the longest.
    pub fn in_effect(&self, now: Timestamp) -> Option<Pause> {
        let mut active = self.0.iter().filter(|it| !it.left(now).is_zero());
        let longest = active.clone().max_by_key(|it| it.left(now))?;
        let except =
            longest.pause.except.filter(|id| active.all(|it| it.pause.except == Some(*id)));
        Some(Pause { lasts: longest.left(now), except, ..longest.pause.clone() })
    }

    /// How long messages are held.
    pub fn quiet_for(&self, now: Timestamp) -> Duration {
        self.0.iter().filter(|it| it.is_quiet).map(|it| it.left(now)).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::pause::PauseSource;

    const SHELL: &[i32] = &[20, 10, 1];
    const SUDO: &[i32] = &[-21, 20, 10, 1];
    const SCRIPT_IN_SHELL: &[i32] = &[30, 20, 10, 1];
    const SCRIPT_OF_CRON: &[i32] = &[41, 40, 1];

    /// A process with a negative number has ended, and those below the shell have its terminal.
    #[derive(Default)]
    struct Host(PauseHolders, u64);

    impl Host {
        fn now(&self) -> Timestamp {
            Timestamp::from_millis(self.1 * 60_000)
        }

        fn change(&mut self, from: &[i32], minutes: u64, reason: &str, ends_all: bool) {
            let ancestors = from.iter().map(|pid| ProcessId { pid: *pid, started: 1 }).collect();
            let caller = PauseCaller { ancestors, has_terminal: from.contains(&20) };
            let (source, lasts) = (PauseSource::Manual, Duration::from_mins(minutes));
            let pause = Pause { source, lasts, reason: reason.to_owned(), except: None };
            let change = PauseChange { pause, is_quiet: reason == "deploy", caller, ends_all };
            self.0.change(change, self.now(), |it| it.pid > 0);
        }

        fn pause(&mut self, from: &[i32], minutes: u64, reason: &str) {
            self.change(from, minutes, reason, false);
        }

        fn unpause(&mut self, from: &[i32]) -> Option<(String, u64)> {
            self.change(from, 0, "", false);
            self.0.in_effect(self.now()).map(|it| (it.reason, it.lasts.as_secs() / 60))
        }
    }

    #[test]
    fn deploy_ends_only_its_own_pause() {
        let over_ssh: [&[i32]; 2] = [&[-50, 10, 1], &[-51, 10, 1]];
        for admin in [SHELL, SUDO] {
            for [first, last] in [[SCRIPT_IN_SHELL; 2], [SCRIPT_OF_CRON; 2], over_ssh] {
                for reason in ["deploy", "kernel"] {
                    let mut host = Host::default();
                    host.pause(admin, 60, "kernel");
                    host.pause(first, 90, reason);
                    host.1 = 5;
                    assert_eq!(host.unpause(last), Some(("kernel".to_owned(), 55)), "{first:?}");
                    assert_eq!(host.unpause(admin), None);
                }
            }
        }
    }

    #[test]
    fn pause_that_begins_during_a_deploy_outlasts_it() {
        let mut host = Host::default();
        host.pause(SCRIPT_OF_CRON, 15, "deploy");
        host.pause(SUDO, 10, "kernel");
        assert_eq!(host.unpause(SCRIPT_OF_CRON), Some(("kernel".to_owned(), 10)));
    }

    #[test]
    fn late_or_second_unpause_of_a_deploy_ends_nothing() {
        let mut host = Host::default();
        host.pause(SHELL, 60, "kernel");
        host.pause(SCRIPT_OF_CRON, 15, "deploy");
        assert_eq!(host.0.quiet_for(host.now()), Duration::from_mins(15));
        host.1 = 20;
        assert_eq!(host.0.quiet_for(host.now()), Duration::ZERO);
        for _ in 0..2 {
            assert_eq!(host.unpause(SCRIPT_OF_CRON), Some(("kernel".to_owned(), 40)));
        }
        host.change(SCRIPT_OF_CRON, 0, "", true);
        assert_eq!(host.0.in_effect(host.now()), None);
    }

    #[test]
    fn one_unpause_ends_a_pause_that_its_owner_has_repeated() {
        let runs: [[&[i32]; 3]; 3] = [
            [SCRIPT_OF_CRON; 3],
            [&[-50, 10, 1], &[-51, 10, 1], &[-52, 10, 1]],
            [SUDO, &[-22, 20, 10, 1], &[60, 10, 1]],
        ];
        for [first, second, last] in runs {
            let mut host = Host::default();
            host.pause(first, 60, "work");
            host.pause(second, 5, "work");
            assert_eq!(host.unpause(last), None, "{first:?}");
        }
    }

    #[test]
    fn many_short_pauses_do_not_push_out_a_long_one() {
        let mut host = Host::default();
        host.pause(SHELL, 60, "kernel");
        (100..200).for_each(|pid| host.pause(&[pid, 1], 5, "deploy"));
        assert_eq!(host.0.0.len(), KEPT_MAX);
        assert_eq!(host.0.in_effect(host.now()).unwrap().reason, "kernel");
    }
}
