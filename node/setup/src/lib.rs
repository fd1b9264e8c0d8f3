//! Setup of a host: its data directory, its local configuration, and founding or joining a mesh.
//!
//! - [`data_dir`]: the data directory, its format, its lock and the names of its files.
//! - [`config`]: the local configuration file `hearten.toml`, with its [`backup_schedule`].
//! - [`address`]: where a host listens, and where other hosts reach it.
//! - `phone_address`: where it serves invited browsers.
//! - [`peer_info`]: how a host describes itself to the others.
//! - [`pinned_trust`]: the operators whose documents this host executes, and the voters.
//! - [`known_hosts`]: the addresses and keys of the other hosts.
//! - [`operator_key`]: the key that signs documents and orders.
//! - [`departure_marker`]: records that a host has left its mesh.
//! - [`release`]: the version of this program, and the formats that it supports.
//! - [`init`]: founds a mesh.
//! - [`join_messages`]: the messages between an applicant and the mesh.
//! - [`join`]: joins a mesh.

pub mod address;
pub mod backup_schedule;
pub mod certificate;
pub mod config;
pub mod connection;
pub mod data_dir;
pub mod departure_marker;
pub mod false_clone;
pub mod init;
pub mod join;
pub mod join_messages;
pub mod key_place;
pub mod known_hosts;
pub mod operator_key;
pub mod own_address;
pub mod peer_info;
pub mod phone_address;
pub mod pinned_trust;
pub mod release;
pub mod renaming;
pub mod seeds;

mod spare_copy;

use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("{}: {source}{}", path.display(), node_disk::durable_file::advice(source))]
    File { path: PathBuf, source: std::io::Error },
    #[error("{} is damaged: {reason}", path.display())]
    Damaged { path: PathBuf, reason: String },
    #[error(
        "{} is no key file: name your operator key, or another Ed25519 key of OpenSSH, with --key",
        path.display()
    )]
    NotAKey { path: PathBuf },
    #[error("{}:{line}: {reason}", path.display())]
    Config {
        path: PathBuf,
        /// The line, counted from 1.
        line: usize,
        /// The mistake, and how to correct it.
        reason: String,
    },
    #[error(
        "{} has format {found}, but this version of Hearten reads only formats {} to {known}: {}",
        path.display(),
        protocol::types::format::Format::OLDEST,
        if *found == 1 {
            "convert it with `hearten migrate`; see `hearten help first-release`"
        } else {
            "use the version that wrote it, or see `hearten help known-limits`"
        }
    )]
    OtherFormat {
        path: PathBuf,
        found: u32,
        /// The newest format that this version can read.
        known: u32,
    },
    #[error(
        "the data directory {} is in use by another agent (pid {pid}): stop that one, or name another --data-dir",
        path.display()
    )]
    InUse {
        path: PathBuf,
        /// The process id in the lock file, or `unknown`.
        pid: String,
    },
    #[error(
        "{} holds a host already, which {how}: to join again as a new host, save your operator key if it is there, delete the data directory, and use a new token",
        path.display()
    )]
    Gone { path: PathBuf, how: departure_marker::DepartureMarker },
    #[error(
        "{} holds a host already: it can neither found nor join a second mesh; name another --data-dir",
        path.display()
    )]
    AlreadyAPeer { path: PathBuf },
    #[error(
        "{} holds no host: start a mesh with `hearten up --service`, or add a token to that command to join one",
        path.display()
    )]
    NotAPeer { path: PathBuf },
    #[error(
        "no address was found under which other hosts reach this one: give it with --advertise IP:PORT"
    )]
    NoAddress,
    #[error("\"{text}\" is not a host's address: {reason}; write HOST:PORT")]
    BadAddress { text: String, reason: String },
    #[error(
        "there is no operator's key at {}: it is usually on the host that founded the mesh, so run this there, or name it with --key FILE or HEARTEN_OPERATOR_KEY; if it is lost, ask another admin to add a new one, or run `hearten operator recover NAME`",
        path.display()
    )]
    NoOperatorKey { path: PathBuf },
    #[error("the key {} can't be used, because {why}", path.display())]
    KeyUnusable { path: PathBuf, why: String },
    #[error(transparent)]
    Identity(#[from] node_net::identity::IdentityError),
    #[error(transparent)]
    Unanswered(#[from] node_net::JoinError),
    #[error("the mesh does not let this host in: {0}")]
    Refused(protocol::types::refusal::Refusal),
    #[error("the mesh cannot let anyone in now: {0}; try again when it has a leader")]
    Unavailable(String),
}

impl SetupError {
    pub fn file(path: impl Into<PathBuf>) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.into();
        move |source| Self::File { path, source }
    }
}
