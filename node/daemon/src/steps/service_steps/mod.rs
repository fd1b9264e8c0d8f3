//! Carries out `hearten repair`, the step of recipes. It collects the facts about a service right before it
//! acts, because the step may have waited.

mod containers;

use super::healing;
use crate::{changes::undo, checks::check_runner, context::Daemon, steps::supervised_steps};
use node_host::{
    checks::address_of,
    environment::Environment,
    internal::{Running, left_down, reload_unit},
    services::{ProgramService, Unfinished, UnitService, uptime},
    steps::supervisor::StepOrder,
};
use protocol::{
    agent::{WorkOrder, output::Variables},
    document::spec::{CheckSpec, ProbeSpec, ServiceName},
    explain::cause::{self, AT_FAILURE, DECLINED},
    internal::{
        LeftDown, StandingApproval, approvals_in_place_of_a_person, is_free_to_act, may_heal,
    },
    record::attempt_report::AttemptReport,
    service::{
        Circumstances, Ending, Objection, Phase, Purpose, ServiceAction, ServiceFacts,
        ServiceHistory, ServiceRun, ServiceState, ServiceStep, StepTarget, may_restart, may_start,
    },
    types::{outcome::Outcome, verdict::Verdict},
};
use protocol_watch::internal::{ReasonToAsk, TargetKind};
use std::time::Duration;

/// The outcome and the output of a step that has not succeeded.
struct Failure(Outcome, String);

impl From<String> for Failure {
    fn from(why: String) -> Self {
        Self(Outcome::Failed, why)
    }
}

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
        Err(Failure(outcome, output)) => (outcome, output),
    };
    let started_at = (outcome != Outcome::Refused).then_some(started_at);
    Some(AttemptReport { started_at, ..supervised_steps::own_report(daemon, outcome, output) })
}

/// Comes right before a start program. Without a manager, only the check knows whether someone else was faster.
pub(crate) async fn confirm_failure(daemon: &Daemon, order: &WorkOrder) -> Result<(), String> {
    let (check, variables) = check_of(daemon, order)?;
    daemon.host.facts.forget();
    must_fail(&check, check_runner::run(daemon, &check, variables).await.0.verdict)
}

fn must_fail(check: &CheckSpec, verdict: Verdict) -> Result<(), String> {
    match verdict {
        Verdict::Fail => Ok(()),
        Verdict::Pass | Verdict::Warn => {
            Err(format!("{DECLINED}check \"{}\" no longer fails", check.name))
        }
        Verdict::Unknown => Err(format!("{DECLINED}check \"{}\" has no clear result", check.name)),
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

/// Whether it is frozen, or only the lack of proof speaks against the restart of a service that runs.
const fn may_be_useless(decision: &Result<(), Objection>, around: &Circumstances) -> bool {
    use ServiceState::{AnswersWrongly, Busy, Idle, ListensElsewhere, Serving};
    !around.is_approved
        && matches!(
            decision,
            Ok(())
                | Err(Objection::State(AnswersWrongly | Busy | Idle | ListensElsewhere | Serving))
        )
}

impl Repair<'_> {
    async fn carry_out(&self, step: StepOrder) -> Result<Option<String>, Failure> {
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

    async fn repair_unit(
        &self,
        wanted: (ServiceAction, bool),
        name: &str,
        configuration: &[String],
        step: StepOrder,
    ) -> Result<Option<String>, Failure> {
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
                Err(Failure(outcome, output))
            }
        }
    }

    async fn undo(&self) -> Result<String, Failure> {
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

    async fn in_time<T>(
        &self,
        if_stopped: Outcome,
        work: impl Future<Output = Result<T, String>>,
    ) -> Result<T, Failure> {
        let work = tokio::time::timeout_at(self.deadline, Box::pin(work));
        match self.daemon.shutdown.cancel_commands.run_until_cancelled(work).await {
            Some(Ok(result)) => Ok(result?),
            Some(Err(_elapsed)) => Err(Failure(
                Outcome::TimedOut,
                "the manager of the service was not done in time".to_owned(),
            )),
            None => Err(Failure(if_stopped, "the agent stopped".to_owned())),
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

    /// `heal` also starts the backend of a site, if that is down.
    async fn judge_unit(
        &self,
        (mut action, heals): (ServiceAction, bool),
        name: &str,
        configuration: &[String],
    ) -> Result<(UnitService, ServiceAction, Circumstances), String> {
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
                    return Err(format!("{DECLINED}{name} {}", Objection::Requires(other.clone())));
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

    /// `decision` is `Ok` for a server that looks frozen. All its workers may still wait for something that ends.
    async fn confirm_uselessness(
        &self,
        name: &str,
        running: Running,
        decision: Result<(), Objection>,
    ) -> Result<(), String> {
        let (facts, (check, _)) = (&self.daemon.host.facts, check_of(self.daemon, self.order)?);
        match decision {
            Err(objection) => {
                healing::confirm_uselessness(self.daemon, &check, (name, running), &objection).await
            }
            Ok(()) if running.is_manager => {
                Err(format!("{DECLINED}{name} {}", ReasonToAsk::RunsOthers))
            }
            Ok(()) if running.is_suspended(facts).await? => Ok(()),
            Ok(()) => match running.sign_of_work(facts, name).await? {
                Some(reason) => Err(format!("{DECLINED}{name} {reason}")),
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
    ) -> Result<(), String> {
        let now = self.daemon.now();
        if !is_free_to_act(&self.daemon.agent(), now) {
            Err(format!("{DECLINED}someone has stopped the repairs meanwhile"))
        } else if history.run() != run || !matches!(facts.phase, Phase::Running(_)) {
            Err(format!("{DECLINED}someone has stopped or restarted {name} meanwhile"))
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
    ) -> Result<(), String> {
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

    async fn reload_proxy(&self, name: &str) -> Result<String, String> {
        let unit = UnitService::read(&self.daemon.host.facts, name, true).await?;
        let (around, state) =
            (self.circumstances(&unit.facts), unit.facts.state(&unit.history, uptime()));
        self.check_reload(name, state, (&unit.facts, &unit.history), &around).await?;
        reload_unit(&self.daemon.host.facts, name).await?;
        Ok(format!("reloaded {name}, which had the old address of its backend"))
    }

    async fn check_reload(
        &self,
        name: &str,
        state: ServiceState,
        service: (&ServiceFacts, &ServiceHistory),
        around: &Circumstances,
    ) -> Result<(), String> {
        if state != ServiceState::Serving {
            return Err(format!("{DECLINED}{name} {state}"));
        } else if !around.is_approved && !may_heal(&self.daemon.agent()) {
            return Err(format!("{DECLINED}{name} {}", ReasonToAsk::AsksFirst));
        } else if !around.is_approved {
            healing::refuse_edit(self.daemon, name).await?;
        }
        self.check_standing_approval(name, (state, true), service, around).await
    }

    async fn repair_program(
        &self,
        wanted: (ServiceAction, bool),
        name: &str,
    ) -> Result<String, Failure> {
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
    ) -> Result<(ProgramService, Circumstances), String> {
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
        match decide(state, &program.history, &around) {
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
            Err(objection) => return Err(format!("{DECLINED}{name} {objection}")),
        }
        Ok((program, around))
    }

    async fn decline(
        &self,
        name: &str,
        objection: &Objection,
        log: impl Future<Output = Result<String, String>>,
    ) -> String {
        let quotes = matches!(objection, Objection::State(state) if state.has_cause_in_log());
        let cause = if quotes { self.excerpt(name, log.await).await } else { None };
        let cause = cause.map(|cause| format!("{AT_FAILURE}{cause}")).unwrap_or_default();
        format!("{DECLINED}{name} {objection}{cause}")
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
