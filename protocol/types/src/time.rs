//! Timestamps, durations and the clocks of a host.
//!
//! Nothing here reads a clock. The agent or the simulator passes the current time.

use crate::id::impl_number;
use std::{cell::Cell, fmt, time::Duration};

/// Why a text is no timestamp.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TimestampError {
    #[error("{0}")]
    Malformed(String),
    #[error("{0} lies before 1970")]
    TooEarly(String),
}

/// Milliseconds since 1970-01-01 UTC. Written in RFC 3339 format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp(u64);

impl Timestamp {
    pub const fn from_millis(millis: u64) -> Self {
        Self(millis)
    }

    /// Milliseconds since 1970-01-01 UTC.
    pub const fn millis(self) -> u64 {
        self.0
    }

    /// The time that has passed since `earlier`. Zero if `earlier` is in the future.
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }

    /// Adds a duration. A result that is too large becomes the largest timestamp.
    #[must_use]
    pub fn plus(self, span: Duration) -> Self {
        Self(self.0.saturating_add(u64::try_from(span.as_millis()).unwrap_or(u64::MAX)))
    }

    /// Corrects a time of a clock that was ahead. Times up to `now` are taken to be right.
    pub fn moved_back(self, now: Self, by: Duration) -> Self {
        let by = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
        if self > now && self.0 != u64::MAX { Self(self.0.saturating_sub(by)) } else { self }
    }

    /// Parses a timestamp in RFC 3339 format.
    pub fn from_rfc3339(text: &str) -> Result<Self, TimestampError> {
        let moment: jiff::Timestamp = text
            .parse()
            .map_err(|error: jiff::Error| TimestampError::Malformed(error.to_string()))?;
        match u64::try_from(moment.as_millisecond()) {
            Ok(millis) => Ok(Self(millis)),
            Err(_negative) => Err(TimestampError::TooEarly(text.to_owned())),
        }
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(time) = crate::clock_times::on_present_clock(*self) {
            return f.pad(&time);
        }
        let moment =
            i64::try_from(self.0).ok().and_then(|m| jiff::Timestamp::from_millisecond(m).ok());
        match moment {
            Some(moment) => f.pad(&format!("{moment:.3}")),
            None => f.pad("the end of time"),
        }
    }
}

impl_number!(Timestamp, u64::MAX, as_read, from_rfc3339);

thread_local! {
    /// Only set during [`read_moved_back`].
    static MOVE: Cell<Option<(Timestamp, Duration)>> = const { Cell::new(None) };
}

fn as_read(time: Timestamp) -> Timestamp {
    MOVE.get().map_or(time, |(now, by)| time.moved_back(now, by))
}

/// Applies [`Timestamp::moved_back`] to every timestamp that `read` decodes from bytes.
pub fn read_moved_back<T>(now: Timestamp, by: Duration, read: impl FnOnce() -> T) -> T {
    MOVE.set(Some((now, by)));
    let value = read();
    MOVE.set(None);
    value
}

/// The clocks of a host at one instant.
///
/// `wall` is the date and time, which can jump. `mono` is the time since the agent started, which
/// never jumps. Deadlines that guard actions use `mono`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Can be wrong, because it comes from the host's own clock.
    pub wall: Timestamp,
    pub mono: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("\"{text}\" is not a span of time: write \"90s\", \"5m\", \"2h30m\", \"200ms\" or \"1d\"")]
pub struct SpanError {
    pub text: String,
}

/// Parses a duration such as `90s`, `5m`, `2h30m`, `200ms` or `1d`. Larger units come first, and
/// each unit occurs once.
///
/// Zero is valid here, so callers must reject it if it makes no sense. Negative durations are an
/// error.
pub fn parse_span(text: &str) -> Result<Duration, SpanError> {
    const UNITS: [(&str, u64); 5] =
        [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];
    let refusal = || SpanError { text: text.chars().take(80).collect() };
    let mut rest = text;
    let mut millis = 0_u64;
    let mut next_unit = 0;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit()).ok_or_else(refusal)?;
        let (number, tail) = rest.split_at(digits);
        let letters = tail.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(tail.len());
        let (unit, tail) = tail.split_at(letters);
        let place = UNITS.iter().position(|(name, _)| *name == unit).ok_or_else(refusal)?;
        let number: u64 = number.parse().map_err(|_not_a_number| refusal())?;
        if place < next_unit {
            return Err(refusal());
        }
        next_unit = place + 1;
        let part = number.checked_mul(UNITS[place].1).ok_or_else(refusal)?;
        millis = millis.checked_add(part).ok_or_else(refusal)?;
        rest = tail;
    }
    if next_unit == 0 { Err(refusal()) } else { Ok(Duration::from_millis(millis)) }
}

/// Formats a duration so that [`parse_span`] can read it, in whole milliseconds.
pub fn format_span(span: Duration) -> String {
    let mut millis = u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
    let mut text = String::new();
    for (unit, size) in
        [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)]
    {
        if millis >= size {
            text.push_str(&format!("{}{unit}", millis / size));
            millis %= size;
        }
    }
    if text.is_empty() { "0s".to_owned() } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn duration_round_trips_through_text(millis in 0_u64..10_000_000_000) {
            let span = Duration::from_millis(millis);
            prop_assert_eq!(parse_span(&format_span(span)), Ok(span));
        }
    }

    #[test]
    fn valid_durations_are_parsed_and_invalid_ones_are_rejected() {
        assert_eq!(parse_span("2h30m"), Ok(Duration::from_secs(9_000)));
        assert_eq!(parse_span("200ms"), Ok(Duration::from_millis(200)));
        for bad in ["", "5", "-5s", "s", "5x", "30m2h", "5s5s", "1.5s", "99999999999999999999d"] {
            assert!(parse_span(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn timestamp_round_trips_as_rfc_3339() {
        let moment = Timestamp::from_millis(1_795_226_400_000);
        assert_eq!(Timestamp::from_rfc3339(&moment.to_string()), Ok(moment));
        assert!(moment.to_string().ends_with("00.000Z"), "{moment}");
    }
}
