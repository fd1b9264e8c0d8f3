//! Keeps the logs of each test's latest run.
//!
//! A mesh can't tell whether its test is about to return an error, so it always saves them. Cargo
//! shows the line with their folder only for a test that has failed.

use anyhow::{Context, Result};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// The folder for the test on this thread.
pub fn folder() -> PathBuf {
    let all = std::env::var_os("HEARTEN_LOGS")
        .map_or_else(|| crate::build_folder().with_file_name("logs"), PathBuf::from);
    all.join(std::thread::current().name().unwrap_or("unnamed").replace("::", "."))
}

/// Copies the files `*.log` from the folder of a mesh.
pub(crate) fn save(mesh: &Path) -> Result<()> {
    let folder = folder();
    fs::create_dir_all(&folder).with_context(|| format!("creating {}", folder.display()))?;
    for entry in fs::read_dir(mesh)? {
        let entry = entry?;
        if entry.file_type()?.is_file() && entry.path().extension().is_some_and(|end| end == "log")
        {
            fs::copy(entry.path(), folder.join(entry.file_name()))?;
        }
    }
    eprintln!("The logs are in {}.", folder.display());
    Ok(())
}
