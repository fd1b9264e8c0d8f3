//! Questions that a [slice](crate::slice) can't answer.
//!
//! - A slice has all of these: the format, the trust document, the current documents but for `[[host]]`, the freeze,
//!   the approved upgrade, the clock correction, and the remote operators.
//! - It has some hosts, incidents, alerts, pauses, renames and revisions: those that its host needs.
//! - It lacks the storm brake, ordered maintenance, silences, tokens, proposals, spent orders, jobs,
//!   stream offsets and claims of surgeons. "None" would be a wrong answer, so ask a [`WholeLedger`].
//!   Only that can permit a step.
//! - It has no budgets. That is true for its own host, because a host with a budget gets the whole ledger.
//! - It also lacks the audit chain, replacements, past repairs, and the times of the last unfreeze and
//!   of the change to format 6. So explanations and statistics hold only if [`Ledger::whole`] is `Some`.

use crate::{
    Ledger, MaintenanceWindow, Token, agentless_hosts::AgentlessHosts,
    alert_silences::StoredSilence, incident::Incident, jobs::JobStore, proposals::OpenProposal,
    repair_rules, storm_brake::Brake, stream_offsets::Streams,
};
use protocol_records::token::TokenId;
use protocol_types::{id::Name, refusal::Refusal, time::Timestamp};
use std::collections::BTreeMap;

/// A ledger that is not a slice.
#[derive(Debug, Clone, Copy)]
pub struct WholeLedger<'a>(pub(crate) &'a Ledger);

impl Ledger {
    /// `None` for a slice. The caller then asks a voter, or says that it doesn't know.
    pub const fn whole(&self) -> Option<WholeLedger<'_>> {
        if self.is_slice() { None } else { Some(WholeLedger(self)) }
    }
}

impl<'a> WholeLedger<'a> {
    pub const fn brake(self) -> Option<&'a Brake> {
        self.0.brake.as_ref()
    }

    /// When the brake is released, unless another peer falls silent.
    pub fn calm_at(self) -> Option<Timestamp> {
        self.0.brake.map(|brake| brake.latest.plus(self.0.storm_calm()))
    }

    /// Refuses to act on a silent peer, or to notify people about one, while the brake is engaged.
    pub fn unbraked(self, incident: &Incident) -> Result<(), Refusal> {
        self.0.check_brake(incident)
    }

    /// The maintenance windows that operators started, including expired ones.
    pub const fn windows(self) -> &'a BTreeMap<Name, MaintenanceWindow> {
        &self.0.windows
    }

    /// The tokens that allow peers to join.
    pub const fn tokens(self) -> &'a BTreeMap<TokenId, Token> {
        &self.0.tokens
    }

    /// By ID, including pending and recently expired ones.
    pub const fn silences(self) -> &'a BTreeMap<Name, StoredSilence> {
        &self.0.silences
    }

    pub fn proposals(self) -> impl Iterator<Item = &'a OpenProposal> {
        self.0.proposals.values()
    }

    pub const fn job_store(self) -> &'a JobStore {
        &self.0.job_store
    }

    /// How far each stream has been read.
    pub const fn streams(self) -> &'a Streams {
        &self.0.streams
    }

    /// The attempts that surgeons have claimed, or that wait for one.
    pub const fn agentless_hosts(self) -> &'a AgentlessHosts {
        &self.0.agentless_hosts
    }

    /// Checks whether all rules allow the next step of this incident at `at`.
    pub fn permit(self, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
        repair_rules::check_all(self.0, incident, at)
    }

    /// Whether the order with this nonce was carried out. Nonces are kept until the order has
    /// expired.
    pub fn has_carried_out(self, nonce: u64) -> bool {
        self.0.spent_orders.contains_key(&nonce)
    }
}
