//! Keeps the passwords that a service has logged out of its evidence, which other hosts store.

use super::failures;
use crate::context::Daemon;
use node_system::secrets::Mask;
use protocol::{
    document::{Collect, EvidenceItem},
    types::{id::IncidentId, service_status::ServiceStatus},
};
use std::{io, time::Duration};

/// The search for passwords would take the processor from the start after a crash.
const START_GOES_FIRST: Duration = Duration::from_millis(60);

/// The secrets of this host, and the passwords of the services that the evidence is about.
pub(crate) async fn mask(
    daemon: &Daemon,
    incident: IncidentId,
    items: &[EvidenceItem],
) -> io::Result<Mask> {
    if is_crash_of_recipe(daemon, incident) == Some(true) {
        tokio::time::sleep(START_GOES_FIRST).await;
    }
    let units = items.iter().filter_map(|item| {
        if let Collect::Journal { unit, .. } = &item.collect { Some(unit.clone()) } else { None }
    });
    let services = Vec::from_iter(units.chain(service_of(daemon, incident)));
    crate::outgoing::mask_for(daemon, services).await.map_err(io::Error::other)
}

fn is_crash_of_recipe(daemon: &Daemon, id: IncidentId) -> Option<bool> {
    let agent = daemon.agent();
    let incident = agent.ledger().incidents().get(&id)?;
    let status = agent.view().details(incident.peer, incident.trigger.check()?).status?;
    Some(status == ServiceStatus::Crashed && incident.step(0)?.is_built_in_repair())
}

fn service_of(daemon: &Daemon, id: IncidentId) -> Option<String> {
    let agent = daemon.agent();
    let incident = agent.ledger().incidents().get(&id).filter(|it| it.peer == daemon.me)?;
    let name = incident.trigger.check()?;
    let (check, _) = agent.signed_check(name).ok()?;
    failures::symptom(&check, &agent.view().details(daemon.me, name), "")?.service
}
