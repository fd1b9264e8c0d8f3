//! Shortens the text that comes with a ping, and keeps its beginning and end. A log usually says at
//! the beginning what ran, and at the end what went wrong.

use crate::text::{decode_lossy, has_utf16_mark};
/// Maximum size of the text that is kept.
pub const BODY_BYTES_MAX: usize = 1_000;

/// Size of the beginning that is kept of a longer text.
const BEGINNING_BYTES: usize = 300;

/// Size of the end that is kept. A note between them says how much is missing.
const END_BYTES: usize = 640;

pub fn shortened(body: &str) -> String {
    let body = body.trim_end();
    if body.len() <= BODY_BYTES_MAX {
        return body.to_owned();
    }
    let (beginning, rest) = body.split_at(body.floor_char_boundary(BEGINNING_BYTES));
    joined(beginning, 0, rest)
}

/// Shortens a text of which only the beginning and the end were read. `between` is the number of
/// bytes between them. It calls `redact` first, because half of a password can't be recognized.
pub fn shortened_ends(
    beginning: &[u8],
    between: usize,
    end: &[u8],
    redact: impl Fn(&str) -> String,
) -> String {
    if between == 0 {
        return shortened(&redact(&decode_lossy(&[beginning, end].concat())));
    }
    // The end has the encoding that the beginning names.
    let mark = beginning.get(..2).filter(|mark| has_utf16_mark(mark));
    let end = decode_lossy(&[mark.unwrap_or_default(), end].concat());
    joined(&redact(&decode_lossy(beginning)), between, redact(&end).trim_end())
}

/// Joins the beginning and the end, with a note about how much is missing.
fn joined(beginning: &str, between: usize, end: &str) -> String {
    let (beginning, more) = beginning.split_at(beginning.floor_char_boundary(BEGINNING_BYTES));
    let from = end.ceil_char_boundary(end.len().saturating_sub(END_BYTES));
    let left_out = between.saturating_add(more.len()).saturating_add(from);
    format!("{beginning}\n[{left_out} bytes are left out]\n{}", &end[from..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn long_log_keeps_its_beginning_and_end() {
        assert_eq!(shortened(" done \n"), " done");
        assert_eq!(shortened(&"x".repeat(BODY_BYTES_MAX)).len(), BODY_BYTES_MAX);
        let log = format!("backup of db-1\n{}disk full\n", "copied\n".repeat(1_000));
        let kept = shortened(&log);
        assert!(kept.starts_with("backup of db-1\ncopied\n"), "{kept}");
        assert!(kept.ends_with("copied\ndisk full"), "{kept}");
        let left_out = log.len() - 1 - BEGINNING_BYTES - END_BYTES;
        assert!(kept.contains(&format!("\n[{left_out} bytes are left out]\n")), "{kept}");
    }

    #[test]
    fn partly_read_log_is_shortened_like_the_whole_log() {
        let log = format!("{}disk full\n", "copied\n".repeat(1_000)).into_bytes();
        let whole = shortened_ends(&log[..700], 0, &log[700..], str::to_owned);
        assert_eq!(whole, shortened(&String::from_utf8_lossy(&log)));
        let (beginning, end) = (&log[..1_024], &log[log.len() - 1_024..]);
        assert_eq!(shortened_ends(beginning, log.len() - 2_048, end, str::to_owned), whole);
        let most = shortened_ends(&[b'a'; 9_000], usize::MAX, &[b'z'; 9_000], str::to_owned);
        assert!(most.len() <= BODY_BYTES_MAX && most.ends_with('z'), "{most}");
    }

    proptest! {
        #[test]
        fn shortened_text_fits_the_limit_and_short_text_is_kept(
            body in "(a|ä|€|𝄞|\n| ){0,900}",
        ) {
            let kept = shortened(&body);
            prop_assert!(kept.len() <= BODY_BYTES_MAX, "{}", kept.len());
            prop_assert!(body.trim_end().len() > BODY_BYTES_MAX || kept == body.trim_end());
            prop_assert!(body.trim_end().ends_with(kept.rsplit("left out]\n").next().unwrap()));
        }
    }
}
