//! The `unit` check: a systemd unit must be active, or at least not have failed.
//!
//! A warning means that systemd is working on the unit.

use crate::{
    checks::result::CheckRun,
    services::{
        unit::{record, state_of},
        uptime,
    },
    system::{
        Facts,
        systemd_units::{self, Unit, UnitState},
    },
};
use protocol::{
    agent::Observation, document::spec::CheckSpec, service::CrashLoop, types::verdict::Verdict,
};

pub(super) async fn probe(
    facts: &Facts,
    check: &CheckSpec,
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
    check: &CheckSpec,
    name: &str,
    only_failed: bool,
) -> Result<(CheckRun, bool), String> {
    let mut has_failed = facts.run_memory().lock::<bool>(check).await;
    let state = read(facts, check, name).await?;
    let crash_loop = record(facts, &state).await?.crash_loop(uptime());
    let has_ended = matches!(state.unit.active.as_str(), "inactive" | "failed") && !state.has_job();
    if let Some(found) = crash_loop.filter(|_| !has_ended) {
        *has_failed = true;
        let verdict = if found == CrashLoop::OnTrial { Verdict::Warn } else { Verdict::Fail };
        return Ok((CheckRun::new(verdict, format!("{name} {found}")), false));
    }
    let (unit, timers) = (&state.unit, state.timers());
    let run = if (unit.load.as_str(), unit.active.as_str()) == ("not-found", "inactive") {
        let verdict = match (check.name.item(), only_failed) {
            (Some(_), _) => Verdict::Pass,
            (None, true) => Verdict::Unknown,
            (None, false) => Verdict::Fail,
        };
        CheckRun::new(verdict, format!("there is no unit {name}"))
    } else if !timers.is_empty() && unit.active == "inactive" && !only_failed && !state.has_job() {
        between_runs(facts, name, &timers).await?
    } else {
        let mut run = of_state(name, &state);
        let is_idle = unit.active == "inactive" && only_failed;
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
    let is_crash = run.verdict == Verdict::Fail && state.has_crashed();
    Ok((run, is_crash))
}

/// One list serves all checks of active units. After an event, one unit is asked for much sooner.
async fn read(facts: &Facts, check: &CheckSpec, name: &str) -> Result<UnitState, String> {
    if !facts.has_just_changed()
        && let Some(state) = facts.active_unit(name, check.every).await?
    {
        return Ok(state);
    }
    state_of(facts, name).await
}

/// One of the timers must start the unit again.
async fn between_runs(facts: &Facts, name: &str, timers: &[&str]) -> Result<CheckRun, String> {
    for timer in timers {
        let state = systemd_units::state(facts.places(), timer).await?;
        if state.is_some_and(|state| state.unit.active == "active" && state.unit.sub != "elapsed") {
            return Ok(CheckRun::new(Verdict::Pass, format!("{name} waits for {timer}")));
        }
    }
    Ok(CheckRun::new(
        Verdict::Fail,
        format!("{name} is inactive, and {} won't start it", timers.join(" or ")),
    ))
}

fn of_state(name: &str, state: &UnitState) -> CheckRun {
    let verdict = match state.unit.active.as_str() {
        "active" => Verdict::Pass,
        "activating" if state.is_crash_loop() => Verdict::Fail,
        "inactive" | "failed" if state.has_job() => {
            return CheckRun::new(Verdict::Warn, format!("{name} waits for its start"));
        }
        "activating" | "reloading" | "refreshing" | "deactivating" | "maintenance" => Verdict::Warn,
        "inactive" | "failed" => Verdict::Fail,
        _ => Verdict::Unknown,
    };
    CheckRun::new(verdict, described(name, &state.unit))
}

fn described(name: &str, unit: &Unit) -> String {
    let masked = if unit.load == "masked" { ", masked" } else { "" };
    format!("{name} is {} ({}){masked}", unit.active, unit.sub)
}
