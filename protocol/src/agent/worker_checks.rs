//! What a worker verifies itself, although the ledger has checked it already.
//!
//! A compromised leader can send the same forged snapshot to all hosts, and the voters then confirm
//! anything in it. It still can't forge a signature, or the configuration of the worker.

use super::context::AgentContext;
use crate::{
    document::{Document, Mode, host_index::Index},
    formats::orders,
    ledger::{
        documents::DocumentStore,
        incident::{Attempt, Incident},
    },
    record::operator_command::{Action, SignedOrder},
    types::{document_key::DocumentKind, operators::Scope, outcome::Part, refusal::Refusal},
};
use std::collections::BTreeMap;

impl AgentContext {
    /// Checks that a runbook for this host matches the labels in its own files and signed documents.
    pub(super) fn check_own_labels(&self, incident: &Incident) -> Result<(), Refusal> {
        let Some(plan) = incident.plan.as_ref().filter(|_| incident.peer == self.info.id) else {
            return Ok(());
        };
        let current = self
            .authorised
            .get(&self.ledger.documents().revision())
            .into_iter()
            .flat_map(|signed| signed.0.values());
        let own = current.filter(|one| {
            one.key().kind == DocumentKind::Mesh
                || matches!(one, Document::Host(host) if host.name == self.info.name)
        });
        let signed = DocumentStore::of(own.map(|one| (one.key(), one.clone())).collect());
        if signed.host(&self.info.name).is_none() && self.may_lack_own_document() {
            let why = "the voter has not proven that this host has no [[host]] document".to_owned();
            return Err(Refusal::Misassigned { why });
        }
        if plan
            .selector
            .fits(&self.ledger.with_name_label(signed.labels_of(&self.info), &self.info))
        {
            return Ok(());
        }
        Err(Refusal::Misassigned {
            why: "the runbook is not for the labels of this host".to_owned(),
        })
    }

    /// Without a proof that this host has no document, a voter could withhold the signed labels.
    fn may_lack_own_document(&self) -> bool {
        let newest = self.ledger.documents().revisions().last();
        let index = newest.and_then(|newest| Index::in_bundle(&newest.bundle.bundle));
        index.zip(self.ledger.outline()).is_some_and(|(index, outline)| {
            outline.host_gap().is_none_or(|gap| !gap.has(&self.info.name, &index))
        })
    }

    /// Whether an approval for several hosts may be meant for this step. The undo then compares its own change.
    pub(super) fn is_shared_approval(
        &self,
        incident: &Incident,
        step: u32,
        signed: &SignedOrder,
    ) -> bool {
        let is_by_browser = self.browsers.values().any(|key| *key == signed.signature.key);
        orders::shared_edit(&signed.order.action).is_some()
            && incident.peer == self.info.id
            && incident.step(step).is_some_and(|it| it.is_undo())
            && incident.opened_at <= signed.order.expires
            && (is_by_browser
                || self.is_chat_approval(signed, incident.step(step))
                || signed.valid_signatures(&self.trust, &Scope(self.labels()))
                    >= self.trust.thresholds.actions)
    }

    /// Checks the signatures of the approval, if the step needs one.
    pub(super) fn check_approval(
        &self,
        incident: &Incident,
        attempt: &Attempt,
    ) -> Result<(), Refusal> {
        let plan = incident.plan.as_ref().ok_or(Refusal::NoRunbook)?;
        let rule = incident.step(attempt.step).and_then(|step| step.approve.as_ref());
        if attempt.part != Part::Act || (rule.is_none() && plan.mode != Mode::Ask) {
            return Ok(());
        }
        if self.has_personal_approval(incident, attempt)
            || !self.signed_approvals(incident, attempt.step).is_empty()
        {
            return Ok(());
        }
        Err(Refusal::Misassigned { why: "no approver has signed this step".to_owned() })
    }

    pub(super) fn has_personal_approval(&self, incident: &Incident, attempt: &Attempt) -> bool {
        let Some(plan) = &incident.plan else { return false };
        let rule = incident.step(attempt.step).and_then(|step| step.approve.as_ref());
        let affected = if incident.peer == self.info.id {
            self.info.name.to_string()
        } else {
            self.ledger.roster().name(incident.peer)
        };
        let is_for_this = |signed: &SignedOrder| {
            if let Some(it) = orders::approval(&signed.order.action) {
                (it.incident, &it.runbook, &it.host) == (incident.id, &plan.name, &affected)
                    && (rule.is_none() || it.step == attempt.step)
            } else {
                signed.order.action == Action::Approve { incident: incident.id }
            }
        };
        let none = BTreeMap::new();
        let browsers =
            if rule.is_some_and(|rule| rule.command_line) { &none } else { &self.browsers };
        incident
            .approved
            .values()
            .filter(|one| is_for_this(one) || self.is_shared_approval(incident, attempt.step, one))
            .any(|one| {
                one.has_approvers(&self.trust, browsers)
                    || self.is_chat_approval(one, incident.step(attempt.step))
            })
    }
}
