//! The passwords of the services on this host, and the one way for a text to leave it.

use super::{Mask, redact::without_line_ends};
use protocol::document::redaction::{Redaction, password_places, without_passwords};
use protocol_changes::{Passwords, ServerAddresses, places_of_parts};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    fmt,
    ops::Deref,
    sync::{Arc, PoisonError, RwLock},
};

use zeroize::Zeroizing;

const START_BYTES: usize = 4;

/// A longer value is a key or a certificate, which is encoded already.
const ENCODED_BYTES_MAX: usize = 128;

/// A text that may enter a message, a report, the log or evidence. Each has passed [`Mask::redact`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Redacted(String);

impl Deref for Redacted {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl From<Redacted> for String {
    fn from(text: Redacted) -> Self {
        text.0
    }
}

pub(super) struct ServicePasswords {
    values: Passwords,
    /// Base64 and the other forms of those that are known to be passwords, by their first bytes. A host can have
    /// thousands, and each run of a check is redacted.
    encoded: HashMap<[u8; START_BYTES], Vec<Zeroizing<Vec<u8>>>>,
}

impl ServicePasswords {
    fn of(values: Passwords) -> Arc<Self> {
        let mut encoded: HashMap<_, Vec<_>> = HashMap::new();
        for form in Mask::of(values.values().filter(|value| value.len() <= ENCODED_BYTES_MAX)).forms
        {
            if let Some(start) = form.first_chunk() {
                encoded.entry(*start).or_default().push(form);
            }
        }
        Arc::new(Self { values, encoded })
    }

    /// The encoded forms that may be in this text.
    fn encoded_in(&self, text: &[u8]) -> Mask {
        let flat = without_line_ends(text);
        let known = flat.windows(START_BYTES).filter_map(|start| self.encoded.get_key_value(start));
        let mut forms = Vec::from_iter(BTreeMap::from_iter(known).into_values().flatten().cloned());
        forms.sort_by_key(|form| Reverse(form.len()));
        Mask { forms, ..Mask::default() }
    }
}

impl fmt::Debug for ServicePasswords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServicePasswords").finish_non_exhaustive()
    }
}

/// The passwords of all recorded services. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct KnownPasswords(Arc<RwLock<Option<Arc<ServicePasswords>>>>);

impl KnownPasswords {
    pub fn replace(&self, all: &Passwords) {
        let new = ServicePasswords::of(all.without_words());
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Some(new);
    }

    pub(super) fn add_to(&self, mut mask: Mask) -> Mask {
        mask.passwords.extend(self.0.read().unwrap_or_else(PoisonError::into_inner).clone());
        mask
    }
}

impl Mask {
    /// For a text from the logs of the services that have these passwords.
    #[must_use]
    pub fn with_passwords(mut self, passwords: Passwords) -> Self {
        self.passwords.insert(0, ServicePasswords::of(passwords));
        self
    }

    /// Adds the patterns that an operator has written.
    #[must_use]
    pub fn with_patterns(self, patterns: Redaction) -> Self {
        Self { patterns: Some(patterns), ..self }
    }

    /// Hides the secrets of Hearten, the passwords of services, the operator's patterns, and what looks like a password.
    pub fn redact(&self, text: &str) -> Redacted {
        if text.is_empty() {
            return Redacted::default();
        }
        let mut text = self.apply(text.to_owned());
        for passwords in &self.passwords {
            text = passwords.values.hide(text);
            text = passwords.encoded_in(text.as_bytes()).apply(text);
        }
        let text = self.patterns.as_ref().map(|patterns| patterns.apply(&text)).unwrap_or(text);
        Redacted(without_passwords(&text))
    }

    /// Also hides the visitors of a service, and the quoted texts of its code.
    pub fn redact_log(&self, log: &str) -> Redacted {
        let refusal = self.passwords.iter().find_map(|it| it.values.instead_of_log());
        if let Some(words) = refusal.filter(|_| !log.is_empty()) {
            return Redacted(words);
        }
        let mut servers = ServerAddresses::default();
        self.passwords.iter().for_each(|it| servers.merge(&it.values.servers));
        Redacted(servers.hide_visitors(&self.redact(log)))
    }

    /// Like [`Self::redact`] for a file, whose offsets stay valid. Returns whether it has hidden anything.
    pub fn redact_file(&self, bytes: &mut [u8]) -> Result<bool, String> {
        let mut has_hidden = self.overwrite(bytes)?;
        for passwords in &self.passwords {
            has_hidden |= passwords.encoded_in(bytes).overwrite(bytes)?;
            has_hidden |= Self::of_plain(passwords.values.long_values()).overwrite(bytes)?;
            for place in places_of_parts(&passwords.values, bytes) {
                has_hidden = true;
                bytes[place].fill(b'*');
            }
        }
        has_hidden |= self.patterns.as_ref().is_some_and(|patterns| patterns.overwrite(bytes));
        let places =
            Vec::from_iter(std::str::from_utf8(bytes).into_iter().flat_map(password_places));
        has_hidden |= !places.is_empty();
        places.into_iter().for_each(|place| bytes[place].fill(b'*'));
        Ok(has_hidden)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn form_reveals_a_password_that_no_file_has() {
        for line in [
            "DB_PASSWORD=fig-tree",
            "password: fig-tree",
            r#"{"api_key": "fig tree"}"#,
            "'password' => 'fig-tree',",
            "mysql --password fig-tree",
            "Server=db;Pwd=fig-tree",
            "ALTER ROLE a PASSWORD 'fig-tree'",
            "CREATE USER a IDENTIFIED BY 'fig-tree'",
            "Authorization: Basic fig-tree",
            "smtp://a:fig/tree@mail",
        ] {
            let shown = Mask::default().redact(line);
            assert!(!shown.contains("fig") && !shown.contains("tree"), "{shown:?}");
            let mut bytes = line.as_bytes().to_vec();
            assert_eq!(Mask::default().redact_file(&mut bytes), Ok(true), "{line}");
        }
        for line in [
            "(using password: YES)",
            "password authentication failed",
            "PWD=/srv/shop",
            "http://db:80/a@b",
        ] {
            assert_eq!(&*Mask::default().redact(line), line);
        }
    }
}
