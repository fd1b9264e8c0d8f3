//! Follows what a boot or an update could leave down, and collects the facts for the watcher's verdict.

use super::{ActiveState, facts::EXITED, service::UnitService, unit::UnitState};
use crate::{
    HostResult,
    facts::{Facts, package_managers, processes, service_memory::uptime},
    services::configuration::changed_at,
};
use protocol_watch::{
    DownFacts, ServiceId,
    life::{Life, UnitDown},
};
use std::{
    fs,
    time::{Duration, SystemTime},
};

/// Call it for each look at a unit, after its history has the latest run.
pub(super) async fn record(facts: &Facts, state: &UnitState) -> HostResult<()> {
    if !state.is_down() || state.has_job() {
        return Ok(());
    }
    let history = facts.services().get(&state.id());
    let down = UnitDown {
        has_run: !state.run_id().is_empty(),
        has_failed: state.active_state == ActiveState::Failed,
        has_timer: !state.timers().is_empty(),
        is_missing: state.is_missing(),
        starts_at_boot: state.starts_at_boot(),
        // Only a run that has begun before the stop can have asked for it.
        was_installing: history.awaits_cause_of_stop()
            && package_managers::was_installing_at(&facts.places().proc, state.active_exit),
        is_shutdown: history.expected.was_up
            && facts.systemd().unit("shutdown.target").await?.has_job(),
    };
    facts.services().live(&state.id(), Life::UnitIsDown(down));
    Ok(())
}

/// When the boot was complete.
pub(super) async fn booted(facts: &Facts) -> HostResult<Option<Duration>> {
    let boot = facts.systemd().known_unit("multi-user.target").await?;
    Ok(boot.is_active().then_some(boot.active_enter))
}

/// How long the boot has taken so far. `None` once it is complete.
pub async fn booting_for(facts: &Facts) -> HostResult<Option<Duration>> {
    let boot = facts.systemd().unit("multi-user.target").await?;
    let began = processes::started_after(&facts.places().proc, 1);
    Ok(began.filter(|_| boot.has_job() && !boot.is_active()).map(|at| uptime().saturating_sub(at)))
}

/// `None` if the unit is not down, or if no one would miss it.
pub async fn down_facts(facts: &Facts, unit: &UnitService) -> HostResult<Option<DownFacts>> {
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
    Ok(Some(DownFacts {
        starts_at_boot: state.starts_at_boot(),
        started: Some(state.inactive_exit).filter(|at| !at.is_zero()),
        booted: booted(facts).await?,
        has_exited_with_zero: (state.exec_main_code, state.exec_main_status) == (EXITED, 0),
        is_static: state.unit_file_state == "static",
        updated,
    }))
}

/// Whether a service that it needs has run, and is down too. That one has to be started first.
async fn awaits_requirement(facts: &Facts, state: &UnitState) -> HostResult<bool> {
    for name in Vec::from_iter(state.requirements()) {
        let other = facts.systemd().known_unit(name).await?;
        if !other.is_active()
            && other.starts_at_boot()
            && !other.is_done()
            && facts.services().get(&ServiceId::unit(name)).was_seen_running
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// This unit, or one that it needs, if its files are newer than the stop.
async fn replaced_unit(facts: &Facts, state: &UnitState) -> HostResult<Option<String>> {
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
