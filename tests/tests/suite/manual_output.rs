//! Compares the output that the manual shows with the real one.

use regex::Regex;
use std::sync::LazyLock;

/// IDs and hashes, timestamps, and numbers or durations.
static VARIABLE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\b[0-9a-f]{16,}\b|\d{4}-\d\d-\d\dT[\d:.]+Z|(\d+(\.\d+)?(ms|[smhd])?)+")
        .expect("the pattern is valid")
});

fn words(text: &str) -> Vec<String> {
    VARIABLE.replace_all(text, "0").split_whitespace().map(str::to_owned).collect()
}

/// Whether the real output contains the shown words without a gap. `…` stands for any words.
///
/// More text may come before and after them, because a slow command also reports its progress.
pub(crate) fn is_shown(shown: &str, real: &str) -> bool {
    let real = words(real);
    let mut rest = real.as_slice();
    for part in shown.split('…').map(words).filter(|part| !part.is_empty()) {
        let Some(start) = rest.windows(part.len()).position(|it| it == part.as_slice()) else {
            return false;
        };
        rest = &rest[start + part.len()..];
    }
    true
}

#[test]
fn times_numbers_ids_and_spacing_may_differ() {
    for (shown, real) in [
        ("INC-87 waits (59m59s left)", "INC-6 waits (1h left)"),
        ("until 2027-01-01T22:46:26.156Z: on", "until 2028-12-31T00:00:00Z: on"),
        ("ID  NAME\nc1f3561ce21e79d2  disk", "ID NAME 0123456789abcdef\n    disk"),
        ("first\n…\nlast", "first second third last"),
        ("first … last", "waiting …\nfirst last\n"),
        ("", "anything"),
    ] {
        assert!(is_shown(shown, real), "{shown}");
    }
}

#[test]
fn words_and_their_order_must_be_the_same() {
    for (shown, real) in [
        ("web-1: pass", "db-1: pass"),
        ("ok", "broken"),
        ("ok", ""),
        ("NAME STATE", "NAME ROLE STATE"),
        ("first … last", "last first"),
        ("once … once", "once"),
    ] {
        assert!(!is_shown(shown, real), "{shown}");
    }
}
