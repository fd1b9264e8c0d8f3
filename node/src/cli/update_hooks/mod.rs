//! `hearten hold hook`: apt and automatic updates ask here before they install.
//!
//! Only the exit code of a conflict stops apt. Without a working agent, nothing is held, and nothing is printed.

mod other_updates;

use super::{arguments::HookStage, format, holds};
use node_api::{
    Exit, Failure, Request, client,
    host_requests::{HostRequest, TurnView},
    views::{envelope::read, holds::HoldRow},
};
use node_changes::updates;
use node_system::facts::package_managers::RUNS_AT_MOST;
use other_updates::Upgrade;
use protocol::record::pause::{Pause, PauseSource};
use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, IsTerminal},
    path::{Path, PathBuf},
    process::Command,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

const OVERRIDE: &str = "HEARTEN_IGNORE_HOLDS";

/// systemd keeps it while an automatic update runs: see `packaging/update-turns.conf`.
const UNIT_MARKER: &str = "/run/hearten-update";

const ASK_EVERY: Duration = Duration::from_secs(1);

/// An agent that has answered may be busy, or may restart.
const AGENT_BACK_WITHIN: Duration = Duration::from_secs(120);

/// apt holds its lock during a hook, so that only waits this long.
const LOCKED_FOR: Duration = Duration::from_secs(30);

/// The names of the packages that have stopped the earlier runs of this update.
const LEFT_OUT: &str = "HEARTEN_LEFT_OUT";

/// The agent gives up sooner, unless it is broken.
const WAITS_MAX: Duration = Duration::from_secs(3_900);

/// A script can have a terminal too.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

pub(super) fn run(data: &Path, stage: HookStage) -> Result<(), Failure> {
    let mut further = left_out_before();
    match stage {
        HookStage::Installation => return check_installation(data),
        HookStage::AutomaticUpdate => {
            further.extend(
                wait_for_turn(data, &own_marker().unwrap_or(UNIT_MARKER.into()), true)
                    .unwrap_or_default(),
            );
        }
        HookStage::NewLists => {}
    }
    let holds = holds::of_this_host(data).unwrap_or_default();
    holds.iter().for_each(|hold| format::message(&format!("Hearten: {}", hold.sentence())));
    updates::exclude(&HoldRow::versions(&holds), &further).map_err(failed)
}

fn failed(error: io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("Hearten could not apply its holds of packages: {error}"))
}

fn left_out_before() -> Vec<String> {
    std::env::var(LEFT_OUT).unwrap_or_default().split_whitespace().map(str::to_owned).collect()
}

/// `None` outside the unit of an automatic update.
fn own_marker() -> Option<PathBuf> {
    let folders = std::env::var("RUNTIME_DIRECTORY").ok()?;
    folders.split(':').find(|it| it.starts_with(UNIT_MARKER)).map(PathBuf::from)
}

/// Returns the packages to leave out. `None` if it would have to wait, and may not.
fn wait_for_turn(data: &Path, marker: &Path, may_wait: bool) -> Option<Vec<String>> {
    let (request, began) = (HostRequest::UpdateTurn { marker: marker.to_owned() }, Instant::now());
    let (mut shown, mut answered_at) = (None, None::<Instant>);
    while began.elapsed() < if may_wait { WAITS_MAX } else { LOCKED_FOR } {
        let answer = client::call_host(data, &request).and_then(|it| read(&it));
        answered_at = answer.is_ok().then(Instant::now).or(answered_at);
        match answer {
            Ok(TurnView::Waiting(host)) if shown.as_ref() != Some(&host) => {
                format::message(&format!("Hearten: waiting until {host} has tried these updates"));
                shown = Some(host);
            }
            Ok(TurnView::Waiting(_)) if !may_wait => break,
            Ok(TurnView::Waiting(_) | TurnView::Asking) => {}
            Err(_) if answered_at.is_some_and(|at| at.elapsed() < AGENT_BACK_WITHIN) => {}
            Ok(TurnView::GrantedWithout { packages, sentences }) => {
                sentences.iter().for_each(|it| format::message(&format!("Hearten: {it}")));
                return Some(packages);
            }
            Ok(TurnView::Granted) | Err(_) => return Some(Vec::new()),
        }
        thread::sleep(ASK_EVERY);
    }
    may_wait.then(Vec::new)
}

/// Repeats the command of this updater when it has ended. Its unit waits for the turn without the lock of apt.
fn run_again(updater: &str, left_out: &[String]) -> io::Result<()> {
    let (pid, command) =
        (updater.trim_start_matches("/proc/"), fs::read_to_string(format!("{updater}/cmdline"))?);
    let name = format!("{}-{pid}", UNIT_MARKER.trim_start_matches("/run/"));
    let mut run = Command::new("systemd-run");
    run.args([
        "--quiet",
        "--no-block",
        "--collect",
        "--service-type=oneshot",
        &format!("--unit={name}"),
    ]);
    run.args([
        format!("--setenv={LEFT_OUT}={}", left_out.join(" ")),
        format!("--property=RuntimeDirectory={name}"),
        format!("--property=ExecStartPre=/usr/bin/tail --pid={pid} --follow /dev/null"),
        "--property=ExecStartPre=-/usr/bin/hearten hold hook automatic-update".to_owned(),
        "--property=KillMode=process".to_owned(),
    ]);
    let inherited = std::env::vars_os()
        .filter_map(|(key, value)| Some((key.into_string().ok()?, value.into_string().ok()?)))
        .filter(|(key, _)| key == "APT_CONFIG" || key.to_lowercase().ends_with("_proxy"));
    run.args(inherited.map(|(key, value)| format!("--setenv={key}={value}")));
    let status = run.arg("--").args(command.split_terminator('\0')).status()?;
    status
        .success()
        .then_some(())
        .ok_or_else(|| io::Error::other(format!("systemd-run has ended with {status}")))
}

/// apt has paused the repairs, and skips the hook that ends this if it is stopped.
fn set_pause(data: &Path, lasts: Duration, reason: &str) {
    let pause = Pause { source: PauseSource::Apt, lasts, reason: reason.to_owned(), except: None };
    if let Err(failure) = client::call(data, &Request::PauseHost { pause }) {
        format::message(&format!("Hearten: run `hearten unpause`, because {failure}"));
    }
}

fn stop_apt(data: &Path, message: &str) -> Result<(), Failure> {
    set_pause(data, ASK_EVERY, "apt was stopped");
    Err(Failure::new(Exit::Conflict, format!("apt stops here. {message}")))
}

/// The standard input has the files that apt is about to install.
fn check_installation(data: &Path) -> Result<(), Failure> {
    let files = io::read_to_string(io::stdin()).map_err(failed)?;
    if std::env::var_os(OVERRIDE).is_some_and(|it| it == "1") || files.is_empty() {
        return Ok(());
    }
    let (updater, mut left_out) = (updates::calling_updater(), left_out_before());
    let runs_again = |left_out: &[String]| {
        let result = updater.as_ref().map(|it| run_again(it, left_out));
        result.is_some_and(|it| {
            it.inspect_err(|why| {
                format::message(&format!("Hearten can't repeat this update: {why}"))
            })
            .is_ok()
        })
    };
    let turn = |may_wait| {
        updater.as_ref().map_or(Some(Vec::new()), |it| wait_for_turn(data, it.as_ref(), may_wait))
    };
    let unproven = match turn(false) {
        Some(packages) => packages,
        None if own_marker().is_none() && runs_again(&left_out) => {
            return stop_apt(data, "The update runs again when this host has its turn.");
        }
        None => {
            set_pause(data, ASK_EVERY, "apt waits for its turn");
            let packages = turn(true).unwrap_or_default();
            set_pause(data, RUNS_AT_MOST, "apt is running");
            packages
        }
    };
    let (holds, mut found) = (holds::of_this_host(data).unwrap_or_default(), Vec::new());
    for file in files.lines().filter(|_| !holds.is_empty() || !unproven.is_empty()) {
        for (name, version) in updates::in_file(file).map_err(failed)? {
            let hold = holds.iter().find(|it| it.package == name && it.version == version);
            hold.iter().for_each(|it| format::message(&format!("Hearten: {}", it.sentence())));
            found.extend((hold.is_some() || unproven.contains(&name)).then_some(name));
        }
    }
    let Some(package) = found.first() else { return Ok(()) };
    if updater.is_none() && io::stderr().is_terminal() && is_confirmed() {
        return Ok(());
    }
    // unattended-upgrades can choose another version than apt, and gives up after a hook that fails.
    let is_news = found.iter().any(|it| !left_out.contains(it));
    left_out.extend(found.iter().cloned());
    if is_news && runs_again(&left_out) {
        return stop_apt(data, &format!("The update runs again without {package}."));
    }
    let advice = format!(
        "To install {package} anyway, set {OVERRIDE}=1. To end the hold on all hosts, run `hearten hold lift {package}`."
    );
    let Some(upgrade) = Upgrade::calling().filter(|_| files.lines().count() > found.len()) else {
        return stop_apt(data, &advice);
    };
    // The second apt has its own pause.
    set_pause(data, ASK_EVERY, "apt was stopped");
    format::message(&format!("Hearten: installing the updates without {}", found.join(", ")));
    match upgrade.repeat_without(&found) {
        Ok(()) => Err(Failure::new(
            Exit::Conflict,
            format!("apt stops here, after the updates that don't need {package}. {advice}"),
        )),
        Err(why) => stop_apt(data, &format!("The other updates have failed: {why}. {advice}")),
    }
}

fn is_confirmed() -> bool {
    let Ok(terminal) = File::open("/dev/tty") else { return false };
    eprint!("Install it anyway? [y/N] ");
    let (sender, answer) = mpsc::channel();
    thread::spawn(move || sender.send(BufReader::new(terminal).lines().next()));
    matches!(answer.recv_timeout(ANSWER_WITHIN), Ok(Some(Ok(line))) if line.trim().to_lowercase().starts_with('y'))
}
