//! Tests with real processes: their limits, and how their end is noticed.

use super::*;
use crate::service_watch::ServiceWatch;
use node_system::managers::systemd::systemctl;
use rustix::process::{Pid, Signal, kill_process};
use std::process::{Child, Command};

/// Tokio's child would hold a handle of the process, as a watch does.
struct Started(Child);

impl Drop for Started {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

fn start(script: &str, pidfile: &std::path::Path) -> Started {
    let child = Started(Command::new("sh").args(["-c", script]).spawn().unwrap());
    std::fs::write(pidfile, format!("{}\n", child.0.id())).unwrap();
    child
}

#[tokio::test]
async fn pidfile_names_a_process_with_limits() {
    let (folder, tools) = (tempfile::tempdir().unwrap(), tools());
    let pidfile = folder.path().join("a.pid");
    let look = async |keys: &str| {
        run_with(
            &tools,
            &format!("process = {{ pidfile = '{}', {keys} }}", pidfile.display()),
            LONG,
        )
        .await
    };
    is(&look("min = 1").await, Verdict::Fail, "0 processes named in");
    std::fs::write(&pidfile, "-1").unwrap();
    is(&look("min = 1").await, Verdict::Unknown, "does not begin with the ID");
    let _child = start("while :; do :; done", &pidfile);
    is(&look("host_only = true, memory_fail = '1GiB'").await, Verdict::Pass, "1 process");
    is(&look("name = 'other'").await, Verdict::Fail, "0 processes");
    // A new process has neither memory nor processor time until it has run.
    let exceeds = async |limit: &str| loop {
        let run = look(limit).await;
        if run.verdict != Verdict::Pass {
            return run;
        }
        time::sleep(SHORT).await;
    };
    for (limit, verdict, part) in [
        ("cpu_fail = 1", Verdict::Fail, "% of a core"),
        ("memory_warn = '1KiB'", Verdict::Warn, "MiB of memory"),
    ] {
        is(&time::timeout(12 * LONG, exceeds(limit)).await.unwrap(), verdict, part);
    }
    std::fs::write(&pidfile, std::process::id().to_string()).unwrap();
    is(&look("children = true, max = 1").await, Verdict::Fail, "with children");
}

#[tokio::test]
async fn only_a_fatal_signal_is_a_crash() {
    for (signal, is_crash) in
        [(Signal::KILL, true), (Signal::SEGV, true), (Signal::TERM, false), (Signal::USR1, false)]
    {
        let pidfile = tempfile::NamedTempFile::new().unwrap();
        let child = start("ulimit -c 0; exec sleep 600", pidfile.path());
        let (watch, mut ends) = ServiceWatch::new(Facts::default());
        let check = spec(&format!("process = {{ pidfile = '{}' }}", pidfile.path().display()));
        let pid = child.0.id();
        watch.follow(&check, Verdict::Pass);
        let is_watched = || {
            let mut files = std::fs::read_dir("/proc/self/fdinfo").unwrap().flatten();
            files.any(|file| {
                std::fs::read_to_string(file.path())
                    .is_ok_and(|text| text.contains(&format!("\nPid:\t{pid}\n")))
            })
        };
        time::timeout(LONG, async {
            while !is_watched() {
                time::sleep(SHORT / 30).await
            }
        })
        .await
        .unwrap();
        kill_process(Pid::from_raw(pid.cast_signed()).unwrap(), signal).unwrap();
        let ended = time::timeout(LONG, ends.recv()).await.unwrap().unwrap();
        assert_eq!((ended.check, ended.is_crash), (check.name, is_crash), "{signal:?}");
    }
}

#[test]
fn unit_has_crashed_only_if_no_one_has_stopped_it_and_nothing_starts_it() {
    for (state, result, more, [exit, left_active], has_crashed) in [
        ("failed", "signal", "", [5, 6], true),
        ("deactivating", "signal", "Restart=no", [5, 6], true),
        ("deactivating", "signal", "Restart=always", [5, 6], false),
        ("failed", "signal", "Job=7", [5, 6], false),
        ("failed", "exit-code", "", [6, 5], false),
        ("failed", "watchdog", "", [6, 5], true),
        ("failed", "exit-code", "", [6, 0], true),
        ("inactive", "success", "", [5, 6], false),
    ] {
        let properties = format!(
            "Id=a\nActiveState={state}\nResult={result}\nExecMainStartTimestampMonotonic=1\n\
             ExecMainExitTimestampMonotonic={exit}\nActiveExitTimestampMonotonic={left_active}\n{more}"
        );
        assert_eq!(
            systemctl::parse(&properties).unwrap().final_end().is_some_and(|end| end.is_failure()),
            has_crashed,
            "{properties}"
        );
    }
}
