//! Checks of a ladder fail. It repairs the highest level that one of them needs, and all below.

use crate::{
    Failing,
    trigger::description::{Properties, Wording, shortened},
};
use protocol_documents::Severity;
use protocol_types::{
    id::{Name, PeerId},
    time::Timestamp,
};

pub(super) const PROPERTIES: Properties = Properties {
    severity: Severity::Critical,
    verdict: None,
    needs_runbook: false,
    evidence_on_host: false,
};

pub(super) fn wording(ladder: &Name) -> Wording {
    Wording {
        resolved_when: "every check that failed passes again".to_owned(),
        unsolved: format!("checks of ladder \"{ladder}\" still fail"),
    }
}

pub(super) fn text(
    ladder: &Name,
    (level, level_name): (u32, Option<&str>),
    failing: &[Failing],
    since: Timestamp,
    name_of: impl Fn(PeerId) -> String,
) -> String {
    let level_name = level_name.map_or_else(String::new, |name| format!(" (\"{name}\")"));
    let failing = named(failing, name_of);
    format!(
        "ladder \"{ladder}\" needs level {level}{level_name} since {since}; failing checks: {failing}"
    )
}

pub fn named(failing: &[Failing], name_of: impl Fn(PeerId) -> String) -> String {
    shortened(failing.iter().map(|one| format!("\"{}\" on {}", one.check, name_of(one.peer))))
}
