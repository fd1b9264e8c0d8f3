//! The answer to `hearten status`: the state of the mesh, and what Hearten leaves alone.

use super::{
    StatusView,
    discovery::UnwatchedRow,
    holds::HoldRow,
    old_recipes,
    risks::RiskRow,
    secrets::MissingSecret,
    service_warnings::{HELD_STARTS, holds_starts},
    services::ServiceRow,
    standing_approvals::StandingApprovalRow,
};
use crate::concern::{Area, Concern};
use protocol::{
    agent::Agent,
    types::{
        report::ARCHITECTURE,
        time::{Now, Timestamp},
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const SERVICES_NAMED_MAX: usize = 10;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PauseRow {
    pub host: String,
    /// `manual`, `apt` or `operator`.
    source: String,
    #[schemars(with = "super::envelope::Time")]
    pub until: Timestamp,
    pub reason: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "StatusView")]
pub struct FullStatus {
    #[serde(flatten)]
    pub mesh: StatusView,
    /// The hosts that have paused their repairs.
    #[serde(default)]
    pub pauses: Vec<PauseRow>,
    /// The number of active alerts that make no check fail.
    #[serde(default)]
    unmatched_alerts: usize,
    /// The number of missed or failed jobs that no check selects.
    #[serde(default)]
    unwatched_jobs: usize,
    /// Which repairs are off, and which hosts to upgrade. Only while the mesh has hosts from before the previous release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    old_hosts: Option<String>,
    /// Only `hearten status` asks the hosts for this.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub missing_secrets: Vec<MissingSecret>,
    /// The gaps in the coverage of the local host. Only `hearten status` looks for this.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub unwatched: Vec<UnwatchedRow>,
    /// Whether a member of a large mesh has answered from its slice, because no voter has.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    partial: bool,
    /// The runbooks that `hearten discover --apply` should replace.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    outdated_runbooks: Vec<String>,
    /// The open incidents that may still run a step of such a runbook.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    outdated_incidents: Vec<String>,
    /// Whether the standing recipes are from before `programs` and `work`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    lacks_recipes: bool,
    /// Whether `[limits]` keeps hosts without a quorum from starting their crashed services.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    holds_starts: bool,
    /// Warnings if only one host has a vote, or the operator's key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub single_points: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub holds: Vec<HoldRow>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    standing_approvals: Vec<StandingApprovalRow>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub risks: Vec<RiskRow>,
    /// The hosts of each kind of processor, if there are several kinds.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(skip)]
    pub architectures: BTreeMap<String, Vec<String>>,
    /// Each as its name and its state.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    troubled_jobs: Vec<(String, String)>,
    /// The services and sites, those with problems first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    services: Vec<ServiceRow>,
}

impl PauseRow {
    /// Whether an operator has signed it, and can end it from anywhere.
    pub fn is_ordered(&self) -> bool {
        self.source == protocol::record::pause::PauseSource::Operator.as_str()
    }
    pub fn all(agent: &Agent, now: Now) -> Vec<Self> {
        let of_host = agent.ledger().roster().members().flat_map(|(peer, member)| {
            agent.pauses_of(peer, now).into_iter().map(|(pause, until)| Self {
                host: member.info().name.to_string(),
                source: pause.source.as_str().to_owned(),
                until,
                reason: pause.reason.clone(),
            })
        });
        of_host.collect()
    }
}

fn architectures(agent: &Agent) -> BTreeMap<String, Vec<String>> {
    let mut all = BTreeMap::<String, Vec<String>>::new();
    for (peer, member) in agent.ledger().roster().members() {
        if let Some(kind) = agent.view().report(peer).and_then(|it| it.facts.get(ARCHITECTURE)) {
            all.entry(kind.clone()).or_default().push(member.info().name.to_string());
        }
    }
    if all.len() > 1 { all } else { BTreeMap::new() }
}

fn troubled_jobs(agent: &Agent) -> Vec<(String, String)> {
    let open = agent.ledger().open_incidents().filter_map(|it| it.trigger.job());
    let states = open.filter_map(|name| {
        let job = agent.ledger().whole()?.job_store().named(name)?;
        let state =
            job.trouble.is_some().then(|| super::state_of_job(job, agent.ledger().last_at()));
        Some((name.to_string(), state?.to_owned()))
    });
    states.take(SERVICES_NAMED_MAX).collect()
}

/// Names the first one, and the command that lists all.
fn first_of<T>(all: &[T], text: impl Fn(&T) -> String, command: &str) -> Option<String> {
    let (first, rest) = all.split_first()?;
    let rest = if rest.is_empty() { String::new() } else { format!(", and {} more", rest.len()) };
    Some(format!("{}{rest}; see `hearten {command}`", text(first)))
}

impl FullStatus {
    pub fn of(agent: &Agent, now: Now) -> Self {
        let at = agent.log_now(now);
        let mut mesh = StatusView::of(agent, at);
        if agent.ledger().is_slice() {
            // `hearten status --check` prints no notes, and must not call an unknown state OK.
            let unknown = "the storm brake, maintenance and proposals are unknown without a voter";
            mesh.host_problems.push(format!("{}: {unknown}", mesh.own));
        }
        Self {
            mesh,
            pauses: PauseRow::all(agent, now),
            unmatched_alerts: agent.ledger().unmatched_alerts(at),
            unwatched_jobs: agent.context().unwatched_jobs().count(),
            old_hosts: agent.ledger().old_hosts_warning(),
            missing_secrets: Vec::new(),
            unwatched: Vec::new(),
            partial: agent.ledger().is_slice(),
            outdated_runbooks: old_recipes::runbooks(agent),
            outdated_incidents: old_recipes::incidents(agent),
            lacks_recipes: old_recipes::lacks_new_ones(agent),
            holds_starts: holds_starts(agent.ledger().documents().documents()),
            single_points: agent.context().first_host_warnings(),
            holds: HoldRow::all(agent.ledger().package_holds(at)),
            standing_approvals: StandingApprovalRow::all(agent, at),
            risks: RiskRow::all(agent),
            architectures: architectures(agent),
            troubled_jobs: troubled_jobs(agent),
            services: ServiceRow::all(agent),
        }
    }

    pub fn services(&self) -> &[ServiceRow] {
        &self.services
    }

    pub fn outdated_incidents_note(&self) -> Option<String> {
        self.dangerous_incidents().map(|it| it.headline)
    }

    fn dangerous_incidents(&self) -> Option<Concern> {
        let (warning, remedy) = (
            old_recipes::incident_warning(&self.outdated_incidents)?,
            old_recipes::INCIDENT_REMEDY,
        );
        let note = format!("DANGER: {warning}; end them with `{remedy}`");
        Some(Area::Versions.problem(warning, remedy).in_status(note))
    }

    /// The concerns about versions and documents. `hearten doctor` shows them too.
    pub fn setup_concerns(&self) -> Vec<Concern> {
        let remedy = old_recipes::REMEDY;
        let old_hosts = self.old_hosts.as_ref();
        let outdated = old_recipes::warning(&self.outdated_runbooks).map(|it| {
            let note = format!("DANGER: {it}\nupgrade all hosts, and run `{remedy}`");
            Area::Versions.problem(it, remedy).in_status(note)
        });
        let lacking = self.lacks_recipes.then(|| {
            let summary = "programs, processes and visitors are not watched";
            Area::Services.warning(summary, remedy).in_status(format!("{summary}: run `{remedy}`"))
        });
        let held = self.holds_starts.then(|| {
            Area::Services
                .warning(HELD_STARTS, "hearten document show limits")
                .in_status(HELD_STARTS)
        });
        let counts = [(self.unmatched_alerts, "alert"), (self.unwatched_jobs, "job")];
        let counts = counts.into_iter().filter(|(count, _)| *count > 0).map(|(count, what)| {
            let summary = format!("no check handles {}", protocol::text::counted(count, what));
            let command = format!("hearten {what} list");
            Area::Services
                .warning(&summary, &command)
                .in_status(format!("{summary}: see `{command}`"))
        });
        let old_hosts =
            old_hosts.map(|it| Area::Versions.problem(it, "hearten help upgrades").in_status(it));
        let single = [old_hosts, outdated, self.dangerous_incidents(), lacking, held];
        single.into_iter().flatten().chain(counts).collect()
    }

    /// One line for each thing that is not repaired, or not safely.
    pub fn notes(&self) -> Vec<String> {
        self.notes_with(&self.services)
    }

    /// The notes below a table of the services.
    pub fn notes_without_services(&self) -> Vec<String> {
        self.notes_with(&[])
    }

    fn notes_with(&self, services: &[ServiceRow]) -> Vec<String> {
        let paused = self.pauses.iter().map(|PauseRow { host, until, reason, .. }| {
            format!("{host} is paused until {until}: {reason}")
        });
        let concerns = self.setup_concerns();
        let partial = self
            .partial
            .then(|| "no voter answers, so most hosts and incidents are missing here".to_owned());
        let jobs = self.troubled_jobs.iter();
        let jobs =
            jobs.map(|(name, state)| format!("job \"{name}\": {state}; see `hearten job list`"));
        let ignored = self.mesh.hosts.iter().flat_map(|host| {
            let names = host.ignored_names().into_iter().filter(|name| !name.starts_with("risk-"));
            names.map(|name| format!("{name} on {}", host.name))
        });
        let ignored = Vec::from_iter(ignored);
        let ignored = ignored.first().map(|first| match ignored.len() {
            ..=3 => format!("ignored: {}", ignored.join(", ")),
            count => format!("ignored: {first}, and {} more; see `hearten host show`", count - 1),
        });
        let down = services.iter().filter(|one| one.is_down()).take(SERVICES_NAMED_MAX);
        partial
            .into_iter()
            .chain(down.map(|one| format!("{}: {}", one.name, one.summary())))
            .chain(jobs)
            .chain(concerns.iter().flat_map(|it| it.headline.lines()).map(str::to_owned))
            .chain(self.single_points.iter().cloned())
            .chain(first_of(&self.risks, |it| it.concern().headline, "doctor"))
            .chain(paused)
            .chain(self.holds.iter().take(SERVICES_NAMED_MAX).map(HoldRow::sentence))
            .chain(ignored)
            .chain(first_of(
                &self.unwatched,
                |it| format!("not watched on {}: {}", it.host, it.what),
                "discover",
            ))
            .chain(self.missing_secrets.iter().map(ToString::to_string))
            .collect()
    }
}
