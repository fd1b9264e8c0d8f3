use super::format;
use protocol::types::{
    job::{Beat, DeadlineModel, Health, JobEvent, JobRef, JobRegistration, Schedule},
    time::Timestamp,
};
use serde_json::{Value, json};

const NOW: Timestamp = Timestamp::from_millis(1_767_226_200_000);

fn read(value: &Value) -> Result<format::Heartbeat, String> {
    let body = serde_json::to_vec(value).unwrap();
    format::heartbeat(&body, None, str::to_owned).map_err(|error| error.to_string())
}

/// The events of a check's first heartbeat.
fn first(value: &Value) -> (JobRegistration, Beat) {
    let words = read(value).unwrap().words(None, NOW, 7);
    match words.as_slice() {
        [JobEvent::Reserve(reservation), JobEvent::Beat(beat)] => {
            (reservation.clone(), beat.clone())
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn all_heartbeat_fields_are_parsed() {
    let answer = json!({
        "api_key": "12", "check": "https://www.google.com.au", "state": "OK", "ttl": 400,
        "elapsed": 110, "tags": ["blah", "web"], "summary": "fine", "transition_to": "CRITICAL",
    });
    let (reservation, beat) = first(&answer);
    assert_eq!(reservation.name, "https://www.google.com.au");
    assert_eq!(reservation.pace.schedule, Schedule::Learned { by: DeadlineModel::PaceHb });
    assert_eq!(reservation.labels["tags"], "blah,web");
    assert!(reservation.only_new && reservation.uuid == Some(7));
    let name = JobRef::Name("https://www.google.com.au".to_owned());
    assert_eq!(
        (beat.job, beat.at, beat.health, beat.ttl),
        (name, NOW, Some(Health::Ok), Some(400))
    );
    assert_eq!((beat.then, beat.elapsed), (Some(Health::Critical), Some(110)));
    assert_eq!(beat.summary, "fine");
}

#[test]
fn state_is_optional_with_a_metric_and_type_prefixes_the_name() {
    let (reservation, beat) =
        first(&json!({ "check": "a", "metric": 42, "heartbeat_type": "http" }));
    assert_eq!(reservation.name, "http:a");
    assert_eq!(reservation.labels["check"], "a");
    assert_eq!(beat.health, None);
    assert_eq!(beat.value.map(f64::from), Some(42.0));
    let (reservation, beat) = first(&json!({
        "check": "a", "metric": 42, "state": "OK", "one_in": 1_000, "at_least": "90s",
    }));
    assert_eq!(beat.health, Some(Health::Ok));
    assert!(matches!(
        reservation.pace.schedule,
        Schedule::Learned { by: DeadlineModel::Arrivals { one_in, at_least } }
            if one_in.many() == 1_000 && at_least.as_secs() == 90
    ));
    let (reservation, _) =
        first(&json!({ "check": "a", "state": "OK", "one_in": 1_000, "at_most": "10m" }));
    assert!(matches!(
        reservation.pace.schedule,
        Schedule::Learned { by: DeadlineModel::Within { at_most, .. } } if at_most.as_secs() == 600
    ));
}

#[test]
fn invalid_heartbeat_is_rejected_with_a_reason() {
    let with = |key: &str, value: Value| {
        let mut answer = json!({ "api_key": "12", "check": "a", "state": "OK" });
        answer[key] = value;
        read(&answer).unwrap_err()
    };
    for (key, value, text) in [
        ("state", json!("DOWN"), "should be OK or CRITICAL"),
        ("state", Value::Null, "should be OK or CRITICAL"),
        ("check", json!(""), "1 to 200 bytes"),
        ("check", json!("a\nb"), "control character"),
        ("check", json!("x".repeat(300)), "1 to 200 bytes"),
        ("heartbeat_type", json!("x".repeat(41)), "1 to 40 bytes"),
        ("transition_to", json!("DOWN"), "\"DOWN\" is not one of OK, CRITICAL and UNKNOWN"),
        ("ttl", json!(1_u64 << 40), "longer than a year"),
        ("ttl", json!("400"), "invalid type"),
        ("tags", json!(["x".repeat(300)]), "256 bytes"),
        ("one_in", json!(1), "one_in: 10 to"),
        ("at_least", json!("30s"), "needs one_in"),
        ("at_most", json!("30s"), "needs one_in"),
        ("webhook", json!("http://evil.example"), "no address from a request is called"),
        ("alert_endpoint", json!("http://evil.example"), "alert_endpoint: no address"),
    ] {
        let error = with(key, value);
        assert!(error.contains(text), "{key}: {error}");
    }
    for (most, text) in [("29s", "at_most: 29s is 0, or shorter"), ("0s", "at_most: 0s is")] {
        let answer = json!({ "check": "a", "state": "OK", "one_in": 100, "at_most": most });
        let error = read(&answer).unwrap_err();
        assert!(error.contains(text), "{most}: {error}");
    }
    let both = json!({ "check": "a", "state": "OK", "ttl": 1, "one_in": 100 });
    assert!(read(&both).unwrap_err().contains("ttl and one_in"));
    assert!(format::key(b"{}").unwrap_err().to_string().contains("api_key"));
    let vote =
        |vote: &str| format::vote(json!({ "check": "a", "vote": vote }).to_string().as_bytes());
    assert_eq!(vote("up").unwrap(), ("a".to_owned(), true));
    assert_eq!(vote("down").unwrap(), ("a".to_owned(), false));
    assert!(vote("sideways").unwrap_err().to_string().contains("'up' or 'down'"));
}

#[test]
fn query_string_is_percent_decoded_and_requires_an_api_key() {
    let asked = format::asked(Some("api_key=12&check=https%3A%2F%2Fa.b&type=http&x=y")).unwrap();
    assert_eq!((asked.key.as_str(), asked.check.as_deref()), ("12", Some("https://a.b")));
    assert_eq!(asked.kind.as_deref(), Some("http"));
    assert!(format::asked(Some("check=a")).unwrap_err().to_string().contains("api_key"));
    assert!(format::asked(None).is_err());
}
