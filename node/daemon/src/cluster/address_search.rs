//! Finds the voters again when their addresses have changed: by a beacon in the local network, by their names in DNS, and
//! by the file `seeds`.
//!
//! TLS shows who answers, so a wrong address does no harm. Once the voters are connected, the log gets the new addresses.

use super::voter_search::VoterSearch;

use node_net::Book;
use node_setup::{own_address::is_foreign, seeds};
use protocol::record::trust_document::TrustChain;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

/// A host searches when it has had no quorum twice in a row, with this time in between.
const LOOK_EVERY: Duration = Duration::from_secs(4);

/// After so many looks, it searches only at each such number.
const EAGER_LOOKS: u32 = 8;

const CALLED_AT_ONCE: usize = 8;

pub(crate) fn voter_addresses(book: &Book, trust: &TrustChain) -> Vec<SocketAddr> {
    trust.voters().into_keys().filter_map(|voter| book.address(voter)).collect()
}

/// Never returns.
pub(crate) async fn run(search: Arc<VoterSearch>) {
    let answering =
        futures::future::join_all([(); CALLED_AT_ONCE].map(|()| answer_beacons(&search)));
    let searching = async {
        let mut looks = 0_u32;
        loop {
            sleep(LOOK_EVERY).await;
            looks = if search.agent.lock().context().has_quorum() { 0 } else { looks + 1 };
            if looks > 1 && (looks < EAGER_LOOKS || looks.is_multiple_of(EAGER_LOOKS)) {
                look_for_voters(&search).await;
            }
        }
    };
    tokio::join!(answering, searching);
}

async fn answer_beacons(search: &VoterSearch) {
    loop {
        let address = search.net.next_beacon().await;
        if search.trust.chain().may_vote(search.me) {
            meet(search, address).await;
        }
    }
}

async fn look_for_voters(search: &VoterSearch) {
    let own = search.agent.lock().info().address;
    let mut hosts = seeds::load(&search.data)
        .inspect_err(|error| tracing::warn!(%error, "the seeds can't be used"))
        .unwrap_or_default();
    // A mesh on loopback has no other place.
    if !own.ip().is_loopback() {
        if let Err(error) = search.net.send_beacon(own) {
            tracing::debug!(%error, "no beacon was sent");
        }
        let (agent, voters) = (search.agent.lock(), search.trust.chain().voters());
        let others = voters
            .into_keys()
            .filter(|voter| *voter != search.me)
            .filter_map(|voter| agent.ledger().roster().member(voter));
        hosts.extend(
            others.map(|voter| (voter.info().name.to_string(), voter.info().address.port())),
        );
    }
    let asking = hosts.into_iter().map(|(host, port)| async move {
        // Most names are not in DNS.
        if let Ok(Ok(found)) =
            timeout(LOOK_EVERY, node_net::lookup(&format!("{host}:{port}"))).await
        {
            futures::future::join_all(found.into_iter().map(|address| meet(search, address))).await;
        }
    });
    futures::future::join_all(asking).await;
}

async fn meet(search: &VoterSearch, address: SocketAddr) {
    let is_local = |own: SocketAddr| {
        own == address
            || own.ip().is_unspecified()
                && own.port() == address.port()
                && !is_foreign(address.ip())
    };
    let is_own = search.agent.lock().info().address == address
        || search.net.local_addr().is_ok_and(is_local);
    if !is_own && let Some(host) = search.net.meet(address).await {
        tracing::info!(%host, %address, "a host was found again");
    }
}
