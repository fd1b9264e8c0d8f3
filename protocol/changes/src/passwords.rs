//! The passwords that some services may have. A service can print one, also one that was just replaced.

use crate::{
    change::Host,
    history::History,
    password_parts::PasswordParts,
    redaction::Privacy,
    service::Service,
    values::{Guess, RARE_FROM_BYTES, VALUE_BYTES_MIN, Values, is_code, is_short_word},
    visitors::ServerAddresses,
};
use protocol_documents::redaction::BLOT;
use protocol_story::Cause;
use std::{cmp::Reverse, collections::BTreeSet, ops::Range};

/// A site has hundreds of scripts. Of a larger one, only some lines are searched.
const SETTINGS_BYTES_MAX: usize = 6 << 10;
const WORD_BYTES_MIN: usize = 6;

/// Our sentences about changes have these words. Shorter ones count as usual anyway.
const OUR_WORDS: [&str; 15] = [
    "attribute",
    "connections",
    "container",
    "database",
    "dependencies",
    "descriptors",
    "firewall",
    "installer",
    "migrations",
    "packages",
    "password",
    "recorded",
    "settings",
    "variable",
    "versions",
];

/// The environment, arguments and closed files of a service. It is never stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Given {
    /// Each as `KEY=VALUE`.
    pub variables: BTreeSet<String>,
    pub commands: BTreeSet<Vec<String>>,
    /// The path and the text of each closed file.
    pub files: BTreeSet<(String, String)>,
    /// The closed texts that are too large for that.
    pub large_files: BTreeSet<String>,
    /// Its own name, and others that are no secret.
    pub names: BTreeSet<String>,
}

#[derive(Debug, Default)]
pub struct Passwords {
    /// The longest come first.
    all: Vec<(String, Guess)>,
    parts: PasswordParts,
    /// The names of sites and programs that consist of several words. One of those may be a hidden value.
    names: Vec<String>,
    /// A closed file whose passwords are not known.
    unsearched: Option<String>,
    /// From the same settings.
    pub servers: ServerAddresses,
}

impl Passwords {
    pub fn of(history: &History, services: &[&Service], host: &dyn Host) -> Self {
        Self::with_given(history, services, &[], host)
    }

    pub fn with_given(
        history: &History,
        services: &[&Service],
        given: &[&Given],
        host: &dyn Host,
    ) -> Self {
        let mut values = Values::with_names(host.public_names());
        let connections = services.iter().flat_map(|service| &service.connections);
        let mut servers =
            ServerAddresses::of(connections.map(|it| it.ip().to_canonical()).collect());
        values.names.iter().for_each(|name| servers.add_from(name));
        let paths = history.subjects().filter_map(|subject| Some((subject, subject.path()?)));
        let paths = Vec::from_iter(
            paths.filter(|(_, path)| services.iter().any(|it| it.role_of(path).is_some())),
        );
        paths.iter().for_each(|(_, path)| values.add_path(path));
        let mut unsearched =
            BTreeSet::from_iter(given.iter().flat_map(|it| &it.large_files).map(String::as_str));
        for (subject, path) in paths {
            let is_page = services.iter().any(|it| it.served_root(path).is_some());
            for state in history.states(subject).filter(|it| it.kind == crate::Kind::File) {
                if let Some(text) = host.text(&state.content) {
                    let privacy = Privacy::of(path, &[Some(state.clone())], host);
                    let is_long_script =
                        is_page && is_code(path) && text.len() > SETTINGS_BYTES_MAX;
                    if !is_long_script && history.current(subject) == Some(state) {
                        unsearched.remove(path);
                    }
                    let text = if is_long_script { lines_with_passwords(&text) } else { text };
                    values.add_file(path, &text, privacy != Privacy::Public);
                    if services.iter().all(|service| !service.written.contains(path)) {
                        servers.add_from(&text);
                    }
                }
            }
        }
        for Given { variables, commands, files, names, large_files: _ } in given {
            values.names.extend(names.iter().cloned());
            variables.iter().chain(commands.iter().flatten()).for_each(|it| servers.add_from(it));
            variables.iter().for_each(|variable| values.add_variable(variable));
            for words in commands {
                values.add_command(&Vec::from_iter(words.iter().map(String::as_str)));
            }
            files.iter().for_each(|(path, text)| values.add_file(path, text, true));
        }
        // Sentences and names have such a password too.
        let is_usual = |value: &str| {
            is_short_word(value) || OUR_WORDS.contains(&value) || values.names.contains(value)
        };
        let secret = values.secret().filter(|(value, _)| value.len() >= VALUE_BYTES_MIN);
        let mut all = Vec::from_iter(secret.map(|(value, guess)| {
            (value.to_owned(), if is_usual(value) { Guess::Word } else { guess })
        }));
        // A shell or a parser quotes one word of a phrase.
        let phrases = all.iter().filter(|(_, guess)| *guess == Guess::Password);
        let words = phrases.flat_map(|(it, _)| {
            it.split(|c: char| !c.is_alphanumeric()).filter(move |word| word != it)
        });
        let words = BTreeSet::from_iter(
            words.filter(|it| it.len() >= WORD_BYTES_MIN && !is_usual(it)).map(str::to_owned),
        );
        all.extend(words.into_iter().map(|word| (word, Guess::Word)));
        all.sort_by_key(|(value, _)| Reverse(value.len()));
        servers.add_names(values.names.iter());
        let names = BTreeSet::from_iter(given.iter().flat_map(|it| &it.names));
        // A password can contain a name.
        let is_in_password = |name: &str| {
            all.iter().any(|(value, guess)| *guess == Guess::Password && value.contains(name))
        };
        let names = names.into_iter().filter(|it| it.contains(['.', '-']) && !is_in_password(it));
        let (names, unsearched) =
            (names.cloned().collect(), unsearched.first().map(|it| (*it).to_owned()));
        Self { parts: PasswordParts::of(&all), all, names, unsearched, servers }
    }

    /// For texts that are not from the logs of these services. Usual words would be hidden in all of them.
    #[must_use]
    pub fn without_words(&self) -> Self {
        let all = self.all.iter().filter(|(_, guess)| *guess != Guess::Word).cloned().collect();
        let (parts, names, servers) =
            (self.parts.clone(), self.names.clone(), self.servers.clone());
        Self { all, parts, names, unsearched: None, servers }
    }

    /// The words that replace a quote from a log, if it may have a password that is not known.
    pub fn instead_of_log(&self) -> Option<String> {
        Some(Cause::Unquoted(self.unsearched.clone()?).to_string())
    }

    /// The file that keeps its logs from being quoted.
    pub(crate) fn unsearched(&self) -> Option<&str> {
        self.unsearched.as_deref()
    }

    /// The values whose key or form shows that they are passwords.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.all
            .iter()
            .filter(|(_, guess)| *guess == Guess::Password)
            .map(|(value, _)| value.as_str())
    }

    /// The values that are long enough to be no part of another word.
    pub fn long_values(&self) -> impl Iterator<Item = &str> {
        self.all
            .iter()
            .map(|(value, _)| value.as_str())
            .filter(|value| value.len() >= RARE_FROM_BYTES)
    }

    pub fn hide(&self, text: String) -> String {
        // Most texts of a check are empty, and a host can have hundreds of names.
        if text.is_empty() {
            return text;
        }
        let is_in_value = |name: &str| {
            self.all
                .iter()
                .any(|(it, _)| it.len() > name.len() && it.contains(name) && text.contains(it))
        };
        let names = self.names.iter().filter(|it| text.contains(*it) && !is_in_value(it));
        let mut places = Vec::from_iter(names.flat_map(|name| places_of_word(&text, name)));
        places.sort_unstable_by_key(|it| (it.start, Reverse(it.end)));
        let (mut shown, mut from) = (String::new(), 0);
        for place in places {
            if place.start >= from {
                shown += &self.hide_values(text[from..place.start].to_owned());
                from = place.end;
                shown += &text[place];
            }
        }
        shown + &self.hide_values(text[from..].to_owned())
    }

    fn hide_values(&self, text: String) -> String {
        let (words, others): (Vec<_>, Vec<_>) = self.all.iter().partition(|it| it.1 == Guess::Word);
        let text = Self::hide_whole(&others, text);
        let (mut shown, mut from) = (String::with_capacity(text.len()), 0);
        for place in self.parts.places_in(text.as_bytes()) {
            shown.extend([&text[from..text.floor_char_boundary(place.start).max(from)], BLOT]);
            from = text.ceil_char_boundary(place.end);
        }
        Self::hide_whole(&words, shown + &text[from..])
    }

    fn hide_whole(values: &[&(String, Guess)], text: String) -> String {
        values.iter().fold(text, |text, (value, guess)| {
            let text = if !text.contains(value) {
                text
            } else if *guess == Guess::Password
                || (*guess, value.len()) >= (Guess::Possible, RARE_FROM_BYTES)
            {
                text.replace(value, BLOT)
            } else {
                without_word(&text, value)
            };
            if *guess == Guess::Word { text } else { without_beginning(text, value) }
        })
    }
}

/// Where a file has long parts of these passwords.
pub fn places_of_parts(passwords: &Passwords, bytes: &[u8]) -> Vec<Range<usize>> {
    passwords.parts.places_in(bytes)
}

fn lines_with_passwords(script: &str) -> String {
    let has_one =
        |line: &&str| ["pass", "PASS", "secret", "SECRET"].iter().any(|it| line.contains(it));
    let assigns = |line: &&str| {
        line.len() < 200 && line.trim_end_matches([';', ',', ')', ' ']).ends_with(['"', '\''])
    };
    Vec::from_iter(script.lines().filter(assigns).filter(has_one)).join("\n")
}

fn places_of_word(text: &str, word: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices(word).map(|(at, found)| at..at + found.len()).filter(|place| {
        !text[..place.start].ends_with(char::is_alphanumeric)
            && !text[place.end..].starts_with(char::is_alphanumeric)
    })
}

fn without_word(text: &str, word: &str) -> String {
    let (mut kept, mut from) = (String::with_capacity(text.len()), 0);
    for place in places_of_word(text, word) {
        kept.extend([&text[from..place.start], BLOT]);
        from = place.end;
    }
    kept + &text[from..]
}

/// A quote can be cut in the middle of a value.
fn without_beginning(text: String, value: &str) -> String {
    if !text.contains('…') {
        return text;
    }
    let ends = (VALUE_BYTES_MIN..value.len()).rev().filter(|end| value.is_char_boundary(*end));
    let parts = text.split_inclusive('…').map(|part| {
        let before = part.strip_suffix('…').unwrap_or_default();
        let rest = ends.clone().find_map(|end| before.strip_suffix(&value[..end]));
        rest.map_or_else(|| part.to_owned(), |rest| format!("{rest}{BLOT}…"))
    });
    parts.collect()
}
