//! Asks the affected host for the cause of an incident. Only redacted texts leave that host.

use super::failures;
use crate::{cluster::peer_client, context::Daemon};
use node_api::{
    Failure,
    peer_fields::DiagnoseRequest,
    peer_messages::{PeerRequest, PeerResponse},
};
use node_changes::{Diagnosis, Difference, Explanation};
use node_system::services::uptime;
use protocol::{
    ledger::incident::Incident,
    types::{
        id::{IncidentId, Name, PeerId},
        numbered::Numbered,
        refusal::Refusal,
        report::SharedCause,
        text::printable,
        text_order::in_order,
        verdict::Verdict,
    },
};
use protocol_watch::{Input, Inquiry, RestartFindings};
use std::time::{Duration, Instant};

/// An overloaded host then answers with what its check has found.
const INVESTIGATE_WITHIN: Duration = Duration::from_secs(9);

/// A disk that hangs must not keep the cause from people.
const SAVE_WITHIN: Duration = Duration::from_secs(2);

/// The leader sends a message again after 30 seconds, and the notifier needs its share of that.
const ANSWER_WITHIN: Duration = Duration::from_secs(13);

/// An open page asks every few seconds.
const FRESH_FOR: Duration = Duration::from_secs(20);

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
    let Diagnosis { cause, hint, differences, change, edit } = diagnosis;
    let difference = |one: Difference| Difference {
        title: map(one.title),
        lines: one.lines.into_iter().take(LINES_MAX).map(&map).collect(),
        is_undone: one.is_undone,
    };
    let is_digest =
        |change: &String| change.len() <= 64 && change.chars().all(|c| c.is_ascii_hexdigit());
    Diagnosis {
        cause: map(cause),
        hint: map(hint),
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
    let at_hand = failing(daemon, id)
        .and_then(|(incident, _)| Some((latest_findings(daemon, &incident)?.found, incident)));
    let found = tokio::time::timeout(INVESTIGATE_WITHIN, Box::pin(explanation(daemon, id))).await;
    let Explanation { diagnosis, edit, .. } = match found {
        Ok(found) => found?,
        Err(_late) => without_investigation(daemon, id, at_hand).await?,
    };
    Ok(Diagnosis { edit, ..diagnosis }.limited_to(daemon.agent().ledger().format()))
}

/// Without its change, the question about an undo can't be answered. An outdated offer does no harm, because an undo
/// first verifies that nothing has changed again.
async fn without_investigation(
    daemon: &Daemon,
    id: IncidentId,
    at_hand: Option<(Explanation, Incident)>,
) -> Result<Explanation, String> {
    tracing::info!(incident = %id, "the investigation takes too long; using earlier findings");
    match (told(daemon, id), at_hand) {
        (Some(told), Some((found, _))) if !told.undo.is_empty() || found.undo.is_empty() => {
            Ok(told)
        }
        (_, Some((found, incident))) => remember(daemon, &incident, found).await,
        (told, None) => told.ok_or_else(|| "the investigation takes too long".to_owned()),
    }
}

async fn explanation(daemon: &Daemon, id: IncidentId) -> Result<Explanation, String> {
    let mut investigated = daemon.checks.investigated.incidents.lock().await;
    investigated.retain(|_, at| at.elapsed() < FRESH_FOR);
    let (changes, known) = (&daemon.host.changes, told(daemon, id));
    // The question must stay the same until a file changes.
    let has_offer = known.as_ref().is_some_and(|known| !known.undo.is_empty());
    let is_current = match &known {
        Some(known) if has_offer => {
            known.is_careful && changes.changed_again(&known.undo).await?.is_none()
        }
        // The leader asks for an undo as soon as the check has found one.
        Some(_) | None => {
            let latest = failing(daemon, id).and_then(|(incident, _)| of_check(daemon, &incident));
            investigated.contains_key(&id) && latest.is_none_or(|it| it.undo.is_empty())
        }
    };
    let Some((incident, symptom)) = failing(daemon, id).filter(|_| !is_current) else {
        return Ok(known.unwrap_or_default());
    };
    let mut found = match of_check(daemon, &incident) {
        Some(found) if changes.changed_again(&found.undo).await?.is_none() => found,
        Some(_) | None => super::backends::investigate(daemon, symptom, true).await?,
    };
    Box::pin(super::healthy_peer::add_comparison(daemon, incident.trigger.check(), &mut found))
        .await;
    investigated.insert(id, Instant::now());
    let Diagnosis { cause, change, .. } = &found.diagnosis;
    // The lines of a log that explain a long outage may be gone by now.
    match known.filter(|_| !has_offer && cause.is_empty() && change.is_empty()) {
        Some(known) => Ok(known),
        None => remember(daemon, &incident, found).await,
    }
}

/// After an approved start has failed. The findings behind its question lack the error of that start.
pub(crate) async fn forget_findings(daemon: &Daemon, id: IncidentId, check: &Name) {
    daemon.checks.investigated.incidents.lock().await.remove(&id);
    daemon.host.facts.services().tell(Input::StartFailed { check: check.clone() });
}

/// Redacts the findings, and keeps them as what people were told.
async fn remember(
    daemon: &Daemon,
    incident: &Incident,
    found: Explanation,
) -> Result<Explanation, String> {
    let (id, memory) = (incident.id, daemon.host.facts.services());
    let mask = crate::outgoing::with_patterns_of(incident, daemon.host.secrets.mask())?;
    let diagnosis = with_texts(found.diagnosis, |text| in_order(&printable(&mask.redact(&text))));
    let found = Explanation { diagnosis, ..found };
    memory.tell(Input::Told { incident: id.0, found: found.clone().into() });
    let saved = tokio::time::timeout(SAVE_WITHIN, memory.save()).await;
    if !matches!(saved, Ok(Ok(()))) {
        tracing::info!(incident = %id, ?saved, "a restart of the agent may lose this cause");
    }
    Ok(found)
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
pub(super) fn told(daemon: &Daemon, id: IncidentId) -> Option<Explanation> {
    daemon.host.facts.services().ask(|it| it.told().explanation(id.0))
}

/// Investigates a check of this host now. `None` if it is about neither a service nor a disk.
pub(crate) async fn investigate_check(
    daemon: &Daemon,
    name: &Name,
) -> Result<Option<Explanation>, String> {
    let Some(mut symptom) = symptom_of(daemon, name) else { return Ok(None) };
    symptom.hosts = super::host_names::of(daemon);
    Ok(Some(Box::pin(daemon.host.changes.investigate(&daemon.host.facts, symptom, false)).await?))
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

fn latest_findings(daemon: &Daemon, incident: &Incident) -> Option<Inquiry> {
    daemon.host.facts.services().ask(|it| it.inquiry(incident.trigger.check()?))
}

/// The findings of the latest run of the check, unless a disk still has to be searched.
fn of_check(daemon: &Daemon, incident: &Incident) -> Option<Explanation> {
    let known = latest_findings(daemon, incident)?;
    let is_complete = !matches!(known.found.shared_cause, Some(SharedCause::Disk(_)));
    (is_complete && uptime() < known.found_at + FRESH_FOR).then_some(known.found)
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
