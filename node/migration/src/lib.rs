//! `hearten migrate`: converts the data directory of a host from format 1.
//!
//! Format 1 has other signatures and another kind of trust, so its log can't be continued. One host
//! converts its copy of the ledger, signs it with the operator's key, and starts a new Raft group.
//! The other hosts only need its ticket, and then receive the ledger like new members.
//!
//! - `old_ledger`: the ledger in the layout of `protocol::formats::format_1`.
//! - `ledger` and `revisions`: convert it to format 4, from which the mesh upgrades as usual.
//! - `old_directory`: reads the old files, and copies them. It never writes there.
//! - `ticket`: what the other hosts get from the first one.

mod error;
mod ledger;
mod old_directory;
mod old_ledger;
mod revisions;
mod ticket;

pub use error::MigrationError;

use node_disk::durable_file::{PRIVATE, write_durably};
use node_setup::{
    SetupError,
    data_dir::{self, DataDir},
    known_hosts,
    operator_key::OperatorKey,
    pinned_trust,
};
use old_directory::OldDirectory;
use protocol::types::time::Timestamp;
use std::path::{Path, PathBuf};
use ticket::Ticket;

#[derive(Debug, Clone)]
pub enum Role {
    /// Converts the ledger, and signs it with the operator's key in this file.
    First { key: PathBuf },
    /// Follows the first host, whose ticket is in this file.
    Other { ticket: PathBuf },
}

/// Where a migrated host keeps the ticket of its mesh.
pub fn ticket_path(data: &Path) -> PathBuf {
    data.join("migration.ticket")
}

/// Creates the data directory `new`. After an interruption, it starts again. If `new` is complete
/// already, it changes nothing.
pub fn migrate(
    old: &Path,
    new: &Path,
    role: &Role,
    now: Timestamp,
    progress: &dyn Fn(&str),
) -> Result<(), MigrationError> {
    progress(&format!("[1/4] reading {}", old.display()));
    let source = OldDirectory::open(old, new)?;
    let directory = DataDir::create(new)?;
    if directory.is_a_peer() {
        let key = node_net::identity::PeerKey::load(&data_dir::host_key_path(new));
        let is_same =
            key.map_err(SetupError::from)?.is_some_and(|key| key.peer() == source.key.peer());
        if !is_same {
            return Err(SetupError::AlreadyAPeer { path: new.to_owned() }.into());
        }
        progress(&format!("{} is migrated already", new.display()));
        return Ok(());
    }
    let me = source.key.peer();
    let evidence = source.ledger.evidence_takers();
    let ticket = match role {
        Role::First { key } => {
            source.check_stopped_in_order()?;
            let key = OperatorKey::open(key)?;
            source.check_operator(&key.public)?;
            progress(&format!("[2/4] converting {}", source.ledger.summary()));
            let (ledger, trust) = ledger::convert(&source.ledger, me, &key, now, progress)?;
            let ticket = Ticket::new(&source.ledger, trust.clone());
            node_daemon::recovery::import::install(new, me, trust, ledger)
                .map_err(|error| MigrationError::Store(format!("{error:#}")))?;
            ticket
        }
        Role::Other { ticket: path } => {
            progress(&format!("[2/4] verifying {}", path.display()));
            let ticket = Ticket::read(path)?;
            ticket.check(&source)?;
            // An interrupted migration without a ticket has already created a Raft store here.
            if data_dir::store_path(new).exists() {
                return Err(SetupError::AlreadyAPeer { path: new.to_owned() }.into());
            }
            pinned_trust::store(new, &ticket.trust)?;
            ticket
        }
    };
    progress("[3/4] copying evidence");
    source.copy_evidence(new, &evidence, progress)?;
    progress("[4/4] copying keys, secrets and settings");
    source.copy_files(new, progress)?;
    source.key.store(&data_dir::host_key_path(new)).map_err(SetupError::from)?;
    let mut contacts = old_ledger::contacts(&source.ledger);
    contacts.extend(ticket.contacts.clone());
    contacts.remove(&me);
    known_hosts::store(new, &contacts)?;
    write(&ticket_path(new), ticket.text().as_bytes(), PRIVATE)?;
    // The settings come last, because they mark the directory as complete.
    write(&data_dir::config_path(new), source.settings.as_bytes(), 0o644)
}

fn write(path: &Path, bytes: &[u8], mode: u32) -> Result<(), MigrationError> {
    write_durably(path, bytes, mode).map_err(MigrationError::file(path))
}
