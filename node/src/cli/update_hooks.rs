//! `hearten hold hook`: apt and automatic updates ask here before they install.
//!
//! Only the exit code of a conflict stops apt. Without a working agent, nothing is held, and nothing is printed.

use super::{arguments::later_commands::HookStage, format, holds};
use node_api::{
    Exit, Failure, Request, client,
    host_requests::{HostRequest, TurnView},
    views::{envelope::read, holds::HoldRow},
};
use node_host::changes::updates;
use protocol::record::pause::{Pause, PauseSource};
use std::{
    fs::File,
    io::{self, BufRead, BufReader, IsTerminal},
    path::{Path, PathBuf},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

const OVERRIDE: &str = "HEARTEN_IGNORE_HOLDS";

/// systemd keeps it while an automatic update runs: see `packaging/update-turns.conf`.
const UNIT_MARKER: &str = "/run/hearten-update";

const ASK_EVERY: Duration = Duration::from_secs(1);
const RETRIES: u32 = 5;

/// The agent gives up sooner, unless it is broken.
const WAITS_MAX: Duration = Duration::from_secs(3_900);

/// A script can have a terminal too.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

pub(super) fn run(data: &Path, stage: HookStage) -> Result<(), Failure> {
    match stage {
        HookStage::Installation => return check_installation(data),
        HookStage::AutomaticUpdate => wait_for_turn(data, UNIT_MARKER.into()),
        HookStage::NewLists => {}
    }
    let holds = holds::of_this_host(data).unwrap_or_default();
    holds.iter().for_each(|hold| format::message(&format!("Hearten: {}", hold.sentence())));
    updates::exclude(&HoldRow::versions(&holds)).map_err(failed)
}

fn failed(error: io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("Hearten could not apply its holds of packages: {error}"))
}

fn wait_for_turn(data: &Path, marker: PathBuf) {
    let (request, began, mut shown) = (HostRequest::UpdateTurn { marker }, Instant::now(), None);
    let mut failures = 0;
    while began.elapsed() < WAITS_MAX {
        match client::call_host(data, &request).and_then(|it| read(&it)) {
            Ok(TurnView::Waiting(host)) if shown.as_ref() != Some(&host) => {
                format::message(&format!("Hearten: waiting until {host} has tried these updates"));
                shown = Some(host);
            }
            Ok(TurnView::Waiting(_) | TurnView::Asking) => failures = 0,
            // An agent that has answered may only be busy.
            Err(_) if shown.is_some() && failures < RETRIES => failures += 1,
            Ok(TurnView::Granted) | Err(_) => return,
        }
        thread::sleep(ASK_EVERY);
    }
}

/// The standard input has the files that apt is about to install.
fn check_installation(data: &Path) -> Result<(), Failure> {
    let files = io::read_to_string(io::stdin()).map_err(failed)?;
    if std::env::var_os(OVERRIDE).is_some_and(|it| it == "1") || files.is_empty() {
        return Ok(());
    }
    let updater = updates::calling_updater();
    if let Some(marker) = &updater {
        wait_for_turn(data, marker.into());
    }
    let (holds, mut found) = (holds::of_this_host(data).unwrap_or_default(), Vec::new());
    for file in files.lines().filter(|_| !holds.is_empty()) {
        let inside = updates::in_file(file).map_err(failed)?;
        found.extend(holds.iter().find(|it| inside.get(&it.package) == Some(&it.version)));
    }
    let Some(HoldRow { package, .. }) = found.first() else { return Ok(()) };
    found.iter().for_each(|hold| format::message(&format!("Hearten: {}", hold.sentence())));
    if updater.is_none() && io::stderr().is_terminal() && is_confirmed() {
        return Ok(());
    }
    // apt has paused the repairs, and skips the hook that ends this.
    let pause = Pause {
        source: PauseSource::Apt,
        lasts: ASK_EVERY,
        reason: "apt was stopped".to_owned(),
        except: None,
    };
    if let Err(failure) = client::call(data, &Request::PauseHost { pause }) {
        format::message(&format!("Hearten: run `hearten unpause`, because {failure}"));
    }
    let message = format!(
        "apt stops here. To install it anyway, set {OVERRIDE}=1. To end the hold on all hosts, run `hearten hold lift {package}`."
    );
    Err(Failure::new(Exit::Conflict, message))
}

fn is_confirmed() -> bool {
    let Ok(terminal) = File::open("/dev/tty") else { return false };
    eprint!("Install it anyway? [y/N] ");
    let (sender, answer) = mpsc::channel();
    thread::spawn(move || sender.send(BufReader::new(terminal).lines().next()));
    matches!(answer.recv_timeout(ANSWER_WITHIN), Ok(Some(Ok(line))) if line.trim().to_lowercase().starts_with('y'))
}
