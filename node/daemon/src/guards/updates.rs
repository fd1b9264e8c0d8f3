//! Gets an automatic update its turn, and tells the leader how it has ended. An update can restart the agent or the
//! host, so each stage is saved.

use super::{
    holds::{self, is_held},
    trial::{LOOK_EVERY, has_served, tell_leader, unloaded, unwell_checks},
};
use crate::{context::Daemon, storage::saved_state};
use node_api::host_requests::TurnView;
use node_changes::updates;
use node_disk::blocking::run_blocking;
use node_system::facts::installed::has_apt;
use protocol::{
    agent::leader::update_turns::{Turn, TurnRequest, UpdateStage},
    document::spec::guard::Guard,
    record::updates::Unloaded,
    types::{numbered, shared_change::Packages, time::Timestamp},
};
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep;

/// A host that waits already has more patience, because the trial may have taken the leader down.
const LEADER_BACK_WITHIN: Duration = Duration::from_secs(300);
const WAITS_MAX: Duration = Duration::from_secs(3_600);

/// Thousands of hosts may wait, so their questions become rarer.
const PAUSE_MAX: Duration = Duration::from_secs(120);

/// A broken host keeps its turn until the hold is in the log, but no longer than this.
const HELD_WITHIN: Duration = Duration::from_secs(300);

/// A version that its first host has not loaded is left out this long. So the update of the next day installs it.
const LEFT_OUT_FOR: Duration = Duration::from_secs(20 * 3_600);
const PROVE_EVERY: Duration = Duration::from_secs(60);

/// The files for the update that runs, the one that services have not loaded yet, and the versions that were left out.
const RUNNING: &str = "update-running";
const UNLOADED: &str = "update-unloaded";
const LEFT_OUT: &str = "update-left-out";

numbered! {
    struct Update {
        1 => marker: PathBuf, since LastingGuards;
        2 => boot: String, since LastingGuards;
        /// Empty unless this host is the first.
        3 => packages: Packages, since LastingGuards;
        /// These checks didn't pass before.
        4 => unwell: BTreeSet<String>, since LastingGuards;
        5 => unloaded: Unloaded, since LastingGuards;
        6 => began_at: Timestamp, since LastingGuards;
    }
}

impl Update {
    fn request(&self, stage: UpdateStage) -> TurnRequest {
        TurnRequest {
            packages: self.packages.clone(),
            stage,
            unloaded: self.unloaded.clone(),
            proven_hold: None,
        }
    }
}

fn boot() -> String {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default()
}

fn show(daemon: &Daemon, marker: &Path, view: TurnView) {
    *daemon.checks.update.lock() = Some((marker.to_owned(), view));
}

async fn save(daemon: &Daemon, name: &'static str, value: impl Serialize + Send + 'static) {
    let data = daemon.data.clone();
    let saved = run_blocking(move || saved_state::save(&data, name, &value)).await;
    if !matches!(saved, Ok(Ok(()))) {
        tracing::warn!(?saved, "a restart of the agent would forget the turn of this update");
    }
}

/// Continues the update of an earlier agent. Call it before any hook gets an answer.
pub(crate) fn resume(daemon: &Arc<Daemon>) {
    let Some(mut update): Option<Update> = saved_state::load(&daemon.data, RUNNING) else { return };
    if update.boot != boot() {
        update.marker.clear();
    }
    show(daemon, &update.marker, TurnView::Granted);
    spawn(daemon, update, true);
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
    spawn(daemon, Update { marker, boot: boot(), ..Update::default() }, false);
    TurnView::Asking
}

fn spawn(daemon: &Arc<Daemon>, mut update: Update, has_turn: bool) {
    let daemon = Arc::clone(daemon);
    tokio::spawn(async move {
        let following = async {
            if !has_turn {
                wait_for_turn(&daemon, &mut update).await;
            }
            follow(&daemon, update).await;
            save(&daemon, RUNNING, None::<Update>).await;
            *daemon.checks.update.lock() = None;
        };
        daemon.shutdown.stop.run_until_cancelled(Box::pin(following)).await;
    });
}

async fn wait_for_turn(daemon: &Daemon, update: &mut Update) {
    update.packages = pending().await;
    let (began, mut answered_at) = (Instant::now(), None);
    let mut left_out: BTreeMap<(String, String), Timestamp> =
        saved_state::load(&daemon.data, LEFT_OUT);
    left_out.retain(|(name, version), _| update.packages.get(name) == Some(version));
    let (mut packages, mut sentences) = (Vec::new(), BTreeMap::new());
    let is_first = loop {
        update
            .packages
            .retain(|name, version| !is_held(daemon, name, version) && !packages.contains(name));
        if began.elapsed() >= WAITS_MAX
            || !update.marker.exists()
            || (update.packages.is_empty() && answered_at.is_none())
        {
            break false;
        }
        let (turn, at, count) = (
            tell_leader(daemon, update.request(UpdateStage::Waiting)).await,
            daemon.log_now(),
            packages.len(),
        );
        answered_at = turn.as_ref().map(|_| Instant::now()).or(answered_at);
        for (name, service, host) in turn.iter().flat_map(|it| &it.unproven) {
            let Some(version) = update.packages.get(name) else { continue };
            let since = *left_out.entry((name.clone(), version.clone())).or_insert(at);
            let waits = (since..since.plus(LEFT_OUT_FOR)).contains(&at) && has_apt();
            let end = if waits { "so it is left out today" } else { "and it is installed anyway" };
            sentences.insert(name.clone(), format!("can't tell whether {name} {version} works, {end}: {service} has not been restarted with it on {host}"));
            packages.extend(waits.then(|| name.clone()));
        }
        let mut pause = (began.elapsed() / 10).clamp(LOOK_EVERY, PAUSE_MAX);
        match turn {
            _ if packages.len() > count => continue,
            Some(Turn { waits_for: Some(host), .. }) => {
                show(daemon, &update.marker, TurnView::Waiting(host))
            }
            Some(Turn { is_undecided: true, .. }) => {}
            Some(Turn { is_unlogged: true, .. }) => pause = LOOK_EVERY / 5,
            Some(Turn { is_first, .. }) => break is_first,
            None if answered_at.is_some_and(|at| at.elapsed() < LEADER_BACK_WITHIN) => {}
            None => break false,
        }
        sleep(pause).await;
    };
    update.packages.retain(|_, _| is_first);
    (update.unwell, update.began_at) = (unwell_checks(daemon, None), daemon.log_now());
    save(daemon, LEFT_OUT, left_out).await;
    save(daemon, RUNNING, Some(update.clone())).await;
    let sentences = Vec::from_iter(sentences.into_values());
    show(
        daemon,
        &update.marker,
        if sentences.is_empty() {
            TurnView::Granted
        } else {
            TurnView::GrantedWithout { packages, sentences }
        },
    );
}

async fn follow(daemon: &Daemon, mut update: Update) {
    let running = async {
        while update.marker.exists() {
            sleep(LOOK_EVERY / 5).await;
        }
        // The next run of a unit has the same marker.
        show(daemon, Path::new(""), TurnView::Asking);
    };
    if update.packages.is_empty() {
        return running.await;
    }
    let repeating = async {
        loop {
            sleep(LOOK_EVERY).await;
            tell_leader(daemon, update.request(UpdateStage::Running)).await;
        }
    };
    let passed = tokio::select! {
        passed = async { running.await; judge(daemon, &update).await } => passed,
        never = repeating => never,
    };
    let Some((packages, unloaded)) = passed else {
        return report(daemon, &update, UpdateStage::Unproven).await;
    };
    let whole = update.clone();
    (update.packages, update.unloaded) = (packages, unloaded);
    report(daemon, &update, UpdateStage::Passed).await;
    // What this host has left out still needs a first host.
    if whole.packages != update.packages {
        report(daemon, &whole, UpdateStage::Unproven).await;
    }
    if !update.unloaded.is_empty() {
        tracing::info!(unloaded = ?update.unloaded, "these services still run the code from before the update");
        save(daemon, UNLOADED, update).await;
    }
}

/// Repeats the result until the log has it.
async fn report(daemon: &Daemon, update: &Update, stage: UpdateStage) {
    let began = Instant::now();
    while tell_leader(daemon, update.request(stage))
        .await
        .is_none_or(|it| it.is_unlogged || it.is_undecided)
        && began.elapsed() < LEADER_BACK_WITHIN
    {
        sleep(LOOK_EVERY / 5).await;
    }
}

/// The versions that it has installed. `None` unless the services have served with them.
async fn judge(daemon: &Daemon, update: &Update) -> Option<(Packages, Unloaded)> {
    let (left, mut installed) = (pending().await, update.packages.clone());
    installed.retain(|name, version| left.get(name) != Some(version));
    if installed.is_empty() {
        return None;
    } else if has_served(daemon, update.unwell.clone()).await {
        let unloaded = unloaded(daemon, &installed).await;
        return Some((installed, unloaded));
    }
    let failed_at = Instant::now();
    while failed_at.elapsed() < HELD_WITHIN
        && !installed.iter().any(|(name, it)| is_held(daemon, name, it))
    {
        sleep(LOOK_EVERY).await;
    }
    // The other hosts need a moment to learn of the hold.
    sleep(LOOK_EVERY).await;
    None
}

/// Tells the leader of the versions that services have loaded after their trial, or after their hold.
pub(crate) async fn prove_later(daemon: Arc<Daemon>) {
    let proving = async {
        loop {
            daemon.clock.tick(PROVE_EVERY).await;
            if !daemon.agent().has_guard(Guard::Updates) {
                continue;
            }
            holds::prove_versions(&daemon).await;
            let known: Update = saved_state::load(&daemon.data, UNLOADED);
            if known.unloaded.is_empty() || daemon.log_now().since(known.began_at) > LEFT_OUT_FOR {
                continue;
            }
            let mut waiting = known.packages.clone();
            waiting.retain(|name, _| known.unloaded.iter().any(|(it, _)| it == name));
            let unloaded = &unloaded(&daemon, &waiting).await & &known.unloaded;
            // An admin may have cured the service with the earlier version.
            let is_installed = run_blocking(move || {
                waiting.iter().all(|(name, it)| updates::has_at_least(name, it))
            });
            if unloaded != known.unloaded
                && has_served(&daemon, known.unwell.clone()).await
                && matches!(is_installed.await, Ok(true))
            {
                let update = Update { unloaded, ..known };
                report(&daemon, &update, UpdateStage::Passed).await;
                save(&daemon, UNLOADED, update).await;
            }
        }
    };
    let _: Option<()> = daemon.shutdown.stop.run_until_cancelled(Box::pin(proving)).await;
}

async fn pending() -> Packages {
    let found = run_blocking(updates::pending).await.map_err(io::Error::other).flatten();
    found.inspect_err(|error| tracing::warn!(%error, "the pending updates are not known, so they take no turn")).unwrap_or_default()
}
