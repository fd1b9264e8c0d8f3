//! The leader's memory of the risks and the letter that are on their way.

use crate::types::{id::PeerId, risk::RiskId, time::Timestamp};
use std::{collections::BTreeMap, time::Duration};

pub(super) type Key = (PeerId, RiskId);

#[derive(Debug, Clone, Default)]
pub(super) struct RiskMessages {
    pub(super) due: Duration,
    pub(super) news_since: Option<Duration>,
    /// The risks that the log doesn't have yet, each with whether it is near, and with the problem of its message.
    pub(super) unlogged: BTreeMap<Key, (bool, String)>,
    pub(super) absent_since: BTreeMap<Key, Duration>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct LetterTimer {
    pub(super) due: Option<Duration>,
    /// The beginning of the week whose letter is on its way.
    pub(super) written_for: Option<Timestamp>,
}
