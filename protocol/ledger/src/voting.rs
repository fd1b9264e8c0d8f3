//! Which hosts may vote in the Raft group, according to operators. The leader chooses some of them.

use crate::{Ledger, incident::Subject};
use protocol_records::{Trigger, trust_document::TrustDocument};
use protocol_types::id::PeerId;

impl Ledger {
    /// Whether operators let this member vote.
    pub fn may_vote(&self, peer: PeerId) -> bool {
        self.mesh.as_ref().is_some_and(|mesh| mesh.trust.may_vote(peer))
            && self.roster.member(peer).is_some()
    }

    /// Whether a host has lost its Raft store repeatedly, and no operator has checked its disk yet.
    pub fn has_bad_store(&self, peer: PeerId) -> bool {
        self.incidents.latest_about(peer, Subject::Vote).is_some_and(|incident| {
            !incident.state.is_over()
                && matches!(incident.trigger, Trigger::VoterLost { store_failed: true, .. })
        })
    }

    /// The next version of the trust document, with the hosts that may vote now. An operator can
    /// change it, and has to sign it.
    pub fn next_trust(&self) -> Option<TrustDocument> {
        let mut next = self.mesh.as_ref()?.trust.next();
        next.voters.retain(|peer, _| self.roster.member(*peer).is_some());
        Some(next)
    }
}
