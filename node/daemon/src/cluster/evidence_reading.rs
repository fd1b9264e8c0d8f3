//! Reads evidence from any host that has a copy, and verifies it against its hash.
//!
//! A host hands out its copy only for a request that an operator has signed.

use super::evidence_replication::PART_WITHIN;
use crate::context::Daemon;
use data_encoding::{BASE64, HEXLOWER};
use futures::{StreamExt, stream::FuturesUnordered};
use node_actions::evidence::store::Bundle;
use node_api::{
    Exit, Failure,
    peer_messages::{Lookup, PeerRequest, PeerResponse},
    views::{EvidenceTextView, envelope::SCHEMA},
};
use node_net::{NetError, StreamKind};
use protocol::{
    codec,
    record::{
        attempt_report::EvidenceSummary,
        evidence_request::{AccessDenied, SignedEvidenceRequest},
        operator_command::{Action, SignedOrder},
    },
    types::{
        id::{IncidentId, PeerId},
        operators::Scope,
        refusal::Refusal,
    },
};
use std::{sync::Arc, time::Duration};

/// Time limit for fetching the text from another host.
const FETCH_WITHIN: Duration = Duration::from_secs(5);

/// A slice doesn't change when an order is logged, so its host has to ask again.
const LOOK_EVERY: Duration = Duration::from_millis(100);

fn authorize(
    daemon: &Daemon,
    reader: PeerId,
    signed: &SignedEvidenceRequest,
) -> Result<(), AccessDenied> {
    let affected = {
        let agent = daemon.agent();
        let incident = agent.ledger().incidents().get(&signed.request.incident);
        let host = incident.and_then(|it| agent.ledger().roster().current_or_former(it.peer));
        host.map_or(Scope::MESH, |host| Scope(host.labels.clone()))
    };
    let (trust, incident) = (daemon.trust.chain(), signed.request.incident);
    let host = daemon.agent().ledger().roster().name(reader);
    let allowed = signed.verify(&trust, reader, &affected, daemon.log_now());
    allowed
        .inspect_err(|denied| daemon.reject("evidence", &host, &format!("{incident}: {denied}")))?;
    let operator = trust.owner(&signed.signature.key);
    tracing::info!(%incident, operator, %host, "an operator reads evidence");
    Ok(())
}

/// Returns this host's copy of a bundle to the host on which an operator has asked for it.
pub(crate) async fn hand_out(
    daemon: &Daemon,
    reader: PeerId,
    hash: [u8; 32],
    signed: &SignedEvidenceRequest,
) -> PeerResponse {
    if let Err(denied) = authorize(daemon, reader, signed) {
        return PeerResponse::Refused(denied.to_string());
    }
    own_copy(daemon, signed.request.incident, hash).await
}

async fn own_copy(daemon: &Daemon, incident: IncidentId, hash: [u8; 32]) -> PeerResponse {
    match daemon.evidence.archive.read(incident, hash).await {
        Ok(found) => PeerResponse::Evidence(found.map(|bundle| bundle.bytes)),
        Err(error) => PeerResponse::Refused(error.to_string()),
    }
}

/// The incident whose evidence a browser has ordered for this reader.
pub(super) fn ordered_incident(
    daemon: &Daemon,
    from: PeerId,
    signed: &SignedOrder,
) -> Result<IncidentId, AccessDenied> {
    let trust = daemon.trust.chain();
    let is_signed = trust.newest().browsers.values().any(|key| *key == signed.signature.key)
        && signed.order.mesh == trust.mesh_id()
        && signed.is_intact();
    let ordered = if let Action::ReadEvidence { incident, reader } = signed.order.action
        && is_signed
    {
        Some((incident, reader))
    } else {
        None
    };
    let allowed = ordered.ok_or(AccessDenied::NoOperator).and_then(|(incident, reader)| {
        if reader != from {
            Err(AccessDenied::OtherReader)
        } else if daemon.log_now() > signed.order.expires {
            Err(AccessDenied::Expired)
        } else {
            Ok(incident)
        }
    });
    let host = daemon.agent().ledger().roster().name(from);
    allowed.inspect_err(|denied| daemon.reject("evidence", &host, &denied.to_string()))
}

/// Like [`hand_out`], for a browser.
pub(crate) async fn hand_out_as_ordered(
    daemon: &Daemon,
    reader: PeerId,
    hash: [u8; 32],
    signed: &SignedOrder,
) -> PeerResponse {
    let incident = match ordered_incident(daemon, reader, signed) {
        Ok(incident) => incident,
        Err(denied) => return PeerResponse::Refused(denied.to_string()),
    };
    // The log limits how long an order holds, and records who has read the evidence.
    let waiting = async {
        while !crate::control::lookups::ask::<bool>(daemon, Lookup::Order(signed.order.nonce))
            .await?
        {
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Ok::<(), Failure>(())
    };
    match tokio::time::timeout(FETCH_WITHIN / 2, waiting).await {
        Ok(Ok(())) => {}
        Ok(Err(failure)) => return PeerResponse::Refused(failure.message),
        Err(_elapsed) => {
            return PeerResponse::Refused("the order to read it is not in the log".to_owned());
        }
    }
    own_copy(daemon, incident, hash).await
}

/// Reads the evidence of an incident, from this host or from another one that has a copy.
pub(crate) async fn read(
    daemon: &Arc<Daemon>,
    signed: &SignedEvidenceRequest,
) -> Result<EvidenceTextView, Failure> {
    let summary = authorized_summary(daemon, signed)?;
    let request = PeerRequest::Evidence { hash: summary.hash, request: signed.clone() };
    text_of(daemon, signed.request.incident, &summary, &request).await
}

pub(super) async fn text_of(
    daemon: &Daemon,
    id: IncidentId,
    summary: &EvidenceSummary,
    request: &PeerRequest,
) -> Result<EvidenceTextView, Failure> {
    let (from, bundle) = find(daemon, id, request, summary, summary.hash).await?;
    let (text, files) = (bundle.text()?, bundle.attachments()?);
    let agent = daemon.agent();
    let roster = agent.ledger().roster();
    Ok(EvidenceTextView {
        schema: SCHEMA,
        id: id.to_string(),
        hash: HEXLOWER.encode(&summary.hash),
        bytes: summary.bytes,
        taken_by: roster.name(summary.taken_by),
        keepers: summary.keepers.iter().map(|peer| roster.name(*peer)).collect(),
        read_from: roster.name(from),
        text,
        files,
    })
}

/// Reads one compressed part of a file, in Base64.
pub(crate) async fn read_part(
    daemon: &Arc<Daemon>,
    signed: &SignedEvidenceRequest,
    hash: [u8; 32],
) -> Result<String, Failure> {
    let summary = authorized_summary(daemon, signed)?;
    let request = PeerRequest::Evidence { hash, request: signed.clone() };
    let (_, part) = find(daemon, signed.request.incident, &request, &summary, hash).await?;
    Ok(BASE64.encode(&part.bytes))
}

fn authorized_summary(
    daemon: &Daemon,
    signed: &SignedEvidenceRequest,
) -> Result<EvidenceSummary, Failure> {
    let allowed = authorize(daemon, daemon.me, signed);
    allowed.map_err(|denied| Failure::new(Exit::NotAllowed, denied.to_string()))?;
    summary_of(daemon, signed.request.incident)
}

pub(super) fn summary_of(daemon: &Daemon, id: IncidentId) -> Result<EvidenceSummary, Failure> {
    let agent = daemon.agent();
    let Some(incident) = agent.ledger().incidents().get(&id) else {
        return Err(Refusal::UnknownIncident { incident: id }.into());
    };
    let wanted = incident.wants_evidence();
    let why = match &incident.evidence {
        Some(evidence) if evidence.bytes > 0 => return Ok(evidence.clone()),
        Some(_) => "it could not be stored when it was taken".to_owned(),
        None if !wanted => "no runbook asked for any".to_owned(),
        None if incident.state.is_over() => "none was taken in time".to_owned(),
        None => {
            format!("it is still being collected, until {} at the latest", incident.evidence_until)
        }
    };
    Err(Failure::not_found(format!("there is no evidence of {id}: {why}")))
}

async fn find(
    daemon: &Daemon,
    id: IncidentId,
    request: &PeerRequest,
    summary: &EvidenceSummary,
    hash: [u8; 32],
) -> Result<(PeerId, Bundle), Failure> {
    let within = if hash == summary.hash { FETCH_WITHIN } else { PART_WITHIN };
    match daemon.evidence.archive.read(id, hash).await {
        Ok(Some(bundle)) => return Ok((daemon.me, bundle)),
        Ok(None) => {}
        // Another host may have an intact copy.
        Err(error) => {
            tracing::error!(incident = %id, %error, "could not read this host's copy of the evidence")
        }
    }
    let others = [summary.taken_by].into_iter().chain(summary.keepers.iter().copied());
    let mut asked: FuturesUnordered<_> = others
        .filter(|peer| *peer != daemon.me)
        .map(|peer| async move { (peer, fetch(daemon, peer, hash, request, within).await) })
        .collect();
    let (mut faults, mut unreached) = (Vec::new(), false);
    while let Some((peer, fetched)) = asked.next().await {
        let fault = match fetched {
            Ok(Some(bundle)) => return Ok((peer, bundle)),
            Ok(None) => "does not have it any more".to_owned(),
            Err((reached, reason)) => {
                unreached |= !reached;
                reason
            }
        };
        faults.push(format!("{} {fault}", daemon.agent().ledger().roster().name(peer)));
    }
    if faults.is_empty() {
        faults.push("no other host has a copy".to_owned());
    }
    let exit = if unreached { Exit::Unavailable } else { Exit::NotFound };
    let message = format!("the evidence of {id} cannot be read now: {}", faults.join("; "));
    Err(Failure::new(exit, message))
}

/// Fetches a copy from another host and verifies its hash. The error says whether the host
/// answered, and what is wrong.
async fn fetch(
    daemon: &Daemon,
    peer: PeerId,
    hash: [u8; 32],
    request: &PeerRequest,
    within: Duration,
) -> Result<Option<Bundle>, (bool, String)> {
    if daemon.agent().ledger().roster().member(peer).is_none() {
        return Err((true, "has left the mesh".to_owned()));
    }
    let ask = codec::encode(request);
    let answer = daemon.net().request(peer, StreamKind::Forward, &ask, within).await;
    let answer = match answer {
        Ok(answer) => answer,
        Err(NetError::Failed { message, .. }) => {
            return Err((true, format!("refuses: {message}")));
        }
        Err(_unreached) => return Err((false, "does not answer".to_owned())),
    };
    match codec::decode::<PeerResponse>(&answer) {
        Ok(PeerResponse::Evidence(Some(bytes))) => match Bundle::claimed(hash, bytes) {
            Ok(bundle) => Ok(Some(bundle)),
            Err(error) => Err((true, format!("sent a damaged copy: {error}"))),
        },
        Ok(PeerResponse::Evidence(None)) => Ok(None),
        Ok(PeerResponse::Refused(reason)) => Err((true, format!("refuses: {reason}"))),
        Ok(_) | Err(_) => Err((true, "answered another question".to_owned())),
    }
}
