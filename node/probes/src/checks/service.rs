//! Adds the state of a service to the result of its check. `protocol_watch::life` and the watcher have the rules.

use super::{
    bound_probe::{BoundRun, Probed},
    missing_container,
    result::CheckRun,
};
use node_system::{
    environment::Environment,
    facts::{Facts, service_memory::tell_watch},
    managers::{
        engines::{Container, ContainerError, service::age},
        systemd::{
            left_down::{booting_for, left_down},
            stopping_job::stopping_job,
        },
    },
    services::{ContainerService, UnitService, listeners::UnitSockets, serving, uptime},
};
use protocol::{
    agent::{Observation, environment::LAST_CLOSED},
    document::{Check, Probe},
    types::{
        healing::LeftDown, health_report::STARTING, id::IncidentId, report::CheckDetails,
        service_status::ServiceStatus, verdict::Verdict,
    },
};
use protocol_watch::{
    Effect, Health, Input, UnitFinding, UnitLook, awaits_boot,
    life::{Phase, Purpose, Sample, ServiceState},
};
use std::path::Path;

/// The result of a check, with all that it has found.
#[derive(Debug, Clone)]
pub struct Judged {
    pub run: CheckRun,
    pub observation: Option<Observation>,
    pub details: CheckDetails,
    /// Its service has failed, but counts as starting, because a repair or a restart is expected.
    pub awaits_restart: bool,
}

impl From<Probed> for Judged {
    fn from((run, observation): Probed) -> Self {
        Self { run, observation, details: CheckDetails::default(), awaits_restart: false }
    }
}

impl Judged {
    /// The result for a person who asks now. A regular run holds back a failure while it expects a restart.
    pub fn without_grace(self) -> (CheckRun, Option<Observation>) {
        if !self.awaits_restart || self.observation != Some(Observation::Starting) {
            return (self.run, self.observation);
        }
        let found = self.run.summary.trim_start_matches(STARTING);
        let summary = format!("{} has failed: {found}", self.details.service);
        (CheckRun { verdict: Verdict::Fail, summary, ..self.run }, None)
    }

    pub(super) fn new(probed: Probed, service: &str, status: Option<ServiceStatus>) -> Self {
        let details =
            CheckDetails { status, service: service.to_owned(), ..CheckDetails::default() };
        Self { details, ..probed.into() }
    }

    /// `subject` is the service, or a site of it.
    pub(super) fn of_health(health: &Health, subject: &str, service: &str) -> Self {
        let run = CheckRun::new(health.verdict(), format!("{subject} {}", health.text()));
        let observation = health.waits().then_some(Observation::Starting);
        let mut judged = Self::new((run, observation), service, health.status());
        judged.details.is_absent = matches!(health, Health::Absent(_));
        judged.details.is_confirming = matches!(health, Health::Confirming(_));
        judged
    }

    pub(super) fn with_effect(mut self, effect: Option<Effect>) -> Self {
        self.details.fails_visitors = effect.is_some_and(|it| !it.is_of_processes());
        self.details.hangs = effect.is_some_and(Effect::hangs);
        self
    }

    /// A pass although nothing serves.
    pub(super) fn absent(summary: String, service: &str) -> Self {
        let mut judged = Self::new((CheckRun::new(Verdict::Pass, summary), None), service, None);
        judged.details.is_absent = true;
        judged
    }

    /// `sample` decides the verdict, and its state replaces or explains the summary.
    pub(super) fn of((mut run, observation): Probed, name: &str, sample: Sample) -> Self {
        let ((verdict, status), is_blocked) =
            (sample.judge(), sample.state == ServiceState::Blocked);
        match status {
            None | Some(ServiceStatus::Stopped)
                if verdict != Verdict::Fail && sample.uptime.is_none() =>
            {
                run.summary = format!("{name} {}", sample.state);
            }
            Some(ServiceStatus::Stopped | ServiceStatus::Frozen | ServiceStatus::Busy) => {
                run.summary = format!("{name} {}: {}", sample.state, run.summary);
            }
            Some(ServiceStatus::AnswersWrongly) if is_blocked => {
                run.summary = format!("{name} {}: {}", sample.state, run.summary);
            }
            Some(_) if sample.state == ServiceState::LacksDependency => {
                run.summary = format!("{name} {}", sample.state);
            }
            Some(_) | None => {}
        }
        let observation = match status {
            Some(ServiceStatus::Starting) => Some(Observation::Starting),
            Some(ServiceStatus::Crashed) => Some(Observation::Crash),
            Some(_) | None => observation.filter(|_| verdict == run.verdict),
        };
        let mut judged = Self::new((CheckRun { verdict, ..run }, observation), name, status);
        judged.details.is_absent = verdict == Verdict::Pass && status.is_none();
        judged.details.is_blocked = is_blocked;
        judged
    }

    /// It counts as stopped, so that only careful runbooks act.
    fn of_left_down(name: &str, unit: &UnitService, reason: LeftDown, words: &str) -> Self {
        let has_failed = matches!(unit.facts.phase, Phase::Ended(end) if !end.is_intended());
        let status = if has_failed { ServiceStatus::CannotStart } else { ServiceStatus::Stopped };
        let run = CheckRun::new(Verdict::Fail, format!("{name} {words}"));
        let mut judged = Self::new((run, Some(Observation::Crash)), name, Some(status));
        (judged.details.left_down, judged.details.has_failed_start) =
            (Some(reason), reason == LeftDown::Boot);
        judged
    }

    fn in_phase(mut self, phase: &Phase) -> Self {
        let loops = self.details.status == Some(ServiceStatus::Looping);
        self.awaits_restart = self.details.status == Some(ServiceStatus::Starting)
            && matches!(phase, Phase::Ended(_) | Phase::Retrying);
        self.details.is_given_up = loops && matches!(phase, Phase::Ended(_));
        self
    }
}

/// Tells the watcher if an operator has closed a further incident about this check.
pub(super) fn accept(facts: &Facts, key: &str, environment: &Environment) {
    let closed = environment.get(LAST_CLOSED).and_then(|id| IncidentId::parse(id).ok());
    if closed.is_some_and(|id| facts.services().expect(key, |expected| expected.accept(id.0))) {
        tell_watch(facts.services(), &Input::Accepted { key: key.to_owned() });
    }
}

pub(super) async fn of_unit(
    facts: &Facts,
    check: &Check,
    name: &str,
    bound: BoundRun,
) -> Result<Judged, String> {
    let BoundRun { mut probed, address, is_suspicion, lacks_port, is_passive } = bound;
    if probed.0.verdict == Verdict::Pass && !is_passive {
        record_serving(facts, check, name, address.as_deref()).await?;
    }
    let (is_written, is_unit) =
        (check.name.item().is_none(), matches!(check.probe, Probe::Unit(_)));
    let is_named = is_written || check.is_for_known_services();
    // Whichever check sees a service first learns that its stop matters.
    let is_up = (is_unit || !is_written) && is_active(facts, check, name, probed.0.verdict).await?;
    // A pattern lets a stopped unit pass.
    let may_hide_stop = is_unit && !is_up;
    if probed.0.verdict == Verdict::Pass && !may_hide_stop {
        let matters = !is_unit || is_written || facts.services().get(name).expected.should_run;
        let mut judged = Judged::new(probed, name, matters.then_some(ServiceStatus::Serving));
        judged.details.is_system =
            matters && !is_written && facts.run_memory().lock::<IsSystem>(check).await.0;
        return Ok(judged);
    }
    let mut unit =
        UnitService::of(facts, facts.systemd().known_unit(name).await?, is_named).await?;
    if probed.0.verdict == Verdict::Fail && !is_unit && !lacks_port {
        unit = unit.observe(address, async { false }).await?;
    }
    let program = unit.history.expected.program.as_ref();
    let is_gone = unit.state.is_missing() || program.is_some_and(|it| !Path::new(it).exists());
    let is_of_rule = is_unit && check.each.is_some() && !is_gone;
    if is_of_rule && unit.history.expected.has_failed_job && unit.state.run_id().is_empty() {
        let run = CheckRun::new(
            Verdict::Fail,
            format!("{name} has failed before the boot, and has not run since"),
        );
        return Ok(Judged::new((run, None), name, Some(ServiceStatus::NotOurs)));
    } else if is_of_rule
        && probed.0.verdict == Verdict::Fail
        && awaits_boot(&unit.history, booting_for(facts).await?)
    {
        let health = Health::Waits("has failed to start, and the boot is not complete".to_owned());
        return Ok(Judged::of_health(&health, name, name));
    } else if is_of_rule && let Some((reason, words)) = left_down(facts, &unit).await? {
        return Ok(Judged::of_left_down(name, &unit, reason, &words));
    }
    let mut look = UnitLook {
        facts: &unit.facts,
        history: &unit.history,
        started: unit.state.started(),
        is_gone,
        has_sibling: false,
        result: probed.0.verdict,
        is_written,
        asks_manager: is_unit,
        is_suspicion,
    };
    let sibling = if look.may_be_retired() { running_sibling(facts, name).await? } else { None };
    look.has_sibling = sibling.is_some();
    let sample = match look.judge(uptime()) {
        UnitFinding::Uninstalled => {
            facts.services().record_removal(name);
            return Ok(Judged::absent(format!("{name} was uninstalled"), name));
        }
        UnitFinding::Retired => {
            facts.services().expect(name, |expected| expected.forget());
            tell_watch(facts.services(), &Input::Removed { key: name.to_owned() });
            let other = sibling.unwrap_or_default();
            return Ok(Judged::absent(format!("{name} was stopped, and {other} runs"), name));
        }
        UnitFinding::NotFrozen(sample) => {
            let summary = format!("connections wait for {name}, but it is not frozen");
            probed.0 = CheckRun::new(sample.result, summary);
            sample
        }
        UnitFinding::Known(sample) => sample,
    };
    probed.0.verdict = sample.result;
    let mut judged = Judged::of(probed, name, sample).in_phase(&unit.facts.phase);
    if sample.state == ServiceState::Stopped
        && judged.run.verdict == Verdict::Warn
        && let Some(job) = stopping_job(facts, &unit.state.name, unit.state.active_exit).await
    {
        judged.run.summary = format!("{name} was stopped, {job}");
    }
    // A job that has ended well has done its work.
    judged.details.is_absent &= unit.facts.purpose != Purpose::Job || is_gone;
    judged.details.has_failed_start =
        sample.state == ServiceState::Crashed && unit.history.awaits_start();
    Ok(judged)
}

/// What [`is_active`] has found for the latest run of a unit.
#[derive(Default)]
struct IsSystem(bool);

/// Another instance of the same template.
async fn running_sibling(facts: &Facts, name: &str) -> Result<Option<String>, String> {
    let Some(at) = name.find('@') else { return Ok(None) };
    let all = facts.systemd().list().await?;
    let mut running = all.iter().filter(|unit| unit.sub == "running" && unit.name != name);
    Ok(running.find(|unit| unit.name.starts_with(&name[..=at])).map(|unit| unit.name.clone()))
}

/// Learns from a probe that has passed.
async fn record_serving(
    facts: &Facts,
    check: &Check,
    name: &str,
    address: Option<&str>,
) -> Result<(), String> {
    if let Probe::Tcp(tcp) = &check.probe
        && tcp.expect.is_none()
        && !tcp.has_tls()
    {
        let port = address.and_then(|address| address.rsplit(':').next()?.parse().ok());
        if let Some((port, unit)) = port.zip(facts.active_unit(name).await?) {
            serving::record_connections(facts, &unit, &[port]).await?;
        }
    } else if !matches!(check.probe, Probe::Unit(_) | Probe::Process(_)) {
        serving::record_answer(facts, name);
    }
    Ok(())
}

/// Whether a unit whose check has passed is active. It then learns whether its stop would matter.
async fn is_active(
    facts: &Facts,
    check: &Check,
    name: &str,
    verdict: Verdict,
) -> Result<bool, String> {
    if verdict != Verdict::Pass {
        return Ok(false);
    }
    let Some(state) = facts.active_unit(name).await? else { return Ok(false) };
    // Its sockets are only read once for each run.
    let expected = facts.services().get(name).expected;
    let now = (
        state.run_id(),
        facts.services().ask(|it| it.had_ports(name)),
        [expected.should_run, expected.was_up],
    );
    let mut examined = facts.run_memory().lock::<(String, bool, [bool; 2])>(check).await;
    if *examined != now {
        let unit = UnitService::of(facts, state.clone(), check.is_for_known_services()).await?;
        let has_port = !UnitSockets::read(facts, &state, false).await?.tcp.is_empty();
        // The ports of sshd or Docker belong to sessions and containers.
        let has_clients = has_port && !state.delegate && !state.spares_children();
        *facts.run_memory().lock::<IsSystem>(check).await =
            IsSystem(!state.is_custom() && !has_clients);
        // systemd starts it again when it is needed.
        let is_on_demand = !unit.state.triggered_by.is_empty();
        let should_run =
            !is_on_demand && (check.is_for_known_services() || unit.is_application(has_port));
        let learned = facts.services().expect(name, |expected| {
            expected.should_run |= should_run;
            expected.was_up = expected.should_run || unit.is_started_by_hand(has_port);
            expected.program = unit.program();
            [expected.should_run, expected.was_up]
        });
        *examined = (now.0, now.1, learned);
    }
    Ok(true)
}

pub(super) async fn of_container(
    facts: &Facts,
    (check, name): (&Check, &str),
    environment: &Environment,
    probed: Probed,
) -> Result<Judged, ContainerError> {
    let socket =
        if let Probe::Container(probe) = &check.probe { probe.socket.as_deref() } else { None };
    let container = match Container::find(name, socket).await {
        Err(ContainerError::Missing(_)) => {
            let judged =
                missing_container::judge(facts, (check, name, socket), environment, probed);
            return Box::pin(judged).await;
        }
        found => found?,
    };
    accept(facts, &container.key(), environment);
    let project = container.details.project().unwrap_or_default().to_owned();
    let mut judged = of_found_container(facts, (check, name, socket), &container, probed).await?;
    judged.details.project = project;
    Ok(judged)
}

async fn of_found_container(
    facts: &Facts,
    (check, name, socket): (&Check, &str, Option<&str>),
    container: &Container,
    probed: Probed,
) -> Result<Judged, ContainerError> {
    let state = &container.details.state;
    if probed.1 == Some(Observation::Starting) {
        return Ok(Judged::new(probed, name, Some(ServiceStatus::Starting)));
    } else if probed.0.verdict == Verdict::Pass && state.status == "running" {
        return Ok(Judged::new(probed, name, Some(ServiceStatus::Serving)));
    }
    let ContainerService { facts: found, history, container } =
        ContainerService::read(facts, || Container::find(name, socket)).await?;
    // The engine has its own time for the start of a container with a health check.
    let runs =
        matches!(found.phase, Phase::Running(_)) && !matches!(check.probe, Probe::Container(_));
    let state = match probed.0.verdict == Verdict::Fail {
        true => found.state_while_failing(&history, uptime()),
        false => found.state(&history, uptime()),
    };
    // The check of a container passes after any exit with 0.
    let has_failed =
        state == ServiceState::CannotStart && matches!(check.probe, Probe::Container(_));
    let sample = Sample {
        result: if has_failed { Verdict::Fail } else { probed.0.verdict },
        state,
        should_run: check.name.item().is_none() || history.expected.should_run,
        uptime: runs.then(|| age(container.details.state.times()[0])),
    };
    Ok(Judged::of(probed, name, sample).in_phase(&found.phase))
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_watch::life::{End, Exit};
    use std::time::Duration;

    #[test]
    fn person_is_told_of_a_failure_while_a_restart_is_expected() {
        let shown = |phase: Phase| {
            let (result, state) = (Verdict::Fail, ServiceState::Starting);
            let sample = Sample { result, state, should_run: true, uptime: None };
            let run = CheckRun::new(result, format!("{STARTING}refused"));
            Judged::of((run, None), "a.service", sample).in_phase(&phase).without_grace().0
        };
        let crash = End {
            was_requested: Some(false),
            exit: Exit::Signal,
            ran_for: Duration::from_secs(60),
            was_retried: false,
            age: Duration::ZERO,
        };
        for run in [Phase::Ended(crash), Phase::Retrying].map(shown) {
            assert_eq!(run.verdict, Verdict::Fail);
            assert_eq!(run.summary, "a.service has failed: refused");
        }
        assert_eq!(shown(Phase::Changing).summary, "starting: refused");
    }
}
