//! Asks the servers that a failing service uses on other hosts what has happened to them.

use super::diagnoses;
use super::host_names;
use crate::{context::Daemon, outgoing};
use futures::future::join_all;
use node_api::internal::{ClientFailure, DiagnoseRequest};
use node_host::changes::{Basis, Diagnosis, Explanation, Symptom};
use protocol::{
    internal::{Server, SharedCause},
    types::time::Timestamp,
};
use protocol_watch::internal::{ReasonToAsk, RestartFindings};
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const SERVERS_MAX: usize = 3;

/// Looks for the cause on this host. Without proof, a later event on one of its servers takes its place.
pub(super) async fn investigate(
    daemon: &Daemon,
    symptom: Symptom,
    is_thorough: bool,
) -> Result<Explanation, String> {
    let (hangs, host) = (symptom.hangs, &daemon.host);
    let symptom = Symptom { hosts: host_names::of(daemon), ..symptom };
    let found = Box::pin(host.changes.investigate(&host.facts, symptom, is_thorough)).await?;
    let since = match found.basis {
        Basis::Nothing => Timestamp::default(),
        Basis::Time(at) => at,
        Basis::Proof => return Ok(found),
    };
    let [passed_ago, failed_ago, changed_within] =
        [found.times.0, found.times.1, since].map(node_host::changes::age_of);
    let members = found
        .server
        .iter()
        .chain(&found.servers)
        .filter_map(|server| Some((daemon.agent().host_of_server(server)?, server.clone())));
    let ask = |((peer, name), server): (_, Server)| async move {
        let client = Some(ClientFailure {
            port: server.port,
            passed_ago,
            failed_ago,
            changed_within,
            hangs,
        });
        let answer =
            diagnoses::ask(daemon, peer, DiagnoseRequest { incident: 0, client }, ANSWER_WITHIN)
                .await;
        let cause = answer
            .inspect_err(|why| tracing::info!(name, %why, "a server has not told its changes"))
            .ok()?
            .cause;
        (!cause.is_empty()).then(|| (format!("on {name}, {cause}"), server))
    };
    let members: Vec<((_, String), _)> = members.take(SERVERS_MAX).collect();
    let answers = join_all(members.into_iter().map(ask)).await;
    let Some((cause, server)) = answers.into_iter().flatten().next() else { return Ok(found) };
    let reason_to_ask = Some(ReasonToAsk::Backend(server.host.clone()));
    let found = Explanation {
        restart: found.restart.map(|it| RestartFindings { reason_to_ask, ..it }),
        ..found
    };
    // Without the port, it may be about any service there.
    if server.port.is_none() && !found.undo.is_empty() {
        let diagnosis = Diagnosis {
            cause: format!("{cause}; here, {}", found.diagnosis.cause),
            ..found.diagnosis
        };
        return Ok(Explanation { diagnosis, ..found });
    }
    let cause =
        if found.symptoms.is_empty() { cause } else { format!("{cause}; {}", found.symptoms) };
    let diagnosis = Diagnosis { cause, ..Diagnosis::default() };
    Ok(Explanation {
        diagnosis,
        undo: Vec::new(),
        edit: None,
        is_plain_edit: false,
        packages: Default::default(),
        shared_cause: Some(SharedCause::Service(server.host.clone())),
        server: Some(server),
        basis: Basis::Proof,
        ..found
    })
}

pub(crate) async fn answer(daemon: &Daemon, client: ClientFailure) -> Result<Diagnosis, String> {
    // A server can have a thousand clients, and none waits longer than this.
    let turn = tokio::time::timeout(ANSWER_WITHIN, daemon.checks.investigated.client_turn.lock());
    let _turn = turn.await.map_err(|_late| "too many clients ask")?;
    let ages = [client.passed_ago, client.failed_ago, client.changed_within];
    let cause =
        daemon.host.changes.for_client(&daemon.host.facts, client.port, ages, client.hangs).await?;
    Ok(Diagnosis { cause: outgoing::redacted(daemon, &cause).into(), ..Diagnosis::default() })
}
