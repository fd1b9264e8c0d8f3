//! Admits hosts that want to join. Any host takes their requests, and the leader decides.

use super::leader_client::ask_leader;
use crate::context::Daemon;
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_net::{Contact, JoinBinding};
use node_setup::join_messages::{JoinAnswer, JoinRequest};
use protocol::{
    codec,
    ledger::record_limits::check_limits,
    record::{Entry, Record},
    types::{
        peer_info::{PeerInfo, Run},
        refusal::{Refusal, Violation},
    },
};
use std::{net::SocketAddr, time::Duration};

/// Time limit for the leader to decide about an applicant.
const JOIN_WITHIN: Duration = Duration::from_secs(8);

/// How many hosts a new one learns from the answer, which has at most 64 KiB.
const HOSTS_MAX: usize = 500;

pub(crate) fn unavailable(reason: &str) -> Vec<u8> {
    codec::encode(&JoinAnswer::Unavailable(reason.to_owned()))
}

/// Answers an applicant. It can contact any host, which forwards the request to the leader.
pub(crate) async fn answer_applicant(
    daemon: &Daemon,
    request: Vec<u8>,
    binding: &JoinBinding,
    remote: SocketAddr,
) -> Vec<u8> {
    match ask_leader(daemon, &PeerRequest::join(request, binding), JOIN_WITHIN).await {
        Ok(PeerResponse::Joined(answer)) => {
            if let Ok(JoinAnswer::Refused(refusal)) = codec::decode(&answer) {
                daemon.reject("join", &remote.ip().to_string(), &refusal.to_string());
            }
            answer
        }
        Ok(other) => unavailable(&format!("unexpected answer from the leader: {other:?}")),
        Err(error) => {
            tracing::warn!(%remote, %error, "could not forward a join request to the leader");
            unavailable(&error.to_string())
        }
    }
}

/// Decides whether an applicant may join. The request describes the host. The token, the ledger and
/// a signature that is bound to this connection and key decide whether it is admitted.
pub(crate) async fn join_as_leader(
    daemon: &Daemon,
    request: &[u8],
    binding: &JoinBinding,
) -> Result<PeerResponse, String> {
    let raft_status = daemon.raft_status();
    if raft_status.leader != Some(daemon.me) {
        return Ok(PeerResponse::NotLeader(raft_status.leader));
    }
    // The decision depends on the ledger, which must include every committed entry.
    daemon.log.consensus.confirm_leadership().await.map_err(|error| error.to_string())?;
    let answer = match admit(daemon, request, binding, raft_status.term).await {
        Ok(answer) => answer,
        Err(Turned::Away(refusal)) => {
            tracing::warn!(%refusal, "an applicant was turned away");
            JoinAnswer::Refused(refusal)
        }
        Err(Turned::Later(reason)) => JoinAnswer::Unavailable(reason),
    };
    Ok(PeerResponse::Joined(codec::encode(&answer)))
}

enum Turned {
    Away(Refusal),
    Later(String),
}

async fn admit(
    daemon: &Daemon,
    request: &[u8],
    binding: &JoinBinding,
    term: u64,
) -> Result<JoinAnswer, Turned> {
    let ledger = daemon.log.consensus.ledger();
    let at = daemon.log_now();
    let malformed = |why: String| {
        Turned::Away(Refusal::Misassigned { why: format!("the join request is malformed: {why}") })
    };
    let request: JoinRequest =
        JoinRequest::decode(request).map_err(|error| malformed(error.to_string()))?;
    let whole = ledger.whole().expect("Raft applies the log to a whole ledger");
    let ordinary = whole.tokens().get(&request.token).map(|token| token.grant.verifying_key);
    let replaced = ledger.replacement(request.token).filter(|_| ordinary.is_none());
    let key = ordinary.or(replaced.map(|(_, replacement)| replacement.verifying_key));
    if !key.is_some_and(|key| request.verify(binding, &key)) {
        // Same error as for an unknown token, so that an attacker cannot find out which ids exist.
        return Err(Turned::Away(Refusal::TokenUnknown));
    }
    // An applicant that lost the answer asks again. It is then already a member with this key and
    // name.
    let again = ledger.roster().member(request.info().id).is_some_and(|member| {
        member.info().public_key == binding.public_key && member.info().name == request.info().name
    });
    let old = replaced.and_then(|(old, _)| ledger.roster().current_or_former(old));
    let (replaces, mut labels) =
        (old.is_some(), old.map(|old| old.info().labels.clone()).unwrap_or_default());
    labels.extend(request.info().labels.clone());
    if !again && replaces {
        ledger.replaceable(request.token, &request.info().name, at).map_err(Turned::Away)?;
    } else if !again {
        ledger.admissible(request.token, &request.info().name, at).map_err(Turned::Away)?;
    }
    let public_key = binding.public_key;
    let run = Run { id: 0, is_restored: false, ..request.info().run.clone() };
    let info = PeerInfo {
        public_key,
        run,
        generation: 0,
        labels: labels.clone(),
        ..request.info().clone()
    };
    if let Some((_, taken)) =
        ledger.roster().by_name(info.name.as_str()).filter(|_| !again && !replaces)
    {
        return Err(Turned::Away(Refusal::NameTaken { name: taken.info().name.clone() }));
    }
    drop(ledger);
    if !again {
        let name = info.name.clone();
        let by = info.id;
        let record = if replaces {
            Record::PeerReplaced { token: request.token, peer: info }
        } else {
            Record::PeerJoined { token: request.token, peer: info, vote: Some(request.vote) }
        };
        check_limits(&record)
            .map_err(|why| Turned::Away(Refusal::NotAllowed { by, why: Violation::of(why) }))?;
        let entry = Entry { at, by: daemon.me, term, record };
        let proposed = daemon.log.consensus.propose(entry).await;
        let (_, outcome) = proposed.map_err(|error| Turned::Later(error.to_string()))?;
        outcome.map_err(Turned::Away)?;
        tracing::info!(%name, "a host joined");
    }
    let ledger = daemon.log.consensus.ledger();
    let mesh = ledger.mesh().ok_or(Turned::Away(Refusal::NotFounded))?;
    // The others follow from the log.
    let voters = mesh
        .trust
        .voters()
        .into_keys()
        .filter_map(|peer| Some((peer, ledger.roster().member(peer)?)));
    let members = voters.chain(ledger.roster().members()).take(HOSTS_MAX);
    let hosts = members.map(|(peer, member)| (peer, Contact::from(member.info()))).collect();
    Ok(if replaces {
        JoinAnswer::replace(binding, mesh.trust.clone(), hosts, labels, &daemon.key)
    } else {
        JoinAnswer::accept(binding, mesh.trust.clone(), hosts, &daemon.key)
    })
}
