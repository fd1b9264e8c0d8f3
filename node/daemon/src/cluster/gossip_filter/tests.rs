//! Tests for the gossip filter: with real messages from chitchat, and with forged ones.

use super::*;
use async_trait::async_trait;
use chitchat::{
    Chitchat, ChitchatConfig, ChitchatHandle, FailureDetectorConfig, spawn_chitchat,
    transport::{ChannelTransport, Socket, Transport},
};
use node_net::identity::PeerKey;
use parking_lot::Mutex;
use protocol::types::{format::Format, health_report::Report};
use std::{sync::Arc, time::Duration};

/// How often each agent was started.
const STARTS: u64 = 3;

fn peer(number: u8) -> PeerId {
    PeerId::from_random(number.into())
}

fn address(number: u8) -> SocketAddr {
    ([127, 0, 0, 1], 7_000 + u16::from(number)).into()
}

/// An id that a host had after this number of starts.
fn id_of(number: u8, starts: u64) -> ChitchatId {
    ChitchatId::new(peer(number).to_string(), generation_id(starts, 0), address(number))
}

fn id(number: u8) -> ChitchatId {
    id_of(number, STARTS)
}

fn report(number: u8, sequence: u64) -> String {
    let report = Report {
        peer: peer(number),
        generation: STARTS,
        sequence,
        checks: BTreeMap::new(),
        facts: BTreeMap::new(),
        details: Default::default(),
    };
    BASE64.encode(
        &SignedReport::new(report, Format::NEWEST, |bytes| {
            PeerKey::from_seed(&[number; 32]).sign(bytes)
        })
        .encode(),
    )
}

/// Three members: 1, 2 and 3.
fn members() -> BTreeMap<PeerId, Listed> {
    let listed = |number| {
        let public_key = PeerKey::from_seed(&[number; 32]).public_key();
        (peer(number), Listed { generation: STARTS, address: address(number), public_key })
    };
    [1, 2, 3].map(listed).into()
}

/// Host 1 checks a message from host 2. It already knows itself and host 2.
fn check(message: &[u8]) -> anyhow::Result<(ChitchatMessage, Findings)> {
    let known = BTreeMap::from([1, 2].map(|number| (id(number), NodeState::for_test())));
    let filter = Filter {
        from: peer(2),
        me: &id(1),
        members: &members(),
        known: &known,
        highest: highest(Timestamp::from_millis(0)),
    };
    filter.check(message)
}

fn header(kind: u8) -> Vec<u8> {
    let mut bytes = ChitchatMessage::BadCluster.serialize_to_vec();
    bytes.pop();
    bytes.push(kind);
    bytes
}

/// A message with these ids, heartbeats and versions.
fn syn(entries: &[(ChitchatId, u64, u64)]) -> Vec<u8> {
    let mut bytes = header(SYN);
    u16::try_from(entries.len()).unwrap().serialize(&mut bytes);
    for (id, heartbeat, version) in entries {
        let heartbeat = heartbeat.to_le_bytes();
        let heartbeat = Heartbeat::deserialize(&mut heartbeat.as_slice()).unwrap();
        Entry { id: id.clone(), heartbeat, forgotten: 0, version: *version }.write(&mut bytes);
    }
    "mesh".serialize(&mut bytes);
    bytes
}

fn value(text: String, version: u64) -> Value {
    Value { key: REPORT.to_owned(), text, version, status: SET }
}

/// The operations that tell a host's value.
fn told(id: &ChitchatId, value: &Value) -> Vec<u8> {
    let mut operations = Vec::new();
    value.write(id, &mut operations);
    operations
}

fn ack(operations: &[u8]) -> Vec<u8> {
    let mut bytes = header(ACK);
    pack(operations, &mut bytes);
    bytes
}

/// Reads a message without the filter.
fn read(mut message: &[u8]) -> ChitchatMessage {
    ChitchatMessage::deserialize(&mut message).unwrap()
}

#[test]
fn entries_about_nonmembers_are_dropped() {
    let before = id_of(3, STARTS - 1);
    let message = syn(&[(id(2), 7, 1), (before.clone(), 900, 4), (id(3), 5, 1), (id(99), 5, 1)]);
    let (accepted, findings) = check(&message).unwrap();
    assert_eq!(accepted, read(&syn(&[(id(2), 7, 1), (before.clone(), 900, 4), (id(3), 5, 1)])));
    assert_eq!(findings.new, BTreeSet::from([before, id(3)]));
    assert_eq!((findings.unlisted, findings.forged), (1, None));
}

#[test]
fn invented_ids_do_not_displace_real_hosts() {
    let mut entries: Vec<_> = (100..300).map(|starts| (id_of(3, starts), 5, 1)).collect();
    entries.push((id(3), 5, 1));
    let (_accepted, findings) = check(&syn(&entries)).unwrap();
    assert!(findings.new.contains(&id(3)));
    // Two of them were known.
    assert_eq!(findings.new.len(), 2 * 3 + SPARE_IDS - 2 + 1);
}

#[test]
fn entry_with_impossible_heartbeat_or_version_is_dropped() {
    for (heartbeat, version) in [(u64::MAX, 1), (7, u64::MAX)] {
        let (accepted, findings) = check(&syn(&[(id(2), heartbeat, version)])).unwrap();
        assert_eq!(accepted, read(&syn(&[])));
        assert!(findings.forged.is_some());
    }
}

#[test]
fn host_continues_from_the_state_that_other_hosts_report() {
    let (_accepted, findings) = check(&syn(&[(id(1), 500, 90)])).unwrap();
    let mut own = NodeState::for_test();
    own.set(REPORT, "a report");
    findings.claim.unwrap().exceed(&mut own);
    assert_eq!(u64::from(own.heartbeat()), 500);
    assert!(own.max_version() > 90);
    let report = own.get_versioned(REPORT).unwrap();
    assert_eq!((report.value.as_str(), report.version), ("a report", own.max_version()));
    // What the other hosts know about host 2 is no claim about this host.
    let (_accepted, findings) = check(&syn(&[(id(2), 500, 90)])).unwrap();
    assert!(findings.claim.is_none());
}

#[test]
fn report_without_a_valid_signature_of_its_host_is_dropped() {
    let genuine = told(&id(2), &value(report(2, 1), 5));
    let (accepted, findings) = check(&ack(&genuine)).unwrap();
    assert_eq!(accepted, read(&ack(&genuine)));
    assert_eq!(findings.forged, None);
    let highest = highest(Timestamp::from_millis(0));
    for forged in [
        value("nonsense".to_owned(), 5),
        value(report(3, 1), 5),
        value(report(2, 1), highest + 1),
        Value { status: 1, ..value(report(2, 1), 5) },
    ] {
        let (accepted, findings) = check(&ack(&told(&id(2), &forged))).unwrap();
        assert_eq!(accepted, read(&ack(&[])));
        assert!(findings.forged.is_some());
    }
    // Another key, a host that chitchat does not know, and this host itself.
    for ignored in [
        told(&id(2), &Value { key: "other".to_owned(), ..value(report(2, 1), 5) }),
        told(&id(3), &value(report(3, 1), 5)),
        told(&id(1), &value(report(1, 1), 5)),
    ] {
        let (accepted, findings) = check(&ack(&ignored)).unwrap();
        assert_eq!(accepted, read(&ack(&[])));
        assert_eq!(findings.forged, None);
    }
}

#[test]
fn max_version_below_the_value_version_is_dropped() {
    let genuine = told(&id(2), &value(report(2, 1), 5));
    let mut crashing = genuine.clone();
    crashing.push(MAX_VERSION);
    1_u64.serialize(&mut crashing);
    assert_eq!(check(&ack(&crashing)).unwrap().0, read(&ack(&genuine)));
}

#[test]
fn message_with_oversized_or_too_many_blocks_is_rejected() {
    let bomb = |size: usize, count: usize| {
        let block = zstd::bulk::compress(&vec![0; size], 0).unwrap();
        let mut bytes = header(ACK);
        for _ in 0..count {
            bytes.push(COMPRESSED);
            u16::try_from(block.len()).unwrap().serialize(&mut bytes);
            bytes.extend_from_slice(&block);
        }
        bytes.push(END);
        bytes
    };
    check(&bomb(BLOCK_BYTES_MAX + 1, 1)).unwrap_err();
    let error = check(&bomb(BLOCK_BYTES_MAX, BLOCKS_MAX + 1)).unwrap_err();
    assert!(error.to_string().contains("more than 256 blocks"), "{error}");
}

#[test]
fn truncated_message_is_rejected_and_damage_causes_no_panic() {
    let messages =
        [syn(&[(id(2), 7, 1), (id(3), 5, 1)]), ack(&told(&id(2), &value(report(2, 1), 5)))];
    for message in messages {
        check(&message).unwrap();
        check(&[message.as_slice(), &[0]].concat()).unwrap_err();
        for place in 0..message.len() {
            check(&message[..place]).unwrap_err();
            for byte in [0, 1, 0x7f, 0xff] {
                let mut damaged = message.clone();
                damaged[place] = byte;
                drop(check(&damaged));
            }
        }
    }
}

type Running = Arc<Mutex<Option<Arc<tokio::sync::Mutex<Chitchat>>>>>;

/// Connects instances of chitchat, and passes what they receive through the filter.
struct Filtering {
    channel: ChannelTransport,
    chitchat: Running,
}

#[async_trait]
impl Transport for Filtering {
    async fn open(&self, listen: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        let socket = self.channel.open(listen).await?;
        Ok(Box::new(FilteringSocket { socket, chitchat: Arc::clone(&self.chitchat) }))
    }
}

struct FilteringSocket {
    socket: Box<dyn Socket>,
    chitchat: Running,
}

#[async_trait]
impl Socket for FilteringSocket {
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        self.socket.send(to, message).await
    }

    async fn recv(&mut self) -> anyhow::Result<(SocketAddr, ChitchatMessage)> {
        loop {
            let (from, message) = self.socket.recv().await?;
            let running = self.chitchat.lock().clone();
            let Some(running) = running else { continue };
            let chitchat = running.lock().await;
            return Ok((from, pass(&chitchat, from, message)));
        }
    }
}

/// Filters a message, and asserts that nothing was left out.
fn pass(chitchat: &Chitchat, from: SocketAddr, message: ChitchatMessage) -> ChitchatMessage {
    let members = members();
    let (sender, _) = members.iter().find(|(_, member)| member.address == from).unwrap();
    let filter = Filter {
        from: *sender,
        me: chitchat.self_chitchat_id(),
        members: &members,
        known: chitchat.node_states(),
        highest: highest(Timestamp::from_millis(0)),
    };
    let (accepted, findings) = filter.check(&message.serialize_to_vec()).unwrap();
    assert_eq!((findings.unlisted, findings.forged), (0, None));
    assert!(findings.claim.is_none());
    if matches!(message, ChitchatMessage::Syn { .. }) {
        assert_eq!(accepted, message);
    }
    accepted
}

async fn start(channel: &ChannelTransport, number: u8) -> ChitchatHandle {
    let transport = Filtering { channel: channel.clone(), chitchat: Arc::default() };
    let config = ChitchatConfig {
        chitchat_id: id(number),
        cluster_id: "mesh".to_owned(),
        gossip_interval: Duration::from_millis(20),
        listen_addr: address(number),
        seed_nodes: vec![address(1).to_string()],
        failure_detector_config: FailureDetectorConfig::default(),
        marked_for_deletion_grace_period: Duration::from_secs(60),
        catchup_callback: None,
        extra_liveness_predicate: None,
    };
    let values = vec![(REPORT.to_owned(), report(number, 1))];
    let handle = spawn_chitchat(config, values, &transport).await.unwrap();
    *transport.chitchat.lock() = Some(handle.chitchat());
    handle
}

/// Waits until a host hears another one, and has this report of it.
async fn hears(handle: &ChitchatHandle, number: u8, sequence: u64) {
    let (id, expected) = (id(number), report(number, sequence));
    let heard = async {
        loop {
            let has_it = handle
                .with_chitchat(|chitchat| {
                    let state = chitchat.node_state(&id);
                    state.is_some_and(|state| state.get(REPORT) == Some(expected.as_str()))
                        && chitchat.live_nodes().any(|live| *live == id)
                })
                .await;
            if has_it {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), heard).await.unwrap();
}

/// If this fails after an update of chitchat, its format has changed.
#[tokio::test]
async fn genuine_chitchat_messages_pass_the_filter() {
    let channel = ChannelTransport::default();
    let (one, two, three) =
        (start(&channel, 1).await, start(&channel, 2).await, start(&channel, 3).await);
    for (handle, others) in [(&one, [2, 3]), (&two, [1, 3]), (&three, [1, 2])] {
        for other in others {
            hears(handle, other, 1).await;
        }
    }
    one.with_chitchat(|chitchat| chitchat.self_node_state().set(REPORT, report(1, 2))).await;
    hears(&two, 1, 2).await;
    hears(&three, 1, 2).await;
}
