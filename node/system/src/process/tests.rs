//! Tests for commands that behave well and commands that do not, with real processes.

use super::*;
use std::fs;
use test_support::waiting::{HOUR, alive_with, must_end, skip_an_hour_when, until};

fn environment() -> Environment {
    Environment::from(std::collections::BTreeMap::from([(
        "HEARTEN_HOST".to_owned(),
        "web-1".to_owned(),
    )]))
}

async fn run_script(script: &str, limits: RunOptions) -> CommandResult {
    run(&Command::Script(script.to_owned()), &environment(), limits, &CancellationToken::new())
        .await
}

async fn run_argv(argv: &[&str]) -> CommandResult {
    let command = Command::Argv(argv.iter().map(|&element| element.to_owned()).collect());
    run(&command, &environment(), seconds(60), &CancellationToken::new()).await
}

const fn seconds(seconds: u64) -> RunOptions {
    RunOptions::new(Duration::from_secs(seconds))
}

/// Runs a script, and moves the clock to its time limit when it has created the file `READY`.
async fn time_out_when_ready(script: &str, grace: Duration) -> CommandResult {
    let folder = tempfile::tempdir().unwrap();
    let ready = folder.path().join("ready");
    let script = script.replace("READY", ready.to_str().unwrap());
    let running = run_script(&script, RunOptions { grace, ..RunOptions::new(HOUR) });
    skip_an_hour_when(|| ready.exists(), running).await
}

/// A unique word that marks the command lines of a test's processes.
fn unique_word() -> String {
    format!("word{:032x}", rand::random::<u128>())
}

#[tokio::test]
async fn exit_code_and_ordered_output_of_both_streams_are_returned() {
    let ran = run_script("echo one; echo two >&2; echo three; exit 7", seconds(60)).await;
    assert_eq!(ran.end, ExitReason::Exited(7));
    assert_eq!(ran.output, "one\ntwo\nthree\n");
    assert!(ran.pid.is_some() && ran.survivors.is_empty());
    assert!(run_script("true", seconds(60)).await.end.is_success());
    assert_eq!(run_script("kill -9 $$", seconds(60)).await.end, ExitReason::Signalled(9));
}

#[tokio::test]
async fn command_does_not_inherit_the_environment_of_the_agent() {
    // The variables that Cargo sets for this process stand for the agent's secrets.
    assert!(std::env::var_os("CARGO_MANIFEST_DIR").is_some());
    let ran = run_script("env; echo \"in $(pwd) $(umask)\"; cat", seconds(60)).await;
    assert_eq!(ran.end, ExitReason::Exited(0), "{}", ran.output);
    assert!(ran.output.contains("HEARTEN_HOST=web-1\n"), "{}", ran.output);
    assert!(ran.output.ends_with("in / 0077\n"), "{}", ran.output);
    for line in ran.output.lines().filter(|line| line.contains('=')) {
        let name = line.split('=').next().unwrap();
        // The shell itself sets PWD, OLDPWD, SHLVL and _.
        let fits = ["PATH", "HOME", "LANG", "PWD", "OLDPWD", "SHLVL", "_"].contains(&name);
        assert!(fits || name.starts_with("HEARTEN_"), "{line}");
    }
}

#[tokio::test]
async fn arguments_are_not_interpreted_by_a_shell() {
    let ran = run_argv(&["printf", "%s|", "$HEARTEN_HOST", "$HOME", "a;b `c` $(d)"]).await;
    assert_eq!(ran.output, "web-1|$HOME|a;b `c` $(d)|");
    let ran = run_argv(&["printf", "$HEARTEN_PARAM_X"]).await;
    assert!(
        matches!(&ran.end, ExitReason::NotStarted(reason) if reason.contains("$HEARTEN_PARAM_X"))
    );
}

#[tokio::test]
async fn command_that_cannot_start_reports_the_reason() {
    for (program, reason) in [
        ("/no/such/program", "/no/such/program: no such program"),
        ("no-such-program-anywhere", "no-such-program-anywhere: no such program"),
        ("/etc/passwd", "/etc/passwd: not executable"),
        ("a\0b", "nul byte"),
    ] {
        let ran = run_argv(&[program]).await;
        assert!(
            matches!(&ran.end, ExitReason::NotStarted(text) if text.contains(reason)),
            "{program:?}: {:?}",
            ran.end
        );
    }
}

#[tokio::test]
async fn script_can_print_output_after_sigterm() {
    // The script needs some time to end, so a second SIGTERM would make it print "bye" twice.
    let script = "trap 'echo bye; sleep 0.1; echo done; exit 3' TERM; echo hi; \
                  sh -c ': > READY; exec sleep 600' & wait";
    // The run ends with the script, not with the grace period.
    let ran = time_out_when_ready(script, HOUR).await;
    assert_eq!(ran.end, ExitReason::TimedOut);
    assert_eq!(ran.output, "hi\nbye\ndone\n");
}

#[tokio::test]
async fn script_that_ignores_sigterm_is_killed_after_the_grace_period() {
    let word = unique_word();
    let script = format!("trap '' TERM; echo {word} > READY; while :; do sleep 1; done");
    let ran = time_out_when_ready(&script, Duration::from_millis(300)).await;
    assert_eq!(ran.end, ExitReason::TimedOut);
    assert_eq!(alive_with(&word), Vec::<i32>::new());
}

#[tokio::test]
async fn two_hundred_children_are_killed_with_their_parent() {
    let word = unique_word();
    let script = format!(
        "trap '' TERM; i=0; while [ $i -lt 200 ]; do \
         sh -c 'trap \"\" TERM; while :; do sleep 5; done' {word} & i=$((i+1)); done; wait"
    );
    let command = Command::Script(script);
    let (environment, cancel) = (environment(), CancellationToken::new());
    let running = run(&command, &environment, RunOptions::new(HOUR), &cancel);
    let (ran, ()) = tokio::join!(running, async {
        until("all are up", || alive_with(&word).len() > 200).await;
        cancel.cancel();
    });
    assert_eq!(ran.end, ExitReason::Cancelled);
    assert_eq!(alive_with(&word), Vec::<i32>::new());
}

#[tokio::test]
async fn process_in_its_own_session_is_killed_too() {
    let word = unique_word();
    // The first process keeps its parent, the second loses it like a daemon, and the third has an
    // empty environment. All ignore SIGTERM.
    let stay = "trap \"\" TERM; while :; do sleep 1; done";
    let script = format!(
        "setsid sh -c '{stay}' {word} >/dev/null 2>&1 & \
         (setsid sh -c '({stay}) & exit' {word} >/dev/null 2>&1 &); \
         env -i setsid sh -c '{stay}' {word} >/dev/null 2>&1 & \
         sleep 60"
    );
    let command = Command::Script(script);
    let (environment, cancel) = (environment(), CancellationToken::new());
    let running = run(&command, &environment, RunOptions::new(HOUR), &cancel);
    let (ran, ()) = tokio::join!(running, async {
        // The shell is the fourth, because its command line contains the script.
        until("all are up", || alive_with(&word).len() == 4).await;
        time::sleep(Duration::from_millis(300)).await;
        cancel.cancel();
    });
    assert_eq!(ran.end, ExitReason::Cancelled);
    assert_eq!(ran.survivors, Vec::<i32>::new());
    assert_eq!(alive_with(&word), Vec::<i32>::new());
}

#[tokio::test]
async fn service_started_by_a_script_keeps_running() {
    let word = unique_word();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("alive");
    // The service holds the pipe and writes to it for as long as it runs.
    let script = format!(
        "setsid sh -c 'while :; do echo tick || exit; echo >> {}; sleep 0.05; done' {word} & \
         echo started",
        file.display()
    );
    let ran = must_end(run_script(&script, RunOptions::new(HOUR))).await;
    assert_eq!(ran.end, ExitReason::Exited(0));
    assert!(ran.output.contains("started\n"), "{}", ran.output);
    let ticks = || fs::metadata(&file).map_or(0, |metadata| metadata.len());
    let before = ticks();
    until("it goes on", || ticks() > before + 10).await;
    for pid in alive_with(&word) {
        let killed = rustix::process::kill_process(
            Pid::from_raw(pid).unwrap(),
            rustix::process::Signal::KILL,
        );
        // A fork of the loop may have ended.
        assert!(matches!(killed, Ok(()) | Err(rustix::io::Errno::SRCH)), "{killed:?}");
    }
}

#[tokio::test]
async fn excess_output_is_truncated_and_not_kept_in_memory() {
    let resident = || {
        let status = fs::read_to_string("/proc/self/status").unwrap();
        let line = status.lines().find(|line| line.starts_with("RssAnon:")).unwrap().to_owned();
        line.split_ascii_whitespace().nth(1).unwrap().parse::<u64>().unwrap()
    };
    let before = resident();
    let script = "echo first; yes | head -c 25000000; : > READY; yes";
    let ran = time_out_when_ready(script, Duration::from_millis(300)).await;
    assert_eq!(ran.end, ExitReason::TimedOut);
    assert!(ran.output.len() <= 64 * 1024, "{}", ran.output.len());
    assert!(ran.output.starts_with("first\ny\ny\n"));
    let line = ran.output.lines().find(|line| line.starts_with("[…")).unwrap();
    let left_out: u64 = line.split(' ').nth(1).unwrap().parse().unwrap();
    assert!(left_out > 23_000_000, "it was a flood: {line}");
    // Other tests run in the same process at the same time.
    assert!(resident() < before + 20_000, "{before} kB became {} kB", resident());
}

#[tokio::test]
async fn dropped_run_kills_its_processes() {
    let word = unique_word();
    let script = format!("setsid sh -c 'trap \"\" TERM; while :; do sleep 1; done' {word} & wait");
    let running = tokio::spawn(async move { run_script(&script, seconds(60)).await });
    until("both are up", || alive_with(&word).len() == 2).await;
    running.abort();
    assert!(running.await.is_err());
    until("both are gone", || alive_with(&word).is_empty()).await;
}

#[tokio::test]
async fn command_cancelled_before_its_start_does_not_run() {
    let folder = tempfile::tempdir().unwrap();
    let cancel = CancellationToken::new();
    cancel.cancel();
    let script = Command::Script(format!("touch {}/begun", folder.path().display()));
    let ran = run(&script, &environment(), seconds(60), &cancel).await;
    assert_eq!((ran.end, ran.pid), (ExitReason::Cancelled, None));
    assert!(!folder.path().join("begun").exists());
}

#[tokio::test]
async fn old_variable_reaches_only_commands_that_may_read_it() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("script");
    fs::write(&file, "echo $HEARTEN_PEER").unwrap();
    for script in ["echo $HEARTEN_PEER".to_owned(), format!("sh {}", file.display())] {
        assert_eq!(run_script(&script, seconds(60)).await.output.trim(), "web-1", "{script}");
    }
    let all = run_argv(&["env"]).await.output;
    assert!(all.contains("HEARTEN_HOST=web-1") && !all.contains("HEARTEN_PEER"), "{all}");
}
