//! Join tokens: the text that lets one host join the mesh.
//!
//! A token is `hearten1-` and a base32 text. The text has an id, the seed of an Ed25519 key (the
//! secret), the ID of the mesh, the version of its trust document, the addresses of some hosts and a
//! checksum.
//!
//! The joining host signs with the secret and never sends it. The ledger has only the *public* key.
//! So nothing that the mesh stores is enough to join.

use super::PeerKey;
use data_encoding::{BASE32_NOPAD, HEXLOWER};
use sha2::{Digest, Sha256};
use std::{
    fmt,
    net::{IpAddr, SocketAddr},
};
use zeroize::Zeroizing;

/// The prefix of every token. The digit is the version of the format.
const PREFIX: &str = "hearten1-";

/// 8 bytes of id, 32 of seed, 32 of the mesh's ID, 8 of the version. The addresses follow.
const FIXED_BYTES: usize = 80;

/// How many addresses [`Token::with_addresses`] keeps.
pub const ADDRESSES_MAX: usize = 3;

/// Enough for all networks of a few hosts. Each one makes the token longer.
const ALL_ADDRESSES_MAX: usize = 12;

/// The checksum detects typing and pasting errors. It does not protect against attacks.
const CHECKSUM_BYTES: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("this is not a join token: those begin with \"hearten1-\"")]
    Prefix,
    #[error("the join token was cut, mistyped or damaged: copy it again")]
    Damaged,
}

/// A join token. Its secret is wiped from memory on drop, and never printed.
#[derive(Clone)]
pub struct Token {
    id: u64,
    seed: Zeroizing<[u8; 32]>,
    mesh: [u8; 32],
    trust_version: u64,
    addresses: Vec<SocketAddr>,
}

impl Token {
    /// Creates a token from random numbers: `id` identifies it, and `seed` is its secret. `mesh` is
    /// the ID of the mesh.
    pub fn create(id: u64, seed: [u8; 32], mesh: [u8; 32], trust_version: u64) -> Self {
        Self { id, seed: Zeroizing::new(seed), mesh, trust_version, addresses: Vec::new() }
    }

    /// Adds addresses of hosts that can let the new host in, at most [`ADDRESSES_MAX`].
    #[must_use]
    pub fn with_addresses(mut self, addresses: impl IntoIterator<Item = SocketAddr>) -> Self {
        self.addresses = addresses.into_iter().take(ADDRESSES_MAX).collect();
        self
    }

    /// Like [`Self::with_addresses`], with room for several networks. Older releases read them all.
    #[must_use]
    pub fn with_all_addresses(mut self, addresses: impl IntoIterator<Item = SocketAddr>) -> Self {
        self.addresses = addresses.into_iter().take(ALL_ADDRESSES_MAX).collect();
        self
    }

    /// Parses a token. Ignores case and surrounding white space.
    ///
    /// # Errors
    /// [`TokenError`]. It never contains the text, which is a secret.
    pub fn parse(text: &str) -> Result<Self, TokenError> {
        let text = Zeroizing::new(text.trim().to_ascii_lowercase());
        let digits = text.strip_prefix(PREFIX).ok_or(TokenError::Prefix)?;
        let digits = Zeroizing::new(digits.to_ascii_uppercase());
        let bytes = BASE32_NOPAD.decode(digits.as_bytes()).map(Zeroizing::new);
        let bytes = bytes.map_err(|_not_base32| TokenError::Damaged)?;
        let (body, sum) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or(TokenError::Damaged)?;
        if *sum != checksum(body) {
            return Err(TokenError::Damaged);
        }
        Self::decode(body).ok_or(TokenError::Damaged)
    }

    fn decode(body: &[u8]) -> Option<Self> {
        let (id, rest) = body.split_first_chunk()?;
        let (seed, rest) = rest.split_first_chunk()?;
        let (mesh, rest) = rest.split_first_chunk()?;
        let (version, mut rest) = rest.split_first_chunk()?;
        let mut addresses = Vec::new();
        while let Some((kind, more)) = rest.split_first() {
            let (ip, more): (IpAddr, &[u8]) = match kind {
                4 => more.split_first_chunk::<4>().map(|(ip, more)| ((*ip).into(), more))?,
                6 => more.split_first_chunk::<16>().map(|(ip, more)| ((*ip).into(), more))?,
                _ => return None,
            };
            let (port, more) = more.split_first_chunk()?;
            addresses.push(SocketAddr::new(ip, u16::from_be_bytes(*port)));
            rest = more;
        }
        Some(Self {
            id: u64::from_be_bytes(*id),
            seed: Zeroizing::new(*seed),
            mesh: *mesh,
            trust_version: u64::from_be_bytes(*version),
            addresses,
        })
    }

    /// The token as text. Keep it secret.
    pub fn text(&self) -> Zeroizing<String> {
        let mut bytes = Zeroizing::new(Vec::with_capacity(2 * FIXED_BYTES));
        bytes.extend_from_slice(&self.id.to_be_bytes());
        bytes.extend_from_slice(self.seed.as_slice());
        bytes.extend_from_slice(&self.mesh);
        bytes.extend_from_slice(&self.trust_version.to_be_bytes());
        for address in &self.addresses {
            match address.ip() {
                IpAddr::V4(ip) => {
                    bytes.push(4);
                    bytes.extend_from_slice(&ip.octets());
                }
                IpAddr::V6(ip) => {
                    bytes.push(6);
                    bytes.extend_from_slice(&ip.octets());
                }
            }
            bytes.extend_from_slice(&address.port().to_be_bytes());
        }
        let sum = checksum(&bytes);
        bytes.extend_from_slice(&sum);
        let digits = Zeroizing::new(BASE32_NOPAD.encode(&bytes));
        Zeroizing::new(format!("{PREFIX}{}", digits.to_ascii_lowercase()))
    }

    /// The id of the token in the ledger.
    pub const fn id(&self) -> u64 {
        self.id
    }

    /// Hosts that can let the new host in.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// The ID of the mesh, which the joining host verifies.
    pub const fn mesh(&self) -> [u8; 32] {
        self.mesh
    }

    /// The version of the trust document when the token was created. The joining host accepts no
    /// older one, because its operators or voters may have been replaced since.
    pub const fn trust_version(&self) -> u64 {
        self.trust_version
    }

    /// The public key that belongs to the secret. The ledger stores it.
    pub fn verifying_key(&self) -> [u8; 32] {
        PeerKey::from_seed(&self.seed).public_key()
    }

    /// Signs a message to prove the secret without sending it. The message must be bound to one
    /// connection (see `net::JoinBinding`).
    pub fn sign(&self, message: &[u8]) -> [u8; 64] {
        PeerKey::from_seed(&self.seed).sign(message)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Token({:016x}, {})", self.id, HEXLOWER.encode(&self.mesh))
    }
}

fn checksum(body: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut hash = Sha256::new();
    hash.update(PREFIX);
    hash.update(body);
    let mut sum = [0; CHECKSUM_BYTES];
    sum.copy_from_slice(&hash.finalize()[..CHECKSUM_BYTES]);
    sum
}

/// Matches a token in a text, also one that is cut off.
pub const PATTERN: &str = protocol::document::redaction::JOIN_TOKEN;

/// Removes the tokens from a command line.
pub fn redacted(text: &str) -> String {
    let is_token = |word: &str| word.to_ascii_lowercase().contains("hearten1-");
    text.split(' ')
        .map(|word| if is_token(word) { "[redacted]" } else { word })
        .collect::<Vec<_>>()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::verify;

    fn token() -> Token {
        Token::create(0x0123_4567_89ab_cdef, [5; 32], [9; 32], 3)
    }

    #[test]
    fn token_survives_a_text_round_trip_and_can_sign() {
        let token = token();
        let text = token.text();
        assert!(text.starts_with("hearten1-"));
        let back = Token::parse(&format!("  {}\n", text.to_ascii_uppercase())).unwrap();
        assert_eq!(back.id(), token.id());
        assert_eq!((back.mesh(), back.trust_version()), ([9; 32], 3));
        let signature = back.sign(b"binding");
        assert!(verify(&token.verifying_key(), b"binding", &signature));
    }

    #[test]
    fn token_keeps_a_limited_number_of_addresses() {
        let addresses: Vec<SocketAddr> =
            ["10.0.0.1:4327", "[fd00::7]:9", "10.0.0.2:1", "10.0.0.3:1"]
                .map(|text| text.parse().unwrap())
                .to_vec();
        let text = token().with_addresses(addresses.clone()).text();
        assert_eq!(Token::parse(&text).unwrap().addresses(), &addresses[..ADDRESSES_MAX]);
    }

    #[test]
    fn token_with_a_typo_is_rejected() {
        let text = token().text();
        for place in PREFIX.len()..text.len() {
            let mut typo = text.as_bytes().to_vec();
            typo[place] = if typo[place] == b'a' { b'b' } else { b'a' };
            let typo = String::from_utf8(typo).unwrap();
            assert_eq!(Token::parse(&typo).unwrap_err(), TokenError::Damaged, "at {place}");
        }
        let cut = &text[..text.len() - 1];
        assert_eq!(Token::parse(cut).unwrap_err(), TokenError::Damaged);
        assert_eq!(Token::parse("secret").unwrap_err(), TokenError::Prefix);
        assert!(Token::parse(&format!("{PREFIX}{}", "ä".repeat(61))).is_err());
    }

    #[test]
    fn token_secret_is_hidden_in_debug_output() {
        let token = token();
        let printed = format!("{token:?}");
        assert!(!printed.contains("0505") && !printed.contains(&token.text()[40..60]));
    }
}
