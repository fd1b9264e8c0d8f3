//! The start or restart of a unit of systemd, once the gate has permitted it.

use super::{Repair, check_of};
use crate::{
    changes::diagnoses,
    steps::{healing, step_error::StepError, supervised_steps},
};
use node_actions::steps::supervisor::StepOrder;
use node_system::services::{Unfinished, UnitService};
use protocol::types::outcome::Outcome;
use protocol_watch::gate::Wish;

impl Repair<'_> {
    /// `revives` says that the step is `revive`. `done` is the output after a success.
    pub(super) async fn run_job(
        &self,
        (name, unit): (&str, &UnitService),
        (wish, revives): (Wish, bool),
        done: String,
        step: StepOrder,
    ) -> Result<Option<String>, StepError> {
        let mut moved = String::new();
        if revives && self.has_approval() && self.standing_approvals.is_none() {
            let (check, _) = check_of(self.daemon, self.order)?;
            let found = self.in_time(Outcome::Unknown, healing::move_leftover(self.daemon, &check));
            moved.extend(found.await?.map(|it| format!("\n{it}")));
        }
        unit.record_start();
        let (outcome, output) = match Box::pin(unit.carry_out(wish)).await {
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
            Outcome::Succeeded if unit.stays_up().await? => Ok(Some(done + &moved)),
            Outcome::Succeeded | Outcome::Failed | Outcome::Declined => {
                // A runbook that an operator has started has no check.
                if self.has_approval()
                    && let Ok((check, _)) = check_of(self.daemon, self.order)
                {
                    diagnoses::forget_findings(self.daemon, &check.name).await;
                }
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
}
