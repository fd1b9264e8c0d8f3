//! The operator's key, which signs documents and orders (Ed25519, PKCS #8 in PEM format).
//!
//! It is created where the mesh is founded, and can be moved anywhere. Only the commands of an
//! operator read it, never the agent.

use super::{SetupError, data_dir};
use crate::{durable_file, identity::PeerKey};
use ed25519_dalek::{SigningKey, pkcs8::DecodePrivateKey};
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// Creates an operator's key in the data directory, unless there is one. Returns its public key.
///
/// # Errors
/// If the key cannot be written, or the existing one cannot be read.
pub fn create(data: &Path) -> Result<[u8; 32], SetupError> {
    let key = PeerKey::load_or_create(&data_dir::operator_key_path(data))?;
    Ok(key.public_key())
}

/// Reads an operator's key, or creates it in an existing directory.
///
/// # Errors
/// As [`load`], or if the file cannot be written.
pub fn load_or_create(path: &Path) -> Result<SigningKey, SetupError> {
    let path = &std::path::absolute(path).map_err(SetupError::file(path))?;
    if !path.exists() {
        let pem = PeerKey::generate().to_pem()?;
        durable_file::write_durably(path, pem.as_bytes(), durable_file::PRIVATE)
            .map_err(SetupError::file(path))?;
    }
    load(path)
}

/// The path of the key: the one that the operator has `given`, else the one in the data directory.
pub fn path(given: Option<PathBuf>, data: &Path) -> PathBuf {
    given.unwrap_or_else(|| data_dir::operator_key_path(data))
}

/// Reads an operator's key.
///
/// # Errors
/// [`SetupError::NoOperatorKey`] if the file is missing, [`SetupError::NotAKey`] if it is not a key
/// file, [`SetupError::Damaged`] if the key in it cannot be read.
pub fn load(path: &Path) -> Result<SigningKey, SetupError> {
    let bytes = durable_file::read_if_present(path).map_err(SetupError::file(path))?;
    let Some(bytes) = bytes.map(Zeroizing::new) else {
        return Err(SetupError::NoOperatorKey { path: path.to_owned() });
    };
    let damaged = |reason: String| SetupError::Damaged { path: path.to_owned(), reason };
    let pem = std::str::from_utf8(&bytes).unwrap_or_default();
    // A file of another type, such as a document, is not a damaged key.
    if !pem.contains("-----BEGIN ") {
        return Err(SetupError::NotAKey { path: path.to_owned() });
    }
    SigningKey::from_pkcs8_pem(pem).map_err(|error| damaged(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operator_key_is_created_once_and_can_be_loaded() {
        let folder = tempfile::tempdir().unwrap();
        let path = path(None, folder.path());
        assert!(matches!(load(&path), Err(SetupError::NoOperatorKey { .. })));
        let public = create(folder.path()).unwrap();
        assert_eq!(create(folder.path()).unwrap(), public);
        assert_eq!(load(&path).unwrap().verifying_key().to_bytes(), public);
        let pem = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, pem.replace("MC", "??")).unwrap();
        assert!(matches!(load(&path), Err(SetupError::Damaged { .. })));
        for other in [&b"[[check]]\nname = \"web\"\n"[..], b"\xff\0"] {
            std::fs::write(&path, other).unwrap();
            let refusal = load(&path).unwrap_err().to_string();
            assert!(refusal.contains("is no key file") && refusal.contains("--key"), "{refusal}");
        }
    }
}
