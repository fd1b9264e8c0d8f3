//! Copies evidence to voters as soon as it is collected, so that it survives the loss of its
//! host.
//!
//! A voter stores a bundle only if its own ledger has the incident and the sender was chosen to
//! collect the evidence. The text is sent first. The files follow, part by part.

use crate::{context::Daemon, steps::run_plugin};
use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use node_actions::evidence::{
    self, Taken, Taking,
    archive::{Archive, BundleKind},
    error::EvidenceError,
    store::Bundle,
};
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_net::StreamKind;
use node_setup::pinned_trust::PinnedTrust;
use node_system::{environment::Environment, safe_open::Private};
use protocol::{
    agent::{Input, evidence_replicas::KEEPERS},
    codec,
    document::EvidenceItem,
    record::attempt_report::EvidenceSummary,
    types::id::{IncidentId, PeerId},
};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Time for the summary to reach the log before the repair starts without it.
const REPORTED_WITHIN: Duration = Duration::from_secs(2);

/// Time limit for all neighbors to store a bundle. The repair waits for it: its first step starts
/// at most five seconds after the time limits of the evidence items.
const PUSH_WITHIN: Duration = Duration::from_secs(3);

/// How long a neighbor waits for the incident to appear in its own ledger.
const KNOWN_WITHIN: Duration = Duration::from_secs(1);

/// Time limit for sending one part of a file.
pub(super) const PART_WITHIN: Duration = Duration::from_secs(20);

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
    let evidence = match take_and_store(daemon, incident, items, environment, &keepers).await {
        Ok(summary) => summary,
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
    candidates: &[PeerId],
) -> Result<EvidenceSummary, EvidenceError> {
    let taken_by = daemon.agent().info().name.to_string();
    let secrets = Box::pin(crate::changes::evidence::mask(daemon, incident, items)).await;
    let secrets =
        secrets.map_err(|source| EvidenceError::Io { path: daemon.data.clone(), source })?;
    let private = Private { paths: daemon.evidence.private_paths.clone(), secrets };
    let taking = Taking {
        incident,
        taken_by,
        at: daemon.log_now(),
        private,
        budget_bytes: daemon.evidence.archive.budget_bytes(),
    };
    let analysis = run_plugin::analyse(daemon, environment).await;
    let Taken { bundle, parts, items_failed } =
        evidence::take_with(items, environment, taking, &analysis).await?;
    let (hash, bytes) = (bundle.hash, u64::try_from(bundle.bytes.len()).unwrap_or(u64::MAX));
    let stored =
        daemon.evidence.archive.add(incident, BundleKind::Text, bundle.clone(), daemon.me).await;
    // Only hosts that have the text get the files, so it is worth waiting longer for them.
    let within =
        if parts.is_empty() { PUSH_WITHIN } else { time_left(daemon, incident).max(PUSH_WITHIN) };
    let keepers = push(daemon, incident, bundle, candidates, within).await;
    if keepers.len() < KEEPERS {
        tracing::warn!(
            %incident, kept_by = keepers.len(), asked = candidates.len(),
            "fewer neighbors than planned have a copy of the evidence"
        );
    }
    match stored {
        Ok(_) => {}
        Err(error) if keepers.is_empty() => return Err(error),
        // A full disk may be the very problem.
        Err(error) => tracing::error!(%incident, %error, "only neighbors have the evidence"),
    }
    store_files(daemon, incident, parts, &keepers).await;
    Ok(EvidenceSummary { hash, bytes, taken_by: daemon.me, items_failed, keepers })
}

/// How much longer the repair waits for the evidence.
fn time_left(daemon: &Daemon, incident: IncidentId) -> Duration {
    let until = daemon.agent().ledger().incidents().get(&incident).map(|it| it.evidence_until);
    // A repair without a quorum is not in the ledger yet.
    until.map_or(PUSH_WITHIN, |until| until.since(daemon.log_now()).saturating_sub(REPORTED_WITHIN))
}

/// Sends a bundle to the best candidates. If one does not store it in half of the time, the next
/// candidate takes its place. Returns the hosts that have the bundle on disk.
async fn push(
    daemon: &Arc<Daemon>,
    incident: IncidentId,
    bundle: Bundle,
    candidates: &[PeerId],
    within: Duration,
) -> Vec<PeerId> {
    let ask = &keep_request(incident, BundleKind::Text, bundle);
    let mut waiting = candidates.iter().copied();
    let mut asked = FuturesUnordered::new();
    let mut kept_by = Vec::new();
    let one = |peer: PeerId| async move { (peer, offer(daemon, peer, ask, within / 2).await) };
    let deadline = Instant::now() + within;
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

/// Stores the files here and on the hosts that have the text. If the repair cannot wait any longer,
/// this continues in the background.
async fn store_files(
    daemon: &Arc<Daemon>,
    incident: IncidentId,
    parts: Vec<Bundle>,
    keepers: &[PeerId],
) {
    if parts.is_empty() {
        return;
    }
    let patience = time_left(daemon, incident);
    let (hosts, daemon) = ([&[daemon.me], keepers].concat(), Arc::clone(daemon));
    let pushing = tokio::spawn(async move {
        let pushes = hosts.into_iter().map(|peer| push_parts(&daemon, incident, &parts, peer));
        daemon.shutdown.stop.run_until_cancelled(join_all(pushes)).await;
    });
    if tokio::time::timeout(patience, pushing).await.is_err() {
        tracing::warn!(%incident, "the repair starts while files of the evidence are being copied");
    }
}

async fn push_parts(daemon: &Daemon, incident: IncidentId, parts: &[Bundle], peer: PeerId) {
    for part in parts {
        let (kind, part) = (BundleKind::FilePart, part.clone());
        let stored = if peer == daemon.me {
            daemon
                .evidence
                .archive
                .add(incident, kind, part, peer)
                .await
                .map(drop)
                .map_err(|error| error.to_string())
        } else {
            offer(daemon, peer, &keep_request(incident, kind, part), PART_WITHIN).await
        };
        if let Err(reason) = stored {
            tracing::warn!(%incident, host = %peer, %reason, "a host did not store the files of the evidence");
            return;
        }
    }
}

fn keep_request(incident: IncidentId, kind: BundleKind, Bundle { hash, bytes }: Bundle) -> Vec<u8> {
    codec::encode(&PeerRequest::KeepEvidence { incident, hash, bytes, kind })
}

async fn offer(
    daemon: &Daemon,
    peer: PeerId,
    request: &[u8],
    within: Duration,
) -> Result<(), String> {
    let answer = daemon.net().request(peer, StreamKind::Forward, request, within).await;
    match codec::decode(&answer.map_err(|error| error.to_string())?) {
        Ok(PeerResponse::Kept) => Ok(()),
        Ok(PeerResponse::Refused(reason)) => Err(reason),
        Ok(_) => Err("it sent an unexpected answer".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

/// Stores a bundle for the host that collected it.
pub(crate) async fn keep(
    daemon: &Daemon,
    from: PeerId,
    incident: IncidentId,
    kind: BundleKind,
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
                // The log has no hashes of parts. Their reader verifies them.
                let taken = taken.filter(|_| kind == BundleKind::Text);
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
        Ok(bundle) => daemon.evidence.archive.add(incident, kind, bundle, from).await,
        Err(error) => Err(error),
    };
    match stored {
        Ok(_) => PeerResponse::Kept,
        Err(error) => PeerResponse::Refused(error.to_string()),
    }
}

/// Deletes evidence regularly if it has expired, or if this host must no longer store it.
pub(crate) async fn tidy(
    evidence: Arc<Archive>,
    trust: Arc<PinnedTrust>,
    me: PeerId,
    stop: CancellationToken,
) {
    loop {
        let may_vote = trust.chain().may_vote(me);
        if let Err(error) = evidence.prune(move |taker| taker != me && !may_vote).await {
            tracing::warn!(%error, "old evidence could not be removed");
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(PRUNE_EVERY) => {}
        }
    }
}
