//! Tests `hearten-sim test`: the tests in the shipped documents pass, a failed test explains why,
//! errors name the file and line, and an interrupt leaves no incomplete output.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use serde_json::Value;
use std::{
    io::{BufRead, BufReader, Read},
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
};

fn command(arguments: &[&str]) -> Command {
    let project = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    // Background jobs of a shell ignore interrupts, and child processes inherit this. `env`
    // restores the default.
    let mut command = Command::new("env");
    command.args(["--default-signal=INT", env!("CARGO_BIN_EXE_hearten-sim"), "test"]);
    command.args(arguments).current_dir(project);
    command
}

fn test(arguments: &[&str]) -> (Option<i32>, String, String) {
    let Output { status, stdout, stderr } = command(arguments).output().unwrap();
    (status.code(), String::from_utf8(stdout).unwrap(), String::from_utf8(stderr).unwrap())
}

fn file(name: &str, text: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(&path, text).unwrap();
    path
}

const CHECK: &str = "[[check]]\nname = \"web\"\nevery = \"2s\"\ncommand = \"true\"\n";
const RUNBOOK: &str = "[[runbook]]\nname = \"heal\"\non = { check = \"web\" }\n\
                       [[runbook.step]]\nname = \"restart\"\nrun = \"true\"\n";
const FAILS: &str = "[[test]]\nname = \"it is restarted\"\nhosts = { a = {} }\n\
                     given = [{ at = \"5s\", host = \"a\", check = \"web\", says = \"fail\" }]\n";

#[test]
#[ignore = "slow"]
fn shipped_documents_pass_their_tests() {
    let (code, message, _) = test(&["node/documents"]);
    assert_eq!(code, Some(0), "{message}");
    assert!(message.lines().filter(|line| line.starts_with("ok ")).count() >= 10, "{message}");
    for one in
        ["node/documents/web.toml", "node/documents/silent.toml", "node/documents/takeover.toml"]
    {
        let (code, message, _) = test(&[one, "--seed", "7"]);
        assert_eq!(code, Some(0), "{message}");
    }
}

#[test]
fn the_example_in_the_readme_passes() {
    let project = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let readme = std::fs::read_to_string(project.join("README.md")).unwrap();
    let example = readme.split("```toml\n").nth(1).unwrap().split("```").next().unwrap();
    let path = file("readme.toml", example);
    let (code, message, wrong) = test(&[path.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{message}{wrong}");
    assert!(message.starts_with("ok "), "{message}");
}

#[test]
fn files_given_together_form_one_set_of_documents() {
    let checks = file("apart/checks.toml", CHECK);
    let expect = "expect = [{ step = \"restart\", within = \"15s\" }]\n";
    let tests = file("apart/tests.toml", &format!("{RUNBOOK}{FAILS}{expect}"));
    let (checks, tests) = (checks.to_str().unwrap(), tests.to_str().unwrap());
    let (code, message, _) = test(&[checks, tests]);
    assert_eq!(code, Some(0), "{message}");
    assert_eq!(test(&[Path::new(tests).parent().unwrap().to_str().unwrap()]).0, Some(0));
    let (code, _, wrong) = test(&[tests]);
    assert_eq!(code, Some(2));
    assert!(wrong.contains("there is no check \"web\""), "{wrong}");
}

#[test]
fn failed_test_reports_what_was_expected_and_what_happened() {
    let expect = "expect = [{ step = \"restart\" }, { incident = \"resolved\" }]\n";
    let path = file("unmet.toml", &format!("{CHECK}{RUNBOOK}{FAILS}{expect}"));
    let path = path.to_str().unwrap();
    let (code, message, _) = test(&[path]);
    assert_eq!(code, Some(7));
    for part in [
        &format!("FAILED  {path}:11: it is restarted"),
        &format!("{path}:15: expected: an incident is resolved"),
        "but: it did not happen",
        "0:05.0  given: check \"web\" says fail on a",
        "a executes step \"restart\" for a",
        "handed over to a person",
        "1 test: 0 ok, 1 failed",
    ] {
        assert!(message.contains(part), "{part}\n{message}");
    }
    let (code, message, _) = test(&[path, "--json"]);
    assert_eq!(code, Some(7));
    let json: Value = serde_json::from_str(&message).unwrap();
    assert_eq!((&json["schema"], &json["held"]), (&1.into(), &false.into()));
    let one = &json["tests"][0];
    assert_eq!((&one["name"], &one["line"]), (&"it is restarted".into(), &11.into()));
    assert_eq!(one["faults"][0]["line"], 15);
    assert_eq!(one["timeline"][0]["at"], "5s");
}

#[test]
fn invalid_input_exits_with_code_2_and_runs_no_test() {
    let broken = file("broken.toml", &format!("{CHECK}{RUNBOOK}{FAILS}expcet = []\n"));
    let (code, message, wrong) = test(&[broken.to_str().unwrap()]);
    assert_eq!((code, message.as_str()), (Some(2), ""));
    assert!(wrong.contains("broken.toml:15: test \"it is restarted\": unknown key \"expcet\""));
    let without = file("without.toml", CHECK);
    let (code, _, wrong) = test(&[without.to_str().unwrap()]);
    assert_eq!(code, Some(2));
    assert!(wrong.contains("there is no [[test]]"), "{wrong}");
    for wrong in [&["no-such.toml"][..], &["/dev/zero"], &["node/documents", "--only", "xyz"], &[]]
    {
        assert_eq!(test(wrong).0, Some(2), "{wrong:?}");
    }
}

#[test]
fn interrupt_or_closed_output_ends_the_run_at_once() {
    let week = "expect_no = [{ step = \"reboot\" }]\nlasts = \"190h\"\n";
    let reboot = "[[runbook.step]]\nname = \"reboot\"\nrun = \"true\"\n";
    let quick = FAILS.replace("it is restarted", "a quick one");
    let quick = format!("{quick}expect = [{{ step = \"restart\" }}]\n");
    let path = file("week.toml", &format!("{CHECK}{RUNBOOK}{reboot}{quick}{FAILS}{week}"));
    for json in [false, true] {
        let mut arguments = vec![path.to_str().unwrap()];
        arguments.extend(json.then_some("--json"));
        let mut child =
            command(&arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        // The first progress message shows that the long test is running.
        let mut stderr = BufReader::new(child.stderr.take().unwrap());
        let mut progress = String::new();
        stderr.read_line(&mut progress).unwrap();
        assert!(progress.ends_with("of 7d22h in virtual time\n"), "{progress}");
        let interrupt = format!("kill -s INT {}", child.id());
        assert!(Command::new("sh").args(["-c", &interrupt]).status().unwrap().success());
        assert!(!child.wait().unwrap().success());
        let mut message = String::new();
        child.stdout.take().unwrap().read_to_string(&mut message).unwrap();
        if json {
            assert_eq!(message, "", "no half of an object");
        } else {
            assert!(
                message.starts_with("ok ") && message.ends_with(")\n"),
                "whole lines: {message}"
            );
        }
    }
    let mut child = command(&["node/documents"]).stdout(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    assert_eq!(child.wait().unwrap().code(), Some(0));
}
