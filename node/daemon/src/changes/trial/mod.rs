//! Carries out `hearten try`. The agent owns the trial, so it goes on without its terminal, and after a restart.
//!
//! This file follows the command, and holds repairs and messages meanwhile. `judging` decides what comes after its end.

mod judging;

use super::restoration::passing_checks;
use crate::{
    context::Daemon,
    guards::lockout,
    steps::{local_pause, pause_holders},
};
use node_api::{Exit, Failure, host_requests::TrialRequest};
use node_changes::{
    local_undo::record_now,
    trial::{Trial, TrialCommand, TrialEnd, TrialResult, Trials, caller_of},
};
use node_system::facts::{ancestors::still_runs, service_memory::wall_clock};
use protocol::{
    agent::{
        local_pause::holders::{PauseCaller, PauseChange, ProcessId},
        risks::may_run_programs,
    },
    record::pause::{Pause, PauseSource},
    types::time::Timestamp,
};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The pause ends by itself if the agent dies.
const PAUSE_LASTS: Duration = TrialEnd::EXPIRES_AFTER;
const RENEW_EVERY: Duration = Duration::from_mins(4);

/// The times of inodes come from a coarse clock, and must be later than the start of the trial.
const CLOCK_TICK: Duration = Duration::from_millis(20);

const RESULTS_MAX: usize = 8;
const REASON: &str = "a change is on trial";

/// No process has it, so the pause of a trial only ever replaces that of another trial.
const HOLDER: ProcessId = ProcessId { pid: -1, started: 0 };

async fn save(daemon: &Daemon) -> std::io::Result<()> {
    let _turn = daemon.host.trial.saving.lock().await;
    let trials = daemon.host.trial.trials.lock().clone();
    trials.save(&daemon.host.changes).await
}

/// The change may have filled the disk, and must still go back then.
async fn update(daemon: &Daemon, change: impl FnOnce(&mut Trials)) {
    change(&mut daemon.host.trial.trials.lock());
    if let Err(error) = save(daemon).await {
        tracing::warn!(%error, "could not save the trial, so a restart of the agent may end it");
    }
}

async fn update_open(daemon: &Daemon, change: impl FnOnce(&mut Trial)) {
    update(daemon, |all| {
        if let Some(trial) = &mut all.open {
            change(trial);
        }
    })
    .await;
}

/// Returns the ID of the trial, and its state.
pub(crate) async fn answer(
    daemon: &Daemon,
    request: TrialRequest,
) -> Result<(Timestamp, TrialResult), Failure> {
    let is_open = |id| daemon.host.trial.open().filter(|it| it.command.began_at == id);
    let id = match request {
        TrialRequest::Begin { process, accepts_migration } => {
            begin(daemon, process, accepts_migration).await?
        }
        TrialRequest::Runs { id, process } => {
            if is_open(id).is_some() {
                update_open(daemon, |it| it.processes.push(process)).await;
            }
            id
        }
        TrialRequest::HasEnded { id } => {
            if is_open(id).is_some_and(|it| !it.processes.is_empty()) {
                update_open(daemon, |it| it.processes.clear()).await;
            }
            id
        }
    };
    let trials = daemon.host.trial.trials.lock();
    let open = trials.open.iter().filter(|it| it.command.began_at == id);
    let mut open = open.map(|it| TrialResult { end: None, lines: it.lines.clone() });
    let ended = || trials.ended.iter().find(|it| it.0 == id).map(|it| it.1.clone());
    let lost = || Failure::new(Exit::Unproven, "not proven: the agent has lost this trial");
    Ok((id, open.next().or_else(ended).ok_or_else(lost)?))
}

async fn begin(
    daemon: &Daemon,
    process: ProcessId,
    accepts_migration: bool,
) -> Result<Timestamp, Failure> {
    let (state, changes, facts) = (&daemon.host.trial, &daemon.host.changes, &daemon.host.facts);
    let refuse = |exit, why: &str| Failure::new(exit, format!("the command has not run: {why}"));
    let busy =
        || refuse(Exit::Conflict, "another trial runs on this host; try again when it has ended");
    let _turn = state.beginning.try_lock().map_err(|_taken| busy())?;
    if state.open().is_some() {
        return Err(busy());
    } else if !may_run_programs(&daemon.agent()) {
        return Err(refuse(
            Exit::NotAllowed,
            "observe_only is set in hearten.toml, so nothing could go back",
        ));
    }
    let now = daemon.now();
    let was_paused = daemon
        .agent()
        .pauses_of(daemon.me, now)
        .iter()
        .any(|(it, _)| it.source != PauseSource::Apt && it.reason != REASON);
    if !was_paused {
        facts.pause_for(Duration::ZERO);
    }
    let unrecorded =
        |why: String| refuse(Exit::Failed, &format!("the host can't be recorded: {why}"));
    let passing = passing_checks(daemon, None).await.into_iter().map(|it| it.0.name).collect();
    lockout::remember_for_trial(daemon).await;
    changes.record(facts).await.map_err(|why| unrecorded(why.to_string()))?;
    record_now(changes, facts).await.map_err(|why| unrecorded(why.to_string()))?;
    changes.is_saved().await.map_err(|why| unrecorded(why.to_string()))?;
    let (caller, began_at) = (caller_of(process), wall_clock());
    let command = TrialCommand { caller, began_at, ended_at: None, accepts_migration };
    let processes = vec![process];
    let trial =
        Trial { command, processes, passing, was_paused, seen_at: began_at, ..Trial::default() };
    state.trials.lock().open = Some(trial);
    if let Err(error) = save(daemon).await {
        state.trials.lock().open = None;
        return Err(unrecorded(error.to_string()));
    }
    pause(daemon, PAUSE_LASTS).await;
    state.has_begun.notify_one();
    sleep(CLOCK_TICK).await;
    Ok(began_at)
}

async fn pause(daemon: &Daemon, lasts: Duration) {
    let change = PauseChange {
        pause: Pause {
            source: PauseSource::Manual,
            lasts,
            reason: REASON.to_owned(),
            except: None,
        },
        is_quiet: !daemon.agent().ledger().format().is_outdated(),
        caller: PauseCaller { ancestors: vec![HOLDER], has_terminal: false },
        ends_all: false,
    };
    if let Err(failure) = pause_holders::change(daemon, change).await {
        tracing::warn!(%failure, "a trial could not hold the repairs and messages of this host");
    }
}

/// Carries each trial to its end, also one of an earlier agent.
pub(crate) async fn follow(daemon: Arc<Daemon>) {
    let following = async {
        loop {
            match daemon.host.trial.open() {
                Some(trial) => Box::pin(carry_out(&daemon, trial)).await,
                None => daemon.host.trial.has_begun.notified().await,
            }
        }
    };
    let _: Option<()> = daemon.shutdown.stop.run_until_cancelled(Box::pin(following)).await;
}

async fn carry_out(daemon: &Daemon, trial: Trial) {
    let renewing = async {
        loop {
            sleep(
                RENEW_EVERY.saturating_sub(
                    daemon
                        .host
                        .trial
                        .open()
                        .map_or(Duration::ZERO, |it| wall_clock().since(it.seen_at)),
                ),
            )
            .await;
            update_open(daemon, |it| it.seen_at = wall_clock()).await;
            pause(daemon, PAUSE_LASTS).await;
        }
    };
    let absence = wall_clock().since(trial.seen_at);
    let (end, lines) =
        if let Some(ended) = TrialEnd::after_absence(absence, trial.way_back.is_some()) {
            ended
        } else {
            tokio::select! {
                never = renewing => never,
                ended = Box::pin(after_command(daemon)) => ended,
            }
        };
    // An end of this pause could hit that of a person, so it only gets short.
    pause(daemon, Duration::from_secs(1)).await;
    update(daemon, |all| {
        let lines = all.open.take().into_iter().flat_map(|it| it.lines).chain(lines).collect();
        tracing::info!(?end, ?lines, "a trial has ended");
        all.ended.push((trial.command.began_at, TrialResult { end: Some(end), lines }));
        all.ended.drain(..all.ended.len().saturating_sub(RESULTS_MAX));
    })
    .await;
}

async fn after_command(daemon: &Daemon) -> (TrialEnd, Vec<String>) {
    let (state, changes, facts) = (&daemon.host.trial, &daemon.host.changes, &daemon.host.facts);
    while state.open().is_some_and(|it| it.processes.into_iter().any(still_runs)) {
        sleep(LOOK_EVERY).await;
    }
    let judged = async {
        // Some changes get the time of the scan that finds them.
        facts.pause_for(Duration::ZERO);
        facts.forget();
        let scanned = record_now(changes, facts).await;
        update_open(daemon, |it| it.command.ended_at = it.command.ended_at.or(Some(wall_clock())))
            .await;
        local_pause::tell_checks(daemon);
        scanned?;
        Box::pin(judging::judge(daemon, state.open().unwrap_or_default())).await
    };
    judged.await.unwrap_or_else(|why| {
        (
            TrialEnd::NotProven,
            vec![format!("not proven: the record of changes can't be read: {why}")],
        )
    })
}
