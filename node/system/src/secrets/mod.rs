//! The secrets of a host, to which documents refer as `secret:NAME`. They come from the mesh, or from
//! a file that no other host has. The file wins.
//!
//! ```toml
//! bmc-password = "…"            # for all affected hosts
//!
//! [host.web-1]
//! bmc-password = "…"            # only for web-1
//! ```
//!
//! The file is read at each use, so that changes take effect at once.
//! It is refused if users other than root and the agent's own user can read or change it. The
//! operator then has to correct this.

mod of_mesh;
pub mod passwords;
mod redact;

pub use of_mesh::{MeshSecrets, Texts};

use protocol::{text, types::id::Name};
use protocol_compat::files::{FileKind, upgrade};
pub use redact::Mask;
use rustix::process::geteuid;
use std::{
    collections::BTreeMap,
    fs::{File, Metadata},
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};
use toml::{
    Spanned,
    de::{DeString, DeTable, DeValue},
};
use zeroize::Zeroizing;

/// Why a secret is not available. It never quotes one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SecretError {
    #[error(
        "there is no file {0}: create it with mode 0600 and add the secret, or run `hearten secret set`"
    )]
    NoFile(PathBuf),
    #[error("{path} can be read or changed by other users (mode {mode:04o}): run chmod 600 {path}")]
    Exposed { path: PathBuf, mode: u32 },
    #[error(
        "{path} belongs to user {owner}, but must belong to root or to the agent's own user: change it with chown"
    )]
    Owner { path: PathBuf, owner: u32 },
    #[error("{0}")]
    Unreadable(String),
    #[error(
        "{path} has no secret with this name, neither for all hosts nor under [host.{host}]: add it, or run `hearten secret set`"
    )]
    Missing { path: PathBuf, host: String },
}

const FILE_BYTES_MAX: u64 = 1 << 20;

/// The table with the secrets for single affected hosts.
const OF_PEER: &str = "host";

/// The location of the secrets file.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
pub struct Secrets {
    path: PathBuf,
    #[serde(skip)]
    of_mesh: Option<MeshSecrets>,
    #[serde(skip)]
    of_services: Option<passwords::KnownPasswords>,
}

/// The content of the file when it was read.
#[derive(Debug)]
pub struct Opened {
    path: PathBuf,
    common: Texts,
    of_peer: BTreeMap<String, Texts>,
}

impl Secrets {
    /// The value of `${secret:NAME}` in the address of a proxy.
    pub fn of_proxy(&self, host: &str, name: &str) -> Result<String, String> {
        let name = Name::parse(name).map_err(|error| error.to_string())?;
        let value = self.load().and_then(|all| Ok(all.value(host, &name)?.to_owned()));
        value.map_err(|error| error.to_string())
    }

    /// The file need not exist.
    pub const fn at(path: PathBuf) -> Self {
        Self { path, of_mesh: None, of_services: None }
    }

    /// Its masks then also know the passwords of the services that the record of changes has.
    #[must_use]
    pub fn with_services(self, known: passwords::KnownPasswords) -> Self {
        Self { of_services: Some(known), ..self }
    }

    pub fn with_mesh(self, of_mesh: MeshSecrets) -> Self {
        Self { of_mesh: Some(of_mesh), ..self }
    }

    /// A serialized copy lacks these.
    pub fn of_mesh(&self) -> Texts {
        self.of_mesh.as_ref().map(MeshSecrets::values).unwrap_or_default()
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads the file. An error says what is wrong with it.
    pub fn load(&self) -> Result<Opened, SecretError> {
        let (path, mut common) = (self.path.clone(), self.of_mesh());
        let Some((file, found)) = self.file().map_err(SecretError::Unreadable)? else {
            if common.is_empty() {
                return Err(SecretError::NoFile(path));
            }
            return Ok(Opened { path, common, of_peer: BTreeMap::new() });
        };
        let (mode, owner) = (found.mode() & 0o7777, found.uid());
        if mode & 0o077 != 0 {
            return Err(SecretError::Exposed { path, mode });
        }
        if owner != 0 && owner != geteuid().as_raw() {
            return Err(SecretError::Owner { path, owner });
        }
        let opened = self.read(file).map_err(SecretError::Unreadable)?;
        common.extend(opened.common);
        Ok(Opened { common, ..opened })
    }

    /// Returns a mask that hides all secrets in a text. This also works if
    /// [`Secrets::load`] refuses the file because other users can read it.
    pub fn mask(&self) -> Mask {
        self.try_mask().unwrap_or_else(|error| {
            tracing::warn!(%error, "secrets cannot be masked in the output of commands");
            Mask::everything(error)
        })
    }

    /// For checks, which would flood the log. Their summaries show the error.
    pub fn mask_without_warning(&self) -> Mask {
        self.try_mask().unwrap_or_else(Mask::everything)
    }

    fn try_mask(&self) -> Result<Mask, String> {
        let opened = self.file()?.map(|(file, _)| self.read(file)).transpose()?;
        let of_mesh = self.of_mesh();
        let of_mesh = of_mesh.values().map(|value| value.as_str());
        let mask = Mask::of(opened.iter().flat_map(Opened::values).chain(of_mesh));
        Ok(self.of_services.iter().fold(mask, |mask, known| known.add_to(mask)))
    }

    /// Opens the file. Returns `None` if there is none.
    fn file(&self) -> Result<Option<(File, Metadata)>, String> {
        let file = match File::open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened.map_err(|error| self.unreadable(&error))?,
        };
        // Check the open file, because its path may lead to another file by now.
        let found = file.metadata().map_err(|error| self.unreadable(&error))?;
        if !found.is_file() || found.len() > FILE_BYTES_MAX {
            let why = format!("it is not a regular file of at most {FILE_BYTES_MAX} bytes");
            return Err(self.unreadable(&why));
        }
        Ok(Some((file, found)))
    }

    fn read(&self, file: File) -> Result<Opened, String> {
        let mut bytes = Zeroizing::new(Vec::new());
        let read = file.take(FILE_BYTES_MAX).read_to_end(&mut bytes);
        read.map_err(|error| self.unreadable(&error))?;
        let text = text::decode(&bytes).map_err(|error| self.unreadable(&error))?;
        Opened::parse(&self.path, &Zeroizing::new(text))
    }

    fn unreadable(&self, why: &dyn std::fmt::Display) -> String {
        format!("{} cannot be read: {why}", self.path.display())
    }
}

impl Opened {
    /// An error never quotes the file, because it contains secrets.
    fn parse(path: &Path, text: &str) -> Result<Self, String> {
        let damaged = |at: usize, reason: &str| {
            let line = text::line_at(text, at);
            format!("{}:{line}: {}", path.display(), text::explained(reason, text, line))
        };
        // The parser's message may quote a secret, so only the position is reported.
        let (text, words) = upgrade(FileKind::Secrets, text);
        let text = Zeroizing::new(text);
        let text = text.as_str();
        if let Some(advice) = words.advice() {
            // The file is read at each use.
            static WARNED: std::sync::Once = std::sync::Once::new();
            WARNED.call_once(|| tracing::warn!("the secrets file: {advice}"));
        }
        let table = DeTable::parse(text).map_err(|error| {
            damaged(
                error.span().map_or(0, |span| span.start),
                "this is not valid TOML, write NAME = \"VALUE\"",
            )
        })?;
        let secrets = |table: &DeTable<'_>| -> Result<Texts, String> {
            let secret = |(key, value): (&Spanned<DeString<'_>>, &Spanned<DeValue<'_>>)| {
                let at = value.span().start;
                let Some(text) = value.get_ref().as_str() else {
                    let reason = if value.get_ref().is_table() {
                        "a name with a dot must be in quotes: [host.\"db-1.example.com\"], or \"my.name\" = \"VALUE\""
                    } else {
                        "a secret must be a string: NAME = \"VALUE\""
                    };
                    return Err(damaged(at, reason));
                };
                Ok((named(key.get_ref(), at, damaged)?, text.to_owned().into()))
            };
            table.iter().map(secret).collect()
        };
        let mut common = table.into_inner();
        let mut of_peer = BTreeMap::new();
        // An ordinary secret can have the same name as this table.
        if let Some(hosts) = common.get(OF_PEER).and_then(|hosts| hosts.get_ref().as_table()) {
            for (peer, own) in hosts {
                let at = own.span().start;
                let wrong = || damaged(at, "secrets for one host must be under [host.NAME]");
                let own = own.get_ref().as_table().ok_or_else(wrong)?;
                of_peer.insert(named(peer.get_ref(), at, damaged)?, secrets(own)?);
            }
            common.remove(OF_PEER);
        }
        Ok(Self { path: path.to_owned(), common: secrets(&common)?, of_peer })
    }

    /// Returns a secret. If there is a value for this affected host, it takes precedence over the
    /// common one.
    pub fn value(&self, peer: &str, name: &Name) -> Result<&str, SecretError> {
        let own = self.of_peer.get(peer).and_then(|own| own.get(name.as_str()));
        own.or_else(|| self.common.get(name.as_str()))
            .map(|value| value.as_str())
            .ok_or_else(|| SecretError::Missing { path: self.path.clone(), host: peer.to_owned() })
    }

    /// Whether it has a value for at least one affected host.
    pub fn has(&self, name: &Name) -> bool {
        self.of_peer.values().chain([&self.common]).any(|texts| texts.contains_key(name.as_str()))
    }

    fn values(&self) -> impl Iterator<Item = &str> {
        let own = self.of_peer.values().flat_map(BTreeMap::values);
        self.common.values().chain(own).map(|value| value.as_str())
    }
}

/// Checks that documents can use this name.
fn named(text: &str, at: usize, damaged: impl Fn(usize, &str) -> String) -> Result<String, String> {
    let name = Name::parse(text).map_err(|error| damaged(at, &error.to_string()))?;
    Ok(name.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, os::unix::fs::PermissionsExt};

    const TEXT: &str = "bmc-password = \"for all\"\ntoken = \"t0ken\"\n\
        [host.web-1]\nbmc-password = \"for web-1\"\n";

    fn file(text: &str, mode: u32) -> (tempfile::TempDir, Secrets) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("secrets.toml");
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        (folder, Secrets::at(path))
    }

    fn name(text: &str) -> Name {
        Name::parse(text).unwrap()
    }

    #[test]
    fn host_specific_secret_takes_precedence_over_the_common_one() {
        let (_folder, secrets) = file(TEXT, 0o600);
        let opened = secrets.load().unwrap();
        assert_eq!(opened.value("web-1", &name("bmc-password")).unwrap(), "for web-1");
        assert_eq!(opened.value("web-2", &name("bmc-password")).unwrap(), "for all");
        let unknown = opened.value("web-1", &name("bmc-passwort")).unwrap_err().to_string();
        assert!(unknown.contains("secrets.toml has no secret with this name"), "{unknown}");
        assert!(unknown.contains("[host.web-1]"), "{unknown}");
        // A change takes effect at once.
        fs::write(&secrets.path, "host = \"new\"\n").unwrap();
        assert_eq!(secrets.load().unwrap().value("web-1", &name("host")).unwrap(), "new");
    }

    #[test]
    fn secrets_file_accessible_to_others_is_refused_but_still_masked() {
        for mode in [0o640, 0o604, 0o622, 0o666] {
            let (_folder, secrets) = file(TEXT, mode);
            let refused = secrets.load().unwrap_err().to_string();
            assert!(refused.contains("chmod 600"), "{mode:o}: {refused}");
            assert_eq!(secrets.mask().apply("it is t0ken".to_owned()), "it is ***");
        }
        let (_folder, secrets) = file(TEXT, 0o400);
        assert!(secrets.load().is_ok());
    }

    #[test]
    #[ignore = "needs root"]
    fn secrets_file_of_another_user_is_refused() {
        assert!(geteuid().is_root(), "only root can change the owner of a file");
        let (_folder, secrets) = file(TEXT, 0o600);
        std::os::unix::fs::chown(&secrets.path, Some(12_345), None).unwrap();
        let refused = secrets.load().unwrap_err().to_string();
        assert!(refused.contains("belongs to user 12345"), "{refused}");
    }

    #[test]
    fn secrets_file_error_contains_the_line_number_but_no_secret() {
        for (text, line) in [
            ("a = \"hunter2\"\nb = hunter2\n", 2),
            ("a = \"x\"\n\nb = 7\n", 3),
            ("[hosts.web-1]\na = \"hunter2\"\n", 1),
            ("[host]\nweb-1 = \"hunter2\"\n", 2),
            ("[host.web-1]\na = [\"hunter2\"]\n", 2),
        ] {
            let (_folder, secrets) = file(text, 0o600);
            let error = secrets.load().unwrap_err().to_string();
            assert!(error.contains(&format!("secrets.toml:{line}: ")), "{text}: {error}");
            assert!(!error.contains("hunter2"), "{error}");
            let shown = secrets.mask().apply("hunter2".to_owned());
            assert!(shown.contains(&error) && !shown.contains("hunter2"), "{shown}");
        }
        let nowhere = Secrets::at("/nonexistent/secrets.toml".into());
        let missing = nowhere.load().unwrap_err().to_string();
        assert!(missing.contains("there is no file /nonexistent/secrets.toml"), "{missing}");
        assert_eq!(nowhere.mask().apply("as it is".to_owned()), "as it is");
    }

    #[test]
    fn secret_of_the_mesh_needs_no_file_and_the_file_wins() {
        let folder = tempfile::tempdir().unwrap();
        let of_mesh = MeshSecrets::default();
        let secrets = Secrets::at(folder.path().join("secrets.toml")).with_mesh(of_mesh.clone());
        of_mesh.replace([("token".to_owned(), "of-the-mesh".to_owned().into())].into());
        let value = || secrets.load().unwrap().value("a", &name("token")).unwrap().to_owned();
        assert_eq!(value(), "of-the-mesh");
        node_disk::durable_file::write_durably(secrets.path(), b"token = 'local'", 0o600).unwrap();
        assert_eq!(value(), "local");
        assert_eq!(secrets.mask().apply("of-the-mesh local".to_owned()), "*** ***");
        assert!(!format!("{secrets:?}{}", serde_json::json!(secrets)).contains("of-the-mesh"));
    }
}
