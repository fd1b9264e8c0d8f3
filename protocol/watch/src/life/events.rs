//! The events in the life of a service. Its history learns from them.

use super::{
    DataSpace, End, Ending, Purpose, ServiceHistory, ServiceRun, expectations::ContainerOrigin,
};
use protocol_types::time::Now;
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Life {
    Unit(UnitRun),
    UnitIsUp(UnitRole),
    UnitIsDown(UnitDown),
    Container(Box<ContainerRun>),
    /// The end of this run, according to the events of its engine. Only Podman has `by_user`.
    ContainerEnded {
        run: String,
        was_stopped: Option<bool>,
        was_killed: bool,
        by_user: Option<bool>,
    },
    /// The same for a unit that runs a container. `None` if the journal doesn't say who has removed that.
    QuadletEnded {
        run: String,
        was_stopped: Option<bool>,
    },
    /// Someone has asked the container of this unit to end.
    Stopping,
    /// A signal has ended a container, and its engine has removed it.
    Vanished,
    BehindSite,
    Program(ProgramRun),
    /// The manager of this user's program serves a site, or root runs it as a unit.
    ServesHost,
    /// No one would miss a volume, or the program of a user.
    Unwanted,
    Mounted,
    /// The check of a launch passes. With the unit or the container that runs its process.
    Launched {
        manager: Option<String>,
    },
    StartedByStep,
    Served(Duration),
    /// `has_replicas` is `None` if it runs no database.
    Replicas {
        has_replicas: Option<bool>,
        data_folder: Option<String>,
    },
    Space(DataSpace),
}

/// The latest run of a service of systemd.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct UnitRun {
    pub run: ServiceRun,
    /// How many of the restarts since the last look followed the exit code 0.
    pub clean_exits: u32,
    pub is_active: bool,
    pub active_enter: Duration,
    pub ending: Option<Ending>,
    pub is_enabled: bool,
    /// Its latest start or reload, unless that has failed.
    pub loaded: Option<Duration>,
    /// When the boot was complete. Only for an active unit that systemd has restarted.
    pub booted: Option<Duration>,
}

/// The settings and sockets of an active unit.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct UnitRole {
    pub purpose: Purpose,
    /// A recipe names it.
    pub is_known: bool,
    /// An admin has written its file.
    pub is_custom: bool,
    #[serde(default)]
    pub is_of_package: bool,
    pub file_state: String,
    pub starts_at_boot: bool,
    /// systemd starts it again when it is needed.
    pub is_on_demand: bool,
    pub has_port: bool,
    /// Its ports belong to sessions or containers, as those of sshd or Docker do.
    pub has_guests: bool,
    #[serde(default)]
    pub runs_containers: bool,
    pub program: Option<String>,
}

/// A unit that is down, and has no job.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct UnitDown {
    pub has_run: bool,
    pub has_failed: bool,
    pub has_timer: bool,
    pub is_missing: bool,
    pub starts_at_boot: bool,
    /// A package manager was at work at its stop. Only if [`ServiceHistory::awaits_cause_of_stop`].
    pub was_installing: bool,
    pub is_shutdown: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ContainerRun {
    pub run: ServiceRun,
    pub clean_exits: u32,
    pub is_stopping: bool,
    /// `None` unless it runs.
    pub origin: Option<ContainerOrigin>,
    /// Its engine restarts it after any end.
    pub is_permanent: bool,
    /// It belongs to a project of Compose, and nothing marks it as a job.
    pub is_of_project: bool,
    pub listens: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProgramRun {
    pub run: ServiceRun,
    pub runs: bool,
    pub end: Option<End>,
    /// The run before this one has ended with a failure.
    pub follows_failure: bool,
    /// According to its settings.
    pub should_run: bool,
    /// Another instance of its group runs.
    pub has_sibling: bool,
    pub manager_unit: Option<String>,
}

impl ServiceHistory {
    pub(crate) fn follow(&mut self, life: &Life, now: Now) {
        let is_latest = |id: &str| self.run().is_some_and(|it| it.id == id);
        match life {
            Life::Unit(unit) => self.follow_unit(unit, now),
            Life::UnitIsUp(role) => self.learn_role(role),
            Life::UnitIsDown(down) => self.follow_down(down),
            Life::Container(container) => self.follow_container(container, now),
            Life::ContainerEnded { run, .. } | Life::QuadletEnded { run, .. }
                if !is_latest(run) => {}
            Life::ContainerEnded { was_stopped, was_killed, by_user, .. } => {
                self.was_stopped = self.was_stopped.max(*was_stopped).max(by_user.map(|_| false));
                // Podman sets this for any signal, also for a reload. So it must not make a check pass.
                self.was_killed |= *was_killed || *by_user == Some(true);
            }
            Life::QuadletEnded { was_stopped, .. } => {
                self.was_stopped = self.was_stopped.max(Some(*was_stopped == Some(true)));
                if was_stopped.is_none() {
                    self.record_ending(Ending::Unheard);
                }
            }
            Life::Stopping => self.was_stopped = Some(true),
            Life::Vanished => self.vanished = self.was_stopped.is_none().then_some(now.mono),
            Life::BehindSite => self.expected.origin.has_visitors |= self.expected.should_run,
            Life::Program(program) => self.follow_program(program, now),
            Life::ServesHost => self.expected.serves_host = true,
            Life::Unwanted => self.expected.should_run = false,
            Life::Mounted => self.expected.should_run = true,
            Life::Launched { manager } => {
                (self.was_seen_running, self.was_stopped) = (true, None);
                self.expected.manager_unit.clone_from(manager);
            }
            Life::StartedByStep => self.started_by_step = Some(now.mono),
            Life::Served(at) => self.served_at = self.served_at.max(Some(*at)),
            Life::Replicas { has_replicas, data_folder } => {
                self.record_replicas(*has_replicas, now.mono);
                self.data_folder = data_folder.clone().or(self.data_folder.take());
            }
            Life::Space(space) => self.space = *space,
        }
    }

    fn follow_run(&mut self, run: ServiceRun, clean_exits: u32, now: Now) {
        for _ in 0..self.record(run, clean_exits, now.mono) {
            self.expected.crashes.add(now.wall);
        }
    }

    fn follow_unit(&mut self, unit: &UnitRun, now: Now) {
        self.was_seen_running |= unit.is_active || self.has_run_since_last_look(unit);
        self.follow_run(unit.run.clone(), unit.clean_exits, now);
        if let Some(ending) =
            unit.ending.filter(|_| self.run().is_some_and(|it| it.id == unit.run.id))
        {
            self.record_ending(ending);
        }
        self.was_enabled |= unit.is_enabled;
        self.loaded = unit.loaded.or(self.loaded);
        if let Some(booted) = unit.booted.filter(|_| self.expected.was_up) {
            self.forget_restarts_of_boot(booted);
        }
    }

    /// Whether a known service has come up and crashed between two runs of its check, as in the first minute after a boot.
    fn has_run_since_last_look(&self, unit: &UnitRun) -> bool {
        let is_new = |earlier: &ServiceRun| {
            unit.active_enter >= earlier.started
                && (self.ending.is_none() || earlier.id != unit.run.id)
        };
        unit.ending == Some(Ending::ByItself)
            && self.expected.program.is_some()
            && self.run().is_some_and(is_new)
    }

    /// Many units of the system come and go. People only miss one with a port, or their own.
    fn learn_role(&mut self, role: &UnitRole) {
        let is_own = role.is_custom && role.purpose == Purpose::Permanent;
        let is_application = role.purpose != Purpose::Job
            && role.file_state == "enabled"
            && (role.has_port || is_own);
        let is_started_by_hand = matches!(role.purpose, Purpose::Permanent | Purpose::Unclear)
            && !role.starts_at_boot
            && !role.is_on_demand
            && (is_own || (role.has_port && role.file_state == "disabled"));
        let expected = &mut self.expected;
        expected.should_run |= !role.is_on_demand && (role.is_known || is_application);
        expected.was_up = expected.should_run || is_started_by_hand;
        expected.is_system = role.is_of_package && (!role.has_port || role.has_guests);
        expected.had_users |= role.has_port || role.runs_containers;
        expected.program.clone_from(&role.program);
    }

    pub const fn awaits_cause_of_stop(&self) -> bool {
        self.was_seen_running && self.was_stopped_in_update.is_none()
    }

    fn follow_down(&mut self, down: &UnitDown) {
        if self.awaits_cause_of_stop() {
            self.was_stopped_in_update =
                Some(self.ending != Some(Ending::ByItself) && down.was_installing);
        }
        let is_given_up = (self.was_seen_running && !down.has_failed)
            || down.is_missing
            || (self.was_enabled && !down.starts_at_boot);
        let expected = &mut self.expected;
        expected.has_failed_job =
            down.has_timer && (down.has_failed || (!down.has_run && expected.has_failed_job));
        expected.was_up &= !is_given_up || down.is_shutdown;
    }

    fn follow_container(&mut self, container: &ContainerRun, now: Now) {
        self.follow_run(container.run.clone(), container.clean_exits, now);
        if let Some(origin) = &container.origin {
            let expected = &mut self.expected;
            // Many services of Compose lack a restart policy, but a job listens on no port.
            expected.should_run = container.is_permanent
                || (container.is_of_project && (expected.should_run || container.listens));
            (self.was_seen_running, expected.origin) = (true, origin.clone());
        }
        self.was_stopped = self.was_stopped.max(container.is_stopping.then_some(true));
    }

    fn follow_program(&mut self, program: &ProgramRun, now: Now) {
        let earlier = self.run().filter(|_| program.follows_failure);
        let restarts = earlier.map_or(0, |run| run.restarts + 1);
        if !program.run.id.is_empty() {
            self.follow_run(ServiceRun { restarts, ..program.run.clone() }, 0, now);
        }
        let is_stopped = program.end.is_some_and(End::is_intended);
        self.was_seen_running |= program.runs;
        self.seen_ended_at = program.end.map(|_| self.seen_ended_at.unwrap_or(now.mono));
        // A later agent wouldn't know of a stop after a crash.
        self.was_stopped = self.was_stopped.max(is_stopped.then_some(true));
        let (expected, is_retired) = (&mut self.expected, is_stopped && program.has_sibling);
        expected.should_run =
            program.should_run && !is_retired && (program.runs || expected.should_run);
        expected.manager_unit.clone_from(&program.manager_unit);
    }
}
