//! The trials of automatic updates, and the ends of holds. Only the leader writes them.

use protocol_types::{
    id::PeerId,
    numbered,
    shared_change::{EditId, Packages},
    since,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub const TRIALS_MAX: usize = 64;

/// By the host, and the digest of the versions.
pub type Trials = BTreeMap<(PeerId, EditId), Trial>;

/// A package, and a service that still runs its earlier version.
pub type Unloaded = BTreeSet<(String, String)>;

numbered! {
    pub struct Trial {
        1 => packages: Packages, since since::LASTING_GUARDS;
        2 => services: BTreeSet<String>, since since::LASTING_GUARDS;
        3 => has_passed: bool, since since::LASTING_GUARDS;
        4 => unloaded: Unloaded, since since::LASTING_GUARDS;
        5 => since: Timestamp, since since::LASTING_GUARDS;
        6 => until: Timestamp, since since::LASTING_GUARDS;
    }
}

/// Stored: add variants only at the end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldStage {
    /// All similar hosts leave the versions out.
    #[default]
    Held,
    /// The host that has failed may install them.
    Retry,
    /// It has failed again, or is still down.
    Failed,
}

numbered! {
    pub struct HoldReview {
        1 => stage: HoldStage, since since::LASTING_GUARDS;
        2 => reminded_at: Timestamp, since since::LASTING_GUARDS;
    }
}

numbered! {
    /// `None` as a value ends that trial or hold.
    pub struct UpdateProgress {
        1 => trial: Option<((PeerId, EditId), Option<Trial>)>, since since::LASTING_GUARDS;
        /// With the number of the hold.
        2 => review: Option<(u64, Option<HoldReview>)>, since since::LASTING_GUARDS;
    }
}

numbered! {
    /// These versions have caused an incident, so similar hosts leave them out.
    pub struct BadPackages {
        1 => incident: u64, since since::SHARED_CHANGES;
        /// Empty if they have cut off the whole host.
        2 => service: String, since since::SHARED_CHANGES;
        3 => packages: Packages, since since::SHARED_CHANGES;
    }
}
