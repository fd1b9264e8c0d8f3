//! Shows times in tables as an age, such as `5m`.

use protocol::types::{
    clock_times::clock_time,
    time::{Timestamp, format_span},
};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Our sentences have a time after one of these. A quoted line of a log keeps its own.
const BEFORE_A_TIME: [&str; 7] = ["since", "until", "by", "at", "before", "after", "from"];

/// The time according to this host's clock.
pub(in crate::cli) fn now() -> Timestamp {
    Timestamp::default().plus(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// The log has its sentences with exact times. A terminal shows them as this machine's clock does.
pub(crate) fn with_local_times(sentence: &str) -> String {
    with_clock_times(sentence, now(), &node_system::facts::time_zone().unwrap_or_default())
}

fn with_clock_times(text: &str, now: Timestamp, zone: &str) -> String {
    let (mut shown, mut before) = (String::with_capacity(text.len()), "");
    for word in text.split_inclusive(' ') {
        let bare = word.trim_end_matches([' ', ':', ';', ',', '.', ')']);
        let at = BEFORE_A_TIME.contains(&before).then(|| Timestamp::from_rfc3339(bare).ok());
        match at.flatten().filter(|at| at.to_string() == bare) {
            Some(at) => shown.extend([&clock_time(at, now, zone), &word[bare.len()..]]),
            None => shown.push_str(word),
        }
        before = bare;
    }
    shown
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
    fn own_times_become_clock_times_and_quoted_ones_stay() {
        let now = Timestamp::from_rfc3339("2027-01-04T23:30:00Z").unwrap();
        for (text, expected) in [
            ("since 2027-01-04T02:15:07.250Z: audit", "since 02:15 UTC: audit"),
            ("said: 2027-01-04T02:15:07.250Z oops", "said: 2027-01-04T02:15:07.250Z oops"),
            ("failed at 2027-01-04T02:15:07+01:00", "failed at 2027-01-04T02:15:07+01:00"),
        ] {
            assert_eq!(with_clock_times(text, now, ""), expected);
        }
    }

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
