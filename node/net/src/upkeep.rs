//! Disconnects hosts that leave the address book, and closes unused connections.

use crate::shared::Shared;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::{MissedTickBehavior, interval};

const TIDY_EVERY: Duration = Duration::from_secs(2);

/// How long an unused connection stays open. Keeping it open costs a packet now and then, and
/// opening a new one costs a handshake.
const UNUSED: Duration = Duration::from_secs(120);

/// The leader of a large mesh can't keep a connection to each host that has called it.
const UNUSED_IF_PARTIAL: Duration = Duration::from_secs(8);

/// Runs until the endpoint is closed.
pub(crate) async fn run(shared: Arc<Shared>) {
    let mut book = shared.book.watch();
    let mut tidy = interval(TIDY_EVERY);
    tidy.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let has_changed = tokio::select! {
            () = shared.stop.cancelled() => return,
            Ok(()) = book.changed() => true,
            _ = tidy.tick() => false,
        };
        let is_partial = shared.book.is_partial();
        if !has_changed {
            shared.links.tidy(Instant::now(), if is_partial { UNUSED_IF_PARTIAL } else { UNUSED });
            *shared.round_trip.lock() = shared.links.longest_round_trip();
        }
        if !has_changed && is_partial {
            tidy.reset_after(UNUSED_IF_PARTIAL);
        }
        if has_changed || is_partial {
            disconnect_strangers(&shared).await;
        }
    }
}

async fn disconnect_strangers(shared: &Shared) {
    let unknown = shared.links.peers().into_iter().filter(|peer| !shared.book.contains(*peer));
    let (connected, mut strangers): (Vec<_>, Vec<_>) =
        unknown.partition(|peer| shared.links.best(*peer).is_some());
    let known = futures::future::join_all(connected.iter().map(|peer| shared.knows(*peer))).await;
    strangers.extend(
        connected.into_iter().zip(known).filter_map(|(peer, is_known)| (!is_known).then_some(peer)),
    );
    shared.pulses.retain(|peer| shared.book.contains(peer));
    for peer in
        shared.links.cut_off(|peer| !strangers.contains(&peer) || shared.book.contains(peer))
    {
        shared.reject(&shared.counters.cut_off, peer, "it is no longer in the roster");
    }
}
