//! Reads the service of a step from its manager, and says what the step means for it in its present phase.

use super::{Repair, check_of, confirm_failure, gate::Request};
use crate::{checks::check_runner, steps::step_error::StepError};
use node_probes::checks::address_of;
use node_system::{
    managers::engines::ContainerError,
    services::{ContainerService, ProgramService, Target, UnitService, uptime},
};
use protocol::{
    document::{Probe, service_step::ServiceAction},
    types::verdict::Verdict,
};
use protocol_watch::{
    gate::Wish,
    life::{Phase, ServiceState},
};

/// The action of a step, and whether it is `revive` or `heal`.
pub(super) type Wanted = (ServiceAction, bool);

impl Repair<'_> {
    /// `heal` also starts the backend of a site, if that is down.
    pub(super) async fn unit(
        &self,
        (action, heals): Wanted,
        name: &str,
    ) -> Result<(Target, Request<'static>), StepError> {
        let (check, facts) = (check_of(self.daemon, self.order), &self.daemon.host.facts);
        let is_named = self.environment.get("HEARTEN_ITEM") != Some(name)
            || check.as_ref().is_ok_and(|(check, _)| check.is_for_known_services());
        let is_of_site =
            check.as_ref().is_ok_and(|(check, _)| matches!(check.probe, Probe::Site(_)));
        let mut unit = UnitService::read(facts, name, is_named && !is_of_site).await?;
        if action == ServiceAction::Start
            || (heals && is_of_site && matches!(unit.facts.phase, Phase::Ended(_)))
        {
            return Ok((Target::Unit(unit.into()), Request { heals, ..Request::to(Wish::Start) }));
        }
        let (check, variables) = check?;
        // Such a check has no address whose queue could show that the service is frozen.
        let is_indirect = is_of_site || matches!(check.probe, Probe::Work(_));
        if !(heals && is_indirect) || self.has_approval() {
            let address = address_of(facts, &check).await?;
            let passes = async {
                check_runner::run(self.daemon, &check, variables).await.0.verdict == Verdict::Pass
            };
            unit = unit.observe(address, passes).await?;
        }
        Ok((Target::Unit(unit.into()), Request { heals, ..Request::to(Wish::Restart) }))
    }

    /// The start of a program that runs is a restart. An approved restart also starts one that is down.
    pub(super) async fn program(
        &self,
        (action, heals): Wanted,
        name: &str,
    ) -> Result<(Target, Request<'static>), StepError> {
        let mut program = ProgramService::read(&self.daemon.host.facts, name).await?;
        if let Phase::Running(_) = program.facts.phase {
            confirm_failure(self.daemon, self.order).await?;
            program = program.observe().await?;
        }
        let target = Target::Program(program.into());
        let restarts = target.runs() || (action == ServiceAction::Restart && !self.has_approval());
        let wish = if restarts { Wish::Restart } else { Wish::Start };
        Ok((target, Request { heals, ..Request::to(wish) }))
    }

    /// Without a name, it is that of the incident.
    pub(super) async fn read_container(&self, name: Option<&str>) -> Result<Target, StepError> {
        match ContainerService::named(&self.daemon.host.facts, name, &self.environment).await {
            Ok(container) => Ok(Target::Container(container.into())),
            Err(error @ ContainerError::Missing(_)) => Err(StepError::declined(error)),
            Err(error) => Err(error.to_string().into()),
        }
    }

    /// An approved start of a container that runs is a restart.
    pub(super) async fn container(
        &self,
        heals: bool,
        name: Option<&str>,
    ) -> Result<(Target, Request<'static>), StepError> {
        if heals && !self.has_approval() {
            let request = Request { heals, ..Request::to(Wish::Restart) };
            return Ok((self.read_container(name).await?, request));
        } else if name.is_some() {
            confirm_failure(self.daemon, self.order).await?;
        }
        let target = self.read_container(name).await?;
        if !(target.runs() && self.has_approval()) {
            return Ok((target, Request::to(Wish::Start)));
        }
        // Its engine only knows that it runs. The check of the incident knows that it fails.
        let serves = target.facts().state(target.history(), uptime()) == ServiceState::Serving;
        let state = serves.then_some(ServiceState::AnswersWrongly);
        Ok((target, Request { state, ..Request::to(Wish::Restart) }))
    }
}
