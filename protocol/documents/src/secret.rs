//! Secrets of the mesh: a value that is encrypted for some hosts.
//!
//! The document names keys, and not labels, because hosts choose their own labels. So only an
//! operator's signature can add a recipient.

use data_encoding::BASE64;
use protocol_types::id::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret {
    pub name: Name,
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

    pub fn to_toml(&self) -> String {
        let line = |(host, sealed): (&String, &SealedValue)| {
            let (key, bytes) = (BASE64.encode(&sealed.public_key), BASE64.encode(&sealed.bytes));
            format!("{} = \"{key}:{bytes}\"\n", toml::Value::from(host.as_str()))
        };
        let lines: String = self.recipients.iter().map(line).collect();
        format!("[[secret]]\nname = \"{}\"\n\n[secret.recipients]\n{lines}", self.name)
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
    use crate::{Document, bundle::Source, parse::parse};

    #[test]
    fn secret_is_read_as_it_was_written_and_needs_the_newest_format() {
        let sealed = SealedValue { public_key: [7; 32], bytes: vec![1, 2, 3] };
        let recipients = BTreeMap::from([("db-1.example.org".to_owned(), sealed)]);
        let secret = Secret { name: Name::parse("smtp").unwrap(), recipients };
        let parsed = parse(&Source { file: "s".to_owned(), text: secret.to_toml() }).unwrap();
        assert!(parsed[0].newer_key().is_some());
        assert_eq!(parsed[0].document, Document::Secret(secret));
    }

    #[test]
    fn clear_text_is_refused_and_not_quoted() {
        let text = "[[secret]]\nname = 'smtp'\nrecipients = { db-1 = 'hunter2' }".to_owned();
        let error = parse(&Source { file: "s".to_owned(), text }).unwrap_err().to_string();
        assert!(error.contains("hearten secret set") && !error.contains("hunter2"), "{error}");
    }
}
