//! The trials of automatic updates, and the ends of holds. Only the leader writes them.

use protocol_types::{
    id::PeerId,
    numbered,
    shared_change::{EditId, Packages},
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
        1 => packages: Packages, since LastingGuards;
        2 => services: BTreeSet<String>, since LastingGuards;
        3 => has_passed: bool, since LastingGuards;
        4 => unloaded: Unloaded, since LastingGuards;
        5 => since: Timestamp, since LastingGuards;
        6 => until: Timestamp, since LastingGuards;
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
        1 => stage: HoldStage, since LastingGuards;
        2 => reminded_at: Timestamp, since LastingGuards;
    }
}

numbered! {
    /// `None` as a value ends that trial or hold.
    pub struct UpdateProgress {
        1 => trial: Option<((PeerId, EditId), Option<Trial>)>, since LastingGuards;
        /// With the number of the hold.
        2 => review: Option<(u64, Option<HoldReview>)>, since LastingGuards;
    }
}

numbered! {
    /// These versions have caused an incident, so similar hosts leave them out.
    pub struct BadPackages {
        1 => incident: u64, since SharedChanges;
        /// Empty if they have cut off the whole host.
        2 => service: String, since SharedChanges;
        3 => packages: Packages, since SharedChanges;
    }
}
