//! Follows what a running service does: its processes, its ports and queues, its visitors, and its backends.

use super::{
    access_logs::AccessLogs,
    backends::{Backends, Proxy},
    census::Census,
    loads::Loads,
    members::Members,
    serving,
};
use crate::system::{Facts, service_memory::uptime, sockets::Queues};
use node_disk::blocking::run_blocking;
use parking_lot::Mutex;
use protocol::{
    document::spec::CheckSpec,
    service::{ANSWERS_WITHIN, Backlog, BrokenRoute, Requests, RoleFault, SiteAnswer, Traffic},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::Duration,
};

const PORT_RETURNS_WITHIN: Duration = Duration::from_secs(18);

/// A server that has never served may still be starting.
const STARTS_WITHIN: Duration = Duration::from_secs(600);

/// The check of a failing site runs within this time. It speaks for the visitors only at first.
const SITE_RUNS_WITHIN: Duration = Duration::from_secs(15);
const SITE_EXPLAINS_FOR: Duration = Duration::from_secs(3_600);
const SITE_EXPLAINS_OTHERS_FOR: Duration = Duration::from_secs(180);

/// A running service.
#[derive(Debug, Clone)]
pub(crate) struct Subject {
    /// Its key in the history.
    pub(crate) key: String,
    pub(crate) members: Members,
    /// Changes with each start and reload.
    pub(crate) load: String,
    pub(crate) started: Duration,
    /// Its children are sessions or jobs.
    pub(crate) has_guests: bool,
    /// No other check follows its ports.
    pub(crate) needs_ports: bool,
    /// The file in which its manager keeps its output.
    pub(crate) output: Option<PathBuf>,
}

/// The text follows the name of the service.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WorkFault {
    #[error("{0}")]
    Role(RoleFault),
    #[error("no longer listens on port {0}")]
    Port(u16),
    #[error("accepts no connection, and {0} are waiting")]
    Backlog(u32),
    #[error("{0}")]
    Visitors(BrokenRoute),
    #[error("has no server left in its backend {0}")]
    Backend(String),
}

/// The news that the checks of sites and of visitors have for each other.
#[derive(Debug, Default)]
pub(crate) struct Visits {
    /// When a site of each server has last failed. `None` stands for any server.
    site_failed_at: Mutex<BTreeMap<Option<String>, Duration>>,
    /// When each server has last served all its visitors.
    served_at: Mutex<BTreeMap<String, Duration>>,
}

impl Visits {
    pub(crate) fn record_site_failure(&self, server: &str, lasted: Duration) {
        let limits =
            [(Some(server.to_owned()), SITE_EXPLAINS_FOR), (None, SITE_EXPLAINS_OTHERS_FOR)];
        let explained = limits.into_iter().filter(|(_, limit)| lasted < *limit);
        self.site_failed_at.lock().extend(explained.map(|(server, _)| (server, uptime())));
    }

    /// Whether the check of a site probably reports the errors of this server.
    fn are_explained(&self, server: &str) -> bool {
        let all = self.site_failed_at.lock();
        [None, Some(server.to_owned())]
            .iter()
            .filter_map(|key| all.get(key))
            .any(|at| uptime() < *at + SITE_RUNS_WITHIN)
    }

    pub(crate) fn are_served_by(&self, server: &str) -> bool {
        self.served_at.lock().get(server).is_some_and(|at| uptime() < *at + SITE_RUNS_WITHIN)
    }

    fn record(&self, server: &str, requests: &Requests) {
        let mut all = self.served_at.lock();
        all.retain(|name, at| name != server && uptime() < *at + SITE_RUNS_WITHIN);
        all.extend(requests.have_succeeded().then(|| (server.to_owned(), uptime())));
    }
}

#[derive(Debug, Default)]
struct Memory {
    census: Census,
    logs: AccessLogs,
    proxy: Option<Proxy>,
    backends: Backends,
    backlog: Backlog,
    traffic: Traffic,
    port_lost_at: Option<Duration>,
    lacked_backend: bool,
}

/// `is_accepted` says that an operator has closed the latest incident.
pub(crate) async fn examine(
    facts: &Facts,
    check: &CheckSpec,
    subject: Subject,
    is_accepted: bool,
) -> Result<Option<WorkFault>, String> {
    let (mut memory, proc) =
        (facts.run_memory().lock::<Memory>(check).await, facts.places().proc.clone());
    let queues = facts.queues().await;
    let read = run_blocking(move || {
        let requests = memory.read(&proc, &subject, queues.as_ref().as_ref()?);
        Ok::<_, String>((memory, subject, requests))
    });
    let (mut memory, subject, requests) = read.await.map_err(|error| error.to_string())??;
    if is_accepted {
        memory.traffic.accept();
        memory.backends.accept();
    }
    if subject.needs_ports {
        let drained = memory
            .census
            .queues
            .values()
            .filter_map(|(port, waiting)| port.filter(|_| *waiting == 0));
        let ports = Vec::from_iter(drained);
        serving::record_use(facts, &subject.key, [subject.started; 2], &ports).await?;
    }
    let own = memory.judge_processes(facts, &subject);
    Ok(own.or(memory.judge_visitors(facts, &subject, requests).await))
}

/// After a repair, only new errors say that visitors still fail.
pub(crate) async fn record_repair(facts: &Facts, check: &CheckSpec) {
    facts.run_memory().lock::<Memory>(check).await.traffic.record_repair(uptime());
}

impl Memory {
    /// This call blocks.
    fn read(&mut self, proc: &Path, subject: &Subject, host: &Queues) -> Requests {
        let is_new = self.census.take(proc, &subject.members.pids(proc), subject.has_guests, host);
        let requests = self.logs.read();
        if is_new || self.logs.is_outdated {
            // A daemon such as rsyslog only writes the logs of other servers.
            let servers =
                if self.census.queues.is_empty() { Vec::new() } else { self.census.leaders() };
            self.logs.find(proc, &servers, subject.output.clone());
            let first = self.census.members.first().filter(|(_, one)| one.name == "haproxy");
            self.proxy = first.and_then(|(pid, _)| Proxy::of(proc, *pid));
        }
        requests
    }

    fn judge_processes(&mut self, facts: &Facts, subject: &Subject) -> Option<WorkFault> {
        let (Census { members, queues, cpu_time, .. }, now) = (&self.census, uptime());
        let own = members.iter().take(if subject.has_guests { 0 } else { members.len() });
        let own = Vec::from_iter(own.map(|(_, one)| one.clone()));
        let open = BTreeSet::from_iter(queues.values().filter_map(|(port, _)| *port));
        let (mut role, mut missing) = (None, Vec::new());
        let history = facts.services().update(&subject.key, |history| {
            let roles = &mut history.expected.roles;
            if subject.has_guests {
                roles.begin(&subject.load);
            }
            if subject.needs_ports {
                missing = roles.record_ports(&open, &subject.load, now);
            }
            role = roles.record(&own, &subject.load, now);
        });
        let runs_for = now.saturating_sub(subject.started);
        self.port_lost_at = missing.first().map(|_| self.port_lost_at.unwrap_or(now));
        let is_lost = |at: Duration| {
            now >= at + PORT_RETURNS_WITHIN
                && (runs_for >= ANSWERS_WITHIN || at + PORT_RETURNS_WITHIN < subject.started)
        };
        let port = missing.first().filter(|_| self.port_lost_at.is_some_and(is_lost));
        let waiting = queues.values().map(|(_, waiting)| *waiting).max().unwrap_or(0);
        let has_started = runs_for >= STARTS_WITHIN || history.has_served_since(subject.started);
        let is_stuck = self.backlog.record(waiting, *cpu_time, now) && has_started;
        role.map(WorkFault::Role)
            .or(port.copied().map(WorkFault::Port))
            .or(is_stuck.then_some(WorkFault::Backlog(waiting)))
    }

    async fn judge_visitors(
        &mut self,
        facts: &Facts,
        subject: &Subject,
        requests: Requests,
    ) -> Option<WorkFault> {
        let (visits, now) = (facts.shared::<Visits>(), uptime());
        visits.record(&subject.key, &requests);
        if let Some(proxy) = &self.proxy {
            match proxy.table().await {
                Ok(table) => self.backends.record(&table, now),
                // Its own check reports a proxy that hangs.
                Err(error) => tracing::debug!(%error, "the backends of HAProxy are unknown"),
            }
        }
        let missed = self.backends.first_missed();
        self.lacked_backend &= missed.is_some();
        if requests == Requests::default()
            && self.traffic.errors_since().is_none()
            && missed.is_none()
        {
            return None;
        }
        let loads = Loads::of(facts).await;
        self.traffic.record(requests, loads.changed, now);
        if visits.are_explained(&subject.key) {
            self.traffic.forget_new_errors();
        } else if let Some((since, _)) = missed {
            self.lacked_backend |=
                now >= since + SiteAnswer::None.tolerated_for(loads.has_start_since(since));
        }
        let backend = missed
            .filter(|_| self.lacked_backend)
            .map(|(_, name)| WorkFault::Backend(name.to_owned()));
        backend.or_else(|| {
            self.traffic.judge(|since| loads.has_start_since(since)).map(WorkFault::Visitors)
        })
    }
}
