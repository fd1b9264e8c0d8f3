//! The Raft group has lost a voter: its store failed repeatedly, or it is gone and no other host can
//! replace it.

use crate::trigger::description::{Properties, Wording};
use protocol_documents::Severity;
use protocol_types::time::Timestamp;

pub(super) const PROPERTIES: Properties = Properties {
    severity: Severity::Critical,
    verdict: None,
    needs_runbook: true,
    evidence_on_host: false,
};

pub(super) fn wording(store_failed: bool) -> Wording {
    let resolved_when = if store_failed {
        "an operator closes it"
    } else {
        "the host returns, or another one votes in its place"
    };
    Wording {
        resolved_when: resolved_when.to_owned(),
        unsolved: "the voter is still lost".to_owned(),
    }
}

pub(super) fn text(host: &str, store_failed: bool, since: Timestamp) -> String {
    if store_failed {
        format!(
            "{host} lost its Raft store again at {since}, so it gets no vote: check its disk, then close this incident"
        )
    } else {
        format!(
            "{host} has a vote but has been gone since {since}, and no other host can replace it: one more failure can stop all repairs; let another host vote with `hearten host promote NAME`"
        )
    }
}
