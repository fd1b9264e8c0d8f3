//! How a machine outside the mesh finds its hosts, and recognizes them.

use crate::SetupError;
use data_encoding::BASE32_NOPAD_NOCASE;
use node_disk::durable_file;
use node_net::Contact;
use serde::{Deserialize, Serialize};
use std::{
    fmt,
    path::{Path, PathBuf},
    str::FromStr,
};

const PREFIX: &str = "hearten-mesh-";

/// The ID of a mesh, and the addresses and keys of some hosts. It is no secret, and grants nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct MeshAddress {
    pub mesh: [u8; 32],
    pub hosts: Vec<Contact>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this is not the whole address of a mesh: it begins with {PREFIX}, and `hearten operator remote NAME` prints it"
)]
pub struct MeshAddressError;

impl fmt::Display for MeshAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let encoded = BASE32_NOPAD_NOCASE.encode(&durable_file::seal(&(self.mesh, &self.hosts)));
        write!(f, "{PREFIX}{}", encoded.to_ascii_lowercase())
    }
}

impl FromStr for MeshAddress {
    type Err = MeshAddressError;

    fn from_str(text: &str) -> Result<Self, MeshAddressError> {
        // A terminal or a mail can break the line.
        let text: String = text.split_whitespace().collect();
        let bytes = text
            .strip_prefix(PREFIX)
            .and_then(|rest| BASE32_NOPAD_NOCASE.decode(rest.as_bytes()).ok());
        let (mesh, hosts) =
            bytes.and_then(|bytes| durable_file::unseal(&bytes)).ok_or(MeshAddressError)?;
        Ok(Self { mesh, hosts })
    }
}

impl From<MeshAddress> for String {
    fn from(address: MeshAddress) -> Self {
        address.to_string()
    }
}

impl TryFrom<String> for MeshAddress {
    type Error = MeshAddressError;

    fn try_from(text: String) -> Result<Self, MeshAddressError> {
        text.parse()
    }
}

/// The file that `hearten connect` writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Connection {
    /// More places to try first, as `HOST:PORT`.
    #[serde(default)]
    pub via: Vec<String>,
    /// The key for commands that name none.
    pub key: Option<PathBuf>,
    pub address: MeshAddress,
}

/// `None` for a user without a home directory.
pub fn path() -> Option<PathBuf> {
    Some(crate::operator_key::home()?.join(".config/hearten/connection.toml"))
}

impl Connection {
    pub fn load(path: &Path) -> Result<Option<Self>, SetupError> {
        let Some(bytes) = durable_file::read_if_present(path).map_err(SetupError::file(path))?
        else {
            return Ok(None);
        };
        toml::from_str(&protocol::text::decode_lossy(&bytes)).map(Some).map_err(|error| {
            let reason = format!("{}; run `hearten connect` again", error.message().trim_end());
            SetupError::Damaged { path: path.to_owned(), reason }
        })
    }

    pub fn store(&self, path: &Path) -> Result<(), SetupError> {
        let text =
            toml::to_string(self).map_err(std::io::Error::other).map_err(SetupError::file(path))?;
        if let Some(folder) = path.parent().filter(|folder| !folder.exists()) {
            durable_file::create_private_dir(folder).map_err(SetupError::file(folder))?;
        }
        durable_file::write_durably(path, text.as_bytes(), durable_file::PRIVATE)
            .map_err(SetupError::file(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_survives_line_breaks_but_not_a_changed_or_missing_character() {
        let hosts = vec![Contact { address: "[::1]:4327".parse().unwrap(), public_key: [2; 32] }];
        let address = MeshAddress { mesh: [1; 32], hosts };
        let text = address.to_string();
        assert_eq!(format!("{}\r\n {}\n", &text[..40], &text[40..]).parse(), Ok(address.clone()));
        for wrong in
            [&text[..text.len() - 8], &text.replacen("aeaq", "aeab", 1), "hearten1-abc", ""]
        {
            assert_eq!(wrong.parse::<MeshAddress>(), Err(MeshAddressError), "{wrong}");
        }
        let folder = tempfile::tempdir().unwrap();
        let (path, saved) = (
            folder.path().join("a/b.toml"),
            Connection { via: vec!["a:1".into()], key: None, address },
        );
        assert_eq!(Connection::load(&path).unwrap(), None);
        saved.store(&path).unwrap();
        assert_eq!(Connection::load(&path).unwrap(), Some(saved));
    }
}
