//! Collects the facts about a failure that `protocol_watch` asks for, and that `protocol_changes` ranks.

use crate::{
    contract, exhaustion, given::Runs, holders, host_lookups::HostLookups, inputs,
    involved::INVOLVED_MAX, leftovers, logs::LogSizes, lookup::Lookup, shortages::Shortages,
    store::Store, waits,
};
use node_disk::blocking::run_blocking;
use node_system::{
    HostError, HostResult,
    facts::{FRESH, Facts, filesystems::Filesystem, processes, sockets},
    inventory::is_installed,
    managers::engines::listing,
    services::uptime,
};
use parking_lot::Mutex;
use protocol::types::{
    report::{Server, SharedCause},
    time::Timestamp,
};
use protocol_changes::{
    Basis, Failure, History, HostNames, Record, ServiceNow, Services, Undo, findings_with_plans,
};
use protocol_watch::{
    Causes, Explanation, Leads, LogText, Search, SiteRoute,
    shortage::{Flood, ReliefPlan},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

const WORKERS_MAX: usize = 256;

/// A failing check.
#[derive(Debug, Clone, Default)]
pub struct Symptom {
    pub check: String,
    pub summary: String,
    /// The unit with its type, or the container.
    pub service: Option<String>,
    /// The path of a check of a disk.
    pub disk: Option<String>,
    /// It is a check of the memory.
    pub is_of_memory: bool,
    /// Requests get no answer in time.
    pub hangs: bool,
    pub hosts: HostNames,
}

pub(super) struct Investigation {
    pub(super) store: Store,
    pub(super) history: History,
    pub(super) services: Services,
    pub(super) sizes: LogSizes,
    pub(super) symptom: Symptom,
    /// The lines of an earlier outage are not usual.
    pub(super) well_since: Timestamp,
    /// For a running service, only the lines from this time on can be about the failure.
    pub(super) logs_since: Timestamp,
    pub(super) last_outage: Option<[Timestamp; 2]>,
    pub(super) passed_at: Timestamp,
    pub(super) failed_at: Timestamp,
    /// Whether to search a full disk for the owner that has grown.
    pub(super) is_thorough: bool,
    /// The logs that it has read, by service.
    pub(super) logs: Mutex<BTreeMap<String, LogText>>,
    /// The processes that it has found, by service.
    pub(super) pids: Mutex<BTreeMap<String, Vec<i32>>>,
}

impl Investigation {
    pub(super) fn record<'a>(
        &'a self,
        host: &'a Lookup<'_>,
        involved: &'a [ServiceNow],
    ) -> Record<'a> {
        let Self { history, services, passed_at, .. } = self;
        Record { history, services, host, relations: host, involved, passed_at: *passed_at }
    }

    /// A further file that these services would load with this undo.
    pub(super) async fn other_edit(
        mut self,
        facts: &Facts,
        names: &[String],
        undo: Vec<Undo>,
    ) -> HostResult<Option<String>> {
        let mut involved = Vec::new();
        for name in names {
            // Only then does a container count that is gone, as it is between two starts by its unit.
            self.symptom.service = Some(name.clone());
            involved.push(
                self.look_at(facts, name).await.ok_or(format!("the state of {name} is unknown"))?,
            );
        }
        let find = move || {
            let lookup = Lookup(&self.store, &self.services);
            let edits = self.record(&lookup, &involved).other_edits(&undo);
            edits.first().map(|it| it.subject.to_string())
        };
        run_blocking(find).await.map_err(HostError::from)
    }

    pub(super) fn search<'a>(&'a self, sites: &'a [SiteRoute]) -> Search<'a> {
        let Symptom { check, summary, service, .. } = &self.symptom;
        let (services, passed_at) = (&self.services, self.passed_at);
        Search { services, sites, check, summary, service: service.as_deref(), passed_at }
    }

    /// `sites` has the names of the sites.
    pub(super) async fn explain(
        self,
        (facts, shortages): (&Facts, &Shortages),
        mut involved: Vec<ServiceNow>,
        (routes, sites): (Vec<SiteRoute>, BTreeSet<String>),
        runs: &Runs,
    ) -> HostResult<Explanation> {
        involved.iter_mut().for_each(|one| one.given = runs.of(&one.name).to_vec());
        let leads = self.search(&routes).leads(&involved);
        let (filesystems, host) = (facts.filesystems().await, facts.clone());
        let memory = if leads.lacks_memory {
            known(shortages.holder_before_kill(facts).await)
        } else {
            None
        };
        let full = full_disk(filesystems.as_ref().as_deref().unwrap_or_default(), &leads).cloned();
        let space = match &full {
            Some(full) if self.is_thorough => {
                Some(what_fills(full, known(shortages.grower_on(facts, &full.mount).await)))
            }
            other => other.as_ref().map(|it| what_fills(it, None)),
        };
        let flood = match leads.visited_ports.is_empty() {
            true => None,
            false => {
                known(shortages.flood(facts, |port| leads.visited_ports.contains(&port)).await)
            }
        };
        let containers = listing::all(facts, FRESH).await;
        let rank = move || {
            let (search, proc) = (self.search(&routes), &host.places().proc);
            let containers = containers.as_ref().as_ref().ok();
            let mut wanted = leads.wanted_ports.iter();
            let port = wanted.find_map(|(unit, ports)| holders::of_port(proc, unit, ports));
            let failed = involved.first().filter(|it| {
                // The lock of a database may be that of a server on another host.
                it.down_since.is_some()
                    && self.services.get(&it.name).is_none_or(|it| !it.is_container)
                    && !host.services().get(&it.name.as_str().into()).is_database
            });
            let leftover = failed.and_then(|it| leftovers::named_in(proc, &it.lines));
            let left = leftover
                .iter()
                .map(|it| format!("{it} is from before the boot, and no process holds it"));
            let (stuck, spent) = self.examine_processes(proc, &mut involved).unzip();
            let (spent, mut closed_ports) = (spent.flatten(), leads.refused_ports);
            for (socket, _) in sockets::listeners(proc) {
                closed_ports.remove(&socket.local.port());
            }
            let has_shortage = space.is_some()
                || port.is_some()
                || memory.is_some()
                || flood.is_some()
                || (stuck.is_some() && spent.is_none())
                || !closed_ports.is_empty();
            let failure = Failure {
                history: &self.history,
                services: &self.services,
                host: &Lookup(&self.store, &self.services),
                relations: &Lookup(&self.store, &self.services),
                summary: &self.symptom.summary,
                passed_at: self.passed_at,
                failed_at: self.failed_at,
                last_outage: self.last_outage,
                involved: &involved,
                shortages: &Vec::from_iter(
                    space
                        .into_iter()
                        .chain(flood.as_ref().map(Flood::to_string))
                        .chain(port)
                        .chain(memory)
                        .chain(stuck)
                        .chain(left),
                ),
                closed_ports: &closed_ports,
                sites: &sites,
                hosts: &self.symptom.hosts,
            };
            let mut findings =
                findings_with_plans(&failure, &|all| contract::plan_offer(&self.store, all));
            host.shared::<crate::unmanaged::Unmanaged>()
                .add_to(&mut findings.diagnosis.findings.causes);
            inputs::record(&self.symptom.check, &failure, std::mem::take(&mut self.logs.lock()));
            let shared_cause = full.as_ref().map(|full| SharedCause::Disk(full.mount.clone()));
            let is_inside = |it: &Server| containers.is_some_and(|all| all.is_inside(&it.host));
            let named = leads.named_server.filter(|it| !is_inside(it));
            let causes = Causes {
                has_change: findings.has_change,
                has_shortage,
                spent: spent.as_deref(),
                server: named.as_ref(),
                container: leads.lost_server.as_ref().filter(|it| is_inside(it)),
            };
            let conditions = host.services().ask(|it| it.conditions(&search, &involved, uptime()));
            let restart =
                search.restart(&involved, (&causes, &conditions), &HostLookups(containers));
            let hangs = |name: &str| {
                spent.as_deref() == Some(name) || host.services().ask(|it| it.hangs(name, uptime()))
            };
            let hanging = search.hanging_backend(&involved, hangs).filter(|_| !findings.has_change);
            // A start that has lacked space may work now, whatever it has left behind.
            let culprit =
                hanging.map(str::to_owned).or(findings.service.filter(|_| !leads.lacks_space));
            // If no change explains the failure, the service may have lost its server.
            let mentioned = search
                .only_server(&involved, restart.as_ref().map(|it| &it.suspect.id.name))
                .filter(|_| findings.diagnosis.differences.is_empty() && full.is_none());
            let flood = flood.filter(|_| findings.undo.is_empty());
            let is_flooded = flood.is_some();
            let relief = flood
                .filter(|it| !it.culprits.is_empty() && is_installed("nft"))
                .map(ReliefPlan::Block);
            relief.iter().for_each(|it| it.add_to(&mut findings.diagnosis));
            Explanation {
                relief,
                is_flooded,
                restart,
                awaits_backend: false,
                leftover: leftover.filter(|_| !findings.has_change),
                is_plain_edit: !findings.needs_person && search.is_plain_edit(&findings.undo),
                server: named.or(mentioned),
                servers: involved
                    .iter()
                    .filter_map(|it| self.services.get(&it.name))
                    .flat_map(|it| it.servers())
                    .collect(),
                basis: findings.basis,
                hidden_at: findings.hidden_at,
                times: (self.passed_at, self.failed_at),
                diagnosis: findings.diagnosis,
                undo: findings.undo,
                first: findings.first,
                is_careful: true,
                edit: findings.edit,
                packages: findings.packages,
                involved: involved.iter().map(|one| one.name.clone()).collect(),
                shared_cause: shared_cause.or(culprit.map(SharedCause::Service)),
            }
        };
        run_blocking(rank).await.map_err(HostError::from)
    }

    /// Describes the changes and failures of the services on this port, or on any, for a client on another host.
    /// Also returns the service whose change could be undone.
    pub(super) async fn for_client(
        self,
        facts: &Facts,
        port: Option<u16>,
        since: Timestamp,
        runs: &Runs,
    ) -> HostResult<(String, Option<String>)> {
        let serves = |it: &protocol_changes::Service| {
            it.ports.union(&it.former_ports).any(|own| port.is_none_or(|port| *own == port))
        };
        let (mut involved, proc) = (Vec::new(), facts.places().proc.clone());
        for (name, _) in self.services.iter().filter(|(_, it)| serves(it)).take(INVOLVED_MAX) {
            let found = self.look_at(facts, name).await;
            involved.extend(found.map(|one| ServiceNow { given: runs.of(name).to_vec(), ..one }));
        }
        let rank = run_blocking(move || {
            let shortages =
                Vec::from_iter(self.examine_processes(&proc, &mut involved).map(|it| it.0));
            let failure = Failure {
                history: &self.history,
                services: &self.services,
                host: &Lookup(&self.store, &self.services),
                relations: &Lookup(&self.store, &self.services),
                summary: "",
                passed_at: self.passed_at,
                failed_at: self.failed_at,
                last_outage: self.last_outage,
                involved: &involved,
                shortages: &shortages,
                closed_ports: &BTreeSet::new(),
                sites: &BTreeSet::new(),
                hosts: &self.symptom.hosts,
            };
            let found =
                findings_with_plans(&failure, &|all| contract::plan_offer(&self.store, all));
            let is_later = !matches!(found.basis, Basis::Time(at) if at < since);
            let cause = failure.for_client(since);
            let has_undo = is_later && !found.undo.is_empty() && !cause.is_empty();
            (cause, found.service.filter(|_| has_undo))
        });
        rank.await.map_err(HostError::from)
    }

    /// Returns what keeps the processes from working, with their service if that lies in them alone. Also notes what
    /// they wait for. This call blocks.
    fn examine_processes(
        &self,
        proc: &Path,
        involved: &mut [ServiceNow],
    ) -> Option<(String, Option<String>)> {
        let (pids, all) = (self.pids.lock(), sockets::read(proc).unwrap_or_default());
        let serves = |name: &String| {
            self.services.get(name).is_some_and(|it| !it.ports.is_empty() || !it.sockets.is_empty())
        };
        let victims = Vec::from_iter(pids.keys().filter(|it| serves(it)).map(String::as_str));
        let flood = pids.keys().find_map(|name| {
            exhaustion::of_connections(proc, &all, (name, self.services.get(name)?), &victims)
        });
        let mut running = involved.iter_mut().rev().filter(|one| one.down_since.is_none());
        flood.map(|it| (it, None)).or_else(|| {
            running.find_map(|ServiceNow { name, waiting, .. }| {
                let own = pids.get(name)?.iter().take(WORKERS_MAX);
                let workers = Vec::from_iter(own.filter_map(|pid| processes::one(proc, *pid)));
                let stuck = workers.iter().find_map(|one| exhaustion::of_process(proc, name, one));
                if stuck.is_some() || !self.symptom.hangs {
                    return stuck.map(|it| (it, Some(name.clone())));
                }
                *waiting = waits::of_workers(proc, name, &workers, &self.services);
                waits::of_lock(proc, name, &workers, &all).map(|it| (it, None))
            })
        })
    }
}

/// The other findings don't depend on this one.
fn known<T>(found: HostResult<Option<T>>) -> Option<T> {
    found.inspect_err(|why| tracing::info!(%why, "a shortage could not be examined")).ok()?
}

/// A full disk on which an involved service has files.
fn full_disk<'a>(all: &'a [Filesystem], leads: &Leads) -> Option<&'a Filesystem> {
    let mut used = leads.paths.iter().filter_map(|path| holders::filesystem_of(all, path));
    let full = used.find(|it| holders::is_full(it));
    let full = full.or(all.iter().find(|it| leads.lacks_space && holders::is_full(it)))?;
    // Its check has the shortest of its mount points. Only a real device has one name.
    let same = all.iter().filter(|it| it.device == full.device && it.device.starts_with('/'));
    same.min_by_key(|it| it.mount.len()).or(Some(full))
}

fn what_fills(full: &Filesystem, grower: Option<String>) -> String {
    let lacks_inodes = full.space.is_some_and(|it| it.inodes_percent > it.used_percent);
    let state = if lacks_inodes { "has no free inodes" } else { "is full" };
    format!("{} {state}{}", full.mount, grower.map(|it| format!(": {it}")).unwrap_or_default())
}
