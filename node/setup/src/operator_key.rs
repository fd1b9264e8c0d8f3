//! The key with which an operator signs. Only commands read it, never the agent.
//!
//! It is an Ed25519 key in the format of OpenSSH, so `ssh-keygen` can change its passphrase, and
//! `ssh-agent` can hold it. Unencrypted PKCS #8 files work too.

use crate::{SetupError, data_dir};
use ed25519_dalek::{SigningKey, pkcs8::DecodePrivateKey};
use node_disk::durable_file;
use node_net::accounts::User;
use node_net::identity::ssh_agent;
use protocol::document::signatures::{OperatorSignature, sign_bytes};
use ssh_key::{LineEnding, PrivateKey, PublicKey, private::Ed25519Keypair};
use std::{
    io::IsTerminal,
    path::{Path, PathBuf},
    sync::OnceLock,
};
use zeroize::Zeroizing;

#[derive(Debug, Clone)]
pub struct OperatorKey {
    pub public: [u8; 32],
    pub path: PathBuf,
    /// Only set if the file has a passphrase.
    encrypted: Option<PrivateKey>,
    /// Empty as long as `ssh-agent` signs.
    secret: OnceLock<SigningKey>,
}

/// The path of the key: the one that the operator has `given`, else the one in the data directory
/// if it exists, else the one in the home directory.
pub fn path(given: Option<PathBuf>, data: &Path) -> PathBuf {
    let beside = data_dir::operator_key_path(data);
    let home = home().filter(|_| !beside.exists());
    given.or(home.map(|home| home.join(".config/hearten/operator.key"))).unwrap_or(beside)
}

/// The standard library would ask the sources in `nsswitch.conf`, whose modules crash a static binary.
pub(crate) fn home() -> Option<PathBuf> {
    let local = || Some(User::with_id(rustix::process::getuid().as_raw())?.home.into());
    std::env::var_os("HOME").filter(|home| !home.is_empty()).map(PathBuf::from).or_else(local)
}

/// Reads the private key itself, without `ssh-agent`.
pub fn load(path: &Path) -> Result<SigningKey, SetupError> {
    OperatorKey::open(path)?.unlock(&"it was not asked").cloned()
}

/// Reads a public key: 64 hexadecimal digits, or a line like `ssh-ed25519 AAAA…`.
pub fn parse_public(text: &str) -> Option<[u8; 32]> {
    let key = match data_encoding::HEXLOWER_PERMISSIVE.decode(text.trim().as_bytes()) {
        Ok(bytes) => bytes.try_into().ok()?,
        Err(_not_hex) => PublicKey::from_openssh(text.trim()).ok()?.key_data().ed25519()?.0,
    };
    node_net::identity::key::sound(&key).is_ok().then_some(key)
}

impl OperatorKey {
    /// Reads a private key, or the public key of one in `ssh-agent`. Asks for no passphrase yet.
    pub fn open(path: &Path) -> Result<Self, SetupError> {
        let bytes = durable_file::read_if_present(path).map_err(SetupError::file(path))?;
        let Some(bytes) = bytes.map(Zeroizing::new) else {
            return Err(SetupError::NoOperatorKey { path: path.to_owned() });
        };
        let text = Zeroizing::new(protocol::text::decode_lossy(&bytes));
        let text = text.as_str();
        let damaged = |reason: String| SetupError::Damaged { path: path.to_owned(), reason };
        let not_a_key = || SetupError::NotAKey { path: path.to_owned() };
        let (public, encrypted) = if text.contains("-----BEGIN OPENSSH ") {
            let key = PrivateKey::from_openssh(text).map_err(|error| damaged(error.to_string()))?;
            if let Some(secret) = secret_of(&key) {
                return Ok(Self::unlocked(path, secret));
            }
            (key.public_key().key_data().ed25519().ok_or_else(not_a_key)?.0, Some(key))
        } else if text.contains("-----BEGIN ") {
            let secret = SigningKey::from_pkcs8_pem(text);
            return Ok(Self::unlocked(path, secret.map_err(|error| damaged(error.to_string()))?));
        } else {
            (parse_public(text).ok_or_else(not_a_key)?, None)
        };
        Ok(Self { public, path: path.to_owned(), encrypted, secret: OnceLock::new() })
    }

    /// Creates the file if it doesn't exist. In a terminal, it asks for a new passphrase.
    pub fn open_or_create(path: &Path) -> Result<Self, SetupError> {
        if path.exists() {
            return Self::open(path);
        }
        let prompt = format!("New passphrase for {} (empty for none): ", path.display());
        let passphrase = ask(path, &prompt)?.filter(|passphrase| !passphrase.is_empty());
        if passphrase.is_some() && ask(path, "Repeat it: ")? != passphrase {
            return Err(unusable(path, "the passphrases differ: run the command again"));
        }
        Self::create(path, passphrase.as_deref().map(String::as_str))
    }

    pub fn create(path: &Path, passphrase: Option<&str>) -> Result<Self, SetupError> {
        let seed = Zeroizing::new(rand::random());
        let key = PrivateKey::from(Ed25519Keypair::from_seed(&seed));
        let key = match passphrase {
            Some(passphrase) => key.encrypt(&mut rand::rngs::SysRng, passphrase),
            None => Ok(key),
        };
        let text = key.and_then(|key| key.to_openssh(LineEnding::LF));
        let text = text.map_err(|error| unusable(path, error))?;
        let absolute = std::path::absolute(path).map_err(SetupError::file(path))?;
        if let Some(folder) = absolute.parent().filter(|folder| !folder.exists()) {
            durable_file::create_private_dir(folder).map_err(SetupError::file(folder))?;
        }
        durable_file::write_durably(path, text.as_bytes(), durable_file::PRIVATE)
            .map_err(SetupError::file(path))?;
        Ok(Self::unlocked(path, SigningKey::from_bytes(&seed)))
    }

    pub fn unlocked(path: &Path, secret: SigningKey) -> Self {
        let public = secret.verifying_key().to_bytes();
        Self { public, path: path.to_owned(), encrypted: None, secret: secret.into() }
    }

    /// Checks that this key can sign. If that needs a passphrase, it is asked for now and not later.
    pub fn prepare(&self) -> Result<(), SetupError> {
        self.sign(b"hearten key test\n").map(drop)
    }

    /// Asks `ssh-agent` before it asks for a passphrase.
    pub fn sign(&self, bytes: &[u8]) -> Result<OperatorSignature, SetupError> {
        if let Some(secret) = self.secret.get() {
            return Ok(sign_bytes(secret, bytes));
        }
        match ssh_agent::sign(&self.public, bytes) {
            Ok(signature) => {
                Ok(OperatorSignature { key: self.public, signature: signature.into() })
            }
            Err(error) => Ok(sign_bytes(self.unlock(&error)?, bytes)),
        }
    }

    fn unlock(&self, agent_error: &dyn std::fmt::Display) -> Result<&SigningKey, SetupError> {
        if let Some(secret) = self.secret.get() {
            return Ok(secret);
        }
        let path = &self.path;
        let encrypted = self.encrypted.as_ref().ok_or_else(|| {
            unusable(path, format!("ssh-agent did not sign ({agent_error}): run `ssh-add`"))
        })?;
        let passphrase =
            ask(path, &format!("Passphrase for {}: ", path.display()))?.ok_or_else(|| {
                unusable(
                    path,
                    "it has a passphrase: use a terminal, `ssh-add` or HEARTEN_PASSPHRASE_FILE",
                )
            })?;
        // Older releases took the byte order mark of a file as a part of the passphrase.
        let marked = || Zeroizing::new(format!("\u{feff}{}", *passphrase));
        let key = encrypted.decrypt(&passphrase).or_else(|_wrong| encrypted.decrypt(marked()));
        let secret = key.ok().as_ref().and_then(secret_of).ok_or_else(|| {
            unusable(
                path,
                "the passphrase is wrong: try again, or see `hearten help operators` if it is lost",
            )
        })?;
        Ok(self.secret.get_or_init(|| secret))
    }
}

fn secret_of(key: &PrivateKey) -> Option<SigningKey> {
    Some(SigningKey::from_bytes(key.key_data().ed25519()?.private.as_ref()))
}

fn unusable(path: &Path, why: impl ToString) -> SetupError {
    SetupError::KeyUnusable { path: path.to_owned(), why: why.to_string() }
}

/// Reads a passphrase. Returns `None` if there is no one to ask.
fn ask(key: &Path, prompt: &str) -> Result<Option<Zeroizing<String>>, SetupError> {
    if let Some(file) = std::env::var_os("HEARTEN_PASSPHRASE_FILE").map(PathBuf::from) {
        let text = Zeroizing::new(
            node_disk::user_text::read_text(&file).map_err(SetupError::file(&file))?,
        );
        return Ok(Some(text.trim_end_matches(['\r', '\n']).to_owned().into()));
    }
    if !std::io::stdin().is_terminal() {
        return Ok(None);
    }
    let typed = rpassword::prompt_password(prompt).map_err(|error| unusable(key, error))?;
    Ok(Some(typed.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operator_key_is_created_once_and_other_files_are_explained() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("new/operator.key");
        assert!(matches!(load(&path), Err(SetupError::NoOperatorKey { .. })));
        let public = OperatorKey::create(&path, None).unwrap().public;
        assert_eq!(OperatorKey::open_or_create(&path).unwrap().public, public);
        assert_eq!(load(&path).unwrap().verifying_key().to_bytes(), public);
        let text = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, text.replace("AAAA", "??")).unwrap();
        assert!(matches!(load(&path), Err(SetupError::Damaged { .. })));
        for other in [&b"[[check]]\nname = \"web\"\n"[..], b"\xff\0"] {
            std::fs::write(&path, other).unwrap();
            let refusal = load(&path).unwrap_err().to_string();
            assert!(refusal.contains("is no key file") && refusal.contains("--key"), "{refusal}");
        }
    }
}
