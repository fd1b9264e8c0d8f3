//! Learns how often a job checks in, and predicts its deadline.
//!
//! The learned data is part of the ledger, so that a new leader has it too. Every replica learns
//! exactly the same from the same entries. Learning uses the times at which the signals arrived.
//!
//! Delays that the mesh or a person caused are not learned: a time without a leader, a change of
//! term (rejected callers try again later), a pause or a snooze. The interval that contains one is
//! left out.

use protocol_learning::{Arrivals, FalseAlarmRate, PaceHb, pacehb_ttl::SPAN_SECONDS};
use protocol_types::{
    job::{DeadlineModel, Schedule},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Learned {
    /// Learns from the intervals between all signals.
    Arrivals(Box<Arrivals>),
    /// Uses `PaceHB`'s rule. `None` before the first heartbeat.
    PaceHb(Option<PaceHb>),
}

impl Learned {
    /// The initial state. `None` if the schedule is not learned.
    pub(super) fn of(schedule: &Schedule) -> Option<Self> {
        match schedule {
            Schedule::Learned {
                by: DeadlineModel::Arrivals { .. } | DeadlineModel::Within { .. },
            } => Some(Self::Arrivals(Box::default())),
            Schedule::Learned { by: DeadlineModel::PaceHb } => Some(Self::PaceHb(None)),
            Schedule::Every { .. } | Schedule::Cron { .. } | Schedule::Calendar { .. } => None,
        }
    }

    pub(super) const fn are_alike(one: Option<&Self>, other: Option<&Self>) -> bool {
        match (one, other) {
            (Some(Self::Arrivals(_)), Some(Self::Arrivals(_)))
            | (Some(Self::PaceHb(_)), Some(Self::PaceHb(_)))
            | (None, None) => true,
            (Some(Self::Arrivals(_) | Self::PaceHb(_)) | None, _) => false,
        }
    }

    /// Records a signal. `ttl` is the number of seconds for which the signal is valid; only
    /// `PaceHB`'s rule uses it. If `teaches` is false, the interval before this signal is not
    /// learned.
    pub(super) fn hear(&mut self, at: Timestamp, ttl: Option<i64>, teaches: bool) {
        match self {
            Self::Arrivals(arrivals) if teaches => {
                arrivals.observe(at);
            }
            Self::Arrivals(arrivals) => arrivals.begin_again(at),
            Self::PaceHb(known) => {
                let at = seconds(at);
                *known = Some(match *known {
                    Some(earlier) if !teaches && ttl.is_none() && earlier.expires.is_some() => {
                        earlier.after_silence(at)
                    }
                    earlier => PaceHb::after(earlier, at, ttl),
                });
            }
        }
    }

    /// The latest time at which the next signal is expected, if the wait starts at `from`. `None`
    /// while too little is known, or if no signal has to come.
    pub(super) fn expected(&self, by: &DeadlineModel, from: Timestamp) -> Option<Timestamp> {
        match (self, by) {
            (Self::Arrivals(arrivals), DeadlineModel::Arrivals { one_in, at_least }) => {
                Some(usual(arrivals, from, *one_in)?.max(from.plus(*at_least)))
            }
            (Self::Arrivals(arrivals), DeadlineModel::Within { one_in, at_least, at_most }) => {
                let latest = from.plus(*at_most);
                let usual = usual(arrivals, from, *one_in);
                Some(usual.map_or(latest, |usual| usual.max(from.plus(*at_least)).min(latest)))
            }
            (Self::PaceHb(None), DeadlineModel::PaceHb) => {
                Some(from.plus(Duration::from_secs(SPAN_SECONDS)))
            }
            (Self::PaceHb(Some(known)), DeadlineModel::PaceHb) => {
                let expires = known.expires?;
                let span = Duration::from_secs(known.span()?);
                // After a gap in the log, the wait starts later.
                Some(if seconds(from) > known.last_seen {
                    from.plus(span)
                } else {
                    moment(expires)
                })
            }
            // The learned data only fits the schedule that it was learned for.
            (Self::Arrivals(_), DeadlineModel::PaceHb)
            | (Self::PaceHb(_), DeadlineModel::Arrivals { .. } | DeadlineModel::Within { .. }) => {
                None
            }
        }
    }

    /// The learned interval between signals, if it is known.
    pub fn pace(&self) -> Option<Duration> {
        match self {
            Self::Arrivals(arrivals) => arrivals.pace(),
            Self::PaceHb(known) => known.as_ref()?.span().map(Duration::from_secs),
        }
    }

    /// The number of signals that were learned from. `None` for `PaceHB`'s rule, which does not
    /// count them.
    pub fn arrivals(&self) -> Option<u64> {
        match self {
            Self::Arrivals(arrivals) => Some(arrivals.seen()),
            Self::PaceHb(_) => None,
        }
    }
}

/// The deadline that follows from the learned intervals. `None` while there are too few.
fn usual(arrivals: &Arrivals, from: Timestamp, one_in: FalseAlarmRate) -> Option<Timestamp> {
    let ready = Some(arrivals).filter(|arrivals| arrivals.is_ready())?;
    ready.deadline_after(from, one_in)
}

/// `PaceHB` uses whole seconds, and rounds to the nearest one.
const fn seconds(at: Timestamp) -> u64 {
    at.millis().saturating_add(500) / 1_000
}

const fn moment(seconds: u64) -> Timestamp {
    Timestamp::from_millis(seconds.saturating_mul(1_000))
}
