//! The alarms of an agent, and their notifications.

use crate::{
    agent::leader::notification_queue::Sending,
    types::{id::Name, word_enum},
};
use std::collections::BTreeMap;

word_enum! {
    pub enum Alarm {
        /// Another host works in another epoch. No step starts meanwhile.
        TwoEpochs = "two-epochs",
        /// The only voter has lost records. It ends when an operator unfreezes the mesh.
        DataLost = "data-lost",
        BackupFails = "backup-fails",
        /// The audit log of this voter contradicts the ledger or another voter.
        AuditConflict = "audit-conflict",
        /// Another agent has tried to start with the key of this host.
        Cloned = "cloned",
        /// The leader makes no progress in an event stream.
        StreamStuck = "stream-stuck",
        LedgerLarge = "ledger-large",
        /// Most repairs are off until all hosts are upgraded.
        OldHosts = "old-hosts",
    }
}

impl Alarm {
    /// Whether the problem is one of the mesh, which changing hosts report.
    pub(super) const fn is_of_the_mesh(self) -> bool {
        matches!(self, Self::TwoEpochs | Self::StreamStuck | Self::LedgerLarge | Self::OldHosts)
    }
}

/// The notifications about active alarms, and about ended ones until they are delivered.
pub(crate) type AlarmNotices = BTreeMap<(Alarm, Name), AlarmNotice>;

#[derive(Debug, Clone, Default)]
pub struct AlarmNotice {
    /// Chosen when it is first sent.
    pub(super) number: Option<u32>,
    pub(super) sending: Sending,
    /// The message of the alarm, if this is about its end.
    pub(super) ended: Option<String>,
}
