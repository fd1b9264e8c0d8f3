//! Other releases of Hearten, for tests of upgrades.

use crate::hearten;
use anyhow::{Context, Result, ensure};
use node_setup::release::Release;
use protocol::types::format::Format;
use std::{
    fs::{self, File},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    process::Command,
};

/// A copy of the binary under test without symbols, so that it is sent faster.
pub fn stripped(path: PathBuf) -> Result<PathBuf> {
    ensure!(Command::new("strip").arg("-o").arg(&path).arg(hearten()).status()?.success());
    Ok(path)
}

/// The binary in `HEARTEN_OLD_BIN`, or a copy of `new` that only supports the oldest format.
///
/// The copy has the same code. So it tests how formats are negotiated, but not how they are encoded.
pub fn older(new: &Path) -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("HEARTEN_OLD_BIN") {
        return Ok(path.into());
    }
    let Release { version, newest_format, .. } = describe(new)?;
    let stamp = |format, version| format!("hearten-release format={format} version={version}");
    let found = Command::new("grep")
        .args(["-abo", "-F", &stamp(newest_format, &version)])
        .arg(new)
        .output()?;
    let found = String::from_utf8(found.stdout)?;
    let offset = found.split_once(':').context("the binary has no stamp")?.0.parse()?;
    let path = new.with_extension("old");
    fs::copy(new, &path)?;
    let zeros = version.replace(|c: char| c.is_ascii_digit(), "0");
    File::options()
        .write(true)
        .open(&path)?
        .write_all_at(stamp(Format::OLDEST, &zeros).as_bytes(), offset)?;
    // A child of a parallel test can hold the file open for a moment.
    crate::until("the copy runs", || describe(&path).ok())?;
    Ok(path)
}

/// A script that runs the binary under test. For the agent of `host`, it first runs `fault`.
pub fn faulty(path: &Path, host: &str, fault: &str) -> Result<()> {
    let real = hearten();
    let script = format!(
        "#!/bin/sh\ncase \"$*\" in */{host}\\ run) {fault};; esac\nexec {} \"$@\"\n",
        real.display()
    );
    Ok(test_support::write_script(path, &script)?)
}

pub fn describe(binary: &Path) -> Result<Release> {
    Ok(serde_json::from_slice(&Command::new(binary).args(["debug", "release"]).output()?.stdout)?)
}
