//! The recent fills of a disk or of the memory, and the time that is left at their pace.

use super::level::FULL;
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::time::Duration;

const SAMPLES_MAX: usize = 64;

/// Oldest first.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Trend(Vec<(Timestamp, u64)>);

/// Removes entries, so that their gaps grow with their age. The first and the last one stay.
pub(super) fn thin<T>(all: &mut Vec<T>, max: usize, time: impl Fn(&T) -> Timestamp) {
    while let Some(now) = all.last().map(&time).filter(|_| all.len() > max) {
        let gap = |place: &usize| {
            let span = time(&all[place + 1]).since(time(&all[place - 1])).as_millis();
            1_000 * span / now.since(time(&all[*place])).as_millis().max(1)
        };
        let Some(place) = (1..all.len() - 1).min_by_key(gap) else { return };
        all.remove(place);
    }
}

impl Trend {
    pub(super) fn note(&mut self, now: Timestamp, fill: u64, kept_for: Duration) {
        // The clock may have been set back.
        self.0.retain(|(at, _)| *at < now && now.since(*at) < kept_for);
        self.0.push((now, fill));
        thin(&mut self.0, SAMPLES_MAX, |it| it.0);
    }

    /// A cleanup must not hide that the growth goes on.
    pub(super) fn lower_by(&mut self, freed: u64) {
        self.0.iter_mut().for_each(|(_, fill)| *fill = fill.saturating_sub(freed));
    }

    /// `None` before the first sample.
    fn fill_before(&self, age: Duration) -> Option<u64> {
        let now = self.0.last()?.0;
        let place = self.0.iter().rposition(|(at, _)| now.since(*at) >= age)?;
        let (from, before) = self.0[place];
        let Some(&(to, after)) = self.0.get(place + 1) else { return Some(before) };
        let (whole, part) = (to.since(from).as_millis(), (now.since(from) - age).as_millis());
        let mixed = (u128::from(before) * (whole - part) + u128::from(after) * part) / whole;
        mixed.try_into().ok()
    }

    /// `None` unless it has grown in each third of this span. So one large file makes no trend.
    pub(super) fn time_left(&self, span: Duration) -> Option<Duration> {
        let [first, second, third, last] = [3, 2, 1, 0].map(|it| self.fill_before(span * it / 3));
        let (first, second, third, last) = (first?, second?, third?, last?);
        let grown = last.checked_sub(first).filter(|it| *it > 0)?;
        let parts = [(first, second), (second, third), (third, last)];
        let is_steady = parts.iter().all(|(from, to)| 10 * to.saturating_sub(*from) >= grown);
        is_steady.then(|| Duration::from_secs(span.as_secs() * FULL.saturating_sub(last) / grown))
    }

    /// The latest sample with so much less, or else the lowest one.
    pub(super) fn before_growth(&self, growth: u64) -> Option<(Timestamp, u64)> {
        let (_, now) = self.0.last()?;
        let lower = self.0.iter().rfind(|(_, fill)| fill + growth <= *now);
        lower.or_else(|| self.0.iter().rev().min_by_key(|(_, fill)| fill)).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    /// With a sample every ten seconds.
    fn trend(seconds: u64, fill: impl Fn(u64) -> u64) -> Trend {
        let mut trend = Trend::default();
        for second in (0..=seconds).step_by(10) {
            trend.note(Timestamp::from_millis(1_000 * second), fill(second), Duration::MAX);
        }
        trend
    }

    #[test]
    fn only_steady_growth_has_an_end() {
        assert_eq!(trend(100, |at| 8_000 + 10 * at).time_left(MINUTE), Some(MINUTE * 5 / 3));
        assert_eq!(trend(50, |at| 8_000 + 10 * at).time_left(MINUTE), None, "too new");
        assert_eq!(trend(100, |at| if at < 90 { 10 } else { 9_000 }).time_left(MINUTE), None);
        assert_eq!(trend(100, |at| 100 * at.min(70)).time_left(MINUTE), None, "it has stopped");
    }

    #[test]
    fn few_samples_cover_a_minute_and_a_day() {
        let day = trend(86_400, |at| at / 10);
        assert_eq!(day.0.len(), SAMPLES_MAX);
        for span in [MINUTE, MINUTE * 600] {
            assert!(day.time_left(span).unwrap().as_secs().abs_diff(13_600) < 200, "{span:?}");
        }
    }
}
