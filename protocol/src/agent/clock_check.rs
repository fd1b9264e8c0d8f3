//! Decides whether the clock of this host is right, by comparing it with the clocks of the voters.
//!
//! The time of the log never goes back, so a leader whose clock is ahead does lasting harm. Only a
//! majority can call a clock right or wrong. One compromised voter cannot stop the others from leading.

use std::time::Duration;

/// Two clocks agree if they differ by at most this much.
pub const SKEW_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockVerdict {
    Right,
    /// A majority agrees on another time. The offset is that time minus the time of this host.
    Wrong {
        offset_millis: i64,
    },
    /// No majority agrees on any time. `is_ahead` says whether another clock is much earlier.
    Undecided {
        is_ahead: bool,
    },
}

impl ClockVerdict {
    /// `offsets` has one value in milliseconds for each voter that has answered: its time minus the
    /// time of this host. If this host votes, its own offset is 0.
    pub fn of(offsets: &[i64], voters: usize) -> Self {
        let agree = |one: i64, other: i64| Duration::from_millis(one.abs_diff(other)) <= SKEW_MAX;
        let has_majority =
            |time: i64| offsets.iter().filter(|other| agree(time, **other)).count() * 2 > voters;
        if has_majority(0) {
            return Self::Right;
        }
        let agreed = offsets.iter().copied().filter(|offset| has_majority(*offset));
        match agreed.min_by_key(|offset| offset.unsigned_abs()) {
            Some(offset_millis) if !agree(0, offset_millis) => Self::Wrong { offset_millis },
            Some(_) | None => {
                Self::Undecided { is_ahead: offsets.iter().any(|one| *one < 0 && !agree(0, *one)) }
            }
        }
    }

    /// The verdict after another comparison. A decision holds until a majority changes it.
    #[must_use]
    pub const fn followed_by(self, next: Self) -> Self {
        match (self, next) {
            (Self::Right | Self::Wrong { .. }, Self::Undecided { .. }) => self,
            (Self::Undecided { .. }, _) | (_, Self::Right | Self::Wrong { .. }) => next,
        }
    }

    /// In doubt, the earliest clock may lead, because it cannot move the time of the log ahead.
    pub const fn may_lead(self) -> bool {
        matches!(self, Self::Right | Self::Undecided { is_ahead: false })
    }
}

#[cfg(test)]
mod tests {
    use super::{ClockVerdict::*, *};

    #[test]
    fn only_a_majority_of_the_voters_decides_about_a_clock() {
        for (offsets, voters, expected) in [
            (&[0][..], 1, Right),
            (&[0, 10_000, 10_000], 3, Right),
            (&[0, 10_001, 10_002], 3, Wrong { offset_millis: 10_001 }),
            (&[0, -60_000, -60_005], 3, Wrong { offset_millis: -60_000 }),
            (&[0, 3, i64::MIN], 3, Right),
            (&[0, 60_000], 3, Undecided { is_ahead: false }),
            (&[0, -60_000, -60_000], 5, Undecided { is_ahead: true }),
            (&[0, -60_000, 60_000], 3, Undecided { is_ahead: true }),
        ] {
            assert_eq!(ClockVerdict::of(offsets, voters), expected, "{offsets:?} of {voters}");
        }
    }

    #[test]
    fn decision_holds_while_no_majority_answers() {
        let (wrong, earliest) = (Wrong { offset_millis: 60_000 }, Undecided { is_ahead: false });
        assert!(!wrong.followed_by(earliest).may_lead());
        assert!(wrong.followed_by(Right).may_lead());
        assert!(Right.followed_by(Undecided { is_ahead: true }).may_lead());
        assert!(!earliest.followed_by(Undecided { is_ahead: true }).may_lead());
    }
}
