//! The service of a step, whichever manager it has, and the facts about it that the gate can ask for.

use super::{ContainerService, ProgramService, UnitService, healing::Running, uptime};
use crate::{
    HostResult,
    facts::{FRESH, Facts},
    managers::{engines::listing, programs, systemd::left_down::down_facts},
};
use protocol_watch::{
    DownFacts, ServiceId,
    gate::{Rival, Tenants},
    life::{Phase, ServiceFacts, ServiceHistory},
};
use std::{path::Path, time::Duration};

#[derive(Debug)]
pub enum Target {
    Unit(Box<UnitService>),
    Container(Box<ContainerService>),
    Program(Box<ProgramService>),
}

impl Target {
    /// As in the record of changes.
    pub fn name(&self) -> &str {
        match self {
            Self::Unit(it) => &it.state.name,
            Self::Container(it) => it.name(),
            Self::Program(it) => &it.name,
        }
    }

    pub fn facts(&self) -> &ServiceFacts {
        match self {
            Self::Unit(it) => &it.facts,
            Self::Container(it) => &it.facts,
            Self::Program(it) => &it.facts,
        }
    }

    pub fn history(&self) -> &ServiceHistory {
        match self {
            Self::Unit(it) => &it.history,
            Self::Container(it) => &it.history,
            Self::Program(it) => &it.history,
        }
    }

    pub fn runs(&self) -> bool {
        matches!(self.facts().phase, Phase::Running(_))
    }

    /// When its latest run has begun, from the boot.
    pub fn started(&self) -> Duration {
        match self {
            Self::Unit(it) => it.state.active_enter,
            Self::Container(it) => it.container.started(),
            Self::Program(it) => it.program.run.started,
        }
    }

    pub fn running(&self) -> Running {
        match self {
            Self::Unit(it) => Running::of_unit(it),
            Self::Container(it) => Running::of_container(it),
            Self::Program(it) => Running::of_program(it),
        }
    }

    /// Asks its manager again.
    pub async fn again(&self, host: &Facts) -> HostResult<Self> {
        Ok(match self {
            Self::Unit(it) => {
                Self::Unit(UnitService::read(host, self.name(), it.facts.is_named).await?.into())
            }
            Self::Container(it) => Self::Container(it.again(host).await?.into()),
            Self::Program(_) => {
                Self::Program(ProgramService::read(host, self.name()).await?.into())
            }
        })
    }

    pub fn id(&self) -> ServiceId {
        match self {
            Self::Unit(it) => it.state.id(),
            Self::Container(it) => it.container.id(),
            Self::Program(it) => ServiceId::program(&it.name),
        }
    }

    /// Whether a boot or a socket starts it.
    pub fn is_started_by_system(&self) -> bool {
        let has_socket =
            |it: &UnitService| it.state.triggered_by.iter().any(|it| it.ends_with(".socket"));
        matches!(self, Self::Unit(it) if has_socket(it) || it.state.starts_at_boot())
    }

    pub fn forbids_restart(&self) -> bool {
        matches!(self, Self::Program(it) if it.program.forbids_restart)
    }

    pub async fn down_facts(&self, host: &Facts) -> HostResult<Option<DownFacts>> {
        if let Self::Unit(unit) = self { down_facts(host, unit).await } else { Ok(None) }
    }

    /// Also finds the units that start with it.
    pub async fn rival(&mut self) -> HostResult<Option<Rival>> {
        match self {
            Self::Unit(it) => it.rival().await,
            Self::Container(_) => Ok(None),
            Self::Program(it) => it.rival().await,
        }
    }

    pub async fn tenants(&self, host: &Facts) -> HostResult<Option<Tenants>> {
        let has_guests = match self {
            Self::Unit(it) if it.state.delegate => return Ok(Some(Tenants::Services)),
            // Without a main process, an admin may have ended it with its own script.
            Self::Unit(it) => {
                it.state.spares_children()
                    || it.state.main_pid == 0
                    || programs::manager_in(host, self.name()).await?.is_some()
            }
            Self::Container(it) => {
                let all = listing::all(host, FRESH).await;
                let mut others = all.as_ref().as_ref()?.iter().filter(|other| other.details.runs());
                if let Some(other) = others.find(|other| other.uses_network_of(&it.container)) {
                    return Ok(Some(Tenants::Network(other.name().to_owned())));
                }
                self.running().has_guest(host).await?
            }
            Self::Program(_) => false,
        };
        Ok(has_guests.then_some(Tenants::Guests))
    }

    /// The part of it that is gone, although it runs.
    pub fn missing_part(&self) -> Option<String> {
        let Self::Unit(unit) = self else { return None };
        let program = unit.program().filter(|it| !Path::new(it).exists());
        let part = program.or(unit.state.is_missing().then(|| "its unit file".to_owned()));
        part.map(|it| format!("{it} is gone"))
    }

    pub fn has_come_up(&self) -> bool {
        self.facts().has_come_up(self.started(), self.history(), uptime())
    }
}
