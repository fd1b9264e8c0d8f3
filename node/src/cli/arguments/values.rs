//! How values are read.

use protocol::{
    document::bundle::MESSAGE_BYTES_MAX,
    history::Period,
    types::{
        id::{IncidentId, Name, parse_label},
        time::{Timestamp, parse_span},
    },
};
use std::time::Duration;

pub(super) fn parse_name(text: &str) -> Result<Name, String> {
    Name::parse(text).map_err(|error| error.to_string())
}

pub(super) fn parse_one_label(text: &str) -> Result<(String, String), String> {
    parse_label(text).map_err(|error| error.to_string())
}

pub(super) fn parse_incident(text: &str) -> Result<IncidentId, String> {
    IncidentId::parse(text).map_err(|error| error.to_string())
}

pub(super) fn parse_message(text: &str) -> Result<String, String> {
    if text.len() > MESSAGE_BYTES_MAX {
        return Err(format!("it has {} bytes, but at most {MESSAGE_BYTES_MAX}", text.len()));
    }
    Ok(text.to_owned())
}

pub(super) fn parse_some_time(text: &str) -> Result<Duration, String> {
    match parse_span(text) {
        Ok(span) if span.is_zero() => Err("it has to be longer than nothing".to_owned()),
        Ok(span) => Ok(span),
        Err(error) => Err(error.to_string()),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Since {
    Moment(Timestamp),
    Ago(Duration),
}

impl Since {
    pub(crate) fn at(self, now: Timestamp) -> Timestamp {
        match self {
            Self::Moment(moment) => moment,
            Self::Ago(span) => {
                let millis = u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
                Timestamp::from_millis(now.millis().saturating_sub(millis))
            }
        }
    }
}

pub(super) fn parse_since(text: &str) -> Result<Since, String> {
    match (Timestamp::from_rfc3339(text), parse_span(text)) {
        (Ok(moment), _) => Ok(Since::Moment(moment)),
        (Err(_), Ok(span)) => Ok(Since::Ago(span)),
        (Err(_), Err(_)) => {
            Err("write a moment such as 2026-11-21T02:00:00Z, or a span such as 2h".to_owned())
        }
    }
}

pub(super) fn parse_period(text: &str) -> Result<Period, String> {
    Period::ALL
        .into_iter()
        .find(|period| period.as_str() == text)
        .ok_or_else(|| "write hour, day, week or month".to_owned())
}
