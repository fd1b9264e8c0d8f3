//! Asks a host for what the page of a service shows, or for the owners of its disks, and answers such questions.

use crate::{cluster::peer_client, context::Daemon, history::queries, outgoing};
use futures::future::join_all;
use node_api::{
    Exit, Failure,
    host_requests::HostUseView,
    peer_fields::{DescribeRequest, ReadLogRequest, UseRequest},
    peer_messages::{PeerRequest, PeerResponse},
    views::{
        find_peer,
        service::{ChosenService, LogEnd, ServiceAnswers, ServiceView},
        service_names::checks_of,
        services::states_on,
    },
};
use node_changes::{
    description::{ServiceDescription, describe_service, logs_of_service},
    shortage::UseReport,
};
use protocol::{
    history::{Excerpt, Period},
    record::log_request::SignedLogRequest,
    types::{id::PeerId, numbered::Numbered, operators::Scope},
};
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(10);
const CHECKS_MAX: usize = 8;
const LOG_LINES: usize = 30;
const LINE_BYTES_MAX: usize = 500;

/// A request must not name any unit or container, but only one that is watched here.
fn check_watched(daemon: &Daemon, name: &str) -> Result<(), String> {
    let is_watched = states_on(&daemon.agent(), daemon.me).iter().any(|it| it.0 == name);
    is_watched.then_some(()).ok_or_else(|| "this host doesn't watch that service".to_owned())
}

pub(crate) async fn own_description(
    daemon: &Daemon,
    name: &str,
) -> Result<ServiceDescription, String> {
    check_watched(daemon, name)?;
    // One at a time, so that requests can't overload the host.
    let _turn = daemon.checks.discovery.description_turn.lock().await;
    let mut found = describe_service(&daemon.host.changes, &daemon.host.facts, name).await?;
    let titles = found.changes.iter_mut().map(|it| &mut it.title);
    for text in titles.chain(found.gaps.iter_mut().flatten()).chain([&mut found.version]) {
        *text = outgoing::redacted(daemon, text).into();
    }
    Ok(found.limited_to(daemon.agent().ledger().format()))
}

async fn description(
    daemon: &Daemon,
    peer: PeerId,
    name: &str,
) -> Result<ServiceDescription, Failure> {
    if peer == daemon.me {
        return Box::pin(own_description(daemon, name)).await.map_err(Failure::unavailable);
    }
    let request = PeerRequest::Describe(DescribeRequest { service: name.to_owned() });
    let answer = peer_client::ask(daemon, peer, &request, ANSWER_WITHIN).await?;
    let PeerResponse::Describe(found) = answer else {
        return Err(peer_client::unexpected());
    };
    Ok(*found)
}

async fn histories(
    daemon: &Daemon,
    (peer, name): (PeerId, &str),
    period: Period,
) -> Result<Vec<Excerpt>, Failure> {
    let checks = checks_of(&daemon.agent(), peer, name).into_iter().take(CHECKS_MAX);
    let all = join_all(checks.map(|check| queries::of_host(daemon, peer, Some(check), period)));
    Ok(all.await.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
}

pub(crate) async fn answers(
    daemon: &Daemon,
    (peer, name): (PeerId, &str),
    period: Period,
) -> ServiceAnswers {
    let mut found = ServiceAnswers::default();
    let asking = async {
        if daemon.agent().view().is_alive(peer) == Some(false) {
            return Err(Failure::unavailable("its host doesn't answer"));
        }
        found.histories = histories(daemon, (peer, name), period).await?;
        found.description = description(daemon, peer, name).await?;
        if let Some(site) = found.description.sites.first() {
            found.of_site = histories(daemon, (peer, site), period).await?;
        }
        Ok(())
    };
    let problem = asking.await.err().map(|failure| failure.message);
    ServiceAnswers { problem, ..found }
}

/// `hearten status SERVICE`.
pub(crate) async fn view(
    daemon: &Daemon,
    (name, host): (&str, Option<&str>),
    period: Period,
) -> Result<ServiceView, Failure> {
    daemon.need_whole_ledger().await?;
    daemon.cluster.health.refresh().await;
    let chosen = ChosenService::find(&daemon.agent(), name, host, Some(daemon.me))?;
    let answers = answers(daemon, (chosen.peer, &chosen.row.name), period).await;
    let now = daemon.log_now();
    Ok(ServiceView::of(&daemon.agent(), &chosen, &answers, (period, now)))
}

pub(crate) async fn own_use(daemon: &Daemon) -> Result<Vec<UseReport>, String> {
    let _turn = daemon.checks.discovery.description_turn.lock().await;
    let mut all = Box::pin(daemon.host.changes.shortages.reports(&daemon.host.facts)).await?;
    for row in all.iter_mut().flat_map(|it| &mut it.owners) {
        row.owner = outgoing::redacted(daemon, &row.owner).into();
    }
    Ok(all)
}

/// `hearten status HOST`.
pub(crate) async fn use_of(daemon: &Daemon, name: &str) -> Result<HostUseView, Failure> {
    daemon.need_whole_ledger().await?;
    let found =
        find_peer(&daemon.agent(), name).map(|(peer, it)| (peer, it.info().name.to_string()));
    let (peer, host) =
        found.ok_or_else(|| Failure::not_found(format!("the mesh has no host \"{name}\"")))?;
    if peer == daemon.me {
        return Ok(HostUseView {
            host,
            resources: own_use(daemon).await.map_err(Failure::unavailable)?,
        });
    }
    let request = PeerRequest::Use(UseRequest::default());
    let PeerResponse::Use(found) =
        peer_client::ask(daemon, peer, &request, 3 * ANSWER_WITHIN).await?
    else {
        return Err(peer_client::unexpected());
    };
    Ok(HostUseView { host, resources: found.resources })
}

/// It hides what evidence would hide, with the patterns of all runbooks.
pub(crate) async fn own_log(daemon: &Daemon, name: &str) -> Result<Vec<LogEnd>, String> {
    check_watched(daemon, name)?;
    let mask = outgoing::mask_for(daemon, vec![name.to_owned()]).await?;
    let mask = outgoing::with_all_patterns(daemon, mask)?;
    let end = |(source, text): (String, String)| {
        let text = mask.redact_log(&text);
        let lines =
            Vec::from_iter(text.lines().map(|it| &it[..it.floor_char_boundary(LINE_BYTES_MAX)]));
        LogEnd { source, text: lines[lines.len().saturating_sub(LOG_LINES)..].join("\n") }
    };
    Ok(logs_of_service(&daemon.host.changes, name).await?.into_iter().map(end).collect())
}

/// Answers the host on which an operator works.
pub(crate) async fn hand_out_log(
    daemon: &Daemon,
    reader: PeerId,
    signed: &SignedLogRequest,
) -> Result<Vec<LogEnd>, Failure> {
    let (trust, labels) = (daemon.trust.chain(), Scope(daemon.agent().context().labels()));
    let host = daemon.agent().ledger().roster().name(reader);
    if let Err(denied) = signed.verify(&trust, (daemon.me, &labels), reader, daemon.log_now()) {
        daemon.reject("log", &host, &denied.to_string());
        return Err(Failure::new(Exit::NotAllowed, denied.to_string()));
    }
    let signer = daemon.agent().ledger().mesh().map(|it| it.signer(signed.signature.key).name);
    let service = &signed.request.service;
    tracing::info!(?service, operator = signer, %host, "an operator reads a log");
    Box::pin(own_log(daemon, service)).await.map_err(|why| Failure::new(Exit::Failed, why))
}

pub(crate) async fn read_log(
    daemon: &Daemon,
    signed: SignedLogRequest,
) -> Result<Vec<LogEnd>, Failure> {
    let host = signed.request.host;
    if host == daemon.me {
        return hand_out_log(daemon, daemon.me, &signed).await;
    }
    let request = PeerRequest::ReadLog(ReadLogRequest { signed: Some(signed) });
    let answer = peer_client::ask(daemon, host, &request, ANSWER_WITHIN).await?;
    let PeerResponse::ReadLog(found) = answer else {
        return Err(peer_client::unexpected());
    };
    Ok(found.logs)
}
