//! Tests for the watchdog, which runs on a thread here and watches real processes.

use super::*;
use std::{
    process::{Child, Command},
    thread::JoinHandle,
};
use test_support::waiting::{alive_with, until};

const LONG: Duration = Duration::from_secs(600);

struct Scene {
    /// A word in the command line of every process that the command starts.
    word: String,
    child: Child,
    daemon: Option<Watchdog>,
    guard: JoinHandle<Guarded>,
}

/// Starts this script with a watchdog. `WORD` becomes a unique number of seconds, several hours
/// long.
fn scene(script: &str, within: Duration, leftovers_end: bool) -> Scene {
    let word = format!("9999.{}", rand::random::<u64>());
    let run = format!("{:032x}", rand::random::<u128>());
    let (theirs, ours) = io::pipe().unwrap();
    let charge = WatchdogConfig { run: run.clone(), within, leftovers_end };
    let child = Command::new("/bin/sh")
        .args(["-c", &script.replace("WORD", &word)])
        .env(tree::MARKER, run)
        .spawn()
        .unwrap();
    // The time limit must not pass before the command exists.
    let guard = thread::spawn(move || guard(&charge, theirs).unwrap());
    Scene { word, child, daemon: Some(Watchdog(ours)), guard }
}

impl Scene {
    fn tell(&mut self) {
        let pid = i32::try_from(self.child.id()).unwrap();
        let started = tree::started(pid).unwrap();
        self.daemon.as_mut().unwrap().tell(pid, started);
    }

    async fn sleeps(&self, count: usize) {
        // Until their `exec`, the forks of the shell have the word too.
        let is_sleep = |pid: &i32| {
            std::fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|it| it.starts_with(b"sleep\0"))
        };
        until("it sleeps", || alive_with(&self.word).into_iter().filter(is_sleep).count() >= count)
            .await;
    }

    /// Waits for the watchdog. Returns its result and the number of processes that are left.
    fn end(mut self) -> (Guarded, usize) {
        let guarded = self.guard.join().unwrap();
        let left = alive_with(&self.word);
        for pid in &left {
            Command::new("sh").args(["-c", &format!("kill -9 {pid}")]).status().unwrap();
        }
        drop(self.child.wait());
        (guarded, left.len())
    }
}

#[tokio::test]
async fn all_processes_of_a_command_are_killed_if_the_agent_dies() {
    let script =
        "trap '' TERM; setsid sleep WORD & env -i sleep WORD & (sleep WORD &) ; sleep WORD";
    for answer in [true, false] {
        let mut scene = scene(script, LONG, false);
        scene.sleeps(4).await;
        if answer {
            scene.tell();
        }
        scene.daemon = None;
        let (guarded, left) = scene.end();
        let Guarded::Ended { gone: true, processes, survivors } = guarded else {
            panic!("{guarded:?}")
        };
        assert!(processes >= 5 && survivors.is_empty(), "{processes}, {survivors:?}");
        assert_eq!(left, 0, "told: {answer}");
    }
}

#[tokio::test]
async fn command_is_killed_at_its_time_limit_if_the_agent_hangs() {
    let mut scene = scene("sleep WORD", Duration::from_millis(300), false);
    scene.tell();
    let (guarded, left) = scene.end();
    assert!(matches!(guarded, Guarded::Ended { gone: false, .. }), "{guarded:?}");
    assert_eq!(left, 0);
}

#[tokio::test]
async fn leftover_processes_are_killed_only_if_configured() {
    for leftovers_end in [false, true] {
        let mut scene = scene("setsid sleep WORD &", LONG, leftovers_end);
        scene.tell();
        scene.child.wait().unwrap();
        scene.sleeps(1).await;
        scene.daemon = None;
        let (guarded, left) = scene.end();
        if leftovers_end {
            assert!(matches!(guarded, Guarded::Ended { gone: true, .. }), "{guarded:?}");
        } else {
            assert_eq!(guarded, Guarded::LeftAlone);
        }
        assert_eq!(left, usize::from(!leftovers_end));
    }
}

#[tokio::test]
async fn dismissed_watchdog_kills_nothing() {
    let mut scene = scene("exec sleep WORD", LONG, false);
    scene.sleeps(1).await;
    scene.tell();
    scene.daemon.take().unwrap().dismiss();
    let (guarded, left) = scene.end();
    assert_eq!((guarded, left), (Guarded::Dismissed, 1));
}

#[test]
fn incomplete_lines_are_ignored() {
    assert_eq!(lines(b"12 345\ndo").collect::<Vec<_>>(), ["12 345"]);
    assert_eq!(lines(b"12 345\ndone\n").collect::<Vec<_>>(), ["12 345", "done"]);
    assert_eq!(lines(b"12 34").filter(|line| !line.is_empty()).count(), 0);
}
