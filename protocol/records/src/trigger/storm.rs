//! Many hosts fell silent at once, so the problem is not a single host. People have to look.

use crate::{
    StormCause,
    trigger::description::{Properties, Wording, shortened},
};
use protocol_documents::Severity;
use protocol_types::{id::PeerId, time::Timestamp};

pub(super) const PROPERTIES: Properties = Properties {
    severity: Severity::Critical,
    verdict: None,
    needs_runbook: false,
    evidence_on_host: false,
};

pub(super) fn wording() -> Wording {
    Wording {
        resolved_when: "no other host falls silent for a while".to_owned(),
        unsolved: "hosts are still silent".to_owned(),
    }
}

pub(super) fn text(
    host: &str,
    silent: &[PeerId],
    (cause, zone): (StormCause, Option<&str>),
    since: Timestamp,
    name_of: impl Fn(PeerId) -> String,
) -> String {
    format!(
        "{host} saw {} hosts silent at once at {since}: {}; most likely it is {}",
        silent.len(),
        shortened(silent.iter().map(|peer| name_of(*peer))),
        likely(cause, zone)
    )
}

/// Describes the most likely cause.
pub fn likely(cause: StormCause, zone: Option<&str>) -> String {
    match (cause, zone) {
        (StormCause::Zone, Some(zone)) => format!("the power or the network of zone \"{zone}\""),
        (StormCause::Leader, Some(zone)) => format!(
            "the network on the leader's side, which hears fewer than half of the mesh, or zone \"{zone}\""
        ),
        (StormCause::Leader, None) => {
            "the network on the leader's side, which hears fewer than half of the mesh".to_owned()
        }
        (StormCause::Zone | StormCause::Network, _) => "the network".to_owned(),
    }
}
