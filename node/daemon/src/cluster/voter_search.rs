//! Asks other hosts who may vote now. A host needs this if it was away for long, and none of the
//! voters that it knows answers any more.
//!
//! Any member can answer, also one without a vote, because operators have signed the trust document.

use futures::{StreamExt, stream::FuturesUnordered};
use node_agent::shared_agent::SharedAgent;
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_disk::blocking::run_blocking;
use node_net::{Book, Contact, Contacts, Net, StreamKind};
use node_setup::pinned_trust::PinnedTrust;
use protocol::{
    codec,
    ledger::Ledger,
    record::trust_document::TrustChain,
    types::{id::PeerId, rendezvous_hash},
};
use std::{path::PathBuf, sync::Arc, time::Duration};

/// How many hosts are asked at once.
const ASKED_AT_ONCE: usize = 8;

/// Time limit for each answer.
const ASK_WITHIN: Duration = Duration::from_secs(1);

/// How often a host without a vote compares its trust document with that of another voter.
const COMPARE_EVERY: Duration = Duration::from_secs(60);

/// A host with a slice asks a voter only in one of so many turns, and otherwise its cell.
const VOTER_TURNS: u32 = 32;

/// Keeps the trust document and the addresses of the voters current.
pub(crate) struct VoterSearch {
    pub(crate) agent: SharedAgent,
    pub(crate) data: PathBuf,
    pub(crate) me: PeerId,
    pub(crate) net: Net,
    pub(crate) trust: Arc<PinnedTrust>,
    pub(crate) book: Arc<Book>,
}

/// How to reach every member. `known` is the current address book.
///
/// The keys of voters come from the trust document. Otherwise, one voter could send a ledger in which
/// all voters have its own key, and confirm steps in their names. A voter also stays reachable while
/// this host replays the part of the log from before that voter joined.
pub(crate) fn contacts(ledger: &Ledger, trust: &TrustChain, known: &Contacts) -> Contacts {
    let members = ledger.roster().members();
    let mut all: Contacts =
        members.map(|(peer, member)| (peer, Contact::from(member.info()))).collect();
    for (peer, public_key) in trust.voters() {
        let listed = all.remove(&peer);
        let has_left = listed.is_none() && ledger.roster().current_or_former(peer).is_some();
        let mut candidates = listed.iter().chain(known.get(&peer));
        let genuine = candidates.find(|contact| contact.public_key == public_key && !has_left);
        all.extend(genuine.map(|contact| (peer, *contact)));
    }
    all
}

/// Asks the other voters in turn for the trust document, because the voter that this host follows
/// could hide its own demotion. Never returns.
pub(crate) async fn compare_regularly(search: &Arc<VoterSearch>, followed: PeerId) {
    for turn in 0..=usize::MAX {
        tokio::time::sleep(COMPARE_EVERY).await;
        let voters = search.trust.chain().voters();
        let others = voters.keys().filter(|peer| ![followed, search.me].contains(peer));
        // The hosts of a cell are connected anyway, and pass on what any of them learns.
        let mut near =
            search.agent.lock().ledger().outline().map(|it| it.cell.clone()).unwrap_or_default();
        near.retain(|peer| search.net.is_connected(*peer));
        let other = if near.is_empty() || rand::random_ratio(1, VOTER_TURNS) {
            others.cycle().nth(turn % voters.len().max(1)).copied()
        } else {
            Some(near[turn % near.len()])
        };
        if let Some(other) = other
            && let Some((trust, _)) = ask(search, other).await
        {
            pin(search, trust).await;
        }
    }
}

/// Asks some hosts of the mesh, and takes over what is newer. Each attempt asks other hosts.
pub(crate) async fn search(search: &Arc<VoterSearch>, tried: u64) {
    let mut hosts: Vec<PeerId> = search.book.entries().keys().copied().collect();
    hosts.retain(|peer| *peer != search.me);
    hosts.sort_by_key(|peer| rendezvous_hash::weight(search.me.bits() ^ tried, *peer));
    hosts.truncate(ASKED_AT_ONCE);
    let mut answers: FuturesUnordered<_> =
        hosts.into_iter().map(|peer| ask(search, peer)).collect();
    while let Some(answer) = answers.next().await {
        if let Some((trust, voters)) = answer {
            pin(search, trust).await;
            introduce(search, voters);
        }
    }
}

/// Pins what is newer in the ledger or in the copy of another host.
pub(crate) async fn pin(search: &Arc<VoterSearch>, other: TrustChain) {
    if *search.trust.chain() == other {
        return;
    }
    let shared = Arc::clone(search);
    match run_blocking(move || shared.trust.learn(&shared.data, &other)).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::error!(%error, "could not save the trust document"),
        Err(error) => tracing::error!(%error, "could not save the trust document"),
    }
    let trust = search.trust.chain();
    search.agent.lock().pin_trust(&trust);
}

async fn ask(search: &VoterSearch, peer: PeerId) -> Option<(TrustChain, Contacts)> {
    let ask = codec::encode(&PeerRequest::Trust);
    let answer = search.net.request(peer, StreamKind::Forward, &ask, ASK_WITHIN).await.ok()?;
    match codec::decode::<PeerResponse>(&answer) {
        Ok(PeerResponse::Trust { trust, voters }) => Some((*trust, voters)),
        Ok(_) | Err(_) => None,
    }
}

/// Adds the addresses of voters that joined while this host was away. The trust document has their
/// keys, so a false address does no harm.
fn introduce(search: &VoterSearch, voters: Contacts) {
    let allowed = search.trust.chain().voters();
    let mut book = (*search.book.entries()).clone();
    for (peer, contact) in voters {
        if allowed.get(&peer) == Some(&contact.public_key) {
            book.entry(peer).or_insert(contact);
        }
    }
    search.book.set(book);
}

/// Answers a host that asks who may vote.
pub(crate) fn answer(search: &VoterSearch) -> PeerResponse {
    let trust = Box::new((*search.trust.chain()).clone());
    let contact = |peer: PeerId| Some((peer, search.book.contact(peer)?));
    let voters = trust.voters().into_keys().filter_map(contact).collect();
    PeerResponse::Trust { trust, voters }
}
