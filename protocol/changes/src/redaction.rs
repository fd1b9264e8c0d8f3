//! Decides how much of a changed line people see. Messages leave the mesh, and no one has reviewed them.

use crate::{
    change::Host,
    literals::{is_harmless, without_literals},
    values::{is_password_key, is_plain},
    version::State,
};
use protocol_documents::redaction::{BLOT, without_passwords};
use regex::{Captures, Regex};
use std::sync::LazyLock;

const SENSITIVE: [&str; 13] = [
    "pass", "pwd", "secret", "token", "key", "auth", "cred", "salt", "private", "dsn", "cookie",
    "bearer", "psk",
];

/// These only forward a request.
const HARMLESS: [&str; 6] =
    ["proxy_pass", "fastcgi_pass", "uwsgi_pass", "scgi_pass", "grpc_pass", "proxypass"];

/// The stricter ones come last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Privacy {
    /// Every user can read the file. Lines are shown, except for quoted texts and what looks like a secret.
    Public,
    /// Only the first word of a line is shown, and its numbers.
    Private,
    /// Only keys are shown.
    Environment,
    /// That of a container. Each kind of line has its own rule.
    Definition,
    /// Its name says that it has secrets.
    Secret,
}

pub(crate) fn is_sensitive(text: &str) -> bool {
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
        } else if is_password_key(name) || name.contains("shadow") || name.ends_with("netrc") {
            Self::Secret
        } else if files.iter().flatten().any(is_closed) || host.is_in_closed_folder(path) {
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
        let open = without_literals(&line);
        let key = setting(&open).map(|(key, _)| key);
        let has_harmless_value = self == Self::Public
            && !is_sensitive(&line)
            && line.split_once('=').is_some_and(|(key, value)| {
                is_harmless(key, value.trim_matches([' ', ';', '"', '\'']))
            });
        match self {
            Self::Secret => BLOT.to_owned(),
            Self::Definition => of_definition(&line),
            Self::Environment => hidden(variable(&line), "="),
            _ if key == Some("Environment") => {
                let first = setting(&line).and_then(|(_, rest)| variable(rest.trim_matches('"')));
                format!("Environment={}", hidden(first, "="))
            }
            _ if variable(&line).filter(is_constant).is_some() && !has_harmless_value => {
                hidden(variable(&line), "=")
            }
            _ if is_sensitive(&line) => hidden(key, " "),
            Self::Private if setting(&line).is_some_and(|(_, value)| is_plain(value)) => open,
            Self::Private => hidden(key, " "),
            Self::Public => without_random_words(&open),
        }
    }
}

/// An ACL can keep out single users.
fn is_closed(file: &State) -> bool {
    let has_acl =
        file.attributes.as_ref().is_some_and(|all| all.contains_key("system.posix_acl_access"));
    file.mode & 0o004 == 0 || has_acl
}

/// Variables and commands often have passwords that look like none.
fn of_definition(line: &str) -> String {
    let (name, value) = line.split_once('=').unwrap_or((line, ""));
    let is_hidden = match name.split(' ').next() {
        Some("variable") => true,
        Some("option") => !is_plain(value) || is_sensitive(name),
        Some("label") => is_sensitive(line),
        Some(_) | None => false,
    };
    if is_hidden { format!("{name}={BLOT}") } else { without_random_words(line) }
}
