//! The verdicts and metrics of one check on one host, for 30 days.
//!
//! Each [`Period`] has its own slots, and longer periods have wider ones. So the size has a bound, however often the
//! check runs. A host keeps this on its own disk, and it never enters the log.

mod slots;

pub use slots::{Period, Sample, Slot, Times};

use crate::types::{
    id::Name,
    perfdata::{Datum, Range},
    time::Timestamp,
    verdict::Verdict,
};
use serde::{Deserialize, Serialize};
use slots::Slots;

/// How many metrics of a check are kept.
pub const METRICS_MAX: usize = 16;

const LABEL_BYTES_MAX: usize = 100;

/// A metric as the latest run has reported it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Reading {
    pub label: String,
    pub unit: String,
    pub value: f64,
    pub at: Timestamp,
    pub warn: Option<Range>,
    pub crit: Option<Range>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CheckHistory {
    name: Name,
    verdicts: Slots<Times>,
    metrics: Vec<(Reading, Slots<Sample>)>,
}

/// One period of a history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Excerpt {
    pub name: Name,
    pub day: Times,
    pub week: Times,
    pub month: Times,
    /// Oldest first. A slot without data is missing.
    pub verdicts: Vec<Slot<Times>>,
    pub metrics: Vec<MetricExcerpt>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct MetricExcerpt {
    pub latest: Reading,
    pub samples: Vec<Slot<Sample>>,
}

/// From when until when a host was unreachable.
pub type Outage = (Timestamp, Timestamp);

impl CheckHistory {
    pub fn new(name: Name) -> Self {
        Self { name, verdicts: Slots::default(), metrics: Vec::new() }
    }

    pub const fn name(&self) -> &Name {
        &self.name
    }

    /// A verdict counts from its run until the next one.
    pub fn add_verdict(&mut self, verdict: Verdict, from: Timestamp, until: Timestamp) {
        for period in Period::ALL {
            for (at, millis) in period.split(from, until) {
                self.verdicts.add(period, at, Times::of(verdict, millis));
            }
        }
    }

    /// `usual` is the range that the host has learned.
    pub fn add_value(&mut self, datum: &Datum, usual: Option<(f64, f64)>, at: Timestamp) {
        let Some(value) = datum.value.filter(|value| value.is_finite()) else { return };
        let [label, unit] = [&datum.label, &datum.unit]
            .map(|text| text[..text.floor_char_boundary(LABEL_BYTES_MAX)].to_owned());
        let reading = Reading { label, unit, value, at, warn: datum.warn, crit: datum.crit };
        if let Some(samples) = self.metric(reading) {
            for period in Period::ALL {
                samples.add(period, at, Sample::of(value, usual));
            }
        }
    }

    /// A new metric takes the place of one that the check no longer reports.
    fn metric(&mut self, reading: Reading) -> Option<&mut Slots<Sample>> {
        let known = self.metrics.iter().position(|(known, _)| known.label == reading.label);
        if known.is_none() && self.metrics.len() >= METRICS_MAX {
            let oldest = (0..self.metrics.len()).min_by_key(|place| self.metrics[*place].0.at)?;
            if reading.at.since(self.metrics[oldest].0.at) < Period::Day.span() {
                return None;
            }
            self.metrics.remove(oldest);
        }
        let place = known.unwrap_or(self.metrics.len());
        match self.metrics.get_mut(place) {
            Some((latest, _)) => *latest = reading,
            None => self.metrics.push((reading, Slots::default())),
        }
        Some(&mut self.metrics[place].1)
    }

    pub fn merge(&mut self, newer: &Self) {
        self.verdicts.merge(&newer.verdicts);
        for (reading, samples) in &newer.metrics {
            if let Some(own) = self.metric(reading.clone()) {
                own.merge(samples);
            }
        }
    }

    /// Makes the history smaller. Returns `false` if only the verdicts are left.
    pub fn drop_last_metric(&mut self) -> bool {
        self.metrics.pop().is_some()
    }

    /// The time of an outage of the host counts as a failure, unless the check has a verdict for it. With `is_served`,
    /// it always does: a service behind a cut cable passes its own checks, and serves no one.
    pub fn excerpt(
        &self,
        shown: Period,
        now: Timestamp,
        outages: &[Outage],
        is_served: bool,
    ) -> Excerpt {
        let mut down = Self::new(self.name.clone());
        // The check did not exist before.
        let began = self.verdicts.first_at().unwrap_or(now);
        for (from, until) in outages {
            down.add_verdict(Verdict::Fail, began.max(*from), now.min(*until));
        }
        let mut verdicts = self.verdicts.clone();
        for period in Period::ALL {
            for Slot { at, value } in down.verdicts.within(period, now) {
                let measured = verdicts.get(period, at).unwrap_or_default();
                let unmeasured = period.passed_in_slot(at, now).saturating_sub(measured.all_ms());
                let missing = value.fail_ms.min(unmeasured);
                verdicts.add(period, at, Times::of(Verdict::Fail, missing));
                if is_served {
                    verdicts.change(period, at, |it| it.turn_into_failure(value.fail_ms - missing));
                }
            }
        }
        let total = |period| verdicts.within(period, now).map(|slot| slot.value).sum();
        let metrics = self.metrics.iter().map(|(latest, samples)| MetricExcerpt {
            latest: latest.clone(),
            samples: samples.within(shown, now).collect(),
        });
        Excerpt {
            name: self.name.clone(),
            day: total(Period::Day),
            week: total(Period::Week),
            month: total(Period::Month),
            verdicts: verdicts.within(shown, now).collect(),
            metrics: metrics.filter(|metric| !metric.samples.is_empty()).collect(),
        }
    }
}

#[cfg(test)]
mod tests;
