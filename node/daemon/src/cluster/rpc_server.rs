//! RPC server: answers the requests of other agents. `from` is always the peer that TLS has
//! authenticated.

use super::{
    admission, confirmation, evidence_reading, evidence_replication, propose::propose_for,
    voter_search,
};
use crate::{
    audit,
    changes::diagnoses,
    checks::{neighbors, service_pages, surveys},
    context::Daemon,
    notifications::couriers,
    recovery::{epoch_watch, old_copy},
    upgrade,
};
use futures::future::BoxFuture;
use node_api::{
    peer_fields::{ReadLogResponse, SocketRequest},
    peer_messages::{PeerRequest, PeerResponse},
};
use node_net::JoinBinding;
use protocol::{
    agent::Input,
    formats::report::SignedReport,
    record::Entry,
    types::id::{IncidentId, PeerId},
};

/// Answers one request of a `Forward` stream. The leader also uses it for its own requests.
pub(crate) fn answer_ask(
    daemon: &Daemon,
    from: PeerId,
    ask: PeerRequest,
) -> BoxFuture<'_, Result<PeerResponse, String>> {
    Box::pin(answer(daemon, from, ask))
}

async fn propose(daemon: &Daemon, from: PeerId, entry: Entry) -> Result<PeerResponse, String> {
    if daemon.cluster.health.slices.has_slice_for(from) {
        return Ok(super::leader_client::relay(daemon, from, entry).await);
    }
    propose_for(daemon, from, entry).await
}

async fn answer(daemon: &Daemon, from: PeerId, ask: PeerRequest) -> Result<PeerResponse, String> {
    match ask {
        PeerRequest::Propose(entry) => propose(daemon, from, entry).await,
        PeerRequest::ProposeFor(member, entry) => propose_for(daemon, member, entry).await,
        PeerRequest::Hear(report) => {
            // Decoding checks the size, before the report waits in the queue of the agent.
            let report =
                SignedReport::decode(&report.encode()).map_err(|error| error.to_string())?;
            daemon.tell(Input::ReportReceived(report)).await;
            Ok(PeerResponse::Heard)
        }
        PeerRequest::LookUp(lookup) => {
            Ok(PeerResponse::LookedUp(crate::control::lookups::for_member(daemon, lookup).await))
        }
        PeerRequest::ExpectEntry(index) => {
            daemon.cluster.health.uplink.expect_entry(from, index).await;
            Ok(PeerResponse::Heard)
        }
        PeerRequest::Uplink(report) => daemon.cluster.health.receive(from, report).await,
        PeerRequest::OwnUplinks(after) => Ok(daemon.cluster.health.own_page(after).await),
        PeerRequest::AllUplinks(after) => Ok(daemon.cluster.health.page(after)),
        PeerRequest::Suspect(peer, seen) => {
            // Voters send theirs to the leader themselves, so none travels in a circle.
            if daemon.cluster.health.uplink.voter().is_some()
                && !daemon.trust.chain().may_vote(from)
            {
                super::peer_client::tell_leader(daemon, &ask).await;
            }
            daemon.tell(Input::Suspected { peer, seen }).await;
            Ok(PeerResponse::Heard)
        }
        PeerRequest::Probe(peer) => {
            Ok(crate::cluster::probe::probe_for(daemon, peer, std::time::Duration::ZERO).await)
        }
        PeerRequest::ProbeFar(peer, round_trip) => {
            Ok(crate::cluster::probe::probe_for(daemon, peer, round_trip).await)
        }
        PeerRequest::Join { request, exporter, public_key } => {
            let binding = JoinBinding { exporter, public_key };
            admission::join_as_leader(daemon, &request, &binding).await
        }
        PeerRequest::KeepEvidence { incident, hash, bytes, kind } => {
            Ok(evidence_replication::keep(daemon, from, incident, kind, hash, bytes).await)
        }
        PeerRequest::Troubles if !daemon.raft_status().leads => {
            Ok(PeerResponse::NotLeader(daemon.raft_status().leader))
        }
        PeerRequest::Troubles => Ok(PeerResponse::Troubles(daemon.monitoring.troubles.all())),
        PeerRequest::AuditCheckpoint { index } => Ok(PeerResponse::AuditCheckpoint(
            audit::checkpoints::sign(&daemon.audit_log(), index).await,
        )),
        PeerRequest::AuditActions { offset } => audit::repair::page(&daemon.audit_log(), offset)
            .await
            .map_err(|failure| failure.message),
        PeerRequest::AuditRejections(filter) => {
            audit::listing::rejections(&daemon.audit_log(), filter)
                .await
                .map_err(|failure| failure.message)
        }
        PeerRequest::Epoch => {
            Ok(PeerResponse::Epoch(Box::new(epoch_watch::report(&daemon.epoch_watcher()))))
        }
        PeerRequest::Time => Ok(crate::cluster::clock_sync::time(&daemon.cluster.clock_sync)),
        PeerRequest::ReadIndex => {
            let committed = daemon
                .log
                .consensus
                .confirm_leadership()
                .await
                .map_err(|error| error.to_string())?;
            Ok(PeerResponse::Time(daemon.clock.wall(), committed.index))
        }
        PeerRequest::Clocks => Ok(crate::cluster::clock_sync::clocks(&daemon.cluster.clock_sync)),
        PeerRequest::Upgrade(request) => Ok(upgrade::service::answer(daemon, from, request).await),
        PeerRequest::BinaryPart { sha256, offset } => {
            upgrade::download::part(daemon, sha256, offset).await
        }
        PeerRequest::MissingSecrets(names) => Ok(PeerResponse::MissingSecrets(
            crate::cluster::mesh_secrets::lacking(&daemon.host.secrets, names),
        )),
        PeerRequest::Inventory { programs, tries } => {
            Ok(PeerResponse::Inventory(Box::new(daemon.discovery().report(programs, tries).await?)))
        }
        PeerRequest::RunCheck(request) => {
            let caller = daemon.agent().ledger().roster().name(from);
            let answer =
                Box::pin(crate::checks::manual_checks::run_signed(daemon, &caller, &request)).await;
            Ok(PeerResponse::CheckRan(answer.map(|answer| answer.to_string())))
        }
        PeerRequest::StepOutput { incident, attempt } => {
            crate::steps::step_output::of_own_attempt(daemon, incident, attempt).await
        }
        PeerRequest::History { check, period } => {
            crate::history::queries::for_peer(daemon, check, period)
                .await
                .map_err(|failure| failure.message)
        }
        PeerRequest::Cause(incident) => {
            Ok(Box::pin(crate::notifications::causes::of_own_incident(daemon, incident)).await)
        }
        PeerRequest::OrderedEvidence { hash, order } => {
            Ok(evidence_reading::hand_out_as_ordered(daemon, from, hash, &order).await)
        }
        PeerRequest::Invitation { code, acceptance } => Ok(PeerResponse::Invited(
            daemon.invitations.accept(&code, &acceptance, daemon.now().mono),
        )),
        PeerRequest::KeepDrill(report) => crate::control::latest_drill::store(daemon, &report)
            .await
            .map(|()| PeerResponse::Kept)
            .map_err(|failure| failure.message),
        PeerRequest::Trust => Ok(voter_search::answer(&daemon.voter_search())),
        PeerRequest::Evidence { hash, request } => {
            Ok(evidence_reading::hand_out(daemon, from, hash, &request).await)
        }
        PeerRequest::NewestStart => Ok(old_copy::newest_start(&daemon.old_copy_check(), from)),
        PeerRequest::Confirm(asked) => Ok(confirmation::answer(daemon, from, &asked).await),
        PeerRequest::Connect(request) => {
            neighbors::connect(daemon, from, &request).await.map(PeerResponse::Connect)
        }
        PeerRequest::Deliver(request) => {
            Box::pin(couriers::deliver(daemon, *request)).await.map(PeerResponse::Deliver)
        }
        PeerRequest::Diagnose(request) => {
            let diagnosis = match request.client {
                Some(client) => {
                    Box::pin(crate::changes::backends::answer(daemon, from, client)).await?
                }
                None => Box::pin(diagnoses::own(daemon, IncidentId(request.incident))).await?,
            };
            Ok(PeerResponse::Diagnose(diagnosis))
        }
        PeerRequest::Inviting(_) => {
            crate::control::phone_address::open_if_listed(daemon)?;
            Ok(PeerResponse::Heard)
        }
        PeerRequest::Compare(request) => {
            Box::pin(crate::changes::healthy_peer::answer(daemon, request))
                .await
                .map(PeerResponse::Compare)
        }
        PeerRequest::TakeTurn(request) => {
            let (now, leader) = (daemon.now(), daemon.raft_status().leader);
            let turn = daemon.agent().take_turn(now, from, request);
            Ok(turn.map_or(PeerResponse::NotLeader(leader), PeerResponse::Turn))
        }
        PeerRequest::Describe(request) => {
            let found = Box::pin(service_pages::own_description(daemon, &request.service));
            Ok(PeerResponse::Describe(Box::new(found.await?)))
        }
        PeerRequest::Use(_) => {
            let resources = Box::pin(service_pages::own_use(daemon)).await?;
            Ok(PeerResponse::Use(node_api::peer_fields::UseResponse { resources }))
        }
        PeerRequest::ReadLog(request) => {
            let signed = request.signed.ok_or("the request for a log is not signed")?;
            let logs = Box::pin(service_pages::hand_out_log(daemon, from, &signed)).await;
            let logs = logs.map_err(|failure| failure.message)?;
            Ok(PeerResponse::ReadLog(ReadLogResponse { logs }))
        }
        PeerRequest::Socket(SocketRequest { host, port, is_http }) => {
            crate::steps::local_pause::tell_checks(daemon);
            let state = node_probes::checks::socket_state(&daemon.host.facts, host, port, is_http);
            Box::pin(state).await.map(PeerResponse::Socket).map_err(String::from)
        }
        PeerRequest::Survey(request) => {
            Box::pin(surveys::own(daemon, &request)).await.map(PeerResponse::Survey)
        }
    }
}
