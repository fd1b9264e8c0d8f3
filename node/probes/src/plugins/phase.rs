//! The phases of a plugin.

/// Limit for each output stream of a plugin.
pub(crate) const PRINTED_MAX_BYTES: usize = 1 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Finds problems. This is the normal run of the check.
    Scan,
    /// Collects evidence when an incident is opened.
    Analyse,
    Heal,
}

impl Phase {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Scan => "scan",
            Self::Analyse => "analyse",
            Self::Heal => "heal",
        }
    }
}
