//! The `unit` check: a systemd unit must be active, or at least not have failed.

use node_system::{
    HostResult,
    facts::Facts,
    managers::systemd::{ActiveState, service::record, unit::UnitState},
};
use protocol::document::{Check, spec::UnitSpec};
use protocol_watch::{
    Finding,
    looks::{Look, UnitStatus},
};

pub(super) async fn probe(facts: &Facts, check: &Check, spec: &UnitSpec) -> HostResult<Finding> {
    let state = facts.systemd().known_unit(&spec.name).await?;
    let (history, mut due_timer) = (record(facts, &state).await?, None);
    let timers = Vec::from_iter(state.timers().into_iter().map(str::to_owned));
    for timer in
        timers.iter().filter(|_| state.active_state == ActiveState::Inactive && !spec.only_failed)
    {
        if due_timer.is_none() && facts.systemd().known_unit(timer).await?.will_elapse() {
            due_timer = Some(timer.clone());
        }
    }
    let status = UnitStatus {
        only_failed: spec.only_failed,
        end: state.final_end_after(history.ending),
        timers,
        due_timer,
        ..status_of(&spec.name, &state)
    };
    Ok(facts.services().look(&check.name, &state.id(), Look::UnitStatus(status)))
}

pub(crate) fn status_of(name: &str, state: &UnitState) -> UnitStatus {
    let unit = state.summary();
    let masked = if unit.load == "masked" { ", masked" } else { "" };
    let detail = if unit.sub == unit.active { String::new() } else { format!(" ({})", unit.sub) };
    UnitStatus {
        name: name.to_owned(),
        only_failed: false,
        state: state.active_state,
        words: format!("{}{detail}{masked}", unit.active),
        is_down: state.is_down(),
        has_job: state.has_job(),
        is_retrying: state.is_retrying(),
        is_missing: state.is_missing(),
        end: state.final_end(),
        timers: Vec::new(),
        due_timer: None,
    }
}
