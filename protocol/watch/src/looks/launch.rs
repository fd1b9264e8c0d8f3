//! Finds out whether someone has stopped a service that a runbook would start with a program of the user.
//!
//! A service that wasn't seen in this boot is started, as Monit does after a boot.

use super::Asker;
use crate::{
    Finding, ServiceId, Watch,
    life::{Absence, Sample, ServiceFacts, ServiceState},
};
use protocol_types::{health_report::STARTING, verdict::Verdict};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A check runs within this time after the end of its process.
const END_IS_SEEN_WITHIN: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LaunchFacts {
    /// That of its unit or container, or else that of the check.
    pub name: String,
    pub is_stopping: bool,
    /// `None` if no manager follows its processes.
    pub managed: Option<(ServiceId, ServiceFacts)>,
    /// The check names a pid file, and that is gone.
    pub lacks_pid_file: bool,
}

impl Watch {
    pub(super) fn launch(
        &mut self,
        asker: Asker<'_>,
        probed: Finding,
        it: &LaunchFacts,
    ) -> Option<Finding> {
        let (Asker { id, now, .. }, (running, ended)) = (asker, self.launches);
        let seen = self.history(id);
        // A start program may stop services itself, and must not leave them stopped.
        let may_be_ours = running > 0 || ended.is_some_and(|at| now.mono < at + END_IS_SEEN_WITHIN);
        if !seen.was_seen_running || (may_be_ours && seen.was_stopped != Some(true)) {
            self.change_history(id, now, |it| it.was_seen_running = false);
            return None;
        }
        let state = if it.is_stopping {
            ServiceState::Starting
        } else {
            let managed = it
                .managed
                .as_ref()
                .map(|(id, it)| (&it.phase, it.state(&self.history(id), now.mono)));
            let stop = Absence { managed, lacks_pid_file: it.lacks_pid_file }.stop();
            self.change_history(id, now, |it| it.was_stopped = Some(stop.is_some()));
            stop?
        };
        let sample = Sample { result: Verdict::Fail, state, should_run: true, uptime: None };
        let mut finding = Finding { observation: None, ..probed }.in_state(&it.name, sample);
        if it.is_stopping {
            finding.summary.insert_str(0, STARTING);
            finding.details.is_starting = true;
        }
        Some(finding)
    }
}
