//! What only Hearten's own crates share. It can change in any release.

pub use crate::announcements::{SAID_RISKS_MAX, notifiers_for, said_risks, week_began_at};
pub use crate::apply::claims::assignable_with;
pub use crate::apply::failed_starts::wait_after_failed_starts;
pub use crate::documents::specs::Draft;
pub use crate::first_restart::{has_restarted_unasked, restarted_in_vain};
pub use crate::ignored::{IGNORED_LABEL, ignored_in};
pub use crate::overtaken::{has_later_call, later_failures};
pub use crate::package_holds::{
    HOLD_LASTS, PackageHold,
    rules::{extension_selector, review_of},
};
pub use crate::repair_results::rules::recurrence_of;
pub use crate::shared_undos::rules::SharedUndo;
pub use crate::standing_approvals::rules::{
    STANDING_APPROVER, Suspension, covering_approval, standing_approvals_of, usage_of,
    used_approval,
};
pub use crate::whole::WholeLedger;

pub mod gossip_core {
    pub use crate::gossip_core::{SMALL_MESH_MAX, of};
}

use crate::{
    Ledger,
    apply::{incident_lifecycle::draft_beside_others, notification_routing::recipients_of},
    incident::Incident,
    outcome::Context,
};
use protocol_records::{Trigger, internal::Trials};
use protocol_types::{format::Format, id::PeerId, time::Timestamp};

/// Whether the mesh has had an older format than this one, as far as the ledger knows.
pub fn is_older_than(ledger: &Ledger, format: Format) -> bool {
    ledger.new.upgraded_from.unwrap_or(ledger.format) < format
}

pub const fn trials(ledger: &Ledger) -> &Trials {
    &ledger.new.trials
}

/// When the latest manual pause of a host began.
pub fn paused_at(ledger: &Ledger, peer: PeerId) -> Option<Timestamp> {
    ledger.new.paused_at.get(&peer).copied()
}

/// Whether an incident reaches all people whom a further trigger on its host would reach, with the same urgency.
pub fn reaches_people_of(ledger: &Ledger, incident: &Incident, trigger: &Trigger) -> bool {
    let context =
        Context { position: ledger.position(), at: ledger.last_at(), by: incident.opened_by };
    draft_beside_others(ledger, &context, incident.peer, trigger).is_ok_and(|other| {
        (other.severity, &other.owner) == (incident.severity, &incident.owner)
            && recipients_of(ledger, &other).is_subset(&recipients_of(ledger, incident))
    })
}
