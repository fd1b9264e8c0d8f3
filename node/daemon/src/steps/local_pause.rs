//! Passes the pauses of this host to the agent, and keeps them across restarts.

use crate::{context::Daemon, storage::saved_state};
use node_agent::clock::Clock;
use node_api::{
    Exit, Failure,
    views::{PausedView, envelope::SCHEMA},
};
use node_system::facts::package_managers::{PackageManager, RUNS_AT_MOST};
use protocol::{
    agent::Input,
    record::pause::{Pause, PauseSource},
    types::time::Timestamp,
};
use serde_json::{Value, json};
use std::{io, path::Path, sync::Arc, time::Duration};

/// How long the answer waits for the log. Without a quorum, the pause works all the same.
const LOGGED_WITHIN: Duration = Duration::from_secs(1);

/// rpm and pacman check their packages for longer before they run a script.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// As in the hook of apt.
const AFTER_PACKAGES: Duration = Duration::from_secs(30);

/// The latest pause of one source, and its start by the system clock.
type Saved = Option<(Pause, Timestamp)>;

/// A copy of the manual pause, if it is quiet. An older release replaces only the pause, so they then differ.
const QUIET_FILE: &str = "pause-quiet";

fn is_new_manual(pause: &Pause) -> bool {
    pause.source == PauseSource::Manual && !pause.lasts.is_zero()
}

fn file(source: PauseSource) -> String {
    format!("pause-{}", source.as_str())
}

/// Saves a pause that starts now. The agent reads it when it starts.
pub fn save(data: &Path, pause: &Pause) -> io::Result<()> {
    save_with(data, pause, false)
}

/// Likewise, for a pause that may also hold messages.
pub fn save_with(data: &Path, pause: &Pause, is_quiet: bool) -> io::Result<()> {
    let saved: Saved = Some((pause.clone(), Clock::start().wall()));
    if pause.source == PauseSource::Manual {
        let is_quiet = if is_new_manual(pause) { is_quiet } else { quiet_pause(data).is_some() };
        saved_state::save(data, QUIET_FILE, &saved.as_ref().filter(|_| is_quiet))?;
    }
    saved_state::save(data, &file(pause.source), &saved)
}

/// The latest manual pause, if it is quiet.
fn quiet_pause(data: &Path) -> Saved {
    let manual: Saved = saved_state::load(data, &file(PauseSource::Manual));
    saved_state::load::<Saved>(data, QUIET_FILE).filter(|quiet| manual.as_ref() == Some(quiet))
}

/// The latest manual pause, whether it is quiet, and its start.
pub(super) fn manual_pause(data: &Path) -> Option<(Pause, bool, Timestamp)> {
    let (pause, began) = saved_state::load::<Saved>(data, &file(PauseSource::Manual))?;
    Some((pause, quiet_pause(data).is_some(), began))
}

/// Whether a quiet pause is in effect.
pub fn holds_messages(data: &Path) -> bool {
    quiet_pause(data).is_some_and(|(pause, began)| Clock::start().wall().since(began) < pause.lasts)
}

pub(crate) async fn set(daemon: &Daemon, pause: Pause) -> Result<Value, Failure> {
    set_with(daemon, pause, false).await
}

pub(super) fn check_format(daemon: &Daemon, is_quiet: bool) -> Result<(), Failure> {
    if is_quiet && daemon.agent().ledger().format().is_outdated() {
        return Err(Failure::new(
            Exit::Conflict,
            "nothing is paused: upgrade all hosts, or leave out --quiet",
        ));
    }
    Ok(())
}

pub(crate) async fn set_with(
    daemon: &Daemon,
    pause: Pause,
    is_quiet: bool,
) -> Result<Value, Failure> {
    check_format(daemon, is_quiet)?;
    let now = daemon.now();
    daemon.agent().pause(now, pause.clone(), pause.lasts)?;
    if is_new_manual(&pause) {
        daemon.agent().set_quiet(is_quiet);
    }
    tell_checks(daemon);
    daemon.tell(Input::Tick).await;
    let (data, until) = (daemon.data.clone(), daemon.log_now().plus(pause.lasts));
    let saved = node_disk::blocking::run_blocking(move || save_with(&data, &pause, is_quiet)).await;
    if !matches!(saved, Ok(Ok(()))) {
        tracing::warn!(?saved, "could not save the pause, so a restart of the agent may end it");
    }
    let logged = async {
        while !daemon.agent().has_logged_pauses() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let is_logged = tokio::time::timeout(LOGGED_WITHIN, logged).await.is_ok();
    Ok(json!(PausedView { schema: SCHEMA, until, logged: is_logged }))
}

/// During a pause, they send no request that could start a service.
pub(crate) fn tell_checks(daemon: &Daemon) {
    let rests = !daemon.host.trial.needs_answers();
    let (now, agent) = (daemon.now(), daemon.agent());
    let end =
        agent.pauses_of(daemon.me, now).into_iter().map(|(_, end)| end).max().filter(|_| rests);
    daemon.host.facts.pause_for(end.map_or(Duration::ZERO, |end| end.since(agent.log_now(now))));
}

/// Pauses the repairs while rpm or pacman installs packages.
pub(crate) async fn follow_package_manager(daemon: Arc<Daemon>) {
    let following = async {
        let Some(manager) = PackageManager::of_this_host() else {
            return std::future::pending().await;
        };
        let mut was_running = false;
        loop {
            let is_running = manager.is_running();
            if std::mem::replace(&mut was_running, is_running) != is_running {
                let (lasts, state) = if is_running {
                    (RUNS_AT_MOST, "is running")
                } else {
                    (AFTER_PACKAGES, "has finished")
                };
                let pause = Pause {
                    source: PauseSource::Apt,
                    lasts,
                    reason: format!("{} {state}", manager.name()),
                    except: None,
                };
                if let Err(failure) = set(&daemon, pause).await {
                    tracing::warn!(%failure, "could not pause the repairs for the package manager");
                }
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    };
    let _: Option<()> = daemon.shutdown.stop.run_until_cancelled(Box::pin(following)).await;
}

/// Continues the saved pauses. A command may have changed one while the agent did not run.
pub(crate) fn resume(daemon: &Daemon) {
    let is_quiet = quiet_pause(&daemon.data).is_some();
    daemon.agent().set_quiet(is_quiet);
    super::pause_holders::end_quiet_in_time(daemon);
    for source in [PauseSource::Manual, PauseSource::Apt] {
        let saved: Saved = saved_state::load(&daemon.data, &file(source));
        let Some((mut pause, began)) = saved else { continue };
        // After the clock was set back, the pause must not begin anew at each start.
        let wall = daemon.clock.wall();
        let left = pause.lasts.saturating_sub(wall.since(began).max(began.since(wall)));
        let (now, mut agent) = (daemon.now(), daemon.agent());
        let mut logged = agent.ledger().pauses_of(daemon.me, agent.log_now(now));
        let is_logged = logged.any(|(known, _)| known.source == source);
        drop(logged);
        if left.is_zero() {
            pause.lasts = Duration::ZERO;
        }
        if (is_logged || !left.is_zero())
            && let Err(refusal) = agent.pause(now, pause, left)
        {
            tracing::warn!(%refusal, "the saved pause has no effect");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_of_an_older_release_is_not_quiet() {
        let folder = tempfile::tempdir().unwrap();
        let (data, lasts) = (folder.path(), Duration::from_secs(600));
        let pause =
            Pause { source: PauseSource::Manual, lasts, reason: "deploy".to_owned(), except: None };
        save_with(data, &pause, true).unwrap();
        save(data, &Pause { source: PauseSource::Apt, ..pause.clone() }).unwrap();
        assert!(holds_messages(data));
        let later: Saved = Some((pause, Clock::start().wall().plus(Duration::from_secs(1))));
        saved_state::save(data, &file(PauseSource::Manual), &later).unwrap();
        assert!(quiet_pause(data).is_none());
    }
}
