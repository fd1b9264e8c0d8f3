//! Reads JSON of any shape, with a mapping that says where the values are.
//!
//! ```toml
//! [[intake]]
//! name      = "zabbix"                     # POST /v1/intake/zabbix
//! list      = "/events"                    # where the events are; default: the whole body
//! fires     = { at = "/status", is = ["PROBLEM"] }
//! over      = { at = "/status", is = ["OK"] }
//! summary   = "/message"
//! labels    = { alertname = "/trigger/name", host = "/host" }
//! set       = { source = "zabbix" }
//! ```
//!
//! Places are JSON pointers (RFC 6901). The mapping is part of the host's own `hearten.toml`. It
//! only describes the format of a sender, and not what is done about an event.

use crate::parsed::{AHEAD_MAX, ParseError, ParsedEvents};
use protocol::{
    document::{Case, Stream},
    types::{
        alert::{Alert, AlertEvent},
        id::Name,
        time::Timestamp,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{collections::BTreeMap, time::Duration};

/// A mistake in a mapping.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MappingError {
    #[error(
        "intake \"{intake}\": \"{place}\" is not a JSON pointer: write a path such as \"/host/name\""
    )]
    NoPointer { intake: String, place: String },
    #[error(
        "intake \"{intake}\": the alert has no name: write labels = {{ alertname = \"/PLACE\" }}"
    )]
    NoAlertName { intake: String },
}

const EVENTS_MAX: usize = 10_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mapping {
    /// The name, which is also the last part of the path.
    pub name: Name,
    /// A program with its arguments, which prints one event per line as JSON while it runs.
    /// Default: none, and events are posted to `/v1/intake/NAME`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub run: Vec<String>,
    /// The place of the list of events. Default: the whole body, which is an event or a list of
    /// events.
    pub list: Option<String>,
    /// Which events report an active alert. Default: all events that don't report an end.
    pub fires: Option<Case>,
    /// Which events report the end of an alert. Default: none.
    pub over: Option<Case>,
    pub summary: Option<String>,
    /// The labels that are taken from the event, with their places.
    pub labels: BTreeMap<String, String>,
    #[serde(default)]
    pub set: BTreeMap<String, String>,
    /// The place of the event's time. Only streams have one. For posted events, the log decides.
    #[serde(skip)]
    pub time: Option<String>,
}

impl From<&Stream> for Mapping {
    fn from(stream: &Stream) -> Self {
        let mapping = stream.mapping.clone();
        Self {
            name: stream.name.clone(),
            run: Vec::new(),
            list: mapping.list,
            fires: mapping.fires,
            over: mapping.over,
            summary: mapping.summary,
            labels: mapping.labels,
            set: mapping.set,
            time: mapping.time,
        }
    }
}

fn holds(case: &Case, event: &Value) -> bool {
    event.pointer(&case.at).and_then(in_words).is_some_and(|message| case.is.contains(&message))
}

impl Mapping {
    /// Checks the mapping.
    pub fn validate(&self) -> Result<(), MappingError> {
        let cases = self.fires.iter().chain(&self.over).map(|case| &case.at);
        let places = self.list.iter().chain(&self.summary).chain(self.labels.values()).chain(cases);
        for place in places {
            if !place.is_empty() && !place.starts_with('/') {
                return Err(MappingError::NoPointer {
                    intake: self.name.to_string(),
                    place: place.clone(),
                });
            }
        }
        if !self.labels.contains_key("alertname") && !self.set.contains_key("alertname") {
            return Err(MappingError::NoAlertName { intake: self.name.to_string() });
        }
        Ok(())
    }

    /// Parses the events of a body. They have a start time only if the mapping has a place for it.
    pub fn words(&self, body: &[u8], now: Timestamp) -> Result<ParsedEvents, ParseError> {
        // Messages from Kafka and lines from programs have not been decoded yet.
        let body: Value = crate::json::strict(protocol::text::decode_lossy(body).as_bytes())?;
        let listed = match &self.list {
            None => &body,
            Some(place) => body
                .pointer(place)
                .ok_or_else(|| ParseError(format!("the body has no value at {place}")))?,
        };
        let events = match listed.as_array() {
            Some(events) => events.as_slice(),
            None => std::slice::from_ref(listed),
        };
        if events.len() > EVENTS_MAX {
            return Err(ParseError(format!("{} events: {EVENTS_MAX} at most", events.len())));
        }
        let mut words = ParsedEvents::default();
        for (number, event) in events.iter().enumerate() {
            match self.word(event, now) {
                Ok(word) if self.time.is_some() => words.words.push(word),
                Ok(word) => words.undated.push(word),
                Err(why) => words.refuse("event", number, &why),
            }
        }
        Ok(words)
    }

    fn word(&self, event: &Value, now: Timestamp) -> Result<AlertEvent, String> {
        let mut labels = self.set.clone();
        for (label, place) in &self.labels {
            let found = event.pointer(place);
            // A missing value gives no label. A list or an object is an error.
            let Some(found) = found.filter(|found| !found.is_null()) else { continue };
            let message = in_words(found)
                .ok_or_else(|| format!("the value at {place} must be a text, number or boolean"))?;
            labels.insert(label.clone(), message);
        }
        if labels.get("alertname").is_none_or(String::is_empty) {
            let place = self.labels.get("alertname").map_or("", String::as_str);
            return Err(format!("there is no alert name at {place}"));
        }
        let summary = self.summary.as_ref().and_then(|place| event.pointer(place));
        let summary = summary.and_then(in_words).unwrap_or_default();
        let since = match &self.time {
            Some(place) => moment(event, place, now)?,
            None => now,
        };
        let alert = Alert::new(labels, &summary, since, None).map_err(|error| error.to_string())?;
        let over = self.over.as_ref().is_some_and(|over| holds(over, event));
        let fires = self.fires.as_ref().map_or(!over, |fires| holds(fires, event));
        match (fires, over) {
            (true, false) => Ok(AlertEvent::Fires(alert)),
            (false, true) => {
                Ok(AlertEvent::Ended { alert: alert.id(), starts_at: None, at: since })
            }
            (true, true) => {
                Err("the event matches the conditions of both an active alert and its end"
                    .to_owned())
            }
            (false, false) => Err(
                "the event matches neither the condition of an active alert nor that of its end"
                    .to_owned(),
            ),
        }
    }
}

/// Reads the time at a place: RFC 3339, or seconds or milliseconds since 1970.
fn moment(event: &Value, place: &str, now: Timestamp) -> Result<Timestamp, String> {
    /// Larger numbers are milliseconds. As seconds, they would be in the year 5138.
    const SECONDS_MAX: f64 = 1e11;
    let found = event.pointer(place).filter(|found| !found.is_null());
    let found = found.ok_or_else(|| format!("there is no time at {place}"))?;
    let no_moment = || format!("the value at {place} is not a time");
    let at = match found {
        Value::String(text) => {
            Timestamp::from_rfc3339(text).map_err(|error| format!("{place}: {error}"))?
        }
        Value::Number(number) => {
            let number = number.as_f64().ok_or_else(no_moment)?;
            let seconds = if number < SECONDS_MAX { number } else { number / 1_000.0 };
            let since = Duration::try_from_secs_f64(seconds).map_err(|_error| no_moment())?;
            let millis = u64::try_from(since.as_millis()).map_err(|_error| no_moment())?;
            Timestamp::from_millis(millis)
        }
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => {
            return Err(no_moment());
        }
    };
    if at > now.plus(AHEAD_MAX) {
        return Err(format!("{place}: {at} is in the future: its sender's clock is off"));
    }
    Ok(at)
}

/// The value as the text of a label.
fn in_words(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(truth) => Some(truth.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const NOW: Timestamp = Timestamp::from_millis(1_767_226_200_000);

    fn mapping() -> Mapping {
        let text = r#"
            name    = "zabbix"
            list    = "/events"
            fires   = { at = "/value", is = ["1"] }
            over    = { at = "/value", is = ["0"] }
            summary = "/text"
            labels  = { alertname = "/trigger/name", host = "/host", rack = "/rack" }
            set     = { source = "zabbix" }
        "#;
        toml::from_str(text).unwrap()
    }

    fn read(events: Value) -> ParsedEvents {
        mapping().words(json!({ "events": events }).to_string().as_bytes(), NOW).unwrap()
    }

    #[test]
    fn json_event_is_mapped_to_an_alert() {
        let event = |value: i32| {
            json!({ "value": value, "host": "web-1", "trigger": { "name": "disk" },
                    "rack": null, "text": "99 %" })
        };
        let words = read(json!([event(1), event(0)]));
        let [AlertEvent::Fires(alert), AlertEvent::Ended { alert: ended, .. }] = &words.undated[..]
        else {
            panic!("{words:?}")
        };
        assert_eq!(*ended, alert.id(), "its end is known by the same labels");
        assert_eq!((alert.summary.as_str(), alert.labels.len()), ("99 %", 3));
        assert_eq!(alert.labels["source"], "zabbix");
    }

    #[test]
    fn invalid_event_is_reported_and_others_are_kept() {
        let good = json!({ "value": "1", "host": "a", "trigger": { "name": "x" } });
        for (bad, why) in [
            (json!({ "value": 1, "host": "a" }), "/trigger/name"),
            (json!({ "value": 7, "trigger": { "name": "x" } }), "neither"),
            (json!({ "value": 1, "trigger": { "name": { "a": 1 } } }), "must be a text"),
            (json!([]), "/trigger/name"),
            (json!("x"), "/trigger/name"),
        ] {
            let words = read(json!([bad, good]));
            assert_eq!(words.undated.len(), 1, "{words:?}");
            assert!(words.refused[0].contains(why), "{words:?}");
        }
        let error = mapping().words(b"{}", NOW).unwrap_err().to_string();
        assert!(error.contains("/events"), "{error}");
        assert!(mapping().words(b"\xff", NOW).is_err());
    }

    #[test]
    fn start_time_is_read_from_the_event_and_rejected_if_invalid() {
        let timed = Mapping { time: Some("/at".to_owned()), ..mapping() };
        let read = |at: Value| {
            let event = json!({ "value": 1, "trigger": { "name": "x" }, "at": at });
            timed.words(json!({ "events": [event] }).to_string().as_bytes(), NOW).unwrap()
        };
        for at in [
            json!("2026-01-01T00:00:30Z"),
            json!(1_767_225_630),
            json!(1_767_225_630.0),
            json!(1_767_225_630_000_u64),
        ] {
            let words = read(at.clone());
            let [AlertEvent::Fires(alert)] = &words.words[..] else { panic!("{at}: {words:?}") };
            assert_eq!(alert.starts_at, Timestamp::from_millis(1_767_225_630_000), "{at}");
        }
        for (at, why) in [
            (json!(null), "no time"),
            (json!("soon"), "/at"),
            (json!(-1), "not a time"),
            (json!(1e300), "not a time"),
            (json!(true), "not a time"),
            (json!("2099-01-01T00:00:00Z"), "future"),
        ] {
            let words = read(at.clone());
            let message = words.refused.first().map_or("", String::as_str);
            assert!(words.words.is_empty() && message.contains(why), "{at}: {words:?}");
        }
    }

    #[test]
    fn invalid_mapping_is_rejected() {
        assert_eq!(mapping().validate(), Ok(()));
        let no_place = Mapping { summary: Some("text".to_owned()), ..mapping() };
        assert!(no_place.validate().is_err_and(
            |why| why.to_string().contains("zabbix") && why.to_string().contains("text")
        ));
        let nameless = Mapping { labels: BTreeMap::new(), ..mapping() };
        assert!(nameless.validate().is_err_and(|why| why.to_string().contains("alertname")));
        assert!(toml::from_str::<Mapping>("name = \"x\"\nlabels = {}\nrun = \"rm\"").is_err());
    }
}
