//! Masks secrets in the output of commands.
//!
//! A program may print a secret unchanged, encoded (for example in base64, in a URL or in a JSON
//! string), or split over several lines. All these forms are found and replaced.

use super::passwords::ServicePasswords;
use crate::{escaping::ESCAPED_IN_URLS, process::bounded_output::beginning};
use data_encoding::{BASE64, BASE64URL_NOPAD, HEXLOWER, HEXUPPER};
use percent_encoding::percent_encode;
use protocol::document::redaction::Redaction;
use std::sync::Arc;
use zeroize::Zeroizing;

/// Replaces each secret.
const HIDDEN: &[u8] = b"***";

/// From this length on, the encoded forms of a secret are masked too. Shorter ones are only a few
/// letters that occur in any text.
const FORMS_FROM_BYTES: usize = 4;

/// From this length on, a single line of a secret is masked too. Shorter ones are often just syntax.
const LINE_FROM_BYTES: usize = 12;

/// If this many bytes of a secret are next to a gap where output was left out, they are masked.
const PIECE_BYTES: usize = 4;

/// The beginning and the end of the line with which [`crate::process::bounded_output`] marks
/// a gap.
const SEAM: (&str, &str) = ("\n[… ", " bytes left out …]\n");

/// Real gaps have a short marker, and there is at most one for each file of an evidence item. These
/// limits keep a text full of forged markers from taking minutes.
const SEAM_BYTES_MAX: usize = 64;
const SEAMS_MAX: usize = 128;

/// A longer password of a service may be cut before it is found.
const PASSWORD_BYTES_MAX: usize = 256;

/// A file is searched in windows, because the search needs ten times their memory.
const WINDOW_BYTES: usize = 256 << 10;

/// The secrets of a host in all their forms, longest first.
#[derive(Debug, Clone, Default)]
pub struct Mask {
    pub(super) forms: Vec<Zeroizing<Vec<u8>>>,
    /// Why the secrets are not known.
    pub(super) unknown: Option<String>,
    /// Only [`Mask::redact`] uses these two.
    pub(super) passwords: Vec<Arc<ServicePasswords>>,
    pub(super) patterns: Option<Redaction>,
}

impl Mask {
    /// Replaces every text with this reason, because any part of it may be a secret.
    pub fn everything(reason: String) -> Self {
        Self { unknown: Some(reason), ..Self::default() }
    }

    /// Without the encoded forms. The longest value must come first.
    pub(super) fn of_plain<'a>(values: impl Iterator<Item = &'a str>) -> Self {
        Self {
            forms: values.map(|value| without_line_ends(value.as_bytes()).into()).collect(),
            ..Self::default()
        }
    }

    pub fn of<'a>(values: impl Iterator<Item = &'a str>) -> Self {
        let mut forms: Vec<Zeroizing<Vec<u8>>> = Vec::new();
        for value in values.filter(|value| !value.is_empty()) {
            forms.push(without_line_ends(value.as_bytes()).into());
            let lines = value.lines().map(str::trim).filter(|line| line.len() >= LINE_FROM_BYTES);
            forms.extend(lines.map(|line| Zeroizing::new(line.as_bytes().to_vec())));
            if value.len() >= FORMS_FROM_BYTES {
                forms.extend(encoded(value).into_iter().map(Zeroizing::new));
            }
        }
        forms.retain(|form| !form.is_empty());
        forms.sort_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.as_slice().cmp(b)));
        forms.dedup();
        Self { forms, ..Self::default() }
    }

    /// Also masks these values.
    #[must_use]
    pub fn and<'a>(&self, values: impl Iterator<Item = &'a str>) -> Self {
        let mut forms = [self.forms.clone(), Self::of(values).forms].concat();
        forms.sort_by_key(|form| std::cmp::Reverse(form.len()));
        Self { forms, ..self.clone() }
    }

    /// Replaces each secret with `***`.
    pub fn apply(&self, text: String) -> String {
        if let Some(reason) = &self.unknown
            && !text.is_empty()
        {
            return format!("[hidden, because secrets cannot be masked: {reason}]");
        }
        if self.forms.is_empty() {
            return text;
        }
        let hidden = self.hidden(text.as_bytes());
        if hidden.iter().all(|hidden| !hidden) {
            return text;
        }
        let mut kept = Vec::with_capacity(text.len());
        for (at, byte) in text.bytes().enumerate() {
            let hides = |at: usize| hidden.get(at).copied().unwrap_or(false);
            if !hides(at) {
                kept.push(byte);
            } else if at == 0 || !hides(at - 1) {
                kept.extend_from_slice(HIDDEN);
            }
        }
        // Secrets are valid UTF-8, and so is the text between them. Only part of a secret next to a
        // gap may split a character.
        String::from_utf8(kept)
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
    }

    /// Redacts a text, and then cuts it to `max_bytes`. The rest of a long text is not searched.
    pub fn apply_and_cut(&self, text: &str, max_bytes: usize) -> String {
        // A line break of two bytes can follow each byte of a secret.
        let overlap =
            self.forms.first().map_or(0, |longest| 3 * longest.len()) + PASSWORD_BYTES_MAX;
        let searched = beginning(text, max_bytes + overlap).to_owned();
        let masked = if searched.len() < text.len() && !self.hides_everything() {
            self.apply_to_unfinished(searched)
        } else {
            searched
        };
        beginning(&self.redact(&masked), max_bytes).to_owned()
    }

    /// For the end of a longer line. It may begin with the rest of a secret, so that is left out.
    pub fn apply_to_tail(&self, text: String) -> String {
        let text = self.apply(text);
        let ends = |form: &Zeroizing<Vec<u8>>| {
            (1..form.len())
                .rev()
                .find(|length| text.as_bytes().starts_with(&form[form.len() - length..]))
        };
        let rest = self.forms.iter().filter_map(ends).max().unwrap_or(0);
        text[text.ceil_char_boundary(rest)..].to_owned()
    }

    /// Whether the secrets are not known, so that no text can be shown.
    pub const fn hides_everything(&self) -> bool {
        self.unknown.is_some()
    }

    /// For output that goes on. Its end may be the beginning of a secret, so that is left out.
    pub fn apply_to_unfinished(&self, mut text: String) -> String {
        let flat = without_line_ends(text.as_bytes());
        let begins = |form: &Zeroizing<Vec<u8>>| {
            (1..form.len()).rev().find(|length| flat.ends_with(&form[..*length]))
        };
        let held = self.forms.iter().filter_map(begins).max().unwrap_or(0);
        let places =
            (0..text.len()).rev().filter(|at| !matches!(text.as_bytes()[*at], b'\n' | b'\r'));
        let mut end = places.take(held).last().unwrap_or(text.len());
        // The cut must not split a complete secret either.
        let hidden = self.hidden(text.as_bytes());
        while end > 0 && hidden.get(end) == Some(&true) && hidden[end - 1] {
            end -= 1;
        }
        text.truncate(text.floor_char_boundary(end));
        self.apply(text)
    }

    /// Overwrites each secret in a file with as many `*`, so that all offsets stay valid. Returns
    /// whether there was one.
    ///
    /// # Errors
    /// Why the secrets are not known.
    pub fn overwrite(&self, bytes: &mut [u8]) -> Result<bool, String> {
        if let Some(reason) = &self.unknown {
            return Err(format!("secrets cannot be masked: {reason}"));
        }
        let Some(longest) = self.forms.first() else { return Ok(false) };
        // A line break of two bytes can follow each byte of a secret.
        let overlap = 3 * longest.len();
        let mut has_secret = false;
        for start in (0..bytes.len()).step_by(WINDOW_BYTES) {
            let end = bytes.len().min(start + WINDOW_BYTES + overlap);
            let window = &mut bytes[start..end];
            for (is_hidden, byte) in self.hidden(window).into_iter().zip(window) {
                if is_hidden {
                    (*byte, has_secret) = (b'*', true);
                }
            }
        }
        Ok(has_secret)
    }

    /// Marks all bytes that belong to a secret.
    fn hidden(&self, text: &[u8]) -> Vec<bool> {
        // The positions of all bytes that are not line breaks.
        let places: Vec<usize> =
            (0..text.len()).filter(|at| !matches!(text[*at], b'\n' | b'\r')).collect();
        let flat: Vec<u8> = places.iter().map(|at| text[*at]).collect();
        let mut hidden = vec![false; text.len()];
        let mut hide = |from: usize, to: usize| {
            if let (Some(first), Some(last)) = (places.get(from), places.get(to.saturating_sub(1)))
            {
                hidden[*first..=*last].fill(true);
            }
        };
        for form in self.forms.iter().filter(|form| form.len() <= flat.len()) {
            for at in found(&flat, form) {
                hide(at, at + form.len());
            }
        }
        for (before, after) in seams(&flat) {
            for form in &self.forms {
                let longest = form.len().saturating_sub(1);
                let begins = (PIECE_BYTES..=longest)
                    .rev()
                    .find(|length| flat[..before].ends_with(&form[..*length]));
                if let Some(length) = begins {
                    hide(before - length, before);
                }
                let ends = (PIECE_BYTES..=longest)
                    .rev()
                    .find(|length| flat[after..].starts_with(&form[form.len() - length..]));
                if let Some(length) = ends {
                    hide(after, after + length);
                }
            }
        }
        hidden
    }
}

/// Returns every position where `wanted` begins.
fn found<'a>(text: &'a [u8], wanted: &'a [u8]) -> impl Iterator<Item = usize> + 'a {
    let finder = memchr::memmem::Finder::new(wanted);
    // Unlike `find_iter`, this also finds overlapping matches.
    std::iter::successors(finder.find(text), move |last| {
        Some(last + 1 + finder.find(text.get(last + 1..)?)?)
    })
}

/// Returns each gap where output was left out: the end of the text before it and the start of the
/// text after it.
fn seams(flat: &[u8]) -> Vec<(usize, usize)> {
    let (begin, end) = (SEAM.0.trim().as_bytes(), SEAM.1.trim().as_bytes());
    found(flat, begin)
        .filter_map(|before| {
            let rest = flat.get(before..flat.len().min(before + SEAM_BYTES_MAX))?;
            let ends = found(rest, end).next()?;
            Some((before, before + ends + end.len()))
        })
        .take(SEAMS_MAX)
        .collect()
}

pub(super) fn without_line_ends(bytes: &[u8]) -> Vec<u8> {
    bytes.iter().copied().filter(|byte| !matches!(byte, b'\n' | b'\r')).collect()
}

/// The encodings in which programs pass on a text.
fn encoded(value: &str) -> Vec<Vec<u8>> {
    let bytes = value.as_bytes();
    let mut forms = vec![HEXLOWER.encode(bytes).into_bytes(), HEXUPPER.encode(bytes).into_bytes()];
    // Inside a longer text, such as `user:password`, base64 has three alignments. The characters at
    // both ends depend on the neighboring text, so they are left out.
    for before in 0..3_usize {
        let shifted = [&vec![0; before][..], bytes].concat();
        let first = (before * 8).div_ceil(6);
        let whole = shifted.len() * 8 / 6;
        for text in [BASE64.encode(&shifted), BASE64URL_NOPAD.encode(&shifted)] {
            forms.push(text.as_bytes()[first.min(whole)..whole].to_vec());
        }
    }
    for upper in [true, false] {
        for all in [true, false] {
            forms.push(percent(bytes, upper, all));
        }
    }
    let quoted = serde_json::Value::from(value).to_string();
    forms.push(quoted.as_bytes()[1..quoted.len() - 1].to_vec());
    // Quoted for a shell: ' becomes '\''.
    forms.push(value.replace('\'', "'\\''").into_bytes());
    forms.retain(|form| form.len() >= FORMS_FROM_BYTES);
    forms
}

/// URL encoding. A space becomes `%20`, or `+` as in a form.
fn percent(bytes: &[u8], upper: bool, blanks: bool) -> Vec<u8> {
    let mut text = String::new();
    for piece in percent_encode(bytes, ESCAPED_IN_URLS) {
        match piece {
            "%20" if !blanks => text.push('+'),
            _ if piece.starts_with('%') && !upper => text.push_str(&piece.to_ascii_lowercase()),
            _ => text.push_str(piece),
        }
    }
    text.into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::bounded_output::Output;

    #[test]
    fn rest_of_a_secret_is_left_out_of_a_tail() {
        let mask = Mask::of(["plum-Zq7-41"].into_iter());
        assert_eq!(mask.apply_to_tail("Zq7-41 and plum-Zq7-41".to_owned()), " and ***");
        assert_eq!(mask.apply_to_tail("done".to_owned()), "done");
    }

    const SECRET: &str = "s3cr&t \"/päss'word";

    fn hidden(text: &str) -> String {
        Mask::of([SECRET, "ab", ""].into_iter()).apply(text.to_owned())
    }

    #[test]
    fn forged_gaps_cause_limited_work() {
        assert_eq!(seams("[… 1 bytes left out …]".repeat(1_000).as_bytes()).len(), SEAMS_MAX);
        assert!(seams(format!("[…{:99} bytes left out …]", 1).as_bytes()).is_empty());
    }

    #[test]
    fn secret_is_hidden_in_every_encoding() {
        assert_eq!(
            hidden(&format!("password={SECRET}, again {SECRET}")),
            "password=***, again ***"
        );
        assert_eq!(
            hidden("ab, and what is short in capitals is not: AB"),
            "***, and what is short in capitals is not: AB"
        );
        for before in ["", "u", "us", "user:"] {
            let text = BASE64.encode(format!("{before}{SECRET}").as_bytes());
            let left = hidden(&format!("Authorization: Basic {text}"));
            assert!(left.contains("***"), "{before}: {left}");
            // At most the characters that the secret shares with the neighboring text are left.
            let rest = left.split_once("***").unwrap().1;
            assert!(rest.len() <= 4, "{before}: {left}");
        }
        for form in [
            "http://x/s3cr%26t%20%22%2Fp%C3%A4ss%27word/",
            "http://x/?p=s3cr%26t+%22%2fp%c3%a4ss%27word&",
            "{\"p\":\"s3cr&t \\\"/päss'word\"}",
            "fence -p 's3cr&t \"/päss'\\''word'",
        ] {
            let left = hidden(form);
            assert!(left.contains("***") && !left.contains("s3cr"), "{form}: {left}");
        }
        let hex = HEXLOWER.encode(SECRET.as_bytes());
        assert_eq!(hidden(&hex), "***");
    }

    #[test]
    fn secret_split_across_lines_is_hidden() {
        let broken = format!("{}\n{}\r\n{}", &SECRET[..3], &SECRET[3..9], &SECRET[9..]);
        assert_eq!(hidden(&format!("a\n{broken}\nb")), "a\n***\nb");
        let wrapped: Vec<String> = BASE64
            .encode(SECRET.as_bytes())
            .as_bytes()
            .chunks(8)
            .map(|line| String::from_utf8(line.to_vec()).unwrap())
            .collect();
        let left = hidden(&wrapped.join("\n"));
        assert!(left.starts_with("***") && left.len() <= 3 + 4, "{left}");
    }

    #[test]
    fn partial_secret_next_to_a_gap_is_hidden() {
        for shift in 0..SECRET.len() {
            let mut output = Output::new(256);
            let head = "x".repeat(96 - SECRET.len() + shift);
            output.push(format!("{head}{SECRET}{}{SECRET}", "y".repeat(900)).as_bytes());
            output.push("z".repeat(96 - shift).as_bytes());
            let text = output.into_text();
            assert!(text.contains("left out"), "{text}");
            let left = hidden(&text);
            for piece in ["s3cr", "word", "päss"] {
                assert!(!left.contains(piece), "{shift}: {left}");
            }
        }
    }

    #[test]
    fn text_without_a_secret_is_unchanged() {
        let text = "häll😀\n\r\n".repeat(50);
        assert_eq!(hidden(&text), text);
        assert_eq!(Mask::default().apply(text.clone()), text);
    }

    #[test]
    fn unfinished_output_shows_no_part_of_a_secret() {
        let mask = Mask::of(["top\nsecret-t"].into_iter());
        let whole = "key top\nsecret-t done\n";
        for end in 0..whole.len() {
            let shown = mask.apply_to_unfinished(whole[..end].to_owned());
            assert!("key *** done\n".starts_with(&shown), "{shown:?}");
        }
        assert_eq!(mask.apply_to_unfinished(whole.to_owned()), "key *** done\n");
    }
}
