//! The `container` check: a container must run, and be healthy if it has a health check.

use crate::{
    checks::result::CheckRun,
    containers::{Container, ContainerError},
    system::Facts,
};
use protocol::{
    document::{Check, host_probes::ContainerProbe},
    types::{health_report::STARTING, verdict::Verdict},
};

/// After so many restarts by the engine, they don't help.
const LOOP_AFTER: u32 = 3;

/// An item of a pattern may also be stopped or removed on purpose.
pub(super) async fn probe(facts: &Facts, check: &Check, probe: &ContainerProbe) -> CheckRun {
    let is_item = check.name.item().is_some();
    match judge(facts, check, probe).await {
        Ok(run) => run,
        Err(error @ ContainerError::Missing(_)) => {
            CheckRun::new(if is_item { Verdict::Pass } else { Verdict::Fail }, error.to_string())
        }
        Err(error) => CheckRun::new(Verdict::Unknown, error.to_string()),
    }
}

async fn judge(
    facts: &Facts,
    check: &Check,
    probe: &ContainerProbe,
) -> Result<CheckRun, ContainerError> {
    let (name, is_item) = (&probe.name, check.name.item().is_some());
    let container = Container::find(name, probe.socket.as_deref()).await?;
    let (state, was_stopping) =
        (&container.details.state, container.was_seen_stopping(facts, check).await);
    let starting = |what: &str| (Verdict::Unknown, format!("{STARTING}{name} is {what}"));
    let (verdict, summary) =
        match (state.status.as_str(), state.health.as_ref().map_or("", |health| &health.status)) {
            ("running", "starting") => starting("not healthy yet"),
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
            ("restarting", _) if container.details.restart_count >= LOOP_AFTER => (
                Verdict::Fail,
                format!(
                    "{name} was restarted {} times, and exited with {}",
                    container.details.restart_count, state.exit_code
                ),
            ),
            (status @ ("restarting" | "stopping" | "removing" | "initialized"), _) => {
                starting(status)
            }
            _ if container.has_ended() => {
                let is_wanted = is_item
                    && (was_stopping
                        || container.has_ended_well()
                        || container.was_ended_by(&["stop"]).await?);
                let memory = if state.is_out_of_memory { ", out of memory" } else { "" };
                (
                    if is_wanted { Verdict::Pass } else { Verdict::Fail },
                    format!("{name} has exited with {}{memory}", state.exit_code),
                )
            }
            (status, _) => {
                (if is_item { Verdict::Pass } else { Verdict::Fail }, format!("{name} is {status}"))
            }
        };
    Ok(CheckRun::new(verdict, summary))
}
