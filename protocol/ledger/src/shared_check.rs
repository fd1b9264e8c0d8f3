//! Finds the check by which the limits compare a host with others.

use crate::{Ledger, incident::Incident};
use protocol_documents::{Check, Probe};
use protocol_types::{id::Name, job::is_host};

/// The check of an incident whose host only stands for a group, or for a job that runs elsewhere.
/// Such a problem is silenced only if all hosts of the check are under maintenance.
pub fn spec_of_others<'a>(ledger: &'a Ledger, incident: &Incident) -> Option<&'a Check> {
    let check = ledger.documents().check(incident.trigger.check()?)?;
    let host = incident.source_labels.get("host");
    let host = host.zip(ledger.roster().current_or_former(incident.peer));
    let runs_there = host.is_some_and(|(name, member)| is_host(name, member));
    let is_subject = |name: &Name| ledger.roster().name(incident.peer) == name.as_str();
    let stands_in = matches!(check.probe, Probe::Aggregate(_))
        || (check.from.is_some() && !check.subject().is_some_and(is_subject))
        || (matches!(check.probe, Probe::Job(_)) && !runs_there);
    stands_in.then_some(check)
}
