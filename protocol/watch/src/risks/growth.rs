//! Forecasts when space, inodes or the memory of a service run out.
//!
//! Backups and logs come and go. So a trend only counts once it is well above all earlier peaks.

use super::roughly;
use protocol_learning::forecast::Trend;
use protocol_types::{
    perfdata::Range,
    risk::{Risk, RiskId, RiskKind},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

const HOUR: Duration = Duration::from_secs(3_600);

/// How far each forecast looks, and how much past it needs: more than a day, or more than a week.
const HORIZONS: [(Duration, Duration); 2] = [
    (HOUR.saturating_mul(48), HOUR.saturating_mul(26)),
    (HOUR.saturating_mul(14 * 24), HOUR.saturating_mul(8 * 24)),
];
const PEAK_EVERY: Duration = HOUR.saturating_mul(4);
const NEAR: Duration = HOUR.saturating_mul(12);
/// A forecast outlasts a pause of the growth by this time.
const HELD_FOR: Duration = HOUR.saturating_mul(24);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource {
    Space,
    Inodes,
    Memory,
}

#[derive(Debug, Clone)]
pub struct Measure {
    pub resource: Resource,
    /// The mount point, or the service.
    pub subject: String,
    /// Another one begins a new trend, as after a restart.
    pub run: String,
    pub used: f64,
    pub limit: f64,
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Growth(BTreeMap<String, Series>);

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Series {
    run: String,
    trends: [Trend; 2],
    /// The highest value from each of these times on.
    peaks: Vec<(Timestamp, f64)>,
    /// When the latest forecast was made, the value then, and its end.
    forecast: Option<(Timestamp, f64, Timestamp)>,
}

impl Measure {
    fn key(&self) -> String {
        format!("{:?} {}", self.resource, self.subject)
    }

    /// `grower` names what takes it.
    pub fn risk(&self, left: Duration, grower: Option<&str>) -> Risk {
        let (name, time) = (self.subject.trim_end_matches(".service"), roughly(left.max(HOUR)));
        let share = format!("{:.0} %", 100.0 * self.used / self.limit);
        let (effect, state) = match self.resource {
            Resource::Space => (format!("{name} will be full"), format!("it is {share} full")),
            Resource::Inodes => {
                (format!("{name} will have no free inodes"), format!("{share} are used"))
            }
            Resource::Memory => (
                format!("{name} will run out of memory"),
                format!("it has {share} of what it can get"),
            ),
        };
        let grower = grower.map(|it| format!("; {it}")).unwrap_or_default();
        Risk {
            id: RiskId::of(RiskKind::Shortage, &[&self.key()]),
            kind: RiskKind::Shortage,
            subject: self.subject.clone(),
            effect: format!("{effect} in about {time}"),
            cause: format!("{state}, and that keeps growing{grower}"),
            command: String::new(),
            is_near: left <= NEAR,
        }
    }
}

impl Growth {
    /// Returns those that will run out, each with the time that is left.
    pub fn note(&mut self, all: Vec<Measure>, now: Timestamp) -> Vec<(Measure, Duration)> {
        let is_recent = |it: &(Timestamp, f64)| it.0 <= now && now.since(it.0) < HORIZONS[1].0;
        self.0.retain(|_, series| {
            series.peaks.retain(is_recent);
            !series.peaks.is_empty()
        });
        let forecast = |measure: Measure| {
            let series = self.0.entry(measure.key()).or_default();
            if series.run != measure.run {
                *series = Series { run: measure.run.clone(), ..Series::default() };
            }
            series.note(&measure, now).map(|left| (measure, left))
        };
        all.into_iter().filter_map(forecast).collect()
    }
}

impl Series {
    fn note(&mut self, &Measure { used, limit, .. }: &Measure, now: Timestamp) -> Option<Duration> {
        match self.peaks.last_mut().filter(|(at, _)| now.since(*at) < PEAK_EVERY) {
            Some((_, peak)) => *peak = peak.max(used),
            None => self.peaks.push((now, used)),
        }
        let (range, peaks) = (Range { from: None, to: Some(limit), inside: false }, &self.peaks);
        let forecasts =
            self.trends.iter_mut().zip(HORIZONS).filter_map(|(trend, (within, past))| {
                trend.note(now, used, within);
                // In a third of its time, a trend covers a third of the rest. Half of that is enough.
                let mut earlier = peaks.iter().filter(|(at, _)| now.since(*at) >= within / 3);
                let is_higher = earlier.all(|(_, peak)| used - peak >= (limit - used) / 6.0);
                let forecast = || trend.heads_for(&range, (now, used), within);
                (is_higher && now.since(peaks[0].0) >= past).then(forecast).flatten()
            });
        let new = forecasts.map(|it| (now, used, now.plus(it.after))).min_by_key(|it| it.2);
        let held = self.forecast.filter(|(at, then, end)| {
            now.since(*at) < HELD_FOR && used >= *then && now.plus(NEAR) < *end
        });
        self.forecast = new.or(held);
        self.forecast.map(|(.., end)| end.since(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hour of the first forecast, and the hours that it gives. The disk is full at 100.
    fn first_forecast(used: impl Fn(f64) -> f64) -> Option<(u32, u64)> {
        let mut growth = Growth::default();
        (0..30 * 24_u32).find_map(|hour| {
            let (subject, run, used) = ("/".to_owned(), String::new(), used(hour.into()));
            let measure = Measure { resource: Resource::Space, subject, run, used, limit: 100.0 };
            let now = Timestamp::from_millis(u64::from(hour) * 3_600_000);
            Some((hour, growth.note(vec![measure], now).first()?.1.as_secs() / 3_600))
        })
    }

    fn backup(hour: f64) -> f64 {
        if (2.0..8.0).contains(&(hour % 24.0)) { 5.0 * (hour % 24.0 - 1.0) } else { 0.0 }
    }

    #[test]
    fn steady_growth_is_foreseen_days_ahead_also_below_a_backup() {
        let (hour, left) = first_forecast(|hour| 40.0 + hour / 10.0).unwrap();
        assert!(
            (hour + u32::try_from(left).unwrap()).abs_diff(600) < 5 && left > 300,
            "{hour} {left}"
        );
        let (hour, _) = first_forecast(|hour| 10.0 + hour / 10.0 + backup(hour)).unwrap();
        assert!(hour < 600, "{hour}");
        let (hour, _) = first_forecast(|hour| 20.0 + (hour - 300.0).max(0.0)).unwrap();
        assert!(hour < 360, "{hour}");
    }

    #[test]
    fn what_comes_and_goes_is_no_trend() {
        assert_eq!(first_forecast(|hour| 60.0 + backup(hour)), None);
        assert_eq!(first_forecast(|hour| 50.0 + 1.5 * (hour % 24.0)), None);
        assert_eq!(first_forecast(|hour| 50.0 + (hour % 168.0) / 5.0), None);
        assert_eq!(first_forecast(|hour| if hour < 300.0 { 40.0 } else { 85.0 }), None);
    }
}
