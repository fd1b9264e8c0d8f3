//! Hands a command over to the binary of the last `hearten upgrade`, if the mesh has outgrown the installed one.

use super::format;
use anyhow::{Result, ensure};
use node_daemon::upgrade::binaries::Binaries;
use node_setup::data_dir;
use std::{
    os::unix::{fs::MetadataExt, process::CommandExt},
    path::Path,
    process::Command,
};

/// These are about this very binary, or must never depend on another one.
const OWN: [&str; 11] = [
    "run",
    "up",
    "job",
    "pause",
    "debug",
    "man",
    "completions",
    "demo",
    "guard",
    "supervise",
    "launch",
];

/// Returns only if this binary has to carry out the command.
pub(super) fn hand_over(data: &Path, command: &str) {
    if OWN.contains(&command) || !data_dir::has_newer_format(data) {
        return;
    }
    if let Err(error) = run_current(&Binaries::of(data)) {
        format::message(&format!(
            "warning: the binary of the last upgrade can't run this command: {error:#}"
        ));
    }
}

fn run_current(binaries: &Binaries) -> Result<()> {
    let Some(name) = binaries.current() else { return Ok(()) };
    let path = binaries.path(&name);
    let (file, own) = (path.metadata()?, Path::new("/proc/self/exe").metadata()?);
    if (file.dev(), file.ino()) == (own.dev(), own.ino()) {
        return Ok(());
    }
    // Root must not run what the agent of another user has stored, or could swap.
    let me = rustix::process::geteuid().as_raw();
    for part in std::path::absolute(&path)?.ancestors().chain(path.canonicalize()?.ancestors()) {
        ensure!(
            [0, me].contains(&part.symlink_metadata()?.uid()),
            "{} belongs to another user",
            part.display()
        );
    }
    Err(Command::new(binaries.verified(&name)?).args(std::env::args_os().skip(1)).exec().into())
}
