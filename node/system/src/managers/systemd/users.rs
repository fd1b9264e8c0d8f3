//! The services of a lingering user. Their manager runs from the boot on, without a login.

use super::{
    client::{JobKind, Systemd},
    error::SystemdError,
    facts::Surroundings,
};
use crate::{
    facts::service_memory::uptime,
    managers::program::{ManagerError, Program},
};
use protocol_watch::{
    gate::Rival,
    life::{Phase, Purpose, ServiceRun},
};
use std::{collections::BTreeSet, path::Path};

pub(crate) fn lingers(user: &str) -> bool {
    Path::new("/var/lib/systemd/linger").join(user).exists()
}

/// systemd doesn't list a unit that is stopped, so the caller names those that it knows.
pub(crate) async fn list(
    systemd: &Systemd,
    known: Vec<String>,
    is_for_step: bool,
) -> Result<Vec<Program>, ManagerError> {
    let mut names = BTreeSet::from_iter(systemd.list().await?.iter().map(|unit| unit.name.clone()));
    names.extend(known);
    names.retain(|name| name.ends_with(".service"));
    let mut all = Vec::new();
    for name in names {
        let state = if is_for_step {
            systemd.unit(&name).await?
        } else {
            systemd.known_unit(&name).await?
        };
        let mut facts = state.facts(Surroundings {
            ending: state.ending,
            now: uptime(),
            ..Surroundings::default()
        });
        if facts.purpose == Purpose::Job || state.is_missing() {
            continue;
        }
        // Only the history knows whether the earlier runs have failed.
        if facts.phase == Phase::Retrying {
            facts.phase = Phase::Changing;
        }
        let always_restarts = matches!(state.restart.as_str(), "always" | "on-success");
        all.push(Program {
            id: name.clone(),
            name,
            run: ServiceRun { id: state.run_id(), started: state.started(), restarts: 0 },
            follows_failure: state.restarts() > 0
                && (!always_restarts || systemd.has_failed_last(&state.name)),
            pid: state.main_pid,
            cgroup: Some(state.control_group.clone()),
            should_run: state.starts_at_boot() && state.triggered_by.is_empty(),
            forbids_restart: false,
            facts,
        });
    }
    Ok(all)
}

pub(crate) async fn rival(
    systemd: &Systemd,
    program: &Program,
) -> Result<Option<Rival>, ManagerError> {
    let state = systemd.unit(&program.id).await?;
    Ok(super::relations::of(systemd, &state).await?.rival)
}

pub(crate) async fn start(systemd: &Systemd, program: &Program) -> Result<(), ManagerError> {
    systemd.reset_failed(&program.id).await?;
    let kind = if program.runs() { JobKind::TryRestart } else { JobKind::Start };
    Ok(systemd.run(kind, &program.id).await?)
}

impl From<SystemdError> for ManagerError {
    fn from(error: SystemdError) -> Self {
        Self::Unreachable(error.to_string())
    }
}
