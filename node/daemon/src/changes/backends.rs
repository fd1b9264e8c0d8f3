//! Asks the servers that a failing service uses on other hosts what has happened to them.

use super::{diagnoses, host_names};
use crate::{context::Daemon, outgoing};
use futures::future::join_all;
use node_api::peer_fields::{ClientFailure, DiagnoseRequest};
use node_changes::{Basis, Diagnosis, Explanation, Symptom, earlier};
use node_system::facts::service_memory::watch_time;
use protocol::{
    ledger::incident::Subject,
    story::{Cause, HostFindings},
    types::{
        id::{Name, PeerId},
        numbered::Numbered,
        report::Server,
        time::Timestamp,
        verdict::Verdict,
    },
};
use protocol_watch::{Client, Input};
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const SERVERS_MAX: usize = 3;

/// Stands for the digest in an answer to a client. Only the question of the backend has the real one.
const HAS_UNDO: &str = "0";

/// A client asks again and again. Only its first questions count, so that an operator can close the incident.
const BLAMES_WITHIN: Duration = Duration::from_secs(120);

/// Looks for the cause on this host. Without proof, a later event on one of its servers takes its place.
pub(super) async fn investigate(
    daemon: &Daemon,
    symptom: Symptom,
    is_thorough: bool,
) -> Result<Explanation, String> {
    let (hangs, host) = (symptom.hangs, &daemon.host);
    let check = Name::parse_derived(&symptom.check).ok();
    let symptom = Symptom { hosts: host_names::of(daemon), ..symptom };
    let found = Box::pin(host.changes.investigate(&host.facts, symptom, is_thorough)).await?;
    let since = match found.basis {
        Basis::Nothing => Timestamp::default(),
        Basis::Time(at) => at,
        Basis::Proof => return Ok(found),
    };
    let [passed_ago, failed_ago, changed_within] =
        [found.times.0, found.times.1, since].map(node_changes::age_of);
    let members = found
        .server
        .iter()
        .chain(&found.servers)
        .filter_map(|server| Some((daemon.agent().host_of_server(server)?, server.clone())));
    let (check, has_undo) = (&check, !found.undo.is_empty());
    let ask = |((peer, name), server): (_, Server)| async move {
        let client = ClientFailure {
            port: server.port,
            passed_ago,
            failed_ago,
            changed_within,
            hangs,
            check: check.clone().filter(|_| server.port.is_some() || !has_undo),
        };
        let client = Some(client.limited_to(daemon.agent().ledger().format()));
        let answer =
            diagnoses::ask(daemon, peer, DiagnoseRequest { incident: 0, client }, ANSWER_WITHIN)
                .await;
        let Diagnosis { findings, change, .. } = answer
            .inspect_err(|why| tracing::info!(name, %why, "a server has not told its changes"))
            .ok()?;
        (!findings.is_empty()).then(|| (name, findings.cause_text(), server, change == HAS_UNDO))
    };
    let members: Vec<((_, String), _)> = members.take(SERVERS_MAX).collect();
    let answers = join_all(members.into_iter().map(ask)).await;
    let Some((name, event, server, awaits_backend)) = answers.into_iter().flatten().next() else {
        return Ok(found);
    };
    Ok(found.with_event_of(server, (&name, event), awaits_backend))
}

pub(crate) async fn answer(
    daemon: &Daemon,
    from: PeerId,
    client: ClientFailure,
) -> Result<Diagnosis, String> {
    // A server can have a thousand clients, and none waits longer than this.
    let turn = tokio::time::timeout(ANSWER_WITHIN, daemon.checks.investigated.client_turn.lock());
    let _turn = turn.await.map_err(|_late| "too many clients ask")?;
    let ages = [client.passed_ago, client.failed_ago, client.changed_within];
    let (changes, facts) = (&daemon.host.changes, &daemon.host.facts);
    let (cause, service) = changes.for_client(facts, client.port, ages, client.hangs).await?;
    // In a large mesh, this host may never hear that the client works again.
    let is_heard = |check: &Name| daemon.agent().view().check(from, check).is_some();
    let check = client.check.filter(|it| client.failed_ago < BLAMES_WITHIN && is_heard(it));
    let change = service.zip(check).map(|(service, check)| {
        let (client, passed_at) =
            (Client { peer: from, check }, earlier(watch_time().wall, client.passed_ago));
        let host = daemon.agent().ledger().roster().name(from);
        facts.services().tell(Input::Blamed { service, client, host, passed_at });
        HAS_UNDO.to_owned()
    });
    let cause = (!cause.is_empty()).then(|| Cause::Text(outgoing::redacted(daemon, &cause).into()));
    let findings = cause.map(HostFindings::of).unwrap_or_default();
    Ok(Diagnosis { findings, change: change.unwrap_or_default(), ..Diagnosis::default() })
}

/// Tells the watcher whether the clients that have blamed the service of this check still fail.
pub(crate) fn follow_clients(daemon: &Daemon, check: &Name) {
    let services = daemon.host.facts.services();
    for client in services.ask(|it| it.clients_of(check)) {
        let agent = daemon.agent();
        let subject = Subject::Check(client.check.clone());
        // A new agent has not heard from the others yet.
        let fails = match agent.view().check(client.peer, &client.check) {
            Some(state) if state.verdict != Verdict::Unknown => state.verdict == Verdict::Fail,
            Some(_) | None => {
                let incident = agent.ledger().incidents.latest_about(client.peer, subject);
                incident.is_some_and(|it| !it.state.is_over())
            }
        };
        drop(agent);
        services.tell(Input::Heard { check: check.clone(), client, fails });
    }
}
