//! The questions of [`WholeLedger`], without the check for a slice.

use crate::{
    Ledger, MaintenanceWindow, Token, agentless_hosts::AgentlessHosts,
    alert_silences::StoredSilence, incident::Incident, jobs::JobStore, proposals::OpenProposal,
    storm_brake::Brake, stream_offsets::Streams, whole::WholeLedger,
};
use protocol_records::token::TokenId;
use protocol_types::{
    id::{Labels, Name, PeerId},
    refusal::Refusal,
    time::Timestamp,
};
use std::collections::BTreeMap;

/// A [slice](Self::is_slice) lacks this state, and answers as if there were none.
impl Ledger {
    pub const fn brake(&self) -> Option<&Brake> {
        WholeLedger(self).brake()
    }

    /// When the brake is released, unless another peer falls silent.
    pub fn calm_at(&self) -> Option<Timestamp> {
        WholeLedger(self).calm_at()
    }

    /// Refuses to act on a silent peer, or to notify people about one, while the brake is engaged.
    pub fn unbraked(&self, incident: &Incident) -> Result<(), Refusal> {
        WholeLedger(self).unbraked(incident)
    }

    /// The maintenance windows that operators started, including expired ones.
    pub const fn windows(&self) -> &BTreeMap<Name, MaintenanceWindow> {
        WholeLedger(self).windows()
    }

    /// The tokens that allow peers to join.
    pub const fn tokens(&self) -> &BTreeMap<TokenId, Token> {
        WholeLedger(self).tokens()
    }

    /// By ID, including pending and recently expired ones.
    pub const fn silences(&self) -> &BTreeMap<Name, StoredSilence> {
        WholeLedger(self).silences()
    }

    pub fn proposals(&self) -> impl Iterator<Item = &OpenProposal> {
        WholeLedger(self).proposals()
    }

    pub const fn job_store(&self) -> &JobStore {
        WholeLedger(self).job_store()
    }

    /// How far each stream has been read.
    pub const fn streams(&self) -> &Streams {
        WholeLedger(self).streams()
    }

    pub const fn agentless_hosts(&self) -> &AgentlessHosts {
        WholeLedger(self).agentless_hosts()
    }

    /// Whether the order with this nonce was carried out. Nonces are kept until the order has
    /// expired.
    pub fn has_carried_out(&self, nonce: u64) -> bool {
        WholeLedger(self).has_carried_out(nonce)
    }
}

/// The active maintenance for a peer with these labels, if there is one. A slice knows only the
/// windows in documents.
pub fn maintenance(ledger: &Ledger, host: (PeerId, &Labels), at: Timestamp) -> Option<Refusal> {
    WholeLedger(ledger).maintenance(host, at)
}

/// Checks whether all rules allow the next step of this incident at `at`. A slice lacks the state of
/// most rules.
pub fn permit(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    WholeLedger(ledger).permit(incident, at)
}
