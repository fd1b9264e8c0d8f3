//! Metrics that jobs send with their heartbeats.

use crate::common::{
    calls::{messages, state},
    driver::Driver,
    jobs::{declared, job, metric, wait},
};
use protocol::{
    codec,
    ledger::jobs::Job,
    types::{incident_state::IncidentState, job::Health},
};

fn trained() -> Driver {
    let mut driver = declared("");
    for number in 0..150 {
        wait(&mut driver, 60);
        assert_eq!(metric(&mut driver, f64::from(42 + number % 3), 0), Health::Ok);
    }
    driver
}

#[test]
fn unusual_metric_is_reported_with_the_usual_range_even_after_a_long_pause() {
    let mut driver = trained();
    wait(&mut driver, 7_200);
    assert_eq!(metric(&mut driver, 900.0, 0), Health::Critical);
    driver.until("notified", |driver| !messages(driver).is_empty());
    let text = &messages(&driver)[0].text;
    assert!(text.contains("its metric is 900, but 38.7 to 47.3 is usual"), "{text}");
    assert_eq!(metric(&mut driver, 43.0, 0), Health::Ok);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
}

#[test]
fn heartbeat_that_was_overtaken_gets_a_verdict() {
    assert_eq!(metric(&mut trained(), 900.0, 400), Health::Critical);
}

#[test]
fn extreme_values_leave_the_model_small_and_storable() {
    for mut driver in [declared(""), trained()] {
        for value in [f64::MAX, f64::NEG_INFINITY, -0.0, 5e-324, f64::NAN].repeat(60) {
            wait(&mut driver, 120);
            assert_eq!(metric(&mut driver, value, 0) == Health::Unknown, value.is_nan());
        }
        let bytes = codec::encode(job(&driver));
        assert_eq!(codec::decode::<Job>(&bytes).as_ref(), Ok(job(&driver)));
        assert!(bytes.len() < 5_000, "{}", bytes.len());
    }
}
