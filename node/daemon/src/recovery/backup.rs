//! A backup: the ledger at one log position, and the files that make up the identity of a host.
//!
//! It has no Raft store. So a restored host cannot vote with an old log, and cannot lead by itself. It
//! either follows the mesh, or waits for `hearten recover`.

use super::encryption::Passphrase;
use crate::{
    audit::archive, cluster::voter_search, lifecycle::start_counter, storage::replica_cache,
};
use anyhow::{Context, ensure};
use node_disk::durable_file::{self, PRIVATE};
use node_net::{Contacts, identity::PeerKey};
use node_setup::{
    SetupError,
    config::Config,
    data_dir::{self, DataDir},
    known_hosts, pinned_trust,
    release::Release,
};
use protocol::{
    codec,
    formats::cover::is_cover,
    ledger::Ledger,
    record::trust_document::TrustChain,
    types::{format::Format, time::Timestamp},
};
use serde::{Deserialize, Serialize};
use std::{
    fs,
    path::{Path, PathBuf},
};

#[derive(Serialize, Deserialize)]
pub struct Backup {
    pub taken_at: Timestamp,
    pub ledger: Ledger,
    trust: TrustChain,
    config: String,
    host_key: String,
    secrets: Option<Vec<u8>>,
    /// The ledger has only the latest signed actions.
    audit_log: Vec<u8>,
}

impl Backup {
    /// Adds the files of the data directory to a ledger. This call blocks.
    pub fn take(data: &Path, ledger: Ledger, taken_at: Timestamp) -> anyhow::Result<Self> {
        ensure!(
            ledger.mesh().is_some() && !ledger.is_slice(),
            "this host has not received the log yet: try again later"
        );
        let text =
            |path: PathBuf| node_disk::user_text::read_text(&path).map_err(SetupError::file(&path));
        let secrets = data_dir::secrets_path(data);
        let backup = Self {
            taken_at,
            audit_log: audit_log(data, &ledger)?,
            ledger,
            trust: pinned_trust::load(data)?,
            config: text(data_dir::config_path(data))?,
            host_key: text(data_dir::host_key_path(data))?,
            secrets: durable_file::read_if_present(&secrets).map_err(SetupError::file(&secrets))?,
        };
        // A backup that cannot be restored must not replace good ones.
        backup.config()?;
        PeerKey::from_pem(&backup.host_key)?;
        Ok(backup)
    }

    pub fn config(&self) -> Result<Config, SetupError> {
        Config::parse(&self.config, Path::new("hearten.toml"))
    }

    pub fn write(&self, file: &Path, passphrase: &Passphrase) -> anyhow::Result<()> {
        let mut plain = self.ledger.format().0.to_be_bytes().to_vec();
        zstd::stream::copy_encode(&codec::encode(self)[..], &mut plain, 1)?;
        durable_file::write_durably(file, &passphrase.encrypt(plain)?, PRIVATE)
            .with_context(|| format!("cannot write {}", file.display()))
    }

    pub fn read(file: &Path, passphrase: &Passphrase) -> anyhow::Result<Self> {
        let read = || {
            let plain = passphrase.decrypt(&fs::read(file)?)?;
            let (format, packed) = plain.split_first_chunk().context("it is empty")?;
            let format = Format(u32::from_be_bytes(*format));
            if !is_cover(format) {
                check_support(format)?;
            }
            let backup: Self = codec::decode(&zstd::decode_all(packed)?)?;
            check_support(backup.ledger.format()).map(|()| backup)
        };
        read().with_context(|| format!("cannot read the backup {}", file.display()))
    }

    /// Writes the host into a data directory that has none.
    pub fn restore(&self, data: &Path, now: Timestamp) -> anyhow::Result<()> {
        let key = PeerKey::from_pem(&self.host_key)?;
        ensure!(
            !data_dir::config_path(data).exists() && !data_dir::store_path(data).exists(),
            "{} holds a host already: stop its agent and move the directory away, or name another --data-dir",
            data.display()
        );
        let _lock = DataDir::create(data)?;
        data_dir::raise_format(data, self.ledger.format())?;
        key.store(&data_dir::host_key_path(data))?;
        pinned_trust::store(data, &self.trust)?;
        known_hosts::store(
            data,
            &voter_search::contacts(&self.ledger, &self.trust, &Contacts::new()),
        )?;
        replica_cache::save(data, &self.ledger).map(drop).map_err(SetupError::file(data))?;
        // The number of starts since the backup is unknown, but less than one per millisecond.
        let own = self.ledger.roster().member(key.peer());
        start_counter::restored(
            data,
            own.map_or(0, |own| own.info().generation).max(now.millis()),
        )?;
        let write = |path: &Path, bytes, mode| {
            durable_file::write_durably(path, bytes, mode).map_err(SetupError::file(path))
        };
        if let Some(secrets) = &self.secrets {
            write(&data_dir::secrets_path(data), secrets.as_slice(), PRIVATE)?;
        }
        let audit = data.join(archive::FOLDER);
        durable_file::create_private_dir(&audit).map_err(SetupError::file(&audit))?;
        write(&audit.join(archive::ACTIONS), &self.audit_log, PRIVATE)?;
        // Last, so that an interrupted restore can be repeated.
        Ok(write(&data_dir::config_path(data), self.config.as_bytes(), 0o644)?)
    }
}

fn check_support(format: Format) -> anyhow::Result<()> {
    let own = Release::own();
    ensure!(
        own.supports(format),
        "it has format {format}, which version {} does not support: install the version that the mesh ran then",
        own.version
    );
    Ok(())
}

/// Reads the signed actions, one on each line, up to the position of the ledger.
fn audit_log(data: &Path, ledger: &Ledger) -> anyhow::Result<Vec<u8>> {
    let path = data.join(archive::FOLDER).join(archive::ACTIONS);
    let bytes = durable_file::read_if_present(&path).map_err(SetupError::file(&path))?;
    let lines = bytes.iter().flat_map(|bytes| bytes.split_inclusive(|byte| *byte == b'\n'));
    Ok(lines.take(ledger.changes().head().number.try_into()?).flatten().copied().collect())
}
