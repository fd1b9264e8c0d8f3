//! Gets an automatic update its turn, tells the leader how it has ended, and keeps held versions from it.

use super::settling;
use crate::{cluster::leader_client, context::Daemon};
use node_api::{
    host_requests::TurnView,
    internal::{NewRequest, NewResponse},
    views::holds::HoldRow,
};
use node_disk::blocking::run_blocking;
use node_host::changes::updates;
use protocol::{
    agent::{
        checks::settling::Settled,
        leader::update_turns::{Turn, TurnRequest, UpdateStage},
    },
    internal::{Envelope, Guard, Packages},
};
use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_secs(5);

/// It outlasts an election. Without a leader, the update just runs.
const LEADER_WITHIN: Duration = Duration::from_secs(15);

/// A host that waits already has more patience, because the trial may have taken the leader down.
const LEADER_BACK_WITHIN: Duration = Duration::from_secs(300);
const WAITS_MAX: Duration = Duration::from_secs(3_600);

/// Thousands of hosts may wait, so their questions become rarer.
const PAUSE_MAX: Duration = Duration::from_secs(120);

/// The services must serve for the first time, within the second.
const TRIAL: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(600));

/// A broken host keeps its turn until the hold is in the log, but no longer than this.
const HELD_WITHIN: Duration = Duration::from_secs(300);

pub(super) fn own_holds(daemon: &Daemon) -> Vec<HoldRow> {
    let now = daemon.now();
    HoldRow::all(daemon.agent().own_holds(now))
}

pub(crate) async fn follow_holds(daemon: Arc<Daemon>) {
    let mut known = Vec::new();
    loop {
        let goes_on =
            daemon.shutdown.stop.run_until_cancelled(daemon.clock.tick(LOOK_EVERY)).await.is_some();
        let held = if goes_on { HoldRow::versions(&own_holds(&daemon)) } else { Vec::new() };
        if held != known {
            known.clone_from(&held);
            if let Err(error) = run_blocking(move || updates::exclude(&held))
                .await
                .map_err(io::Error::other)
                .flatten()
            {
                tracing::warn!(%error, "unattended-upgrades learns of the held packages only with the next lists of apt");
            }
        }
        if !goes_on {
            return;
        }
    }
}

/// The first call for an update begins to follow it.
pub(super) fn ask_for_turn(daemon: &Arc<Daemon>, marker: PathBuf) -> TurnView {
    if !daemon.agent().has_guard(Guard::Updates) {
        return TurnView::Granted;
    }
    let mut latest = daemon.checks.update.lock();
    match &*latest {
        Some((running, view)) if running.exists() => return view.clone(),
        // The last update is still on trial.
        Some(_) => return TurnView::Asking,
        None => *latest = Some((marker.clone(), TurnView::Asking)),
    }
    let daemon = Arc::clone(daemon);
    tokio::spawn(async move {
        daemon.shutdown.stop.run_until_cancelled(Box::pin(follow(&daemon, &marker))).await;
        *daemon.checks.update.lock() = None;
    });
    TurnView::Asking
}

async fn follow(daemon: &Daemon, marker: &Path) {
    let show = |marker: &Path, view| *daemon.checks.update.lock() = Some((marker.to_owned(), view));
    let (began, mut packages) = (Instant::now(), pending().await);
    let mut answered_at = None;
    let is_first = loop {
        packages.retain(|name, version| !is_held(daemon, name, version));
        if packages.is_empty() || began.elapsed() >= WAITS_MAX || !marker.exists() {
            break false;
        }
        let turn = tell(daemon, &packages, UpdateStage::Waiting).await;
        answered_at = turn.as_ref().map(|_| Instant::now()).or(answered_at);
        match turn {
            Some(Turn { waits_for: Some(host), .. }) => show(marker, TurnView::Waiting(host)),
            Some(Turn { is_undecided: true, .. }) => {}
            Some(Turn { is_first, .. }) => break is_first,
            None if answered_at.is_some_and(|at| at.elapsed() < LEADER_BACK_WITHIN) => {}
            None => break false,
        }
        sleep((began.elapsed() / 10).clamp(LOOK_EVERY, PAUSE_MAX)).await;
    };
    let unwell = unwell_checks(daemon);
    show(marker, TurnView::Granted);
    let running = async {
        while marker.exists() {
            sleep(LOOK_EVERY / 5).await;
        }
        // The next run of a unit has the same marker.
        show(Path::new(""), TurnView::Asking);
    };
    if !is_first {
        return running.await;
    }
    let repeating = async {
        loop {
            sleep(LOOK_EVERY).await;
            tell(daemon, &packages, UpdateStage::Running).await;
        }
    };
    let stage = tokio::select! {
        stage = async { running.await; judge(daemon, &packages, unwell).await } => stage,
        never = repeating => never,
    };
    tell(daemon, &packages, stage).await;
}

/// They were so before the update.
fn unwell_checks(daemon: &Daemon) -> BTreeSet<String> {
    let agent = daemon.agent();
    let passing = BTreeSet::from_iter(agent.passing_checks());
    let reported = agent.view().report(daemon.me).into_iter().flat_map(|it| it.checks.keys());
    reported.filter(|it| !passing.contains(*it)).map(ToString::to_string).collect()
}

async fn judge(daemon: &Daemon, packages: &Packages, unwell: BTreeSet<String>) -> UpdateStage {
    let left = pending().await;
    if packages.iter().all(|(name, version)| left.get(name) == Some(version)) {
        return UpdateStage::Unproven;
    }
    if matches!(settling::wait(daemon, TRIAL, unwell).await, Settled::Yes(_)) {
        return UpdateStage::Passed;
    }
    let failed_at = Instant::now();
    while failed_at.elapsed() < HELD_WITHIN
        && !packages.iter().any(|(name, it)| is_held(daemon, name, it))
    {
        sleep(LOOK_EVERY).await;
    }
    // The other hosts need a moment to learn of the hold.
    sleep(LOOK_EVERY).await;
    UpdateStage::Unproven
}

fn is_held(daemon: &Daemon, name: &str, version: &str) -> bool {
    own_holds(daemon).iter().any(|it| it.package == name && it.version == version)
}

async fn pending() -> Packages {
    let found = run_blocking(updates::pending).await.map_err(io::Error::other).flatten();
    found.inspect_err(|error| tracing::warn!(%error, "the pending updates are not known, so they take no turn")).unwrap_or_default()
}

async fn tell(daemon: &Daemon, packages: &Packages, stage: UpdateStage) -> Option<Turn> {
    let request =
        Envelope::New(NewRequest::TakeTurn(TurnRequest { packages: packages.clone(), stage }));
    match leader_client::ask_leader_any(daemon, &request, LEADER_WITHIN).await {
        Ok(Envelope::New(NewResponse::Turn(turn))) => Some(turn),
        other => {
            tracing::info!(error = ?other.err(), "no leader gives this update a turn");
            None
        }
    }
}
