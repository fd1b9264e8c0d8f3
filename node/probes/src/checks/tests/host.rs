//! Tests for the checks of processes, units, file systems, memory, load and files, on this host.

use super::*;
use node_system::facts::{Facts, places::Places};
use std::{fs, path::Path, process::Child};
use test_support::waiting::{alive_with, until};

/// A process with a unique name. It is killed when the test ends.
struct Sleeper {
    child: Child,
    name: String,
    folder: tempfile::TempDir,
}

impl Sleeper {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let name = format!("s{:08x}", rand::random::<u32>());
        let program = folder.path().join(&name);
        // A copy could not run while another test forks with the open file.
        std::os::unix::fs::symlink("/bin/sleep", &program).unwrap();
        let child = std::process::Command::new(&program).arg("60").spawn().unwrap();
        Self { child, name, folder }
    }
}

impl Drop for Sleeper {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

#[tokio::test]
async fn processes_are_counted_by_name_pattern_and_user() {
    let mut sleeper = Sleeper::start();
    let name = sleeper.name.clone();
    until("it has its name", || !alive_with(&name).is_empty()).await;
    let ran = run(&format!("process = \"{name}\"")).await;
    assert_eq!((ran.verdict, ran.summary), (Verdict::Pass, format!("1 process called {name}")));
    assert!(ran.output.contains(&sleeper.folder.path().display().to_string()), "{}", ran.output);
    let pattern = format!("process = {{ pattern = \"{name} [0-9]+$\", max = 1 }}");
    assert_eq!(run(&pattern).await.verdict, Verdict::Pass);
    let ran = run(&format!("process = {{ name = \"{name}\", min = 2 }}")).await;
    assert_eq!(ran.verdict, Verdict::Fail);
    assert_eq!(ran.summary, format!("1 process called {name}; wanted at least 2"));
    assert_eq!(ran.data[0].value, Some(1.0));
    let other = rustix::process::geteuid().as_raw() + 1;
    let ran = run(&format!("process = {{ name = \"{name}\", user = \"{other}\" }}")).await;
    assert_eq!(ran.verdict, Verdict::Fail);
    let ran = run(&format!("process = {{ name = \"{name}\", max = 0 }}")).await;
    assert_eq!(ran.verdict, Verdict::Fail, "one too many: {}", ran.summary);

    let tools = tools();
    let lines = format!("process = \"{name}\"");
    assert_eq!(run_with(&tools, &lines, LONG).await.verdict, Verdict::Pass);
    sleeper.child.kill().unwrap();
    // The process becomes a zombie, because nothing has waited for it. A zombie must not count.
    let ended = || {
        fs::read_to_string(format!("/proc/{}/stat", sleeper.child.id())).unwrap().contains(") Z")
    };
    while !ended() {
        time::sleep(Duration::from_millis(5)).await;
    }
    tools.facts.forget();
    assert_eq!(run_with(&tools, &lines, LONG).await.verdict, Verdict::Fail);
}

#[tokio::test(start_paused = true)]
async fn checks_share_one_scan_of_the_process_table() {
    let tools = tools();
    for _ in 0..5 {
        run_with(&tools, "process = { name = \"no-such\", min = 0 }", LONG).await;
    }
    assert_eq!(tools.facts.collections(), 1);
}

#[tokio::test]
async fn disk_check_covers_space_and_inodes() {
    let ran = run("disk = { path = \"/\", warn = 100, fail = 100 }").await;
    assert!(matches!(ran.verdict, Verdict::Pass | Verdict::Fail), "{}", ran.summary);
    assert!(ran.summary.starts_with("/ is "), "{}", ran.summary);
    assert_eq!(ran.data[0].label, "/");
    let ran = run("disk = { path = \"/\", fail = 1, inodes_fail = 100 }").await;
    assert_eq!(ran.verdict, Verdict::Fail, "{}", ran.summary);
    let ran = run("disk = { path = \"/proc/self\", fail = 1 }").await;
    assert_eq!(ran.verdict, Verdict::Pass, "it holds nothing: {}", ran.summary);
    let ran = run("disk = \"/no/such/path\"").await;
    assert_eq!(
        (ran.verdict, ran.summary.as_str()),
        (Verdict::Unknown, "/no/such/path does not exist")
    );
}

#[tokio::test]
async fn memory_and_load_of_this_host_can_be_read() {
    let ran = run("memory = { fail = 100 }").await;
    assert!(ran.summary.contains(" % of "), "{}", ran.summary);
    assert!(ran.data[0].value.is_some_and(|used| used > 0.0 && used <= 100.0));
    let ran = run("load = { fail = 9999 }").await;
    assert_eq!(ran.verdict, Verdict::Pass, "{}", ran.summary);
}

fn elsewhere(files: &[(&str, &str)]) -> (tempfile::TempDir, Tools) {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        fs::write(folder.path().join(name), text).unwrap();
    }
    let places = Places { proc: folder.path().to_owned(), ..Places::default() };
    (folder, Tools { facts: Facts::of(places), ..tools() })
}

#[tokio::test]
async fn reclaimable_memory_counts_as_free() {
    let meminfo = "MemTotal: 1024000 kB\nMemFree: 1000 kB\nMemAvailable: 204800 kB\n";
    let (_folder, tools) = elsewhere(&[("meminfo", meminfo)]);
    let ran = run_with(&tools, "memory = { warn = 80, fail = 90 }", LONG).await;
    assert_eq!((ran.verdict, ran.summary.as_str()), (Verdict::Warn, "80 % of 1000 MiB are used"));
    let (_folder, tools) = elsewhere(&[("meminfo", "nonsense\n")]);
    assert_eq!(run_with(&tools, "memory = { fail = 1 }", LONG).await.verdict, Verdict::Unknown);
}

#[tokio::test]
async fn load_is_divided_by_the_number_of_processors() {
    let files =
        [("loadavg", "8.00 3.99 1.00 1/2 3\n"), ("stat", "cpu 1\ncpu0 1\ncpu1 1\nintr 5\n")];
    let (_folder, tools) = elsewhere(&files);
    for (minutes, verdict) in [(1, Verdict::Fail), (5, Verdict::Warn), (15, Verdict::Pass)] {
        let lines = format!("load = {{ warn = 1.5, fail = 4, minutes = {minutes} }}");
        let ran = run_with(&tools, &lines, LONG).await;
        assert_eq!(ran.verdict, verdict, "{}", ran.summary);
    }
    let (_folder, tools) = elsewhere(&[]);
    assert_eq!(run_with(&tools, "load = { fail = 1 }", LONG).await.verdict, Verdict::Unknown);
}

#[tokio::test]
async fn file_check_fails_for_missing_old_or_small_files() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("backup");
    let shown = path.display();
    let tools = tools();
    let look = async |more: &str| {
        run_with(&tools, &format!("file = {{ path = \"{shown}\"{more} }}"), LONG).await
    };
    let ran = look("").await;
    assert_eq!((ran.verdict, ran.summary), (Verdict::Fail, format!("{shown} does not exist")));
    fs::write(&path, "four").unwrap();
    assert_eq!(look(", max_age = \"1m\", min_bytes = 4").await.verdict, Verdict::Pass);
    let ran = look(", min_bytes = 5").await;
    assert_eq!(ran.summary, format!("{shown} holds 4 bytes; expected at least 5"));
    assert_eq!(ran.verdict, Verdict::Fail);
    let yesterday = std::time::SystemTime::now() - Duration::from_secs(86_400);
    fs::File::options().write(true).open(&path).unwrap().set_modified(yesterday).unwrap();
    let ran = look(", max_age = \"2h\"").await;
    assert_eq!(ran.verdict, Verdict::Fail);
    assert!(ran.summary.starts_with(&format!("{shown} was written 1d")), "{}", ran.summary);
    assert!(ran.summary.ends_with(" ago; the limit is 2h"), "{}", ran.summary);
    assert_eq!(look("").await.verdict, Verdict::Pass, "any age will do");
}

/// A fake `systemctl` that lists two units and knows a third one by name.
const SYSTEMCTL: &str = r#"#!/bin/sh
show() { printf 'Id=%s\nLoadState=%s\nActiveState=%s\nSubState=%s\n\n' "$@"; }
case "$5" in
'*') show good.service loaded active running; show loop.service loaded activating auto-restart ;;
good.service) show good.service loaded active running ;;
loop.service) show loop.service loaded activating auto-restart ;;
once.service) show once.service loaded inactive dead ;;
broken.service) echo "Failed to connect to bus" >&2; exit 1 ;;
*) show "$5" not-found inactive dead ;;
esac
"#;

#[tokio::test]
async fn unit_check_passes_only_for_active_units() {
    let folder = tempfile::tempdir().unwrap();
    let systemctl = folder.path().join("systemctl");
    test_support::write_script(&systemctl, SYSTEMCTL).unwrap();
    let systemctl = systemctl.to_string_lossy().into_owned();
    let places = Places { systemd: folder.path().into(), systemctl, ..Places::default() };
    let tools = Tools { facts: Facts::of(places), ..tools() };
    for (unit, verdict, summary) in [
        ("good", Verdict::Pass, "good.service is active (running)"),
        ("loop", Verdict::Fail, "loop.service is activating (auto-restart)"),
        ("once", Verdict::Fail, "once.service is inactive (dead)"),
        ("none", Verdict::Fail, "there is no unit none.service"),
        ("broken", Verdict::Unknown, "Failed to connect to bus"),
    ] {
        let ran = run_with(&tools, &format!("unit = \"{unit}.service\""), LONG).await;
        assert_eq!((ran.verdict, ran.summary.as_str()), (verdict, summary));
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn unit_check_is_unknown_without_systemd() {
    if Path::new("/run/systemd/system").exists() {
        return test_support::repeat_with_tmpfs(Path::new("/run"), "1m");
    }
    let ran = run("unit = \"ssh.service\"").await;
    assert_eq!(
        (ran.verdict, ran.summary.as_str()),
        (Verdict::Unknown, "this host is not run by systemd")
    );
}
