//! Founding, joining, and changes of the trust document: who belongs to the mesh, and who may vote.

use crate::{
    Ledger, Mesh,
    apply::{incident_closing, incident_lifecycle, reviews},
    incident::Subject,
    outcome::{Context, Effect, Outcome},
    renames,
};
use protocol_documents::signatures::Endorsed;
use protocol_records::{
    Founding, Trigger,
    token::TokenId,
    trust_document::{SignedTrust, TokenVote, TrustChain},
};
use protocol_types::{
    peer_info::PeerInfo,
    refusal::{Refusal, trust::TrustError},
};

/// After so many losses of its Raft store, a host's disk is probably bad.
const STORES_LOST_MAX: u32 = 2;

pub(crate) fn bootstrap(ledger: &mut Ledger, context: &Context, founding: &Founding) -> Outcome {
    if ledger.mesh.is_some() {
        return Err(Refusal::AlreadyFounded);
    }
    let trust = TrustChain::bootstrap(founding.trust.clone()).map_err(Refusal::TrustRefused)?;
    ledger.roster.admit(&ledger.documents, context.at, &founding.peer)?;
    ledger.mesh = Some(Mesh { id: trust.mesh_id(), trust, endorsed: Endorsed::default() });
    Ok(Effect::Done)
}

pub(crate) fn join(
    ledger: &mut Ledger,
    context: &Context,
    token: TokenId,
    peer: &PeerInfo,
    vote: Option<&[u8]>,
) -> Outcome {
    let order = ledger.admissible(token, &peer.name, context.at)?.order.clone();
    ledger.roster.admit(&ledger.documents, context.at, peer)?;
    if let Some(token) = ledger.tokens.get_mut(&token) {
        token.used += 1;
    }
    if let (Some(signature), Some(mesh)) = (vote, &mut ledger.mesh) {
        let (public_key, signature) = (peer.public_key, signature.to_vec());
        let vote = TokenVote { order, peer: peer.id, public_key, signature };
        // If there are enough voters, the host is a member without a vote.
        mesh.trust.admit(vote);
    }
    Ok(Effect::Done)
}

/// An agent has started. A host that has lost its Raft store twice gets no vote until an
/// operator closes the incident.
pub(crate) fn start(ledger: &mut Ledger, context: &Context, peer: &PeerInfo) -> Outcome {
    let known = |ledger: &Ledger| {
        let member = ledger.roster.member(peer.id);
        member.map_or((0, 0), |member| (member.stores_lost, member.info().run.id))
    };
    let (lost_before, run_before) = known(ledger);
    let is_renamed = renames::is_ordered(ledger, peer);
    let done = ledger.roster.start(&ledger.documents, context, peer, is_renamed)?;
    if is_renamed {
        ledger.renames.remove(&peer.id);
    }
    let (lost, run) = known(ledger);
    if peer.run.is_restored && run != run_before {
        ledger.incidents.forget_attempts_of(context, peer);
    }
    if lost > lost_before && lost >= STORES_LOST_MAX && !ledger.has_bad_store(peer.id) {
        let latest = ledger.incidents.latest_about(peer.id, Subject::Vote);
        // An open one says that this host is gone.
        if let Some(gone) = latest.filter(|one| !one.state.is_over()).map(|one| one.id)
            && incident_closing::resolve(ledger, context, gone, "the host is back").is_ok()
        {
            ledger.incidents.index_incident(gone);
        }
        let trigger = Trigger::VoterLost { store_failed: true, since: context.at };
        if let Ok(Effect::Opened(opened)) =
            incident_lifecycle::open(ledger, context, peer.id, &trigger)
        {
            ledger.incidents.index_incident(opened);
        }
    }
    Ok(done)
}

/// Accepts a new version of the trust document. If the operators change, `endorsed` must keep all
/// documents valid that are in use.
pub(crate) fn change_trust(
    ledger: &mut Ledger,
    trust: &SignedTrust,
    endorsed: Option<&Endorsed>,
) -> Outcome {
    for (peer, key) in &trust.document.voters {
        // Otherwise, a version could give a vote to a host that never joined.
        let known = ledger.roster.members().find(|(member, _)| member == peer);
        if known.is_none_or(|(_, member)| member.info().public_key != *key) {
            return Err(Refusal::UnknownPeer { peer: peer.to_string() });
        }
    }
    reviews::check_not_closed(ledger, &trust.document.signed_bytes(), ledger.last_at)?;
    let mut mesh = ledger.mesh.clone().ok_or(Refusal::NotFounded)?;
    if trust.document.epoch != mesh.trust.newest().epoch {
        return Err(Refusal::TrustRefused(TrustError::OtherEpoch));
    }
    let operators = &trust.document.trust;
    let is_rotation = !mesh.operators().has_same_operators(operators);
    mesh.trust.accept(trust.clone()).map_err(Refusal::TrustRefused)?;
    if is_rotation {
        if let Some(endorsed) = endorsed {
            mesh.endorsed.clone_from(endorsed);
        }
        let mut in_use = ledger.revisions_in_use().into_iter();
        if mesh.endorsed.hash() != operators.endorsed
            || !in_use.all(|one| one.is_authorised(&mesh.id, operators, &mesh.endorsed))
        {
            let why = "documents were applied meanwhile: run the command again".to_owned();
            return Err(Refusal::TrustRefused(TrustError::Invalid(why)));
        }
        ledger.remote_operators.retain(|name| operators.operators.contains_key(name));
        ledger.renames.retain(|_, order| order.is_authorised(operators));
        // A thief of the old key may have created tokens.
        ledger.tokens.retain(|_, token| token.order.is_authorised(operators));
    }
    ledger.incidents.revoke_approvals(&trust.document);
    reviews::complete_proposal(ledger, &trust.document.signed_bytes());
    ledger.mesh = Some(mesh);
    Ok(Effect::Done)
}
