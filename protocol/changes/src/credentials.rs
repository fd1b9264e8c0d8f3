//! Says whether taking a change back could bring back a password, a key, a certificate or a user.

use crate::{
    change::{Change, Host},
    edit::Revoked,
    naming::words,
    redaction::{Privacy, is_sensitive},
    statements::statement,
    values::{Guess, VALUE_BYTES_MIN, Values, is_code, is_password_key, is_plain},
    version::{Kind, State},
};
use std::collections::{BTreeMap, BTreeSet};

/// An old version of these could lock people out, or let someone in again.
pub(crate) const ACCOUNTS: [&str; 6] =
    ["/etc/passwd", "/etc/group", "/etc/shadow", "/etc/gshadow", "/etc/sub", "/etc/sudoers"];

/// A line with one of these says who may do something.
const GRANTS: [&str; 5] = ["user", "allow", "admin", "group", "member"];

/// A longer line is from a generator.
const LINE_BYTES_MAX: usize = 400;

const TYPO_BYTES_MAX: usize = 2;

/// Changed lines between the same two unchanged ones.
#[derive(Debug, Default)]
struct Hunk<'a> {
    removed: Vec<&'a str>,
    added: Vec<&'a str>,
}

impl Hunk<'_> {
    /// Whether it only takes words away. That is how people revoke something.
    fn is_loss(&self) -> bool {
        let [before, after] = [&self.removed, &self.added]
            .map(|lines| BTreeSet::from_iter(lines.iter().flat_map(|line| words(line))));
        after.is_subset(&before) && after.len() < before.len()
    }

    /// Without its first line, a block is only broken.
    fn is_of_head(&self) -> bool {
        let [line] = self.removed[..] else { return false };
        line.ends_with('{')
            || line.starts_with("<?")
            || (line.starts_with('[') && line.ends_with(']'))
    }

    /// Whether a line about users, or an entry of a list, has no successor with all its values.
    fn revokes(&self) -> bool {
        let grants = |line: &&&str| {
            let lower = line.to_lowercase();
            let is_entry = words(line).count() == 1
                && !is_plain(line)
                && !line.ends_with([':', '{'])
                && !is_plain_setting(line);
            is_entry || is_sensitive(line) || GRANTS.iter().any(|word| lower.contains(word))
        };
        let is_replaced = self.removed.len() == self.added.len() && !self.is_loss();
        !is_replaced && !self.is_of_head() && self.removed.iter().any(|line| grants(&line))
    }
}

/// A key with a number, a switch or `*`. It names no one.
fn is_plain_setting(line: &str) -> bool {
    let value = line.split_once('=').map(|(_, value)| value.trim_matches([' ', '\'', '"']));
    value.is_some_and(|it| it == "*" || (is_plain(it) && !it.contains('.')))
}

impl Change {
    pub(crate) fn is_of_secrets(&self, host: &dyn Host) -> bool {
        let path = self.subject.path().unwrap_or_default();
        // Keys have no copy, and neither have the programs of packages.
        let is_key = |file: &State| match host.text(&file.content) {
            Some(text) => text.contains("-----BEGIN "),
            None => file.kind == Kind::File && !file.content.is_empty() && file.mode & 0o111 == 0,
        };
        ACCOUNTS.iter().any(|start| path.starts_with(start))
            || self.privacy == Privacy::Secret
            || self.files.iter().flatten().any(is_key)
    }

    /// Whether its removed lines are single words, keys of SSH or `NAME:SECRET`, and so no settings.
    pub(crate) fn lists_logins(&self) -> bool {
        let is_entry = |line: &String| {
            line.starts_with("ssh-") || !line.trim_end_matches('=').contains([' ', '\t', '='])
        };
        !self.removed.is_empty() && self.removed.iter().all(is_entry)
    }

    /// For a file whose lines are all `NAME:SECRET` or keys of SSH.
    pub(crate) fn revoked_logins(&self) -> Revoked {
        let Some([before, _]) = &self.texts else { return Revoked::Nothing };
        let is_login = |line: &str| {
            let entry = line.split_once(':').filter(|(name, secret)| {
                !name.contains([' ', '\t', '=', '"']) && !secret.starts_with([' ', '/'])
            });
            entry.is_some_and(|it| !it.1.is_empty()) || line.starts_with("ssh-")
        };
        let lines = || before.lines().filter_map(statement);
        match self.removed.len() {
            0 => Revoked::Nothing,
            _ if !lines().all(is_login) => Revoked::Nothing,
            removed if removed < lines().count() => Revoked::Some,
            _ => Revoked::All,
        }
    }

    /// `is_named` says that an error has a word of the changed lines.
    pub(crate) fn may_touch_credentials(&self, is_named: bool, host: &dyn Host) -> bool {
        if self.is_of_secrets(host) || self.revoked_logins() != Revoked::Nothing {
            return true;
        }
        let Some(texts) = &self.texts else { return false };
        let hunks = self.hunks();
        let is_edit = self.before.is_some() && self.after.is_some() && !self.dangles;
        (is_edit && hunks.iter().any(|hunk| hunk.revokes() || (hunks.len() > 1 && hunk.is_loss())))
            || self
                .strongest_changed_value(texts, host)
                .is_some_and(|guess| guess > Guess::Word || !is_named)
    }

    /// Whether it removes the file, or only takes words away that may stand for someone.
    pub(crate) fn is_loss(&self) -> bool {
        let hunks = self.hunks();
        let names_no_one = self.removed.iter().all(|line| is_plain_setting(line))
            || hunks.iter().all(|it| it.is_of_head() && it.added.is_empty());
        self.after.is_none() || (!names_no_one && hunks.iter().all(Hunk::is_loss))
    }

    /// Of the values that only one version has.
    fn strongest_changed_value(
        &self,
        [before, after]: &[String; 2],
        host: &dyn Host,
    ) -> Option<Guess> {
        let path = self.subject.path().unwrap_or_default();
        let only_in = |lines: &[String], whole: &str, other: &str| {
            let mut values = Values::with_names(host.public_names());
            let kind =
                whole.lines().next().filter(|line| line.starts_with("#!")).unwrap_or_default();
            values.add_file(
                path,
                &format!("{kind}\n{}", lines.join("\n")),
                self.privacy != Privacy::Public,
            );
            // The question shows the arguments of a command.
            let is_argument =
                |value: &str| lines.iter().any(|it| it.starts_with("Exec") && it.contains(value));
            let changed = values.secret().filter(|(value, guess)| {
                !other.contains(value) && (*guess == Guess::Password || !is_argument(value))
            });
            changed.map(|(_, guess)| guess).max()
        };
        let [old, new] =
            [only_in(&self.removed, before, after), only_in(&self.added, after, before)];
        old.max(new.filter(|guess| *guess == Guess::Password || !self.is_typo()))
    }

    /// A typo in an address makes it look like a password.
    fn is_typo(&self) -> bool {
        let ([old], [new]) = (&self.removed[..], &self.added[..]) else { return false };
        let pairs = || old.bytes().zip(new.bytes());
        let start = pairs().take_while(|(a, b)| a == b).count();
        let ends = old.bytes().skip(start).rev().zip(new.bytes().skip(start).rev());
        let end = ends.take_while(|(a, b)| a == b).count();
        old.len().max(new.len()) <= start + end + TYPO_BYTES_MAX
    }

    fn hunks(&self) -> Vec<Hunk<'_>> {
        let Some([before, after]) = &self.texts else { return Vec::new() };
        let mut all = BTreeMap::<usize, Hunk<'_>>::new();
        for (place, line) in with_places(before, &self.removed) {
            all.entry(place).or_default().removed.push(line);
        }
        for (place, line) in with_places(after, &self.added) {
            all.entry(place).or_default().added.push(line);
        }
        all.into_values().collect()
    }
}

/// Whether the earlier text of a file in a release has a password that was replaced since, or a user who was removed.
///
/// A release has many hashes, and any line of a program can have a word such as `user`. So the line must still be there.
pub fn has_replaced_password(path: &str, [before, after]: [&str; 2]) -> bool {
    let is_program = is_code(path) || after.contains("</") || after.contains("import ");
    if before != after && !is_program && is_password_key(path.rsplit('/').next().unwrap_or(path)) {
        return true;
    }
    let is_list = |name: &str| {
        let stem = name.split('.').next().unwrap_or(name).to_lowercase();
        GRANTS.iter().any(|word| stem.trim_end_matches('s').ends_with(word))
    };
    let [old, new] = [before, after].map(|text| BTreeSet::from_iter(text.lines().map(str::trim)));
    old.difference(&new).filter(|line| line.len() < LINE_BYTES_MAX).any(|line| {
        let is_grant = is_list(path.rsplit('/').next().unwrap_or(path))
            || words(line).next().is_some_and(is_list);
        if !is_program && is_grant && words(line).any(|word| !after.contains(word)) {
            return true;
        }
        let mut values = Values::default();
        values.add_file(path, line, false);
        let mut gone =
            values.secret().filter(|(it, _)| it.len() >= VALUE_BYTES_MIN && !after.contains(it));
        gone.any(|(value, _)| {
            let (start, end) = line.split_once(value).unwrap_or_default();
            (is_sensitive(start) || end.starts_with('@'))
                && new.difference(&old).any(|it| it.starts_with(start))
        })
    })
}

/// The changed lines of a text, each with the number of unchanged ones before it. Braces don't count.
fn with_places<'a>(text: &'a str, changed: &[String]) -> Vec<(usize, &'a str)> {
    let has_word = |line: &&str| line.contains(char::is_alphanumeric);
    let mut changed = changed.iter().map(String::as_str).filter(has_word).peekable();
    let (mut found, mut unchanged) = (Vec::new(), 0);
    for line in text.lines().filter_map(statement).filter(has_word) {
        match changed.next_if_eq(&line) {
            Some(_) => found.push((unchanged, line)),
            None => unchanged += 1,
        }
    }
    found
}
