//! Decides how much of a changed line people see. Messages leave the mesh, and no one has reviewed them.

use crate::{
    change::Host, history::History, service::Service, statements::statement, version::State,
};
use protocol_documents::redaction::{BLOT, without_passwords};
use regex::{Captures, Regex};
use std::{collections::BTreeSet, sync::LazyLock};

const SENSITIVE: [&str; 13] = [
    "pass", "pwd", "secret", "token", "key", "auth", "cred", "salt", "private", "dsn", "cookie",
    "bearer", "psk",
];

/// These only forward a request.
const HARMLESS: [&str; 6] =
    ["proxy_pass", "fastcgi_pass", "uwsgi_pass", "scgi_pass", "grpc_pass", "proxypass"];

/// A shorter value is part of too many other words.
const SECRET_BYTES_MIN: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Privacy {
    /// Every user can read the file. Lines are shown, except for what looks like a secret.
    Public,
    /// Only the first word of a line is shown, and its numbers.
    Private,
    /// Only keys are shown.
    Environment,
    /// Its name says that it has secrets.
    Secret,
}

fn is_sensitive(text: &str) -> bool {
    let lower = HARMLESS.iter().fold(text.to_lowercase(), |text, word| text.replace(word, ""));
    SENSITIVE.iter().any(|word| lower.contains(word))
}

fn is_name(word: &str) -> bool {
    !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
}

/// The name of a setting, and its value.
fn setting(line: &str) -> Option<(&str, &str)> {
    let end = line.find(|c: char| c.is_whitespace() || c == '=')?;
    let key = line[..end].trim_end_matches(':').trim_matches('"');
    is_name(key).then(|| (key, line[end..].trim_start_matches([' ', '\t', '='])))
}

fn variable(line: &str) -> Option<&str> {
    let (key, _) = line.strip_prefix("export ").unwrap_or(line).split_once('=')?;
    Some(key.trim()).filter(|key| is_name(key))
}

fn without_random_words(line: &str) -> String {
    static WORD: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"[A-Za-z0-9+]{12,}| -p\S{3,}").expect("the tests use it"));
    let masked = |found: &Captures<'_>| {
        let word = &found[0];
        let has = |is: fn(char) -> bool| word.contains(is);
        let is_mixed = has(|c| c.is_ascii_digit()) && has(|c| c.is_ascii_alphabetic());
        match word.strip_prefix(" -p") {
            Some(_) => format!(" -p{BLOT}"),
            None if is_mixed || word.len() >= 28 => BLOT.to_owned(),
            None => word.to_owned(),
        }
    };
    WORD.replace_all(&without_passwords(line), masked).into_owned()
}

/// The passwords in the files of some services. A service can print one, also one that was just replaced.
#[derive(Debug, Default)]
pub struct Passwords(Vec<String>);

impl Passwords {
    pub fn of(history: &History, services: &[&Service], host: &dyn Host) -> Self {
        let mut all = BTreeSet::new();
        let paths = history.subjects().filter_map(|subject| Some((subject, subject.path()?)));
        for (subject, path) in
            paths.filter(|(_, path)| services.iter().any(|it| it.role_of(path).is_some()))
        {
            for state in history.states(subject) {
                let (privacy, text) =
                    (Privacy::of(path, &[Some(state.clone())], host), host.text(&state.content));
                all.extend(
                    privacy.secrets(&text.unwrap_or_default()).into_iter().map(str::to_owned),
                );
            }
        }
        let mut all = Vec::from_iter(all);
        all.sort_by_key(|password| std::cmp::Reverse(password.len()));
        Self(all)
    }

    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    pub fn hide(&self, text: String) -> String {
        self.0.iter().fold(text, |text, password| text.replace(password, BLOT))
    }
}

impl Privacy {
    pub(crate) fn of(path: &str, files: &[Option<State>], host: &dyn Host) -> Self {
        let name = path.rsplit('/').next().unwrap_or(path);
        let is_environment = name.ends_with(".env")
            || name.starts_with(".env")
            || ["/etc/default/", "/etc/sysconfig/", "/etc/environment"]
                .iter()
                .any(|start| path.starts_with(start));
        if is_environment || host.is_environment(path) {
            Self::Environment
        } else if is_sensitive(name) || name.contains("shadow") || name.ends_with("netrc") {
            Self::Secret
        } else if files.iter().flatten().any(|file| file.mode & 0o004 == 0) {
            Self::Private
        } else {
            Self::Public
        }
    }

    pub(crate) fn shown(self, line: &str) -> String {
        let line = line.split_whitespace().collect::<Vec<_>>().join(" ");
        let is_constant = |key: &&str| !key.contains(|c: char| c.is_lowercase());
        let hidden = |key: Option<&str>, sign: &str| {
            key.map_or_else(
                || BLOT.to_owned(),
                |key| format!("{}{sign}{BLOT}", without_random_words(key)),
            )
        };
        let key = setting(&line).map(|(key, _)| key);
        match self {
            Self::Secret => BLOT.to_owned(),
            Self::Environment => hidden(variable(&line), "="),
            _ if key == Some("Environment") => {
                let first = setting(&line).and_then(|(_, rest)| variable(rest.trim_matches('"')));
                format!("Environment={}", hidden(first, "="))
            }
            _ if variable(&line).filter(is_constant).is_some() => hidden(variable(&line), "="),
            _ if is_sensitive(&line) => hidden(key, " "),
            Self::Private if setting(&line).is_some_and(|(_, value)| is_plain(value)) => line,
            Self::Private => hidden(key, " "),
            Self::Public => without_random_words(&line),
        }
    }

    /// The values in this text that must not be in a quoted error either.
    pub(crate) fn secrets(self, text: &str) -> Vec<&str> {
        let mut all = Vec::new();
        for line in text.lines().filter_map(statement) {
            let words: Vec<&str> = line
                .split(|c: char| c.is_whitespace() || "=:;,\"'".contains(c))
                .filter(|word| !word.is_empty())
                .collect();
            let is_setting = words.len() <= 4 || self != Self::Public;
            let values = words.windows(2).filter(|pair| is_setting && is_sensitive(pair[0]));
            all.extend(values.map(|pair| pair[1]).filter(|value| !value.starts_with('/')));
            all.extend(
                setting(line)
                    .filter(|(key, _)| is_sensitive(key))
                    .map(|(_, value)| value.trim_matches(['"', '\'', ';']))
                    .filter(|value| !value.starts_with('/')),
            );
            all.extend(words.into_iter().filter(|_| self == Self::Secret));
        }
        all.retain(|value| value.len() >= SECRET_BYTES_MIN);
        all
    }
}

/// Whether each word is a number with a unit, an address, or a common keyword.
fn is_plain(value: &str) -> bool {
    const KEYWORDS: [&str; 13] = [
        "on",
        "off",
        "yes",
        "no",
        "true",
        "false",
        "none",
        "all",
        "reject",
        "trust",
        "peer",
        "md5",
        "scram-sha-256",
    ];
    let is_number = |word: &str| {
        let number = word.trim_end_matches(['k', 'm', 'g', 'b', 's', 'K', 'M', 'G', 'B']);
        number.split(['.', ':', '/']).all(|part| part.parse::<u32>().is_ok() && part.len() < 6)
    };
    value
        .trim_matches([';', '\'', '"'])
        .split(' ')
        .all(|word| KEYWORDS.contains(&word) || is_number(word))
}
