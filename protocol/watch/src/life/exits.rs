//! Decides whether the end of a process was a crash, so that one failed run of its check is enough.
//!
//! Every doubt means "no crash". The check then needs its usual second opinion.

use super::{End, ServiceHistory};

/// Parents that start a child again by themselves.
const SUPERVISORS: [&str; 7] = [
    "runsv",
    "supervise",
    "s6-supervise",
    "supervisord",
    "supervise-daemo",
    "conmon",
    "containerd-shim",
];

/// Who else looks after a process that a check needs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Keepers {
    /// It is the main process of its unit, or a child of that. systemd then knows best.
    is_systemds: bool,
    is_supervised: bool,
}

/// The unit of a process, after the end of that process.
#[derive(Debug, Clone, Copy)]
pub struct UnitAfterExit {
    /// It is active, and has no job.
    pub is_steady: bool,
    pub has_it_as_main: bool,
    /// `None` if systemd will start it again.
    pub end: Option<End>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Crash {
    Yes,
    No,
    /// Only if a fatal signal has ended the process.
    IfKilled,
    /// systemd has not noticed the end yet.
    AskAgain,
}

impl Keepers {
    pub fn of(parent: Option<&str>, is_systemds: bool) -> Self {
        Self { is_systemds, is_supervised: parent.is_some_and(|it| SUPERVISORS.contains(&it)) }
    }

    pub fn crash(self, unit: Option<UnitAfterExit>) -> Crash {
        match unit {
            Some(it) if it.is_steady && it.has_it_as_main => Crash::AskAgain,
            Some(it) if it.end.is_some_and(End::is_failure) => Crash::Yes,
            Some(it) if !it.is_steady || self.is_systemds => Crash::No,
            _ if self.is_supervised => Crash::No,
            Some(_) | None => Crash::IfKilled,
        }
    }
}

/// A container whose process has just ended.
#[derive(Debug, Clone, Copy)]
pub struct ContainerExit {
    pub has_ended: bool,
    pub has_ended_well: bool,
    pub is_restarted_by_engine: bool,
}

impl ContainerExit {
    pub fn is_crash(self, history: &ServiceHistory) -> bool {
        self.has_ended
            && !self.has_ended_well
            && !self.is_restarted_by_engine
            && history.was_stopped == Some(false)
            && !history.was_killed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::life::Exit;

    #[test]
    fn end_is_only_a_crash_if_no_one_else_handles_it() {
        let unit = |is_steady, has_it_as_main, was_requested: Option<bool>| {
            let (ran_for, age, exit) = (Default::default(), Default::default(), Exit::Signal);
            let end = End { was_requested, exit, ran_for, was_retried: false, age };
            Some(UnitAfterExit { is_steady, has_it_as_main, end: was_requested.map(|_| end) })
        };
        let (alone, main) = (Keepers::of(Some("sh"), false), Keepers::of(Some("systemd"), true));
        for (keepers, unit, expected) in [
            (alone, None, Crash::IfKilled),
            (Keepers::of(Some("runsv"), false), None, Crash::No),
            (main, unit(true, true, None), Crash::AskAgain),
            (main, unit(false, false, Some(false)), Crash::Yes),
            (main, unit(false, false, Some(true)), Crash::No),
            (main, unit(true, false, None), Crash::No),
            (alone, unit(true, false, None), Crash::IfKilled),
            (alone, unit(false, false, None), Crash::No),
        ] {
            assert_eq!(keepers.crash(unit), expected, "{keepers:?} {unit:?}");
        }
    }
}
