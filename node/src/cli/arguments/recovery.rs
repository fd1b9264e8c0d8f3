//! The options of `hearten backup`, `hearten restore` and `hearten recover`.

use super::common::{KeyOption, Shown};
use clap::Args;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct BackupOptions {
    /// The backup file.
    pub(crate) file: PathBuf,
    /// The file with the passphrase of the backup. Default: passphrase_file in hearten.toml.
    #[arg(long, value_name = "FILE")]
    pub(crate) passphrase_file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct RestoreOptions {
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    /// Only verify the backup, and show what it contains.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RecoverOptions {
    /// Start the new epoch. Without this option, nothing changes.
    #[arg(long)]
    pub(crate) yes: bool,
    /// Discard the data of other hosts, even if it is newer or they have a quorum.
    #[arg(long)]
    pub(crate) force: bool,
    /// Treat this host as if it did not answer, because you don't trust it. Can be repeated.
    #[arg(long, value_name = "HOST")]
    pub(crate) ignore: Vec<String>,
    #[command(flatten)]
    pub(crate) key: KeyOption,
    /// The key of another admin, if several signatures are required. Can be repeated.
    #[arg(long, value_name = "FILE")]
    pub(crate) cosign: Vec<PathBuf>,
    /// Sign with the recovery key. Reads it from the terminal or from standard input.
    #[arg(long, conflicts_with = "cosign")]
    pub(crate) recovery_key: bool,
    #[command(flatten)]
    pub(crate) shown: Shown,
}
