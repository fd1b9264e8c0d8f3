//! Names and IDs. They are validated when they are parsed, so the rest of the code can rely on
//! them.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use std::{fmt, str::FromStr};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    #[error(
        "\"{text}\" is not a valid name: use 1 to 63 letters, digits, \"-\", \"_\" or \".\", \
         beginning with a letter or digit"
    )]
    Name { text: String },
    #[error("\"{text}\" is not a host id: it is \"p\" and eight of the characters a-z and 2-7")]
    PeerId { text: String },
    #[error("\"{text}\" is not an incident: ids look like INC-42")]
    IncidentId { text: String },
    #[error("\"{text}\" is not a label: write KEY=VALUE, with a key of letters, digits, \"_\"")]
    Label { text: String },
}

/// Lets the command line parse a type.
macro_rules! impl_text {
    ($type:ident) => {
        impl FromStr for $type {
            type Err = NameError;
            fn from_str(text: &str) -> Result<Self, NameError> {
                Self::parse(text)
            }
        }
    };
}

/// Writes a type as text for people, and as a number of at most `$max` in the log.
macro_rules! impl_number {
    ($type:ident, $max:expr) => {
        impl_number!($type, $max, std::convert::identity, parse);
    };
    ($type:ident, $max:expr, $after_reading:path, $parse:ident) => {
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                if to.is_human_readable() { to.collect_str(self) } else { to.serialize_u64(self.0) }
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                if from.is_human_readable() {
                    let text = <String as serde::Deserialize>::deserialize(from)?;
                    return Self::$parse(&text).map_err(serde::de::Error::custom);
                }
                let number = <u64 as serde::Deserialize>::deserialize(from)?;
                if (0..=$max).contains(&number) {
                    Ok($after_reading(Self(number)))
                } else {
                    Err(serde::de::Error::custom("the number is too large"))
                }
            }
        }
    };
}
pub(super) use impl_number;

/// Ends the name of one host's result for a check that runs in several places.
const REMOTE: &str = " (remote)";

/// The longest name of a systemd unit.
const ITEM_BYTES_MAX: usize = 255;

/// A name that an operator chose for a host or a document.
///
/// A check can have several results on a host. Their names are derived from its own:
/// `disks:/var` for an item, and `site (remote)` for one of several opinions.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(String);

impl Name {
    /// Sorts before every valid name. Iterations over a range of names start here.
    pub const LEAST: Self = Self(String::new());

    /// Reads a name: 1 to 63 letters, digits, `-`, `_` or `.`, beginning with a letter or digit.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        let mut characters = text.chars();
        let first = characters.next().is_some_and(|c| c.is_ascii_alphanumeric());
        let rest = characters.all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
        if first && rest && text.len() <= 63 {
            Ok(Self(text.to_owned()))
        } else {
            Err(NameError::Name { text: text.chars().take(80).collect() })
        }
    }

    /// Also reads the names that are derived from that of a check.
    pub fn parse_derived(text: &str) -> Result<Self, NameError> {
        let derived = match text.split_once(':') {
            Some((check, item)) => Self::parse(check).ok().and_then(|check| check.with_item(item)),
            None => {
                text.strip_suffix(REMOTE).and_then(|check| Some(Self::parse(check).ok()?.remote()))
            }
        };
        derived.map_or_else(|| Self::parse(text), Ok)
    }

    /// `None` if a step could not safely get this item as an argument.
    pub fn with_item(&self, item: &str) -> Option<Self> {
        let is_valid = (1..=ITEM_BYTES_MAX).contains(&item.len())
            && !item.starts_with('-')
            && !item.contains(char::is_control);
        is_valid.then(|| Self(format!("{self}:{item}")))
    }

    pub fn item(&self) -> Option<&str> {
        self.0.split_once(':').map(|(_, item)| item)
    }

    pub fn remote(&self) -> Self {
        Self(format!("{self}{REMOTE}"))
    }

    /// Whether this names an opinion about another host, which says nothing about the own one.
    pub fn is_remote(&self) -> bool {
        self.item().is_none() && self.0.ends_with(REMOTE)
    }

    /// The name that this one is derived from, or else this one.
    pub fn base(&self) -> Self {
        Self(self.0.split([':', ' ']).next().unwrap_or_default().to_owned())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse_derived(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl_text!(Name);

/// A peer's ID. It is random, created when the peer founds or joins a mesh, and never reused.
///
/// It is written as `p` and eight characters (40 bits). It is short because gossip repeats it
/// often.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PeerId(u64);

const ID_ALPHABET: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";

impl PeerId {
    /// Creates an ID from the lower 40 bits.
    pub const fn from_random(random: u64) -> Self {
        Self(random & 0xff_ffff_ffff)
    }

    pub const fn bits(self) -> u64 {
        self.0
    }

    pub fn parse(text: &str) -> Result<Self, NameError> {
        let refusal = || NameError::PeerId { text: text.chars().take(80).collect() };
        let digits = text.strip_prefix('p').ok_or_else(refusal)?;
        if digits.len() != 8 {
            return Err(refusal());
        }
        let mut bits = 0_u64;
        for byte in digits.bytes() {
            let digit = match byte {
                b'a'..=b'z' => byte - b'a',
                b'2'..=b'7' => byte - b'2' + 26,
                _ => return Err(refusal()),
            };
            bits = bits << 5 | u64::from(digit);
        }
        Ok(Self(bits))
    }
}

impl fmt::Display for PeerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::from("p");
        for place in (0..8).rev() {
            let digit = usize::try_from(self.0 >> (5 * place) & 31).unwrap_or(0);
            text.push(char::from(ID_ALPHABET[digit]));
        }
        f.pad(&text)
    }
}

impl_text!(PeerId);
impl_number!(PeerId, (1 << 40) - 1);

/// A peer's ID in the Raft group.
///
/// It belongs to a store, not to the peer. A peer that has lost its store gets a new ID, because
/// the log of a Raft member must never go backwards.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct RaftId(pub u64);

impl fmt::Display for RaftId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "r{:x}", self.0)
    }
}

/// The number of an incident. It is written as `INC-42`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IncidentId(pub u64);

impl IncidentId {
    /// Reads an id, with or without the leading `INC-`.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        let digits =
            text.strip_prefix("INC-").or_else(|| text.strip_prefix("inc-")).unwrap_or(text);
        match digits.parse() {
            Ok(index) => Ok(Self(index)),
            Err(_not_a_number) => {
                Err(NameError::IncidentId { text: text.chars().take(80).collect() })
            }
        }
    }
}

impl fmt::Display for IncidentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("INC-{}", self.0))
    }
}

impl_text!(IncidentId);
impl_number!(IncidentId, u64::MAX);

/// Maximum number of labels of a host.
pub const LABELS_MAX: usize = 64;

/// Maximum size of a label's key, and of its value, in bytes.
pub const LABEL_BYTES_MAX: usize = 63;

/// Labels of a host, such as `role=web` and `zone=a`.
pub type Labels = std::collections::BTreeMap<String, String>;

/// Parses one `KEY=VALUE`.
///
/// # Errors
/// [`NameError::Label`] if the label is invalid. The key begins with a letter and consists of
/// letters, digits and `_`. The value has no control characters. Both have at most 63 bytes.
pub fn parse_label(text: &str) -> Result<(String, String), NameError> {
    let refusal = || NameError::Label { text: text.chars().take(80).collect() };
    let (key, value) = text.split_once('=').ok_or_else(refusal)?;
    let key_fits = key.starts_with(|c: char| c.is_ascii_alphabetic())
        && key.len() <= LABEL_BYTES_MAX
        && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let value_fits = value.len() <= LABEL_BYTES_MAX && !value.chars().any(char::is_control);
    if key_fits && value_fits { Ok((key.to_owned(), value.to_owned())) } else { Err(refusal()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn host_id_round_trips_through_text(random: u64) {
            let id = PeerId::from_random(random);
            prop_assert_eq!(PeerId::parse(&id.to_string()), Ok(id));
            prop_assert_eq!(id.to_string().len(), 9);
        }
    }

    #[test]
    fn invalid_names_ids_and_labels_are_rejected() {
        for good in ["web-1", "a", "0", "Web_1.example.org"] {
            assert!(Name::parse(good).is_ok(), "{good}");
        }
        for bad in ["", "-a", "a b", "ä", "a/b", &"x".repeat(64)] {
            assert!(Name::parse(bad).is_err(), "{bad}");
        }
        assert_eq!(IncidentId::parse("INC-42"), Ok(IncidentId(42)));
        assert_eq!(IncidentId::parse("42"), Ok(IncidentId(42)));
        assert!(IncidentId::parse("INC-").is_err());
        assert_eq!(parse_label("role=web"), Ok(("role".to_owned(), "web".to_owned())));
        assert!(parse_label("role").is_err());
        assert!(parse_label("1role=web").is_err());
    }
}
