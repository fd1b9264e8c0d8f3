//! External systems: one file or folder for each, with its format and its routes.
//!
//! No request can introduce a command. It reports that something is the case, on which host and since
//! when. What is done about it is decided by documents that operators signed.
//!
//! Each format is a function from a body and a time to [`ParsedEvents`]. To remove an integration,
//! delete its folder and its lines in `routes`.

pub mod alertmanager;
pub(crate) mod alerts_api;
pub mod gotel;
pub mod healthchecks;
pub mod hospital;
pub mod nagios_passive;
pub mod pacehb;
pub mod routes;

use node_events::parsed::AHEAD_MAX;
use protocol::types::{
    alert::{Alert, AlertEvent},
    time::Timestamp,
};
use serde::Deserialize;
use std::{collections::BTreeMap, time::Duration};

pub use node_events::json_mapping;
pub use node_events::parsed::{ParseError, ParsedEvents};

/// The longest time for which a sender can keep an alert active without repeating it.
const ENDS_WITHIN: Duration = Duration::from_secs(7 * 86_400);

/// Annotations that can serve as the summary of an alert, the best one first.
const SUMMARIES: [&str; 4] = ["summary", "title", "description", "message"];

/// An alert in the format of Prometheus and Alertmanager. Other fields are ignored.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Received {
    /// An alert that was copied from Alertmanager's own list has an object here.
    #[serde(default)]
    status: serde_json::Value,
    labels: BTreeMap<String, String>,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
    starts_at: Option<String>,
    ends_at: Option<String>,
}

impl Received {
    /// Converts the alert into an event, and returns whether it has a start time. `lasts` says how
    /// long an alert without an end stays active if it isn't repeated.
    fn word(self, now: Timestamp, lasts: Option<Duration>) -> Result<(AlertEvent, bool), String> {
        let summary = SUMMARIES.iter().find_map(|key| self.annotations.get(*key));
        let summary = summary.map_or("", String::as_str);
        let since = moment("startsAt", self.starts_at.as_deref())?;
        let starts_at = since.unwrap_or(now);
        let ends_at = moment("endsAt", self.ends_at.as_deref())?;
        if starts_at > now.plus(AHEAD_MAX) {
            return Err(format!(
                "startsAt {starts_at} is in the future: its sender's clock is off"
            ));
        }
        let resolved = match self.status.as_str() {
            Some("resolved") => true,
            Some("firing") => false,
            None => ends_at.is_some_and(|ends| ends <= now),
            Some(other) => return Err(format!("status {other:?} is neither firing nor resolved")),
        };
        // For a firing alert, Alertmanager's `endsAt` is only the time when it would drop the
        // alert. It reports the real end later.
        let reported_until = ends_at.filter(|_| !self.status.is_string());
        let reported_until = reported_until.or(lasts.map(|lasts| now.plus(lasts)));
        let until = reported_until.map(|ends| ends.min(now.plus(ENDS_WITHIN)));
        let alert = Alert::new(self.labels, summary, starts_at, until);
        let alert = alert.map_err(|error| error.to_string())?;
        let word = if resolved {
            // From the same clock as the start.
            let at = ends_at.filter(|ends| *ends <= now.plus(AHEAD_MAX)).unwrap_or(now);
            AlertEvent::Ended { alert: alert.id(), starts_at: since, at: at.max(starts_at) }
        } else {
            AlertEvent::Fires(alert)
        };
        Ok((word, since.is_some()))
    }
}

/// Parses an RFC 3339 time. Without an offset, it is UTC. Programs in Go send the year 1 if there
/// is none.
fn moment(key: &str, text: Option<&str>) -> Result<Option<Timestamp>, String> {
    match text {
        None | Some("") => Ok(None),
        Some(text) if text.starts_with("0001-01-01") => Ok(None),
        Some(text) => {
            let in_utc = |error| Timestamp::from_rfc3339(&format!("{text}Z")).or(Err(error));
            Timestamp::from_rfc3339(text)
                .or_else(in_utc)
                .map(Some)
                .map_err(|error| format!("{key}: {error}"))
        }
    }
}

/// Converts each alert on its own, so that a mistake in one doesn't affect the others.
fn words(
    reported: impl IntoIterator<Item = serde_json::Value>,
    now: Timestamp,
    lasts: Option<Duration>,
) -> ParsedEvents {
    let mut words = ParsedEvents::default();
    for (number, one) in reported.into_iter().enumerate() {
        let read = node_events::json::fields::<Received>(one).map_err(|error| error.to_string());
        match read.and_then(|reported| reported.word(now, lasts)) {
            Ok((word, true)) => words.words.push(word),
            Ok((word, false)) => words.undated.push(word),
            Err(why) => words.refuse("alert", number, &why),
        }
    }
    words
}

#[cfg(test)]
mod job_api_tests;
#[cfg(test)]
mod tests;
