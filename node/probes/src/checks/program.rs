//! The `program` check: a program of supervisord, pm2 or a lingering user must run, and do its work.

use super::{
    result::CheckRun,
    service::{self, Judged},
};
use node_system::{
    environment::Environment,
    facts::Facts,
    managers::program_service::{ProgramError, ProgramService},
    services::{
        uptime,
        work::{self, Subject},
    },
};
use protocol::{
    agent::Observation,
    document::Check,
    types::{service_status::ServiceStatus, verdict::Verdict},
};
use protocol_watch::{
    Effect, Health, ProgramFinding, Unlisted,
    life::{ANSWERS_WITHIN, CrashLoop, Sample, ServiceState},
};
use std::time::Duration;

/// Since when its manager has not listed it.
#[derive(Default)]
struct MissedSince(Option<Duration>);

pub(super) async fn probe(
    facts: &Facts,
    check: &Check,
    name: &str,
    environment: &Environment,
) -> Result<Judged, String> {
    service::accept(facts, name, environment);
    let found = ProgramService::find(facts, name, false).await;
    let mut missed = facts.run_memory().lock::<MissedSince>(check).await;
    let mut service = match found {
        Ok(service) => service,
        Err(error) => {
            return missing(facts, name, &error, *missed.0.get_or_insert_with(uptime)).await;
        }
    };
    *missed = MissedSince(None);
    service.manager.record_check();
    let (run, mut fault) = (service.program.run.clone(), None);
    let is_sampled = service.state() == ServiceState::Serving;
    if is_sampled {
        let subject = Subject::new(name.to_owned(), service.members(), run.id, run.started);
        fault = match work::examine(facts, check, subject).await? {
            Health::Works(_) => None,
            Health::Fails(fault) => Some(fault),
            other @ (Health::Waits(_)
            | Health::Confirming(_)
            | Health::Absent(_)
            | Health::Unclear(_)) => {
                return Ok(Judged::of_health(&other, name, name));
            }
        };
        if fault.as_ref().is_some_and(|it| matches!(it.effect, Effect::Stuck | Effect::Suspended)) {
            service = service.observe().await?;
        }
    }
    let is_on_trial = service.history.crash_loop(uptime()) == Some(CrashLoop::OnTrial);
    let state = Some(service.state())
        .filter(|it| *it != ServiceState::Serving || !is_on_trial)
        .unwrap_or(ServiceState::Starting);
    let is_well = state == ServiceState::Serving && fault.is_none();
    let sample = Sample {
        result: if is_well { Verdict::Pass } else { Verdict::Fail },
        state,
        should_run: service.history.expected.should_run,
        // `work::examine` has already waited for a slow start.
        uptime: service.program.runs().then_some(ANSWERS_WITHIN),
    };
    let mut judged = Judged::of((CheckRun::new(sample.result, String::new()), None), name, sample)
        .with_effect(fault.as_ref().map(|it| it.effect));
    judged.run.summary =
        format!("{name} {}", fault.map_or_else(|| state.to_string(), |it| it.text));
    if is_sampled {
        judged.run = super::work::with_usage(judged.run, work::usage(facts, check).await);
    }
    // supervisord and pm2 give up within seconds if a program doesn't come up.
    judged.details.is_given_up =
        state == ServiceState::Looping && !service.program.runs() && !name.starts_with("systemd/");
    Ok(judged)
}

async fn missing(
    facts: &Facts,
    name: &str,
    error: &ProgramError,
    since: Duration,
) -> Result<Judged, String> {
    let (expected, summary) = (facts.services().get(name).expected, format!("{name} {error}"));
    let unlisted = match (error, &expected.manager_unit) {
        (ProgramError::Removed, _) => {
            facts.services().record_removal(name);
            Unlisted::Removed
        }
        (ProgramError::Unknown(_), _) => Unlisted::Unanswered,
        (ProgramError::NoManager, Some(unit)) if facts.active_unit(unit).await?.is_none() => {
            Unlisted::UnitIsDown
        }
        (ProgramError::NoManager, _) => Unlisted::ManagerIsGone,
    };
    let (verdict, status) =
        match unlisted.judge(expected.should_run, uptime().saturating_sub(since)) {
            ProgramFinding::NotMissed => return Ok(Judged::absent(summary, name)),
            ProgramFinding::Awaited => (Verdict::Unknown, Some(ServiceStatus::Starting)),
            ProgramFinding::Lost => (Verdict::Fail, Some(ServiceStatus::CannotStart)),
            ProgramFinding::Unclear => (Verdict::Unknown, None),
        };
    let observation = (status == Some(ServiceStatus::Starting)).then_some(Observation::Starting);
    Ok(Judged::new((CheckRun::new(verdict, summary), observation), name, status))
}
