//! Asks the affected host for the cause of an incident. Only redacted texts leave that host.

use super::failures;
use crate::{cluster::peer_client, context::Daemon};
use node_api::{
    Failure,
    internal::{DiagnoseRequest, NewRequest, NewResponse},
};
use node_host::changes::{Basis, Diagnosis, Difference, Explanation};
use protocol::{
    internal::{Envelope, SharedCause},
    ledger::incident::Incident,
    types::{
        id::{IncidentId, Name, PeerId},
        internal::{numbered::Numbered, text_order::in_order},
        refusal::Refusal,
        text::printable,
        verdict::Verdict,
    },
};
use protocol_watch::internal::RestartFindings;
use std::time::{Duration, Instant};

const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// A disk that hangs must not keep the cause from people.
const SAVE_WITHIN: Duration = Duration::from_secs(2);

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
        let answer = tokio::time::timeout(ANSWER_WITHIN, Box::pin(own(daemon, id))).await;
        return answer
            .map_err(|elapsed| elapsed.to_string())
            .flatten()
            .map_err(Failure::unavailable);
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
    let request = Envelope::New(NewRequest::Diagnose(request));
    let answer = peer_client::ask_any(daemon, peer, &request, within).await?;
    let Envelope::New(NewResponse::Diagnose(diagnosis)) = answer else {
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

/// For an incident that is over, it returns what people were told last.
pub(crate) async fn own(daemon: &Daemon, id: IncidentId) -> Result<Diagnosis, String> {
    let Explanation { diagnosis, edit, .. } = explanation(daemon, id).await?;
    Ok(Diagnosis { edit, ..diagnosis }.limited_to(daemon.agent().ledger().format()))
}

async fn explanation(daemon: &Daemon, id: IncidentId) -> Result<Explanation, String> {
    let mut investigated = daemon.checks.investigated.incidents.lock().await;
    investigated.retain(|_, at| at.elapsed() < FRESH_FOR);
    let (changes, known) = (&daemon.host.changes, daemon.host.changes.explanation(id));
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
    let mask = crate::outgoing::with_patterns_of(&incident, daemon.host.secrets.mask())?;
    let diagnosis = with_texts(found.diagnosis, |text| in_order(&printable(&mask.redact(&text))));
    // The lines of a log that explain a long outage may be gone by now.
    if let Some(known) =
        known.filter(|_| !has_offer && diagnosis.cause.is_empty() && diagnosis.change.is_empty())
    {
        return Ok(known);
    }
    let found = Explanation { diagnosis, ..found };
    changes.remember(id, &found);
    let saved =
        tokio::time::timeout(SAVE_WITHIN, node_host::internal::save_explanations(changes)).await;
    if !matches!(saved, Ok(Ok(()))) {
        tracing::info!(incident = %id, ?saved, "a restart of the agent may lose this cause");
    }
    Ok(found)
}

/// Sends a cause that people were not told. An undo gets a separate question.
pub(super) fn send_late_cause(
    daemon: &Daemon,
    check: &Name,
    found: &Explanation,
) -> Result<(), String> {
    let is_its = |it: &&Incident| it.peer == daemon.me && it.trigger.check() == Some(check);
    let Some(incident) = daemon.agent().ledger().open_incidents().find(is_its).cloned() else {
        return Ok(());
    };
    let told = daemon.host.changes.explanation(incident.id);
    if found.basis > Basis::Nothing
        && found.undo.is_empty()
        && told.is_none_or(|it| it.basis == Basis::Nothing)
    {
        let mask = crate::outgoing::with_patterns_of(&incident, daemon.host.secrets.mask())?;
        let (text, now) = (mask.redact(&found.diagnosis.text()), daemon.now());
        daemon.agent().tell_late_cause(now, &incident, &printable(&text));
    }
    Ok(())
}

/// Investigates a check of this host now. `None` if it is about neither a service nor a disk.
pub(crate) async fn investigate_check(
    daemon: &Daemon,
    name: &Name,
) -> Result<Option<Explanation>, String> {
    let Some(mut symptom) = symptom_of(daemon, name) else { return Ok(None) };
    symptom.hosts = super::host_names::of(daemon);
    Box::pin(daemon.host.changes.investigate(&daemon.host.facts, symptom, false)).await.map(Some)
}

/// Investigates a check now, also on the servers that its service uses. `None` if no restart could help.
pub(crate) async fn find_restart(
    daemon: &Daemon,
    name: &Name,
) -> Result<Option<RestartFindings>, String> {
    let Some(symptom) = symptom_of(daemon, name) else { return Ok(None) };
    Ok(super::backends::investigate(daemon, symptom, false).await?.restart)
}

fn symptom_of(daemon: &Daemon, name: &Name) -> Option<node_host::changes::Symptom> {
    let agent = daemon.agent();
    let ((check, _), state) =
        agent.signed_check(name).ok().zip(agent.view().check(daemon.me, name))?;
    failures::symptom(&check, &agent.view().details(daemon.me, name), &state.summary)
}

/// The findings of the latest run of the check, unless a disk still has to be searched.
fn of_check(daemon: &Daemon, incident: &Incident) -> Option<Explanation> {
    let known = daemon.checks.investigated.checks.lock().get(incident.trigger.check()?).cloned()?;
    let is_complete = !matches!(known.found.shared_cause, Some(SharedCause::Disk(_)));
    (is_complete && known.found_at.elapsed() < FRESH_FOR).then_some(known.found)
}

/// The open incident of this host, if its check fails and no step works on it. Only a signed check names its service.
fn failing(daemon: &Daemon, id: IncidentId) -> Option<(Incident, node_host::changes::Symptom)> {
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
