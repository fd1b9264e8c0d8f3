//! Hands a message to another host if this one lacks the secret of its notifier, or doesn't reach the server.

use super::delivery;
use crate::{cluster::peer_client, context::Daemon};
use node_actions::notifiers::{Destination, destination};
use node_api::{
    peer_fields::{DeliverRequest, DeliverResponse},
    peer_messages::{PeerRequest, PeerResponse},
};
use protocol::{
    agent::{DeliveryError, Notification, OtherNotice, RetryAfter},
    document::{Channel, Notifier},
    types::id::IncidentId,
};
use std::time::Duration;

/// Longer than a courier waits for its server.
const ANSWER_WITHIN: Duration = Duration::from_secs(15);

/// Sends a message from this host, or else through another one.
pub(crate) async fn send(
    daemon: &Daemon,
    notifier: &Notifier,
    message: &Notification,
) -> Result<String, DeliveryError> {
    let mut error = match delivery::notify(daemon, notifier, message).await {
        Err(error) if error.again == RetryAfter::Later && !error.perhaps => error,
        result => return result,
    };
    let couriers = daemon.agent().context().couriers(&notifier.name);
    // A server that has answered would give another host the same answer.
    if couriers.is_empty() || !has_no_way(daemon, notifier, message).await {
        return Err(error);
    }
    let request = PeerRequest::Deliver(Box::new(request_for(message.clone())));
    for courier in couriers {
        let host = daemon.agent().ledger().roster().name(courier);
        match peer_client::ask(daemon, courier, &request, ANSWER_WITHIN).await {
            Ok(PeerResponse::Deliver(answer)) if answer.is_delivered => {
                // Another host can send anything, and the text goes into the log.
                let detail: String =
                    answer.detail.chars().filter(|c| !c.is_control()).take(160).collect();
                return Ok(format!("sent by {host}: {detail}"));
            }
            Ok(PeerResponse::Deliver(answer)) => {
                tracing::info!(host, why = ?answer.detail, "another host could not deliver a notification either");
                error.perhaps |= answer.may_be_delivered;
            }
            other => {
                tracing::info!(host, error = ?other.err(), "another host did not say whether it has delivered a notification");
                error.perhaps = true;
            }
        }
    }
    Err(error)
}

async fn has_no_way(daemon: &Daemon, notifier: &Notifier, message: &Notification) -> bool {
    match destination(&daemon.host.secrets, notifier, message) {
        Ok(Destination::Server(address)) => {
            delivery::connect(daemon, notifier, message, &address).await.is_err()
        }
        Ok(Destination::Command(_)) => false,
        Err(_lacks_a_secret) => true,
    }
}

fn request_for(message: Notification) -> DeliverRequest {
    let Notification {
        incident,
        notice,
        news,
        notifier,
        mesh: _,
        peer,
        runbook,
        title,
        text,
        story: _,
        facts,
        others,
        job_addresses,
    } = message;
    let others =
        others.into_iter().map(|other| (other.incident.0, other.notice, other.peer)).collect();
    let (notifier, notice, news) = (Some(notifier), (incident.0, notice), Some(news));
    DeliverRequest {
        notifier,
        notice,
        news,
        peer,
        runbook,
        title,
        text,
        facts,
        others,
        job_addresses,
    }
}

/// Delivers the message of a voter. It runs no program for that.
pub(crate) async fn deliver(
    daemon: &Daemon,
    request: DeliverRequest,
) -> Result<DeliverResponse, String> {
    let DeliverRequest {
        notifier,
        notice: (incident, notice),
        news,
        peer,
        runbook,
        title,
        text,
        facts,
        others,
        job_addresses,
    } = request;
    let (name, news) = notifier.zip(news).ok_or("the message is incomplete")?;
    let mesh = daemon.agent().ledger().mesh().map(|mesh| mesh.name().clone());
    let signed = daemon
        .agent()
        .context()
        .signed_notifier(&name)
        .filter(|one| !matches!(one.channel, Channel::Command { .. }));
    let refused = |detail| DeliverResponse { detail, ..DeliverResponse::default() };
    let Some((mesh, notifier)) = mesh.zip(signed) else {
        return Ok(refused(format!(
            "it has no signed notifier \"{name}\" for the messages of others"
        )));
    };
    let others = others
        .into_iter()
        .map(|(incident, notice, peer)| OtherNotice {
            incident: IncidentId(incident),
            notice,
            peer,
        })
        .collect();
    let incident = IncidentId(incident);
    let message = Notification {
        incident,
        notice,
        news,
        notifier: name,
        mesh,
        peer,
        runbook,
        title,
        text,
        story: None,
        facts,
        others,
        job_addresses,
    };
    Ok(match delivery::notify(daemon, &notifier, &message).await {
        Ok(detail) => DeliverResponse { is_delivered: true, may_be_delivered: true, detail },
        Err(error) => DeliverResponse { may_be_delivered: error.perhaps, ..refused(error.why) },
    })
}
