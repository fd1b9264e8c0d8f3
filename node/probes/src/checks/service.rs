//! Collects what the watcher needs to add the state of a service to the result of its check.

use super::{Judged, bound_probe::BoundRun};
use node_system::{
    HostResult,
    environment::Environment,
    facts::Facts,
    managers::{
        engines::{self, Container, ContainerError, origin, service::age, swarm},
        systemd::{
            left_down::{booting_for, down_facts},
            stopping_job::stopping_job,
        },
    },
    services::{ContainerService, UnitService, listeners::UnitSockets, serving, uptime},
};
use protocol::{
    agent::{Observation, environment::LAST_CLOSED},
    document::{Check, Probe},
    types::{id::IncidentId, service_status::ServiceStatus, verdict::Verdict},
};
use protocol_watch::{
    Input, ServiceId, Source,
    life::{Life, ServiceState},
    looks::{Look, UnitFacts},
};
use std::path::Path;

/// Tells the watcher the latest incident about this check that an operator has closed.
pub(super) fn accept(facts: &Facts, id: &ServiceId, environment: &Environment) {
    if let Some(closed) = environment.get(LAST_CLOSED).and_then(|it| IncidentId::parse(it).ok()) {
        facts.services().tell(Input::Closed { id: id.clone(), incident: closed.0 });
    }
}

pub(super) async fn of_unit(
    facts: &Facts,
    check: &Check,
    name: &str,
    BoundRun { judged, address }: BoundRun,
) -> HostResult<Judged> {
    let (memory, verdict) = (facts.services(), judged.run.verdict);
    let (is_written, asks_manager) =
        (check.name.item().is_none(), matches!(check.probe, Probe::Unit(_)));
    if verdict == Verdict::Pass {
        if judged.source == Source::Probe {
            record_serving(facts, check, name, address.as_deref()).await?;
        }
        // Whichever check sees a service first learns that its stop matters.
        let is_up = (asks_manager || !is_written) && is_active(facts, check, name).await?;
        // A pattern lets a stopped unit pass.
        if is_up || !asks_manager {
            let look = |probed| Look::UnitServes { probed, asks_manager };
            return Ok(
                judged.replaced(|it| memory.look(&check.name, &ServiceId::unit(name), look(it)))
            );
        }
    }
    let is_named = is_written || check.is_for_known_services();
    let mut unit =
        UnitService::of(facts, facts.systemd().known_unit(name).await?, is_named).await?;
    if verdict == Verdict::Fail && !asks_manager && judged.source != Source::LostPort {
        unit = unit.observe(address, async { false }).await?;
    }
    let (state, expected) = (&unit.state, &unit.history.expected);
    let is_of_rule = asks_manager && check.each.is_some();
    let is_missed = (is_written || expected.should_run)
        && unit.facts.state(&unit.history, uptime()) == ServiceState::Stopped;
    let may_be_retired = unit.facts.may_be_retired(&unit.history);
    let found = Box::new(UnitFacts {
        name: name.to_owned(),
        started: (!state.run_id().is_empty()).then(|| state.started()),
        is_gone: state.is_missing()
            || expected.program.as_ref().is_some_and(|it| !Path::new(it).exists()),
        asks_manager,
        is_of_rule,
        booting_for: if is_of_rule && verdict == Verdict::Fail {
            booting_for(facts).await?
        } else {
            None
        },
        down: if is_of_rule { down_facts(facts, &unit).await? } else { None },
        sibling: if may_be_retired { running_sibling(facts, name).await? } else { None },
        stopping_job: if is_missed {
            stopping_job(facts, &state.name, state.active_exit).await
        } else {
            None
        },
        facts: unit.facts,
    });
    Ok(judged.replaced(|probed| {
        memory.look(&check.name, &state.id(), Look::Unit { probed, facts: found })
    }))
}

/// Another instance of the same template.
async fn running_sibling(facts: &Facts, name: &str) -> HostResult<Option<String>> {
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
) -> HostResult<()> {
    if let Probe::Tcp(tcp) = &check.probe
        && tcp.expect.is_none()
        && !tcp.has_tls()
    {
        let port = address.and_then(|address| address.rsplit(':').next()?.parse().ok());
        if let Some((port, unit)) = port.zip(facts.active_unit(name).await?) {
            serving::record_connections(facts, &unit, &[port]).await?;
        }
    } else if !matches!(check.probe, Probe::Unit(_) | Probe::Process(_)) {
        serving::record_answer(facts, &ServiceId::unit(name));
    }
    Ok(())
}

/// Whether a unit whose check has passed is active. The watcher then learns whether its stop would matter.
async fn is_active(facts: &Facts, check: &Check, name: &str) -> HostResult<bool> {
    let Some(state) = facts.active_unit(name).await? else { return Ok(false) };
    let (id, memory) = (&ServiceId::unit(name), facts.services());
    let known = || {
        let expected = memory.get(id).expected;
        (state.run_id(), [memory.ask(|it| it.had_ports(id)), expected.should_run, expected.was_up])
    };
    // Its sockets are only read once for each run.
    let mut examined = facts.run_memory().lock::<(String, [bool; 3])>(check).await;
    if *examined != known() {
        let unit = UnitService::of(facts, state.clone(), check.is_for_known_services()).await?;
        let has_port = !UnitSockets::read(facts, &state, false).await?.tcp.is_empty();
        memory.live(id, Life::UnitIsUp(unit.role(check.is_for_known_services(), has_port)));
        *examined = known();
    }
    Ok(true)
}

pub(super) async fn of_container(
    facts: &Facts,
    (check, name): (&Check, &str),
    environment: &Environment,
    judged: Judged,
) -> Result<Judged, ContainerError> {
    let (socket, asks_manager) = if let Probe::Container(it) = &check.probe {
        (it.socket.as_deref(), true)
    } else {
        (None, false)
    };
    let container = match Container::find(name, socket).await {
        Err(ContainerError::Missing(_)) => {
            return Box::pin(of_missing_container(
                facts,
                (check, name, socket),
                environment,
                judged,
            ))
            .await;
        }
        found => found?,
    };
    accept(facts, &container.id(), environment);
    let mut judged = if judged.observation == Some(Observation::Starting) {
        judged.replaced(|it| it.about(name, Some(ServiceStatus::Starting)))
    } else if judged.run.verdict == Verdict::Pass && container.details.state.status == "running" {
        judged.replaced(|it| it.about(name, Some(ServiceStatus::Serving)))
    } else {
        let found = ContainerService::read(facts, || Container::find(name, socket)).await?;
        let (id, age) = (found.container.id(), age(found.container.details.state.times()[0]));
        let look = |probed| Look::Container { probed, facts: found.facts, age, asks_manager };
        judged.replaced(|it| facts.services().look(&check.name, &id, look(it)))
    };
    judged.details.project = container.details.project().unwrap_or_default().to_owned();
    Ok(judged)
}

/// It was removed, or its name is that of a service of Swarm.
async fn of_missing_container(
    facts: &Facts,
    (check, name, socket): (&Check, &str, Option<&str>),
    environment: &Environment,
    judged: Judged,
) -> Result<Judged, ContainerError> {
    let (memory, ids) = (facts.services(), engines::ids(name, socket));
    for id in &ids {
        accept(facts, id, environment);
        let history = memory.get(id);
        if history.expected.should_run && history.vanished.is_none() {
            let found = origin::removal_facts(facts, id).await;
            let found = found.map_err(|reason| ContainerError::Engine {
                socket: id.to_string().into(),
                reason: reason.to_string(),
            })?;
            if let Some(missed) = memory.try_look(&check.name, id, Look::Removal(found)) {
                return Ok(missed.into());
            }
        }
    }
    let may_be_swarm = check.name.item().is_some()
        && socket.is_none()
        && matches!(check.probe, Probe::Container(_));
    let swarm = if may_be_swarm { swarm::replicas_of(facts, name).await? } else { None };
    let id = ids.first().ok_or(ContainerError::NoEngine)?;
    Ok(judged.replaced(|probed| memory.look(&check.name, id, Look::NoContainer { probed, swarm })))
}
