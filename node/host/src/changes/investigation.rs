//! Collects the facts about a failure that `protocol_changes` ranks.

use super::{
    given::Runs,
    holders, inputs,
    loads::{RUNS_FOR, before_now, loaded},
    logs::{LogSizes, Logged, recent_since},
    store::{Lookup, Store},
};
use crate::{
    containers::Container,
    managers::{engines::service::age, systemd::ActiveState},
    services::uptime,
    system::{Facts, filesystems::Filesystem, service_memory::wall_clock, sockets},
};
use node_disk::blocking::run_blocking;
use parking_lot::Mutex;
use protocol::{
    internal::{Server, SharedCause},
    types::time::Timestamp,
};
use protocol_changes::{
    Diagnosis, Failure, History, Service, ServiceNow, Services, Undo,
    internal::other_edit,
    log_lines::{ports_in, server_in},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const INVOLVED_MAX: usize = 6;

/// A failing check.
#[derive(Debug, Clone, Default)]
pub struct Symptom {
    pub check: String,
    pub summary: String,
    /// The unit with its type, or the container.
    pub service: Option<String>,
    /// The path of a check of a disk.
    pub disk: Option<String>,
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Explanation {
    pub diagnosis: Diagnosis,
    pub undo: Vec<Undo>,
    /// The service of the check, and then those that it uses.
    pub involved: Vec<String>,
    /// Whether `undo` is only one change, of settings. Release 0.3.0 has offered more.
    pub is_careful: bool,
    #[serde(skip)]
    pub shared_cause: Option<SharedCause>,
    /// The other host, and the port there, that an error names.
    #[serde(skip)]
    pub server: Option<Server>,
}

pub(super) struct Investigation {
    pub(super) store: Store,
    pub(super) history: History,
    pub(super) services: Services,
    pub(super) sizes: LogSizes,
    pub(super) symptom: Symptom,
    pub(super) passed_at: Timestamp,
    pub(super) failed_at: Timestamp,
    /// Whether to search a full disk for its largest file.
    pub(super) is_thorough: bool,
    /// The logs that it has read, by service.
    pub(super) logs: Mutex<BTreeMap<String, Logged>>,
}

impl Investigation {
    /// A further file that these services would load with this undo.
    pub(super) async fn other_edit(
        self,
        facts: &Facts,
        names: &[String],
        undo: Vec<Undo>,
    ) -> Result<Option<String>, String> {
        let mut involved = Vec::new();
        for name in names {
            involved.push(
                self.look_at(facts, name).await.ok_or(format!("the state of {name} is unknown"))?,
            );
        }
        let find = move || {
            other_edit(
                (&self.history, &self.services, &Lookup(&self.store, &self.services)),
                &involved,
                &undo,
            )
        };
        run_blocking(find).await.map_err(|error| error.to_string())
    }

    pub(super) async fn explain(
        self,
        facts: &Facts,
        mut involved: Vec<ServiceNow>,
        runs: &Runs,
    ) -> Result<Explanation, String> {
        involved.iter_mut().for_each(|one| one.given = runs.of(&one.name).to_vec());
        let sites = crate::sites::all(facts).await;
        let sites =
            sites.as_ref().iter().flat_map(|all| &all.sites).filter_map(|site| site.name.clone());
        let sites = BTreeSet::from_iter(sites);
        let (filesystems, proc) = (facts.filesystems().await, facts.places().proc.clone());
        let is_killed =
            |line: &String| ["oom", "OOM", "out of memory"].iter().any(|it| line.contains(it));
        let lacks_memory = involved.iter().flat_map(|one| &one.lines).any(is_killed);
        let memory = if lacks_memory { holders::of_memory(facts).await } else { None };
        let rank = move || {
            let filesystems = filesystems.as_ref().as_deref().unwrap_or_default();
            let full = self.full_disk(filesystems, &involved);
            let space = full.and_then(|full| {
                let holder =
                    self.is_thorough.then(|| holders::of_space(&proc, filesystems, full)).flatten();
                match (&self.symptom.disk, holder) {
                    (Some(_), holder) => holder,
                    (None, Some(holder)) => Some(format!("{} is full: {holder}", full.mount)),
                    (None, None) => Some(format!("{} is full", full.mount)),
                }
            });
            let lacks_port = |one: &&ServiceNow| {
                one.down_since.is_some() || one.lines.iter().any(|it| it.contains("in use"))
            };
            let down = involved.iter().filter(lacks_port);
            let port = down.rev().find_map(|one| {
                let service = self.services.get(&one.name).filter(|it| !it.is_container)?;
                let in_use = one.lines.iter().filter(|line| line.contains("in use"));
                let ports =
                    in_use.flat_map(|line| ports_in(line)).chain(service.ports.clone()).collect();
                holders::of_port(&proc, &one.name, &ports)
            });
            let failure = Failure {
                history: &self.history,
                services: &self.services,
                host: &Lookup(&self.store, &self.services),
                summary: &self.symptom.summary,
                passed_at: self.passed_at,
                failed_at: self.failed_at,
                involved: &involved,
                shortages: &Vec::from_iter(space.into_iter().chain(port).chain(memory)),
                closed_ports: &self.closed_ports(&proc, &involved),
                sites: &sites,
            };
            let findings = failure.findings();
            inputs::record(&self.symptom.check, &failure, std::mem::take(&mut self.logs.lock()));
            let shared_cause = full.map(|full| SharedCause::Disk(full.mount.clone()));
            let mut quotes = involved.iter().rev().filter_map(|one| one.quote.as_deref());
            // Without a change of its own, a service that has ended may have lost its server.
            let ended = involved.iter().rfind(|one| one.down_since.is_some());
            let ended =
                ended.filter(|_| findings.diagnosis.differences.is_empty() && full.is_none());
            let mentioned = || self.services.get(&ended?.name)?.only_server();
            Explanation {
                server: quotes.find_map(server_in).or_else(mentioned),
                diagnosis: findings.diagnosis,
                undo: findings.undo,
                is_careful: true,
                involved: involved.iter().map(|one| one.name.clone()).collect(),
                shared_cause: shared_cause.or(findings.service.map(SharedCause::Service)),
            }
        };
        run_blocking(rank).await.map_err(|error| error.to_string())
    }

    /// The full disk of the check, or one on which an involved service has files.
    fn full_disk<'a>(
        &self,
        all: &'a [Filesystem],
        involved: &[ServiceNow],
    ) -> Option<&'a Filesystem> {
        if let Some(path) = &self.symptom.disk {
            let is_short = |it: &&Filesystem| {
                it.space.is_some_and(|it| it.used_percent.max(it.inodes_percent) >= 90)
            };
            return holders::filesystem_of(all, path).filter(is_short);
        }
        let known = involved.iter().filter_map(|one| self.services.get(&one.name));
        let paths = known.flat_map(|it| it.roots.iter().map(|root| &root.path).chain(&it.logs));
        let mut used = paths.filter_map(|path| holders::filesystem_of(all, path));
        let lacks_space =
            involved.iter().flat_map(|one| &one.lines).any(|it| it.contains("No space left"));
        used.find(|it| holders::is_full(it))
            .or(all.iter().find(|it| lacks_space && holders::is_full(it)))
    }

    /// The local ports that an error names, and that no service has had.
    fn closed_ports(&self, proc: &std::path::Path, involved: &[ServiceNow]) -> BTreeSet<u16> {
        let is_local = |line: &&str| {
            line.contains("refused")
                && ["127.0.0.1", "localhost"].iter().any(|it| line.contains(it))
        };
        let quotes = involved.iter().filter_map(|one| one.quote.as_deref()).filter(is_local);
        let mut ports: BTreeSet<u16> = quotes.flat_map(ports_in).collect();
        let open: Vec<u16> =
            sockets::listeners(proc).iter().map(|(socket, _)| socket.local.port()).collect();
        ports.retain(|port| {
            !open.contains(port) && self.services.values().all(|it| !it.ports.contains(port))
        });
        ports
    }

    /// Follows the errors from one service to the next. Without an error that names a port, its files lead the way.
    pub(super) async fn involved(&self, facts: &Facts) -> Vec<ServiceNow> {
        let mut all = Vec::new();
        if let Some(name) = &self.symptom.service {
            all.extend(self.look_at(facts, name).await);
        }
        let (mut next, began_at) = (0, Failure::began_at(self.passed_at));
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
            for (name, other) in &self.services {
                let is_used =
                    may_need_others && !has_lead && own.is_some_and(|own| own.uses(other));
                if all.iter().any(|one| one.name == *name)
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

    async fn look_at(&self, facts: &Facts, name: &str) -> Option<ServiceNow> {
        let service = self.services.get(name).cloned().unwrap_or_default();
        let good_load = service.good_load(self.passed_at);
        let since = recent_since(Failure::began_at(self.passed_at), good_load);
        let (down_for, loaded_for, mut logged) = if name.contains('.') && !service.is_container {
            let state = facts
                .systemd()
                .unit(name)
                .await
                .inspect_err(|why| tracing::debug!(%why, "no state"))
                .ok()?;
            let is_young =
                state.restarts() > 0 && uptime().saturating_sub(state.started()) < RUNS_FOR;
            let loops = is_young || facts.services().get(name).crash_loop(uptime()).is_some();
            let is_down = loops
                || !matches!(state.active_state, ActiveState::Active | ActiveState::Reloading);
            let changed_for = uptime().saturating_sub(loaded(&facts.places().proc, &state));
            (
                is_down.then_some(changed_for),
                changed_for,
                Logged::of_unit(name, since, good_load).await,
            )
        } else {
            let container = Container::find(name, None)
                .await
                .inspect_err(|why| tracing::debug!(%why, "no state"))
                .ok()?;
            let [started, finished] = container.details.state.times().map(age);
            let loops = facts.services().get(&container.key()).crash_loop(uptime()).is_some();
            let is_down = loops || container.details.state.status != "running";
            (is_down.then_some(finished), started, Logged::of_container(&container, since).await)
        };
        let (sizes, summary) = (self.sizes.clone(), self.symptom.summary.clone());
        let read = run_blocking(move || {
            sizes.add_to(&mut logged, &service, since);
            (logged.new_lines(&summary, down_for.is_some()), logged)
        });
        let ((lines, quote), logged) = read.await.ok()?;
        self.logs.lock().insert(name.to_owned(), logged);
        let loaded_at = if down_for.is_some() { wall_clock() } else { before_now(loaded_for) };
        Some(ServiceNow {
            name: name.to_owned(),
            down_since: down_for.map(before_now),
            loaded_at,
            lines,
            quote,
            given: Vec::new(),
        })
    }
}
