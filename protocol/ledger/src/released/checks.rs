//! The released functions about a stored `Check`. Each calls the one for its spec.

use crate::{
    Ledger,
    documents::DocumentStore,
    incident::Incident,
    jobs::{Job, JobStore},
    shared_check::spec_of_others,
    viewpoints::hosts_for,
};
use protocol_documents::Check;
use protocol_types::{
    id::{Name, PeerId},
    time::Timestamp,
};
use std::time::Duration;

impl Ledger {
    /// A check as this host runs it.
    pub fn check_for(&self, peer: PeerId, name: &Name) -> Option<&Check> {
        let check = self.documents_for(peer).check(name)?;
        Some(self.roster.current_or_former(peer).map_or(check, |host| check.for_host(&host.labels)))
    }

    /// Whether a check is suspended on a host. `host` is `None` for an aggregate.
    pub fn is_suspended(&self, check: &Check, host: Option<PeerId>, at: Timestamp) -> bool {
        self.suspends(&check.to_spec(), host, at)
    }
}

impl DocumentStore {
    /// When the service hours of a check begin, if `at` is outside of them.
    pub fn closed_until(&self, check: &Check, at: Timestamp) -> Option<Timestamp> {
        self.reopens_at(&check.to_spec(), at)
    }
}

impl Job {
    pub fn is_subject_of(&self, check: &Check) -> bool {
        self.is_watched_by(&check.to_spec())
    }
}

impl JobStore {
    /// How much longer a job's failure must last before this check reports it.
    pub fn lacks(&self, job: &Job, check: &Check, at: Timestamp) -> Option<Duration> {
        self.lacks_in(job, &check.to_spec(), at)
    }
}

/// The check of an incident whose host only stands for a group, or for a job that runs elsewhere.
pub fn check_of_others<'a>(ledger: &'a Ledger, incident: &Incident) -> Option<&'a Check> {
    ledger.documents().check(&spec_of_others(ledger, incident)?.name)
}

/// The hosts that run a check with `from`.
pub fn viewpoints(ledger: &Ledger, check: &Check) -> Vec<PeerId> {
    hosts_for(ledger, &check.to_spec())
}
