//! The errors of the store. An error of the operating system can be temporary, so the store is
//! kept. Damaged data stays damaged, so the store is quarantined.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

/// Why the store could not be read or written.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Fault {
    /// The data is not what was written.
    #[error("the store is damaged: {0}")]
    Damage(String),
    /// The operating system returned an error, for example no space or no permission.
    #[error("{doing}: {error}")]
    Refused {
        doing: String,
        error: String,
        /// Lets the caller distinguish a full disk from other errors.
        kind: io::ErrorKind,
    },
    /// Another process, or another handle in this process, has the store open.
    #[error("the store is in use: {0}")]
    Busy(String),
    /// An earlier write failed. After a failed sync, nothing more is written, because the kernel
    /// may have dropped any of the unsynced pages.
    #[error("the store accepts no writes after an earlier failure: {0}")]
    GivenUp(String),
}

impl Fault {
    pub(crate) fn damage(why: impl Into<String>) -> Self {
        Self::Damage(why.into())
    }

    /// Classifies an I/O error. A missing file, an unexpected end of file, invalid data and a bad
    /// sector count as damage. All other errors are refusals.
    pub(crate) fn io(doing: impl Into<String>, error: &io::Error) -> Self {
        let doing = doing.into();
        let kind = error.kind();
        let damaged = matches!(
            kind,
            io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData
        ) || (kind == io::ErrorKind::Other && error.raw_os_error().is_none());
        if damaged || is_bad_sector(error) {
            Self::Damage(format!("{doing}: {error}"))
        } else {
            Self::Refused { doing, error: error.to_string(), kind }
        }
    }

    pub(crate) fn sled(doing: &str, error: sled::Error) -> Self {
        match error {
            sled::Error::Io(error) => Self::io(doing, &error),
            sled::Error::CollectionNotFound(_)
            | sled::Error::Unsupported(_)
            | sled::Error::ReportableBug(_)
            | sled::Error::Corruption { .. } => Self::Damage(format!("{doing}: {error}")),
        }
    }
}

/// Whether this is `EIO`. btrfs and ZFS also report a flipped bit in this way.
pub(crate) fn is_bad_sector(error: &io::Error) -> bool {
    error.raw_os_error() == Some(5)
}

/// Runs code that calls sled, and converts a panic into an error. sled panics on damaged files.
pub(crate) fn guarded<T>(doing: &str, work: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let text = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| panic.downcast_ref::<&str>().copied())
            .unwrap_or("no reason given");
        Err(Fault::Damage(format!("{doing}: panicked: {text}")))
    })
}

/// Whether a write has failed for lack of space. openraft passes on only the text of an error.
#[derive(Debug, Clone, Default)]
pub(crate) struct FullDisk(Arc<AtomicBool>);

impl FullDisk {
    pub(crate) fn note(&self, fault: &Fault) {
        use io::ErrorKind::{QuotaExceeded, StorageFull};
        if matches!(fault, Fault::Refused { kind: StorageFull | QuotaExceeded, .. }) {
            self.0.store(true, Ordering::Release);
        }
    }

    pub(crate) fn has_happened(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}
