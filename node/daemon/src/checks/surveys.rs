//! Asks hosts how busy they are, and what no check sees.

use crate::{cluster::peer_client, context::Daemon};
use futures::{StreamExt, stream};
use node_api::views::incident_row::EventRow;
use node_api::{
    Failure,
    peer_fields::SurveyRequest,
    peer_messages::{PeerRequest, PeerResponse},
    views::discovery::{ProtectionView, UnwatchedRow, sample},
};
use node_changes::{
    TimelineEvent,
    coverage::{expected_coverage, recorded_coverage},
};
use node_probes::survey::{self, Survey};
use protocol::{
    document::Probe,
    types::{
        id::{Name, PeerId},
        numbered::Numbered,
    },
};
use protocol_watch::Watch;
use std::{cmp::Reverse, collections::BTreeMap, sync::Arc, time::Duration};

const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const DISCOVERY_WITHIN: Duration = Duration::from_secs(20);
const PROTECTED_WITHIN: Duration = Duration::from_secs(60);
/// For all hosts together.
const ALL_WITHIN: Duration = Duration::from_secs(120);
const STATUS_WAITS: Duration = Duration::from_secs(1);
const HOSTS_AT_ONCE: usize = 64;

pub(crate) async fn own(daemon: &Daemon, request: &SurveyRequest) -> Result<Survey, String> {
    if let Some(revision) = request.protects {
        return Box::pin(crate::changes::protect(daemon, revision))
            .await
            .map(|()| Survey::default());
    }
    if request.is_for_events {
        return Ok(Survey { changes: own_events(daemon).await?, ..Survey::default() });
    }
    // One at a time, so that requests can't overload the host.
    let _turn = daemon.checks.discovery.survey_turn.lock().await;
    let checks: Vec<_> = {
        let agent = daemon.agent();
        let (all, labels) = (agent.ledger().documents().checks(), agent.context().labels());
        all.filter(|check| check.selector.fits(&labels)).cloned().collect()
    };
    let changes = own_events(daemon).await?;
    let (record, facts) = (&daemon.host.changes, &daemon.host.facts);
    let mut coverage = match request.is_for_discovery {
        true => Box::pin(expected_coverage(record, facts)).await?,
        false => recorded_coverage(record).await?,
    };
    for gap in coverage.iter_mut().flat_map(|it| &mut it.gaps) {
        *gap = crate::outgoing::redacted(daemon, gap).into();
    }
    let risks = match request.is_for_discovery {
        true => Box::pin(crate::changes::risks::for_survey(daemon)).await,
        false => Vec::new(),
    };
    let survey = Survey { changes, coverage, risks, ..survey::take(facts, &checks).await? };
    Ok(survey.limited_to(daemon.agent().ledger().format()))
}

/// Changes and crashes, newest first.
async fn own_events(daemon: &Daemon) -> Result<Vec<TimelineEvent>, String> {
    let mut all = daemon.host.changes.timeline().await?;
    all.extend(daemon.host.facts.services().ask(Watch::crashes));
    all.sort_by_key(|it| Reverse(it.at));
    all.iter_mut().for_each(|it| it.title = crate::outgoing::redacted(daemon, &it.title).into());
    Ok(all)
}

/// Those of one host, or of all that answer at once.
pub(crate) async fn events(daemon: &Daemon, host: Option<PeerId>) -> Vec<EventRow> {
    let request = SurveyRequest { is_for_events: true, ..SurveyRequest::default() };
    let mut rows = Vec::new();
    for (name, survey) in ask_all(daemon, &request, host).await {
        let survey =
            survey.inspect_err(|why| tracing::debug!(%name, %why, "no events")).unwrap_or_default();
        let row =
            |it: TimelineEvent| EventRow { at: it.at, host: name.to_string(), what: it.title };
        rows.extend(survey.changes.into_iter().map(row));
    }
    rows.sort_by_key(|it| Reverse(it.at));
    rows
}

pub(crate) async fn of_host(daemon: &Daemon, peer: PeerId) -> Result<Survey, Failure> {
    ask(daemon, peer, SurveyRequest::default()).await
}

async fn ask(daemon: &Daemon, peer: PeerId, request: SurveyRequest) -> Result<Survey, Failure> {
    let format = daemon.agent().ledger().format();
    let (wanted, is_own) = (request.protects, peer == daemon.me);
    let request = if is_own { request } else { request.limited_to(format) };
    if request.protects != wanted {
        return Err(Failure::unavailable("it can't be asked until all hosts are upgraded"));
    }
    let within = match request {
        SurveyRequest { protects: Some(_), .. } => PROTECTED_WITHIN,
        SurveyRequest { is_for_discovery: true, .. } => DISCOVERY_WITHIN,
        SurveyRequest { .. } => ANSWER_WITHIN,
    };
    if peer == daemon.me {
        return own(daemon, &request).await.map_err(Failure::unavailable);
    } else if daemon.agent().view().is_alive(peer) == Some(false) {
        return Err(Failure::unavailable("it is not up"));
    }
    let request = PeerRequest::Survey(request);
    let answer = peer_client::ask(daemon, peer, &request, within).await?;
    let PeerResponse::Survey(survey) = answer else {
        return Err(peer_client::unexpected());
    };
    Ok(survey)
}

/// Returns the gaps of this host, if the mesh has a `work` check.
pub(crate) async fn for_status(daemon: &Arc<Daemon>) -> Vec<UnwatchedRow> {
    if !daemon.agent().ledger().documents().checks().any(|it| matches!(it.probe, Probe::Work(_))) {
        return Vec::new();
    }
    let (name, asked) = (daemon.agent().info().name.to_string(), Arc::clone(daemon));
    let asking =
        async move { own(&asked, &SurveyRequest::default()).await.map_err(Failure::unavailable) };
    let answer = daemon.checks.discovery.surveys.answer(daemon.me, asking, STATUS_WAITS).await;
    answer.iter().flat_map(|it| it.as_ref()).flat_map(|it| UnwatchedRow::all(&name, it)).collect()
}

/// Of all hosts that answer. The inventory names the others.
pub(crate) async fn for_discovery(daemon: &Daemon) -> Vec<(Name, Survey)> {
    let all = ask_all(
        daemon,
        &SurveyRequest { is_for_discovery: true, ..SurveyRequest::default() },
        None,
    )
    .await;
    let answered = all.into_iter().filter_map(|(name, survey)| {
        let survey = survey.inspect_err(|why| tracing::debug!(%name, %why, "no survey")).ok()?;
        Some((name, survey))
    });
    answered.collect()
}

pub(crate) async fn protect_all(daemon: &Daemon, revision: u64) -> ProtectionView {
    let request = SurveyRequest { protects: Some(revision), ..SurveyRequest::default() };
    let failed = ask_all(daemon, &request, None)
        .await
        .into_iter()
        .filter_map(|(name, it)| Some((name, it.err()?.message)));
    ProtectionView { unprotected: failed.collect() }
}

async fn ask_all(
    daemon: &Daemon,
    request: &SurveyRequest,
    only: Option<PeerId>,
) -> BTreeMap<Name, Result<Survey, Failure>> {
    let hosts: Vec<_> = {
        let agent = daemon.agent();
        let one = only.and_then(|peer| Some((peer, agent.ledger().roster().member(peer)?)));
        one.map_or_else(|| Vec::from_iter(sample(agent.ledger())), |it| vec![it])
            .into_iter()
            .filter(|(peer, _)| agent.ledger().roster().is_running(*peer))
            .map(|(peer, one)| (peer, one.info().name.clone()))
            .collect()
    };
    let deadline =
        tokio::time::Instant::now() + if request.is_for_events { STATUS_WAITS } else { ALL_WITHIN };
    let rows = stream::iter(hosts).map(|(peer, name)| async move {
        let answer = tokio::time::timeout_at(deadline, ask(daemon, peer, request.clone())).await;
        (
            name,
            answer.unwrap_or_else(|_late| Err(Failure::unavailable("it has not answered in time"))),
        )
    });
    rows.buffer_unordered(HOSTS_AT_ONCE).collect().await
}
