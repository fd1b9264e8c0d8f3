//! Writes the inputs of decisions to a file, for the corpus that the tests replay.
//!
//! It is off unless `HEARTEN_RECORD` names a file. That file has the settings and the logs of services, with their
//! passwords, so only its owner can read it.

use parking_lot::Mutex;
use protocol::types::time::Timestamp;
use serde::Serialize;
use std::{
    fs::{File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
    sync::LazyLock,
};

static FILE: LazyLock<Option<Mutex<File>>> = LazyLock::new(|| {
    let path = std::env::var_os("HEARTEN_RECORD")?;
    let opened = create(Path::new(&path));
    let warn = |error: &io::Error| tracing::warn!(?path, %error, "decisions are not recorded");
    opened.inspect_err(warn).ok().map(Mutex::new)
});

/// An existing file may be a link, or open to others.
fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)
}

pub fn is_on() -> bool {
    FILE.is_some()
}

/// Adds a line of JSON. This call blocks.
pub fn add(decision: &str, at: Timestamp, inputs: &impl Serialize) {
    let Some(file) = &*FILE else { return };
    let line = serde_json::to_string(inputs)
        .map(|inputs| format!("{{\"at\":{},\"{decision}\":{inputs}}}\n", at.millis()));
    let written = line.map_err(io::Error::from).and_then(|it| file.lock().write_all(it.as_bytes()));
    if let Err(error) = written {
        tracing::warn!(%error, "a decision is not recorded");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{PermissionsExt, symlink};

    #[test]
    fn file_is_new_and_private() {
        let folder = tempfile::tempdir().unwrap();
        let [path, link] = ["record", "link"].map(|name| folder.path().join(name));
        assert_eq!(create(&path).unwrap().metadata().unwrap().permissions().mode() & 0o077, 0);
        symlink(folder.path().join("elsewhere"), &link).unwrap();
        assert!(create(&path).is_err() && create(&link).is_err());
    }
}
