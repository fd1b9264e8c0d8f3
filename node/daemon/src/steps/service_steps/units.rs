//! The repairs of a unit of systemd.

use super::{Repair, check_of};
use crate::changes::risks;
use crate::{
    checks::check_runner,
    steps::{healing, step_error::StepError, supervised_steps},
};
use node_host::{
    checks::address_of,
    internal::{Running, left_down, reload_unit},
    services::{Unfinished, UnitService, uptime},
    steps::supervisor::StepOrder,
};
use protocol::{
    document::spec::ProbeSpec,
    internal::{LeftDown, may_be_useless, may_heal},
    service::{
        Circumstances, Ending, Objection, Phase, ServiceAction, ServiceState, may_restart,
        may_start,
    },
    types::{outcome::Outcome, verdict::Verdict},
};

impl Repair<'_> {
    pub(super) async fn repair_unit(
        &self,
        wanted: (ServiceAction, bool),
        name: &str,
        configuration: &[String],
        step: StepOrder,
    ) -> Result<Option<String>, StepError> {
        let (unit, action, around) =
            self.in_time(Outcome::Refused, self.judge_unit(wanted, name, configuration)).await?;
        let mut moved = String::new();
        if wanted == (ServiceAction::Start, true)
            && around.is_approved
            && self.standing_approvals.is_none()
        {
            let (check, _) = check_of(self.daemon, self.order)?;
            let found = self.in_time(Outcome::Unknown, healing::move_leftover(self.daemon, &check));
            moved.extend(found.await?.map(|it| format!("\n{it}")));
        }
        unit.record_start();
        let (outcome, output) = match Box::pin(unit.carry_out(action)).await {
            Ok(()) => (Outcome::Succeeded, String::new()),
            Err(Unfinished::Failed(why)) => (Outcome::Failed, why),
            Err(Unfinished::Continues(command)) => {
                let report =
                    supervised_steps::run(self.daemon, StepOrder { command, ..step }).await;
                let Some(report) = report else { return Ok(None) };
                // The job goes on even if its supervisor could not start.
                let is_lost = report.outcome == Outcome::Refused;
                (if is_lost { Outcome::Unknown } else { report.outcome }, report.output)
            }
        };
        match outcome {
            Outcome::Succeeded if unit.stays_up().await? => {
                Ok(Some(self.announce(name, &unit.facts, &around) + &moved))
            }
            Outcome::Succeeded | Outcome::Failed => {
                let cause = self.excerpt(name, unit.last_lines().await).await;
                let cause =
                    cause.unwrap_or_else(|| format!("{name} has failed at its start\n{output}"));
                Err((cause + &moved).into())
            }
            Outcome::TimedOut | Outcome::Refused | Outcome::Unknown => {
                Err(StepError::Unfinished(outcome, output))
            }
        }
    }

    /// `heal` also starts the backend of a site, if that is down.
    async fn judge_unit(
        &self,
        (mut action, heals): (ServiceAction, bool),
        name: &str,
        configuration: &[String],
    ) -> Result<(UnitService, ServiceAction, Circumstances), StepError> {
        let (check, facts) = (check_of(self.daemon, self.order), &self.daemon.host.facts);
        let is_named = self.environment.get("HEARTEN_ITEM") != Some(name)
            || check.as_ref().is_ok_and(|(check, _)| check.is_for_known_services());
        let is_of_site =
            check.as_ref().is_ok_and(|(check, _)| matches!(check.probe, ProbeSpec::Site(_)));
        let mut unit = UnitService::read(facts, name, is_named && !is_of_site).await?;
        let mut around = self.circumstances(&unit.facts);
        if heals && is_of_site && matches!(unit.facts.phase, Phase::Ended(_)) {
            action = ServiceAction::Start;
        }
        if action == ServiceAction::Restart {
            let (check, variables) = check?;
            // Such a check has no address whose queue could show that the service is frozen.
            let is_indirect = is_of_site || matches!(check.probe, ProbeSpec::Work(_));
            if !(heals && is_indirect) || around.is_approved {
                let address = address_of(facts, &check).await?;
                let passes = async {
                    check_runner::run(self.daemon, &check, variables).await.0.verdict
                        == Verdict::Pass
                };
                unit = unit.observe(address, passes).await?;
                around = self.circumstances(&unit.facts);
            }
        }
        let mut state = unit.facts.state(&unit.history, uptime());
        let reason = left_down(facts, &unit).await?.map(|(reason, _)| reason);
        if heals && reason.is_some_and(LeftDown::allows_start) && may_heal(&self.daemon.agent()) {
            state = ServiceState::Crashed;
        }
        let is_seen = around.is_approved && self.standing_approvals.is_none();
        let edit = if is_seen { Ok(None) } else { unit.pending_edit(configuration).await };
        let is_unseen_restart = action == ServiceAction::Restart && !is_seen;
        let decision = match action {
            // Someone else was faster.
            ServiceAction::Start if state == ServiceState::Serving => Err(Objection::State(state)),
            ServiceAction::Start => {
                let edit =
                    edit.inspect_err(|why| tracing::warn!(why, "could not look for changed files"));
                // An editor changes a folder when it only shows a file, which is not worth a message.
                around.pending_edit = edit
                    .ok()
                    .flatten()
                    .filter(|path| path.is_file())
                    .map(|path| path.display().to_string());
                unit.add_related_units(&mut around).await?;
                may_start(state, &unit.history, &around)
            }
            ServiceAction::Restart => {
                around.pending_edit = edit?.map(|path| path.display().to_string());
                may_restart(state, &unit.history, &around)
            }
        };
        if is_unseen_restart && (decision.is_ok() || (heals && may_be_useless(&decision, &around)))
        {
            risks::refuse_restart(self.daemon, name).await?;
        }
        match decision {
            decision
                if heals
                    && action == ServiceAction::Restart
                    && may_be_useless(&decision, &around) =>
            {
                let (run, running) = (unit.history.run().cloned(), Running::of_unit(&unit));
                self.confirm_uselessness(name, running, decision).await?;
                // That has taken a while.
                unit = UnitService::read(facts, name, unit.facts.is_named).await?;
                unit.add_related_units(&mut around).await?;
                if let Some(path) = unit.pending_edit(configuration).await? {
                    return Err(healing::would_load(name, &path.display().to_string()));
                } else if let Some(other) = &around.missing_unit {
                    return Err(StepError::spares(name, Objection::Requires(other.clone())));
                }
                self.check_same_run(name, run.as_ref(), (&unit.facts, &unit.history))?;
            }
            Ok(()) => {
                let is_wanted = reason.is_none() && unit.history.ending != Some(Ending::ByItself);
                self.check_standing_approval(
                    name,
                    (state, is_wanted),
                    (&unit.facts, &unit.history),
                    &around,
                )
                .await?;
            }
            Err(objection) => return Err(self.decline(name, &objection, unit.last_lines()).await),
        }
        Ok((unit, action, around))
    }

    pub(super) async fn reload_proxy(&self, name: &str) -> Result<String, StepError> {
        let unit = UnitService::read(&self.daemon.host.facts, name, true).await?;
        let (around, state) =
            (self.circumstances(&unit.facts), unit.facts.state(&unit.history, uptime()));
        self.check_reload(name, state, (&unit.facts, &unit.history), &around).await?;
        reload_unit(&self.daemon.host.facts, name).await?;
        Ok(format!("reloaded {name}, which had the old address of its backend"))
    }
}
