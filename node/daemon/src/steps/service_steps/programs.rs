//! The repairs of a program of supervisord, pm2 or a user's systemd.

use super::{Repair, confirm_failure};
use crate::changes::risks;
use crate::steps::{healing, step_error::StepError};
use node_host::{internal::Running, services::ProgramService};
use protocol::{
    internal::may_be_useless,
    service::{Circumstances, Phase, ServiceAction, may_restart, may_start},
    types::outcome::Outcome,
};

impl Repair<'_> {
    pub(super) async fn repair_program(
        &self,
        wanted: (ServiceAction, bool),
        name: &str,
    ) -> Result<String, StepError> {
        let (program, around) =
            self.in_time(Outcome::Refused, self.judge_program(wanted, name)).await?;
        self.in_time(Outcome::Unknown, program.start()).await?;
        Ok(self.announce(name, &program.facts, &around))
    }

    /// As for a container, the start of a program that runs is a restart. An approved restart also starts one that is down.
    async fn judge_program(
        &self,
        (action, heals): (ServiceAction, bool),
        name: &str,
    ) -> Result<(ProgramService, Circumstances), StepError> {
        let mut program = ProgramService::read(&self.daemon.host.facts, name).await?;
        if let Phase::Running(_) = program.facts.phase {
            confirm_failure(self.daemon, self.order).await?;
            program = program.observe().await?;
        }
        let (state, mut around) = (program.state(), self.circumstances(&program.facts));
        program.add_obstacles(&mut around).await?;
        let restarts = (action == ServiceAction::Restart && !around.is_approved)
            || matches!(program.facts.phase, Phase::Running(_));
        let decide = if restarts { may_restart } else { may_start };
        let decision = decide(state, &program.history, &around);
        let is_seen = around.is_approved && self.standing_approvals.is_none();
        if restarts
            && !is_seen
            && (decision.is_ok() || (heals && may_be_useless(&decision, &around)))
        {
            risks::refuse_restart(self.daemon, name).await?;
        }
        match decision {
            decision if heals && restarts && may_be_useless(&decision, &around) => {
                let (run, running) =
                    (program.history.run().cloned(), Running::of_program(&program));
                self.confirm_uselessness(name, running, decision).await?;
                program = ProgramService::read(&self.daemon.host.facts, name).await?;
                program.add_obstacles(&mut around).await?;
                if let Some(path) = &around.pending_edit {
                    return Err(healing::would_load(name, path));
                }
                self.check_same_run(name, run.as_ref(), (&program.facts, &program.history))?;
            }
            Ok(()) => {
                self.check_standing_approval(
                    name,
                    (state, true),
                    (&program.facts, &program.history),
                    &around,
                )
                .await?
            }
            Err(objection) => return Err(StepError::spares(name, objection)),
        }
        Ok((program, around))
    }
}
