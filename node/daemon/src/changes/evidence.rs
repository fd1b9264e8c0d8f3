//! Keeps the passwords that a service has logged out of its evidence, which other hosts store.

use super::failures;
use crate::context::Daemon;
use node_host::secrets::Mask;
use protocol::{
    document::{Collect, EvidenceItem},
    types::id::IncidentId,
};
use std::io;

/// The secrets of this host, and the passwords of the services that the evidence is about.
pub(crate) async fn mask(
    daemon: &Daemon,
    incident: IncidentId,
    items: &[EvidenceItem],
) -> io::Result<Mask> {
    let units = items.iter().filter_map(|item| {
        if let Collect::Journal { unit, .. } = &item.collect { Some(unit.clone()) } else { None }
    });
    let services = Vec::from_iter(units.chain(service_of(daemon, incident)));
    crate::outgoing::mask_for(daemon, services).await.map_err(io::Error::other)
}

fn service_of(daemon: &Daemon, id: IncidentId) -> Option<String> {
    let agent = daemon.agent();
    let incident = agent.ledger().incidents().get(&id).filter(|it| it.peer == daemon.me)?;
    let name = incident.trigger.check()?;
    let (check, _) = agent.signed_check(name).ok()?;
    failures::symptom(&check, &agent.view().details(daemon.me, name), "")?.service
}
