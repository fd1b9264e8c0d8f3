//! Follows what a boot or an update could leave down, and collects the facts for the watcher's verdict.

use super::{
    facts::EXITED,
    service::UnitService,
    unit::{ActiveState, UnitState},
};
use crate::{
    facts::{Facts, package_managers, processes, service_memory::uptime},
    services::configuration::changed_at,
};
use protocol::types::healing::LeftDown;
use protocol_watch::{
    DownLook,
    life::{Ending, history::forget_restarts_of_boot},
};
use std::{
    fs,
    time::{Duration, SystemTime},
};

/// Call it for each look at a unit, after its history has the latest run.
pub(super) async fn record(facts: &Facts, state: &UnitState) -> Result<(), String> {
    let (memory, name) = (facts.services(), &state.name);
    let (history, has_run) = (memory.get(name), !state.run_id().is_empty());
    if state.is_active() && history.expected.was_up && state.restarts() > 0 {
        let boot = facts.systemd().known_unit("multi-user.target").await?;
        if boot.is_active() {
            memory.update(name, |history| forget_restarts_of_boot(history, boot.active_enter));
        }
    }
    if !state.is_down() || state.has_job() {
        return Ok(());
    }
    let has_failed = state.active_state == ActiveState::Failed;
    let has_failed_job =
        !state.timers().is_empty() && (has_failed || (!has_run && history.expected.has_failed_job));
    if has_failed_job != history.expected.has_failed_job {
        memory.expect(name, |expected| expected.has_failed_job = has_failed_job);
    }
    if history.was_seen_running && history.was_stopped_in_update.is_none() {
        // Only a run that has begun before the stop can have asked for it.
        let is_by_update = history.ending != Some(Ending::ByItself)
            && package_managers::was_installing_at(&facts.places().proc, state.active_exit);
        memory.update(name, |history| history.was_stopped_in_update = Some(is_by_update));
    }
    if !history.expected.was_up {
        return Ok(());
    }
    let is_given_up = (history.was_seen_running && !has_failed)
        || state.is_missing()
        || (history.was_enabled && !state.starts_at_boot());
    if is_given_up && !facts.systemd().unit("shutdown.target").await?.has_job() {
        memory.expect(name, |expected| expected.was_up = false);
    }
    Ok(())
}

/// How long the boot has taken so far. `None` once it is complete.
pub async fn booting_for(facts: &Facts) -> Result<Option<Duration>, String> {
    let boot = facts.systemd().unit("multi-user.target").await?;
    let began = processes::started_after(&facts.places().proc, 1);
    Ok(began.filter(|_| boot.has_job() && !boot.is_active()).map(|at| uptime().saturating_sub(at)))
}

/// Why a unit is down, with words that follow its name.
pub async fn left_down(
    facts: &Facts,
    unit: &UnitService,
) -> Result<Option<(LeftDown, String)>, String> {
    let (state, history) = (&unit.state, &unit.history);
    let was_in_update = history.was_stopped_in_update == Some(true);
    if !state.is_down()
        || !(was_in_update || history.expected.was_up || history.expected.should_run)
    {
        return Ok(None);
    }
    let is_due = was_in_update
        && !package_managers::is_any_running()
        && !awaits_requirement(facts, state).await?;
    let updated = if is_due { replaced_unit(facts, state).await? } else { None };
    let boot = facts.systemd().known_unit("multi-user.target").await?;
    let look = DownLook {
        facts: &unit.facts,
        history,
        starts_at_boot: state.starts_at_boot(),
        started: Some(state.inactive_exit).filter(|at| !at.is_zero()),
        booted: boot.is_active().then_some(boot.active_enter),
        has_exited_with_zero: (state.exec_main_code, state.exec_main_status) == (EXITED, 0),
        is_updated: updated.is_some(),
    };
    Ok(look.judge(uptime()).map(|reason| {
        let words = match reason {
            LeftDown::Update => {
                format!("was stopped by the update of {}, and was not started again", updated.unwrap_or_default())
            }
            LeftDown::Boot => "has run before the boot, and has not come up since".to_owned(),
            LeftDown::NotEnabled if state.unit_file_state == "static" => {
                format!("has run before the boot, but nothing starts it: run `systemctl add-wants multi-user.target {}`", state.name)
            }
            LeftDown::NotEnabled => {
                format!("has run before the boot, but is not enabled: run `systemctl enable {}`", state.name)
            }
            LeftDown::Exit => "has exited with 0, although no one has stopped it with systemctl".to_owned(),
        };
        (reason, words)
    }))
}

/// Whether a service that it needs has run, and is down too. That one has to be started first.
async fn awaits_requirement(facts: &Facts, state: &UnitState) -> Result<bool, String> {
    for name in Vec::from_iter(state.requirements()) {
        let other = facts.systemd().known_unit(name).await?;
        if !other.is_active()
            && other.starts_at_boot()
            && !other.is_done()
            && facts.services().get(name).was_seen_running
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// This unit, or one that it needs, if its files are newer than the stop.
async fn replaced_unit(facts: &Facts, state: &UnitState) -> Result<Option<String>, String> {
    let stopped_at = SystemTime::now() - uptime().saturating_sub(state.active_exit);
    for name in [&state.name].into_iter().chain(state.requirements()).chain(&state.part_of) {
        let other = facts.systemd().known_unit(name).await?;
        let mut files = other.exec_start.iter().map(|it| &it.program).chain([&other.fragment_path]);
        if name.ends_with(".service")
            && files.any(|it| fs::metadata(it).is_ok_and(|it| changed_at(&it) > stopped_at))
        {
            return Ok(Some(name.clone()));
        }
    }
    Ok(None)
}
