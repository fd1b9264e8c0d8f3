//! The demo: it can be stopped at any time and leaves nothing behind.

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};
use std::{
    fs,
    io::{BufRead, BufReader, Read},
    os::unix::ffi::OsStrExt,
    path::Path,
    process::{Child, ChildStdout, Command, Stdio},
    time::Duration,
};
use tempfile::TempDir;
use tests::{hearten, until, until_within};

/// Shorter than all timeouts of the demo itself.
const AT_ONCE: Duration = Duration::from_secs(20);

struct Demo {
    process: Child,
    lines: BufReader<ChildStdout>,
    folder: TempDir,
}

impl Demo {
    fn start(arguments: &[&str]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let mut command = Command::new(hearten());
        command.arg("demo").args(arguments).env("TMPDIR", folder.path());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn()?;
        let lines = BufReader::new(process.stdout.take().context("its output")?);
        Ok(Self { process, lines, folder })
    }

    /// Reads the output up to the line that contains these words.
    fn answer(&mut self, words: &str) -> Result<String> {
        let mut scenario = String::new();
        while !scenario.lines().last().is_some_and(|line| line.contains(words)) {
            let read = self.lines.read_line(&mut scenario)?;
            if read == 0 {
                let mut why = String::new();
                self.process.stderr.take().context("its errors")?.read_to_string(&mut why)?;
                bail!("the story ends before {words:?}:\n{scenario}{why}");
            }
        }
        let wide = scenario
            .lines()
            .find(|line| line.chars().count() > 80 && !line.contains("hearten-demo-"));
        anyhow::ensure!(wide.is_none(), "too wide: {wide:?}");
        Ok(scenario)
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let pid = Pid::from_child(&self.process);
        Ok(kill_process(pid, signal)?)
    }

    /// Waits until the demo ends. Returns whether it succeeded.
    fn ended(&mut self) -> Result<bool> {
        let status =
            until_within(AT_ONCE, "the demo ends", || self.process.try_wait().ok().flatten())?;
        Ok(status.success())
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        // Also cleans up after a failed test.
        for pid in running(self.folder.path()) {
            kill_process(pid, Signal::KILL).ok();
        }
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

fn running(folder: &Path) -> Vec<Pid> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let named = entries.filter_map(|entry| {
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        let line = fs::read(entry.path().join("cmdline")).ok()?;
        let folder = folder.as_os_str().as_bytes();
        line.windows(folder.len()).any(|part| part == folder).then_some(pid)
    });
    named.collect()
}

fn is_empty(folder: &Path) -> bool {
    fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none())
}

#[test]
fn interrupted_demo_leaves_no_processes_or_files() -> Result<()> {
    for words in ["founded the mesh", "joined with a token", "is dead"] {
        let mut demo = Demo::start(&["--hosts", "3"])?;
        demo.answer(words)?;
        demo.signal(Signal::INT)?;
        demo.answer("stopping")?;
        assert!(!demo.ended()?, "it was not told to its end");
        assert_eq!(running(demo.folder.path()), [], "after {words:?}");
        assert!(is_empty(demo.folder.path()), "after {words:?}");
    }
    Ok(())
}

#[test]
#[ignore = "slow"]
fn demo_with_keep_ends_all_processes_but_keeps_its_data() -> Result<()> {
    let mut demo = Demo::start(&["--hosts", "3", "--keep"])?;
    let scenario = demo.answer("Ctrl-C ends it")?;
    assert!(scenario.contains("was brought back by a neighbor"), "{scenario}");
    assert!(
        scenario.contains("+ listen 127.0.0.1.") && scenario.contains("is restored"),
        "{scenario}"
    );
    // Three agents and the service. Steps have started most of them.
    until("all of them run", || (running(demo.folder.path()).len() >= 4).then_some(()))?;
    demo.signal(Signal::TERM)?;
    demo.answer("its data and logs are in")?;
    assert!(demo.ended()?, "it did what it was asked to");
    assert_eq!(running(demo.folder.path()), []);
    assert!(!is_empty(demo.folder.path()), "its data are kept");
    Ok(())
}
