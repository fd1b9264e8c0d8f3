//! Tests with several peers in one process: elections, proposals and membership changes.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

use crate::common::{Group, join, peer, propose_somewhere, record, until};
use consensus::{
    ChangeError, Disk, FoundError, MemberChange, Opening, Options, ProposeError, ServeError,
};
use protocol::types::id::RaftId;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

#[derive(Debug)]
struct FastDisk;

#[async_trait::async_trait]
impl Disk for FastDisk {
    async fn barrier(&self) -> std::io::Result<()> {
        tokio::time::sleep(Duration::from_millis(1)).await;
        Ok(())
    }

    fn passed(&self) {}
}

/// With a simulated disk, a task writes the log. A paused clock would not wait for a thread.
fn group_in_virtual_time() -> Group {
    Group::new(Options { disk: Some(Arc::new(FastDisk)), ..Options::default() })
}

#[tokio::test(start_paused = true)]
async fn dead_leader_is_replaced_without_losing_entries() {
    let group = group_in_virtual_time();
    let mut members = group.founded(3).await;
    for number in 0..20 {
        assert!(members[0].propose(record(&format!("before {number}"))).await.is_ok());
    }
    let leader = members.remove(0);
    let died = Instant::now();
    group.close(leader, 1).await;
    let position = propose_somewhere(&members, record("after")).await;
    let took = died.elapsed();
    assert!(took < Duration::from_secs(4), "the new leader accepted an entry only after {took:?}");
    for member in &members {
        until("both have applied it", || member.ledger().position() >= position).await;
        let status = member.status().borrow().clone();
        assert!(status.quorum && status.leader.is_some_and(|leader| leader != peer(1)));
    }
    until("both agree", || *members[0].ledger() == *members[1].ledger()).await;

    let (back, opening) = group.open(1).await;
    assert_eq!(opening, Opening::Resumed);
    until("the old leader has caught up", || back.ledger().position() >= position).await;
    until("it agrees", || *back.ledger() == *members[0].ledger()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_rejects_changes_and_names_the_leader() {
    let group = Group::new(Options::default());
    let members = group.founded(3).await;
    until("the follower knows", || members[1].status().borrow().leader == Some(peer(1))).await;
    let leader = Some(peer(1));
    let refused = members[1].propose(record("no")).await;
    assert_eq!(refused, Err(ProposeError::NotLeader { leader }));
    let refused = members[1].confirm_leadership().await;
    assert_eq!(refused, Err(ProposeError::NotLeader { leader }));
    let (peer, raft_id) = (peer(9), members[1].raft_id());
    let refused = members[1].change(MemberChange::AddLearner { peer, raft_id }).await;
    assert_eq!(refused, Err(ChangeError::NotLeader { leader }));
    let (position, _) = members[0].propose(record("yes")).await.unwrap();
    assert!(members[0].confirm_leadership().await.unwrap() >= position);
    assert_eq!(members[0].bootstrap().await, Err(FoundError::Member));
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_without_a_majority_rejects_entries() {
    let group = Group::new(Options::default());
    let members = group.founded(3).await;
    group.net.cut(peer(1));
    let alone = members[0].propose(record("alone")).await;
    assert!(alone.is_err(), "{alone:?}");
    until("it knows", || !members[0].status().borrow().quorum).await;
    assert_eq!(members[0].confirm_leadership().await, Err(ProposeError::NoQuorum));
    propose_somewhere(&members[1..], record("together")).await;
    group.net.mend(peer(1));
    until("it follows again", || {
        let status = members[0].status();
        let status = status.borrow();
        status.quorum && !status.is_leader
    })
    .await;
    let last = propose_somewhere(&members, record("all")).await;
    until("all have caught up", || members.iter().all(|it| it.ledger().position() == last)).await;
    assert_eq!(*members[0].ledger(), *members[1].ledger());
}

#[tokio::test(flavor = "multi_thread")]
async fn voter_can_be_replaced_by_its_new_store_or_another_host() {
    let group = Group::new(Options::default());
    let mut members = group.founded(3).await;
    let lost = members.pop().unwrap();
    let old = lost.raft_id();
    group.close(lost, 3).await;
    let dir = group.dir.path().join("host-3");
    std::fs::write(dir.join("witness"), b"damaged").unwrap();
    let (back, opening) = group.open(3).await;
    assert!(matches!(opening, Opening::Quarantined { .. }), "{opening:?}");
    let raft_id = back.raft_id();
    assert_ne!(raft_id, old);
    let leader = &members[0];
    leader.change(MemberChange::AddLearner { peer: peer(3), raft_id }).await.unwrap();
    until("it has caught up", || {
        leader.status().borrow().lags.get(&raft_id).is_some_and(|lag| lag.entries < 10)
    })
    .await;
    let mut voters = leader.status().borrow().voters.clone();
    assert_eq!(voters.insert(peer(3), raft_id), Some(old));
    leader.change(MemberChange::SetVoters(voters.clone())).await.unwrap();
    voters.insert(peer(9), RaftId(9));
    let refused = leader.change(MemberChange::SetVoters(voters)).await;
    assert_eq!(refused, Err(ChangeError::NotLearner { raft_id: RaftId(9) }));
    until("it votes", || {
        let status = leader.status();
        let status = status.borrow();
        status.voters.get(&peer(3)) == Some(&raft_id) && status.voters.len() == 3
    })
    .await;

    let (fourth, _) = group.open(4).await;
    join(leader, 4, fourth.raft_id()).await;
    let mut voters = leader.status().borrow().voters.clone();
    voters.remove(&peer(2));
    leader.change(MemberChange::SetVoters(voters.clone())).await.unwrap();
    leader.change(MemberChange::SetVoters(voters)).await.unwrap();
    let (position, _) = leader.propose(record("with the new ones")).await.unwrap();
    for member in [leader, &back, &fourth] {
        until("all have it", || member.ledger().position() == position).await;
    }
    let status = leader.status().borrow().clone();
    assert_eq!(status.voters.keys().copied().collect::<Vec<_>>(), [peer(1), peer(3), peer(4)]);
    assert!(status.learners.is_empty() && !status.changing);
}

#[tokio::test(flavor = "multi_thread")]
async fn member_far_behind_receives_a_snapshot_in_chunks() {
    let options = Options {
        snapshot_every: 50,
        keep: 10,
        lag_max: 50,
        snapshot_chunk_bytes: 16,
        ..Options::default()
    };
    let group = Group::new(options);
    let members = group.founded(1).await;
    let mut last = None;
    for number in 0..200 {
        last = Some(members[0].propose(record(&format!("entry {number}"))).await.unwrap().0);
    }
    let (learner, _) = group.open(2).await;
    let (peer, raft_id) = (peer(2), learner.raft_id());
    members[0].change(MemberChange::AddLearner { peer, raft_id }).await.unwrap();
    until("it has caught up", || Some(learner.ledger().position()) > last).await;
    assert!(matches!(learner.feed(0).next().await, Some(consensus::FeedItem::Snapshot(..))));
    group.close(learner, 2).await;
    let (learner, opening) = group.open(2).await;
    assert_eq!(opening, Opening::Resumed);
    until("it has restored its old position", || Some(learner.ledger().position()) > last).await;
}

#[tokio::test(start_paused = true)]
async fn entries_are_committed_when_latency_exceeds_the_heartbeat() {
    let group = group_in_virtual_time();
    let members = group.founded(3).await;
    group.net.delay(Duration::from_millis(180));
    for number in 0..3 {
        let since = Instant::now();
        propose_somewhere(&members, record(&format!("slow {number}"))).await;
        assert!(since.elapsed() < Duration::from_secs(5), "{:?}", since.elapsed());
    }
    let leader = members.iter().find(|member| member.status().borrow().is_leader).unwrap();
    until("the leader sees its quorum", || leader.status().borrow().quorum).await;
    assert!(leader.confirm_leadership().await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_voter_does_not_trigger_an_election() {
    let group = Group::new(Options::default());
    let members = group.founded(3).await;
    let term = members[0].status().borrow().term;
    group.net.cut(peer(3));
    until("it has tried several elections", || group.net.astray(peer(3)) >= 8).await;
    assert_eq!(members[2].status().borrow().term, term);
    group.net.mend(peer(3));
    let (position, _) = members[0].propose(record("as before")).await.unwrap();
    until("it follows again", || members[2].ledger().position() == position).await;
    assert_eq!(members[0].status().borrow().term, term);
}

#[tokio::test(start_paused = true)]
async fn leader_that_receives_no_messages_is_replaced() {
    let group = group_in_virtual_time();
    let members = group.founded(3).await;
    let since = Instant::now();
    group.net.deafen(peer(1));
    propose_somewhere(&members[1..], record("by another")).await;
    assert!(since.elapsed() < Duration::from_secs(10), "{:?}", since.elapsed());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn isolated_leader_leads_again_when_the_other_voter_returns() {
    let group = Group::new(Options::default());
    let members = group.founded(2).await;
    group.net.cut(peer(2));
    // Only the first peer has this entry, so the second one cannot be elected.
    let alone = members[0].propose(record("alone")).await;
    assert!(matches!(alone, Err(ProposeError::Unknown { .. })), "{alone:?}");
    until("it has stopped sending and asks for its majority", || {
        !members[0].status().borrow().quorum && group.net.astray(peer(1)) >= 30
    })
    .await;
    group.net.mend(peer(2));
    propose_somewhere(&members, record("together again")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn request_with_wrong_sender_or_recipient_is_rejected() {
    let group = Group::new(Options::default());
    let members = group.founded(3).await;
    let (outsider, _) = group.open(9).await;
    group.net.keep();
    assert!(members[0].propose(record("overheard")).await.is_ok());
    until("calls were made", || group.net.kept() >= 4).await;
    for call in group.net.take() {
        let served = outsider.serve(call.from, &call.request).await;
        assert!(matches!(served, Err(ServeError::NotMe { .. })), "{served:?}");
        let Some(member) = (1..=3).find(|number| peer(*number) == call.to) else { continue };
        let member = &members[usize::try_from(member - 1).unwrap()];
        for other in [peer(2), peer(3), peer(9)] {
            let served = member.serve(other, &call.request).await;
            assert!(matches!(served, Err(ServeError::Impostor { .. })), "{other}: {served:?}");
        }
        assert!(member.serve(call.from, &call.request).await.is_ok());
    }
    let served = members[0].serve(peer(2), b"hello").await;
    assert!(matches!(served, Err(ServeError::Unreadable { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_voter_serves_calls_of_members_that_it_does_not_know() {
    let group = Group::new(Options::default());
    let mut members = group.founded(3).await;
    // Peer 4 joins while peer 3 is offline. After peer 1 is gone, all three remaining peers are
    // needed for a majority.
    group.net.cut(peer(3));
    let (fourth, _) = group.open(4).await;
    join(&members[0], 4, fourth.raft_id()).await;
    members.push(fourth);
    let founder = members.remove(0);
    group.close(founder, 1).await;
    // Calls from peer 2 are lost, and the log of peer 3 is too short. So only peer 4, which peer 3
    // does not know yet, can lead.
    group.net.silence(peer(2));
    group.net.mend(peer(3));
    propose_somewhere(&members, record("by the stranger")).await;
    assert!(members[2].status().borrow().is_leader);
}

#[tokio::test(flavor = "multi_thread")]
async fn change_of_a_dead_leader_is_finished_by_the_next_one() {
    let group = Group::new(Options::default());
    let members = group.founded(3).await;
    let (fourth, _) = group.open(4).await;
    let (new, raft_id) = (peer(4), fourth.raft_id());
    members[0].change(MemberChange::AddLearner { peer: new, raft_id }).await.unwrap();
    until("it has caught up", || fourth.ledger().position() == members[0].ledger().position())
        .await;
    let mut voters = members[0].status().borrow().voters.clone();
    voters.remove(&peer(3));
    voters.insert(new, raft_id);
    // The leader dies while a majority of the old and of the new voters is needed.
    group.net.delay(Duration::from_millis(50));
    let (leader, wanted) = (members[0].clone(), voters.clone());
    let change = tokio::spawn(async move { leader.change(MemberChange::SetVoters(wanted)).await });
    until("the others know the change", || {
        [&members[1], &members[2], &fourth].iter().all(|one| one.status().borrow().changing)
    })
    .await;
    group.net.cut(peer(1));
    group.net.delay(Duration::ZERO);
    until("the next leader has finished it", || {
        [&members[1], &fourth].iter().any(|one| {
            let status = one.status().borrow().clone();
            status.is_leader && !status.changing && status.voters == voters
        })
    })
    .await;
    change.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_that_steps_down_follows_its_successor() {
    let group = Group::new(Options::default());
    let members = group.founded(3).await;
    members[0].step_down(Duration::from_secs(60));
    until("another one leads", || {
        members[1..].iter().any(|member| member.status().borrow().is_leader)
    })
    .await;
    let position = propose_somewhere(&members[1..], record("under another leader")).await;
    until("the one that stepped down follows", || {
        let status = members[0].status().borrow().clone();
        !status.is_leader && status.quorum && members[0].ledger().position() >= position
    })
    .await;
}
