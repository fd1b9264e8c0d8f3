//! Why a fact about this host is unknown, or why an order to one of its managers has failed.

use crate::{
    facts::processes::ProcessError,
    http_client::{HttpError, UrlError},
    managers::{engines::ContainerError, program::ManagerError, systemd::SystemdError},
};
use node_disk::file_names::Unreadable;
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::task::JoinError;

pub type HostResult<T> = Result<T, HostError>;

/// All callers of a shared fact get a clone.
#[derive(Debug, Clone, thiserror::Error)]
pub enum HostError {
    #[error(transparent)]
    Systemd(#[from] SystemdError),
    #[error(transparent)]
    Engine(#[from] ContainerError),
    #[error(transparent)]
    Manager(#[from] ManagerError),
    #[error(transparent)]
    Processes(#[from] ProcessError),
    #[error(transparent)]
    Folder(Arc<Unreadable>),
    #[error(transparent)]
    Url(Arc<UrlError>),
    #[error(transparent)]
    Http(Arc<HttpError>),
    #[error("{} does not exist", .0.display())]
    Missing(PathBuf),
    #[error("{}: {}", .0.display(), .1)]
    File(PathBuf, Arc<io::Error>),
    #[error(transparent)]
    System(Arc<io::Error>),
    /// The work has panicked, or was cancelled.
    #[error(transparent)]
    Task(Arc<JoinError>),
    #[error("the agent is stopping")]
    Stopping,
    /// An answer can't be used. The text is for people.
    #[error("{0}")]
    Unusable(String),
}

impl HostError {
    pub fn of_file(path: &Path, error: io::Error) -> Self {
        match error.kind() == io::ErrorKind::NotFound {
            true => Self::Missing(path.to_owned()),
            false => Self::File(path.to_owned(), error.into()),
        }
    }
}

/// These can't be cloned.
macro_rules! shared {
    ($($variant:ident($error:ty)),*) => {$(
        impl From<$error> for HostError {
            fn from(error: $error) -> Self {
                Self::$variant(error.into())
            }
        }
    )*};
}

shared!(Folder(Unreadable), Url(UrlError), Http(HttpError), System(io::Error), Task(JoinError));

impl From<String> for HostError {
    fn from(why: String) -> Self {
        Self::Unusable(why)
    }
}

impl From<&Self> for HostError {
    fn from(error: &Self) -> Self {
        error.clone()
    }
}

/// For the summary of a check, or the output of a step.
impl From<HostError> for String {
    fn from(error: HostError) -> Self {
        error.to_string()
    }
}
