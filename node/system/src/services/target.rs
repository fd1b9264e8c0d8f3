//! The service of a step, whichever manager it has, and the facts about it that the gate can ask for.

use super::{ContainerService, ProgramService, UnitService, healing::Running, uptime};
use crate::{
    facts::{FRESH, Facts},
    managers::{engines::listing, programs, systemd::left_down::left_down},
};
use protocol::types::healing::LeftDown;
use protocol_watch::{
    gate::{Intent, Rival, Tenants},
    life::{Phase, Purpose, ServiceFacts, ServiceHistory},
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
    pub async fn again(&self, host: &Facts) -> Result<Self, String> {
        Ok(match self {
            Self::Unit(it) => {
                Self::Unit(UnitService::read(host, self.name(), it.facts.is_named).await?.into())
            }
            Self::Container(it) => {
                Self::Container(it.again(host).await.map_err(|error| error.to_string())?.into())
            }
            Self::Program(_) => {
                Self::Program(ProgramService::read(host, self.name()).await?.into())
            }
        })
    }

    pub fn intent(&self, host: &Facts) -> Intent {
        let (key, is_wanted) = match self {
            Self::Unit(it) => {
                let has_socket = it.state.triggered_by.iter().any(|it| it.ends_with(".socket"));
                (it.state.name.clone(), has_socket || it.state.starts_at_boot())
            }
            // It has the ports of its application, as after `compose run`.
            Self::Container(it) if it.facts.purpose == Purpose::Job => return Intent::Unstated,
            Self::Container(it) => (it.container.key(), false),
            Self::Program(it) if it.program.forbids_restart => return Intent::NoRestart,
            Self::Program(it) => (it.name.clone(), it.history.expected.should_run),
        };
        let is_lasting = is_wanted || host.services().ask(|it| it.had_ports(&key));
        if is_lasting { Intent::Lasting } else { Intent::Unstated }
    }

    pub async fn left_down(&self, host: &Facts) -> Result<Option<LeftDown>, String> {
        let Self::Unit(unit) = self else { return Ok(None) };
        Ok(left_down(host, unit).await?.map(|(reason, _)| reason))
    }

    /// Also finds the units that start with it.
    pub async fn rival(&mut self) -> Result<Option<Rival>, String> {
        match self {
            Self::Unit(it) => it.rival().await,
            Self::Container(_) => Ok(None),
            Self::Program(it) => it.rival().await,
        }
    }

    pub async fn tenants(&self, host: &Facts) -> Result<Option<Tenants>, String> {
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
