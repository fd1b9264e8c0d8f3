//! Learns the usual values of each check's metrics, to detect anomalies and to forecast failures.
//! Each host has one model per metric.

use crate::{
    anomaly::{
        forecast::{Forecast, Trend},
        metric_model::{Expected, Metric},
    },
    document::{Ahead, Check},
    types::{
        id::Name,
        perfdata::Datum,
        time::{Timestamp, format_span},
        verdict::Verdict,
    },
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Maximum number of metrics that are learned per check. Further metrics are ignored.
pub const METRICS_MAX: usize = 32;

/// The metric models of one host, by check and metric label.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CheckModels {
    checks: BTreeMap<Name, BTreeMap<String, Metric>>,
    trends: BTreeMap<Name, BTreeMap<String, Trend>>,
}

impl CheckModels {
    /// Makes the verdict of a run worse if a metric is unusual or will soon fail. The returned
    /// summary begins with the reason.
    pub fn judge(
        &mut self,
        check: &Check,
        run: (Verdict, &str),
        data: &[Datum],
        at: Timestamp,
    ) -> (Verdict, String) {
        let (verdict, summary) = self.judge_unusual(check, run, data, at);
        let Some(ahead) = &check.ahead else {
            self.trends.remove(&check.name);
            return (verdict, summary);
        };
        let reported = self.look_ahead(check, ahead, data, at);
        if reported.is_empty() || matches!(verdict, Verdict::Fail | Verdict::Unknown) {
            return (verdict, summary);
        }
        (verdict.worse(ahead.verdict), format!("{}; {summary}", reported.join(", ")))
    }

    /// Records the values and describes the metrics that will soon reach their failure threshold.
    fn look_ahead(
        &mut self,
        check: &Check,
        ahead: &Ahead,
        data: &[Datum],
        at: Timestamp,
    ) -> Vec<String> {
        let trends = self.trends.entry(check.name.clone()).or_default();
        let mut reported = Vec::new();
        for datum in numbers(data).filter(|datum| ahead.is_about(&datum.label)) {
            let (Some(value), Some(range)) = (datum.value, &datum.crit) else { continue };
            if !trends.contains_key(&datum.label) && trends.len() >= METRICS_MAX {
                continue;
            }
            let trend = trends.entry(datum.label.clone()).or_default();
            trend.note(at, value, ahead.within);
            if let Some(heading) = trend.heads_for(range, (at, value), ahead.within) {
                reported.push(on_its_way(datum, value, &heading));
            }
        }
        reported
    }

    /// Makes the verdict worse if a metric is unusual. Values of failed runs are not learned,
    /// because a known failure must not become normal.
    fn judge_unusual(
        &mut self,
        check: &Check,
        run: (Verdict, &str),
        data: &[Datum],
        at: Timestamp,
    ) -> (Verdict, String) {
        let (verdict, summary) = run;
        let as_it_is = || (verdict, summary.to_owned());
        let Some(unusual) = &check.unusual else {
            self.checks.remove(&check.name);
            return as_it_is();
        };
        if matches!(verdict, Verdict::Fail | Verdict::Unknown) {
            return as_it_is();
        }
        let question = unusual.question();
        let mut odd = Vec::new();
        let models = self.checks.entry(check.name.clone()).or_default();
        for datum in numbers(data).filter(|datum| unusual.is_about(&datum.label)) {
            let (Some(value), label, unit) = (datum.value, &datum.label, &datum.unit) else {
                continue;
            };
            if !models.contains_key(label) && models.len() >= METRICS_MAX {
                continue;
            }
            let model = models.entry(label.clone()).or_default();
            let expected = model.observe(at, value, &question);
            if let Some(expected) = expected.filter(|e| e.is_broken_by(value, unusual.side)) {
                odd.push(reported(label, value, unit, &expected));
            }
        }
        if odd.is_empty() {
            return as_it_is();
        }
        (verdict.worse(unusual.verdict), format!("{}; {summary}", odd.join(", ")))
    }

    /// The expected values of a check's metrics at a given time, by label.
    pub fn expectations(
        &self,
        check: &Check,
        at: Timestamp,
    ) -> BTreeMap<&str, (&Metric, Option<Expected>)> {
        let Some(unusual) = &check.unusual else { return BTreeMap::new() };
        let question = unusual.question();
        let models = self.checks.get(&check.name).into_iter().flatten();
        models
            .map(|(label, model)| (label.as_str(), (model, model.expect(at, &question))))
            .collect()
    }

    pub fn retain(&mut self, checks: &BTreeSet<Name>) {
        self.checks.retain(|name, _| checks.contains(&name.base()));
        self.trends.retain(|name, _| checks.contains(&name.base()));
    }
}

/// The metrics that can be learned, without duplicate labels.
fn numbers(data: &[Datum]) -> impl Iterator<Item = &Datum> {
    let mut seen = BTreeSet::new();
    data.iter()
        // Counters are skipped: they only increase, so only their rate would be meaningful.
        .filter(|datum| datum.unit != "c")
        .filter(move |datum| seen.insert(datum.label.as_str()))
}

fn on_its_way(datum: &Datum, value: f64, heading: &Forecast) -> String {
    let Datum { label, unit, .. } = datum;
    let (now, limit) = (short(value), short(heading.limit));
    let minutes = Duration::from_secs(heading.after.as_secs().div_ceil(60) * 60);
    let after = format_span(minutes);
    format!("{label} is {now}{unit} and will reach {limit}{unit} in {after} at this rate")
}

fn reported(label: &str, value: f64, unit: &str, expected: &Expected) -> String {
    let [value, usual, low, high] = [value, expected.value, expected.low, expected.high].map(short);
    format!("{label} is {value}{unit}, which is unusual: expected about {usual} ({low} to {high})")
}

/// Formats a number with about three significant digits. Digits before the decimal point are never
/// cut.
pub fn short(number: f64) -> String {
    let size = number.abs();
    if size >= 1e15 || (size < 1e-4 && size > 0.0) {
        format!("{number:.2e}")
    } else if size >= 100.0 {
        format!("{number:.0}")
    } else if size >= 10.0 {
        format!("{number:.1}")
    } else if size >= 0.1 || size == 0.0 {
        format!("{number:.2}")
    } else {
        format!("{number:.5}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::Check;
    use crate::{
        anomaly::metric_model::SEEN_MIN,
        document::{Unusual, parse::check_of},
    };

    fn check(unusual: Unusual) -> Check {
        Check { unusual: Some(unusual), ..check_of("name = 'load'\nload = { warn = 2, fail = 4 }") }
    }

    fn data(text: &str) -> Vec<Datum> {
        text.split(' ').filter_map(Datum::parse).collect()
    }

    fn at(run: u64) -> Timestamp {
        Timestamp::from_millis(1_795_219_200_000 + run * 30_000)
    }

    fn soon() -> Unusual {
        Unusual { learn: Duration::ZERO, ..Unusual::new(Verdict::Warn) }
    }

    const PASS: (Verdict, &str) = (Verdict::Pass, "all is well");

    #[test]
    fn unusual_value_is_reported_with_the_expected_value() {
        let check = check(soon());
        let mut check_models = CheckModels::default();
        for run in 0..SEEN_MIN {
            let said = check_models.judge(&check, PASS, &data("load=2 other=U total=9c"), at(run));
            assert_eq!(said, (Verdict::Pass, "all is well".to_owned()));
        }
        let known = check_models.expectations(&check, at(SEEN_MIN));
        assert_eq!(
            known.keys().collect::<Vec<_>>(),
            [&"load"],
            "metrics without a value and counters are not learned"
        );
        let said = check_models.judge(&check, PASS, &data("load=9s"), at(SEEN_MIN));
        assert_eq!(said.0, Verdict::Warn);
        let reported =
            "load is 9.00s, which is unusual: expected about 2.00 (1.80 to 2.20); all is well";
        assert_eq!(said.1, reported);
        let back = check_models.judge(&check, PASS, &data("load=2"), at(SEEN_MIN + 1));
        assert_eq!(back.0, Verdict::Pass);
    }

    #[test]
    fn values_of_a_failed_check_are_not_learned() {
        let check = check(soon());
        let mut check_models = CheckModels::default();
        for run in 0..SEEN_MIN {
            check_models.judge(&check, PASS, &data("load=2"), at(run));
        }
        let before = check_models.clone();
        let failed =
            check_models.judge(&check, (Verdict::Fail, "down"), &data("load=900"), at(200));
        assert_eq!(failed, (Verdict::Fail, "down".to_owned()));
        assert_eq!(check_models, before);
        let worse = check_models.judge(&check, (Verdict::Warn, "hm"), &data("load=900"), at(200));
        assert_eq!(worse.0, Verdict::Warn);
    }

    #[test]
    fn only_selected_metrics_are_learned_and_removed_checks_are_forgotten() {
        let mut check = check(Unusual { metric: Some("b".to_owned()), ..soon() });
        let mut check_models = CheckModels::default();
        check_models.judge(&check, PASS, &data("a=1 b=2 b=3"), at(0));
        assert_eq!(check_models.expectations(&check, at(1)).len(), 1);
        let many: Vec<String> = (0..100).map(|n| format!("m{n}=1")).collect();
        check.unusual = Some(soon());
        check_models.judge(&check, PASS, &data(&many.join(" ")), at(1));
        assert_eq!(check_models.expectations(&check, at(2)).len(), METRICS_MAX);
        check_models.retain(&BTreeSet::new());
        assert_eq!(check_models, CheckModels::default());
    }

    #[test]
    fn upcoming_failure_is_reported_in_advance() {
        let ahead = Ahead {
            within: Duration::from_secs(4 * 3_600),
            verdict: Verdict::Fail,
            metric: Some("disk".to_owned()),
        };
        let mut check = check(soon());
        (check.unusual, check.ahead) = (None, Some(Box::new(ahead)));
        let mut check_models = CheckModels::default();
        let mut judge = |check: &Check, minute: u32| {
            let used = 50.0 + 10.0 * f64::from(minute) / 60.0;
            let text = format!("other={used}%;;60 disk={used}%;;90");
            let at = Timestamp::from_millis(1_795_219_200_000 + u64::from(minute) * 60_000);
            check_models.judge(check, PASS, &data(&text), at)
        };
        for minute in 0..60 {
            assert_eq!(judge(&check, minute), (Verdict::Pass, "all is well".to_owned()));
        }
        let reported = "disk is 60.0% and will reach 90.0% in 3h at this rate; all is well";
        assert_eq!(judge(&check, 60), (Verdict::Fail, reported.to_owned()));
        // Without `ahead`, there is no forecast and the learned values are dropped.
        check.ahead = None;
        assert_eq!(judge(&check, 61).0, Verdict::Pass);
        assert_eq!(check_models, CheckModels::default());
    }
}
