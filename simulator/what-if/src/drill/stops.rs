//! Plays an admin who stops a service, and says whether a runbook starts it again.

use super::{
    choice::{failing_name, hosts_of},
    fault::Stage,
    fights::{STARTS, units},
};
use crate::script::{Script, row};
use protocol::{
    document::Check,
    ledger::past::{Handling, runs},
    types::{id::Name, service_status::ServiceStatus},
};
use serde::Serialize;
use simulator::trial::Trial;
use std::time::Duration;

/// People hear of a stop after ten minutes, and `within` counts from then.
const REPORTED_AFTER: Duration = Duration::from_secs(600);

/// Other kinds, such as `memory`, still pass after a stop.
pub(super) const ASK_A_SERVICE: [&str; 8] =
    ["unit", "container", "process", "tcp", "http", "dns", "command", "plugin"];

/// The result of a stop of one service on one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Stop {
    pub check: Name,
    pub host: Name,
    pub verdict: &'static str,
    /// `None` if the check has no `service`.
    pub state: Option<&'static str>,
    /// The runbook that acts on it without an approval.
    pub undone_by: Option<Name>,
    pub is_reported: bool,
}

/// The checks that know their service, or whose runbook starts one.
pub(super) fn candidates<'a>(stage: &Stage<'a>) -> Vec<(&'a Check, Name)> {
    let starts = stage
        .catalog
        .runbooks()
        .filter(|runbook| runbook.steps.iter().any(|step| !units(step, &STARTS).is_empty()));
    let started: Vec<&Name> = starts.filter_map(|runbook| runbook.on.check()).collect();
    let checks = stage.catalog.checks().filter(|check| {
        check.service.is_some()
            || (started.contains(&&check.name) && ASK_A_SERVICE.contains(&check.probe.kind()))
    });
    checks.filter_map(|check| Some((check, hosts_of(stage, check).first()?.name.clone()))).collect()
}

pub(super) fn play(stage: &Stage<'_>, check: &Check, host: &Name) -> Result<Option<Stop>, String> {
    let Some(name) = failing_name(check) else { return Ok(None) };
    let slice = stage.catalog.slice(&[&name], &[], false);
    let title = format!("an admin stops the service of \"{}\"", check.name);
    let mut script = Script::new(title, slice.mesh_for(stage.mesh, &[host], false), stage.starts);
    let mut event = row!["host" = host.as_str(), "check" = check.name.as_str()];
    event.extend(name.item().map(|item| ("item", item.into())));
    event.extend(row!["state" = ServiceStatus::Stopped.as_str()]);
    script.given.push((stage.fault_at(), event));
    script.lasts = (stage.fault_at() + REPORTED_AFTER + stage.within).min(super::fault::LASTS_MAX);
    let status = check.service.is_some().then_some(ServiceStatus::Stopped);
    let read = |trial: &Trial<'_>| {
        let incidents = trial.ledger().incidents().values();
        let mut own = incidents.filter(|one| one.trigger.check() == Some(&name));
        let undone_by = own.clone().find_map(|one| {
            let plan = one.plan.as_ref()?;
            let acts = runs(one).any(|(_, step)| step.tells().is_none() && !plan.is_careful(step));
            acts.then(|| plan.name.clone())
        });
        Stop {
            check: check.name.clone(),
            host: host.clone(),
            verdict: status.map_or("fail", |status| status.verdict().as_str()),
            state: status.map(ServiceStatus::as_str),
            undone_by,
            is_reported: own.any(|one| Handling::of(one).notified_at.is_some()),
        }
    };
    let is_over = |trial: &Trial<'_>| {
        let stop = read(trial);
        stop.undone_by.is_some() || stop.is_reported
    };
    Ok(Some(slice.player(&script.mesh, true)?.play(&script.test()?, &[], is_over, read)))
}
