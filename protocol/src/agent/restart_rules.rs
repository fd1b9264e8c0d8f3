//! When a restart is neither tried nor offered, and why.

use super::context::AgentContext;
use crate::{
    document::{
        Probe, Step,
        repair::{heals_unasked, is_for_backend, moves_leftover},
    },
    ledger::{
        first_restart::{has_restarted_unasked, restarted_in_vain},
        incident::Incident,
    },
    types::{
        report::{CheckDetails, SharedCause},
        service_status::ServiceStatus,
        time::Timestamp,
    },
};
use std::time::Duration;

/// The recipe for disks confirms a failure within this time.
const DISK_REPORTED_WITHIN: Duration = Duration::from_secs(45);

const FAILS_VISITORS: &str = "its processes don't look stuck";
const LOOPS: &str = "it has failed after each restart, so another one can't help";
const BROKEN_BY_CHANGE: &str = "its start has failed with a change that is still there";
const BLOCKED: &str = "a restart can't help, because connections don't reach the service";
const OTHER_CAUSE: &str = "that would not remove the cause";
const NO_BACKEND: &str = "no service on this host looks stuck";
const NO_CONTAINER: &str = "it has no container that could be started";
const NO_MANAGER: &str = "its manager doesn't run";
const RESTARTED: &str = "one has just been tried";
const ASKS_FIRST: &str = "the mesh has ask_before_healing";

impl AgentContext {
    /// `None` if this start or restart is worth its try or its question.
    pub(super) fn why_no_restart(
        &self,
        incident: &Incident,
        step: &Step,
        details: &CheckDetails,
        at: Timestamp,
    ) -> Option<String> {
        let (asks, heals) = (step.approve.is_some(), heals_unasked(step));
        let (has_target, may_skip) =
            (!details.restart_of.is_empty(), self.ledger.may_skip_start(step));
        let has_cause = details.can_undo
            || details.edit.is_some()
            || details.server.is_some()
            || matches!(details.shared_cause, Some(SharedCause::Disk(_)));
        // Only these steps have no frozen server to look for.
        let only_heals = heals && (is_for_backend(step) || self.is_about_work(incident));
        let lacks_server = details
            .server
            .as_ref()
            .is_some_and(|it| self.state_of_server(incident.peer, it).is_some());
        let loops = details.status == Some(ServiceStatus::Looping)
            && !details.is_given_up
            && (details.leftover.is_empty() || !moves_leftover(step));
        let why = if details.lacks_container && (may_skip || heals) {
            NO_CONTAINER
        } else if details.lacks_manager && (may_skip || heals) {
            NO_MANAGER
        } else if step.is_restart() && details.is_flooded {
            OTHER_CAUSE
        } else if step.is_restart() && asks && details.is_blocked {
            BLOCKED
        } else if step.is_restart() && asks && has_restarted_unasked(incident) {
            RESTARTED
        } else if is_for_backend(step) && !has_target {
            if has_cause { OTHER_CAUSE } else { NO_BACKEND }
        } else if step.is_restart() && details.fails_visitors && !(has_target && (asks || heals)) {
            if has_cause { OTHER_CAUSE } else { FAILS_VISITORS }
        } else if only_heals && (lacks_server || (details.can_undo && !has_target)) {
            OTHER_CAUSE
        } else if only_heals && self.ledger.documents().settings().ask_before_healing {
            ASKS_FIRST
        } else if heals && let Some(other) = restarted_in_vain(&self.ledger, incident, at) {
            return Some(format!("it has not helped on {}", self.ledger.roster().name(other.peer)));
        } else if may_skip && loops {
            LOOPS
        } else if may_skip && details.is_broken_by_change {
            BROKEN_BY_CHANGE
        } else {
            return None;
        };
        Some(why.to_owned())
    }

    /// Whether the full disk that explains this failure has an incident of its own, or is about to get one.
    pub(super) fn waits_for_room(&self, incident: &Incident, at: Timestamp) -> bool {
        let is_disk = |check| {
            self.ledger
                .check_for(incident.peer, check)
                .is_some_and(|it| matches!(it.probe, Probe::Disk(_)))
        };
        let may_follow = at.since(incident.opened_at) < DISK_REPORTED_WITHIN
            && matches!(self.details_of(incident).shared_cause, Some(SharedCause::Disk(_)))
            && self.view.report(incident.peer).is_some_and(|it| it.checks.keys().any(is_disk));
        may_follow || self.ledger.open_incidents().any(|it| self.is_disk_of(it, incident))
    }

    /// Whether the first incident is about the disk that the service of the second one needs.
    pub(super) fn is_disk_of(&self, disk: &Incident, service: &Incident) -> bool {
        let cause = || self.details_of(service).shared_cause;
        disk.peer == service.peer
            && self.is_about_disk(disk)
            && !self.is_about_disk(service)
            && cause().is_some_and(|it| Some(it) == self.details_of(disk).shared_cause)
    }

    pub(super) fn is_about_disk(&self, incident: &Incident) -> bool {
        self.probe_of(incident).is_some_and(|it| matches!(it, Probe::Disk(_)))
    }

    fn probe_of(&self, incident: &Incident) -> Option<&Probe> {
        Some(&self.ledger.check_for(incident.peer, incident.trigger.check()?)?.probe)
    }

    fn is_about_work(&self, incident: &Incident) -> bool {
        self.probe_of(incident).is_some_and(|it| matches!(it, Probe::Work(_)))
    }
}
