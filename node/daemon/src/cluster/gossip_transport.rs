//! Carries the messages of chitchat over QUIC, and checks each one that arrives.

use crate::cluster::{
    gossip::GossipTask,
    gossip_filter::{Filter, Listed, highest},
    gossip_queue::WAITING_MAX,
};
use async_trait::async_trait;
use chitchat::{
    Chitchat, ChitchatMessage, Serializable,
    transport::{Socket, Transport},
};
use node_net::StreamKind;
use parking_lot::Mutex;
use protocol::{agent::Input, types::id::PeerId};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv6Addr, SocketAddr},
    sync::{Arc, Weak},
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

/// If two rounds are further apart than this, the host missed two rounds and counts as delayed.
const LATE: Duration = Duration::from_secs(6);

/// The transport for chitchat: QUIC streams to the members in the address book.
pub(super) struct Streams(pub(super) Weak<GossipTask>);

#[async_trait]
impl Transport for Streams {
    async fn open(&self, _listen: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        let task = self.0.upgrade().ok_or_else(|| anyhow::anyhow!("the agent is stopping"))?;
        let (sender, incoming) = mpsc::channel(WAITING_MAX);
        *task.gossip.incoming.lock() = Some(sender);
        // Messages are checked against what chitchat knows. After a restart, that begins anew.
        *task.gossip.chitchat.lock() = None;
        let task = self.0.clone();
        Ok(Box::new(Port { task, incoming, next: None, busy: Arc::default(), round: None }))
    }
}

struct Port {
    task: Weak<GossipTask>,
    incoming: mpsc::Receiver<(PeerId, Vec<u8>)>,
    /// A received message that was not checked yet.
    next: Option<(PeerId, Vec<u8>)>,
    /// Peers with a message in flight. They get the next one in a later round.
    busy: Arc<Mutex<BTreeSet<PeerId>>>,
    round: Option<Instant>,
}

impl Port {
    /// Returns the time since the previous round if it is longer than [`LATE`].
    fn late(&mut self) -> Option<Duration> {
        let before = self.round.replace(Instant::now());
        before.map(|before| before.elapsed()).filter(|since| *since > LATE)
    }
}

#[async_trait]
impl Socket for Port {
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        // Most exchanges end with an empty message, which the other host does not need.
        if message == (ChitchatMessage::Ack { delta: Default::default() }) {
            return Ok(());
        }
        let task = self.task.upgrade().ok_or_else(|| anyhow::anyhow!("stopping"))?;
        let Some(peer) = peer_at(&task, to) else { return Ok(()) };
        // A `Syn` starts a round. Answers are never held back.
        let begins = matches!(message, ChitchatMessage::Syn { .. });
        if begins && let Some(since) = self.late() {
            let what = format!("its gossip paused for {} ms", since.as_millis());
            task.agent.send(Input::TaskDelayed { what }).await;
        }
        if begins && !(task.gossip.pace.lock().allows(peer) && self.busy.lock().insert(peer)) {
            return Ok(());
        }
        let mut bytes = Vec::new();
        message.serialize(&mut bytes);
        let busy = Arc::clone(&self.busy);
        // Sends in a separate task, because connecting to an unreachable peer takes up to a second
        // and must not delay the others.
        task.work.spawn({
            let task = Arc::clone(&task);
            async move {
                if let Err(error) = task.net.send(peer, StreamKind::Gossip, bytes).await {
                    tracing::trace!(host = %peer, %error, "a gossip message was not sent");
                }
                if begins {
                    busy.lock().remove(&peer);
                }
            }
        });
        Ok(())
    }

    async fn recv(&mut self) -> anyhow::Result<(SocketAddr, ChitchatMessage)> {
        loop {
            // chitchat cancels this call when a round is due. A message in `next` is not lost then.
            if self.next.is_none() {
                self.next = self.incoming.recv().await;
            }
            anyhow::ensure!(self.next.is_some(), "the gossip port was closed");
            let task = self.task.upgrade().ok_or_else(|| anyhow::anyhow!("stopping"))?;
            let current = task.gossip.chitchat.lock().clone();
            let Some(current) = current else {
                // chitchat is just starting.
                self.next = None;
                continue;
            };
            let mut chitchat = current.lock().await;
            let Some((from, message)) = self.next.take() else { continue };
            if let Some(accepted) = accept(&task, &mut chitchat, from, &message) {
                return Ok(accepted);
            }
        }
    }
}

/// The network in which no real host is (RFC 6666).
const ALIASES: u128 = 0x100 << 112;

/// chitchat knows hosts by their addresses, but hosts behind different routers can have the same one.
pub(super) fn alias(peer: PeerId) -> SocketAddr {
    (Ipv6Addr::from_bits(ALIASES | u128::from(peer.bits())), 0).into()
}

/// The host with this alias, or any running one with this address.
fn peer_at(task: &GossipTask, address: SocketAddr) -> Option<PeerId> {
    let entries = super::gossip::partners(task);
    if let SocketAddr::V6(address) = address
        && let Ok(bits) = u64::try_from(address.ip().to_bits() ^ ALIASES)
    {
        return Some(PeerId::from_random(bits)).filter(|peer| entries.contains_key(peer));
    }
    let agent = task.agent.lock();
    let roster = agent.ledger().roster();
    // chitchat mistakes earlier generations of this host for other hosts.
    let others = entries.iter().filter(|(peer, _)| **peer != task.me);
    let fitting = others.filter(|(_, host)| host.address == address).map(|(peer, _)| *peer);
    fitting.max_by_key(|peer| (roster.is_running(*peer), rand::random::<u8>()))
}

/// Checks a message from another host, and returns the part of it that chitchat may read.
fn accept(
    task: &GossipTask,
    chitchat: &mut Chitchat,
    from: PeerId,
    message: &[u8],
) -> Option<(SocketAddr, ChitchatMessage)> {
    let address = task.book.contains(from).then(|| alias(from))?;
    let members = members(task);
    let filter = Filter {
        from,
        me: chitchat.self_chitchat_id(),
        members: &members,
        known: chitchat.node_states(),
        highest: highest(task.agent.log_now()),
    };
    let (message, findings) = match filter.check(message) {
        Ok(checked) => checked,
        Err(error) => {
            tracing::debug!(%from, %error, "cannot decode a gossip message");
            task.gossip.malformed(from);
            return None;
        }
    };
    let counters = task.net.tally();
    if findings.unlisted > 0 {
        counters.gossip_unlisted.add(findings.unlisted);
        tracing::debug!(%from, hosts = findings.unlisted, "gossip about unknown hosts was ignored");
    }
    if let Some(what) = findings.forged {
        counters.gossip_forged.refused(from, what);
    }
    if let Some(claim) = findings.claim {
        counters.gossip_forged.refused(from, "a state of this host that it has not reached yet");
        claim.exceed(chitchat.self_node_state());
    }
    Some((address, message))
}

/// The members of this host's shard. Gossip does not cover other shards.
fn members(task: &GossipTask) -> BTreeMap<PeerId, Listed> {
    let agent = task.agent.lock();
    let shard = agent.info().gossip_shard();
    let members = agent.context().gossiping_members().into_iter();
    members
        .filter(|(_, member)| member.info().gossip_shard() == shard)
        .map(|(peer, member)| (peer, Listed::new(member.info())))
        .collect()
}
