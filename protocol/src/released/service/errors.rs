//! Learns the errors that a service logs while it works, and notices a new one that keeps coming.

use super::repeats::Repeats;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The errors of this first time are usual. So is one that has ended by itself this often.
const LEARNS_FOR: Duration = Duration::from_secs(25);
const USUAL_AFTER: u8 = 3;
const KINDS_MAX: usize = 64;

const FOLLOWS_LOAD_WITHIN: Duration = Duration::from_secs(60);
const LASTS: Duration = Duration::from_secs(38);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Any client can cause it, so it only counts after a start or a reload.
    Error,
    /// A wrong password can be "fatal" too. On a public port, it counts like any error.
    Fatal,
    /// The kernel has refused something.
    System,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LoggedError {
    /// A digest of its first words.
    pub kind: u32,
    pub severity: Severity,
}

/// The state of the service that logs.
#[derive(Debug, Clone, Copy, Default)]
pub struct ErrorContext {
    /// Its latest start, reload or repair.
    pub changed: Duration,
    pub has_public_port: bool,
    pub now: Duration,
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KnownErrors {
    is_learned: bool,
    /// Each kind, and how often it has ended by itself. The latest comes last.
    harmless: Vec<(u32, u8)>,
    /// These count whenever they return, until an operator accepts them.
    reported: BTreeSet<u32>,
    #[serde(skip)]
    watched_since: Option<Duration>,
    /// With whether it can be reported.
    #[serde(skip)]
    current: BTreeMap<u32, (Repeats, bool)>,
}

impl KnownErrors {
    /// Whether a run without errors would change nothing.
    pub fn is_idle(&self) -> bool {
        self.is_learned && self.current.is_empty()
    }

    /// Returns when the oldest new error has begun, if it has lasted. `is_explained` gets such a time.
    pub fn record(
        &mut self,
        new: &[LoggedError],
        ErrorContext { changed, has_public_port, now }: ErrorContext,
        is_explained: impl Fn(Duration) -> bool,
    ) -> Option<Duration> {
        if !self.is_learned {
            new.iter().for_each(|error| self.learn(error.kind, USUAL_AFTER));
            self.is_learned = now >= *self.watched_since.get_or_insert(now) + LEARNS_FOR;
        }
        for (kind, (repeats, counts)) in std::mem::take(&mut self.current) {
            if !repeats.is_over(changed, now) {
                self.current.insert(kind, (repeats, counts));
            } else if repeats.was_harmless() && !self.reported.contains(&kind) {
                self.learn(kind, 1);
            }
        }
        let lowest = match (now < changed + FOLLOWS_LOAD_WITHIN, has_public_port) {
            (true, _) => Severity::Error,
            (false, false) => Severity::Fatal,
            (false, true) => Severity::System,
        };
        for LoggedError { kind, severity } in new {
            let has_room = self.current.len() < KINDS_MAX || self.current.contains_key(kind);
            if has_room && !self.harmless.contains(&(*kind, USUAL_AFTER)) {
                let begun =
                    (Repeats::begin(now), *severity >= lowest || self.reported.contains(kind));
                self.current.entry(*kind).or_insert(begun).0.add(now);
            }
        }
        let (mut oldest, mut steady) = (Vec::new(), Vec::new());
        for (kind, (repeats, counts)) in &mut self.current {
            match (repeats.has_lasted(LASTS, is_explained(repeats.first)), counts) {
                (true, true) => {
                    oldest.push(repeats.first);
                    self.reported.extend((self.reported.len() < KINDS_MAX).then_some(*kind));
                }
                (true, false) => steady.push(*kind),
                (false, _) => {}
            }
        }
        // These would otherwise look new after the next restart.
        steady.into_iter().for_each(|kind| self.learn(kind, USUAL_AFTER));
        oldest.into_iter().min()
    }

    fn learn(&mut self, kind: u32, times: u8) {
        let earlier = self.harmless.extract_if(.., |(known, _)| *known == kind).last();
        self.harmless
            .push((kind, USUAL_AFTER.min(earlier.map_or(0, |it| it.1).saturating_add(times))));
        if self.harmless.len() > KINDS_MAX {
            self.harmless
                .remove(self.harmless.iter().position(|it| it.1 < USUAL_AFTER).unwrap_or(0));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Severity::*, *};

    /// Each character is a run: `e` has the error, `x` has it with an explanation, and `L` is a reload.
    fn is_reported(runs: &str, severity: Severity, has_public_port: bool) -> bool {
        let mut known = KnownErrors::default();
        let mut context = ErrorContext {
            has_public_port,
            now: Duration::from_secs(900),
            ..ErrorContext::default()
        };
        runs.chars().fold(false, |_, run| {
            context.now += Duration::from_secs(10);
            context.changed = if run == 'L' { context.now } else { context.changed };
            let new = "ex".contains(run).then_some(LoggedError { kind: 7, severity });
            known.record(new.as_slice(), context, |_| run == 'x').is_some()
        })
    }

    #[test]
    fn only_a_new_error_that_lasts_is_reported() {
        for (runs, expected) in [
            ("....eeeee", true),
            ("....eeee.", false),
            ("eeeeeeeeeeee", false),
            ("....e...e...e...eeeeeee", false),
            ("....xxxxxxxxxee", false),
            ("....x...x...x...eeeee", true),
            ("....eeeee......", true),
            ("....eeeeeL..", false),
        ] {
            assert_eq!(is_reported(runs, System, true), expected, "{runs}");
        }
    }

    #[test]
    fn error_that_a_stranger_can_cause_needs_a_reload_before_it() {
        assert!(
            !is_reported("....eeeeeee", Error, false) && !is_reported("....eeeeeee", Fatal, true)
        );
        assert!(is_reported("....Leeeee", Error, true) && is_reported("....eeeee", Fatal, false));
        assert!(is_reported("....Leeeee...............eeeee", Error, true));
        assert!(!is_reported("....eeeeee....Leeeeee", Error, true));
    }
}
