//! Text as people save and send it, and as a terminal may show it.
//!
//! Every file and body that a user writes goes through [`decode`] or [`decode_lossy`]. So the byte
//! order mark, UTF-16 and the line ends of other systems are handled once. Documents are decoded
//! before they are signed: the ledger sees only the result.
//!
//! `UTF_8.decode` reads UTF-16 too, if a byte order mark names it.

use encoding_rs::{UTF_8, WINDOWS_1252};
use std::{borrow::Cow, char::REPLACEMENT_CHARACTER};

const BYTE_ORDER_MARK: char = '\u{feff}';

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not UTF-8: save the file with the encoding UTF-8")]
pub struct NotText {
    pub line: usize,
}

impl From<NotText> for std::io::Error {
    fn from(error: NotText) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, error)
    }
}

/// Returns the text with `\n` at the end of each line, and without byte order marks.
///
/// # Errors
/// For encodings that can only be guessed, such as Latin-1, and UTF-16 without a mark.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    if bytes.iter().take(2).any(|byte| *byte == 0) {
        return Err(NotText { line: 1 });
    }
    let (text, _, has_errors) = UTF_8.decode(bytes);
    let text = cleaned(&text);
    if has_errors {
        let offset = text.find(REPLACEMENT_CHARACTER).unwrap_or(0);
        return Err(NotText { line: line_at(&text, offset) });
    }
    Ok(text)
}

/// Like [`decode`], but replaces invalid bytes. An alert must not be lost because of one letter.
pub fn decode_lossy(bytes: &[u8]) -> String {
    cleaned(&UTF_8.decode(bytes).0)
}

/// For the output of programs and servers. Its line ends stay, and bytes that are not UTF-8 are read
/// as Windows-1252, as browsers do.
pub fn decode_output(bytes: &[u8]) -> String {
    if has_utf16_mark(bytes) {
        return UTF_8.decode(bytes).0.into_owned();
    }
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).utf8_chunks() {
        text.push_str(chunk.valid());
        let (western, _) = WINDOWS_1252.decode_without_bom_handling(chunk.invalid());
        // The five unassigned bytes would become characters that control a terminal.
        text.extend(
            western.chars().map(|c| if c.is_control() { REPLACEMENT_CHARACTER } else { c }),
        );
    }
    text
}

/// Removes the sequences that color a terminal, and replaces NUL.
pub fn without_colors(output: &str) -> String {
    let mut parts = output.split("\u{1b}[");
    let first = parts.next().into_iter();
    let others = parts.map(|part| {
        let rest = part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
        rest.strip_prefix(|c: char| c.is_ascii_alphabetic()).unwrap_or(part)
    });
    first.chain(others).collect::<String>().replace('\0', " ")
}

pub const fn has_utf16_mark(bytes: &[u8]) -> bool {
    matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
}

fn cleaned(decoded: &str) -> String {
    let (mut text, mut after_return) = (String::with_capacity(decoded.len()), false);
    for next in decoded.chars() {
        match next {
            '\n' if after_return => {}
            '\r' => text.push('\n'),
            // Files that were joined have a mark in a later line.
            BYTE_ORDER_MARK if text.is_empty() || text.ends_with('\n') => {}
            character => text.push(character),
        }
        after_return = next == '\r';
    }
    text
}

/// The number of the line with this byte, counted from 1.
pub fn line_at(text: &str, offset: usize) -> usize {
    text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1
}

/// Names what word processors, chats and web pages may have put into this line of a copied text.
/// Use it
/// to explain a syntax error. It doesn't quote the line, which may contain a secret.
pub fn lookalike(text: &str, line: usize) -> Option<&'static str> {
    let line = text.lines().nth(line.saturating_sub(1))?;
    if line.contains(['“', '”', '„', '‘', '’', '‚', '«', '»']) {
        Some("this line has a curly quote: replace it with \"")
    } else if line.contains(['\u{a0}', '\u{202f}', '\u{2007}']) {
        Some("this line has a no-break space: replace it with an ordinary one")
    } else if line.contains(['\u{200b}', '\u{2060}', BYTE_ORDER_MARK]) {
        Some("this line has an invisible character: type it again")
    } else if line.starts_with("```") {
        Some("this line is Markdown: remove it, and the same line at the end")
    } else {
        None
    }
}

/// Adds the result of [`lookalike`] to the reason for a syntax error.
pub fn explained(reason: &str, text: &str, line: usize) -> String {
    lookalike(text, line).map_or_else(|| reason.to_owned(), |cause| format!("{reason}; {cause}"))
}

/// Replaces the characters that control a terminal. Line ends and tabs stay.
pub fn printable(text: &str) -> Cow<'_, str> {
    let controls = |c: char| c.is_control() && c != '\n' && c != '\t';
    if !text.contains(|c| controls(c) || raw_byte_of(c).is_some()) {
        return text.into();
    }
    // Most names that are no UTF-8 are Latin-1.
    let chars = text.chars().map(|c| raw_byte_of(c).map_or(c, char::from));
    chars.map(|c| if controls(c) { '\u{fffd}' } else { c }).collect()
}

/// These private characters stand for the bytes of a file name that are no UTF-8.
const RAW_BYTES: u32 = 0x10_ff00;

fn raw_byte_of(c: char) -> Option<u8> {
    u8::try_from(u32::from(c).checked_sub(RAW_BYTES)?).ok().filter(|it| !it.is_ascii())
}

/// A text from which [`raw_bytes`] gets the same bytes again. An ordinary name stays as it is.
pub fn of_raw_bytes(bytes: &[u8]) -> String {
    let escaped = |byte: &u8| char::from_u32(RAW_BYTES + u32::from(*byte));
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match raw_byte_of(c) {
                Some(_) => text.extend(c.to_string().as_bytes().iter().filter_map(escaped)),
                None => text.push(c),
            }
        }
        text.extend(chunk.invalid().iter().filter_map(escaped));
    }
    text
}

pub fn raw_bytes(text: &str) -> Cow<'_, [u8]> {
    if text.is_ascii() {
        return text.as_bytes().into();
    }
    let bytes = |c: char| raw_byte_of(c).map_or_else(|| c.to_string().into_bytes(), |it| vec![it]);
    text.chars().flat_map(bytes).collect()
}

/// `1 host` or `2 hosts`.
pub fn counted<N: std::fmt::Display + PartialEq + From<u8>>(count: N, noun: &str) -> String {
    format!("{count} {noun}{}", if count == N::from(1) { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: &str = "# für \u{1f600}\na = \"“b”\"\n\n";

    #[test]
    fn every_way_to_save_a_text_gives_the_same_one() {
        for text in [CLEAN.to_owned(), CLEAN.replace('\n', "\r\n"), CLEAN.replace('\n', "\r")] {
            let marked = format!("\u{feff}{text}");
            let utf16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
            let all: [Vec<u8>; 4] = [
                text.into(),
                marked.clone().into(),
                utf16(u16::to_le_bytes),
                utf16(u16::to_be_bytes),
            ];
            for bytes in all {
                assert_eq!(decode(&bytes).as_deref(), Ok(CLEAN), "{bytes:?}");
            }
        }
        assert_eq!(decode("a\n\u{feff}# b".as_bytes()).as_deref(), Ok("a\n# b"));
    }

    #[test]
    fn other_encodings_are_refused_with_their_line() {
        assert_eq!(decode(b"a\r\nb\rf\xfcr"), Err(NotText { line: 3 }));
        assert_eq!(decode(b"a\0b\0"), Err(NotText { line: 1 }));
        assert_eq!(decode_lossy(b"f\xfcr"), "f\u{fffd}r");
        assert_eq!(decode_output(b"f\xfcr \x80\x9f \xc3\xbc\r\n"), "für €Ÿ ü\r\n");
    }

    #[test]
    fn half_of_a_utf16_character_is_invalid() {
        assert_eq!(decode(b"\xff\xfea\0\n\0\x3d\xd8b\0"), Err(NotText { line: 2 }));
        assert_eq!(decode_output(b"\xfe\xff\0a\0\r\0"), "a\r\u{fffd}");
    }

    #[test]
    fn unassigned_bytes_do_not_become_control_characters() {
        assert_eq!(decode_output(b"\x81\x8d\x8f\x90\x9d"), "\u{fffd}".repeat(5));
    }

    #[test]
    fn lookalikes_are_named_only_in_their_line() {
        assert_eq!(lookalike(CLEAN, 1), None);
        assert!(explained("invalid", CLEAN, 2).contains("invalid; this line has a curly quote"));
        assert!(lookalike("a\u{a0}= 1", 1).is_some_and(|cause| cause.contains("no-break")));
    }

    #[test]
    fn escape_sequences_do_not_stay() {
        assert_eq!(printable("a\u{1b}[2J\u{9b}\r\tb\n"), "a\u{fffd}[2J\u{fffd}\u{fffd}\tb\n");
    }
}
