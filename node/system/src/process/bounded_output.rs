//! Keeps the output of a command within a size limit: its beginning and its end.
//!
//! The beginning shows what the command tried to do, and the end shows how it went. The bytes in
//! between are counted and dropped. The output is kept as bytes and becomes text only at the end,
//! so that a character that arrives in two parts stays intact.

use protocol::text::decode_output;
use std::collections::VecDeque;

/// Room for the line that says how many bytes were left out.
const MARKER_BYTES: usize = 64;

/// Keeps the beginning and the end of a stream.
#[derive(Debug, Clone)]
pub struct Output {
    head: Vec<u8>,
    tail: VecDeque<u8>,
    half_max: usize,
    seen_bytes: u64,
}

impl Output {
    /// Keeps at most `max_bytes`, including the line that says how many bytes were left out. The
    /// minimum is 256.
    pub fn new(max_bytes: usize) -> Self {
        let half_max = (max_bytes.max(256) - MARKER_BYTES) / 2;
        Self { head: Vec::new(), tail: VecDeque::new(), half_max, seen_bytes: 0 }
    }

    pub fn push(&mut self, bytes: &[u8]) {
        self.seen_bytes = self.seen_bytes.saturating_add(count(bytes.len()));
        let into_head = bytes.len().min(self.half_max - self.head.len());
        let (head, rest) = bytes.split_at(into_head);
        self.head.extend_from_slice(head);
        let rest = &rest[rest.len().saturating_sub(self.half_max)..];
        let surplus = (self.tail.len() + rest.len()).saturating_sub(self.half_max);
        drop(self.tail.drain(..surplus));
        self.tail.extend(rest);
    }

    /// Counts bytes that the caller itself leaves out.
    pub fn skip(&mut self, bytes: u64) {
        self.seen_bytes = self.seen_bytes.saturating_add(bytes);
    }

    /// Whether bytes have been left out so far.
    pub(crate) fn overflows(&self) -> bool {
        self.seen_bytes > count(self.head.len() + self.tail.len())
    }

    /// Returns the whole text, or its beginning and end with a line in between that says how many
    /// bytes were left out.
    ///
    /// [`decode_output`] handles other encodings.
    pub fn into_text(self) -> String {
        let overflowed = self.overflows();
        let tail: Vec<u8> = self.tail.into();
        if !overflowed {
            let whole = [self.head, tail].concat();
            let text = decode_output(&whole);
            // Only invalid bytes can make the text too long, because each one becomes several.
            if text.len() <= self.half_max * 2 {
                return text;
            }
            return joined(&text, &text, self.half_max, count(text.len()));
        }
        let head = decode_output(without_cut_end(&self.head));
        let tail = decode_output(without_cut_start(&tail));
        joined(&head, &tail, self.half_max, self.seen_bytes)
    }
}

/// Returns the beginning of `text`, at most `max_bytes` long, without splitting a character.
pub fn beginning(text: &str, max_bytes: usize) -> &str {
    &text[..text.floor_char_boundary(max_bytes)]
}

fn joined(head: &str, tail: &str, half_max: usize, seen_bytes: u64) -> String {
    let head = beginning(head, half_max);
    let tail = &tail[tail.ceil_char_boundary(tail.len().saturating_sub(half_max))..];
    let left_out = seen_bytes.saturating_sub(count(head.len() + tail.len()));
    format!("{head}\n[… {left_out} bytes left out …]\n{tail}")
}

/// Removes an incomplete character at the end.
fn without_cut_end(bytes: &[u8]) -> &[u8] {
    match std::str::from_utf8(bytes) {
        // If the error has no length, the text ends in the middle of a character.
        Err(error) if error.error_len().is_none() => &bytes[..error.valid_up_to()],
        // There are invalid bytes before the end, so one more at the end does not matter.
        Ok(_) | Err(_) => bytes,
    }
}

/// Removes an incomplete character at the start.
fn without_cut_start(bytes: &[u8]) -> &[u8] {
    let continued = bytes.iter().take(3).take_while(|&&byte| byte & 0b1100_0000 == 0b1000_0000);
    &bytes[continued.count()..]
}

fn count(bytes: usize) -> u64 {
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    #[test]
    fn output_never_exceeds_its_size_limit() {
        for seed in 0..300 {
            let mut dice = StdRng::seed_from_u64(seed);
            let max_bytes = dice.random_range(256..2_000);
            let mut output = Output::new(max_bytes);
            for _ in 0..dice.random_range(0..40) {
                let mut piece = vec![0; dice.random_range(0..300)];
                dice.fill(&mut piece[..]);
                output.push(&piece);
                assert!(output.head.len() + output.tail.len() <= max_bytes, "seed {seed}");
            }
            assert!(output.into_text().len() <= max_bytes, "seed {seed}");
        }
    }

    #[test]
    fn text_within_the_limit_is_unchanged() {
        let text = "häll😀 ".repeat(20);
        for piece_bytes in 1..text.len() {
            let mut output = Output::new(text.len() + MARKER_BYTES + 1);
            text.as_bytes().chunks(piece_bytes).for_each(|piece| output.push(piece));
            assert_eq!(output.into_text(), text);
        }
    }

    #[test]
    fn long_output_keeps_its_beginning_and_end() {
        let mut output = Output::new(256);
        output.push(b"first\n");
        for _ in 0..1_000 {
            output.push("ä".as_bytes());
        }
        output.push(b"\nlast");
        let text = output.into_text();
        assert!(text.starts_with("first\nää"), "{text}");
        assert!(text.ends_with("ää\nlast"), "{text}");
        assert!(!text.contains('\u{fffd}'), "{text}");
        assert!(text.contains("bytes left out …]"), "{text}");
        let kept = text.len() - text.lines().find(|l| l.starts_with("[…")).unwrap().len() - 2;
        assert!(text.contains(&format!("[… {} bytes left out …]", 2_011 - kept)), "{text}");
    }
}
