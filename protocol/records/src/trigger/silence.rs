//! A host is silent, or was shut down and does not return.

use crate::{
    ProbeResult, WitnessReport,
    trigger::description::{Properties, Wording},
};
use protocol_documents::{On, Runbook, Severity};
use protocol_types::{
    member::{Member, MemberStatus},
    silence::Silence,
    time::Timestamp,
};

pub(super) const fn properties(kind: Silence) -> Properties {
    Properties {
        severity: Severity::Critical,
        verdict: Some(kind.as_str()),
        needs_runbook: true,
        evidence_on_host: false,
    }
}

pub(super) fn wording() -> Wording {
    Wording {
        resolved_when: "the host answers again".to_owned(),
        unsolved: "the host is still silent".to_owned(),
    }
}

pub(super) fn text(host: &str, kind: Silence, since: Timestamp, is_shutdown: bool) -> String {
    if is_shutdown {
        return format!("{host} was shut down at {since} and has not returned");
    }
    let (who, what) = match kind {
        Silence::AgentDown => (format!("the agent of {host} is down"), "the host answers"),
        Silence::Unreachable => (format!("{host} is unreachable"), "nothing answers there"),
        Silence::Silent => (format!("{host} is silent"), "its agent does not answer"),
    };
    format!("{who} since {since}: {what}")
}

/// How closely a runbook matches this kind of silence. The closest runbook wins.
pub(super) fn match_runbook(runbook: &Runbook, kind: Silence) -> Option<u8> {
    match runbook.on {
        On::Peer(Silence::Silent) => Some(0),
        On::Peer(wanted) => (wanted == kind).then_some(1),
        On::Check(_) | On::Ladder(_) | On::Operator => None,
    }
}

/// Why the host needs no repair any more. If it answers a probe, the failure detector resolves the
/// incident.
pub fn solved(member: &Member, is_shutdown: bool, leads: bool) -> Option<&'static str> {
    if is_shutdown {
        // The host reports its next start itself.
        let is_back = member.status() == MemberStatus::Running;
        return is_back.then_some("the host has started again");
    }
    // The leader does not probe itself, and must not let its neighbors act against it.
    if leads {
        return Some("the host leads the mesh");
    }
    let is_stopped = member.status() == MemberStatus::Stopped && !member.has_not_started();
    is_stopped.then_some("the host was stopped on purpose")
}

impl WitnessReport {
    pub fn text(&self, witness: &str) -> String {
        let seen = match self.seen {
            ProbeResult::Reached => "its agent answered",
            ProbeResult::Refused => "its host answered, but its agent did not",
            ProbeResult::NoAnswer => "nothing answered",
            ProbeResult::Heard => "the probe failed, but messages from the host arrived",
            ProbeResult::SelfDegraded => "no vote, because the witness itself was slow",
            ProbeResult::Unreachable => "the witness could not be asked",
        };
        format!("{witness} probed it directly: {seen}")
    }
}
