//! Decides whether the host still works after the command of `hearten try`.

use crate::{Finding, Harm};
use protocol_types::{id::Name, service_status::ServiceStatus, verdict::Verdict};
use std::time::Duration;

const PASSES_FOR: Duration = Duration::from_secs(10);
/// A restart may make a check fail for a shorter time. The times add up, so that a crash loop can't hide between them.
const FAILS_FOR: Duration = Duration::from_secs(15);
/// A further look confirms that a service stays down.
const DOWN_FOR: Duration = Duration::from_secs(3);
/// After this time, a weak sign no longer holds up the result.
const UNCLEAR_FOR: Duration = Duration::from_secs(60);
/// As for `hearten status --wait`.
const STARTS_WITHIN: Duration = Duration::from_secs(300);

/// One look at what has worked before the command. The worst one of all checks counts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum TrialLook {
    Works,
    Unclear,
    Fails(String),
    /// A site fails while its application starts.
    Starting(String),
    Down(String),
}

impl TrialLook {
    /// `has_no_port` says that its unit has none of its known ports. The check of a site only fails after its own wait for a restart.
    pub fn of(check: &Name, found: &Finding, [is_site, has_no_port]: [bool; 2]) -> Self {
        use ServiceStatus::{CannotStart, Crashed, Looping};
        let is_dead = matches!(found.details.status, Some(CannotStart | Crashed | Looping));
        match found.harm_to(check, true) {
            Some(why) if (is_dead || is_site) && found.verdict == Verdict::Fail => Self::Down(why),
            Some(why) if found.details.is_starting && !is_dead => Self::Starting(why),
            Some(why) => Self::Fails(why),
            None if has_no_port || found.details.is_confirming => Self::Unclear,
            None => Self::Works,
        }
    }
}

impl From<Harm> for TrialLook {
    fn from(harm: Harm) -> Self {
        match harm {
            Harm::Suspected => Self::Unclear,
            Harm::Confirmed(why) => Self::Fails(why),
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
    pub fn record(&mut self, age: Duration, look: TrialLook) -> Option<Result<(), String>> {
        let (passes_since, failed_at) = (self.passes_since.take(), self.failed_at.take());
        let (why, patience) = match look {
            TrialLook::Unclear if age < UNCLEAR_FOR => return None,
            TrialLook::Works | TrialLook::Unclear => {
                let since = *self.passes_since.insert(passes_since.unwrap_or(age));
                return (age >= since + PASSES_FOR).then_some(Ok(()));
            }
            TrialLook::Starting(why) => return (age >= STARTS_WITHIN).then_some(Err(why)),
            TrialLook::Fails(why) => (why, FAILS_FOR),
            TrialLook::Down(why) => (why, DOWN_FOR),
        };
        self.failed_for += age.saturating_sub(failed_at.unwrap_or(age));
        self.failed_at = Some(age);
        (self.failed_for >= patience || age >= STARTS_WITHIN).then_some(Err(why))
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
        ] {
            let mut proof = TrialProof::default();
            let looks = first.chars().chain(repeated.chars().cycle());
            let found = looks.zip((0..400).step_by(5)).find_map(|(look, age)| {
                let look = match look {
                    'f' => TrialLook::Fails(String::new()),
                    's' => TrialLook::Starting(String::new()),
                    'd' => TrialLook::Down(String::new()),
                    '?' => TrialLook::Unclear,
                    _ => TrialLook::Works,
                };
                Some((age, proof.record(Duration::from_secs(age), look)?.is_ok()))
            });
            assert_eq!(found, Some(expected), "{first}{repeated}");
        }
    }
}
