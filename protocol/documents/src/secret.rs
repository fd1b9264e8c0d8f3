//! Secrets of the mesh: a value that is encrypted for some hosts.
//!
//! The document names keys, and not labels, because hosts choose their own labels. So only an
//! operator's signature can add a recipient.
//!
//! From format 7, the value is encrypted once, and each recipient gets only the key to it. No other key
//! opens the signed value. So a host needs no proof for its key, and can verify an [`Abridged`] text.

use data_encoding::{BASE64, HEXLOWER};
use protocol_types::{id::Name, peer_info::PeerInfo};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

const RECIPIENTS: &str = "\n[secret.recipients]\n";
const WITHOUT_RECIPIENTS: &str = "recipients = {} # left out: ";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Secret {
    pub name: Name,
    /// Without it, each recipient has the value itself.
    pub value: Option<SharedValue>,
    /// By the name that each host had when the operator signed. Only the key counts.
    pub recipients: BTreeMap<String, SealedValue>,
}

/// The value, encrypted for one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedValue {
    pub public_key: [u8; 32],
    pub bytes: Vec<u8>,
}

impl Secret {
    pub fn sealed_for(&self, public_key: &[u8; 32]) -> Option<&SealedValue> {
        self.recipients.values().find(|sealed| sealed.public_key == *public_key)
    }

    /// Like [`Self::sealed_for`], but needs no search unless the host was renamed.
    pub fn sealed_for_host(&self, host: &PeerInfo) -> Option<&SealedValue> {
        let named = self.recipients.get(host.name.as_str());
        named
            .filter(|it| it.public_key == host.public_key)
            .or_else(|| self.sealed_for(&host.public_key))
    }

    pub fn to_toml(&self) -> String {
        let value = self
            .value
            .as_ref()
            .map(|it| format!("value = \"{}\"\n", BASE64.encode(&it.0)))
            .unwrap_or_default();
        let line = |(host, sealed): (&String, &SealedValue)| {
            let (key, bytes) = (BASE64.encode(&sealed.public_key), BASE64.encode(&sealed.bytes));
            format!("{} = \"{key}:{bytes}\"\n", toml::Value::from(host.as_str()))
        };
        let lines: String = self.recipients.iter().map(line).collect();
        format!("[[secret]]\nname = \"{}\"\n{value}{RECIPIENTS}{lines}", self.name)
    }
}

/// The text of a secret with a shared value, with a hash in the place of its recipients. Operators sign this form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Abridged {
    pub name: Name,
    pub text: String,
}

impl Abridged {
    /// `None` for any other text. No format before 7 accepts these, so older signatures stay valid.
    pub fn of(text: &str) -> Option<Self> {
        let (name, rest) = after_value(text)?;
        let recipients = rest.strip_prefix(RECIPIENTS)?;
        // No further document can hide behind the hash.
        recipients.lines().all(|line| line.starts_with('"')).then(|| {
            let head = &text[..text.len() - rest.len()];
            let hash = HEXLOWER.encode(&Sha256::digest(recipients));
            Self { name, text: format!("{head}{WITHOUT_RECIPIENTS}{hash}\n") }
        })
    }

    pub fn is_one(text: &str) -> bool {
        after_value(text).is_some_and(|(_, rest)| rest.starts_with(WITHOUT_RECIPIENTS))
    }
}

/// The name of a secret, and what follows the line with its value.
fn after_value(text: &str) -> Option<(Name, &str)> {
    let (name, rest) = text.strip_prefix("[[secret]]\nname = \"")?.split_once("\"\nvalue = \"")?;
    let (value, rest) = rest.split_once("\"\n")?;
    BASE64.decode(value.as_bytes()).ok()?;
    Some((Name::parse(name).ok()?, rest))
}

/// A value that is encrypted once for all recipients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedValue(pub Vec<u8>);

impl SharedValue {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        BASE64.decode(text.as_bytes()).ok().map(Self)
    }
}

impl SealedValue {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (key, bytes) = text.split_once(':')?;
        let public_key = BASE64.decode(key.as_bytes()).ok()?.try_into().ok()?;
        Some(Self { public_key, bytes: BASE64.decode(bytes.as_bytes()).ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Document,
        bundle::{Bundle, Source},
        parse::parse,
    };

    #[test]
    fn secret_is_read_as_it_was_written_and_needs_the_newest_format() {
        let sealed = SealedValue { public_key: [7; 32], bytes: vec![1, 2, 3] };
        let recipients = BTreeMap::from([("db-1.example.org".to_owned(), sealed)]);
        let secret = Secret { name: Name::parse("smtp").unwrap(), value: None, recipients };
        let parsed = parse(&Source { file: "s".to_owned(), text: secret.to_toml() }).unwrap();
        assert!(parsed[0].newer_key().is_some());
        assert_eq!(parsed[0].document, Document::Secret(secret));
    }

    #[test]
    fn only_the_recipients_of_a_shared_value_are_left_out_of_the_signed_text() {
        let secret = |host: &str, value: Option<u8>| {
            let sealed = SealedValue { public_key: [7; 32], bytes: vec![1, 2, 3] };
            Secret {
                name: Name::parse("smtp").unwrap(),
                value: value.map(|it| SharedValue(vec![it])),
                recipients: [(host.to_owned(), sealed)].into(),
            }
        };
        let hash = |text: &str| {
            let source = Source { file: "s".to_owned(), text: text.to_owned() };
            Bundle::new([0; 32], 1, vec![source]).files_hash()
        };
        let whole = secret("db-1", Some(4)).to_toml();
        let short = Abridged::of(&whole).unwrap().text;
        assert!(!short.contains("db-1") && Abridged::is_one(&short) && !Abridged::is_one(&whole));
        assert_eq!(hash(&whole), hash(&short));
        assert_ne!(hash(&whole), hash(&secret("db-2", Some(4)).to_toml()));
        assert_ne!(hash(&whole), hash(&secret("db-1", Some(5)).to_toml()));
        for text in [secret("db-1", None).to_toml(), whole + "[limits]\nat_once = 9\n", short] {
            assert_eq!(Abridged::of(&text), None, "{text}");
        }
    }

    #[test]
    fn clear_text_is_refused_and_not_quoted() {
        let text = "[[secret]]\nname = 'smtp'\nrecipients = { db-1 = 'hunter2' }".to_owned();
        let error = parse(&Source { file: "s".to_owned(), text }).unwrap_err().to_string();
        assert!(error.contains("hearten secret set") && !error.contains("hunter2"), "{error}");
    }
}
