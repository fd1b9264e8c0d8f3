//! `hearten upgrade` leaves the installed command as it is. The `discover` of 0.2.0 can't read newer checks, and would
//! give wrong advice about them.
//!
//! A command doesn't send its version. Only that one asks the hosts for `apt-get`, and then lists the documents.

use node_agent::shared_agent::SharedAgent;
use node_api::{Exit, Failure, Query, Request};
use parking_lot::Mutex;
use protocol::document::spec::CheckSpec;
use std::time::{Duration, Instant};

const LISTS_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct OldCommand {
    discovered_at: Mutex<Option<Instant>>,
}

impl OldCommand {
    pub(crate) fn record_discovery(&self, programs: &std::collections::BTreeSet<String>) {
        *self.discovered_at.lock() = programs.contains("apt-get").then(Instant::now);
    }

    pub(crate) fn check(&self, agent: &SharedAgent, request: &Request) -> Result<(), Failure> {
        let Request::Query(query @ (Query::Documents | Query::Sources)) = request else {
            return Ok(());
        };
        let has_discovered =
            self.discovered_at.lock().take().is_some_and(|at| at.elapsed() < LISTS_WITHIN);
        let is_newer = |check: &CheckSpec| {
            check.each.is_some() || check.service.is_some() || check.probe.is_learned()
        };
        if has_discovered
            && *query == Query::Documents
            && agent.lock().ledger().documents().check_specs().any(is_newer)
        {
            let why = "this command is too old for the checks of this mesh: update the package `hearten` to the version of the agent";
            return Err(Failure::new(Exit::Failed, why));
        }
        Ok(())
    }
}
