//! Stores who has paused this host, and gives the agent the one pause that stands for all of them.

use super::local_pause::{self, manual_pause};
use crate::{context::Daemon, storage::saved_state};
use node_agent::clock::Clock;
use node_api::{
    Exit, Failure,
    host_requests::ChangedPause,
    views::{PausedView, envelope::read},
};
use node_disk::blocking::run_blocking;
use node_system::facts::ancestors::still_runs;
use protocol::{
    agent::{
        Input,
        local_pause::holders::{PauseChange, PauseHolders},
    },
    record::pause::Pause,
};
use std::{io, path::Path, time::Duration};

const FILE: &str = "pause-holders";

/// Two commands at once must not lose a pause.
static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// The holders, and the pause that they have resulted in.
type Saved = (PauseHolders, Option<Pause>);

/// A command of an older release only changes the manual pause. That then counts alone.
fn load(data: &Path) -> PauseHolders {
    let (holders, result): Saved = saved_state::load(data, FILE);
    match manual_pause(data) {
        Some((pause, is_quiet, began)) if result.as_ref() != Some(&pause) => {
            PauseHolders::of_one(pause, is_quiet, began)
        }
        Some(_) | None => holders,
    }
}

/// Returns the manual pause after this change, and whether it is quiet. This call blocks.
fn apply(data: &Path, change: PauseChange) -> (Pause, bool, io::Result<()>) {
    let (mut holders, now, asked) = (load(data), Clock::start().wall(), change.pause.clone());
    holders.change(change, now, still_runs);
    let pause = holders.in_effect(now).unwrap_or(asked);
    let saved = saved_state::save(data, FILE, &(&holders, Some(&pause)));
    (pause, !holders.quiet_for(now).is_zero(), saved)
}

fn view(pause: Pause, logged: bool) -> ChangedPause {
    ChangedPause { logged, in_effect: Some(pause).filter(|it| !it.lasts.is_zero()) }
}

/// For a host whose agent doesn't answer. It reads the result when it starts.
pub fn change_saved_pause(data: &Path, change: PauseChange) -> io::Result<ChangedPause> {
    let (pause, is_quiet, saved) = apply(data, change);
    saved?;
    local_pause::save_with(data, &pause, is_quiet)?;
    Ok(view(pause, false))
}

pub(crate) async fn change(daemon: &Daemon, change: PauseChange) -> Result<ChangedPause, Failure> {
    change.pause.validate().map_err(|why| Failure::new(Exit::Usage, why.to_string()))?;
    local_pause::check_format(daemon, change.is_quiet)?;
    let (_turn, data) = (TURN.lock().await, daemon.data.clone());
    let applied = run_blocking(move || apply(&data, change)).await;
    let (pause, is_quiet, saved) =
        applied.map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
    if let Err(error) = saved {
        tracing::warn!(%error, "could not save who has paused, so the next unpause ends all pauses");
    }
    let PausedView { logged, .. } =
        read(&local_pause::set_with(daemon, pause.clone(), is_quiet).await?)?;
    end_quiet_in_time(daemon);
    Ok(view(pause, logged))
}

/// A quiet pause can end before a plain one, for example if its script was killed.
pub(crate) fn end_quiet_in_time(daemon: &Daemon) {
    let holders = load(&daemon.data);
    let now = daemon.clock.wall();
    let left = holders.quiet_for(now);
    if holders.in_effect(now).is_none_or(|all| all.lasts <= left) {
        return;
    } else if left.is_zero() {
        return daemon.agent().set_quiet(false);
    }
    let this = daemon.this.clone();
    tokio::spawn(async move {
        tokio::time::sleep(left + Duration::from_secs(1)).await;
        let Some(daemon) = this.upgrade() else { return };
        let _turn = TURN.lock().await;
        let (holders, now) = (load(&daemon.data), daemon.clock.wall());
        if holders.in_effect(now).is_some() && holders.quiet_for(now).is_zero() {
            daemon.agent().set_quiet(false);
            daemon.tell(Input::Tick).await;
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::{
        agent::local_pause::holders::{PauseCaller, ProcessId},
        record::pause::PauseSource,
    };

    fn pause(minutes: u64, reason: &str) -> Pause {
        let (lasts, reason) = (Duration::from_mins(minutes), reason.to_owned());
        Pause { source: PauseSource::Manual, lasts, reason, except: None }
    }

    #[test]
    fn pause_and_unpause_of_an_older_command_count() {
        let folder = tempfile::tempdir().unwrap();
        let deploy = |minutes| {
            let ancestors = vec![ProcessId { pid: -2, started: 1 }];
            let caller = PauseCaller { ancestors, has_terminal: false };
            let pause = pause(minutes, "deploy");
            let change = PauseChange { pause, is_quiet: true, caller, ends_all: false };
            change_saved_pause(folder.path(), change).unwrap().in_effect.map(|it| it.reason)
        };
        local_pause::save(folder.path(), &pause(60, "kernel")).unwrap();
        assert_eq!([deploy(90).unwrap(), deploy(0).unwrap()], ["deploy", "kernel"]);
        local_pause::save(folder.path(), &pause(0, "the pause was ended")).unwrap();
        assert_eq!([deploy(5), deploy(0)], [Some("deploy".to_owned()), None]);
    }
}
