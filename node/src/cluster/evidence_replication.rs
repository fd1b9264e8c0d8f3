//! Copies evidence to voters as soon as it is collected, so that it survives the loss of its
//! host. A host hands out its copy only for a request that an operator has signed.
//!
//! A voter stores a bundle only if its own ledger has the incident and the sender was chosen to
//! collect the evidence. Readers verify a bundle against the hash in the log.

use crate::{
    cluster::messages::{PeerRequest, PeerResponse},
    control::{
        Exit, Failure,
        views::{EvidenceTextView, SCHEMA},
    },
    daemon::{context::Daemon, run_plugin},
    exec::{
        environment::Environment,
        evidence::{self, EvidenceError, Private, Taking, store::Bundle},
    },
    net::{NetError, StreamKind},
};
use data_encoding::HEXLOWER;
use futures::{StreamExt, stream::FuturesUnordered};
use protocol::{
    agent::{Input, evidence_replicas::KEEPERS},
    codec,
    document::EvidenceItem,
    record::{
        EvidenceSummary,
        evidence_request::{AccessDenied, SignedEvidenceRequest},
    },
    types::{
        id::{IncidentId, PeerId},
        operators::Scope,
        refusal::Refusal,
    },
};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// Time limit for all neighbors to store a bundle. The repair waits for it: its first step starts
/// at most five seconds after the time limits of the evidence items.
const PUSH_WITHIN: Duration = Duration::from_secs(3);

/// Time limit for one neighbor. After that, another one is asked instead.
const ONE_PUSH_WITHIN: Duration = Duration::from_millis(1_500);

/// How long a neighbor waits for the incident to appear in its own ledger.
const KNOWN_WITHIN: Duration = Duration::from_secs(1);

/// Time limit for fetching a copy from another host.
const FETCH_WITHIN: Duration = Duration::from_secs(5);

/// How long copies are still accepted after the repair has stopped waiting for them.
const COPIED_WITHIN: Duration = Duration::from_secs(10 * 60);

/// How often expired evidence is deleted.
const PRUNE_EVERY: Duration = Duration::from_secs(60 * 60);

/// Collects and stores the evidence, copies it to neighbors and returns a summary.
pub(crate) async fn take(
    daemon: &Arc<Daemon>,
    incident: IncidentId,
    items: &[EvidenceItem],
    environment: &Environment,
    mut keepers: Vec<PeerId>,
) -> Input {
    // The list comes from the replica, which a compromised voter can forge.
    keepers.retain(|keeper| daemon.trust.chain().may_vote(*keeper));
    let evidence = match take_and_store(daemon, incident, items, environment).await {
        Ok((bundle, items_failed)) => {
            let hash = bundle.hash;
            let bytes = u64::try_from(bundle.bytes.len()).unwrap_or(u64::MAX);
            let kept_by = push(daemon, incident, bundle, &keepers).await;
            if kept_by.len() < KEEPERS {
                tracing::warn!(
                    %incident, kept_by = kept_by.len(), asked = keepers.len(),
                    "fewer neighbors than planned have a copy of the evidence"
                );
            }
            EvidenceSummary { hash, bytes, taken_by: daemon.me, items_failed, keepers: kept_by }
        }
        Err(error) => {
            // The repair goes on without evidence.
            tracing::error!(%incident, %error, "could not collect or store evidence");
            EvidenceSummary {
                hash: [0; 32],
                bytes: 0,
                taken_by: daemon.me,
                items_failed: u32::try_from(items.len()).unwrap_or(u32::MAX),
                keepers: Vec::new(),
            }
        }
    };
    Input::EvidenceTaken { incident, evidence }
}

async fn take_and_store(
    daemon: &Arc<Daemon>,
    incident: IncidentId,
    items: &[EvidenceItem],
    environment: &Environment,
) -> Result<(Bundle, u32), EvidenceError> {
    let taken_by = daemon.agent().card().name.to_string();
    let private = Private { paths: daemon.private_paths.clone(), secrets: daemon.secrets.mask() };
    let taking = Taking { incident, taken_by, at: daemon.log_now(), private };
    let analysis = run_plugin::analyse(daemon, environment).await;
    let taken = evidence::take_with(items, environment, taking, &analysis).await?;
    let bundle = daemon.evidence.add(incident, taken.bundle, daemon.me).await?;
    Ok((bundle, taken.items_failed))
}

/// Sends a bundle to the best candidates. If one does not store it, the next candidate takes its
/// place. Returns the hosts that have the bundle on disk.
async fn push(
    daemon: &Arc<Daemon>,
    incident: IncidentId,
    bundle: Bundle,
    candidates: &[PeerId],
) -> Vec<PeerId> {
    let (hash, bytes) = (bundle.hash, bundle.bytes);
    let ask: Arc<[u8]> = codec::encode(&PeerRequest::KeepEvidence { incident, hash, bytes }).into();
    let mut waiting = candidates.iter().copied();
    let mut asked = FuturesUnordered::new();
    let mut kept_by = Vec::new();
    let one = |peer: PeerId| {
        let (daemon, ask) = (Arc::clone(daemon), Arc::clone(&ask));
        async move {
            let answer = daemon.net().request(peer, StreamKind::Forward, &ask, ONE_PUSH_WITHIN);
            let kept = match answer.await.map(|answer| codec::decode::<PeerResponse>(&answer)) {
                Ok(Ok(PeerResponse::Kept)) => Ok(()),
                Ok(Ok(PeerResponse::Refused(reason))) => Err(reason),
                Ok(Ok(_)) => Err("it sent an unexpected answer".to_owned()),
                Ok(Err(error)) => Err(error.to_string()),
                Err(error) => Err(error.to_string()),
            };
            (peer, kept)
        }
    };
    let deadline = Instant::now() + PUSH_WITHIN;
    asked.extend(waiting.by_ref().take(KEEPERS).map(one));
    while kept_by.len() < KEEPERS {
        match tokio::time::timeout_at(deadline, asked.next()).await {
            Ok(Some((peer, Ok(())))) => kept_by.push(peer),
            Ok(Some((peer, Err(reason)))) => {
                tracing::warn!(%incident, host = %peer, %reason, "a neighbor did not store the evidence");
                asked.extend(waiting.next().map(one));
            }
            Ok(None) | Err(_) => break,
        }
    }
    kept_by.sort_unstable();
    kept_by
}

/// Stores a bundle for the host that collected it.
pub(crate) async fn keep(
    daemon: &Daemon,
    from: PeerId,
    incident: IncidentId,
    hash: [u8; 32],
    bytes: Vec<u8>,
) -> PeerResponse {
    let refused = |reason: &str| PeerResponse::Refused(reason.to_owned());
    if !daemon.trust.chain().may_vote(daemon.me) {
        return refused("this host may not vote, so it stores no evidence of other hosts");
    }
    let now = daemon.log_now();
    let expected = async {
        let mut tick = tokio::time::interval(Duration::from_millis(10));
        loop {
            tick.tick().await;
            // The bundle may arrive before the log entry that opens the incident.
            if let Some(found) = daemon.agent().ledger().incidents().get(&incident) {
                let taken = found.evidence.as_ref().map(|evidence| evidence.hash);
                let is_wanted =
                    found.wants_evidence() && now < found.evidence_until.plus(COPIED_WITHIN);
                return found.evidence_taker() == from
                    && taken.map_or(is_wanted, |taken| taken == hash);
            }
        }
    };
    match tokio::time::timeout(KNOWN_WITHIN, expected).await {
        Ok(true) => {}
        Ok(false) => {
            return refused(
                "the sender was not chosen to collect this evidence, or its hash differs from the one in the log",
            );
        }
        Err(_elapsed) => return refused("no such incident is known here"),
    }
    let stored = match Bundle::claimed(hash, bytes) {
        Ok(bundle) => daemon.evidence.add(incident, bundle, from).await,
        Err(error) => Err(error),
    };
    match stored {
        Ok(_) => PeerResponse::Kept,
        Err(error) => PeerResponse::Refused(error.to_string()),
    }
}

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
    match daemon.evidence.read(signed.request.incident, hash).await {
        Ok(found) => PeerResponse::Evidence(found.map(|bundle| bundle.bytes)),
        Err(error) => PeerResponse::Refused(error.to_string()),
    }
}

/// Reads the evidence of an incident, from this host or from another one that has a copy.
pub(crate) async fn read(
    daemon: &Arc<Daemon>,
    signed: &SignedEvidenceRequest,
) -> Result<EvidenceTextView, Failure> {
    let allowed = authorize(daemon, daemon.me, signed);
    allowed.map_err(|denied| Failure::new(Exit::NotAllowed, denied.to_string()))?;
    let id = signed.request.incident;
    let summary = summary(daemon, id)?;
    let (from, bundle) = find(daemon, signed, &summary).await?;
    let text = bundle.text().map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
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
    })
}

fn summary(daemon: &Daemon, id: IncidentId) -> Result<EvidenceSummary, Failure> {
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
    daemon: &Arc<Daemon>,
    signed: &SignedEvidenceRequest,
    summary: &EvidenceSummary,
) -> Result<(PeerId, Bundle), Failure> {
    let (id, hash) = (signed.request.incident, summary.hash);
    match daemon.evidence.read(id, hash).await {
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
        .map(|peer| async move { (peer, fetch(daemon, peer, hash, signed).await) })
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
    signed: &SignedEvidenceRequest,
) -> Result<Option<Bundle>, (bool, String)> {
    if daemon.agent().ledger().roster().member(peer).is_none() {
        return Err((true, "has left the mesh".to_owned()));
    }
    let ask = codec::encode(&PeerRequest::Evidence { hash, request: signed.clone() });
    let answer = daemon.net().request(peer, StreamKind::Forward, &ask, FETCH_WITHIN).await;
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

/// Deletes evidence regularly if it has expired, or if this host must no longer store it.
pub(crate) async fn tidy(daemon: Arc<Daemon>) {
    loop {
        let (me, may_vote) = (daemon.me, daemon.trust.chain().may_vote(daemon.me));
        if let Err(error) = daemon.evidence.prune(move |taker| taker != me && !may_vote).await {
            tracing::warn!(%error, "old evidence could not be removed");
        }
        tokio::select! {
            () = daemon.stop.cancelled() => return,
            () = tokio::time::sleep(PRUNE_EVERY) => {}
        }
    }
}
