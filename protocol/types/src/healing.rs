//! What hosts and the leader tell each other about repairs that need no one. Add variants only at the end.

use super::shared_change::EditId;
use crate::word_enum;
use serde::{Deserialize, Serialize};

/// Why a service is down that has neither crashed nor been stopped by a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeftDown {
    /// A package manager has stopped it, and has ended.
    Update,
    /// It has run before the boot and is enabled, but has not come up.
    Boot,
    /// It has run before the boot, but nothing starts it.
    NotEnabled,
    /// It has exited with 0, and no one has asked its manager for that.
    Exit,
}

impl LeftDown {
    /// Whether no one can have wanted it.
    pub const fn allows_start(self) -> bool {
        matches!(self, Self::Update | Self::Boot)
    }
}

/// The last thing that was done before an outage ended, by a step or by a person.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cure {
    Restart(String),
    Reload(String),
    Undo,
}

/// The earlier outages of a check that fails now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierOutages {
    pub count: u32,
    /// That of the latest one.
    pub cure: Option<Cure>,
}

impl EarlierOutages {
    pub const KEPT_DAYS: u32 = 30;
}

word_enum! {
    /// The repairs that an operator can approve for good.
    pub enum RepairKind {
        /// It also starts a service that no one has stopped.
        Restart = "restart",
        Undo = "undo",
        /// Of logs and unused images.
        Cleanup = "cleanup",
        /// The restart of a service that is about to take all memory.
        Leak = "leak",
    }
}

impl RepairKind {
    /// Whether one standing approval can cover it for all disks or services.
    pub const fn is_for_shortage(self) -> bool {
        matches!(self, Self::Cleanup | Self::Leak)
    }

    /// The kind of the step that carries it out.
    pub const fn of_step(self) -> Self {
        if matches!(self, Self::Leak) { Self::Restart } else { self }
    }
}

/// What a host offers against a shortage. Its diagnosis has the details.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Relief {
    /// A standing approval only covers a routine one.
    Cleanup {
        is_routine: bool,
    },
    Leak,
    Block,
}

/// What a step would do, in the terms of a standing approval. The worker compares that with its own findings again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepairClaim {
    pub service: String,
    pub repair: RepairKind,
    /// For an undo: its difference, and whether the service can't start with it.
    pub edit: Option<EditId>,
    pub prevents_start: bool,
}
