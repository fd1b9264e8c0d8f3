//! Decides whether an undo has helped: its service must serve for a while, and no other one may be worse off.

use crate::{Finding, Watch};
use protocol_types::{
    health_report::Observation, id::Name, service_health::ServiceHealth, verdict::Verdict,
};
use std::time::Duration;

/// How long a service has to recover, and how long its check must then pass.
const RECOVERS_WITHIN: Duration = Duration::from_secs(90);
const PASSES_FOR: Duration = Duration::from_secs(10);
/// The same for a first try with one of the files.
const PART_RECOVERS_WITHIN: Duration = Duration::from_secs(25);
/// Another check may fail for this long while the services settle.
const HARM_LASTS: Duration = Duration::from_secs(20);

/// One look at the host after an undo.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recovery {
    Fails(String),
    /// No client has come since.
    Unproven(Option<Harm>),
    Serves(Option<Harm>),
}

/// A deviation of another service that has begun with the undo.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    Suspected,
    Confirmed(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    Keep,
    /// The earlier state is known to be broken, and nothing speaks against this one.
    KeepUnproven,
    PutBack(String),
}

impl Finding {
    /// Whether one of these services is in a start that has not failed yet. An undo has begun that start, and must wait for it.
    pub fn is_start_of(&self, services: &[String]) -> bool {
        self.details.is_starting && !self.awaits_restart && services.contains(&self.details.service)
    }

    /// For a check that has passed before an undo. `are_sites` says that the undo is for a site too.
    pub fn harm_to(&self, check: &Name, are_sites: bool) -> Option<String> {
        // One site must not return at the cost of another. A job or a session may end at any time.
        let (details, is_gone) = (&self.details, self.details.is_absent && are_sites);
        (self.verdict == Verdict::Fail || details.is_starting || details.is_stopped() || is_gone)
            .then(|| format!("check \"{check}\" no longer passed: {}", self.summary))
    }
}

impl Watch {
    /// Whether a result may still change by itself, because the manager has just started its service again.
    pub fn is_in_start(&self, found: &Finding, now: Duration) -> bool {
        let is_on_trial = found.verdict == Verdict::Warn
            && !found.details.is_stopped()
            && self.is_on_trial(&found.details.service, now);
        is_on_trial || found.observation == Some(Observation::Starting)
    }

    /// Judges a run of the check that an undo is for. `has_no_port` says that its unit has none of its known ports.
    pub fn recovery(
        &self,
        check: &Name,
        service: Option<&String>,
        (found, has_no_port): (Finding, bool),
        now: Duration,
    ) -> Recovery {
        match found.verdict {
            Verdict::Pass if has_no_port => Recovery::Unproven(None),
            _ if ServiceHealth::is_proven_by(found.verdict, &found.details) => {
                Recovery::Serves(None)
            }
            // A service is not called stable for a while after a crash loop.
            Verdict::Warn if service.is_some_and(|it| self.is_on_trial(it, now)) => {
                Recovery::Serves(None)
            }
            Verdict::Pass | Verdict::Unknown if self.is_unproven(check) => Recovery::Unproven(None),
            Verdict::Pass | Verdict::Warn | Verdict::Fail | Verdict::Unknown => {
                Recovery::Fails(found.summary)
            }
        }
    }

    /// Adds the harm that another check has shown, or else the worst deviation since the undo has begun.
    pub fn with_harm(
        &self,
        recovery: Recovery,
        shown: Option<String>,
        began: Duration,
        now: Duration,
    ) -> Recovery {
        let harm = shown.map(Harm::Confirmed).or_else(|| self.harm_since(began, now));
        match recovery {
            Recovery::Fails(_) => recovery,
            Recovery::Unproven(_) => Recovery::Unproven(harm),
            Recovery::Serves(_) => Recovery::Serves(harm),
        }
    }
}

#[derive(Debug, Default)]
pub struct Proof {
    passes_since: Option<Duration>,
    harms_since: Option<Duration>,
    is_of_part: bool,
}

impl Proof {
    /// For a first try, after which more files can go back.
    pub fn of_part() -> Self {
        Self { is_of_part: true, ..Self::default() }
    }

    /// `age` is the time since the files were loaded. `None` asks for another look.
    pub fn record(&mut self, age: Duration, recovery: Recovery) -> Option<Decision> {
        let (is_late, passes_since) = (age >= RECOVERS_WITHIN, self.passes_since.take());
        match recovery {
            Recovery::Fails(why) => (is_late || (self.is_of_part && age >= PART_RECOVERS_WITHIN))
                .then_some(Decision::PutBack(why)),
            Recovery::Serves(Some(Harm::Confirmed(why)))
            | Recovery::Unproven(Some(Harm::Confirmed(why))) => (age
                >= *self.harms_since.get_or_insert(age) + HARM_LASTS)
                .then_some(Decision::PutBack(why)),
            Recovery::Unproven(_) => is_late.then_some(Decision::KeepUnproven),
            Recovery::Serves(harm) => {
                let has_lasted =
                    age >= *self.passes_since.insert(passes_since.unwrap_or(age)) + PASSES_FOR;
                (has_lasted && (harm.is_none() || is_late)).then_some(Decision::Keep)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unit_without_its_port_proves_no_undo() {
        let (check, active) = (Name::parse("shop").unwrap(), Finding::new(Verdict::Pass, "active"));
        let look = |lacks| {
            Watch::default().recovery(&check, None, (active.clone(), lacks), Duration::ZERO)
        };
        assert_eq!([false, true].map(look), [Recovery::Serves(None), Recovery::Unproven(None)]);
    }

    #[test]
    fn slow_start_of_a_restored_service_is_awaited_but_its_crash_is_harm() {
        let mut found = Finding::new(Verdict::Unknown, "starting").about("shop", None);
        found.details.is_starting = true;
        let crashed = Finding { awaits_restart: true, ..found.clone() };
        let [own, other] = ["shop", "wiki"].map(|it| [it.to_owned()]);
        let all = [found.is_start_of(&own), found.is_start_of(&other), crashed.is_start_of(&own)];
        assert_eq!(all, [true, false, false]);
    }

    #[test]
    fn first_try_gives_up_earlier() {
        let after = |mut proof: Proof| {
            proof.record(Duration::from_secs(30), Recovery::Fails(String::new()))
        };
        assert_eq!(
            [Proof::of_part(), Proof::default()].map(after),
            [Some(Decision::PutBack(String::new())), None]
        );
    }

    #[test]
    fn undo_stays_unless_its_service_or_another_one_fails() {
        let back = |why: &str| Decision::PutBack(why.to_owned());
        // Each character is a look after ten more seconds, and the last one repeats.
        for (looks, expected) in [
            ("fs", (20, Decision::Keep)),
            ("sfsf", (90, back("own"))),
            ("hs", (20, Decision::Keep)),
            ("s???h", (60, back("other"))),
            ("s?", (90, Decision::Keep)),
            ("u", (90, Decision::KeepUnproven)),
        ] {
            let mut proof = Proof::default();
            let all = looks.chars().chain(looks.chars().last().into_iter().cycle());
            let found = all.zip((0..200).step_by(10)).find_map(|(look, age)| {
                let recovery = match look {
                    'f' => Recovery::Fails("own".to_owned()),
                    'u' => Recovery::Unproven(None),
                    '?' => Recovery::Serves(Some(Harm::Suspected)),
                    'h' => Recovery::Serves(Some(Harm::Confirmed("other".to_owned()))),
                    _ => Recovery::Serves(None),
                };
                Some((age, proof.record(Duration::from_secs(age), recovery)?))
            });
            assert_eq!(found, Some(expected), "{looks}");
        }
    }
}
