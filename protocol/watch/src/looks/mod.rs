//! Turns what a manager says about a service into the finding of its check.
//!
//! The history of the service must have the same moment already, from a [`Life`](crate::life::Life).

mod asker;
mod container;
mod launch;
mod program;
mod unit;
mod unit_state;

pub(crate) use asker::Asker;
pub use container::{ContainerState, ContainerStatus, LostNetwork, RemovalFacts};
pub use launch::LaunchFacts;
pub use unit::UnitFacts;
pub(crate) use unit::of_ports;
pub use unit_state::{ActiveState, UnitStatus};

use crate::{Finding, SwarmTask, Unlisted, Watch, life::ServiceFacts};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// `probed` is the result of the check before the state of its service is considered.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Look {
    /// For the `unit` probe.
    UnitStatus(UnitStatus),
    /// After a sample of its ports. A probe on an address that no one has written comes with that address.
    Bound {
        has_peers: bool,
        probe: Option<(String, Finding)>,
    },
    /// A check about an active unit has passed.
    UnitServes {
        probed: Finding,
        asks_manager: bool,
    },
    Unit {
        probed: Finding,
        facts: Box<UnitFacts>,
    },
    /// For the `container` probe. It has no status if this engine lacks the container.
    ContainerStatus {
        status: Option<ContainerStatus>,
        is_watched: bool,
    },
    /// `age` is the time since its start.
    Container {
        probed: Finding,
        facts: ServiceFacts,
        age: Duration,
        asks_manager: bool,
    },
    /// A container should run, but no longer exists. That only has a finding if it is missed.
    Removal(RemovalFacts),
    /// No engine has it. A service of Swarm with this name has its wanted number of tasks, and those.
    NoContainer {
        probed: Finding,
        swarm: Option<(u64, Vec<SwarmTask>)>,
    },
    /// `is_sampled` says that a sample of its work has come before.
    Program {
        facts: ServiceFacts,
        is_sampled: bool,
    },
    Unlisted {
        why: Unlisted,
        summary: String,
    },
    /// The check of a launch fails. That only has a finding if someone has stopped the service.
    Launch {
        probed: Finding,
        facts: LaunchFacts,
    },
}

impl Watch {
    pub(crate) fn look(&mut self, asker: Asker<'_>, look: Look) -> Option<Finding> {
        Some(match look {
            Look::UnitStatus(status) => self.unit_status(asker, &status),
            Look::Bound { has_peers, probe } => self.bound(asker, has_peers, probe),
            Look::UnitServes { probed, asks_manager } => {
                self.unit_serves(asker, probed, asks_manager)
            }
            Look::Unit { probed, facts } => self.unit(asker, probed, &facts),
            Look::ContainerStatus { status: Some(it), .. } => self.container_status(asker, &it),
            Look::ContainerStatus { status: None, is_watched } => {
                self.lacks_container(asker, is_watched)
            }
            Look::Container { probed, facts, age, asks_manager } => {
                self.container(asker, probed, (&facts, age), asks_manager)
            }
            Look::Removal(facts) => self.removal(asker, &facts)?,
            Look::NoContainer { probed, swarm } => {
                container::missing(&asker.id.name, probed, swarm)
            }
            Look::Program { facts, is_sampled } => self.program(asker, &facts, is_sampled),
            Look::Unlisted { why, summary } => self.unlisted(asker, why, summary),
            Look::Launch { probed, facts } => self.launch(asker, probed, &facts)?,
        })
    }
}
