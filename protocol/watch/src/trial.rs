//! Decides whether the host still works after the command of `hearten try`.

use crate::{CheckKind, Finding, Harm, Watch};
use protocol_types::{id::Name, service_status::ServiceStatus, verdict::Verdict};
use std::time::Duration;

const PASSES_FOR: Duration = Duration::from_secs(10);
/// A restart may make a check fail for a shorter time. The times add up, so that a crash loop can't hide between them.
const FAILS_FOR: Duration = Duration::from_secs(15);
/// A further look confirms that a service stays down.
const DOWN_FOR: Duration = Duration::from_secs(3);
/// After this time, a weak sign no longer holds up the result.
const UNCLEAR_FOR: Duration = Duration::from_secs(60);
/// A rule has confirmed a real fault by then.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(120);
/// As for `hearten status --wait`.
const STARTS_WITHIN: Duration = Duration::from_secs(300);

/// One look at what has worked before the command. The worst one of all checks counts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum TrialLook {
    Works,
    Unclear,
    Fails(String),
    /// A site fails while its application starts.
    Waiting(String),
    /// It has crashed again after its manager has restarted it.
    Crashing(String),
    /// Its clients may crash until it has started.
    Starting(String),
    Down(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrialVerdict {
    Passes,
    /// A new error keeps coming, but no rule calls it a fault.
    Unconfirmed(String),
    Fails(String),
}

/// `began` is the start of the command.
impl Watch {
    /// `has_no_port` says that its unit has none of its known ports. The check of a site only fails after its own wait for a restart.
    pub fn look_in_trial(
        &self,
        (check, found): (&Name, &Finding),
        [is_site, has_no_port]: [bool; 2],
        began: Duration,
    ) -> TrialLook {
        use ServiceStatus::{CannotStart, Crashed, Looping};
        let is_dead = matches!(found.details.status, Some(CannotStart | Crashed | Looping));
        let is_starting = found.details.is_starting && !is_dead;
        let was_restarted =
            || self.named(&found.details.service).any(|(_, it)| it.life.was_restarted_since(began));
        match found.harm_to(check, true) {
            Some(why) if (is_dead || is_site) && found.verdict == Verdict::Fail => {
                TrialLook::Down(why)
            }
            Some(why) if found.awaits_restart && was_restarted() => TrialLook::Crashing(why),
            Some(why) if is_starting && is_site => TrialLook::Waiting(why),
            Some(why) if is_starting => TrialLook::Starting(why),
            Some(why) => TrialLook::Fails(why),
            None if has_no_port || found.details.is_confirming => TrialLook::Unclear,
            None => TrialLook::Works,
        }
    }

    /// The check that shows the fault of [`Self::fault_in_trial`], and so can prove its undo.
    pub fn work_check_in_trial(&self, began: Duration) -> Option<Name> {
        let has_fault = |id| {
            let own = self.services.get(id);
            own.is_some_and(|it| it.deviations.confirmed().any(|it| it.first >= began))
        };
        let mut all = self.checks.0.iter().filter(|(_, it)| it.kind == CheckKind::Work);
        all.find(|(_, it)| it.id.as_ref().is_some_and(has_fault)).map(|(name, _)| name.clone())
    }

    /// A fault in the work of a service that a rule has confirmed.
    pub fn fault_in_trial(&self, began: Duration, now: Duration) -> Option<TrialLook> {
        match self.harm_since(began, now)? {
            Harm::Confirmed(why) => Some(TrialLook::Fails(why)),
            Harm::Suspected => None,
        }
    }
}

#[derive(Debug, Default)]
pub struct TrialProof {
    passes_since: Option<Duration>,
    /// The time of the latest look, if that has failed.
    failed_at: Option<Duration>,
    failed_for: Duration,
}

impl TrialProof {
    /// `age` is the time since the end of the command. `None` asks for another look.
    pub fn record(&mut self, age: Duration, look: TrialLook) -> Option<TrialVerdict> {
        let (passes_since, failed_at) = (self.passes_since.take(), self.failed_at.take());
        let (why, patience) = match look {
            TrialLook::Unclear if age < UNCLEAR_FOR => return None,
            TrialLook::Works | TrialLook::Unclear => {
                let since = *self.passes_since.insert(passes_since.unwrap_or(age));
                return (age >= since + PASSES_FOR).then_some(TrialVerdict::Passes);
            }
            TrialLook::Waiting(why) | TrialLook::Starting(why) => {
                return (age >= STARTS_WITHIN).then_some(TrialVerdict::Fails(why));
            }
            TrialLook::Crashing(why) => {
                return (age >= FAILS_FOR).then_some(TrialVerdict::Fails(why));
            }
            TrialLook::Fails(why) => (why, FAILS_FOR),
            TrialLook::Down(why) => (why, DOWN_FOR),
        };
        self.failed_for += age.saturating_sub(failed_at.unwrap_or(age));
        self.failed_at = Some(age);
        (self.failed_for >= patience || age >= STARTS_WITHIN).then_some(TrialVerdict::Fails(why))
    }

    /// Whether the latest look has passed.
    pub const fn is_passing(&self) -> bool {
        self.passes_since.is_some()
    }

    /// All checks have passed, but a new error has come meanwhile. They must then pass again.
    pub fn begin_again(&mut self, age: Duration, why: String) -> Option<TrialVerdict> {
        self.passes_since = Some(age);
        (age >= CONFIRMED_WITHIN).then_some(TrialVerdict::Unconfirmed(why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restart_and_slow_start_pass_but_a_lasting_or_repeated_failure_does_not() {
        // Each character is a look after five more seconds, and the last ones repeat.
        for (first, repeated, expected) in [
            ("", "w", (10, true)),
            ("ff", "w", (20, true)),
            ("ssssssssff", "w", (60, true)),
            ("ww", "f", (25, false)),
            ("", "d", (5, false)),
            ("", "ffw", (35, false)),
            ("", "fw", (300, false)),
            ("", "s", (300, false)),
            ("", "?", (70, true)),
            ("", "sc", (15, false)),
            ("cc", "w", (20, true)),
        ] {
            let mut proof = TrialProof::default();
            let looks = first.chars().chain(repeated.chars().cycle());
            let found = looks.zip((0..400).step_by(5)).find_map(|(look, age)| {
                let look = match look {
                    'f' => TrialLook::Fails(String::new()),
                    's' => TrialLook::Starting(String::new()),
                    'c' => TrialLook::Crashing(String::new()),
                    'd' => TrialLook::Down(String::new()),
                    '?' => TrialLook::Unclear,
                    _ => TrialLook::Works,
                };
                Some((age, proof.record(Duration::from_secs(age), look)? == TrialVerdict::Passes))
            });
            assert_eq!(found, Some(expected), "{first}{repeated}");
        }
    }
}
