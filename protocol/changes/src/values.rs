//! Takes settings and command lines apart, and says which of their values may be passwords.
//!
//! No list of names knows all passwords. So each value that is not public counts, unless it is plainly harmless.

use crate::statements::statement;
use protocol_documents::redaction::{BLOT, is_place, password_places};
use regex::Regex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

/// A key is that of a password if it ends with one of these, or has one of the first nine as a word.
const PASSWORD_WORDS: [&str; 19] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "secrets",
    "token",
    "credentials",
    "cookie",
    "bearer",
    "pass",
    "pw",
    "pwd",
    "key",
    "keys",
    "auth",
    "salt",
    "psk",
    "pin",
    "credential",
];
const ANYWHERE: usize = 9;

/// These only forward a request.
const FORWARDS: [&str; 6] =
    ["proxy_pass", "fastcgi_pass", "uwsgi_pass", "scgi_pass", "grpc_pass", "proxypass"];

const KEYWORDS: [&str; 23] = [
    "on",
    "off",
    "enabled",
    "disabled",
    "yes",
    "no",
    "true",
    "false",
    "none",
    "null",
    "all",
    "reject",
    "trust",
    "peer",
    "md5",
    "scram-sha-256",
    "debug",
    "info",
    "notice",
    "warn",
    "warning",
    "error",
    "localhost",
];

/// The value of such a key is the name of a host.
const HOST_WORDS: [&str; 5] = ["host", "server", "addr", "domain", "endpoint"];

const CODE: [&str; 7] = [".py", ".js", ".mjs", ".php", ".rb", ".pl", ".sh"];

/// A shorter value is part of too many other words.
pub(crate) const VALUE_BYTES_MIN: usize = 4;

/// A longer value is a key, and no parser quotes its middle.
pub(crate) const VALUE_BYTES_MAX: usize = 256;

/// A lowercase word with fewer letters is usual in sentences.
pub(crate) const RARE_FROM_BYTES: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Guess {
    /// A short word that is not public.
    Word,
    /// Any other value that is not public, or a huge number.
    Possible,
    /// Its key or its form says so.
    Password,
}

/// Collects values, each with the strongest guess.
#[derive(Debug, Default)]
pub(crate) struct Values {
    pub(crate) all: BTreeMap<String, Guess>,
    /// The names of settings, users, hosts and files. They are no secret.
    pub(crate) names: BTreeSet<String>,
    /// The folder and the name of each recorded file. A container has them below another path.
    ends_of_paths: BTreeSet<String>,
}

pub fn is_code(path: &str) -> bool {
    CODE.iter().any(|end| path.ends_with(end))
}

pub(crate) fn is_password_key(key: &str) -> bool {
    let lower = key.trim_matches(|c: char| !c.is_ascii_alphanumeric()).to_lowercase();
    let mut words = lower.split(|c: char| !c.is_ascii_alphanumeric());
    !FORWARDS.contains(&lower.as_str())
        && (PASSWORD_WORDS.iter().any(|end| lower.ends_with(end))
            || words.any(|word| PASSWORD_WORDS[..ANYWHERE].contains(&word)))
}

pub(crate) fn is_short_word(value: &str) -> bool {
    value.len() < RARE_FROM_BYTES && value.chars().all(|c| c.is_ascii_lowercase())
}

/// Each host has hundreds of them in /etc/ssh/moduli. Their parts would take a megabyte, and most of each scan.
pub(crate) fn is_huge_number(value: &[u8]) -> bool {
    value.len() > VALUE_BYTES_MAX && value.iter().all(u8::is_ascii_hexdigit)
}

fn is_switch(word: &str) -> bool {
    KEYWORDS.iter().any(|known| known.eq_ignore_ascii_case(word)) || ["0", "1"].contains(&word)
}

/// Whether each word is a number with a unit, an address, or a common keyword.
pub(crate) fn is_plain(value: &str) -> bool {
    let is_number = |word: &str| {
        let number = word.trim_end_matches(['k', 'm', 'g', 'b', 's', 'h', 'K', 'M', 'G', 'B']);
        number.split(['.', ':', '/']).all(|part| part.parse::<u32>().is_ok() && part.len() < 6)
    };
    value.trim_matches([';', '\'', '"']).split(' ').all(|word| is_switch(word) || is_number(word))
}

pub(crate) fn is_host_key(key: &str) -> bool {
    HOST_WORDS.iter().any(|word| key.to_lowercase().contains(word))
}

pub(crate) fn is_host_name(value: &str) -> bool {
    let is_valid = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || ".-:".contains(c);
    value.chars().all(is_valid)
}

fn unquoted(value: &str) -> &str {
    let value = value.trim().trim_end_matches([';', ',']).trim_end();
    let inside = |quote: char| value.strip_prefix(quote)?.strip_suffix(quote);
    inside('"').or_else(|| inside('\'')).unwrap_or(value)
}

fn percent_decoded(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let code = part.split_at_checked(2);
        match code.and_then(|(code, rest)| Some((u8::from_str_radix(code, 16).ok()?, rest))) {
            Some((byte, rest)) => bytes.extend([byte].into_iter().chain(rest.bytes())),
            None => bytes.extend("%".bytes().chain(part.bytes())),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Here, `\w` is also each visible character beyond ASCII. The exact class of Unicode needs large tables in each agent.
fn regex(pattern: &str) -> Regex {
    Regex::new(&pattern.replace(r"\w", r"[[:word:][^\s[:ascii:]]]")).expect("the tests use it")
}

impl Values {
    pub(crate) fn with_names(names: BTreeSet<String>) -> Self {
        Self { names, ..Self::default() }
    }

    /// Messages name this file, so no part of its path counts as a secret. Call it before any value is added.
    pub(crate) fn add_path(&mut self, path: &str) {
        self.names.extend(path.split('/').chain(path.split(['/', '.'])).map(str::to_owned));
        self.ends_of_paths.extend(end_of_path(path).map(str::to_owned));
    }

    fn is_recorded_file(&self, value: &str) -> bool {
        let is_plain = |c: char| c.is_ascii_lowercase() || "/._-".contains(c);
        let end = end_of_path(value).filter(|it| self.ends_of_paths.contains(*it));
        let start = end.and_then(|it| value.strip_suffix(it));
        value.starts_with('/') && start.is_some_and(|it| it.chars().all(is_plain))
    }

    /// Without the names, unless a key calls one a password.
    pub(crate) fn secret(&self) -> impl Iterator<Item = (&str, Guess)> {
        let all = self.all.iter().map(|(value, guess)| (value.as_str(), *guess));
        all.filter(|(value, guess)| *guess == Guess::Password || !self.names.contains(*value))
    }

    fn insert(&mut self, value: &str, guess: Guess) {
        let known = self.all.entry(value.to_owned()).or_insert(guess);
        *known = guess.max(*known);
    }

    /// `is_closed` says that not every user can read it.
    pub(crate) fn add_file(&mut self, path: &str, text: &str, is_closed: bool) {
        static COMMENT: LazyLock<Regex> = LazyLock::new(|| regex(r"(?s)<!--.*?-->"));
        let is_code = is_code(path) || text.starts_with("#!");
        let text = if text.starts_with('<') && !is_code {
            COMMENT.replace_all(text, "")
        } else {
            text.into()
        };
        for (whole, line) in text.lines().filter_map(|line| Some((line.trim(), statement(line)?))) {
            // A quoted value can have the sign of a comment.
            let line = if whole.ends_with(['"', '\'']) { whole } else { line };
            let words = || line.split_once('=').map(|(_, rest)| words_of(rest)).unwrap_or_default();
            if line.starts_with("Environment=") {
                words().into_iter().for_each(|word| self.add_variable(word));
            } else if line.starts_with("Exec") && path.contains("/systemd/") {
                self.add_command(&words());
            } else if is_code {
                self.add_code(line, is_closed);
            } else {
                self.add_line(line, is_closed);
            }
        }
    }

    /// `KEY=VALUE` from the environment of a process.
    pub(crate) fn add_variable(&mut self, variable: &str) {
        if let Some((key, value)) = variable.split_once('=') {
            self.names.insert(key.to_owned());
            self.add(key, value, true);
        }
    }

    pub(crate) fn add_command(&mut self, words: &[&str]) {
        // An interpreter has the real program as an argument.
        let programs = words.iter().take(1).chain(words.iter().filter(|it| is_place(it)));
        self.names.extend(programs.filter_map(|it| it.rsplit('/').next()).map(str::to_owned));
        for pair in words.windows(2) {
            let (key, word) = (Some(pair[0]).filter(|it| it.starts_with('-')), pair[1]);
            match word.split_once('=') {
                _ if word.contains(' ') && !key.is_some_and(is_password_key) => {
                    word.lines().for_each(|line| self.add_code(line, true));
                }
                Some((key, value)) if word.starts_with('-') => self.add(key, value, true),
                _ if word.starts_with("--") => {}
                // As in `mysql -pVALUE`.
                _ if word.starts_with('-') => self.add("", word.get(2..).unwrap_or_default(), true),
                _ => self.add(key.unwrap_or_default(), word, true),
            }
        }
    }

    fn add_line(&mut self, line: &str, is_closed: bool) {
        static SETTING: LazyLock<Regex> = LazyLock::new(|| {
            regex(r#"^(?:export |- )?["']?([A-Za-z_][\w.-]*)["']?(?:\s*=>?\s*|:\s+|:$|\s+)(.*)$"#)
        });
        if let Some(found) = SETTING.captures(line) {
            self.names.insert(found[1].to_owned());
            // In a line of several words, only the next one belongs to the key.
            let (key, value) = (&found[1], unquoted(&found[2]));
            if line.contains(['=', ':', '"', '\'']) || !value.contains(' ') {
                self.add(key, value, is_closed);
            }
        } else if let Some((user, rest)) = line.split_once(':').filter(|_| is_login(line)) {
            // A line of `htpasswd` or `.pgpass`.
            self.add(user, rest, is_closed);
            self.add("password", rest.rsplit(':').next().unwrap_or(rest), is_closed);
        } else if !line.contains([' ', '[', '{', '<']) {
            self.add("", unquoted(line), is_closed);
        }
        for pair in words_of_line(line).windows(2) {
            self.add(pair[0], pair[1], is_closed);
        }
    }

    /// In a program, only quoted texts and assignments have values.
    fn add_code(&mut self, line: &str, is_closed: bool) {
        static LITERAL: LazyLock<Regex> = LazyLock::new(|| {
            let key = r#"(?:([\w-]+)["'\]]*\s*(?:=>?|:|,)\s*)?"#;
            regex(&format!(
                r#"{key}(?:"([^"]*)"|'([^']*)')|([\w-]+)=([^\s"'()]+)(?:\s|;|$)| -p(\S+)"#
            ))
        });
        let mut before = "";
        for found in LITERAL.captures_iter(line) {
            let text = |groups: &[usize]| {
                groups.iter().find_map(|at| found.get(*at)).map(|it| it.as_str())
            };
            let (key, value) =
                (text(&[1, 4]).unwrap_or_default(), text(&[2, 3, 5, 6]).unwrap_or_default());
            // A key can be quoted too.
            let quoted_key = Some(std::mem::replace(&mut before, value))
                .filter(|it| !it.contains(' ') && is_password_key(it));
            let key = quoted_key.filter(|_| key.is_empty()).unwrap_or(key);
            self.names.insert(key.to_owned());
            let is_glued = found.get(6).is_some() && value.len() >= VALUE_BYTES_MIN;
            // A text with spaces is a message.
            if is_password_key(key) || !value.contains(' ') {
                self.add(key, value, is_closed || is_glued);
            }
        }
        self.add_forms(line);
    }

    /// The passwords that their surroundings reveal, such as that of a URL.
    fn add_forms(&mut self, text: &str) {
        static LOGIN: LazyLock<Regex> = LazyLock::new(|| regex(r"^\w[\w.-]*:([^/\s]\S*)@\S"));
        let of_login = LOGIN.captures(text).and_then(|found| found.get(1)).map(|it| it.range());
        let in_urls = password_places(text).filter(|place| text[place.end..].starts_with('@'));
        for place in in_urls.chain(of_login) {
            let password = &text[place];
            if !is_reference(password) {
                self.insert(password, Guess::Password);
                self.insert(&percent_decoded(password), Guess::Password);
            }
        }
    }

    fn add(&mut self, key: &str, value: &str, is_closed: bool) {
        static INNER: LazyLock<Regex> =
            LazyLock::new(|| regex(r#"([\w.-]+)=("[^"]*"|[^\s;&,=][^\s;&,]*)"#));
        static RANDOM: LazyLock<Regex> = LazyLock::new(|| regex(r"[A-Za-z0-9+]{16,}"));
        if !is_closed && is_huge_number(value.as_bytes()) && !is_password_key(key) {
            return self.insert(value, Guess::Possible);
        }
        if value.is_empty()
            || is_reference(value)
            || is_switch(value)
            || value.split(':').all(is_place)
            || self.is_recorded_file(value)
        {
            return;
        }
        self.add_forms(value);
        if is_password_key(key) {
            return self.insert(value, Guess::Password);
        }
        for found in INNER.captures_iter(value) {
            self.add(&found[1], unquoted(&found[2]), is_closed);
        }
        for found in RANDOM.find_iter(value).map(|found| found.as_str()) {
            if found.contains(|c: char| c.is_ascii_digit()) && found.contains(char::is_alphabetic) {
                self.insert(found, Guess::Password);
            }
        }
        let names_host = is_host_key(key);
        if is_closed && !is_plain(value) && !(names_host && value.split(',').all(is_host_name)) {
            self.add_pieces(value);
        }
    }

    fn add_pieces(&mut self, value: &str) {
        static URL: LazyLock<Regex> =
            LazyLock::new(|| regex(r"^[a-z0-9+:]+://(\S*@)?[a-z0-9.:\[\]-]*(\S*)$"));
        let parts = URL
            .captures(value)
            .map(|found| [1, 2].map(|at| found.get(at).map_or("", |part| part.as_str())).join(" "));
        let text = parts.as_deref().unwrap_or(value);
        let words = text.split_whitespace().filter(|word| parts.is_some() || !is_place(word));
        let pieces =
            words.flat_map(|word| word.split([':', '/', '@', '?', '&', '=', ',', ';', '"', '\'']));
        let whole = (parts.is_none() && !value.contains(' ')).then_some(value);
        for piece in pieces.chain(whole) {
            let has_letter = piece.contains(char::is_alphanumeric) && !piece.starts_with("--");
            if piece.len() >= VALUE_BYTES_MIN && has_letter && !is_plain(piece) {
                self.insert(
                    piece,
                    if is_short_word(piece) { Guess::Word } else { Guess::Possible },
                );
            }
        }
    }
}

/// Its last two parts.
fn end_of_path(path: &str) -> Option<&str> {
    path.get(path.rmatch_indices('/').nth(1)?.0..)
}

/// A variable, which only stands for a value.
fn is_reference(value: &str) -> bool {
    static REFERENCE: LazyLock<Regex> =
        LazyLock::new(|| regex(r"^\$(?:\{.*\}|\(.*\)|[A-Z_0-9]+|[a-z]+_[a-z_]+)$"));
    REFERENCE.is_match(value)
}

/// `NAME:SECRET`, but no address.
fn is_login(line: &str) -> bool {
    let last = line.rsplit(':').next().unwrap_or_default();
    !line.contains("://")
        && line.starts_with(|c: char| c.is_alphanumeric() || c == '*')
        && !line.ends_with([';', '{'])
        && !is_plain(last)
}

/// The words of a command, without their quotes.
fn words_of(text: &str) -> Vec<&str> {
    static WORD: LazyLock<Regex> =
        LazyLock::new(|| regex(r#""[^"]*"|'[^']*'|(?:[^\s"]|"[^"]*")+"#));
    WORD.find_iter(text).map(|word| unquoted(word.as_str())).collect()
}

/// The keys and values in a line of any syntax. A closing tag of XML is left out.
fn words_of_line(line: &str) -> Vec<&str> {
    static WORD: LazyLock<Regex> =
        LazyLock::new(|| regex(r#"</[^>]*>|"[^"]*"|'[^']*'|[^\s=,;"'(){}\[\]<>]+"#));
    let words = WORD.find_iter(line).map(|word| unquoted(word.as_str()).trim_end_matches(':'));
    words.filter(|word| !word.is_empty() && !word.starts_with("</")).collect()
}

/// A command line with only its program, its options, and the values that are plainly harmless.
pub fn shown_command(command: &str) -> String {
    let mut words = command.split_whitespace();
    let program = words.next().unwrap_or_default();
    // A server can replace its arguments with a title, such as "nginx: worker process".
    let (is_title, mut option) = (program.ends_with(':'), "");
    let is_name = |word: &str| word.chars().all(|c| c.is_ascii_alphabetic() || "-_.".contains(c));
    let shown = |word| {
        let before = std::mem::replace(&mut option, word);
        let is_open =
            |key: &str, value: &str| is_place(value) || (is_plain(value) && !is_password_key(key));
        match word.split_once('=') {
            Some((key, value)) if is_name(key) && !is_open(key, value) => format!("{key}={BLOT}"),
            Some((key, _)) if is_name(key) => word.to_owned(),
            _ if word.starts_with("--") && is_name(word) => word.to_owned(),
            _ if word.starts_with('-') && word.len() > 2 => {
                format!("{}{BLOT}", &word[..word.floor_char_boundary(2)])
            }
            _ if word.len() < VALUE_BYTES_MIN && !is_password_key(before) => word.to_owned(),
            _ if is_open(before, word) => word.to_owned(),
            _ if is_title && !before.starts_with('-') && word.chars().all(char::is_lowercase) => {
                word.to_owned()
            }
            _ => BLOT.to_owned(),
        }
    };
    Vec::from_iter([program.to_owned()].into_iter().chain(words.map(shown))).join(" ")
}
