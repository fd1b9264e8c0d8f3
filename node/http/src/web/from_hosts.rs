//! What a page shows that is not in the ledger. The hosts are asked before the agent is locked.

use super::resource::Parameters;
use crate::{
    backend::{Backend, Fetched},
    service_hosts::ServiceHosts,
};
use axum::http::Uri;
use futures::future::join_all;
use node_api::views::{
    StepOutputView,
    check_history::hosts_running,
    discovery::FoundService,
    find_peer,
    service::{ChosenService, ServiceAnswers},
    services::ServiceRow,
};
use node_probes::survey::Survey;
use protocol::{
    agent::Agent,
    document::Check,
    history::Period,
    types::{
        id::{IncidentId, Name, PeerId},
        time::Timestamp,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A first view doesn't wait longer for a host. The next update has its answer.
const HISTORY_WITHIN: Duration = Duration::from_millis(60);

const OUTPUT_WITHIN: Duration = Duration::from_millis(300);

/// Each of them is asked for its history.
pub(super) const HOSTS_PER_PAGE: usize = 20;

#[derive(Debug, Default)]
pub struct FromHosts {
    /// For the first page of an empty mesh.
    pub(super) services: Vec<FoundService>,
    pub(super) output: Option<StepOutputView>,
    pub(super) diagnosis: Option<node_changes::Diagnosis>,
    pub(super) drill: Option<Result<protocol::drill_report::DrillReport, node_api::Failure>>,
    /// A host is missing while it is being asked.
    pub(super) histories: BTreeMap<PeerId, Fetched>,
    pub(super) surveys: BTreeMap<PeerId, Survey>,
    /// With the host that has sent them.
    pub(super) service: Option<(PeerId, ServiceAnswers)>,
}

/// The hosts on the page of a check.
pub(super) struct ShownHosts {
    pub(super) rows: Vec<PeerId>,
    /// The host whose metrics are shown.
    pub(super) charted: Option<PeerId>,
    pub(super) matching: usize,
}

/// A mesh that is younger than an hour has too little for the bars of a day.
pub(super) fn period(agent: &Agent, now: Timestamp, query: &Parameters) -> Period {
    let chosen = Period::ALL.into_iter().find(|period| period.as_str() == query.text("period"));
    let is_young = || {
        agent.ledger().roster().members().all(|(_, one)| one.joined_at >= Period::Hour.start(now))
    };
    chosen.unwrap_or_else(|| if is_young() { Period::Hour } else { Period::Day })
}

pub(super) fn shown_hosts(agent: &Agent, check: &Check, query: &Parameters) -> ShownHosts {
    let (mut all, wanted) = (hosts_running(agent, check), query.text("q").to_lowercase());
    let chosen = all
        .iter()
        .find(|(_, member)| member.info().name.as_str() == query.text("host"))
        .map(|(peer, _)| *peer);
    all.retain(|(_, member)| {
        let mut labels = member.labels.iter().map(|(key, value)| format!("{key}={value}"));
        member.info().name.as_str().to_lowercase().contains(&wanted)
            || labels.any(|label| label.to_lowercase().contains(&wanted))
    });
    let rows = all.iter().skip(query.text("from").parse().unwrap_or(0)).take(HOSTS_PER_PAGE);
    let rows: Vec<PeerId> = rows.map(|(peer, _)| *peer).collect();
    ShownHosts { charted: chosen.or(rows.first().copied()), rows, matching: all.len() }
}

/// The services that a check watches on a host.
pub(super) fn services_of(agent: &Agent, peer: PeerId, check: &Name) -> BTreeSet<String> {
    let all = agent.view().report(peer).into_iter().flat_map(|report| report.checks.keys());
    let own = all.filter(|name| name.base() == *check);
    own.map(|name| agent.view().details(peer, name).service).filter(|it| !it.is_empty()).collect()
}

pub(super) fn chosen_service(
    agent: &Agent,
    query: &Parameters,
) -> Result<ChosenService, node_api::Failure> {
    let host = Some(query.text("host")).filter(|it| !it.is_empty());
    ChosenService::find(agent, query.text("name"), host, None)
}

/// The hosts whose load a page shows.
fn surveyed(agent: &Agent, uri: &Uri, query: &Parameters) -> Vec<PeerId> {
    let check = uri.path().strip_prefix("/checks/").and_then(|name| Name::parse(name).ok());
    if let Some(check) = check.and_then(|name| agent.ledger().documents().check(&name)) {
        let has_service = |peer: &PeerId| !services_of(agent, *peer, &check.name).is_empty();
        return Vec::from_iter(shown_hosts(agent, check, query).charted.filter(has_service));
    }
    let named = uri.path().strip_prefix("/hosts/");
    let hosts = agent.ledger().roster().running().filter(|(_, member)| {
        named.map_or(uri.path() == "/", |name| member.info().name.as_str() == name)
    });
    let hosts: Vec<PeerId> = hosts.map(|(peer, _)| peer).take(HOSTS_PER_PAGE + 1).collect();
    if hosts.len() > HOSTS_PER_PAGE { Vec::new() } else { hosts }
}

/// The hosts that are up and have a service. Each service gets one before any gets a second.
fn hosts_of_board(agent: &Agent) -> Vec<PeerId> {
    let (services, roster) = (ServiceRow::all(agent), agent.ledger().roster());
    let is_up =
        |peer: &PeerId| roster.is_running(*peer) && agent.view().is_alive(*peer) != Some(false);
    let first = services.iter().filter_map(|service| {
        service.hosts.iter().filter_map(|one| Some(find_peer(agent, &one.host)?.0)).find(is_up)
    });
    let checks: BTreeSet<&Name> =
        services.iter().flat_map(|service| &service.hosts).map(|one| &one.check).collect();
    let others = roster.running().map(|(peer, _)| peer).filter(|peer| {
        is_up(peer) && checks.iter().any(|check| agent.view().check(*peer, check).is_some())
    });
    let mut seen = BTreeSet::new();
    first.chain(others).filter(|peer| seen.insert(*peer)).take(HOSTS_PER_PAGE).collect()
}

/// The hosts whose history a page needs, and the check.
fn questions(agent: &Agent, uri: &Uri, query: &Parameters) -> Option<(Vec<PeerId>, Option<Name>)> {
    if uri.path() == "/" || (uri.path() == "/services" && query.text("name").is_empty()) {
        return Some((hosts_of_board(agent), None));
    }
    if let Some(name) = uri.path().strip_prefix("/hosts/") {
        let (peer, _) = find_peer(agent, name)
            .filter(|(peer, _)| !agent.ledger().roster().is_agentless(*peer))?;
        return Some((vec![peer], None));
    }
    let name = Name::parse(uri.path().strip_prefix("/checks/")?).ok()?;
    let ShownHosts { mut rows, charted, .. } =
        shown_hosts(agent, agent.ledger().documents().check(&name)?, query);
    rows.extend(charted.filter(|peer| !rows.contains(peer)));
    Some((rows, Some(name)))
}

impl FromHosts {
    pub(super) async fn gather(
        backend: &dyn Backend,
        services: &dyn ServiceHosts,
        uri: &Uri,
        is_first_page: bool,
    ) -> Self {
        let (mut found, query) =
            (Self::default(), Parameters::read(uri.query().unwrap_or_default()));
        if uri.path() == "/drill" {
            found.drill = backend.latest_drill().await.transpose();
        }
        if is_first_page {
            found.services = backend.found_services().await;
        }
        if let Some(id) =
            uri.path().strip_prefix("/incidents/").and_then(|id| IncidentId::parse(id).ok())
        {
            // Without an answer, the page says that the output is not known.
            found.output = tokio::time::timeout(OUTPUT_WITHIN, backend.step_output(id))
                .await
                .ok()
                .and_then(Result::ok);
            found.diagnosis = backend.diagnosis(id, OUTPUT_WITHIN).await;
        }
        let (hosts, check) = questions(&backend.agent(), uri, &query).unwrap_or_default();
        let now = backend.log_now();
        let surveyed = surveyed(&backend.agent(), uri, &query);
        let period = period(&backend.agent(), now, &query);
        let is_service = uri.path() == "/services" && !query.text("name").is_empty();
        // The page itself says why there is no such service.
        if let Some(Ok(chosen)) = is_service.then(|| chosen_service(&backend.agent(), &query)) {
            let answers = services.service((chosen.peer, chosen.row.name, period), OUTPUT_WITHIN);
            found.service = answers.await.map(|it| (chosen.peer, it));
        }
        let ask = async |host| {
            Some((host, backend.history(host, check.clone(), period, HISTORY_WITHIN).await?))
        };
        let survey = async |host| Some((host, backend.survey(host, HISTORY_WITHIN).await?));
        let (histories, surveys) = futures::join!(
            join_all(hosts.into_iter().map(ask)),
            join_all(surveyed.into_iter().map(survey))
        );
        found.histories = histories.into_iter().flatten().collect();
        found.surveys = surveys.into_iter().flatten().collect();
        found
    }

    /// As if all hosts of a page had given this answer. For benchmarks.
    pub fn with_history(agent: &Agent, path: &str, answer: &Fetched) -> Self {
        let hosts = path.parse().ok().and_then(|uri: Uri| {
            questions(agent, &uri, &Parameters::read(uri.query().unwrap_or_default()))
        });
        let histories = hosts.unwrap_or_default().0.into_iter().map(|host| (host, answer.clone()));
        Self { histories: histories.collect(), ..Self::default() }
    }
}
