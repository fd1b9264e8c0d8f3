//! The `program` check: a program of supervisord, pm2 or a lingering user must run, and do its work.

use super::{Judged, service, work::with_usage};
use node_system::{
    HostResult,
    environment::Environment,
    facts::Facts,
    managers::program_service::ProgramError,
    services::{
        ProgramService,
        work::{self, Subject},
    },
};
use protocol::document::Check;
use protocol_watch::{Ask, ServiceId, Unlisted, life::ServiceState, looks::Look};

pub(super) async fn probe(
    facts: &Facts,
    check: &Check,
    name: &str,
    environment: &Environment,
) -> HostResult<Judged> {
    let id = &ServiceId::program(name);
    let look = |look| Judged::from(facts.services().look(&check.name, id, look));
    service::accept(facts, id, environment);
    let mut service = match ProgramService::find(facts, name, false).await {
        Ok(service) => service,
        Err(error) => {
            let (why, summary) =
                (why_unlisted(facts, id, &error).await?, format!("{name} {error}"));
            return Ok(look(Look::Unlisted { why, summary }));
        }
    };
    service.manager.record_check();
    if service.state() != ServiceState::Serving {
        return Ok(look(Look::Program { facts: service.facts, is_sampled: false }));
    }
    let run = service.program.run.clone();
    let subject = Subject::new(id.clone(), service.members(), run.id, run.started);
    if work::examine(facts, check, subject).await?.ask == Some(Ask::Activity) {
        service = service.observe().await?;
    }
    let judged = look(Look::Program { facts: service.facts, is_sampled: true });
    Ok(with_usage(judged, work::usage(facts, check).await))
}

async fn why_unlisted(facts: &Facts, id: &ServiceId, error: &ProgramError) -> HostResult<Unlisted> {
    Ok(match (error, facts.services().get(id).expected.manager_unit) {
        (ProgramError::Removed, _) => Unlisted::Removed,
        (ProgramError::Unknown(_), _) => Unlisted::Unanswered,
        (ProgramError::NoManager, Some(unit)) if facts.active_unit(&unit).await?.is_none() => {
            Unlisted::UnitIsDown
        }
        (ProgramError::NoManager, _) => Unlisted::ManagerIsGone,
    })
}
