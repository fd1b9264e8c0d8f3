//! Which hosts defend themselves against bad changes, and when people have told them not to.

use crate::{Ledger, repair_rules::active_maintenance};
use protocol_documents::{Check, spec::guard::Guard};
use protocol_types::{id::PeerId, time::Timestamp};

impl Ledger {
    /// The check that gives a host this guard.
    pub fn guard_of(&self, peer: PeerId, guard: Guard) -> Option<&Check> {
        let labels = &self.roster.member(peer)?.labels;
        let mut checks = self.documents_for(peer).checks();
        checks.find(|it| it.probe.guard() == Some(guard) && it.selector.fits(labels))
    }

    pub fn is_under_maintenance(&self, peer: PeerId, at: Timestamp) -> bool {
        let member = self.roster.member(peer);
        member.is_some_and(|it| active_maintenance(self, (peer, &it.labels), at).is_some())
    }
}
