//! Groups with slow disks, long distances and more proposals than they can take.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

use crate::common::{Group, propose_somewhere, record};
use consensus::{Disk, FeedItem, Options};
use futures::FutureExt;
use std::{sync::Arc, time::Duration};

#[derive(Debug)]
struct SlowDisk;

#[async_trait::async_trait]
impl Disk for SlowDisk {
    async fn barrier(&self) -> std::io::Result<()> {
        tokio::time::sleep(Duration::from_millis(20)).await;
        Ok(())
    }

    fn passed(&self) {}
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_is_elected_with_a_round_trip_of_400_ms() {
    let group = Group::new(Options::default());
    let mut members = group.founded(3).await;
    let before = propose_somewhere(&members, record("near")).await;
    group.net.delay(Duration::from_millis(200));
    group.close(members.remove(0), 1).await;
    assert!(propose_somewhere(&members, record("far")).await.term > before.term);
}

#[tokio::test(flavor = "multi_thread")]
async fn flood_of_proposals_causes_no_election() {
    let group = Group::new(Options { disk: Some(Arc::new(SlowDisk)), ..Options::default() });
    let members = group.founded(3).await;
    let before = propose_somewhere(&members, record("before")).await;
    let results =
        futures::future::join_all((0..500).map(|_| members[0].propose(record("flood")))).await;
    // One sync for each would take twice as long as a proposal waits.
    assert!(results.iter().all(Result::is_ok));
    assert_eq!(propose_somewhere(&members, record("after")).await.term, before.term);
}

#[tokio::test(flavor = "multi_thread")]
async fn subscribers_share_a_snapshot_although_their_calls_are_canceled() {
    let group = Group::new(Options { snapshot_every: 5, keep: 0, ..Options::default() });
    let members = group.founded(1).await;
    let mut first = members[0].feed(0);
    let encoded = loop {
        assert!(propose_somewhere(&members, record("one more")).await.index < 1_000);
        match first.next().now_or_never().flatten() {
            Some(FeedItem::Snapshot(_, ledger)) => break ledger,
            Some(FeedItem::Committed(..)) => first = members[0].feed(0),
            None => {}
        }
    };
    let Some(FeedItem::Snapshot(_, second)) = members[0].feed(0).next().await else {
        panic!("no snapshot")
    };
    assert!(Arc::ptr_eq(&encoded, &second));
}

/// Its syncs wait while someone has locked it.
#[derive(Debug, Default)]
struct HeldDisk {
    lock: tokio::sync::RwLock<()>,
    syncs: tokio::sync::watch::Sender<u64>,
}

#[async_trait::async_trait]
impl Disk for HeldDisk {
    async fn barrier(&self) -> std::io::Result<()> {
        self.syncs.send_modify(|count| *count += 1);
        drop(self.lock.read().await);
        Ok(())
    }

    fn passed(&self) {}
}

#[tokio::test(flavor = "multi_thread")]
async fn proposal_is_neither_sent_nor_committed_before_the_leader_has_synced_it() {
    for voters in [1, 3] {
        let disk = Arc::new(HeldDisk::default());
        let (propose_timeout, election_max) = (Duration::from_secs(1), Duration::from_secs(30));
        let group = Group::new(Options {
            disk: Some(disk.clone()),
            propose_timeout,
            election_max,
            ..Options::default()
        });
        let members = group.founded(voters).await;
        let before = propose_somewhere(&members, record("before")).await;
        let all_apply = async |index| {
            for member in &members {
                member.status().wait_for(|status| status.applied.index == index).await.unwrap();
            }
        };
        all_apply(before.index).await;
        let (held, syncs) = (disk.lock.write().await, *disk.syncs.borrow());
        let result = members[0].propose(record("held")).await;
        assert!(matches!(result, Err(consensus::ProposeError::Unknown { .. })), "{result:?}");
        assert_eq!(*disk.syncs.borrow(), syncs + 1, "a follower has got the entry");
        drop(held);
        all_apply(before.index + 1).await;
    }
}
