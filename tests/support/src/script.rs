//! Scripts that can run at once. Linux refuses to run a file that is open for writing (`ETXTBSY`).

use std::{
    io::{self, Write},
    path::Path,
    process::{Command, Stdio},
};

/// Writes a file with mode 755. A child does that, so no other child can inherit the open file.
pub fn write_script(path: &Path, text: &str) -> io::Result<()> {
    let mut writer = Command::new("/bin/sh")
        .args(["-c", r#"cat >"$0" && chmod 755 "$0""#])
        .arg(path)
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    let sent = writer.stdin.take().expect("its input is a pipe").write_all(text.as_bytes());
    let output = writer.wait_with_output()?;
    if !output.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).into_owned()));
    }
    sent
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_runs_at_once_while_other_threads_start_children() {
        let write_and_run = || {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("a script");
            for code in 0..50 {
                write_script(&path, &format!("#!/bin/sh\nexit {code}\n")).unwrap();
                assert_eq!(Command::new(&path).status().unwrap().code(), Some(code));
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(write_and_run);
            }
        });
    }
}
