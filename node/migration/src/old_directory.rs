//! Reads a data directory of format 1, and copies its files.

use crate::{MigrationError, old_ledger::OldLedger, write};
use node_actions::evidence::store::{self, Bundle};
use node_disk::durable_file::{create_private_dir, read_if_present};
use node_net::identity::PeerKey;
use node_setup::{SetupError, config::Config, data_dir};
use protocol::{
    anomaly::CheckModels,
    codec,
    formats::format_1,
    text,
    types::id::{IncidentId, PeerId},
};
use protocol_compat::files::{FileKind, upgrade};
use rustix::fs::{FlockOperation, flock};
use serde::de::DeserializeOwned;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

/// These are converted or no longer used. All other files are copied, because settings can name them.
const NOT_COPIED: [&str; 15] = [
    "FORMAT",
    "control.sock",
    "evidence",
    "founding",
    "generation",
    MODELS,
    "hearten.toml",
    "identity",
    "issuer",
    "lock",
    "peers",
    "raft",
    "raft.lock",
    "replica",
    TRUST,
];
const MODELS: &str = "habits";
const TRUST: &str = "trust";

pub(crate) struct OldDirectory {
    path: PathBuf,
    pub(crate) key: PeerKey,
    pub(crate) ledger: OldLedger,
    /// `hearten.toml` with today's words.
    pub(crate) settings: String,
    /// The operators that this host has pinned. The leader could not change them.
    trust: format_1::Trust,
    /// Keeps the old agent from starting.
    _lock: Option<File>,
}

impl OldDirectory {
    pub(crate) fn open(path: &Path, new: &Path) -> Result<Self, MigrationError> {
        let format = path.join("FORMAT");
        let format = read_if_present(&format).map_err(MigrationError::file(&format))?;
        if format.is_none_or(|format| format.trim_ascii() != b"1") {
            return Err(MigrationError::NotFormatOne(path.to_owned()));
        }
        let real = fs::canonicalize(path).map_err(MigrationError::file(path))?;
        let new = std::path::absolute(new).map_err(MigrationError::file(new))?;
        let existing = new.ancestors().find_map(|folder| fs::canonicalize(folder).ok());
        if existing.is_some_and(|existing| existing.starts_with(&real)) {
            return Err(MigrationError::SameDirectory(real));
        }
        let lock = File::open(path.join("lock")).ok();
        if lock
            .as_ref()
            .is_some_and(|file| flock(file, FlockOperation::NonBlockingLockShared).is_err())
        {
            return Err(MigrationError::StillRunning(path.to_owned()));
        }
        let key = path.join("identity/key.pem");
        let key = PeerKey::load(&key)
            .map_err(SetupError::from)?
            .ok_or_else(|| unreadable(&key, "it is missing"))?;
        let settings_path = data_dir::config_path(path);
        let (settings, _) =
            upgrade(FileKind::Settings, &text::decode_lossy(&read(&settings_path)?));
        Config::parse(&settings, &settings_path)?;
        let trust = decode(&path.join(TRUST), &read(&path.join(TRUST))?)?;
        let ledger = read_ledger(&path.join("replica"))?;
        let own = ledger
            .members
            .iter()
            .find(|(id, one)| one.info(*id).public_key == key.public_key() && one.has_agent());
        own.ok_or(MigrationError::NotAMember)?;
        Ok(Self { path: path.to_owned(), key, ledger, settings, trust, _lock: lock })
    }

    /// The old agent saved its ledger every 30 seconds, and when it stopped. It then removed its socket.
    pub(crate) fn check_stopped_in_order(&self) -> Result<(), MigrationError> {
        if data_dir::control_path(&self.path).exists() {
            return Err(MigrationError::Crashed(self.path.clone()));
        }
        Ok(())
    }

    pub(crate) fn check_operator(&self, key: &[u8; 32]) -> Result<(), MigrationError> {
        if self.trust.operators.contains(key) { Ok(()) } else { Err(MigrationError::OtherOperator) }
    }

    /// A file with the name of an incident contains the hash of its evidence. A damaged file is
    /// skipped with a warning, because other hosts have copies.
    pub(crate) fn copy_evidence(
        &self,
        new: &Path,
        takers: &BTreeMap<IncidentId, PeerId>,
        progress: &dyn Fn(&str),
    ) -> Result<(), MigrationError> {
        let (folder, target) = (self.path.join("evidence"), new.join("evidence"));
        for index in entries(&folder)? {
            let name = index.file_name().unwrap_or_default().to_string_lossy();
            let Ok(incident) = IncidentId::parse(&name) else { continue };
            let taker = takers.get(&incident).copied().unwrap_or_else(|| self.key.peer());
            match read_bundle(&folder, &index) {
                Ok(bundle) => store::store(&target, incident, taker, &bundle)
                    .map_err(|error| MigrationError::file(&target)(std::io::Error::other(error)))?,
                Err(why) => {
                    progress(&format!("warning: the evidence of {incident} is skipped: {why}"))
                }
            }
        }
        Ok(())
    }

    pub(crate) fn copy_files(
        &self,
        new: &Path,
        progress: &dyn Fn(&str),
    ) -> Result<(), MigrationError> {
        let is_copied = |path: &&PathBuf| !NOT_COPIED.iter().any(|name| path.ends_with(name));
        for path in entries(&self.path)?.iter().filter(is_copied) {
            copy(path, new)?;
        }
        let secrets = data_dir::secrets_path(new);
        if secrets.is_file() && !secrets.is_symlink() {
            let (text, _) = upgrade(FileKind::Secrets, &text::decode_lossy(&read(&secrets)?));
            write(&secrets, text.as_bytes(), mode(&secrets)?)?;
        }
        let models = self.path.join(MODELS);
        if models.exists() {
            match decode::<CheckModels>(&models, &read(&models)?) {
                Ok(models) => node_daemon::recovery::import::install_models(new, &models)?,
                Err(_damaged) => progress(
                    "warning: the usual values of checks are damaged, and are learned again",
                ),
            }
        }
        Ok(())
    }
}

fn unreadable(path: &Path, why: impl ToString) -> MigrationError {
    MigrationError::Unreadable { path: path.to_owned(), why: why.to_string() }
}

fn read(path: &Path) -> Result<Vec<u8>, MigrationError> {
    let bytes = read_if_present(path).map_err(MigrationError::file(path))?;
    bytes.ok_or_else(|| unreadable(path, "it is missing"))
}

/// The first byte is the version of the encoding, which has not changed otherwise.
fn decode<T: DeserializeOwned>(path: &Path, bytes: &[u8]) -> Result<T, MigrationError> {
    let value = bytes.strip_prefix(&[1]).ok_or_else(|| unreadable(path, "it is damaged"))?;
    codec::decode(&[&[codec::VERSION], value].concat()).map_err(|error| unreadable(path, error))
}

fn read_ledger(path: &Path) -> Result<OldLedger, MigrationError> {
    match read(path)?.split_at_checked(4) {
        Some((sum, body)) if sum == crc32fast::hash(body).to_be_bytes() => decode(path, body),
        Some(_) | None => Err(unreadable(path, "it is damaged")),
    }
}

fn read_bundle(folder: &Path, index: &Path) -> anyhow::Result<Bundle> {
    let name = fs::read_to_string(index)?;
    let hash = data_encoding::HEXLOWER.decode(name.trim().as_bytes())?.as_slice().try_into()?;
    Ok(Bundle::claimed(hash, fs::read(folder.join(format!("{}.txt.zst", name.trim())))?)?)
}

/// The paths in a directory. It need not exist.
fn entries(folder: &Path) -> Result<Vec<PathBuf>, MigrationError> {
    if !folder.exists() {
        return Ok(Vec::new());
    }
    let paths = fs::read_dir(folder).and_then(|all| all.map(|one| Ok(one?.path())).collect());
    paths.map_err(MigrationError::file(folder))
}

fn mode(path: &Path) -> Result<u32, MigrationError> {
    Ok(fs::metadata(path).map_err(MigrationError::file(path))?.permissions().mode() & 0o777)
}

/// Copies a file, a link or a directory into a directory.
fn copy(path: &Path, into: &Path) -> Result<(), MigrationError> {
    let target = into.join(path.file_name().unwrap_or_default());
    if path.is_symlink() {
        if !target.is_symlink() {
            let link = fs::read_link(path).map_err(MigrationError::file(path))?;
            std::os::unix::fs::symlink(link, &target).map_err(MigrationError::file(&target))?;
        }
    } else if path.is_dir() {
        create_private_dir(&target).map_err(MigrationError::file(&target))?;
        entries(path)?.iter().try_for_each(|inner| copy(inner, &target))?;
    } else if path.is_file() {
        write(&target, &read(path)?, mode(path)?)?;
    }
    Ok(())
}
