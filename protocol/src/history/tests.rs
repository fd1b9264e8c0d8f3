use super::*;
use crate::codec;

const START: u64 = 1_795_219_200_000;
const DAY: u64 = 1_440;

fn minute(number: u64) -> Timestamp {
    Timestamp::from_millis(START + number * 60_000)
}

fn empty() -> CheckHistory {
    CheckHistory::new(Name::parse("web").unwrap())
}

fn datum(label: &str, value: f64) -> Datum {
    Datum {
        label: label.to_owned(),
        value: Some(value),
        unit: String::new(),
        warn: None,
        crit: None,
        min: None,
        max: None,
    }
}

#[test]
fn availability_counts_time_and_leaves_out_what_is_unknown() {
    let (mut history, now) = (empty(), minute(30 * DAY));
    history.add_verdict(Verdict::Fail, minute(0), minute(3 * DAY));
    history.add_verdict(Verdict::Pass, minute(3 * DAY), minute(29 * DAY));
    history.add_verdict(Verdict::Warn, minute(29 * DAY), minute(29 * DAY + 600));
    history.add_verdict(Verdict::Fail, minute(29 * DAY + 600), minute(29 * DAY + 800));
    history.add_verdict(Verdict::Unknown, minute(29 * DAY + 800), minute(29 * DAY + 1_000));
    let Excerpt { day, week, month, verdicts, .. } = history.excerpt(Period::Day, now, &[], false);
    assert_eq!(
        [day, week, month].map(|times| times.percent().unwrap()),
        ["75.00 %", "97.88 %", "89.37 %"]
    );
    assert_eq!(verdicts.len(), 100, "the rest of the day is a gap");
    assert_eq!(empty().excerpt(Period::Day, now, &[], false).day.percent(), None);
    assert_eq!(
        Times { pass_ms: 1 << 40, fail_ms: 1, ..Times::default() }.percent().unwrap(),
        "99.99 %"
    );
}

#[test]
fn unreachable_host_fails_its_services_and_the_checks_that_it_has_not_run() {
    let mut history = empty();
    history.add_verdict(Verdict::Pass, minute(100), minute(160));
    history.add_verdict(Verdict::Pass, minute(190), minute(220));
    let day = |outage| {
        [false, true].map(|is_served| {
            history.excerpt(Period::Day, minute(220), &[outage], is_served).day.percent().unwrap()
        })
    };
    assert_eq!(day((minute(160), minute(190))), ["75.00 %"; 2]);
    assert_eq!(day((minute(115), minute(145))), ["100 %", "66.66 %"], "its cable was cut");
    assert_eq!(day((minute(0), minute(90))), ["100 %"; 2], "the check did not exist yet");
}

#[test]
fn old_values_are_thinned_out_and_keep_their_peaks() {
    let (mut history, mut sizes) = (empty(), Vec::new());
    for number in 0..70 * DAY / 5 {
        let value = if number * 5 == 45 * DAY { 900.0 } else { 10.0 };
        history.add_value(&datum("time", value), Some((5.0, 15.0)), minute(number * 5));
        if number * 5 % (35 * DAY) == 35 * DAY - 5 {
            sizes.push(codec::encode(&history).len());
        }
    }
    assert!(sizes[0] == sizes[1] && sizes[0] < 30_000, "{sizes:?}");
    let samples =
        history.excerpt(Period::Month, minute(70 * DAY - 1), &[], false).metrics.remove(0).samples;
    let peak = samples.iter().find(|slot| slot.value.max == 900.0).unwrap();
    assert_eq!(
        (samples.len(), peak.at, peak.value.min, peak.value.count),
        (121, minute(45 * DAY), 10.0, 72)
    );
    assert!((peak.value.mean - 1_610.0 / 72.0).abs() < 1e-9);
    assert_eq!(peak.value.usual, Some((5.0, 15.0)));
}

#[test]
fn merged_parts_equal_the_whole() {
    let (mut whole, mut saved, mut recent) = (empty(), empty(), empty());
    for number in 0..25 {
        for history in [&mut whole, if number < 13 { &mut saved } else { &mut recent }] {
            history.add_verdict(Verdict::Pass, minute(number), minute(number + 1));
            history.add_value(&datum("time", 4.0), None, minute(number));
        }
    }
    saved.merge(&recent);
    assert_eq!(saved, whole);
}

#[test]
fn wrong_clock_and_changing_labels_erase_nothing() {
    let mut history = empty();
    history.add_verdict(Verdict::Pass, minute(0), minute(DAY));
    history.add_verdict(Verdict::Fail, minute(900 * DAY), minute(900 * DAY + 1));
    for number in 0..100 {
        history.add_value(&datum(&format!("pid-{number}"), 1.0), None, minute(number));
    }
    history.add_value(&datum("pid-0", f64::NAN), None, minute(100));
    let excerpt = history.excerpt(Period::Week, minute(DAY), &[], false);
    assert_eq!((excerpt.week.pass_ms, excerpt.week.fail_ms), (DAY * 60_000, 0));
    assert_eq!((excerpt.metrics.len(), excerpt.metrics[0].latest.value), (METRICS_MAX, 1.0));
}
