//! The names under which hosts know each other's changes.

use crate::codec;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::{collections::BTreeMap, fmt};

const WORD_BYTES_MAX: usize = 80;

/// The digest of a difference. Hosts agree on it, even if the rest of their files differs.
///
/// It is longer than the digest of one host's undo, so an approval can't mean both.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EditId([u8; 6]);

impl EditId {
    pub fn of(difference: &impl Serialize) -> Self {
        let hash = Sha256::digest(codec::encode(difference));
        Self(std::array::from_fn(|place| hash[place]))
    }

    pub fn parse(text: &str) -> Option<Self> {
        data_encoding::HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok().map(Self)
    }
}

impl fmt::Display for EditId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}

/// A version for each name of a package.
pub type Packages = BTreeMap<String, String>;

/// Whether both are plain words. They come from another host, and end up in the settings of apt.
pub fn is_plain_package(name: &str, version: &str) -> bool {
    let is_word = |word: &str, signs: &str| {
        word.len() <= WORD_BYTES_MAX
            && word.starts_with(|c: char| c.is_ascii_alphanumeric())
            && word.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
    };
    is_word(name, "+-._") && is_word(version, "+-._:~^")
}
