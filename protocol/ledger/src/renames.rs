//! Gives a host another name.
//!
//! The name is in the configuration of the host, so the ledger keeps the order until the host starts with it.

use crate::{
    Ledger,
    outcome::{Effect, Outcome},
};
use protocol_records::operator_command::{Action, SignedOrder};
use protocol_types::{
    id::{Name, PeerId},
    peer_info::PeerInfo,
    refusal::Refusal,
};

/// The name that an admin has given this host, and the order, until the host has taken it.
pub fn pending(ledger: &Ledger, peer: PeerId) -> Option<(&Name, &SignedOrder)> {
    let order = ledger.renames.get(&peer)?;
    let Action::RenameHost { peer: renamed, name } = &order.order.action else { return None };
    (*renamed == peer).then_some((name, order))
}

/// Whether another member is about to take this name.
pub(crate) fn is_reserved(ledger: &Ledger, name: &Name, except: Option<PeerId>) -> bool {
    let others = ledger
        .renames
        .keys()
        .filter(|peer| Some(**peer) != except && ledger.roster.member(**peer).is_some());
    others.filter_map(|peer| pending(ledger, *peer)).any(|(reserved, _)| reserved == name)
}

pub(crate) fn rename(
    ledger: &mut Ledger,
    peer: PeerId,
    name: &Name,
    order: &SignedOrder,
) -> Outcome {
    let old = ledger.roster.known(peer)?.info().name.clone();
    if ledger.roster.is_agentless(peer) {
        return Err(Refusal::IsAgentless { name: old });
    }
    if old == *name {
        // This takes back an order that the host has not carried out.
        ledger.renames.remove(&peer);
    } else if ledger.roster.by_name(name.as_str()).is_some()
        || is_reserved(ledger, name, Some(peer))
    {
        return Err(Refusal::NameTaken { name: name.clone() });
    } else {
        let roster = &ledger.roster;
        ledger.renames.retain(|peer, _| roster.member(*peer).is_some());
        ledger.renames.insert(peer, order.clone());
    }
    Ok(Effect::Done)
}

/// Whether the host starts with the name that an admin has given it.
pub(crate) fn is_ordered(ledger: &Ledger, info: &PeerInfo) -> bool {
    pending(ledger, info.id).is_some_and(|(name, _)| *name == info.name)
}
