//! Answers questions that need the whole ledger. A host with a slice passes them to its voter.

use crate::context::Daemon;
use node_api::{Failure, peer_messages::Lookup, queries};
use node_uplinks::demand::only_a_slice;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Duration, Instant};

const TURN_WITHIN: Duration = Duration::from_secs(10);

pub(crate) async fn ask<T: DeserializeOwned>(
    daemon: &Daemon,
    lookup: Lookup,
) -> Result<T, Failure> {
    let answer = if daemon.agent.has_slice() {
        daemon.cluster.health.uplink.look_up(lookup).await
    } else {
        answer(daemon, lookup)
    };
    serde_json::from_value(answer?).map_err(other_version)
}

/// Queries can take long. Together, those of all members get at most a third of a voter's time.
pub(crate) async fn for_member(daemon: &Daemon, lookup: Lookup) -> Result<String, Failure> {
    if !matches!(lookup, Lookup::Query(_)) {
        return Ok(answer(daemon, lookup)?.to_string());
    }
    let turn = tokio::time::timeout(TURN_WITHIN, daemon.cluster.next_query_at.lock()).await;
    let mut next = turn.map_err(|_elapsed| {
        Failure::unavailable("the voter of this host is busy with other commands: try again later")
    })?;
    tokio::time::sleep_until(*next).await;
    let began = Instant::now();
    let text = answer(daemon, lookup).map(|answer| answer.to_string());
    *next = began + began.elapsed() * 3;
    let fits = |text: &String| text.len() + 16 < node_net::StreamKind::Forward.answer_max();
    Some(text?).filter(fits).ok_or_else(|| {
        Failure::unavailable(format!(
            "the answer is too large to pass on: ask for less, or run this command on {}",
            daemon.agent().info().name
        ))
    })
}

fn answer(daemon: &Daemon, lookup: Lookup) -> Result<Value, Failure> {
    if daemon.agent.has_slice() {
        return Err(only_a_slice(&daemon.agent));
    }
    let (now, agent) = (daemon.now(), daemon.agent());
    let (ledger, at) = (agent.ledger(), agent.log_now(now));
    match lookup {
        Lookup::Query(text) => queries::answer(
            &agent,
            now,
            &Default::default(),
            &serde_json::from_str(&text).map_err(other_version)?,
        ),
        Lookup::Contact(peer) => queries::json(&daemon.cluster.book.contact(peer)),
        Lookup::Job(name) => {
            let id = ledger.whole().map(|whole| whole.job_store().named(&name).map(|job| job.id));
            drop(agent);
            queries::json(&id.ok_or_else(|| only_a_slice(&daemon.agent))?)
        }
        Lookup::Order(nonce) => {
            let is_done = ledger.whole().map(|whole| whole.has_carried_out(nonce));
            // `only_a_slice` takes the lock itself.
            drop(agent);
            is_done.map(Value::from).ok_or_else(|| only_a_slice(&daemon.agent))
        }
        Lookup::Alert { event, host } => {
            if let Some(host) = host
                && let Some(hint) = ledger.unknown_host(ledger.documents().documents(), &host)
            {
                return Err(Failure::not_found(format!("there is no host {host:?}; {hint}")));
            }
            queries::json(
                &ledger
                    .alerts()
                    .dated(event, at)
                    .filter(|event| ledger.alerts().is_news(event, at)),
            )
        }
    }
}

fn other_version(error: serde_json::Error) -> Failure {
    Failure::unavailable(format!(
        "the voter of this host may have another version ({error}): run this command on a voter"
    ))
}
