//! The summary of an incident about a host that nothing reaches. Its stored trigger can't get fields.

use crate::{
    ledger::incident::Incident,
    record::{Trigger, Unhandled},
};
use std::net::SocketAddr;

const ADVICE: &str = "; look at its firewall and its network";
const CLOSED: &str = ": its agent runs, but answers no ping and no new caller at ";

pub(crate) fn of_deaf_host() -> String {
    format!("{}: it still sends, but answers no other host{ADVICE}", Unhandled::NOTHING_GETS_IN)
}

pub(crate) fn of_closed_host(address: SocketAddr) -> String {
    format!("{}{CLOSED}{address}{ADVICE}", Unhandled::NOTHING_GETS_IN)
}

fn details(incident: &Incident) -> Option<&str> {
    let Trigger::Unhandled { problem: Unhandled::Silence, summary, .. } = &incident.trigger else {
        return None;
    };
    summary.strip_prefix(Unhandled::NOTHING_GETS_IN)
}

pub(crate) fn is_deaf_or_closed(incident: &Incident) -> bool {
    details(incident).is_some()
}

pub(crate) fn closed_address(incident: &Incident) -> Option<SocketAddr> {
    details(incident)?.strip_prefix(CLOSED)?.strip_suffix(ADVICE)?.parse().ok()
}
