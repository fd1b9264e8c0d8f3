//! The repairs that operators have approved for good.

use protocol::{
    agent::{Agent, standing_approvals::repair_claim},
    ledger::{
        incident::Incident,
        standing_approvals::rules::{standing_approvals_of, usage_of},
    },
    types::{
        healing::RepairClaim,
        time::{Timestamp, format_span},
    },
};
use serde::{Deserialize, Serialize};

/// What a standing approval is for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalSubject {
    pub service: String,
    /// `restart`, `undo`, `cleanup` or `leak`.
    pub repair: String,
    /// The only difference that an undo may take back.
    pub change: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandingApprovalRow {
    pub host: String,
    #[serde(flatten)]
    pub subject: ApprovalSubject,
    pub used: u32,
    pub times: u32,
    pub within: String,
    pub if_unanswered: Option<String>,
    /// Why it doesn't apply now.
    pub suspension: Option<String>,
}

impl ApprovalSubject {
    /// `None` unless a standing approval could cover the next step.
    pub(super) fn of(agent: &Agent, incident: &Incident) -> Option<Self> {
        let RepairClaim { service, repair, edit, .. } = repair_claim(agent.context(), incident)?;
        Some(Self {
            service,
            repair: repair.as_str().to_owned(),
            change: edit.map(|it| it.to_string()),
        })
    }
}

impl StandingApprovalRow {
    pub(super) fn all(agent: &Agent, at: Timestamp) -> Vec<Self> {
        let ledger = agent.ledger();
        let rows = ledger.roster().members().flat_map(|(peer, member)| {
            standing_approvals_of(ledger, peer).map(move |one| {
                let (used, suspension) = usage_of(ledger, peer, one, at);
                Self {
                    host: member.info().name.to_string(),
                    subject: ApprovalSubject {
                        service: one.service.clone(),
                        repair: one.repair.as_str().to_owned(),
                        change: one.change.map(|it| it.to_string()),
                    },
                    used,
                    times: one.times,
                    within: format_span(one.within),
                    if_unanswered: one.if_unanswered.map(format_span),
                    suspension: suspension.map(|it| it.to_string()),
                }
            })
        });
        rows.collect()
    }
}
