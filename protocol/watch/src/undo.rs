//! Decides whether an undo has helped: its service must serve for a while, and no other one may be worse off.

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
