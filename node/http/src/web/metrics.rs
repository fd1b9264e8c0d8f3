//! Metrics for Prometheus. Every host reports the whole mesh from its own replica. A host with a slice leaves
//! out what it can't count.
//!
//! No label contains the name of a host, so the number of series does not grow with the mesh.

use node_api::views::{self, IncidentRow, PeerState, StatusView};
use parking_lot::Mutex;
use prometheus_client::{
    encoding::text::encode,
    metrics::{
        counter::Counter,
        family::Family,
        gauge::{ConstGauge, Gauge},
        histogram::{Histogram, exponential_buckets},
    },
    registry::Registry,
};
use protocol::{
    agent::Agent,
    ledger::incident::Incident,
    types::{id::IncidentId, time::Timestamp},
};
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

type Labels = Vec<(&'static str, String)>;

/// The labels of a series.
macro_rules! labels {
    ($($name:ident = $value:expr),+) => {
        vec![$(crate::web::check_metrics::label(stringify!($name), json!($value).as_str().unwrap_or_default())),+]
    };
}

/// Finds each incident once, when it is over and all its notifications have a result.
#[derive(Debug, Default)]
pub(super) struct Finished {
    /// All incidents before this one were seen.
    next: u64,
    unfinished: Vec<IncidentId>,
}

impl Finished {
    pub(super) fn since_last_call<'a>(&mut self, agent: &'a Agent) -> Vec<&'a Incident> {
        let all = agent.ledger().incidents();
        let new = all.range(IncidentId(self.next)..).map(|(_, incident)| incident);
        let candidates = self.unfinished.iter().filter_map(|id| all.get(id)).chain(new);
        let (finished, rest): (Vec<_>, Vec<_>) =
            candidates.partition(|one| one.state.is_over() && one.notices_due().next().is_none());
        self.unfinished = rest.iter().map(|incident| incident.id).collect();
        self.next = all.keys().next_back().map_or(self.next, |last| last.0 + 1);
        // A repair without a quorum appears later, with the ID of its budget.
        let budgets = agent.ledger().budgets().flat_map(|budget| budget.ids());
        self.unfinished.extend(budgets.filter(|id| id.0 < self.next));
        self.unfinished.sort_unstable();
        finished
    }
}

/// Incidents with the number of a notification, or with `None` for the repair.
type Counted = BTreeSet<(IncidentId, Option<u32>)>;

/// The counters. They are kept between scrapes, because the ledger forgets old incidents.
#[derive(Debug)]
pub(super) struct Metrics {
    /// Earlier events do not count. After a restart, Prometheus would take them for new ones.
    started: Timestamp,
    /// With the results of unfinished incidents that were counted already.
    progress: Mutex<(Finished, Counted)>,
    incidents: Family<Labels, Counter>,
    repairs: Family<Labels, Counter>,
    notifications: Family<Labels, Counter>,
    pages_avoided: Counter,
    incident_duration: Family<Labels, Histogram>,
    step_duration: Family<Labels, Histogram>,
}

impl Metrics {
    pub(super) fn new(started: Timestamp) -> Self {
        // From a quarter of a second to four and a half hours.
        let durations = || {
            Family::<Labels, Histogram>::new_with_constructor(|| {
                Histogram::new(exponential_buckets(0.25, 4.0, 9))
            })
        };
        Self {
            started,
            progress: Mutex::default(),
            incidents: Family::default(),
            repairs: Family::default(),
            notifications: Family::default(),
            pages_avoided: Counter::default(),
            incident_duration: durations(),
            step_duration: durations(),
        }
    }

    pub(super) fn encode(
        &self,
        agent: &Agent,
        at: Timestamp,
        network: BTreeMap<String, u64>,
        own_checks: &[protocol::history::Excerpt],
    ) -> Result<String, fmt::Error> {
        // Prometheus can only see the first increase of a series that it has already seen as 0.
        for runbook in agent.ledger().documents().runbooks() {
            for result in ["helped", "not-helped"] {
                self.repairs
                    .get_or_create(&labels!(runbook = runbook.name, result = result))
                    .inc_by(0);
            }
        }
        if !agent.ledger().is_slice() {
            self.update(agent);
        }
        let events = Family::<Labels, Counter>::default();
        for (event, count) in network {
            events.get_or_create(&labels!(event = event)).inc_by(count);
        }
        let mut registry = Registry::with_prefix("hearten");
        registry.register("incidents", "Finished incidents", self.incidents.clone());
        registry.register("repairs", "Repairs by result", self.repairs.clone());
        registry.register("notifications", "Notifications by result", self.notifications.clone());
        registry.register(
            "pages_avoided",
            "Repairs for which no one was notified",
            self.pages_avoided.clone(),
        );
        registry.register(
            "incident_duration_seconds",
            "Time from opening to end",
            self.incident_duration.clone(),
        );
        registry.register(
            "step_duration_seconds",
            "Time from assignment to outcome",
            self.step_duration.clone(),
        );
        registry.register("network_events", "Network and gossip counters of this host", events);
        gauges(&mut registry, agent, at);
        super::check_metrics::register(&mut registry, agent, at, own_checks);
        let mut text = String::new();
        encode(&mut text, &registry).map(|()| text)
    }

    fn update(&self, agent: &Agent) {
        let (finished, counted) = &mut *self.progress.lock();
        for incident in finished.since_last_call(agent) {
            self.count_results(incident, counted);
            if incident.closed_at > Some(self.started) {
                self.count(agent, incident);
            }
        }
        counted.retain(|(id, _)| finished.unfinished.binary_search(id).is_ok());
        for incident in
            finished.unfinished.iter().filter_map(|id| agent.ledger().incidents().get(id))
        {
            self.count_results(incident, counted);
        }
    }

    /// Counts the repair and the notifications as soon as their results are known.
    fn count_results(&self, incident: &Incident, counted: &mut Counted) {
        let mut is_new = |at, number| at > self.started && counted.insert((incident.id, number));
        let ended = incident.handed_over_at().or(incident.closed_at);
        if !incident.attempts.is_empty() && ended.is_some_and(|at| is_new(at, None)) {
            let runbook = incident.plan.as_ref().map(|plan| &plan.name);
            let result = if incident.was_repaired() { "helped" } else { "not-helped" };
            self.repairs.get_or_create(&labels!(runbook = runbook, result = result)).inc();
        }
        for notice in &incident.notices {
            if let Some((at, delivered, _)) = &notice.done
                && is_new(*at, Some(notice.number))
            {
                let labels = labels!(notifier = notice.notifier, delivered = delivered.as_str());
                self.notifications.get_or_create(&labels).inc();
            }
        }
    }

    fn count(&self, agent: &Agent, incident: &Incident) {
        let trigger = views::TriggerView::of(agent, &incident.trigger);
        let runbook = incident.plan.as_ref().map(|plan| &plan.name);
        self.incidents
            .get_or_create(&labels!(state = incident.state.as_str(), trigger = trigger.kind()))
            .inc();
        let seconds =
            |from: Timestamp, to: Option<Timestamp>| to.unwrap_or(from).since(from).as_secs_f64();
        self.incident_duration
            .get_or_create(&labels!(runbook = runbook))
            .observe(seconds(incident.opened_at, incident.closed_at));
        for attempt in &incident.attempts {
            self.step_duration
                .get_or_create(&labels!(runbook = runbook))
                .observe(seconds(attempt.assigned_at, attempt.ended_at));
        }
        let is_silent = !incident.has_notified() && !incident.is_run_by_hand();
        self.pages_avoided.inc_by(u64::from(incident.was_repaired() && is_silent));
    }
}

/// A gauge that counts how often each set of labels occurs.
fn counted(all: impl IntoIterator<Item = Labels>) -> Family<Labels, Gauge> {
    let family = Family::<Labels, Gauge>::default();
    for labels in all {
        family.get_or_create(&labels).inc();
    }
    family
}

fn count_mesh(registry: &mut Registry, agent: &Agent, status: &StatusView, at: Timestamp) {
    let ledger = agent.ledger();
    let hosts = status.hosts.iter().map(|host| labels!(state = host.state));
    registry.register("hosts", "Hosts by state", counted(hosts));
    let up = status.hosts.iter().filter(|host| host.state == PeerState::Up);
    let results =
        up.filter_map(|host| agent.view().report(host.id)).flat_map(|report| &report.checks);
    // A compromised host could invent checks.
    let results = results.filter(|(name, _)| ledger.documents().check(name).is_some());
    let results =
        results.map(|(name, state)| labels!(check = name, verdict = state.verdict.as_str()));
    registry.register("check_results", "Hosts by check and verdict", counted(results));
    let row = |incident| IncidentRow::of(agent, incident, at);
    let open = ledger
        .open_incidents()
        .map(row)
        .map(|row| labels!(state = row.state, trigger = row.trigger.kind()));
    registry.register("incidents_open", "Open incidents", counted(open));
    let held =
        ledger.open_incidents().filter(|one| one.is_on_hold()).filter_map(|one| row(one).waiting);
    registry.register(
        "repairs_on_hold",
        "Repairs that a rule holds back",
        counted(held.map(|it| labels!(reason = it.code))),
    );
    let jobs = ledger.whole().into_iter().flat_map(|whole| whole.job_store().jobs());
    let jobs = jobs.map(|job| labels!(state = views::state_of_job(job, at)));
    registry.register("jobs", "Jobs by state", counted(jobs));
}

fn gauges(registry: &mut Registry, agent: &Agent, at: Timestamp) {
    let (ledger, status) = (agent.ledger(), StatusView::of(agent, at));
    let build = labels!(version = env!("CARGO_PKG_VERSION"), mesh = status.mesh);
    registry.register("build_info", "Always 1", counted([build]));
    if !ledger.is_slice() {
        count_mesh(registry, agent, &status, at);
    }
    let size = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    let heard = status.hosts.iter().filter(|host| agent.view().is_alive(host.id) == Some(true));
    for (name, help, value) in [
        ("frozen", "1 while repairs are frozen", status.frozen.is_some().into()),
        ("storm_brake", "1 while the storm brake is on", status.brake.is_some().into()),
        ("notifiers", "Configured notifiers", size(ledger.documents().notifiers().count())),
        (
            "notifications_pending",
            "Notifications without a result",
            size(ledger.notices_due().count()),
        ),
        (
            "notifications_failing",
            "Open incidents with a failed notification",
            size(status.failed_notifications.len()),
        ),
        ("revision", "The revision of the documents", status.revision),
        ("raft_quorum", "1 if this host knows a leader with a quorum", status.quorum.into()),
        ("raft_leader", "1 if this host leads", agent.raft_status().leads.into()),
        ("raft_term", "The current term", status.term),
        ("raft_voters", "Hosts that vote", size(agent.raft_status().voters.len())),
        ("raft_applied_index", "The last applied log entry", ledger.position().index),
        ("gossip_peers", "Hosts that gossip hears", size(heard.count())),
    ] {
        if !ledger.is_slice()
            || !matches!(name, "storm_brake" | "notifications_pending" | "notifications_failing")
        {
            registry.register(
                name,
                help,
                ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX)),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn quote_in_an_item_is_escaped() {
        assert_eq!(
            labels!(check = "disks:/2.5\" disk"),
            [("check", "disks:/2.5\\\" disk".to_owned())]
        );
    }
}
