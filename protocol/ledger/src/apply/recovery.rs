//! Prepares a ledger to continue after its latest records may have been lost.
//!
//! Any step of an open incident may have run in the lost time, so people take over these incidents.
//! Limits and cooldowns have forgotten the lost repairs, and old alerts can open incidents again. So
//! the mesh is also frozen.

use crate::{
    Freeze, Ledger,
    apply::notification_routing::{self, notify_people},
    change_description,
    changes::ChangeKind,
    incident::{Fact, NotificationKind},
    outcome::Context,
};
use protocol_documents::signatures::Endorsed;
use protocol_records::{
    Position, Record,
    trust_document::{SignedTrust, TrustChain},
};
use protocol_types::{
    id::{IncidentId, PeerId},
    incident_state::IncidentState,
    time::Timestamp,
};

/// How many log entries and terms are left out, because the lost records may have used them. The same
/// goes for the numbers of incidents.
const SKIPPED: Position = Position { index: 1_000_000, term: 1_000 };

#[derive(Debug, Clone)]
pub struct Recovery {
    /// The newest trust document. It may start a new epoch.
    pub trust: TrustChain,
    /// The lists of endorsed revisions that hosts have. The trust document names the valid one.
    pub endorsed: Vec<Endorsed>,
    /// The highest index and term that any host is known to have reached.
    pub reached: Position,
    pub at: Timestamp,
    /// The host whose data is used.
    pub host: PeerId,
    /// What has happened, for people.
    pub reason: String,
}

impl Ledger {
    /// Turns this ledger into the first state of a new Raft group.
    pub fn recover(&mut self, recovery: Recovery) {
        let Recovery { trust, endorsed, reached, at, host, reason } = recovery;
        let after = |number: u64, gap: u64| (number + gap).next_multiple_of(gap);
        self.position = Position {
            index: after(reached.index.max(self.position.index), SKIPPED.index),
            term: after(reached.term.max(self.position.term), SKIPPED.term),
        };
        self.continue_numbers_after_position();
        let at = at.max(self.last_at);
        self.job_store.pass(self.last_at, at, self.position.term);
        self.last_at = at;
        let context = Context { position: self.position, at, by: host };
        for version in trust.after(0) {
            catch_up(self, &context, version, &reason);
        }
        if let Some(mesh) = &mut self.mesh
            && let Some(valid) = endorsed.iter().find(|one| one.hash() == mesh.operators().endorsed)
        {
            mesh.endorsed.clone_from(valid);
        }
        // They may be used up or rejected.
        self.tokens.clear();
        self.proposals.clear();
        let repairs = self.open_incidents().filter(|incident| {
            incident.plan.is_some()
                && (incident.state != IncidentState::HandedOver || self.has_skipped_start(incident))
        });
        for id in repairs.map(|incident| incident.id).collect::<Vec<_>>() {
            hand_over_unknown(self, &context, id, &reason);
        }
        self.frozen = Some(Freeze { since: at, reason });
    }
}

/// Takes over a version of the trust document, unless it is known already. The audit log needs
/// each one to verify later signatures.
fn catch_up(ledger: &mut Ledger, context: &Context, version: &SignedTrust, reason: &str) {
    let change = change_description::describe_change(
        ledger,
        context,
        &Record::TrustChanged { trust: version.clone() },
    );
    let (Some(mut change), Some(mesh)) = (change, &mut ledger.mesh) else { return };
    let (before, epoch) = (mesh.trust.newest().epoch.id, version.document.epoch.id);
    if mesh.trust.accept(version.clone()).is_err() {
        return;
    }
    if epoch != before {
        ledger.roster.await_return(context.at);
        (change.kind, change.subject) = (ChangeKind::Recover, epoch.to_string());
        reason.clone_into(&mut change.reason);
    }
    ledger.changes.add(context.position.index, change);
}

fn hand_over_unknown(ledger: &mut Ledger, context: &Context, id: IncidentId, reason: &str) {
    if ledger.incidents.all.get(&id).is_some_and(|incident| incident.in_flight().is_some()) {
        ledger.incidents.give_up_attempt(context, id, reason);
    }
    let notifiers = notification_routing::recipients(ledger, id);
    let Some(incident) = ledger.incidents.all.get_mut(&id) else { return };
    (incident.state, incident.held, incident.asked) = (IncidentState::HandedOver, None, None);
    let why = format!("{reason}, so further steps may have run already");
    incident.note(context.at, context.by, Fact::HandedOver(why));
    notify_people(incident, context, &notifiers, NotificationKind::Called);
    ledger.incidents.index_incident(id);
}
