//! Why a migration has stopped. The old directory is unchanged in every case.

use node_setup::SetupError;
use std::path::{Path, PathBuf};

/// The way back to a state that can be migrated.
const RUN_AGAIN: &str = "run the old agents until `hearten status` succeeds, and stop them. Stop the host with the operator's key last";

#[derive(Debug, thiserror::Error)]
pub enum MigrationError {
    #[error("{} is not a data directory of format 1: name the directory of the old agent", .0.display())]
    NotFormatOne(PathBuf),
    #[error(
        "the new data directory must be outside the old one: run `mv {old} {old}.old`, and then `hearten migrate {old}.old`, or name another --data-dir", old = .0.display()
    )]
    SameDirectory(PathBuf),
    #[error("the old agent of {} still runs: stop the agents on all hosts first", .0.display())]
    StillRunning(PathBuf),
    #[error("the old agent of {} has crashed, so its saved state may be old: {RUN_AGAIN}", .0.display())]
    Crashed(PathBuf),
    #[error("{} cannot be read ({why}): {RUN_AGAIN}", path.display())]
    Unreadable { path: PathBuf, why: String },
    #[error("this host is no longer a member of its mesh, so it has nothing to migrate")]
    NotAMember,
    #[error("this key is not the operator's key of the old mesh: name that key with --key")]
    OtherOperator,
    #[error("{} is not a ticket: copy `migration.ticket` from the data directory of the first host", .0.display())]
    NotATicket(PathBuf),
    #[error(
        "the ticket belongs to another mesh, or its operator has not signed it: copy it again from the first host"
    )]
    OtherMesh,
    #[error(
        "this host has revisions or incidents that the first host lacks: delete the new data directories, {RUN_AGAIN}, and migrate again"
    )]
    NewerData,
    #[error(
        "{document} can't be converted: correct it with the old release, and migrate again\n{problems}"
    )]
    Document { document: String, problems: String },
    #[error("the converted ledger is not valid, which is a bug of Hearten: {0}")]
    Conversion(String),
    #[error("the new Raft store could not be written: {0}")]
    Store(String),
    #[error(transparent)]
    Setup(#[from] SetupError),
}

impl MigrationError {
    pub(crate) fn file(path: &Path) -> impl FnOnce(std::io::Error) -> Self {
        move |source| SetupError::File { path: path.to_owned(), source }.into()
    }

    pub(crate) fn conversion(error: impl ToString) -> Self {
        Self::Conversion(error.to_string())
    }
}
