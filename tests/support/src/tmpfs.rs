//! Gives a test a file system that no other process sees.

use std::{path::Path, process::Command};

/// Runs the current test again in a mount namespace, with an empty tmpfs of this size over
/// `folder`. There, the variable `HEARTEN_TMPFS` names that folder. Needs root.
///
/// # Panics
/// Unless that run passes.
pub fn repeat_with_tmpfs(folder: &Path, size: &str) {
    let script = format!(r#"mount -t tmpfs -o size={size} none "$HEARTEN_TMPFS"; exec "$@""#);
    let done = Command::new("unshare")
        .args(["--mount", "sh", "-ec", &script, "-"])
        .arg(std::env::current_exe().expect("a test knows its own path"))
        .args(["--include-ignored", "--exact"])
        .arg(std::thread::current().name().expect("the thread has the name of its test"))
        .env("HEARTEN_TMPFS", folder)
        .output()
        .expect("install util-linux");
    assert!(String::from_utf8_lossy(&done.stdout).contains("ok. 1 passed"), "{done:?}");
}
