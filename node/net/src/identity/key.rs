//! Ed25519 keys: a host's key pair, and conversions for TLS.
//!
//! No other algorithm is supported. A public key has one fixed encoding of 44 bytes, so the bytes
//! of a stranger need no complex parser.

use super::IdentityError;
use ed25519_dalek::{
    Signature, Signer, SigningKey, VerifyingKey,
    pkcs8::{DecodePrivateKey, EncodePrivateKey, KeypairBytes, spki::der::pem::LineEnding},
};
use node_disk::durable_file;
use protocol::types::id::PeerId;
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use sha2::{Digest, Sha256};
use std::{fmt, path::Path, sync::Arc};
use zeroize::Zeroizing;

/// The bytes before the 32 bytes of an Ed25519 public key in DER (RFC 8410, section 4).
const SPKI_PREFIX: [u8; 12] = [0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0];

/// Derives the id of a host from its public key. So a host that repeats its join request, because
/// the first answer was lost, has the same id.
pub fn peer_id(public_key: &[u8; 32]) -> PeerId {
    let hash = Sha256::new().chain_update(b"hearten peer\0").chain_update(public_key).finalize();
    let bits = hash.iter().take(8).fold(0_u64, |bits, byte| bits << 8 | u64::from(*byte));
    PeerId::from_random(bits)
}

/// Encodes an Ed25519 public key as `SubjectPublicKeyInfo` in DER.
pub fn spki(public_key: &[u8; 32]) -> Vec<u8> {
    let mut der = SPKI_PREFIX.to_vec();
    der.extend_from_slice(public_key);
    der
}

/// Decodes an Ed25519 public key from its `SubjectPublicKeyInfo`.
///
/// # Errors
/// [`IdentityError::PublicKey`] for another algorithm or encoding, or an unsafe key.
pub fn public_key_from_spki(der: &[u8]) -> Result<[u8; 32], IdentityError> {
    let refusal = |reason: &str| IdentityError::PublicKey { reason: reason.to_owned() };
    let bytes = der.strip_prefix(&SPKI_PREFIX).ok_or_else(|| refusal("another algorithm"))?;
    let Ok(public_key) = <[u8; 32]>::try_from(bytes) else {
        return Err(refusal("it is not 32 bytes long"));
    };
    sound(&public_key)?;
    Ok(public_key)
}

/// Checks that a public key is a point on the curve, and not one of the few of small order. Anyone
/// can forge signatures for those.
pub fn sound(public_key: &[u8; 32]) -> Result<(), IdentityError> {
    match VerifyingKey::from_bytes(public_key) {
        Ok(key) if !key.is_weak() => Ok(()),
        Ok(_weak) => Err(IdentityError::PublicKey { reason: "a point of small order".to_owned() }),
        Err(error) => Err(IdentityError::PublicKey { reason: error.to_string() }),
    }
}

/// Whether `signature` over `message` was made with the private key of `public_key`.
pub fn verify(public_key: &[u8; 32], message: &[u8], signature: &[u8; 64]) -> bool {
    VerifyingKey::from_bytes(public_key)
        .is_ok_and(|key| key.verify_strict(message, &Signature::from_bytes(signature)).is_ok())
}

/// Encrypts a value for the owner of a public key, as a sealed box of libsodium.
pub fn seal(public_key: &[u8; 32], value: &[u8]) -> Result<Vec<u8>, IdentityError> {
    let crypto = |error: &dyn fmt::Display| IdentityError::Crypto { reason: error.to_string() };
    sound(public_key)?;
    let key = VerifyingKey::from_bytes(public_key).map_err(|error| crypto(&error))?;
    let key = crypto_box::PublicKey::from_bytes(key.to_montgomery().to_bytes());
    key.seal(&mut crypto_box::aead::OsRng, value).map_err(|error| crypto(&error))
}

/// Encrypts a value for a new key. Returns the result, and that key, which each recipient gets through [`seal`].
pub fn seal_shared(value: &[u8]) -> Result<(Vec<u8>, Zeroizing<[u8; 32]>), IdentityError> {
    let seed = Zeroizing::new(rand::random());
    Ok((seal(&PeerKey::from_seed(&seed).public_key(), value)?, seed))
}

/// An Ed25519 key pair. The private key is wiped from memory on drop, and never printed.
#[derive(Clone)]
pub struct PeerKey(SigningKey);

impl PeerKey {
    pub fn generate() -> Self {
        Self::from_seed(&Zeroizing::new(rand::random()))
    }

    pub fn from_seed(seed: &[u8; 32]) -> Self {
        Self(SigningKey::from_bytes(seed))
    }

    /// Reads a private key in PEM format (PKCS #8).
    pub fn from_pem(pem: &str) -> Result<Self, IdentityError> {
        match SigningKey::from_pkcs8_pem(pem) {
            Ok(key) => Ok(Self(key)),
            Err(error) => Err(IdentityError::damaged("the private key", error)),
        }
    }

    /// The private key in PEM format (PKCS #8). Keep it secret.
    pub fn to_pem(&self) -> Result<Zeroizing<String>, IdentityError> {
        self.bytes()
            .to_pkcs8_pem(LineEnding::LF)
            .map_err(|error| IdentityError::Crypto { reason: error.to_string() })
    }

    /// Reads the key from a file, or creates the key and the file. So a host that repeats its join
    /// request uses the same key.
    ///
    /// # Errors
    /// [`IdentityError::File`] or [`IdentityError::Damaged`] with the path.
    pub fn load_or_create(path: &Path) -> Result<Self, IdentityError> {
        if let Some(key) = Self::load(path)? {
            return Ok(key);
        }
        let key = Self::generate();
        key.store(path)?;
        Ok(key)
    }

    /// Reads the key from a file. Returns `None` if the file does not exist.
    pub fn load(path: &Path) -> Result<Option<Self>, IdentityError> {
        let file_error = |source| IdentityError::File { path: path.to_owned(), source };
        let Some(bytes) = durable_file::read_if_present(path).map_err(file_error)? else {
            return Ok(None);
        };
        let bytes = Zeroizing::new(bytes);
        let damaged = |reason: String| IdentityError::damaged(path.display().to_string(), reason);
        let text = std::str::from_utf8(&bytes).map_err(|error| damaged(error.to_string()))?;
        Self::from_pem(text).map(Some).map_err(|error| damaged(error.to_string()))
    }

    /// Writes the key to a file that only its owner can read, in a directory that only its owner
    /// can enter.
    pub fn store(&self, path: &Path) -> Result<(), IdentityError> {
        let file_error = |source| IdentityError::File { path: path.to_owned(), source };
        if let Some(folder) = path.parent() {
            durable_file::create_private_dir(folder).map_err(file_error)?;
        }
        // This form includes the public key, which serves as a checksum.
        let pem = self.0.to_pkcs8_pem(LineEnding::LF);
        let pem = pem.map_err(|error| IdentityError::Crypto { reason: error.to_string() })?;
        durable_file::write_durably(path, pem.as_bytes(), durable_file::PRIVATE).map_err(file_error)
    }

    pub fn public_key(&self) -> [u8; 32] {
        self.0.verifying_key().to_bytes()
    }

    /// The id of the host with this key.
    pub fn peer(&self) -> PeerId {
        peer_id(&self.public_key())
    }

    /// Signs a message. The message must name its purpose, so that the signature cannot be used for
    /// another one.
    pub fn sign(&self, message: &[u8]) -> [u8; 64] {
        self.0.sign(message).to_bytes()
    }

    /// Decrypts a result of [`seal`]. Returns `None` if it is damaged, or for another key.
    pub fn unseal(&self, sealed: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let key = crypto_box::SecretKey::from_bytes(self.0.to_scalar_bytes());
        key.unseal(sealed).ok().map(Zeroizing::new)
    }

    /// Decrypts a result of [`seal_shared`], with its key as it was sealed for this host.
    pub fn unseal_shared(&self, own: &[u8], shared: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        Self::from_seed(self.unseal(own)?.as_slice().try_into().ok()?).unseal(shared)
    }

    /// Derives a secret of 32 bytes for the purpose that `label` names. It does not reveal the key.
    pub fn derive(&self, label: &str) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(b"hearten derived secret\0");
        // Both parts before the label have a fixed length, so different labels never give the same
        // input.
        hash.update(self.0.as_bytes());
        hash.update(label.as_bytes());
        hash.finalize().into()
    }

    /// The key for TLS, without a certificate (RFC 7250).
    pub fn for_tls(&self) -> Result<Arc<CertifiedKey>, IdentityError> {
        let der = self.to_der()?;
        let key = PrivatePkcs8KeyDer::from(der.as_slice());
        let public_key = CertificateDer::from(spki(&self.public_key()));
        match rustls::crypto::ring::sign::any_eddsa_type(&key) {
            Ok(signer) => Ok(Arc::new(CertifiedKey::new(vec![public_key], signer))),
            Err(error) => Err(IdentityError::Crypto { reason: error.to_string() }),
        }
    }

    fn to_der(&self) -> Result<Zeroizing<Vec<u8>>, IdentityError> {
        match self.bytes().to_pkcs8_der() {
            Ok(document) => Ok(Zeroizing::new(document.as_bytes().to_vec())),
            Err(error) => Err(IdentityError::Crypto { reason: error.to_string() }),
        }
    }

    /// Leaves out the public key. Every library reads this format (RFC 8410, section 7), but not
    /// every one reads the other.
    fn bytes(&self) -> KeypairBytes {
        KeypairBytes { secret_key: self.0.to_bytes(), public_key: None }
    }
}

impl fmt::Debug for PeerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PeerKey({})", data_encoding::HEXLOWER.encode(&self.public_key()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn key_survives_a_pem_round_trip_and_is_hidden_in_debug_output() {
        let key = PeerKey::from_seed(&[7; 32]);
        let back = PeerKey::from_pem(&key.to_pem().unwrap()).unwrap();
        assert_eq!(back.public_key(), key.public_key());
        let signature = key.sign(b"message");
        assert!(verify(&key.public_key(), b"message", &signature));
        assert!(!verify(&key.public_key(), b"another", &signature));
        assert!(!verify(&PeerKey::generate().public_key(), b"message", &signature));
        assert!(!format!("{key:?}").contains("0707"));
        assert_ne!(key.derive("a"), key.derive("b"));
        assert_eq!(key.derive("a"), back.derive("a"));
    }

    #[test]
    fn malformed_or_weak_public_key_is_rejected() {
        let key = PeerKey::generate().public_key();
        assert_eq!(public_key_from_spki(&spki(&key)).unwrap(), key);
        let mut longer = spki(&key);
        longer.push(0);
        assert!(public_key_from_spki(&longer).is_err());
        let mut another_algorithm = spki(&key);
        another_algorithm[8] = 0x6e;
        assert!(public_key_from_spki(&another_algorithm).is_err());
        // The neutral element of the curve: every signature of a certain form is valid for it.
        let mut weak = [0_u8; 32];
        weak[0] = 1;
        assert!(public_key_from_spki(&spki(&weak)).is_err());
        assert!(public_key_from_spki(&[]).is_err());
    }

    #[test]
    fn key_file_is_private_and_a_damaged_one_is_named_in_the_error() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("host.key");
        let key = PeerKey::load_or_create(&path).unwrap();
        assert_eq!(PeerKey::load_or_create(&path).unwrap().public_key(), key.public_key());
        assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        std::fs::write(&path, "garbage").unwrap();
        let error = PeerKey::load_or_create(&path).unwrap_err().to_string();
        assert!(error.contains("host.key"), "{error}");
    }

    #[test]
    fn shared_value_opens_only_with_its_own_key() {
        let (host, other) = (PeerKey::generate(), PeerKey::generate());
        let [(shared, key), (_, forged)] = [b"real", b"fake"].map(|it| seal_shared(it).unwrap());
        let [own, forged] = [key, forged].map(|key| seal(&host.public_key(), &*key).unwrap());
        assert_eq!(host.unseal_shared(&own, &shared).unwrap().as_slice(), b"real");
        assert!(other.unseal_shared(&own, &shared).is_none());
        assert!(host.unseal_shared(&forged, &shared).is_none());
    }

    #[test]
    fn sealed_value_opens_only_with_its_key() {
        let (key, other) = (PeerKey::generate(), PeerKey::generate());
        let mut sealed = seal(&key.public_key(), b"hunter2").unwrap();
        assert_eq!(key.unseal(&sealed).unwrap().as_slice(), b"hunter2");
        assert!(other.unseal(&sealed).is_none());
        sealed[40] ^= 1;
        assert!(key.unseal(&sealed).is_none());
        assert!(seal(&[0; 32], b"hunter2").is_err(), "everyone knows the secret of a weak key");
    }
}
