//! A tap on a button of a message. It has no signature: a signed notifier names the people who may answer.

use protocol_types::{
    id::{IncidentId, Name},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChatAnswer {
    pub notifier: Name,
    /// The ID of a user in Telegram.
    pub user: Option<u64>,
    pub incident: IncidentId,
    pub choice: Choice,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Choice {
    /// With the digest of the change that an undo may take back.
    Approve(AskedStep, Option<String>),
    Deny(AskedStep),
    Acknowledge,
}

/// One question of an incident. If the same step is asked again, it has another end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AskedStep {
    pub step: u32,
    pub until: Timestamp,
}
