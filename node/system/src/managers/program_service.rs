//! A program together with its history, and what a step can do with it.

use super::{
    program::Program,
    programs::{self, Manager},
};
use crate::{
    HostError, HostResult,
    facts::{Facts, service_memory::uptime},
    services::{
        activity, databases,
        listeners::UnitSockets,
        members::{self, Members},
    },
};
use node_disk::blocking::run_blocking;
use protocol_watch::{
    ServiceId,
    gate::Rival,
    life::{
        Activity, Life, Phase, ProgramRun, ServiceFacts, ServiceHistory, ServiceRun, ServiceState,
    },
};
use std::{net::Ipv4Addr, sync::Arc};

#[derive(Debug)]
pub struct ProgramService {
    pub facts: ServiceFacts,
    pub history: ServiceHistory,
    pub program: Program,
    pub manager: Arc<Manager>,
    pub name: String,
    host: Facts,
}

#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    #[error("is down, because its manager doesn't run")]
    NoManager,
    #[error("was removed from its manager")]
    Removed,
    #[error("has a manager that can't be asked: {0}")]
    Unknown(HostError),
}

impl ProgramService {
    /// Asks its manager, right before a step.
    pub async fn read(host: &Facts, name: &str) -> HostResult<Self> {
        Ok(Self::find(host, name, true).await.map_err(|why| format!("{name} {why}"))?)
    }

    pub async fn find(host: &Facts, name: &str, is_for_step: bool) -> Result<Self, ProgramError> {
        let mut managers = programs::managers(host).await.map_err(ProgramError::Unknown)?;
        managers
            .retain(|one| name.rsplit_once('/').is_some_and(|(manager, _)| manager == one.name));
        let mut error =
            if managers.is_empty() { ProgramError::NoManager } else { ProgramError::Removed };
        for manager in managers {
            match manager.programs(host, is_for_step).await {
                Ok(all) => {
                    let Some(program) =
                        all.iter().find(|one| manager.name_of(one) == name).cloned()
                    else {
                        continue;
                    };
                    let (mut facts, history) =
                        (program.facts.clone(), record(host, name, &manager, &program, &all));
                    if let (Phase::Ended(end), Some(at)) = (&mut facts.phase, history.seen_ended_at)
                    {
                        end.age = end.age.max(uptime().saturating_sub(at));
                    }
                    let found = Self {
                        facts,
                        history,
                        program,
                        manager,
                        name: name.to_owned(),
                        host: host.clone(),
                    };
                    if found.program.runs() {
                        let (members, ip) = (found.members(), Some(Ipv4Addr::LOCALHOST.into()));
                        databases::record(host, &ServiceId::program(name), ip, move |proc| {
                            members.pids(proc)
                        })
                        .await
                        .map_err(ProgramError::Unknown)?;
                    }
                    return Ok(found);
                }
                Err(why) => error = ProgramError::Unknown(why.into()),
            }
        }
        Err(error)
    }

    pub fn state(&self) -> ServiceState {
        self.facts.state(&self.history, uptime())
    }

    pub fn members(&self) -> Members {
        self.program.members()
    }

    /// Watches its processes for a moment, and reads it again afterward.
    pub async fn observe(self) -> HostResult<Self> {
        let (proc, members) = (self.host.places().proc.clone(), self.members());
        let pids = {
            let proc = proc.clone();
            move || members.pids(&proc)
        };
        let (of_sockets, folder) = (pids.clone(), proc.clone());
        let sockets = run_blocking(move || UnitSockets::of(&folder, &of_sockets(), false));
        let queues = sockets.await?.tcp.into_iter();
        let fullest =
            queues.filter(|(_, waiting)| *waiting > 0).max_by_key(|(_, waiting)| *waiting);
        let activity =
            activity::observe(&proc, pids, fullest.map(|(at, _)| at.to_string()), async { false })
                .await?;
        let mut later = Self::read(&self.host, &self.name).await?;
        let ServiceRun { ref id, started, .. } = later.program.run;
        if later.program.runs() && *id == self.program.run.id {
            let (uptime, has_never_served) =
                (uptime().saturating_sub(started), !later.history.has_served_since(started));
            // One suspended child is no proof that the whole program is frozen.
            let is_stopped =
                members::text(&proc, later.program.pid, "status").contains("State:\tT");
            let activity =
                Activity { is_suspended: activity.is_suspended && is_stopped, ..activity };
            later.facts.phase =
                Phase::Running(Some(Activity { uptime, has_never_served, ..activity }));
        }
        Ok(later)
    }

    pub(crate) async fn rival(&self) -> HostResult<Option<Rival>> {
        self.manager.rival(&self.program).await.map_err(HostError::from)
    }

    /// Restarts it if it runs.
    pub async fn start(&self) -> HostResult<()> {
        self.host.services().live(&ServiceId::program(&self.name), Life::StartedByStep);
        let started = self.manager.start(&self.program).await;
        Ok(started
            .map_err(|why| format!("{} could not start {}: {why}", self.manager.name, self.name))?)
    }
}

fn record(
    host: &Facts,
    name: &str,
    manager: &Manager,
    program: &Program,
    all: &[Program],
) -> ServiceHistory {
    fn group(one: &Program) -> Option<&str> {
        let stem = one.name.split('@').next()?.trim_end_matches(|c: char| c.is_ascii_digit());
        Some(stem).filter(|stem| *stem != one.name && one.name.contains([':', '@']))
    }
    let end = if let Phase::Ended(end) = program.facts.phase { Some(end) } else { None };
    let seen = ProgramRun {
        run: program.run.clone(),
        runs: program.runs(),
        end,
        follows_failure: program.follows_failure,
        should_run: program.should_run,
        has_sibling: end.is_some()
            && all.iter().any(|it| it.runs() && group(it).is_some() && group(it) == group(program)),
        manager_unit: manager.unit.clone(),
    };
    host.services().live(&ServiceId::program(name), Life::Program(seen));
    host.services().get(&ServiceId::program(name))
}
