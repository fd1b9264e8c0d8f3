//! What happens outside the service hours of a check.
//!
//! The check is suspended: it has no verdict, so it opens no incident and starts no ladder. If an
//! incident is still open, the check keeps running to notice the recovery. But the repair is on
//! hold, because the service may be off on purpose.

use crate::{Ledger, documents::DocumentStore, incident::Incident};
use protocol_documents::{Check, Probe};
use protocol_records::Trigger;
use protocol_types::{id::PeerId, refusal::Refusal, time::Timestamp};

impl DocumentStore {
    /// When the service hours of a check begin, if `at` is outside of them. An aggregate also
    /// follows the hours of the check that it counts.
    pub fn reopens_at(&self, check: &Check, at: Timestamp) -> Option<Timestamp> {
        let own = |check: &Check| check.service_hours.as_ref()?.closed_until(at);
        let Probe::Aggregate(aggregate) = &check.probe else { return own(check) };
        own(check).max(self.check(&aggregate.check).and_then(own))
    }
}

impl Ledger {
    /// Whether a check is suspended on a host. `host` is `None` for an aggregate.
    pub fn suspends(&self, check: &Check, host: Option<PeerId>, at: Timestamp) -> bool {
        let mut open = self.open_incidents().flat_map(|one| one.trigger.checks(one.peer));
        self.documents().reopens_at(check, at).is_some()
            && !open.any(|(peer, name)| {
                name.base() == check.name
                    && (host.is_none_or(|host| host == peer) || check.from.is_some())
            })
    }
}

/// A repair waits while all its checks are outside their service hours. An order of an operator
/// doesn't wait, and a sequence of steps is not left half done.
pub(super) fn in_service_hours(
    ledger: &Ledger,
    incident: &Incident,
    at: Timestamp,
) -> Result<(), Refusal> {
    if matches!(incident.trigger, Trigger::Operator { .. }) || !incident.may_clear() {
        return Ok(());
    }
    let closed = incident.trigger.checks(incident.peer).map(|(peer, name)| {
        let documents = ledger.documents_for(peer);
        Some((documents.reopens_at(documents.check(name)?, at)?, name))
    });
    // `None` sorts first, so one check within its hours is enough.
    match closed.min().flatten() {
        Some((until, check)) => Err(Refusal::ServiceHours { check: check.clone(), until }),
        None => Ok(()),
    }
}
