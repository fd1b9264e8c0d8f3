//! Finds the services that a failure involves, and reads their states and their logs.

use crate::{
    investigation::Investigation,
    loads::{RUNS_FOR, before_now, loaded},
    logs,
    service_files::{logs_of, logs_of_program},
};
use node_disk::blocking::run_blocking;
use node_system::{
    facts::{Facts, service_memory::wall_clock},
    managers::{
        engines::{Container, service::age},
        program_service::ProgramService,
        systemd::{ActiveState, journal, stopping_job::stopping_job},
    },
    services::{members::Members, uptime},
};
use protocol_changes::{Service, ServiceNow};
use protocol_watch::{
    LogText, LogTimes, ServiceId, SiteRoute,
    life::{End, Exit, Phase},
};
use std::time::Duration;

pub(super) const INVOLVED_MAX: usize = 10;

const ORDERS_WITHIN: Duration = Duration::from_secs(300);

/// The state of a service according to its manager.
#[derive(Default)]
struct Managed {
    down_for: Option<Duration>,
    loaded_for: Duration,
    /// A signal has ended a run that had come up, and no start has followed. So it has loaded no later change.
    was_killed: bool,
    has_rejected_reload: bool,
    members: Option<Members>,
    /// The process that writes the logs of a program.
    manager: Option<i32>,
    logged: LogText,
    /// The time from the boot until someone has stopped it.
    stopped: Option<Duration>,
}

fn was_killed(end: End) -> bool {
    end.is_failure() && end.exit == Exit::Signal && end.ran_for >= RUNS_FOR
}

impl Investigation {
    pub(super) async fn involved(&self, facts: &Facts, sites: &[SiteRoute]) -> Vec<ServiceNow> {
        let (search, mut all, mut next) = (self.search(sites), Vec::new(), 0);
        if let Some(name) = &self.symptom.service {
            all.extend(self.look_at(facts, name).await);
        }
        while let Some(user) = all.get(next) {
            next += 1;
            let manager = facts.services().get(&user.name.as_str().into()).expected.manager_unit;
            for one in search.dependencies_of(user, manager.as_ref()) {
                if all.len() < INVOLVED_MAX && all.iter().all(|it| it.name != one.name) {
                    let found = self.look_at(facts, one.name).await;
                    all.extend(found.filter(|it| search.is_involved(one, it)));
                }
            }
        }
        all
    }

    fn log_times(&self, service: &Service, is_down: bool) -> LogTimes {
        let mut times = LogTimes::of(service, is_down, self.well_since, self.passed_at);
        if !is_down {
            times.recent_since = times.recent_since.max(self.logs_since);
        }
        times
    }

    async fn journal(&self, source: &str, service: &Service, is_down: bool) -> LogText {
        logs::of_journal(source, self.log_times(service, is_down)).await
    }

    async fn of_unit(&self, facts: &Facts, name: &str, service: &Service) -> Option<Managed> {
        let state = facts
            .systemd()
            .unit(name)
            .await
            .inspect_err(|why| tracing::debug!(%why, "no state"))
            .ok()?;
        let is_young = state.restarts() > 0 && uptime().saturating_sub(state.started()) < RUNS_FOR;
        let loops =
            is_young || facts.services().get(&ServiceId::unit(name)).crash_loop(uptime()).is_some();
        let is_down =
            loops || !matches!(state.active_state, ActiveState::Active | ActiveState::Reloading);
        let loaded_for = uptime().saturating_sub(loaded(&facts.places().proc, &state));
        let history = facts.services().get(&ServiceId::unit(name));
        let was_killed = !loops && state.final_end_after(history.ending).is_some_and(was_killed);
        let good_for = uptime().saturating_sub(history.loaded.unwrap_or(state.active_enter));
        // Its other processes are programs, sessions or jobs.
        let has_guests =
            state.main_pid != 0 && (state.spares_children() || self.has_programs(name));
        Some(Managed {
            down_for: is_down.then_some(loaded_for),
            loaded_for: if was_killed { good_for } else { loaded_for },
            was_killed,
            has_rejected_reload: !is_down && state.has_failed_reload(),
            members: Some(if has_guests {
                Members::One(state.main_pid)
            } else {
                Members::Cgroup(state.control_group.clone())
            }),
            manager: None,
            logged: self.journal(&format!("--unit={name}"), service, is_down).await,
            stopped: (state.active_state == ActiveState::Inactive).then_some(state.active_exit),
        })
    }

    fn has_programs(&self, unit: &str) -> bool {
        self.services.values().any(|it| !it.is_container && it.manager.as_deref() == Some(unit))
    }

    /// For a program or a container that its manager no longer has.
    fn gone(&self, service: &Service) -> Option<Managed> {
        let was_there = self.passed_at.since(service.seen_at) < Duration::from_secs(2 * 86_400);
        was_there.then(|| Managed {
            down_for: Some(wall_clock().since(self.failed_at)),
            ..Managed::default()
        })
    }

    async fn of_program(&self, facts: &Facts, name: &str, service: &Service) -> Option<Managed> {
        let Ok(found) = ProgramService::find(facts, name, false).await else {
            return self.gone(service);
        };
        let loaded_for = uptime().saturating_sub(found.program.run.started);
        let is_down = !found.program.runs() || found.history.crash_loop(uptime()).is_some();
        let ended_for =
            found.history.seen_ended_at.map_or(loaded_for, |at| uptime().saturating_sub(at));
        let mut logged = LogText::default();
        if name.starts_with("systemd/") && !service.cgroup.is_empty() {
            logged = self
                .journal(&format!("_SYSTEMD_CGROUP={}", service.cgroup), service, is_down)
                .await;
        }
        let members = found.program.runs().then(|| found.members());
        Some(Managed {
            down_for: is_down.then_some(ended_for),
            was_killed: matches!(found.facts.phase, Phase::Ended(end) if was_killed(end)),
            loaded_for,
            members,
            manager: Some(found.manager.pid),
            logged,
            ..Managed::default()
        })
    }

    async fn of_container(&self, facts: &Facts, name: &str, service: &Service) -> Option<Managed> {
        let found =
            Container::find(name, None).await.inspect_err(|why| tracing::debug!(%why, "no state"));
        let Ok(container) = found else {
            return self.gone(service).filter(|_| self.symptom.service.as_deref() == Some(name));
        };
        let [started, finished] =
            [container.details.state.times()[0], container.details.down_since()].map(age);
        let history = facts.services().get(&container.id());
        let loops = history.crash_loop(uptime()).is_some();
        let was_stopped = container.has_ended() && history.was_stopped == Some(true);
        let is_down = loops || container.details.state.status != "running";
        let end = End {
            was_requested: history.was_stopped,
            exit: Exit::of_code(container.details.state.exit_code),
            ran_for: started.saturating_sub(finished),
            was_retried: loops,
            age: finished,
        };
        Some(Managed {
            down_for: is_down.then_some(finished),
            was_killed: container.has_ended()
                && !loops
                && !container.details.has_failed_start()
                && was_killed(end),
            loaded_for: started,
            members: (!is_down).then_some(Members::Container(container.details.state.pid)),
            logged: logs::of_container(&container, self.log_times(service, is_down)).await,
            stopped: was_stopped.then(|| uptime().saturating_sub(finished)),
            ..Managed::default()
        })
    }

    pub(super) async fn look_at(&self, facts: &Facts, name: &str) -> Option<ServiceNow> {
        let mut service = self.services.get(name).cloned().unwrap_or_default();
        let (managed, unit) = if protocol_watch::is_program(name) {
            let of_user = service.cgroup.split('/').find(|part| part.starts_with("user@"));
            (self.of_program(facts, name, &service).await, service.manager.as_deref().or(of_user))
        } else if name.contains('.') && !service.is_container {
            (self.of_unit(facts, name, &service).await, Some(name))
        } else {
            (self.of_container(facts, name, &service).await, service.manager.as_deref())
        };
        let Managed {
            down_for,
            loaded_for,
            was_killed,
            has_rejected_reload,
            members,
            manager,
            mut logged,
            stopped,
        } = managed?;
        let job = match stopped {
            Some(at) if self.symptom.service.as_deref() != Some(name) => {
                stopping_job(facts, name, at).await
            }
            Some(_) | None => None,
        };
        let [mut starts, orders] = match unit {
            Some(unit) => {
                journal::starts_and_orders(unit, wall_clock().since(self.passed_at) + ORDERS_WITHIN)
                    .await
            }
            None => Default::default(),
        };
        // A manager runs, whether its program does or not.
        starts.retain(|_| unit == Some(name));
        let (since, has_programs) =
            (self.log_times(&service, down_for.is_some()), self.has_programs(name));
        if has_programs {
            let others = || self.services.values().filter(|it| it.manager.is_some());
            service.logs.retain(|log| others().all(|it| !it.logs.contains(log)));
        }
        let (sizes, summary) = (self.sizes.clone(), self.symptom.summary.clone());
        let (proc, own) = (facts.places().proc.clone(), name.to_owned());
        let read = run_blocking(move || {
            let pids = members.map(|it| it.pids(&proc)).unwrap_or_default();
            // A log can get another name at each start.
            match manager {
                Some(manager) => service.logs.extend(logs_of_program(&proc, &own, &pids, manager)),
                None if has_programs => {}
                None => service.logs.extend(logs_of(&proc, &pids).take(crate::touches::LOGS_MAX)),
            }
            sizes.add_to(&mut logged, &service, since);
            (logged.new_lines(&summary, down_for.is_some()), logged, pids)
        });
        let ((lines, quote), logged, pids) = read.await.ok()?;
        // A manager that runs only logs the ends of its programs.
        let quote = quote.filter(|_| {
            !has_programs || down_for.is_some() || self.symptom.service.as_deref() == Some(name)
        });
        self.logs.lock().insert(name.to_owned(), logged);
        self.pids.lock().insert(name.to_owned(), pids);
        let loaded_at =
            if down_for.is_some() && !was_killed { wall_clock() } else { before_now(loaded_for) };
        let (name, down_since) = (name.to_owned(), down_for.map(before_now));
        Some(ServiceNow {
            waiting: job.map(|job| format!("{name} was stopped, {job}")),
            name,
            down_since,
            loaded_at,
            has_rejected_reload,
            lines,
            quote,
            starts,
            orders,
            ..ServiceNow::default()
        })
    }
}
