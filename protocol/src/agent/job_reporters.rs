//! Who may report a job with `hearten job run`.

use crate::{
    agent::context::AgentContext,
    document::{Check, Jobs, Probe},
};

impl AgentContext {
    /// The account of this host that a signed check names for a job. The labels of the job itself
    /// don't count, because other clients can change them.
    pub fn user_of_job(&self, job: &str) -> Option<String> {
        let user = |check: &Check| {
            let Probe::Job(probe) = &check.probe else { return None };
            let Jobs::Job(declared) = &probe.jobs else { return None };
            let is_here = declared.labels.get("host")? == self.info.name.as_str();
            let counts =
                is_here && declared.name == job && self.is_signed_check(self.info.id, check);
            declared.labels.get("user").filter(|_| counts).cloned()
        };
        self.ledger.documents_for(self.info.id).checks().find_map(user)
    }
}
