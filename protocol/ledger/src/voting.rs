//! Which hosts may vote in the Raft group, according to operators. The leader chooses some of them.

use crate::{Ledger, incident::Subject};
use protocol_records::{Record, Trigger, trust_document::TrustDocument};
use protocol_types::feature::Feature;
use protocol_types::{id::PeerId, time::Timestamp};

/// The mesh survives the loss of fewer voters than it once did.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LostVotes {
    pub survives: u32,
    pub survived: u32,
    /// How many more hosts have to vote.
    pub missing: u32,
    pub since: Timestamp,
}

const fn survivable(voters: u32) -> u32 {
    voters.saturating_sub(1) / 2
}

/// The number of hosts that may vote, if this record can change it.
pub(crate) fn votes_before(ledger: &Ledger, record: &Record) -> Option<u32> {
    let can_change = matches!(
        record,
        Record::TrustChanged { .. }
            | Record::OperatorsChanged { .. }
            | Record::Ordered { .. }
            | Record::PeerJoined { .. }
            | Record::PeerLeft { .. }
            | Record::PeerReplaced { .. }
    );
    (can_change && ledger.has(Feature::Protection)).then(|| ledger.votes())
}

pub(crate) fn remember_lost_votes(ledger: &mut Ledger, before: u32, at: Timestamp) {
    let (now, lost) = (ledger.votes(), ledger.lost_votes);
    let (most, since) = lost.unwrap_or((before, at));
    let since = if survivable(now) < survivable(before) { at } else { since };
    ledger.lost_votes = (survivable(now) < survivable(most)).then_some((most, since));
}

impl Ledger {
    /// Whether operators let this member vote.
    pub fn may_vote(&self, peer: PeerId) -> bool {
        self.mesh.as_ref().is_some_and(|mesh| mesh.trust.may_vote(peer))
            && self.roster.member(peer).is_some()
    }

    fn votes(&self) -> u32 {
        let voters = self.mesh.iter().flat_map(|mesh| mesh.trust.voters().into_keys());
        u32::try_from(voters.filter(|peer| self.roster.member(*peer).is_some()).count())
            .unwrap_or(u32::MAX)
    }

    /// `None` also if `voters_max` shows that operators want no more voters.
    pub fn lost_votes(&self) -> Option<LostVotes> {
        let (most, since) = self.lost_votes?;
        let (votes, survived) = (self.votes(), survivable(most.min(self.settings().voters_max)));
        let (survives, missing) = (survivable(votes), (2 * survived + 1).saturating_sub(votes));
        (survives < survived).then_some(LostVotes { survives, survived, missing, since })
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
