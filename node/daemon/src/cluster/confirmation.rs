//! Carries the question whether an attempt may start from its worker to the voters, and back. Why
//! this is necessary: see [`protocol::agent::confirmation`].

use crate::context::Daemon;
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_net::StreamKind;
use protocol::{
    agent::{
        Assignment, Input,
        confirmation::{ANSWER_WITHIN, HEARTBEAT},
    },
    codec,
    types::id::PeerId,
};
use std::time::Instant;

/// Asks a voter to confirm an attempt of this host.
pub(crate) async fn ask(daemon: &Daemon, voter: PeerId, asked: &Assignment) -> Input {
    let began = Instant::now();
    let request = codec::encode(&PeerRequest::Confirm(asked.clone()));
    let answer = daemon.net().request(voter, StreamKind::Forward, &request, ANSWER_WITHIN).await;
    let answer = match answer.map(|answer| codec::decode(&answer)) {
        Ok(Ok(PeerResponse::Confirmed(answer))) => answer,
        Ok(Ok(_) | Err(_)) => Err("it sent an unexpected answer".to_owned()),
        Err(error) => Err(error.to_string()),
    };
    let (incident, attempt) = (asked.incident, asked.attempt);
    let micros = began.elapsed().as_micros();
    match &answer {
        Ok(()) => tracing::info!(%incident, attempt, %voter, micros, "a voter confirmed a step"),
        Err(why) => {
            tracing::info!(%incident, attempt, %voter, why, "a voter did not confirm a step")
        }
    }
    Input::Confirmed { voter, incident, attempt, answer }
}

/// Answers a worker. First waits a moment until this host has applied the log as far as the worker.
pub(crate) async fn answer(daemon: &Daemon, worker: PeerId, asked: &Assignment) -> PeerResponse {
    let mut applied = daemon.log.applied.subscribe();
    let caught_up = applied.wait_for(|index| *index >= asked.index);
    // After this time, the answer says what is missing.
    drop(tokio::time::timeout(HEARTBEAT, caught_up).await);
    let now = daemon.now();
    let answer = daemon.agent().context().confirm(now, worker, asked);
    PeerResponse::Confirmed(answer.map_err(|refusal| refusal.to_string()))
}
