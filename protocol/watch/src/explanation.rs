//! The result of the search for the cause of a failure.

use crate::{ReasonToAsk, RestartFindings, shortage::ReliefPlan};
use protocol_changes::{Basis, Diagnosis, Undo};
use protocol_story::{Cause, HostFindings};
use protocol_types::{
    healing::{RepairClaim, RepairKind},
    report::{CheckDetails, Server, SharedCause},
    service_status::ServiceStatus,
    shared_change::{EditId, Packages},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

/// An outage can last for days, so the pause between two searches grows with it.
const PAUSE_MIN: Duration = Duration::from_secs(8);
const PAUSE_MAX: Duration = Duration::from_secs(300);

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Explanation {
    pub diagnosis: Diagnosis,
    pub undo: Vec<Undo>,
    /// The path of the undo that is tried alone, before the others.
    pub first: Option<String>,
    /// The service of the check, and then those that it uses.
    pub involved: Vec<String>,
    /// Whether `undo` is only one change, of settings. Release 0.3.0 has offered more.
    pub is_careful: bool,
    /// The change as other hosts know it.
    pub edit: Option<EditId>,
    pub packages: Packages,
    pub shared_cause: Option<SharedCause>,
    /// The other host, and the port there, that an error names.
    pub server: Option<Server>,
    /// The servers on other hosts that the involved services use.
    pub servers: BTreeSet<Server>,
    pub basis: Basis,
    pub hidden_at: Option<Timestamp>,
    pub restart: Option<RestartFindings>,
    /// The file from before the boot over which the start stumbles.
    pub leftover: Option<String>,
    /// Whether `undo` only restores the text of settings.
    pub is_plain_edit: bool,
    /// A backend on another host is about to offer the undo.
    pub awaits_backend: bool,
    /// When the check has last passed, and when it has first failed.
    pub times: (Timestamp, Timestamp),
    pub relief: Option<ReliefPlan>,
    pub is_flooded: bool,
}

impl Explanation {
    /// Whether a question may rest on it.
    pub(crate) const fn has_offer(&self) -> bool {
        !self.undo.is_empty() || self.relief.is_some()
    }

    /// Whether it offers the undo that an approval names: by its digest, or by the ID that all hosts share.
    pub fn offers(&self, approved: &str) -> bool {
        let is_shared = EditId::parse(approved).is_some_and(|it| self.edit == Some(it));
        !self.undo.is_empty() && (self.diagnosis.change == approved || is_shared)
    }

    /// What a standing approval must cover for this undo. Only a plain edit of settings has a claim.
    pub fn undo_claim(&self, reported: CheckDetails) -> Option<RepairClaim> {
        let service = match &self.shared_cause {
            Some(SharedCause::Service(owner)) => owner.clone(),
            Some(SharedCause::Disk(_)) | None => reported.service,
        };
        let (edit, prevents_start) = (self.edit, reported.is_broken_by_change);
        (self.is_plain_edit && edit.is_some()).then_some(RepairClaim {
            service,
            repair: RepairKind::Undo,
            edit,
            prevents_start,
        })
    }

    /// Whether the check has never passed, and nothing explains that. Another host may then show how it works.
    pub fn needs_comparison(&self) -> bool {
        self.times.0 == self.times.1
            && self.basis == Basis::Nothing
            && self.undo.is_empty()
            && !self.involved.is_empty()
    }

    /// The part of the cause that says what the services wait for and log.
    pub fn symptoms(&self) -> Vec<Cause> {
        self.diagnosis.findings.causes.iter().filter(|it| it.is_of_services()).cloned().collect()
    }

    /// Without proof on this host, a later event on one of its servers takes the place of the cause.
    pub fn with_event_of(
        mut self,
        server: Server,
        (host, event): (&str, String),
        awaits_backend: bool,
    ) -> Self {
        let reason_to_ask = Some(ReasonToAsk::Backend(server.host.clone()));
        self.restart = self.restart.map(|it| RestartFindings { reason_to_ask, ..it });
        let event = Cause::OnHost { host: host.to_owned(), event };
        // Without the port, it may be about any service there.
        if server.port.is_none() && !self.undo.is_empty() {
            self.diagnosis.findings.causes.insert(0, event);
            return self;
        }
        let findings =
            HostFindings { causes: [vec![event], self.symptoms()].concat(), remedy: None };
        Self {
            diagnosis: Diagnosis { findings, ..Diagnosis::default() },
            undo: Vec::new(),
            relief: None,
            edit: None,
            is_plain_edit: false,
            packages: Packages::new(),
            shared_cause: Some(SharedCause::Service(server.host.clone())),
            server: Some(server),
            basis: Basis::Proof,
            awaits_backend,
            ..self
        }
    }
}

/// The latest search for the cause of a failure. Its texts are not redacted, so it is not stored.
#[derive(Debug, Clone)]
pub struct Inquiry {
    pub found: Explanation,
    pub found_at: Duration,
    pub(crate) began: Duration,
    /// The state of the service at that time.
    pub(crate) status: Option<ServiceStatus>,
}

impl Inquiry {
    pub(crate) fn is_current(&self, status: Option<ServiceStatus>, now: Duration) -> bool {
        let pause = (self.found_at.saturating_sub(self.began) / 4).clamp(PAUSE_MIN, PAUSE_MAX);
        now < self.found_at + pause && self.status == status
    }
}
