//! Deletes hosts that have left, so that a fleet whose machines come and go doesn't fill the roster.

use crate::Ledger;
use protocol_types::feature::Feature;
use protocol_types::{id::PeerId, member::MemberStatus, time::Timestamp};
use std::{collections::BTreeSet, time::Duration};

const DAY: Duration = Duration::from_secs(24 * 3_600);

/// Within this time, a returning host learns the date of its removal.
const KEPT_FOR: Duration = Duration::from_secs(30 * 24 * 3_600);

/// Runs with the first entry of a day, because it reads the whole history. `before` is the time of the entry before it.
pub(crate) fn delete_old_ones(ledger: &mut Ledger, before: Timestamp) {
    let day = |at: Timestamp| u128::from(at.millis()) / DAY.as_millis();
    if !ledger.has(Feature::LargeMeshes) || day(before) == day(ledger.last_at) {
        return;
    }
    let old = ledger.roster.0.iter().filter(|(_, member)| {
        member.status() == MemberStatus::Left && member.since.plus(KEPT_FOR) <= ledger.last_at
    });
    let mut old: BTreeSet<PeerId> = old.map(|(peer, _)| peer).collect();
    if old.is_empty() {
        return;
    }
    // The history keeps their names. The trust document names a voter until an admin signs another one.
    let in_incidents = ledger
        .incidents
        .all
        .values()
        .flat_map(|one| one.attempts.iter().map(|attempt| attempt.worker).chain([one.peer]));
    for named in in_incidents.chain(ledger.documents.revisions.iter().map(|one| one.by)) {
        old.remove(&named);
    }
    old.retain(|peer| !ledger.mesh.as_ref().is_some_and(|mesh| mesh.trust.may_vote(*peer)));
    for peer in old {
        ledger.roster.0.remove(peer);
        ledger.pauses.remove(&peer);
        ledger.renames.remove(&peer);
        ledger.local_starts.remove(&peer);
    }
}
