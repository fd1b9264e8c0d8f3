//! The `container` check: a container must run, and be healthy if it has a health check.

use crate::checks::result::CheckRun;
use node_system::{
    facts::Facts,
    managers::engines::{
        self, Container, ContainerError, LostNetwork,
        service::{record, was_ended_by_engine},
    },
    services::uptime,
};
use protocol::{
    agent::Observation,
    document::{Check, spec::ContainerSpec},
    types::verdict::Verdict,
};
use protocol_watch::life::{CrashLoop, Phase};

/// A container that was removed after its crash may never return under that name.
const MISSED_FOR: std::time::Duration = std::time::Duration::from_secs(86_400);

/// An item of a pattern may also be stopped or removed on purpose.
pub(super) async fn probe(
    facts: &Facts,
    check: &Check,
    probe: &ContainerSpec,
) -> (CheckRun, Option<Observation>) {
    let is_item = check.name.item().is_some();
    let run = match judge(facts, check, probe).await {
        Ok(found) => return found,
        Err(error @ ContainerError::Missing(_)) => {
            let keys = engines::keys(&probe.name, probe.socket.as_deref());
            if keys
                .iter()
                .filter_map(|key| facts.services().get(key).vanished)
                .any(|at| uptime() < at + MISSED_FOR)
            {
                let summary = format!("{} was killed, and its engine has removed it", probe.name);
                return (CheckRun::new(Verdict::Fail, summary), None);
            }
            for key in &keys {
                facts.services().record_absence(key);
                // With `service`, the removal may count as a stop.
                if check.watched_service().is_none() {
                    facts.services().record_removal(key);
                }
            }
            CheckRun::new(if is_item { Verdict::Pass } else { Verdict::Fail }, error.to_string())
        }
        Err(error) => CheckRun::new(Verdict::Unknown, error.to_string()),
    };
    (run, None)
}

async fn judge(
    facts: &Facts,
    check: &Check,
    probe: &ContainerSpec,
) -> Result<(CheckRun, Option<Observation>), ContainerError> {
    let (name, is_item) = (&probe.name, check.name.item().is_some());
    let container = Container::find(name, probe.socket.as_deref()).await?;
    let (state, history) = (&container.details.state, record(facts, &container).await?);
    let was_stopped = history.was_stopped == Some(true);
    let is_done = container.has_ended()
        && state.exit_code == 0
        && container.details.restart_policy() == "on-failure";
    // Between two runs, Podman shows a container as ended or as new.
    let goes_on =
        container.is_restarted_by_engine() && !is_done && !was_stopped && !history.was_killed;
    match history.crash_loop(uptime()).filter(|_| goes_on) {
        Some(found @ CrashLoop::Continues { .. }) => {
            return Ok((CheckRun::new(Verdict::Fail, format!("{name} {found}")), None));
        }
        Some(found @ CrashLoop::OnTrial) => {
            return Ok(starting(format!("{name} {found}")));
        }
        None => {}
    }
    if let Some(lost) = container.lost_network(&facts.places().proc).await? {
        // A failure would start a runbook, and without the owner it can't start again.
        let verdict =
            if lost == LostNetwork::OwnerRemoved { Verdict::Unknown } else { Verdict::Fail };
        return Ok((CheckRun::new(verdict, format!("{name} {lost}")), None));
    }
    let restarts = Some(container.details.restart_count);
    let is_retrying = Phase::before_restart(restarts, std::time::Duration::ZERO) == Phase::Retrying;
    let (verdict, summary) =
        match (state.status.as_str(), state.health.as_ref().map_or("", |health| &health.status)) {
            ("running", "starting") => return Ok(starting(format!("{name} is not healthy yet"))),
            ("running", "unhealthy") => {
                let last =
                    state.health.iter().flat_map(|health| health.log.iter().flatten()).last();
                let output = last.map(|run| run.output.trim()).filter(|output| !output.is_empty());
                (
                    Verdict::Fail,
                    format!(
                        "{name} is unhealthy{}",
                        output.map(|output| format!(": {output}")).unwrap_or_default()
                    ),
                )
            }
            ("running", "healthy") => (Verdict::Pass, format!("{name} runs and is healthy")),
            ("running", _) => (Verdict::Pass, format!("{name} runs")),
            ("restarting", _) if is_retrying => (
                Verdict::Fail,
                format!(
                    "{name} was restarted {} times, and exited with {}",
                    container.details.restart_count, state.exit_code
                ),
            ),
            (status @ ("restarting" | "stopping" | "removing" | "initialized"), _) => {
                return Ok(starting(format!("{name} is {status}")));
            }
            // A typo in `docker run` leaves such a container too, but under a name that no one misses.
            _ if container.details.has_failed_start()
                && (history.expected.should_run || !is_item) =>
            {
                (
                    Verdict::Fail,
                    format!("{name} can't start: {}", state.start_error().unwrap_or_default()),
                )
            }
            _ if !was_stopped && was_ended_by_engine(facts, &container).await => {
                (Verdict::Fail, format!("{name} was ended by a restart of Docker"))
            }
            _ if container.has_ended() => {
                let memory = if state.is_out_of_memory { ", out of memory" } else { "" };
                let exited = format!("{name} has exited with {}{memory}", state.exit_code);
                if is_item && (was_stopped || container.has_ended_well()) {
                    facts.services().record_absence(&container.key());
                    (Verdict::Pass, exited)
                } else if is_item && history.was_stopped.is_none() {
                    (
                        Verdict::Unknown,
                        format!("{exited}, and its engine has forgotten whether it was stopped"),
                    )
                } else {
                    (Verdict::Fail, exited)
                }
            }
            // A failure would start a runbook, which could undo the pause. People are notified if it lasts.
            ("paused", _) if is_item => (Verdict::Unknown, format!("{name} is paused")),
            (status, _) => {
                facts.services().record_absence(&container.key());
                (if is_item { Verdict::Pass } else { Verdict::Fail }, format!("{name} is {status}"))
            }
        };
    Ok((CheckRun::new(verdict, summary), None))
}

fn starting(why: String) -> (CheckRun, Option<Observation>) {
    (CheckRun::new(Verdict::Unknown, why), Some(Observation::Starting))
}
