//! Divides time into slots, and sums up what was measured in each.

use crate::types::{time::Timestamp, verdict::Verdict, word_enum};
use serde::{Deserialize, Serialize};
use std::time::Duration;

word_enum! {
    pub enum Period {
        Hour = "hour",
        Day = "day",
        Week = "week",
        Month = "month",
    }
}

impl Period {
    pub const ALL: [Self; 4] = [Self::Hour, Self::Day, Self::Week, Self::Month];

    /// The width of a slot in minutes, and how many fill the period.
    const fn layout(self) -> (u64, u64) {
        match self {
            Self::Hour => (1, 60),
            Self::Day => (10, 144),
            Self::Week => (60, 168),
            Self::Month => (360, 120),
        }
    }

    pub const fn slot_ms(self) -> u64 {
        self.layout().0 * 60_000
    }

    /// The full slots, and the one that has just begun.
    pub const fn slots(self) -> u64 {
        self.layout().1 + 1
    }

    pub const fn span(self) -> Duration {
        Duration::from_millis(self.slot_ms() * self.layout().1)
    }

    /// The start of the oldest slot.
    pub const fn start(self, now: Timestamp) -> Timestamp {
        Timestamp::from_millis(
            self.floor(now).millis().saturating_sub(self.slot_ms() * self.layout().1),
        )
    }

    /// The number of the slot with this time. `None` if it is outside the period.
    pub fn place(self, at: Timestamp, now: Timestamp) -> Option<u32> {
        let place = at.millis().checked_sub(self.start(now).millis())? / self.slot_ms();
        u32::try_from(place).ok().filter(|_| place < self.slots())
    }

    /// For a sentence: "the last …".
    pub const fn in_words(self) -> &'static str {
        match self {
            Self::Hour => "hour",
            Self::Day => "24 hours",
            Self::Week => "7 days",
            Self::Month => "30 days",
        }
    }

    const fn floor(self, at: Timestamp) -> Timestamp {
        Timestamp::from_millis(at.millis() - at.millis() % self.slot_ms())
    }

    pub(super) fn passed_in_slot(self, start: Timestamp, now: Timestamp) -> u64 {
        now.millis().saturating_sub(start.millis()).min(self.slot_ms())
    }

    /// The slots that a span touches, each with its part in milliseconds.
    pub(super) fn split(
        self,
        from: Timestamp,
        until: Timestamp,
    ) -> impl Iterator<Item = (Timestamp, u64)> {
        let from = from.max(self.start(until));
        let next =
            move |at: &Timestamp| Some(self.floor(*at).plus(Duration::from_millis(self.slot_ms())));
        let starts = std::iter::successors(Some(from), next).take_while(move |at| *at < until);
        starts.map(move |at| (at, next(&at).unwrap_or(until).min(until).millis() - at.millis()))
    }

    const fn index(self) -> usize {
        match self {
            Self::Hour => 0,
            Self::Day => 1,
            Self::Week => 2,
            Self::Month => 3,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Slot<T> {
    /// Its start.
    pub at: Timestamp,
    pub value: T,
}

/// For how long each verdict has held.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    pub pass_ms: u64,
    pub warn_ms: u64,
    pub fail_ms: u64,
    pub unknown_ms: u64,
}

impl Times {
    pub(super) fn of(verdict: Verdict, millis: u64) -> Self {
        let of = |own| if own == verdict { millis } else { 0 };
        Self {
            pass_ms: of(Verdict::Pass),
            warn_ms: of(Verdict::Warn),
            fail_ms: of(Verdict::Fail),
            unknown_ms: of(Verdict::Unknown),
        }
    }

    /// Takes the time from the other verdicts, the least certain one first.
    pub(super) fn turn_into_failure(&mut self, mut millis: u64) {
        for part in [&mut self.unknown_ms, &mut self.pass_ms, &mut self.warn_ms] {
            let taken = millis.min(*part);
            (*part, millis, self.fail_ms) = (*part - taken, millis - taken, self.fail_ms + taken);
        }
    }

    pub const fn all_ms(self) -> u64 {
        self.pass_ms
            .saturating_add(self.warn_ms)
            .saturating_add(self.fail_ms)
            .saturating_add(self.unknown_ms)
    }

    /// The share of the time without a failure, from 0 to 1. Time without a clear result doesn't count.
    pub fn availability(self) -> Option<f64> {
        let up = Duration::from_millis(self.pass_ms.saturating_add(self.warn_ms));
        let known = up.saturating_add(Duration::from_millis(self.fail_ms));
        (!known.is_zero()).then(|| up.div_duration_f64(known))
    }

    /// The availability for people. It is 100 % only without any failure.
    pub fn percent(self) -> Option<String> {
        let hundredths = (self.availability()? * 10_000.0 + 1e-9).floor();
        Some(if self.fail_ms == 0 {
            "100 %".to_owned()
        } else {
            format!("{:.2} %", hundredths.min(9_999.0) / 100.0)
        })
    }

    pub fn worst(self) -> Option<Verdict> {
        let all = [
            (self.fail_ms, Verdict::Fail),
            (self.warn_ms, Verdict::Warn),
            (self.unknown_ms, Verdict::Unknown),
            (self.pass_ms, Verdict::Pass),
        ];
        all.into_iter().find(|(millis, _)| *millis > 0).map(|(_, verdict)| verdict)
    }
}

impl std::iter::Sum for Times {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), Self::plus)
    }
}

/// The values of a metric in one slot.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Sample {
    pub min: f64,
    pub mean: f64,
    pub max: f64,
    pub count: u32,
    /// The learned range at the latest value.
    pub usual: Option<(f64, f64)>,
}

impl Sample {
    pub(super) const fn of(value: f64, usual: Option<(f64, f64)>) -> Self {
        Self { min: value, mean: value, max: value, count: 1, usual }
    }
}

pub(super) trait Summable: Copy {
    fn plus(self, newer: Self) -> Self;
}

impl Summable for Times {
    fn plus(self, newer: Self) -> Self {
        Self {
            pass_ms: self.pass_ms.saturating_add(newer.pass_ms),
            warn_ms: self.warn_ms.saturating_add(newer.warn_ms),
            fail_ms: self.fail_ms.saturating_add(newer.fail_ms),
            unknown_ms: self.unknown_ms.saturating_add(newer.unknown_ms),
        }
    }
}

impl Summable for Sample {
    fn plus(self, newer: Self) -> Self {
        let count = self.count.saturating_add(newer.count);
        let weight = f64::from(newer.count) / f64::from(count);
        let (min, max) = (self.min.min(newer.min), self.max.max(newer.max));
        let mean = (self.mean * (1.0 - weight) + newer.mean * weight).max(min).min(max);
        Self { min, mean, max, count, usual: newer.usual.or(self.usual) }
    }
}

/// The slots of each period, oldest first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Slots<T>([Vec<Slot<T>>; 4]);

impl<T> Default for Slots<T> {
    fn default() -> Self {
        Self(std::array::from_fn(|_| Vec::new()))
    }
}

impl<T: Summable> Slots<T> {
    pub(super) fn add(&mut self, period: Period, at: Timestamp, value: T) {
        let (slots, at) = (&mut self.0[period.index()], period.floor(at));
        match slots.binary_search_by_key(&at, |slot| slot.at) {
            Ok(place) => slots[place].value = slots[place].value.plus(value),
            Err(place) => slots.insert(place, Slot { at, value }),
        }
        // The number of slots decides, and not their age. So a wrong clock can't erase everything at once.
        if u64::try_from(slots.len()).is_ok_and(|count| count > period.slots()) {
            let is_ahead = slots.last().is_some_and(|last| last.at.since(at) > period.span());
            slots.remove(if is_ahead { slots.len() - 1 } else { 0 });
        }
    }

    pub(super) fn get(&self, period: Period, at: Timestamp) -> Option<T> {
        self.0[period.index()].iter().find(|slot| slot.at == at).map(|slot| slot.value)
    }

    pub(super) fn change(&mut self, period: Period, at: Timestamp, change: impl FnOnce(&mut T)) {
        if let Some(slot) = self.0[period.index()].iter_mut().find(|slot| slot.at == at) {
            change(&mut slot.value);
        }
    }

    /// When the data begins, as exactly as the slots tell.
    pub(super) fn first_at(&self) -> Option<Timestamp> {
        let mut first = None;
        for period in Period::ALL.into_iter().rev() {
            let (Some(own), slots) = (self.0[period.index()].first(), &self.0[period.index()])
            else {
                continue;
            };
            if first.is_none()
                || u64::try_from(slots.len()).is_ok_and(|count| count < period.slots())
            {
                first = Some(own.at);
            }
        }
        first
    }

    pub(super) fn merge(&mut self, newer: &Self) {
        for period in Period::ALL {
            newer.0[period.index()].iter().for_each(|slot| self.add(period, slot.at, slot.value));
        }
    }

    pub(super) fn within(&self, period: Period, now: Timestamp) -> impl Iterator<Item = Slot<T>> {
        self.0[period.index()]
            .iter()
            .copied()
            .filter(move |slot| period.place(slot.at, now).is_some())
    }
}
