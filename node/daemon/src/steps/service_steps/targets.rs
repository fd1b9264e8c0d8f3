//! Reads the service of a step from its manager. One that runs is observed, unless the check has the proof of its failure.

use super::{Repair, check_of, confirm_failure};
use crate::{checks::check_runner, steps::step_error::StepError};
use node_probes::checks::address_of;
use node_system::{
    managers::engines::ContainerError,
    services::{ContainerService, ProgramService, Target, UnitService},
};
use protocol::{document::Probe, types::verdict::Verdict};
use protocol_watch::{TargetKind, gate::Wish, life::Phase};

impl Repair<'_> {
    /// Without a name, it is the container of the incident.
    pub(super) async fn read(
        &self,
        kind: TargetKind,
        name: Option<&str>,
    ) -> Result<Target, StepError> {
        let facts = &self.daemon.host.facts;
        Ok(match (kind, name) {
            (TargetKind::Program, Some(name)) => {
                Target::Program(ProgramService::read(facts, name).await?.into())
            }
            (TargetKind::Unit | TargetKind::StaleProxy, Some(name)) => {
                Target::Unit(UnitService::read(facts, name, true).await?.into())
            }
            _ => match ContainerService::named(facts, name, &self.environment).await {
                Ok(container) => Target::Container(container.into()),
                Err(error @ ContainerError::Missing(_)) => Err(StepError::declined(error))?,
                Err(error) => Err(error.to_string())?,
            },
        })
    }

    /// For a start or a restart.
    pub(super) async fn examine(
        &self,
        (kind, name): (TargetKind, Option<&str>),
        wish: Wish,
        heals: bool,
    ) -> Result<Target, StepError> {
        match (kind, name) {
            _ if wish == Wish::FreeMemory => confirm_failure(self.daemon, self.order).await?,
            (TargetKind::Unit, Some(name)) => return self.unit(name, wish, heals).await,
            (TargetKind::Container, Some(_)) if !heals || self.has_approval() => {
                confirm_failure(self.daemon, self.order).await?;
            }
            _ => {}
        }
        match self.read(kind, name).await? {
            Target::Program(program) if matches!(program.facts.phase, Phase::Running(_)) => {
                confirm_failure(self.daemon, self.order).await?;
                Ok(Target::Program(program.observe().await?.into()))
            }
            other @ (Target::Unit(_) | Target::Container(_) | Target::Program(_)) => Ok(other),
        }
    }

    pub(super) fn is_for_site(&self) -> bool {
        check_of(self.daemon, self.order)
            .is_ok_and(|(check, _)| matches!(check.probe, Probe::Site(_)))
    }

    async fn unit(&self, name: &str, wish: Wish, heals: bool) -> Result<Target, StepError> {
        let (check, facts) = (check_of(self.daemon, self.order), &self.daemon.host.facts);
        let is_named = self.environment.get("HEARTEN_ITEM") != Some(name)
            || check.as_ref().is_ok_and(|(check, _)| check.is_for_known_services());
        let mut unit = UnitService::read(facts, name, is_named && !self.is_for_site()).await?;
        if wish == Wish::Restart {
            let (check, variables) = check?;
            // Such a check has no address whose queue could show that the service is frozen.
            let is_indirect = matches!(check.probe, Probe::Site(_) | Probe::Work(_));
            if !(heals && is_indirect) || self.has_approval() {
                let address = address_of(facts, &check).await?;
                let passes = async {
                    check_runner::run(self.daemon, &check, variables).await.0.verdict
                        == Verdict::Pass
                };
                unit = unit.observe(address, passes).await?;
            }
        }
        Ok(Target::Unit(unit.into()))
    }
}
