//! Asks the affected host for the cause of an incident. Only redacted texts leave that host.

use super::failures;
use crate::{cluster::peer_client, context::Daemon};
use node_api::{
    Failure,
    peer_fields::DiagnoseRequest,
    peer_messages::{PeerRequest, PeerResponse},
};
use node_changes::{Diagnosis, Difference, Explanation};
use node_system::{HostResult, services::uptime};
use protocol::{
    ledger::incident::Incident,
    types::{
        id::{IncidentId, Name, PeerId},
        refusal::Refusal,
        text::printable,
        text_order::in_order,
        verdict::Verdict,
    },
};
use protocol_watch::{Input, Recall, RestartFindings};
use std::time::Duration;

/// An overloaded host then answers with what its check has found.
const INVESTIGATE_WITHIN: Duration = Duration::from_secs(9);

/// A disk that hangs must not keep the cause from people.
const SAVE_WITHIN: Duration = Duration::from_secs(2);

/// The leader sends a message again after 30 seconds, and the notifier needs its share of that.
const ANSWER_WITHIN: Duration = Duration::from_secs(13);

/// Another host can send anything.
const TEXT_BYTES_MAX: usize = 800;
const DIFFERENCES_MAX: usize = 20;
const LINES_MAX: usize = 50;

/// It is empty if the incident is about neither a service nor a disk.
pub(crate) async fn of_incident(daemon: &Daemon, id: IncidentId) -> Result<Diagnosis, Failure> {
    let known = daemon.agent().ledger().incidents().get(&id).cloned();
    let incident = known.ok_or(Refusal::UnknownIncident { incident: id })?;
    if !daemon.agent().may_have_diagnosis(&incident) {
        return Ok(Diagnosis::default());
    }
    if incident.peer == daemon.me {
        return Box::pin(own(daemon, id)).await.map_err(Failure::unavailable);
    }
    ask(daemon, incident.peer, DiagnoseRequest { incident: id.0, client: None }, ANSWER_WITHIN)
        .await
}

/// Like [`of_incident`], but a host that is gone or has forgotten it still has the findings of its last alarm.
pub(crate) async fn for_people(daemon: &Daemon, id: IncidentId) -> Result<Diagnosis, Failure> {
    let found = Box::pin(of_incident(daemon, id)).await;
    let stored = daemon.agent().ledger().story(id).map(|it| it.findings.clone());
    match stored.filter(|_| !found.as_ref().is_ok_and(|it| !it.findings.is_empty())) {
        Some(findings) => Ok(Diagnosis { findings, ..Diagnosis::default() }),
        None => found,
    }
}

pub(super) async fn ask(
    daemon: &Daemon,
    peer: PeerId,
    request: DiagnoseRequest,
    within: Duration,
) -> Result<Diagnosis, Failure> {
    let request = PeerRequest::Diagnose(request);
    let answer = peer_client::ask(daemon, peer, &request, within).await?;
    let PeerResponse::Diagnose(diagnosis) = answer else {
        return Err(peer_client::unexpected());
    };
    Ok(with_texts(diagnosis, |text| {
        printable(&text[..text.floor_char_boundary(TEXT_BYTES_MAX)]).replace('\n', " ")
    }))
}

fn with_texts(diagnosis: Diagnosis, map: impl Fn(String) -> String) -> Diagnosis {
    let Diagnosis { mut findings, differences, change, edit } = diagnosis;
    findings.change_texts(&map);
    let difference = |one: Difference| Difference {
        title: map(one.title),
        lines: one.lines.into_iter().take(LINES_MAX).map(&map).collect(),
        is_undone: one.is_undone,
    };
    let is_digest =
        |change: &String| change.len() <= 64 && change.chars().all(|c| c.is_ascii_hexdigit());
    Diagnosis {
        findings,
        differences: differences.into_iter().take(DIFFERENCES_MAX).map(difference).collect(),
        change: Some(change).filter(is_digest).unwrap_or_default(),
        edit,
    }
}

/// For an incident that is over, it returns the best findings that people have got.
pub(crate) async fn own(daemon: &Daemon, id: IncidentId) -> Result<Diagnosis, String> {
    let is_over = daemon.agent().ledger().incidents().get(&id).is_some_and(|it| it.state.is_over());
    if let Some(cause) =
        daemon.host.facts.services().ask(|it| it.told().cause(id.0)).filter(|_| is_over)
    {
        return Ok(cause.limited_to(daemon.agent().ledger().format()));
    }
    let at_hand = failing(daemon, id).and_then(|(incident, _)| {
        let latest = daemon.host.facts.services().ask(|it| it.inquiry(incident.trigger.check()?));
        Some((latest?.found, incident))
    });
    let found = tokio::time::timeout(INVESTIGATE_WITHIN, Box::pin(explanation(daemon, id))).await;
    let Explanation { diagnosis, edit, .. } = match found {
        Ok(found) => found?,
        Err(_late) => {
            tracing::info!(incident = %id, "the investigation takes too long; using earlier findings");
            let (recent, incident) = at_hand.unzip();
            match (Recall::without_search(told(daemon, id), recent), incident) {
                (Recall { told: Some(told), .. }, _) => told,
                (Recall { recent: Some(it), .. }, Some(open)) => {
                    remember(daemon, &open, it).await?
                }
                _ => return Err("the investigation takes too long".to_owned()),
            }
        }
    };
    Ok(Diagnosis { edit, ..diagnosis }.limited_to(daemon.agent().ledger().format()))
}

async fn explanation(daemon: &Daemon, id: IncidentId) -> Result<Explanation, String> {
    let _turn = daemon.checks.investigated.incident_turn.lock().await;
    let Some((incident, symptom)) = failing(daemon, id) else {
        return Ok(told(daemon, id).unwrap_or_default());
    };
    let (check, memory) = (incident.trigger.check(), daemon.host.facts.services());
    let Recall { told, recent } = memory.ask(|it| it.recall(id.0, check, uptime()));
    if let Some(told) = if_unchanged(daemon, told).await? {
        return Ok(told);
    }
    let mut found = match if_unchanged(daemon, recent).await? {
        Some(found) => found,
        None => super::backends::investigate(daemon, symptom, true).await?,
    };
    Box::pin(super::healthy_peer::add_comparison(daemon, check, &mut found)).await;
    remember(daemon, &incident, found).await
}

async fn if_unchanged(
    daemon: &Daemon,
    found: Option<Explanation>,
) -> HostResult<Option<Explanation>> {
    let Some(found) = found else { return Ok(None) };
    Ok(daemon.host.changes.changed_again(&found.undo).await?.is_none().then_some(found))
}

/// After an approved start has failed. The findings behind its question lack the error of that start.
pub(crate) async fn forget_findings(daemon: &Daemon, check: &Name) {
    let _turn = daemon.checks.investigated.incident_turn.lock().await;
    daemon.host.facts.services().tell(Input::StartFailed { check: check.clone() });
}

/// Redacts the findings, and returns those that people get.
async fn remember(
    daemon: &Daemon,
    incident: &Incident,
    found: Explanation,
) -> Result<Explanation, String> {
    let (id, memory) = (incident.id, daemon.host.facts.services());
    let mask = crate::outgoing::with_patterns_of(incident, daemon.host.secrets.mask())?;
    let diagnosis = with_texts(found.diagnosis, |text| in_order(&printable(&mask.redact(&text))));
    memory.tell(Input::Told { incident: id.0, found: Explanation { diagnosis, ..found }.into() });
    let saved = tokio::time::timeout(SAVE_WITHIN, memory.save()).await;
    if !matches!(saved, Ok(Ok(()))) {
        tracing::info!(incident = %id, ?saved, "a restart of the agent may lose this cause");
    }
    Ok(told(daemon, id).unwrap_or_default())
}

pub(super) fn send_late_cause(daemon: &Daemon, id: IncidentId, text: &str) -> Result<(), String> {
    let open =
        daemon.agent().ledger().incidents().get(&id).filter(|it| !it.state.is_over()).cloned();
    let Some(incident) = open else { return Ok(()) };
    let mask = crate::outgoing::with_patterns_of(&incident, daemon.host.secrets.mask())?;
    let now = daemon.now();
    daemon.agent().tell_late_cause(now, &incident, &printable(&mask.redact(text)));
    Ok(())
}

/// The findings that people have last got.
pub(crate) fn told(daemon: &Daemon, id: IncidentId) -> Option<Explanation> {
    daemon.host.facts.services().ask(|it| it.told().explanation(id.0))
}

/// Investigates a check of this host now. `None` if it is about neither a service nor a disk.
pub(crate) async fn investigate_check(
    daemon: &Daemon,
    name: &Name,
) -> Result<Option<Explanation>, String> {
    let Some(symptom) = symptom_of(daemon, name) else { return Ok(None) };
    Ok(Some(investigate_symptom(daemon, symptom).await?))
}

pub(super) async fn investigate_symptom(
    daemon: &Daemon,
    mut symptom: node_changes::Symptom,
) -> HostResult<Explanation> {
    symptom.hosts = super::host_names::of(daemon);
    Box::pin(daemon.host.changes.investigate(&daemon.host.facts, symptom, false)).await
}

/// Investigates a check now, also on the servers that its service uses. `None` if no restart could help.
pub(crate) async fn find_restart(
    daemon: &Daemon,
    name: &Name,
) -> Result<Option<RestartFindings>, String> {
    let Some(symptom) = symptom_of(daemon, name) else { return Ok(None) };
    Ok(super::backends::investigate(daemon, symptom, false).await?.restart)
}

fn symptom_of(daemon: &Daemon, name: &Name) -> Option<node_changes::Symptom> {
    let agent = daemon.agent();
    let ((check, _), state) =
        agent.signed_check(name).ok().zip(agent.view().check(daemon.me, name))?;
    failures::symptom(&check, &agent.view().details(daemon.me, name), &state.summary)
}

/// The open incident of this host, if its check fails and no step works on it. Only a signed check names its service.
fn failing(daemon: &Daemon, id: IncidentId) -> Option<(Incident, node_changes::Symptom)> {
    let agent = daemon.agent();
    let incident = agent
        .ledger()
        .incidents()
        .get(&id)
        .filter(|it| it.peer == daemon.me && !it.state.is_over())?;
    let name = incident.trigger.check().filter(|_| !incident.is_undoing())?;
    let (state, details) =
        (agent.view().check(daemon.me, name)?, agent.view().details(daemon.me, name));
    let (check, _) = agent.signed_check(name).ok()?;
    let symptom = failures::symptom(&check, &details, &state.summary)?;
    let fails = state.verdict == Verdict::Fail
        || (state.verdict == Verdict::Warn && symptom.disk.is_some());
    fails.then(|| (incident.clone(), symptom))
}
