//! Which hosts defend themselves against bad changes.

use crate::Ledger;
use protocol_documents::{Check, spec::guard::Guard};
use protocol_types::id::PeerId;

impl Ledger {
    /// The check that gives a host this guard.
    pub fn guard_of(&self, peer: PeerId, guard: Guard) -> Option<&Check> {
        let labels = &self.roster.member(peer)?.labels;
        let mut checks = self.documents_for(peer).checks();
        checks.find(|it| it.probe.guard() == Some(guard) && it.selector.fits(labels))
    }
}
