//! A container must run, and be healthy if it has a health check. An item of a pattern may be stopped or removed on purpose.

use super::Asker;
use crate::{
    Files, Finding, SwarmTask, Watch,
    life::{CrashLoop, Phase, Sample, ServiceFacts, ServiceState, expectations::ContainerOrigin},
    removal::{Removal, RemovalLook},
    swarm::judge_replicas,
};
use protocol_types::{service_status::ServiceStatus, verdict::Verdict};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A container that was removed after its crash may never return under that name.
const MISSED_FOR: Duration = Duration::from_secs(86_400);

/// A container, according to its engine.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ContainerStatus {
    pub state: ContainerState,
    pub exit_code: i32,
    pub is_out_of_memory: bool,
    pub restart_count: u32,
    /// Its restart policy covers this exit code.
    pub is_restarted: bool,
    /// Why its latest start has failed.
    pub start_error: Option<String>,
    pub was_ended_by_engine: bool,
    pub lost_network: Option<LostNetwork>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ContainerState {
    Running,
    Healthy,
    NotHealthyYet,
    /// With the latest output of its health check.
    Unhealthy(String),
    Restarting,
    /// With the word of its engine.
    Changing(String),
    Ended,
    Paused,
    Other(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum LostNetwork {
    #[error("has lost the network of {0}, which has restarted since")]
    OwnerRestarted(String),
    #[error("has lost its network, whose container was removed: create it anew")]
    OwnerRemoved,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RemovalFacts {
    pub files: Files,
    /// The containers that run now.
    pub running: Vec<ContainerOrigin>,
    pub has_lost_network: bool,
    /// The command that creates it again.
    pub command: Option<String>,
}

impl Watch {
    pub(super) fn container_status(&mut self, asker: Asker<'_>, it: &ContainerStatus) -> Finding {
        use {
            ContainerState::*,
            Verdict::{Fail, Pass, Unknown},
        };
        let (Asker { id, now, .. }, is_item) = (asker, !asker.is_written());
        let (name, history, code) = (&id.name, self.history(id), it.exit_code);
        let was_stopped = history.was_stopped == Some(true);
        // Between two runs, Podman shows a container as ended or as new.
        let goes_on = it.is_restarted && !was_stopped && !history.was_killed;
        match history.crash_loop(now.mono).filter(|_| goes_on) {
            Some(found @ CrashLoop::Continues { .. }) => {
                return Finding::new(Fail, format!("{name} {found}"));
            }
            Some(found @ CrashLoop::OnTrial) => {
                return Finding::starting(format!("{name} {found}"));
            }
            None => {}
        }
        if let Some(lost) = &it.lost_network {
            // A failure would start a runbook, and without the owner it can't start again.
            let verdict = if *lost == LostNetwork::OwnerRemoved { Unknown } else { Fail };
            return Finding::new(verdict, format!("{name} {lost}"));
        }
        let is_retrying =
            Phase::before_restart(Some(it.restart_count), Duration::ZERO) == Phase::Retrying;
        let memory = if it.is_out_of_memory { ", out of memory" } else { "" };
        let (exited, if_item) =
            (format!("has exited with {code}{memory}"), |it| if is_item { it } else { Fail });
        let (verdict, words) = match &it.state {
            NotHealthyYet => return Finding::starting(format!("{name} is not healthy yet")),
            Unhealthy(output) if output.is_empty() => (Fail, "is unhealthy".to_owned()),
            Unhealthy(output) => (Fail, format!("is unhealthy: {output}")),
            Healthy => (Pass, "runs and is healthy".to_owned()),
            Running => (Pass, "runs".to_owned()),
            Restarting if is_retrying => {
                (Fail, format!("was restarted {} times, and exited with {code}", it.restart_count))
            }
            Restarting => return Finding::starting(format!("{name} is restarting")),
            Changing(word) => return Finding::starting(format!("{name} is {word}")),
            // A typo in `docker run` leaves such a container too, but under a name that no one misses.
            _ if let Some(error) =
                it.start_error.as_ref().filter(|_| history.expected.should_run || !is_item) =>
            {
                (Fail, format!("can't start: {error}"))
            }
            _ if !was_stopped && it.was_ended_by_engine => {
                (Fail, "was ended by a restart of Docker".to_owned())
            }
            // 143 is the usual answer to SIGTERM.
            Ended if is_item && (was_stopped || matches!(code, 0 | 143)) => {
                self.change_history(id, now, |it| it.was_seen_running = false);
                (Pass, exited)
            }
            Ended if is_item && history.was_stopped.is_none() => {
                (Unknown, format!("{exited}, and its engine has forgotten whether it was stopped"))
            }
            Ended => (Fail, exited),
            // A failure would start a runbook, which could undo the pause. People are notified if it lasts.
            Paused if is_item => (Unknown, "is paused".to_owned()),
            Paused | Other(_) => {
                self.change_history(id, now, |it| it.was_seen_running = false);
                let word = if let Other(word) = &it.state { word } else { "paused" };
                (if_item(Pass), format!("is {word}"))
            }
        };
        Finding::new(verdict, format!("{name} {words}"))
    }

    /// With `is_watched`, the removal may count as a stop.
    pub(super) fn lacks_container(&mut self, asker: Asker<'_>, is_watched: bool) -> Finding {
        let (Asker { id, now, .. }, name) = (asker, &asker.id.name);
        if self.history(id).vanished.is_some_and(|at| now.mono < at + MISSED_FOR) {
            return Finding::new(
                Verdict::Fail,
                format!("{name} was killed, and its engine has removed it"),
            );
        }
        if self.history(id).was_seen_running {
            self.change_history(id, now, |it| it.was_seen_running = false);
        }
        if !is_watched {
            self.uninstall(id, now);
        }
        let verdict = if asker.is_written() { Verdict::Fail } else { Verdict::Pass };
        Finding::new(verdict, format!("there is no container {name}"))
    }

    pub(super) fn container(
        &self,
        asker: Asker<'_>,
        probed: Finding,
        (facts, age): (&ServiceFacts, Duration),
        asks_manager: bool,
    ) -> Finding {
        let (history, now) = (self.history(asker.id), asker.now.mono);
        let state = match probed.verdict == Verdict::Fail {
            true => facts.state_while_failing(&history, now),
            false => facts.state(&history, now),
        };
        // The probe of a container passes after any exit with 0.
        let has_failed = state == ServiceState::CannotStart && asks_manager;
        let sample = Sample {
            result: if has_failed { Verdict::Fail } else { probed.verdict },
            state,
            should_run: asker.is_written() || history.expected.should_run,
            // The engine has its own time for the start of a container with a health check.
            uptime: (matches!(facts.phase, Phase::Running(_)) && !asks_manager).then_some(age),
        };
        probed.in_state(&asker.id.name, sample).in_phase(&facts.phase)
    }

    /// One that is not missed is forgotten. A check that a user has written for this one container keeps its result.
    pub(super) fn removal(&mut self, asker: Asker<'_>, facts: &RemovalFacts) -> Option<Finding> {
        let Asker { id, now, .. } = asker;
        let wanted =
            self.histories().filter(|(id, it)| id.is_container() && it.expected.should_run);
        let look = RemovalLook {
            origin: &self.history(id).expected.origin,
            files: facts.files,
            running: &facts.running,
            expected: &Vec::from_iter(wanted.map(|(_, it)| it.expected.origin.clone())),
            has_lost_network: facts.has_lost_network,
            is_reported: self.is_missed_by_clients(id),
        };
        let removal = look.judge(now.wall);
        if removal == Removal::Retired {
            self.uninstall(id, now);
            return None;
        }
        self.change_history(id, now, |it| it.expected.origin.is_lost = removal == Removal::Lost);
        let advice = facts.command.as_ref().map(|it| format!(": `{it}` creates it again"));
        let summary = format!("{} was removed{}", id.name, advice.unwrap_or_default());
        let mut finding =
            Finding::new(Verdict::Warn, summary).about(&id.name, Some(ServiceStatus::Stopped));
        finding.details.lacks_container = true;
        (!asker.is_written()).then_some(finding)
    }
}

pub(super) fn missing(
    name: &str,
    probed: Finding,
    swarm: Option<(u64, Vec<SwarmTask>)>,
) -> Finding {
    let Some((wanted, tasks)) = swarm else {
        let is_absent = probed.verdict == Verdict::Pass;
        return if is_absent {
            Finding::absent(probed.summary, name)
        } else {
            probed.about(name, None)
        };
    };
    let health = judge_replicas(wanted, &tasks);
    let mut finding = Finding::of_health(&health, name, name);
    if health.effect().is_some() {
        (finding.details.status, finding.details.lacks_container) =
            (Some(ServiceStatus::NotOurs), true);
    }
    finding
}
