//! Carries out `hearten repair`, the step of recipes. It collects the facts about a service right before it
//! acts, because the step may have waited.

mod containers;
mod programs;
mod units;

use super::{healing, step_error::StepError};
use crate::{changes::undo, checks::check_runner, context::Daemon, steps::supervised_steps};
use node_host::{environment::Environment, internal::Running, steps::supervisor::StepOrder};
use protocol::{
    agent::{WorkOrder, output::Variables},
    document::spec::{CheckSpec, ProbeSpec, ServiceName},
    explain::cause,
    internal::{StandingApproval, approvals_in_place_of_a_person, is_free_to_act, may_heal},
    record::attempt_report::AttemptReport,
    service::{
        Circumstances, Objection, Phase, Purpose, ServiceFacts, ServiceHistory, ServiceRun,
        ServiceState, ServiceStep, StepTarget,
    },
    types::{outcome::Outcome, verdict::Verdict},
};
use protocol_watch::internal::{ReasonToAsk, TargetKind};
use std::time::Duration;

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

fn must_fail(check: &CheckSpec, verdict: Verdict) -> Result<(), StepError> {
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
fn check_of(daemon: &Daemon, order: &WorkOrder) -> Result<(CheckSpec, Variables), String> {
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
        if ServiceStep::is_undo(&words) {
            return self.undo().await.map(Some);
        }
        let ServiceStep { action, target, heals } = ServiceStep::parse(&words)?;
        let probe = check_of(self.daemon, self.order).map(|(check, _)| check.probe);
        // The item of some checks needn't be a unit.
        let (kind, name, configuration) = match target {
            StepTarget::Container => {
                return self.in_time(Outcome::Unknown, self.start_container(None)).await.map(Some);
            }
            StepTarget::Backend => {
                let (check, _) = check_of(self.daemon, self.order)?;
                let target = healing::target(self.daemon, self.order, &check);
                let (kind, name) = self.in_time(Outcome::Refused, target).await?;
                (kind, name, Vec::new())
            }
            StepTarget::Unit { name, configuration } => match (&probe, ServiceName::parse(&name)) {
                (Ok(ProbeSpec::Program(item)), _) if item.name == name => {
                    (TargetKind::Program, name, configuration)
                }
                (Ok(ProbeSpec::Work(_)), ServiceName::Container(name)) => {
                    (TargetKind::Container, name, configuration)
                }
                _ => (TargetKind::Unit, name, configuration),
            },
        };
        let output = match kind {
            TargetKind::Unit => {
                self.repair_unit((action, heals), &name, &configuration, step).await?
            }
            TargetKind::Program => Some(self.repair_program((action, heals), &name).await?),
            TargetKind::Container if heals && !self.asks() => {
                let container = self.in_time(Outcome::Refused, self.judge_container(&name)).await?;
                let restart = async { container.start().await.map_err(|error| error.to_string()) };
                self.in_time(Outcome::Unknown, restart).await?;
                Some(format!("restarted {name}"))
            }
            TargetKind::Container => {
                confirm_failure(self.daemon, self.order).await?;
                Some(self.in_time(Outcome::Unknown, self.start_container(Some(&name))).await?)
            }
            TargetKind::StaleProxy => {
                Some(self.in_time(Outcome::Unknown, self.reload_proxy(&name)).await?)
            }
            TargetKind::StaleProxyInContainer => {
                Some(self.in_time(Outcome::Unknown, self.reload_proxy_in(&name)).await?)
            }
        };
        // These checks can't tell a start from a failure.
        if output.is_some() && heals && matches!(probe, Ok(ProbeSpec::Site(_) | ProbeSpec::Work(_)))
        {
            healing::await_start(self.daemon, &check_of(self.daemon, self.order)?, &name).await;
        }
        Ok(output)
    }

    async fn undo(&self) -> Result<String, StepError> {
        let (daemon, order) = (self.daemon, self.order);
        let (check, approved) = (check_of(daemon, order)?, daemon.agent().approved_change(order));
        let verdict = undo::verdict_after_start(daemon, &check, order.timeout);
        self.in_time(Outcome::Refused, async { must_fail(&check.0, verdict.await) }).await?;
        let approved = match &self.standing_approvals {
            Some(all) => Some(
                self.in_time(Outcome::Refused, healing::covered_undo(daemon, all, &check.0))
                    .await?,
            ),
            None => approved,
        };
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

    fn asks(&self) -> bool {
        let now = self.daemon.now();
        self.daemon.agent().circumstances(now, self.order, Duration::ZERO).is_approved
    }

    fn circumstances(&self, facts: &ServiceFacts) -> Circumstances {
        let down_for = if let Phase::Ended(end) = facts.phase { end.age } else { Duration::ZERO };
        let now = self.daemon.now();
        self.daemon.agent().circumstances(now, self.order, down_for)
    }

    /// `decision` is `Ok` for a server that looks frozen. All its workers may still wait for something that ends.
    async fn confirm_uselessness(
        &self,
        name: &str,
        running: Running,
        decision: Result<(), Objection>,
    ) -> Result<(), StepError> {
        let (facts, (check, _)) = (&self.daemon.host.facts, check_of(self.daemon, self.order)?);
        match decision {
            Err(objection) => {
                healing::confirm_uselessness(self.daemon, &check, (name, running), &objection).await
            }
            Ok(()) if running.is_manager => Err(StepError::spares(name, ReasonToAsk::RunsOthers)),
            Ok(()) if running.is_suspended(facts).await? => Ok(()),
            Ok(()) => match running.sign_of_work(facts, name).await? {
                Some(reason) => Err(StepError::spares(name, reason)),
                None => confirm_failure(self.daemon, self.order).await,
            },
        }
    }

    /// A person may have taken over while the host has collected its evidence.
    fn check_same_run(
        &self,
        name: &str,
        run: Option<&ServiceRun>,
        (facts, history): (&ServiceFacts, &ServiceHistory),
    ) -> Result<(), StepError> {
        let now = self.daemon.now();
        if !is_free_to_act(&self.daemon.agent(), now) {
            Err(StepError::declined("someone has stopped the repairs meanwhile"))
        } else if history.run() != run || !matches!(facts.phase, Phase::Running(_)) {
            Err(StepError::declined(format!("someone has stopped or restarted {name} meanwhile")))
        } else {
            Ok(())
        }
    }

    /// `may_be_wanted` says that nothing explains an end of the service but a person.
    async fn check_standing_approval(
        &self,
        name: &str,
        (state, may_be_wanted): (ServiceState, bool),
        (facts, history): (&ServiceFacts, &ServiceHistory),
        around: &Circumstances,
    ) -> Result<(), StepError> {
        let Some(approvals) = &self.standing_approvals else { return Ok(()) };
        let is_stopped =
            may_be_wanted && matches!(facts.phase, Phase::Ended(end) if end.is_intended());
        healing::check_covered_restart(approvals, name, (state, is_stopped), (history, around))?;
        match &around.pending_edit {
            Some(path) => Err(healing::would_load(name, path)),
            None if matches!(facts.phase, Phase::Running(_)) => {
                healing::refuse_edit(self.daemon, name).await
            }
            None => Ok(()),
        }
    }

    async fn check_reload(
        &self,
        name: &str,
        state: ServiceState,
        service: (&ServiceFacts, &ServiceHistory),
        around: &Circumstances,
    ) -> Result<(), StepError> {
        if state != ServiceState::Serving {
            return Err(StepError::spares(name, state));
        } else if !around.is_approved && !may_heal(&self.daemon.agent()) {
            return Err(StepError::spares(name, ReasonToAsk::AsksFirst));
        } else if !around.is_approved {
            healing::refuse_edit(self.daemon, name).await?;
        }
        self.check_standing_approval(name, (state, true), service, around).await
    }

    async fn decline(
        &self,
        name: &str,
        objection: &Objection,
        log: impl Future<Output = Result<String, String>>,
    ) -> StepError {
        let quotes = matches!(objection, Objection::State(state) if state.has_cause_in_log());
        let cause = if quotes { self.excerpt(name, log.await).await } else { None };
        StepError::Declined { reason: format!("{name} {objection}"), log: cause }
    }

    /// The output of a step reaches all hosts.
    async fn excerpt(&self, name: &str, log: Result<String, String>) -> Option<String> {
        let mask = crate::outgoing::mask_for(self.daemon, vec![name.to_owned()]).await;
        let log = mask.and_then(|mask| Ok(mask.redact_log(&log?)));
        cause::excerpt(
            &log.inspect_err(|why| tracing::info!(why, "the log of a service can't be read"))
                .ok()?,
        )
    }

    /// Returns the output of a step that has succeeded, and notifies people if it may have had a side effect.
    fn announce(&self, name: &str, facts: &ServiceFacts, around: &Circumstances) -> String {
        let Phase::Ended(end) = facts.phase else { return format!("restarted {name}") };
        let job = (facts.purpose == Purpose::Unclear).then(|| {
            " It has no restart policy: if it is a job, it now runs a second time.".to_owned()
        });
        let edit = around
            .pending_edit
            .as_ref()
            .map(|path| format!(" The start has loaded {path}, which had changed."));
        let effects: String = job.into_iter().chain(edit).collect();
        if around.is_approved || effects.is_empty() {
            return format!("started {name}");
        }
        let event = if end.is_intended() { "was down" } else { "had crashed" };
        let (text, now) = (format!("{name} {event}, and was started.{effects}"), self.daemon.now());
        self.daemon.agent().send_repair_note(now, self.order.incident, &text);
        text
    }
}
