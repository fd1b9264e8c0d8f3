//! The `work` check: a unit or a container that runs must also do its work. Other checks report its end.

use super::{
    result::CheckRun,
    service::{self, Judged},
};
use crate::{
    containers::Container,
    environment::Environment,
    managers::{
        engines::{self, service::age},
        programs,
    },
    services::{
        members::{self, Members},
        uptime,
        work::{self, Subject, WorkFault},
    },
    system::Facts,
};
use protocol::{
    agent::Observation,
    document::spec::{CheckSpec, ServiceName},
    internal::ServiceStatus,
    types::verdict::Verdict,
};

struct Units(Vec<String>);

#[derive(Default)]
struct Memory {
    /// Its engine is only asked again after the end of the container.
    container: Option<(i32, Subject)>,
    has_failed: bool,
}

pub(crate) async fn candidates(facts: &Facts) -> Result<Vec<String>, String> {
    let mut names = Vec::new();
    if facts.places().systemd.exists() {
        let (host, units) = (facts.clone(), facts.recent_unit_states().await);
        let found = facts.recent(move || {
            // The processes of a unit with `Delegate=` are containers, or the services of a user.
            let all =
                units.as_ref().as_ref()?.iter().filter(|unit| !unit.is_down() && !unit.delegate);
            let watched = all.filter(|unit| {
                let expected = host.services().get(&unit.name).expected;
                (unit.is_lasting() || expected.should_run)
                    && !(expected.roles.is_empty()
                        && members::in_cgroup(&unit.control_group).is_empty())
            });
            Ok(Units(watched.map(|unit| unit.name.clone()).collect()))
        });
        names.clone_from(&found.await.as_ref().as_ref()?.0);
    }
    for engine in engines::keys("", None) {
        names.extend(
            facts.services().expected(&engine).iter().map(|name| format!("container:{name}")),
        );
    }
    Ok(names)
}

pub(super) async fn probe(
    facts: &Facts,
    check: &CheckSpec,
    service: &ServiceName,
    environment: &Environment,
) -> Result<Judged, String> {
    let (name, mut memory) = (service.as_str(), facts.run_memory().lock::<Memory>(check).await);
    let (subject, is_only_check) = if let ServiceName::Unit(_) = service {
        let unit = facts.systemd().known_unit(name).await?;
        if !unit.is_active() && !unit.is_down() && memory.has_failed {
            let run = CheckRun::new(Verdict::Unknown, format!("{name} is starting or stopping"));
            return Ok(Judged::new((run, Some(Observation::Starting)), name, None));
        }
        let manager = programs::manager_in(facts, name).await?;
        let subject = unit.is_active().then(|| Subject {
            key: name.to_owned(),
            members: manager
                .map_or_else(|| Members::Cgroup(unit.control_group.clone()), Members::One),
            load: format!("{} {} {manager:?}", unit.run_id(), unit.state_change.as_secs()),
            started: unit.started(),
            // An init script has this setting too, but no main process.
            has_guests: unit.spares_children() && unit.main_pid != 0,
            needs_ports: manager.is_none() && (unit.has_exited() || unit.spares_children()),
            output: None,
        });
        (subject, unit.has_exited())
    } else {
        memory.container.take_if(|(pid, _)| !facts.places().proc.join(pid.to_string()).exists());
        if memory.container.is_none() {
            memory.container = running_container(name).await;
        }
        (memory.container.clone().map(|(_, subject)| subject), false)
    };
    let Some(subject) = subject else {
        return Ok(Judged::absent(format!("{name} doesn't run"), name));
    };
    let is_accepted = service::accept(facts, &subject.key, environment);
    let fault = work::examine(facts, check, subject, is_accepted).await?;
    memory.has_failed = fault.is_some();
    let Some(fault) = fault else {
        let run = CheckRun::new(Verdict::Pass, format!("{name} has its usual processes"));
        return Ok(Judged::new((run, None), name, is_only_check.then_some(ServiceStatus::Serving)));
    };
    let run = CheckRun::new(Verdict::Fail, format!("{name} {fault}"));
    let mut judged = Judged::new((run, None), name, Some(ServiceStatus::AnswersWrongly));
    judged.details.fails_visitors = matches!(fault, WorkFault::Visitors(_) | WorkFault::Backend(_));
    Ok(judged)
}

/// The `container` check reports an engine that doesn't answer.
async fn running_container(name: &str) -> Option<(i32, Subject)> {
    let found =
        Container::find(name, None).await.inspect_err(|error| tracing::debug!(%error, "no state"));
    let container = found.ok().filter(|it| it.details.state.status == "running")?;
    let (details, [started, _]) = (&container.details, container.details.state.times());
    let subject = Subject {
        key: container.key(),
        members: Members::Container(details.state.pid),
        load: started.to_string(),
        started: uptime().saturating_sub(age(started)),
        has_guests: false,
        needs_ports: true,
        output: Some(&details.log_path).filter(|path| !path.is_empty()).map(Into::into),
    };
    Some((details.state.pid, subject))
}
