//! Finds the services that a failure involves, and reads their states and their logs.

use super::{
    investigation::Investigation,
    loads::{RUNS_FOR, before_now, loaded},
    logs::{Logged, recent_since},
    service_files::{logs_of, logs_of_program},
};
use crate::{
    containers::Container,
    managers::systemd::activation::Target,
    managers::{
        engines::service::age,
        program_service::ProgramService,
        programs,
        systemd::{ActiveState, journal},
    },
    services::{members::Members, uptime},
    sites::Site,
    system::{Facts, service_memory::wall_clock},
};
use node_disk::blocking::run_blocking;
use protocol::types::time::Timestamp;
use protocol_changes::{Failure, Service, ServiceNow, internal::earlier, log_lines::ports_in};
use std::{collections::BTreeSet, time::Duration};

pub(super) const INVOLVED_MAX: usize = 10;

/// The errors of a running service count from this long before the last pass of the check.
const ERRORS_WITHIN: Duration = Duration::from_secs(30);
const ORDERS_WITHIN: Duration = Duration::from_secs(300);

/// The state of a service according to its manager.
#[derive(Default)]
struct Managed {
    down_for: Option<Duration>,
    loaded_for: Duration,
    members: Option<Members>,
    /// The process that writes the logs of a program.
    manager: Option<i32>,
    logged: Logged,
}

impl Investigation {
    /// Follows the errors from one service to the next. Without an error that names a port, its files lead the way.
    pub(super) async fn involved(&self, facts: &Facts) -> Vec<ServiceNow> {
        let mut all = Vec::new();
        if let Some(name) = &self.symptom.service {
            all.extend(self.look_at(facts, name).await);
        }
        let (mut next, began_at) = (0, Failure::began_at(self.passed_at));
        let found = crate::sites::all(facts).await;
        let sites = found.as_ref().as_ref().map_or(&[][..], |it| &it.sites);
        let mut backends = self.backends_of_site(sites);
        while let Some(user) = all.get(next).cloned().filter(|_| all.len() < INVOLVED_MAX) {
            next += 1;
            let (own, quote) = (self.services.get(&user.name), user.quote.unwrap_or_default());
            let is_foreign = |port: &u16| own.is_none_or(|own| !own.ports.contains(port));
            let ports: BTreeSet<u16> = ports_in(&quote).into_iter().filter(is_foreign).collect();
            let has_moved = !self.services.values().any(|it| it.is_named(&ports, &quote));
            let is_named = |other: &Service| {
                other.is_named(&ports, &quote) || (has_moved && other.was_named(&ports, &quote))
            };
            // If a service can't start and its error is about no connection, other services don't matter.
            let may_need_others =
                user.down_since.is_none() || quote.is_empty() || quote.contains("onnect");
            let has_lead = !ports.is_empty() || self.services.values().any(is_named);
            // The other sites of a server have backends of their own.
            let backends = backends
                .take()
                .filter(|all| self.services.iter().any(|it| all.iter().any(|at| is_at(it, at))));
            let uses = |other: (&String, &Service)| match &backends {
                Some(all) => all.iter().any(|target| is_at(other, target)),
                None => own.is_some_and(|own| own.uses(other.1)),
            };
            // A port in an error says nothing here, because each container has its own ports.
            let needs = |name: &String| match &backends {
                Some(all) if !all.contains(&Target::Container(user.name.clone())) => {
                    all.contains(&Target::Container(name.clone()))
                }
                Some(_) | None => {
                    let mut routed = sites
                        .iter()
                        .filter(|it| it.unit == user.name)
                        .flat_map(Site::backend_containers);
                    own.is_some_and(|own| own.needs.contains(name)) || routed.any(|it| it == name)
                }
            };
            let manager = own
                .and_then(|it| it.manager.clone())
                .or_else(|| facts.services().get(&user.name).expected.manager_unit);
            for (name, other) in &self.services {
                let is_used = (may_need_others
                    && (needs(name) || (!has_lead && uses((name, other)))))
                    || manager.as_ref() == Some(name)
                    || own.is_some_and(|own| own.shares_code_with(other));
                let is_inside = other.is_container && other.manager.as_ref() == Some(&user.name);
                if is_inside
                    || all.iter().any(|one| one.name == *name)
                    || !(is_named(other) || is_used)
                    || all.len() >= INVOLVED_MAX
                {
                    continue;
                }
                let found = self.look_at(facts, name).await;
                all.extend(
                    found.filter(|it| {
                        is_named(other) || it.down_since.is_none_or(|at| at >= began_at)
                    }),
                );
            }
        }
        all
    }

    /// Where the server of a failing site passes its requests on to.
    fn backends_of_site(&self, sites: &[Site]) -> Option<Vec<Target>> {
        let url = self.symptom.summary.split(' ').next()?;
        let site = sites.iter().find(|site| site.url == url)?;
        Some(site.backends.clone()).filter(|all| !all.is_empty())
    }

    /// From when lines are usual, and from when they are recent.
    fn lines_since(&self, service: &Service, is_down: bool) -> [Timestamp; 2] {
        let began_at = if is_down {
            Failure::began_at(self.passed_at)
        } else {
            earlier(self.passed_at, ERRORS_WITHIN)
        };
        [self.well_since, recent_since(began_at, service.good_load(self.passed_at))]
    }

    async fn journal(&self, source: &str, service: &Service, is_down: bool) -> Logged {
        Logged::of_journal(
            source,
            self.lines_since(service, is_down),
            service.good_load(self.passed_at),
        )
        .await
    }

    async fn of_unit(&self, facts: &Facts, name: &str, service: &Service) -> Option<Managed> {
        let state = facts
            .systemd()
            .unit(name)
            .await
            .inspect_err(|why| tracing::debug!(%why, "no state"))
            .ok()?;
        let is_young = state.restarts() > 0 && uptime().saturating_sub(state.started()) < RUNS_FOR;
        let loops = is_young || facts.services().get(name).crash_loop(uptime()).is_some();
        let is_down =
            loops || !matches!(state.active_state, ActiveState::Active | ActiveState::Reloading);
        let loaded_for = uptime().saturating_sub(loaded(&facts.places().proc, &state));
        // Its other processes are programs, sessions or jobs.
        let has_guests =
            state.main_pid != 0 && (state.spares_children() || self.has_programs(name));
        Some(Managed {
            down_for: is_down.then_some(loaded_for),
            loaded_for,
            members: Some(if has_guests {
                Members::One(state.main_pid)
            } else {
                Members::Cgroup(state.control_group.clone())
            }),
            manager: None,
            logged: self.journal(&format!("--unit={name}"), service, is_down).await,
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
        let mut logged = Logged::default();
        if name.starts_with("systemd/") && !service.cgroup.is_empty() {
            logged = self
                .journal(&format!("_SYSTEMD_CGROUP={}", service.cgroup), service, is_down)
                .await;
        }
        let members = found.program.runs().then(|| found.members());
        Some(Managed {
            down_for: is_down.then_some(ended_for),
            loaded_for,
            members,
            manager: Some(found.manager.pid),
            logged,
        })
    }

    async fn of_container(&self, facts: &Facts, name: &str, service: &Service) -> Option<Managed> {
        let found =
            Container::find(name, None).await.inspect_err(|why| tracing::debug!(%why, "no state"));
        let Ok(container) = found else {
            return self.gone(service).filter(|_| self.symptom.service.as_deref() == Some(name));
        };
        let [started, finished] = container.details.state.times().map(age);
        let loops = facts.services().get(&container.key()).crash_loop(uptime()).is_some();
        let is_down = loops || container.details.state.status != "running";
        Some(Managed {
            down_for: is_down.then_some(finished),
            loaded_for: started,
            members: (!is_down).then_some(Members::Container(container.details.state.pid)),
            manager: None,
            logged: Logged::of_container(&container, self.lines_since(service, is_down)).await,
        })
    }

    pub(super) async fn look_at(&self, facts: &Facts, name: &str) -> Option<ServiceNow> {
        let mut service = self.services.get(name).cloned().unwrap_or_default();
        let (managed, unit) = if programs::is_program(name) {
            let of_user = service.cgroup.split('/').find(|part| part.starts_with("user@"));
            (self.of_program(facts, name, &service).await, service.manager.as_deref().or(of_user))
        } else if name.contains('.') && !service.is_container {
            (self.of_unit(facts, name, &service).await, Some(name))
        } else {
            (self.of_container(facts, name, &service).await, service.manager.as_deref())
        };
        let Managed { down_for, loaded_for, members, manager, mut logged } = managed?;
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
            (self.lines_since(&service, down_for.is_some()), self.has_programs(name));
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
                None => service.logs.extend(logs_of(&proc, &pids).take(super::touches::LOGS_MAX)),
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
        let loaded_at = if down_for.is_some() { wall_clock() } else { before_now(loaded_for) };
        let (name, down_since) = (name.to_owned(), down_for.map(before_now));
        Some(ServiceNow {
            name,
            down_since,
            loaded_at,
            lines,
            quote,
            starts,
            orders,
            ..ServiceNow::default()
        })
    }
}

pub(super) fn is_at((name, service): (&String, &Service), target: &Target) -> bool {
    match target {
        Target::Container(own) => own == name,
        Target::Tcp { port, .. } => {
            service.ports.contains(port) || service.former_ports.contains(port)
        }
        Target::Unix(path) => {
            let real = path.canonicalize().unwrap_or_else(|_gone| path.clone());
            service
                .sockets
                .union(&service.former_sockets)
                .any(|it| real.ends_with(it.trim_start_matches('/')))
        }
    }
}
