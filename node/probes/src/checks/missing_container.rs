//! The result of a check whose container doesn't exist. It was removed, or its name is that of a service of Swarm.

use super::{
    bound_probe::Probed,
    result::CheckRun,
    service::{Judged, accept},
};
use node_system::{
    environment::Environment,
    facts::{FRESH, Facts},
    managers::engines::{self, ContainerError, listing, origin, swarm},
};
use protocol::{
    document::{Check, Probe},
    types::{service_status::ServiceStatus, verdict::Verdict},
};
use protocol_watch::Removal;

/// A check that a user has written for this one container keeps its result.
pub(super) async fn judge(
    facts: &Facts,
    (check, name, socket): (&Check, &str, Option<&str>),
    environment: &Environment,
    probed: Probed,
) -> Result<Judged, ContainerError> {
    let (is_item, memory) = (check.name.item().is_some(), facts.services());
    for key in engines::keys(name, socket) {
        accept(facts, &key, environment);
        let history = memory.get(&key);
        if !history.expected.should_run || history.vanished.is_some() {
            continue;
        }
        let removal = origin::judge_removal(facts, &key).await;
        let removal =
            removal.map_err(|reason| ContainerError::Engine { socket: key.into(), reason })?;
        if is_item && removal != Removal::Retired {
            let all = listing::all(facts, FRESH).await;
            let command =
                all.iter().find_map(|all| origin::command_for(&history.expected.origin, all));
            let advice = command.map(|it| format!(": `{it}` creates it again"));
            let run = CheckRun::new(
                Verdict::Warn,
                format!("{name} was removed{}", advice.unwrap_or_default()),
            );
            let mut judged = Judged::new((run, None), name, Some(ServiceStatus::Stopped));
            judged.details.lacks_container = true;
            return Ok(judged);
        }
    }
    if is_item
        && socket.is_none()
        && matches!(check.probe, Probe::Container(_))
        && let Some(health) = swarm::health_of(facts, name).await?
    {
        let mut judged = Judged::of_health(&health, name, name);
        if health.effect().is_some() {
            (judged.details.status, judged.details.lacks_container) =
                (Some(ServiceStatus::NotOurs), true);
        }
        return Ok(judged);
    }
    Ok(if probed.0.verdict == Verdict::Pass {
        Judged::absent(probed.0.summary, name)
    } else {
        Judged::new(probed, name, None)
    })
}
