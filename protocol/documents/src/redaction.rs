//! Redacts evidence and quoted lines: replaces private keys, join tokens, and matches of the operator's patterns.
//!
//! This happens before anything is compressed, hashed, written or sent. It applies to the result
//! and to the command itself, which may contain a password.

use ::regex::{NoExpand, Regex};
use std::{ops::Range, sync::LazyLock};

/// Replaces each match.
pub const BLOT: &str = "[redacted]";

/// A private key in PEM format. A command can print one if a user has replaced its input with a link.
const PRIVATE_KEY: &str =
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----[A-Za-z0-9+/=\r\n]*(-----END [A-Z ]*PRIVATE KEY-----)?";

/// A join token, in upper or lower case.
pub const JOIN_TOKEN: &str = "(?i)hearten1-[a-z2-7]+";

/// How much text is also removed on both sides of a gap where output was left out. Half of a secret
/// may be there, which no pattern matches. The longest common secret is a private key of about 3
/// KB.
pub const SEAM_BYTES: usize = 8 << 10;

#[derive(Debug, Clone, Default)]
pub struct Redaction {
    patterns: Vec<Regex>,
    seams: Option<Regex>,
}

impl Redaction {
    /// Compiles the patterns.
    ///
    /// # Errors
    /// Names the invalid pattern. Nothing may be stored in that case.
    pub fn new(patterns: &[String]) -> Result<Self, String> {
        let regex = |pattern: &str| {
            Regex::new(pattern)
                .map_err(|error| format!("the pattern {pattern:?} is invalid: {error}"))
        };
        let seams =
            (!patterns.is_empty()).then(|| regex(r"\n\[… \d+ bytes left out …\]\n")).transpose()?;
        let patterns =
            [PRIVATE_KEY, JOIN_TOKEN].into_iter().chain(patterns.iter().map(String::as_str));
        let patterns = patterns.map(regex).collect::<Result<_, _>>()?;
        Ok(Self { patterns, seams })
    }

    /// Overwrites each match in a file with as many `*`. Returns whether there was one.
    pub fn overwrite(&self, bytes: &mut [u8]) -> bool {
        // As in the text, a pattern such as `\S+` must not stop at a byte that is not UTF-8.
        let mut text = String::with_capacity(bytes.len());
        for chunk in bytes.utf8_chunks() {
            text.push_str(chunk.valid());
            text.push_str(&"???"[..chunk.invalid().len()]);
        }
        let mut has_match = false;
        for found in self.patterns.iter().flat_map(|pattern| pattern.find_iter(&text)) {
            bytes[found.range()].fill(b'*');
            has_match = true;
        }
        has_match
    }

    pub fn apply(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for pattern in &self.patterns {
            text = pattern.replace_all(&text, NoExpand(BLOT)).into_owned();
        }
        match &self.seams {
            Some(seams) => without_seams(&text, seams),
            None => text,
        }
    }
}

/// Hides what looks like a password. A quoted line goes to other companies, and no one has reviewed it.
pub fn without_passwords(line: &str) -> String {
    let (mut kept, mut from) = (String::with_capacity(line.len()), 0);
    for place in password_places(line) {
        kept.extend([&line[from..place.start], BLOT]);
        from = place.end;
    }
    kept + &line[from..]
}

/// Where the form of a text shows a password, in rising order. These are the passwords that no file of the host has.
pub fn password_places(text: &str) -> impl Iterator<Item = Range<usize>> {
    static PASSWORD: LazyLock<Regex> = LazyLock::new(|| {
        let key =
            r"(?:passw(?:or)?d|passphrase|pwd|secret|token|(?:api|secret|access|private)[_-]?key)";
        let value = r#"("[^"\n]*"|'[^'\n]*'|[^\s"']\S*)"#;
        let forms = [
            format!(r#"{key}["']?[ \t]*=>?[ \t]*{value}"#),
            format!(r#"(?:{key}["']|password):[ \t]*{value}"#),
            format!(r#"(?:--[a-z-]*{key}|identified by)[ \t]+{value}"#),
            r"password[ \t]+('[^'\n]*')".to_owned(),
            r"(?:bearer|authorization:[ \t]*[a-z]+)[ \t]+(\S{8,})".to_owned(),
            // Digits before a slash are a port.
            r"://[^\s/:@]*:([^\s/]+|[0-9]*[^\s/0-9][^\s@]*)@".to_owned(),
        ];
        Regex::new(&format!("(?i){}", forms.join("|"))).expect("the pattern is valid")
    });
    let values = PASSWORD.captures_iter(text).filter_map(|all| all.iter().skip(1).flatten().next());
    // MySQL says "using password: YES", and a path or a mask is no secret.
    let is_harmless = |value: &str| {
        let bare = value.trim_matches(['"', '\'', '`', ')', ',', ';', '.', '…']);
        ["", "YES", "NO", BLOT].contains(&bare) || bare.starts_with("***") || is_place(bare)
    };
    values.filter(move |value| !is_harmless(value.as_str())).map(|value| value.range())
}

/// Whether it is a path in one of the usual top folders.
pub fn is_place(value: &str) -> bool {
    const TOP: [&str; 20] = [
        "bin", "boot", "data", "dev", "etc", "home", "lib", "lib64", "media", "mnt", "opt", "proc",
        "root", "run", "sbin", "srv", "sys", "tmp", "usr", "var",
    ];
    let top = value.strip_prefix('/').and_then(|rest| rest.split('/').next());
    let is_plain = |c: char| c.is_alphanumeric() || "/._-+@*%~".contains(c);
    value == "/" || (top.is_some_and(|top| TOP.contains(&top)) && value.chars().all(is_plain))
}

/// Removes the text on both sides of each gap where output was left out.
fn without_seams(text: &str, seams: &Regex) -> String {
    let mut kept = String::with_capacity(text.len());
    let mut from = 0;
    for seam in seams.find_iter(text) {
        let before = seam.start().saturating_sub(SEAM_BYTES).max(from);
        kept.push_str(&text[from..text.floor_char_boundary(before).max(from)]);
        kept.push_str(seam.as_str());
        from = text.ceil_char_boundary(seam.end().saturating_add(SEAM_BYTES).min(text.len()));
    }
    kept.push_str(&text[from.min(text.len())..]);
    kept
}
