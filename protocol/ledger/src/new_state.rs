//! The part of the ledger that formats 4 to 6 lack. A field must keep its default until the mesh has
//! its format.

use protocol_records::internal::{HoldReview, Trials};
use protocol_types::{
    format::Format,
    id::{Name, PeerId},
    internal::{recurrence::Recurrence, risk::RiskId, since},
    numbered,
    time::Timestamp,
};
use std::collections::BTreeMap;

numbered! {
    pub(crate) struct NewState {
        1 => shared: SharedState, since since::ENVELOPES;
        /// The number of the latest start without a quorum that each host has logged.
        2 => local_starts: BTreeMap<PeerId, (u64, u64)>, since since::LOCAL_STARTS;
        /// While fewer hosts may vote than before: how many did, and when the latest vote was lost.
        3 => lost_votes: Option<(u32, Timestamp)>, since since::PROTECTION;
        4 => cut_off: Option<crate::storm_brake::CutOff>, since since::PROTECTION;
        5 => undo_questions: crate::shared_undos::Questions, since since::SHARED_CHANGES;
        6 => trials: Trials, since since::LASTING_GUARDS;
        /// The last format before 9. A mesh that was founded later has none.
        7 => upgraded_from: Option<Format>, since since::STABLE_SELECTION;
        8 => hidden_names: crate::name_labels::HiddenNames, since since::STABLE_SELECTION;
        /// When the latest manual pause of each host began.
        9 => paused_at: BTreeMap<PeerId, Timestamp>, since since::TRUE_MESSAGES;
        /// Oldest first.
        10 => approval_uses: BTreeMap<PeerId, Vec<crate::standing_approvals::Use>>, since since::HEALING;
        /// The repairs that have helped, by their series and host.
        11 => recurrences: BTreeMap<(Name, PeerId), Recurrence>, since since::HEALING;
        /// Each with whether it was near.
        12 => said_risks: BTreeMap<(PeerId, RiskId), bool>, since since::RISKS;
        /// When the week of the next letter began.
        13 => week_began_at: Option<Timestamp>, since since::RISKS;
    }
}

numbered! {
    /// The state that each slice contains too. Each change of it is sent to all hosts.
    pub(crate) struct SharedState {
        /// Oldest first, with those that have ended lately.
        1 => holds: Vec<crate::package_holds::PackageHold>, since since::SHARED_CHANGES;
        /// The holds that don't end by themselves, by their numbers.
        2 => reviews: BTreeMap<u64, HoldReview>, since since::LASTING_GUARDS;
    }
}
