//! Sends the committed log to the hosts that follow this voter. Most members of a large mesh get a slice instead.

use super::{log_follower::LogFollower, raft_status::of_member};
use consensus::FeedItem;
use node_net::FrameSink;
use node_uplinks::frames::{Frame, Subscription, send_in_parts};
use protocol::{agent::RaftStatus, codec, types::id::PeerId};
use std::time::Duration;

/// How often a voter sends the state of the group when nothing changes.
const RAFT_STATUS_EVERY: Duration = Duration::from_millis(1_400);

/// In a large mesh, a voter sends so many entries at once between two states of the group. They are enough for a repair.
/// Further ones are collected for [`BATCH_TIME`], because each packet wakes a host.
const UNBATCHED_MAX: u32 = 6;
const BATCH_TIME: Duration = Duration::from_millis(250);

/// Sends the committed log to a follower while this host takes part in the Raft group.
pub(crate) async fn serve(
    follower: &LogFollower,
    from: PeerId,
    request: &[u8],
    mut sink: FrameSink,
) {
    let Some(subscription) = Subscription::decode(request) else {
        tracing::debug!(%from, "a subscription was malformed");
        return;
    };
    let (slices, takes_slice) = (&follower.health.slices, !subscription.wants_whole_ledger);
    if takes_slice && slices.offers_slice(from) {
        if let Some(Err(error)) =
            follower.stop.run_until_cancelled(slices.serve(from, &subscription, &mut sink)).await
        {
            tracing::debug!(%from, %error, "a slice was not sent");
        }
        return;
    }
    // After a start, the agent may not know yet that the mesh is large.
    let is_behind = follower.agent.lock().ledger().position().index < subscription.after;
    if follower.agent.has_slice() || (is_behind && subscription.slice.is_some()) {
        return;
    }
    let after = if subscription.slice.is_some() { 0 } else { subscription.after };
    let mut group = follower.consensus.status();
    if !follower.raft.takes_part(&group.borrow().clone()) {
        return;
    }
    let mut feed = follower.consensus.feed(after);
    let mut tick = tokio::time::interval(RAFT_STATUS_EVERY);
    let (mut reported, mut entries) = (None, 0);
    loop {
        if entries > UNBATCHED_MAX && feed.is_current() && follower.net.book().is_large() {
            entries = UNBATCHED_MAX;
            tokio::time::sleep(BATCH_TIME).await;
        }
        let sent = tokio::select! {
            () = follower.stop.cancelled() => return,
            () = sink.closed() => return,
            item = feed.next() => match item {
                Some(FeedItem::Committed(position, entry)) => {
                    entries += 1;
                    let frame = Frame::Committed(position, entry);
                    sink.send(&codec::encode(&frame)).await
                }
                Some(FeedItem::Snapshot(_, ledger)) => {
                    send_in_parts(&mut sink, &ledger, |part, last| Frame::Snapshot { part, last }).await
                }
                None => return,
            },
            _ = tick.tick() => {
                (reported, entries) = (None, 0);
                send_raft_status(follower, &mut sink, &mut reported).await
            }
            changed = group.changed() => {
                if changed.is_err() { return; }
                send_raft_status(follower, &mut sink, &mut reported).await
            }
        };
        if sent.is_err() || (takes_slice && slices.has_slice_for(from)) {
            return;
        }
    }
}

/// Sends the state of the group, unless it equals the frame in `reported`. Most log entries don't change it.
async fn send_raft_status(
    follower: &LogFollower,
    sink: &mut FrameSink,
    reported: &mut Option<Vec<u8>>,
) -> Result<(), node_net::NetError> {
    let group = follower.consensus.status().borrow().clone();
    if !follower.raft.takes_part(&group) {
        // This host may be outdated, so the follower has to find another voter.
        return Ok(());
    }
    let raft_status = of_member(&group);
    let RaftStatus { term, leader, voters, learners, .. } = raft_status;
    // A leader without a quorum is not reported to other hosts.
    let leader = leader.filter(|_| group.quorum);
    let frame = codec::encode(&Frame::RaftStatus { term, leader, voters, learners });
    if reported.as_ref() == Some(&frame) {
        return Ok(());
    }
    sink.send(reported.insert(frame)).await
}
