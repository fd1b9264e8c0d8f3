//! Compares a service that has no good state on this host with one that works on another.

use super::host_names;
use crate::{cluster::peer_client, context::Daemon};
use node_api::{
    peer_fields::{CompareRequest, CompareResponse},
    peer_messages::{PeerRequest, PeerResponse},
};
use node_changes::{Diagnosis, Explanation, comparison};
use protocol::types::id::{Name, PeerId};
use std::time::Duration;

/// A message waits for it.
const COMPARE_WITHIN: Duration = Duration::from_secs(6);
const SERVICES_MAX: usize = 8;

/// The differences replace a hint that only says that nothing is known.
pub(crate) async fn add_comparison(daemon: &Daemon, check: Option<&Name>, found: &mut Explanation) {
    let Some(check) = check.filter(|_| found.needs_comparison()) else {
        return;
    };
    let Some(peer) = daemon.agent().healthy_peer(check) else { return };
    let compared = tokio::time::timeout(COMPARE_WITHIN, compare(daemon, peer, check, found)).await;
    match compared.map_err(|late| late.to_string()).flatten() {
        Ok(Some(Diagnosis { findings, differences, .. })) => {
            found.diagnosis.findings.causes.retain(|it| !it.is_hint());
            found.diagnosis.findings.causes.extend(findings.causes);
            found.diagnosis.differences.splice(..0, differences);
        }
        Ok(None) => {}
        Err(why) => tracing::info!(%check, why, "could not compare with a healthy host"),
    }
}

async fn compare(
    daemon: &Daemon,
    peer: PeerId,
    check: &Name,
    found: &Explanation,
) -> Result<Option<Diagnosis>, String> {
    let key = rand::random();
    let ask = |wanted| async move {
        let request = CompareRequest {
            check: Some(check.clone()),
            services: found.involved.clone(),
            key,
            wanted,
        };
        match peer_client::ask(daemon, peer, &PeerRequest::Compare(request), COMPARE_WITHIN).await {
            Ok(PeerResponse::Compare(answer)) => Ok(answer),
            other => Err(other.err().unwrap_or_else(peer_client::unexpected).message),
        }
    };
    let (theirs, services, errors) = (
        ask(Vec::new()).await?.digests,
        found.involved.clone(),
        found.diagnosis.findings.cause_text(),
    );
    let all = daemon
        .host
        .changes
        .compare((key, host_names::of(daemon).all, daemon.host.secrets.mask()), move |it| {
            it.mismatches(&services, &theirs, &errors)
        })
        .await?;
    let wanted = Vec::from_iter(all.iter().flat_map(|it| it.only_there.clone()));
    let lines = if wanted.is_empty() { Default::default() } else { ask(wanted).await?.lines };
    Ok(comparison::describe(&all, &daemon.agent().ledger().roster().name(peer), &lines))
}

pub(crate) async fn answer(
    daemon: &Daemon,
    request: CompareRequest,
) -> Result<CompareResponse, String> {
    let CompareRequest { check, mut services, key, wanted } = request;
    if check.is_none_or(|it| !daemon.agent().passing_checks().contains(&it)) {
        return Err("that check doesn't pass here".to_owned());
    }
    let turn = tokio::time::timeout(COMPARE_WITHIN, daemon.checks.investigated.client_turn.lock());
    let _turn = turn.await.map_err(|_late| "too many hosts ask")?;
    services.truncate(SERVICES_MAX);
    let comparing = daemon.host.changes.compare(
        (key, host_names::of(daemon).all, daemon.host.secrets.mask()),
        move |it| match wanted.is_empty() {
            true => CompareResponse { digests: it.digests(&services), ..Default::default() },
            false => CompareResponse { lines: it.lines(&services, &wanted), ..Default::default() },
        },
    );
    Ok(comparing.await?)
}
