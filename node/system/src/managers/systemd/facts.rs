//! Translates the properties of a unit into the facts that `protocol_watch::life` judges.

use super::{
    ActiveState,
    unit::{RunResult, UnitState},
};
use protocol_watch::life::{End, Ending, Exit, OtherManager, Phase, Purpose, ServiceFacts};
use std::{path::Path, time::Duration};

// The values of `ExecMainCode`; see waitid(2).
pub(super) const EXITED: i32 = 1;
const KILLED: i32 = 2;
const DUMPED: i32 = 3;

/// SIGHUP and SIGPIPE. systemd takes a death by them for a success, but no one sends them to end a service.
const STRAY_SIGNALS: [i32; 2] = [1, 13];

/// What the properties of a unit don't show.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Surroundings {
    pub(super) is_named: bool,
    pub(super) ending: Option<Ending>,
    pub(super) lacks_dependency: bool,
    pub(super) now: Duration,
}

impl UnitState {
    pub(super) fn facts(&self, around: Surroundings) -> ServiceFacts {
        let phase = if self.is_retrying() {
            Phase::Retrying
        } else if self.has_job() || !(self.is_down() || self.is_active()) {
            Phase::Changing
        } else if self.is_down() {
            Phase::Ended(self.end(around))
        } else if matches!(self.freezer_state.as_str(), "" | "running") {
            Phase::Running(None)
        } else {
            Phase::Paused
        };
        ServiceFacts {
            phase,
            purpose: self.purpose(around.is_named),
            is_masked: self.load_state == "masked" || self.unit_file_state.starts_with("masked"),
            is_disabled: self.unit_file_state == "disabled",
            is_named: around.is_named,
        }
    }

    pub fn is_retrying(&self) -> bool {
        let ran_for = self.main_exit.saturating_sub(self.main_start);
        self.waits_for_restart()
            && Phase::before_restart(self.n_restarts, ran_for) == Phase::Retrying
    }

    /// Its end, if systemd will leave it so. That may be known before systemd has cleaned up.
    pub fn final_end(&self) -> Option<End> {
        self.final_end_after(self.ending)
    }

    /// For a caller that has the history, which outlasts the agent.
    pub fn final_end_after(&self, ending: Option<Ending>) -> Option<End> {
        let is_failing = self.active_state == ActiveState::Deactivating
            && self.result != RunResult::Success
            && self.restart == "no";
        ((self.is_down() || is_failing) && !self.has_job())
            .then(|| self.end(Surroundings { ending, ..Surroundings::default() }))
    }

    fn end(&self, Surroundings { ending, lacks_dependency, now, .. }: Surroundings) -> End {
        let (has_started, was_retried) =
            (self.active_enter >= self.inactive_exit, self.restarts() > 0);
        // systemd forgets the run of a unit that it has unloaded.
        let ending = ending.filter(|_| !self.invocation.is_empty());
        let (code, status) = (self.exec_main_code, self.exec_main_status);
        let is_stray = code == KILLED
            && STRAY_SIGNALS.contains(&status)
            && !self.has_ended_with(&self.success_exit_status);
        let is_forced = matches!(self.result, RunResult::OomKill | RunResult::Watchdog);
        // The main process may be unknown, or may have outlived the time limit of its stop.
        let is_late = self.result == RunResult::Timeout;
        let is_service = || self.purpose(true) != Purpose::Job;
        let exit = match code {
            _ if ending == Some(Ending::WithDependency) && is_service() => {
                Exit::WithDependency { is_back: !lacks_dependency }
            }
            _ if ending == Some(Ending::UnheardAfterFall) && is_service() => Exit::Unknown,
            _ if is_stray
                && matches!(ending, Some(Ending::ByItself | Ending::Unheard))
                && is_service() =>
            {
                Exit::Signal
            }
            _ if self.active_state == ActiveState::Inactive => Exit::Clean,
            _ if is_forced => Exit::Signal,
            _ if !has_started => Exit::Error,
            _ if is_late => Exit::TimedOut,
            EXITED => Exit::of_code(status),
            KILLED | DUMPED => Exit::of_code(128 + status),
            _ => Exit::Unknown,
        };
        // Without signals, the times show whether systemd was stopping it. A stop right after a crash cancels the restart.
        let was_stopping =
            self.main_start < self.active_exit && self.active_exit < self.main_exit && !is_forced;
        let is_canceled = !was_retried && matches!(self.restart.as_str(), "always" | "on-failure");
        let looks_requested = has_started && (is_late || was_stopping || is_canceled);
        End {
            was_requested: match ending {
                Some(Ending::Stopped) => Some(true),
                Some(Ending::WithDependency) => Some(false),
                Some(Ending::ByItself) => Some(exit == Exit::TimedOut),
                Some(Ending::Unheard) => looks_requested.then_some(true),
                Some(Ending::UnheardAfterFall) => None,
                None => Some(looks_requested),
            },
            exit,
            ran_for: if has_started {
                self.active_exit.saturating_sub(self.active_enter)
            } else {
                Duration::ZERO
            },
            was_retried,
            age: now.saturating_sub(self.inactive_enter),
        }
    }

    fn has_ended_with(&self, (codes, signals): &(Vec<i32>, Vec<i32>)) -> bool {
        match self.exec_main_code {
            EXITED => codes.contains(&self.exec_main_status),
            KILLED | DUMPED => signals.contains(&self.exec_main_status),
            _ => false,
        }
    }

    fn purpose(&self, is_named: bool) -> Purpose {
        let has_policy = !matches!(self.restart.as_str(), "" | "no");
        // systemd forgets a timer that is stopped.
        let is_triggered = self.triggered_by.iter().any(|unit| !unit.ends_with(".socket"))
            || Path::new(&self.fragment_path).with_extension("timer").exists();
        let is_on_demand = !matches!(
            self.unit_file_state.as_str(),
            "enabled" | "enabled-runtime" | "generated" | "disabled"
        ) || self.runtime_max_micros.is_some_and(|limit| limit != u64::MAX);
        let is_job = !self.name.ends_with(".service")
            || self.r#type == "oneshot"
            || self.unit_file_state == "transient"
            || is_triggered
            || (!is_named && is_on_demand && !has_policy);
        if self.drop_in_paths.iter().any(|path| path.ends_with("/50-pacemaker.conf")) {
            Purpose::ManagedBy(OtherManager::Pacemaker)
        } else if is_job {
            Purpose::Job
        } else if self.refuse_manual_start || self.has_ended_with(&self.restart_prevent_exit_status)
        {
            Purpose::NoRestart
        } else if is_named || has_policy {
            Purpose::Permanent
        } else {
            Purpose::Unclear
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_watch::life::{ServiceHistory, ServiceState::*};

    #[test]
    fn fall_is_neither_started_nor_forgotten_after_a_restart_of_the_agent() {
        let text = "Id=a.service ActiveState=inactive InvocationID=01 UnitFileState=enabled ActiveExitTimestampMonotonic=9";
        let unit = super::super::systemctl::parse(&text.replace(' ', "\n")).unwrap();
        let state = |history: &ServiceHistory| {
            unit.facts(Surroundings { ending: history.ending, ..Surroundings::default() })
                .state(history, Duration::ZERO)
        };
        let mut history = ServiceHistory::default();
        history.was_seen_running = true;
        history.record_ending(Ending::WithDependency);
        assert_eq!(state(&history), Crashed);
        history.record_agent_start();
        assert_eq!(state(&history), UnknownEnd);
        history.record_ending(Ending::Stopped);
        assert_eq!(state(&history), Stopped);
    }

    #[test]
    fn reports_of_systemd_get_their_states() {
        let killed = "Id=a.service ActiveState=failed Result=signal ExecMainCode=2 ExecMainStatus=9 Restart=no \
            UnitFileState=enabled RuntimeMaxUSec=infinity InactiveExit@1 ExecMainStart@2 ActiveEnter@3 ExecMainExit@9000000 ActiveExit@9000001";
        for (differences, expected) in [
            ("", Crashed),
            ("ExecMainCode=1 ExecMainStatus=1", Crashed),
            ("Result=oom-kill ExecMainCode=0 ActiveExit@8000000", Crashed),
            ("Restart=always NRestarts=5 InactiveExit@9000002", Crashed),
            ("TriggeredBy=a.socket", Crashed),
            ("ActiveState=inactive", Stopped),
            ("Result=timeout ActiveExit@8000000", Stopped),
            ("ExecMainCode=1 ExecMainStatus=0", Stopped),
            ("ExecMainCode=1 ExecMainStatus=143", Stopped),
            ("ExecMainStatus=15", Stopped),
            ("Restart=always", Stopped),
            ("ExecMainCode=0 ExecMainStatus=0", UnknownEnd),
            ("InactiveExit@9000002", CannotStart),
            ("Result=timeout ExecMainCode=0 ExecMainExit@0", Stopped),
            ("Job=7", Starting),
            ("Type=oneshot", FailedJob),
            ("TriggeredBy=a.timer Restart=on-failure", FailedJob),
            ("UnitFileState=transient", FailedJob),
            ("UnitFileState=static", FailedJob),
            ("RuntimeMaxUSec=40s", FailedJob),
            ("RuntimeMaxUSec=40s Result=timeout ExecMainStatus=15", FailedJob),
            ("RuntimeMaxUSec=40s ExecMainStatus=15", Stopped),
            ("ActiveState=activating SubState=auto-restart NRestarts=3", Looping),
            ("ActiveState=activating SubState=auto-restart NRestarts=1", Starting),
            ("UnitFileState=disabled", Disabled),
            ("ExecMainCode=1 RestartPreventExitStatus=9", NoRestart),
            ("DropInPaths=/run/a.service.d/50-pacemaker.conf", ManagedBy(OtherManager::Pacemaker)),
            ("ActiveState=active FreezerState=frozen", Paused),
        ] {
            let text = format!("{killed} {differences}")
                .replace('@', "TimestampMonotonic=")
                .replace(' ', "\n");
            let mut history = ServiceHistory::default();
            history.was_seen_running = true;
            let facts =
                super::super::systemctl::parse(&text).unwrap().facts(Surroundings::default());
            assert_eq!(facts.state(&history, Duration::ZERO), expected, "{differences}");
        }
    }
}
