//! What a message says about a failure that returns: how it ended last time, and how to end the questions.
//!
//! Each sentence begins with a space.

use crate::{
    agent::{context::AgentContext, standing_approvals::repair_claim},
    ledger::{
        incident::Incident,
        repair_results::{RECURRING_AT, rules::recurrence_of},
        standing_approvals::rules::{standing_approvals_of, usage_of, used_approval},
    },
    text::counted,
    types::{
        healing::{Cure, EarlierOutages, RepairKind},
        recurrence::Recurrence,
        time::{Timestamp, format_span},
    },
};
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);

impl AgentContext {
    pub(super) fn earlier_outages_of(&self, incident: &Incident) -> String {
        let Some(EarlierOutages { count, cure }) = self.details_of(incident).earlier else {
            return String::new();
        };
        let times = counted(usize::try_from(count).unwrap_or(usize::MAX).saturating_add(1), "time");
        let end = cure.map(|cure| match cure {
            Cure::Restart(service) => {
                format!(", and last time it ended with a restart of {service}")
            }
            Cure::Reload(service) => format!(", and last time it ended with a reload of {service}"),
            Cure::Undo => ", and last time it ended with an undo".to_owned(),
        });
        let days = EarlierOutages::KEPT_DAYS;
        format!(" It has failed {times} in {days} days{}.", end.unwrap_or_default())
    }

    /// For a question: why a standing approval has not spared it, or that one could.
    pub(super) fn approval_advice(&self, incident: &Incident, at: Timestamp) -> String {
        let Some(claim) = repair_claim(self, incident) else { return String::new() };
        let mut all = standing_approvals_of(&self.ledger, incident.peer).iter();
        if let Some(approval) = all.find(|it| it.covers(&claim)) {
            return match (
                usage_of(&self.ledger, incident.peer, approval, at).1,
                approval.if_unanswered,
            ) {
                (Some(suspension), _) => format!(" Its standing approval {suspension}."),
                (None, Some(wait)) => {
                    format!(" Without an answer, it runs after {}.", format_span(wait))
                }
                (None, None) => String::new(),
            };
        }
        let has_cured = match self.details_of(incident).earlier.and_then(|it| it.cure) {
            Some(Cure::Undo) => claim.repair == RepairKind::Undo,
            Some(Cure::Restart(service) | Cure::Reload(service)) => {
                claim.repair == RepairKind::Restart && service == claim.service
            }
            None => false,
        };
        if has_cured { " Add `--always` to approve it for good.".to_owned() } else { String::new() }
    }

    /// For the end of an incident.
    pub(super) fn approval_use_of(&self, incident: &Incident, at: Timestamp) -> String {
        let Some(approval) = used_approval(&self.ledger, incident) else { return String::new() };
        let (spent, suspension) = usage_of(&self.ledger, incident.peer, approval, at);
        let end = suspension.map(|it| format!(" It {it}.")).unwrap_or_default();
        let (times, within) = (approval.times, format_span(approval.within));
        format!(" A standing approval allowed that: use {spent} of {times} in {within}.{end}")
    }

    /// Such as `3 repairs, every day at about 03:00 UTC`.
    pub(super) fn recurring_repairs_of(&self, incident: &Incident) -> String {
        let slow = recurrence_of(&self.ledger, incident).filter(|it| it.longest_gap() >= HOUR);
        let pattern =
            slow.map_or("each within an hour of the last".to_owned(), Recurrence::pattern);
        format!("{RECURRING_AT} repairs, {pattern}")
    }
}
