//! Where the facts about a host are read.

use std::{
    io,
    path::{Path, PathBuf},
};

/// Where to find the facts. Only tests change these places.
#[derive(Debug, Clone)]
pub struct Places {
    pub proc: PathBuf,
    /// This path exists only on hosts that run systemd.
    pub systemd: PathBuf,
    pub systemctl: String,
}

impl Default for Places {
    fn default() -> Self {
        Self {
            proc: PathBuf::from("/proc"),
            systemd: PathBuf::from("/run/systemd/system"),
            systemctl: "systemctl".to_owned(),
        }
    }
}

/// Formats a system error together with its path.
pub fn why(path: &Path, error: &io::Error) -> String {
    let shown = path.display();
    if error.kind() == io::ErrorKind::NotFound {
        format!("{shown} does not exist")
    } else {
        format!("{shown}: {error}")
    }
}
