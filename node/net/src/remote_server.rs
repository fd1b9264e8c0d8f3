//! Serves an operator on a machine outside the mesh.
//!
//! The key of an operator may be in `ssh-agent`, so TLS uses a throwaway key. The first stream has the operator's
//! signature of this connection. Each further stream is one request and its answer.

use crate::{
    error::Close,
    framing::{self, Fault, Reader},
    handler::JoinBinding,
    own_addresses::canonical,
    shared::Shared,
    stream_kind::StreamKind,
    transport_config::READ_TIME,
};
use protocol::{
    codec,
    document::signatures::{OperatorSignature, signature_holds},
};
use quinn::{Connection, RecvStream, SendStream};
use std::{sync::Arc, time::Duration};
use tokio::{sync::Semaphore, task::JoinSet, time::timeout};

/// Further commands go to another host. The rest of the connections for strangers stays free for joins.
pub(crate) const OPERATORS_MAX: usize = 32;

/// How long a caller may take to sign, and to read a refusal.
const GREET_TIME: Duration = Duration::from_secs(5);

/// A command that waits for longer connects again.
const UNUSED_TIME: Duration = Duration::from_secs(300);

pub(crate) async fn serve(shared: Arc<Shared>, connection: Connection, own_key: [u8; 32]) {
    let Some(key) = greet(&shared, &connection, own_key).await else { return };
    let Ok(_place) = shared.operators.try_acquire() else {
        return Close::TooMany.close(&connection);
    };
    let (budget, mut calls) = (framing::budget(), JoinSet::new());
    loop {
        tokio::select! {
            opened = connection.accept_bi() => match opened {
                Ok(stream) => drop(calls.spawn(answer(Arc::clone(&shared), key, stream, Arc::clone(&budget)))),
                // A change that has begun must not stop half-way.
                Err(_ended) => return calls.detach_all(),
            },
            Some(_) = calls.join_next() => {}
            () = tokio::time::sleep(UNUSED_TIME), if calls.is_empty() => return Close::Idle.close(&connection),
        }
    }
}

/// Returns the key of the operator, or closes the connection.
async fn greet(shared: &Shared, connection: &Connection, own_key: [u8; 32]) -> Option<[u8; 32]> {
    let refuse = |why: &str| {
        shared.reject(
            &shared.counters.remote_refused,
            canonical(connection.remote_address()).ip(),
            why,
        )
    };
    // Like an applicant, this caller has proved nothing yet.
    let Ok(_turn) = shared.joins.try_acquire() else {
        refuse("too many unknown callers");
        Close::TooMany.close(connection);
        return None;
    };
    let reading = async {
        let (send, receive) = connection.accept_bi().await.ok()?;
        let hello = read(shared, receive, StreamKind::Join, &framing::budget()).await.ok()?.0;
        let signature = codec::decode::<OperatorSignature>(&hello).ok()?;
        let signed = JoinBinding::of(connection, own_key).signed_by_operator();
        signature_holds(&signature, &signed).then_some((send, signature.key))
    };
    let Ok(Some((mut send, key))) = timeout(GREET_TIME, reading).await else {
        // A command tries several hosts at once, and leaves those that it doesn't need.
        if connection.close_reason().is_none() {
            refuse("it did not sign the connection");
        }
        Close::Misused.close(connection);
        return None;
    };
    let welcome = shared.handler.admit_operator(key).await;
    let writing = timeout(
        GREET_TIME,
        framing::write_answer(&mut send, StreamKind::Join, &welcome, &shared.counters),
    );
    let is_written = matches!(writing.await, Ok(Ok(())));
    if let Err(why) = &welcome {
        refuse(why);
        drop(timeout(GREET_TIME, connection.closed()).await);
    } else if is_written {
        return Some(key);
    }
    Close::Done.close(connection);
    None
}

type Message = (Vec<u8>, Option<tokio::sync::OwnedSemaphorePermit>);

async fn read(
    shared: &Shared,
    receive: RecvStream,
    kind: StreamKind,
    budget: &Arc<Semaphore>,
) -> Result<Message, Fault> {
    let mut reader = Reader::new(receive, Arc::clone(&shared.counters));
    match reader.kind().await? {
        found if found == kind => reader.request(kind, budget).await,
        other => Err(Fault::Misplaced(other)),
    }
}

async fn answer(
    shared: Arc<Shared>,
    key: [u8; 32],
    (mut send, receive): (SendStream, RecvStream),
    budget: Arc<Semaphore>,
) {
    let kind = StreamKind::Forward;
    let answer = match timeout(READ_TIME, read(&shared, receive, kind, &budget)).await {
        Ok(Ok((request, _share))) => shared.handler.answer_operator(key, request).await,
        Ok(Err(fault)) => Err(fault.to_string()),
        Err(_elapsed) => Err(format!("the request was not complete within {READ_TIME:?}")),
    };
    let written =
        timeout(READ_TIME, framing::write_answer(&mut send, kind, &answer, &shared.counters)).await;
    if !matches!(written, Ok(Ok(()))) {
        tracing::debug!(?written, "an operator did not wait for an answer");
    }
}
