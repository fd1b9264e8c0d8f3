//! The problems of this agent, as facts for its health report.

use consensus::Consensus;
use protocol::types::health_report::{CLOCK_PROBLEM, RESOURCE_PROBLEM};
use std::collections::BTreeMap;
use tokio::sync::watch;

type Facts = BTreeMap<&'static str, String>;

/// Clones share the problems.
#[derive(Clone)]
pub(crate) struct Problems {
    facts: watch::Sender<Facts>,
    /// A host with some of these problems must not lead.
    consensus: Consensus,
}

impl Problems {
    pub(crate) fn new(consensus: Consensus) -> Self {
        Self { facts: watch::Sender::default(), consensus }
    }

    pub(crate) fn current(&self) -> watch::Ref<'_, Facts> {
        self.facts.borrow()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Facts> {
        self.facts.subscribe()
    }

    pub(crate) fn collect_facts_again(&self) {
        self.facts.send_modify(|_| {});
    }

    /// Reports a problem, or its end, to the log and to the mesh.
    pub(crate) fn set(&self, fact: &'static str, problem: Option<String>) {
        self.facts.send_if_modified(|problems| {
            if problems.get(fact) == problem.as_ref() {
                return false;
            }
            if let Some(problem) = problem {
                tracing::error!("{problem}");
                problems.insert(fact, problem);
            } else {
                tracing::info!(problem = fact, "a problem of this host is over");
                problems.remove(fact);
            }
            true
        });
        let is_hindered = |fact| self.facts.borrow().contains_key(fact);
        self.consensus.set_may_lead(!is_hindered(CLOCK_PROBLEM) && !is_hindered(RESOURCE_PROBLEM));
    }
}
