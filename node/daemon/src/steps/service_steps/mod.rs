//! Carries out `hearten repair`, the step of recipes. It collects the facts about a service right before it
//! acts, because the step may have waited.
//!
//! `targets` reads the service, `gate` gets the decision, and `units` follows the job of systemd.

mod gate;
mod targets;
mod units;

use super::{healing, step_error::StepError};
use crate::{
    changes::{shortages, undo},
    checks::check_runner,
    context::Daemon,
    steps::supervised_steps,
};
use gate::Request;
use node_actions::steps::supervisor::StepOrder;
use node_changes::Explanation;
use node_system::{
    HostResult,
    environment::Environment,
    services::{
        Target,
        healing::{reload_container, reload_unit},
    },
};
use protocol::{
    agent::{WorkOrder, output::Variables, standing_approvals::approvals_in_place_of_a_person},
    document::{
        Check, Probe,
        parse::standing_approval::StandingApproval,
        repair::{self, RepairAction, RepairCommand, RepairError, Scope},
        spec::ServiceName,
    },
    record::attempt_report::AttemptReport,
    types::{outcome::Outcome, verdict::Verdict},
};
use protocol_watch::{TargetKind, gate::Wish, life::Phase};

struct Repair<'a> {
    daemon: &'a Daemon,
    order: &'a WorkOrder,
    environment: Environment,
    /// `Some` if these take the place of a person's approval.
    standing_approvals: Option<Vec<StandingApproval>>,
    deadline: tokio::time::Instant,
}

/// Returns `None` if the agent stops while systemd works. The supervisor then has the report.
pub(crate) async fn run(
    daemon: &Daemon,
    order: &WorkOrder,
    step: StepOrder,
) -> Option<AttemptReport> {
    let (environment, started_at) = (Environment::from(order.variables.clone()), step.started_at);
    let standing_approvals = approvals_in_place_of_a_person(&daemon.agent(), order);
    let repair = Repair {
        daemon,
        order,
        environment,
        standing_approvals,
        deadline: tokio::time::Instant::now() + order.timeout,
    };
    let (outcome, output) = match repair.carry_out(step).await {
        Ok(output) => (Outcome::Succeeded, output?),
        Err(error) => error.into_report(),
    };
    let started_at = (outcome != Outcome::Refused).then_some(started_at);
    Some(AttemptReport { started_at, ..supervised_steps::own_report(daemon, outcome, output) })
}

/// Comes right before a start program. Without a manager, only the check knows whether someone else was faster.
pub(crate) async fn confirm_failure(daemon: &Daemon, order: &WorkOrder) -> Result<(), StepError> {
    let (check, variables) = check_of(daemon, order)?;
    daemon.host.facts.forget();
    must_fail(&check, check_runner::run(daemon, &check, variables).await.0.verdict)
}

fn must_fail(check: &Check, verdict: Verdict) -> Result<(), StepError> {
    match verdict {
        Verdict::Fail => Ok(()),
        Verdict::Pass | Verdict::Warn => {
            Err(StepError::declined(format!("check \"{}\" no longer fails", check.name)))
        }
        Verdict::Unknown => {
            Err(StepError::declined(format!("check \"{}\" has no clear result", check.name)))
        }
    }
}

/// The check whose incident the step belongs to.
fn check_of(daemon: &Daemon, order: &WorkOrder) -> Result<(Check, Variables), String> {
    let agent = daemon.agent();
    let incident = agent.incident_of_step(order.incident);
    let check = incident.and_then(|one| one.trigger.checks(one.peer).next());
    let (_, check) = check.ok_or("this `hearten repair` needs a runbook for a check")?;
    agent.signed_check(check).map_err(|error| error.to_string())
}

impl Repair<'_> {
    async fn carry_out(&self, step: StepOrder) -> Result<Option<String>, StepError> {
        let words = self.environment.expand(&step.command)?;
        if step.privileges.is_restricted() {
            return Err(
                "`hearten repair` runs in the agent: remove the user and the limits from its step"
                    .to_owned()
                    .into(),
            );
        }
        let command = RepairCommand::of_words(&words);
        let refusal = |it: RepairError| format!("{it} ({}); see `hearten help recipes`", it.hint());
        let repair::Repair { action, scope, heals } = command.checked().map_err(refusal)?;
        let wish = match action {
            RepairAction::Undo => return self.undo().await.map(Some),
            RepairAction::Cleanup | RepairAction::Block => {
                let (check, _) = check_of(self.daemon, self.order)?;
                let approvals = self.standing_approvals.as_deref();
                let work = shortages::relieve(self.daemon, (self.order, &check), action, approvals);
                return self.in_time(Outcome::Unknown, work).await.map(Some);
            }
            _ if scope == Scope::Program => Err(format!("{words:?} names no unit or container"))?,
            RepairAction::Start => Wish::Start,
            RepairAction::Restart => Wish::Restart,
        };
        let probe = check_of(self.daemon, self.order).map(|(check, _)| check.probe);
        // The item of some checks needn't be a unit.
        let (kind, name) = match command.arguments.first().cloned() {
            None if heals => {
                let (check, _) = check_of(self.daemon, self.order)?;
                let target = healing::target(self.daemon, self.order, &check);
                let (kind, name) = self.in_time(Outcome::Refused, target).await?;
                (kind, Some(name))
            }
            None => (TargetKind::Container, None),
            Some(name) => match (&probe, ServiceName::parse(&name)) {
                (Ok(Probe::Program(item)), _) if item.name == name => {
                    (TargetKind::Program, Some(name))
                }
                (Ok(Probe::Work(_)), ServiceName::Container(name)) => {
                    (TargetKind::Container, Some(name))
                }
                _ => (TargetKind::Unit, Some(name)),
            },
        };
        let is_proxy = matches!(kind, TargetKind::StaleProxy | TargetKind::StaleProxyInContainer);
        let wish = match probe {
            _ if is_proxy => Wish::Reload,
            Ok(Probe::Memory(_)) if heals && scope == Scope::Found => Wish::FreeMemory,
            Ok(_) | Err(_) => wish,
        };
        let configuration = command.arguments.get(1..).unwrap_or_default();
        let judged = async {
            let mut target = self.examine((kind, name.as_deref()), wish, heals).await?;
            let name = name.unwrap_or_else(|| target.name().to_owned());
            let request = Request { heals, configuration, ..Request::to(wish) };
            let permit = self.pass_gate(&name, &mut target, request).await?;
            Ok::<_, StepError>((name, target, permit))
        };
        let (name, target, permit) = self.in_time(Outcome::Refused, judged).await?;
        let permit = permit.map(|it| if it == Wish::FreeMemory { Wish::Restart } else { it });
        let done = match permit {
            None => format!("continued {name}, which was suspended"),
            Some(Wish::Reload) => {
                format!("reloaded {name}, which had the old address of its backend")
            }
            _ if matches!(target.facts().phase, Phase::Ended(_)) => format!("started {name}"),
            _ => format!("restarted {name}"),
        };
        let output = match (&target, permit) {
            (Target::Unit(unit), Some(permit @ (Wish::Start | Wish::Restart))) => {
                let revives = action == RepairAction::Start && heals;
                self.run_job((&name, unit), (permit, revives), done, step).await?
            }
            _ => {
                self.in_time(Outcome::Unknown, self.act(&target, permit)).await?;
                Some(done)
            }
        };
        // These checks can't tell a start from a failure.
        if output.is_some() && heals && matches!(probe, Ok(Probe::Site(_) | Probe::Work(_))) {
            healing::await_start(self.daemon, &check_of(self.daemon, self.order)?, &target.id())
                .await;
        }
        Ok(output)
    }

    /// All but the start and the restart of a unit, which may outlast the agent.
    async fn act(&self, target: &Target, permit: Option<Wish>) -> HostResult<()> {
        let facts = &self.daemon.host.facts;
        match target {
            _ if permit.is_none() => target.running().resume(facts).await,
            Target::Unit(_) => reload_unit(facts, target.name()).await,
            Target::Container(_) if permit == Some(Wish::Reload) => {
                reload_container(facts, target.name()).await
            }
            Target::Container(it) => Ok(it.start().await?),
            Target::Program(it) => it.start().await,
        }
    }

    /// No one has seen this undo. So no service that it restarts may load anything else.
    async fn pass_gate_with_undo(&self, found: &Explanation) -> Result<(), StepError> {
        let (host, paths) = (&self.daemon.host, found.undo.iter().map(|it| it.path.clone()));
        for (name, kind) in host.changes.loaders(&found.involved, &found.undo) {
            let mut target = self.read(kind, Some(&name)).await?;
            let request =
                Request { undone: paths.clone().collect(), ..Request::to(Wish::LoadUndo) };
            self.pass_gate(&name, &mut target, request).await?;
        }
        Ok(())
    }

    async fn undo(&self) -> Result<String, StepError> {
        let (daemon, order) = (self.daemon, self.order);
        let (check, approved) = (check_of(daemon, order)?, daemon.agent().approved_change(order));
        let verdict = undo::verdict_after_start(daemon, &check, order.timeout);
        self.in_time(Outcome::Refused, async { must_fail(&check.0, verdict.await) }).await?;
        let approved = match &self.standing_approvals {
            Some(all) => {
                let covered = async {
                    let (edit, found) = healing::covered_undo(daemon, all, &check.0).await?;
                    self.pass_gate_with_undo(&found).await.map(|()| edit)
                };
                Some(self.in_time(Outcome::Refused, covered).await?)
            }
            None => approved,
        };
        let approved = (approved, daemon.agent().is_approved_in_chat(order));
        self.in_time(Outcome::Unknown, undo::run(daemon, order.incident, approved, &check)).await
    }

    async fn in_time<T, E: Into<StepError>>(
        &self,
        if_stopped: Outcome,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, StepError> {
        let work = tokio::time::timeout_at(self.deadline, Box::pin(work));
        match self.daemon.shutdown.cancel_commands.run_until_cancelled(work).await {
            Some(Ok(result)) => result.map_err(Into::into),
            Some(Err(_elapsed)) => Err(StepError::Unfinished(
                Outcome::TimedOut,
                "the manager of the service was not done in time".to_owned(),
            )),
            None => Err(StepError::Unfinished(if_stopped, "the agent stopped".to_owned())),
        }
    }

    /// From a person, or a standing one.
    fn has_approval(&self) -> bool {
        self.daemon.agent().has_approval(self.order)
    }

    /// The output of a step reaches all hosts.
    async fn excerpt(&self, name: &str, log: HostResult<String>) -> Option<String> {
        let mask = crate::outgoing::mask_for(self.daemon, vec![name.to_owned()]).await;
        let log = mask.and_then(|mask| Ok(mask.redact_log(&log?)));
        node_changes::last_words(
            &log.inspect_err(|why| tracing::info!(why, "the log of a service can't be read"))
                .ok()?,
        )
    }
}
