//! Shows times in tables as an age, such as `5m`.

use protocol::types::{
    clock_times::clock_time,
    time::{Timestamp, format_span},
};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The time according to this host's clock.
pub(in crate::cli) fn now() -> Timestamp {
    Timestamp::default().plus(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// The log has its sentences with exact times. A terminal shows them as this machine's clock does.
pub(crate) fn with_local_times(sentence: &str) -> String {
    let (now, zone) = (now(), node_system::facts::time_zone().unwrap_or_default());
    let shown = |(at, rest): (Option<Timestamp>, &str)| {
        at.map(|at| clock_time(at, now, &zone)).unwrap_or_default() + rest
    };
    node_api::exact_times::pieces(sentence).map(shown).collect()
}

/// The time since `moment`, in its two largest units.
pub(in crate::cli) fn ago(moment: Timestamp, now: Timestamp) -> String {
    let seconds = now.since(moment).as_secs();
    let unit = match seconds {
        0..=3_599 => 1,
        3_600..=86_399 => 60,
        _ => 3_600,
    };
    format_span(Duration::from_secs(seconds / unit * unit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duration_is_shown_in_at_most_two_units() {
        let moment = Timestamp::from_rfc3339("2026-11-21T02:00:00Z").unwrap();
        for (seconds, text) in
            [(0, "0s"), (59, "59s"), (61, "1m1s"), (3_661, "1h1m"), (90_061, "1d1h")]
        {
            let now = moment.plus(Duration::from_millis(seconds * 1_000 + 400));
            assert_eq!(ago(moment, now), text);
        }
        assert_eq!(ago(moment.plus(Duration::from_secs(3_600)), moment), "0s", "a clock runs late");
    }
}
