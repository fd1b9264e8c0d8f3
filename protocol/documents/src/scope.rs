//! Which documents an author with a scope may change: those that can't affect any other host.

use crate::{Action, By, Condition, Document, On, Selector, Step};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    operators::Scope,
};
use std::collections::BTreeMap;

impl Selector {
    /// The smallest scope that certainly contains all matching hosts.
    pub fn scope(&self) -> Scope {
        let exact = self.0.iter().filter_map(|(label, condition)| {
            let Condition::OneOf(values) = condition else { return None };
            Some((label.clone(), values.first().filter(|_| values.len() == 1)?.clone()))
        });
        Scope(exact.collect())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TriggerScopeError {
    #[error("its check is about a group or a job")]
    GroupOrJob,
}

impl Document {
    /// Refuses a runbook for a group or a job. A host in the scope may only stand in for them.
    pub fn check_trigger_scope(
        &self,
        scope: &Scope,
        all: &BTreeMap<DocumentKey, Self>,
    ) -> Result<(), TriggerScopeError> {
        if *scope != Scope::MESH
            && let Self::Runbook(runbook) = self
            && let Some(name) = runbook.on.check().cloned()
            && let Some(Self::Check(check)) =
                all.get(&DocumentKey { kind: DocumentKind::Check, name })
            && check.is_judged_by_leader()
        {
            return Err(TriggerScopeError::GroupOrJob);
        }
        Ok(())
    }

    /// Whether it is a check, a runbook or maintenance that can apply to a host in the scope. All documents
    /// concern the whole mesh.
    pub fn concerns(&self, scope: &Scope) -> bool {
        let hosts = Selector::of(scope.0.clone());
        *scope == Scope::MESH
            || matches!(self, Self::Check(check) if check.selector.overlaps(&hosts))
            || matches!(self, Self::Runbook(runbook) if runbook.selector.overlaps(&hosts))
            || matches!(self, Self::Maintenance(window) if window.selector.overlaps(&hosts))
    }

    /// Checks that this document affects only hosts in the scope.
    ///
    /// # Errors
    /// Why it can affect other hosts.
    pub fn check_scope(&self, scope: &Scope) -> Result<(), &'static str> {
        if *scope == Scope::MESH {
            return Ok(());
        }
        let stays =
            |step: &Step| step.by == By::Affected || matches!(step.action, Action::Notify(_));
        let selector = match self {
            Self::Check(check) if check.is_judged_by_leader() => {
                return Err("the leader evaluates it");
            }
            Self::Runbook(runbook)
                if matches!(runbook.on, On::Peer(_) | On::Ladder(_))
                    || !runbook.steps.iter().all(stays) =>
            {
                return Err("other hosts run its steps, or collect its evidence");
            }
            Self::Check(check) => &check.selector,
            Self::Runbook(runbook) => &runbook.selector,
            Self::Maintenance(window) => &window.selector,
            Self::Notifier(_)
            | Self::Limits(_)
            | Self::Mesh(_)
            | Self::Remove(_)
            | Self::Ladder(_)
            | Self::Stream(_)
            | Self::AgentlessHost(_)
            | Self::Secret(_)
            | Self::Host(_) => return Err("this kind of document affects the whole mesh"),
        };
        if scope.contains(&selector.scope()) {
            Ok(())
        } else {
            Err("its `where` doesn't require these labels")
        }
    }
}
