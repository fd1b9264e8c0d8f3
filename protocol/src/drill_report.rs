//! The result of `hearten drill`, for the terminal and for the page.

use crate::types::time::Timestamp;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillReport {
    pub at: Timestamp,
    /// The revision of the mesh's documents. `None` for files.
    pub revision: Option<u64>,
    pub hosts: usize,
    /// How many faults were tried. It is the sum of the next three.
    pub faults: usize,
    pub repaired: usize,
    pub notified: usize,
    pub surprising: usize,
    /// Faults with the same remedy are one surprise.
    pub surprises: Vec<Surprise>,
    /// What was not tried, as sentences.
    pub skipped: Vec<String>,
    #[serde(default)]
    pub warnings: Vec<Warning>,
}

/// A mistake in the documents with which a fault can still seem to end well.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Warning {
    pub kind: WarningKind,
    pub effect: String,
    pub remedy: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WarningKind {
    Harm,
    NeverActs,
    /// A check or a maintenance hides a problem for too long.
    Blind,
    /// This may be meant.
    Shadow,
}

impl Warning {
    pub fn new(kind: WarningKind, effect: String, remedy: &str) -> Self {
        Self { kind, effect, remedy: remedy.to_owned() }
    }

    pub fn is_mistake(&self) -> bool {
        self.kind != WarningKind::Shadow
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SurpriseKind {
    LostQuorum,
    /// A problem reaches no one in time.
    Unreported,
    /// A repair is held back for good.
    HeldBack,
    Fight,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Surprise {
    pub kind: SurpriseKind,
    /// The smallest fault that causes it.
    pub fault: String,
    pub effect: String,
    pub remedy: String,
    /// How many of the faults have it.
    pub faults: usize,
    /// Other checks that have it too.
    pub other_checks: Vec<String>,
    /// A `[[test]]` that fails until it is fixed.
    pub test: String,
}

impl DrillReport {
    pub fn summary(&self) -> String {
        let Self { repaired, notified, surprising, .. } = self;
        let (faults, surprises) = (
            crate::text::counted(self.faults, "fault"),
            crate::text::counted(self.surprises.len(), "surprise"),
        );
        let surprises = if *surprising > self.surprises.len() {
            format!("{surprising} lead to {surprises}")
        } else {
            surprises
        };
        format!("{faults}: {repaired} repaired, {notified} notify a person, {surprises}")
    }
}
