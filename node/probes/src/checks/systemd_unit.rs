//! The `unit` check: a systemd unit must be active, or at least not have failed.
//!
//! A warning means that systemd is working on the unit.

use crate::checks::result::CheckRun;
use node_system::{
    facts::Facts,
    managers::systemd::{ActiveState, UnitState, service::record},
    services::uptime,
};
use protocol::{agent::Observation, document::Check, types::verdict::Verdict};
use protocol_watch::life::{CrashLoop, End};

pub(super) async fn probe(
    facts: &Facts,
    check: &Check,
    name: &str,
    only_failed: bool,
) -> (CheckRun, Option<Observation>) {
    match judge(facts, check, name, only_failed).await {
        Ok((run, is_crash)) => (run, is_crash.then_some(Observation::Crash)),
        Err(reason) => (CheckRun::new(Verdict::Unknown, reason), None),
    }
}

async fn judge(
    facts: &Facts,
    check: &Check,
    name: &str,
    only_failed: bool,
) -> Result<(CheckRun, bool), String> {
    let mut has_failed = facts.run_memory().lock::<bool>(check).await;
    let state = facts.systemd().known_unit(name).await?;
    let history = record(facts, &state).await?;
    *has_failed |= history.expected.has_failed_job;
    let (crash_loop, has_ended) =
        (history.crash_loop(uptime()), state.is_down() && !state.has_job());
    let end = state.final_end_after(history.ending);
    let is_failure = end.is_some_and(End::is_failure) && history.was_stopped != Some(true);
    if let Some(found) = crash_loop.filter(|_| !has_ended) {
        // Right after a step, the manager may need a further try, as for a backend that is just starting.
        let is_tried = state.is_active() && history.was_begun_by_step();
        let found = if is_tried { CrashLoop::OnTrial } else { found };
        *has_failed = true;
        let verdict = if found == CrashLoop::OnTrial { Verdict::Warn } else { Verdict::Fail };
        return Ok((CheckRun::new(verdict, format!("{name} {found}")), false));
    }
    let (is_inactive, timers) = (state.active_state == ActiveState::Inactive, state.timers());
    let run = if state.is_missing() && is_inactive {
        let verdict = match (check.name.item(), only_failed) {
            (Some(_), _) => Verdict::Pass,
            (None, true) => Verdict::Unknown,
            (None, false) => Verdict::Fail,
        };
        CheckRun::new(verdict, format!("there is no unit {name}"))
    } else if !timers.is_empty() && is_inactive && !only_failed && !state.has_job() {
        between_runs(facts, name, &timers).await?
    } else {
        let mut run = of_state(name, &state);
        let is_idle = is_inactive && only_failed && end.is_none_or(End::is_intended);
        // A job may run for hours. But if it has failed, the next start doesn't end the problem.
        let is_busy =
            run.verdict == Verdict::Warn && (only_failed || !timers.is_empty()) && !*has_failed;
        if is_idle || is_busy {
            run.verdict = Verdict::Pass;
        }
        run
    };
    if run.verdict != Verdict::Warn {
        *has_failed = run.verdict == Verdict::Fail;
    }
    let is_crash = run.verdict == Verdict::Fail && is_failure;
    Ok((run, is_crash))
}

/// One of the timers must start the unit again.
async fn between_runs(facts: &Facts, name: &str, timers: &[&str]) -> Result<CheckRun, String> {
    for timer in timers {
        if facts.systemd().known_unit(timer).await?.will_elapse() {
            return Ok(CheckRun::new(Verdict::Pass, format!("{name} waits for {timer}")));
        }
    }
    Ok(CheckRun::new(
        Verdict::Fail,
        format!("{name} is inactive, and {} won't start it", timers.join(" or ")),
    ))
}

fn of_state(name: &str, state: &UnitState) -> CheckRun {
    if state.is_down() && state.has_job() {
        return CheckRun::new(Verdict::Warn, format!("{name} waits for its start"));
    }
    let verdict = match state.active_state {
        ActiveState::Active => Verdict::Pass,
        ActiveState::Unknown => Verdict::Unknown,
        ActiveState::Inactive | ActiveState::Failed => Verdict::Fail,
        ActiveState::Activating if state.is_retrying() || state.is_down() => Verdict::Fail,
        ActiveState::Activating
        | ActiveState::Reloading
        | ActiveState::Refreshing
        | ActiveState::Deactivating
        | ActiveState::Maintenance => Verdict::Warn,
    };
    let unit = state.summary();
    let masked = if unit.load == "masked" { ", masked" } else { "" };
    let detail = if unit.sub == unit.active { String::new() } else { format!(" ({})", unit.sub) };
    CheckRun::new(verdict, format!("{name} is {}{detail}{masked}", unit.active))
}
