//! Hostile network traffic: it is dropped, counted and logged, and the mesh still works afterwards.

use anyhow::{Context, Result, ensure};
use node_net::{
    StreamKind,
    identity::{PeerKey, Token},
};
use node_setup::{config::Config, join_messages, peer_info};
use protocol::types::refusal::Refusal;
use std::{
    net::{SocketAddr, UdpSocket},
    time::Duration,
};
use tests::{
    Host, Mesh, Stranger,
    stranger::{JOIN, MEMBER, PROBE, Papers, config, framed, self_made, stolen},
    until,
};

/// Time within which the agent must close an unwanted connection.
const SOON: Duration = Duration::from_secs(10);

#[test]
#[ignore = "slow"]
fn invalid_traffic_is_dropped_and_counted_and_the_mesh_survives() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    mesh.apply("[limits]\nat_once = 3\n")?;
    let leader = mesh.leader()?;
    random_datagrams(mesh[leader].address)?;
    strangers_are_turned_away(&mesh, leader)?;
    an_applicant_without_the_secret_is_turned_away(&mesh, leader)?;
    handshakes_that_are_never_finished_cost_little(&mesh, leader)?;
    whole(&mut mesh, 2)?;

    let leader = mesh.leader()?;
    let taken = (leader + 1) % 3;
    let papers = stolen(&mesh[taken].data)?;
    mesh.hosts[taken].stop()?;
    let target = mesh.leader()?;
    streams_that_break_the_rules_are_refused(&mesh, target, &papers)?;
    malformed_gossip_is_dropped(&mesh, target, &papers)?;
    let third = 3 - target - taken;
    announced_and_never_sent(&mesh, target, &papers, &stolen(&mesh[third].data)?)?;
    mesh.hosts[taken].start()?;
    whole(&mut mesh, 3)
}

/// Asserts that the mesh works: all hosts are up, there is a leader, documents can be applied, and
/// no incident is open.
fn whole(mesh: &mut Mesh, revision: u64) -> Result<()> {
    mesh.settled()?;
    mesh.leader()?;
    mesh.apply(&format!("[limits]\nat_once = {}\n", revision + 10))?;
    for host in 0..3 {
        until("everyone has the documents", || {
            (mesh[host].revision().ok()? == revision).then_some(())
        })?;
        ensure!(mesh.incidents(host)?.is_empty(), "{:#?}", mesh.incidents(host)?);
        let log = std::fs::read_to_string(mesh[host].log())?;
        ensure!(!log.contains("panicked"), "{} has panicked: {log}", mesh[host].name);
        ensure!(mesh[host].counter("gossip_restarts")? == 0, "{}", mesh[host].name);
    }
    Ok(())
}

/// Waits until the counter is above `before`, and asserts that the log mentions it.
fn counted(host: &Host, name: &str, before: u64) -> Result<()> {
    until(&format!("{name} is counted"), || (host.counter(name).ok()? > before).then_some(()))?;
    let log = std::fs::read_to_string(host.log())?;
    ensure!(log.contains(name), "{name} is not in the log of {}", host.name);
    Ok(())
}

/// A pseudorandom number generator with a fixed seed (xorshift).
struct Noise(u64);

impl Noise {
    fn next(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    fn bytes(&mut self, length: usize) -> Vec<u8> {
        (0..length).map(|_| self.next().to_le_bytes()[3]).collect()
    }

    fn below(&mut self, limit: u64) -> usize {
        usize::try_from(self.next() % limit).unwrap_or_default()
    }
}

fn random_datagrams(address: SocketAddr) -> Result<()> {
    let mut noise = Noise(0x5eed);
    let socket = UdpSocket::bind("127.0.0.1:0")?;
    for number in 0_u32..5_000 {
        let length = noise.below(1_400) + 1;
        let mut datagram = noise.bytes(length);
        // Every other datagram begins like the first packet of QUIC: with a long header and version
        // 1.
        if number % 2 == 0 && length > 30 {
            datagram[..6].copy_from_slice(&[0xc3, 0, 0, 0, 1, 8]);
            datagram[14] = 8;
        }
        socket.send_to(&datagram, address)?;
    }
    Ok(())
}

fn strangers_are_turned_away(mesh: &Mesh, target: usize) -> Result<()> {
    let host = &mesh[target];
    // A host of another mesh, which can have the same name.
    let other = Host::new(&mesh.folder(), "other")?;
    other.ok(&["init", "--name", "h1", "--http", "off", "--listen", &other.address.to_string()])?;
    let (foreign, own) = (stolen(&other.data)?, self_made(&host.data)?);
    for protocol in [MEMBER, PROBE, JOIN] {
        let before = host.counter("handshake_failed")?;
        let call = Stranger::call(host.address, protocol, foreign.clone());
        ensure!(call.is_err(), "another mesh's host was answered: {protocol}");
        counted(host, "handshake_failed", before)?;
    }
    let pretender = Papers { mesh: own.mesh, ..foreign };
    for (what, papers) in [("another mesh's host", &pretender), ("a nobody", &own)] {
        for protocol in [MEMBER, PROBE] {
            let before = host.counter("not_in_roster")?;
            let caller = Stranger::call(host.address, protocol, papers.clone()).context(what)?;
            caller.dismissed(SOON).context(what)?;
            counted(host, "not_in_roster", before).context(what)?;
        }
    }
    // The agent's own key, as a cloned host would use it.
    let before = host.counter("own_name")?;
    Stranger::call(host.address, MEMBER, stolen(&host.data)?)?.dismissed(SOON)?;
    counted(host, "own_name", before)?;
    // The handshake fails for an unknown protocol.
    let before = host.counter("handshake_failed")?;
    ensure!(Stranger::call(host.address, "h3", own.clone()).is_err(), "it spoke HTTP");
    counted(host, "handshake_failed", before)?;
    // Joining hosts that send anything other than one join request.
    for bytes in [&b"\x04\0\0\0\x01\x01"[..], b"\x06\xff\xff\xff\xff", b"\x63"] {
        let before = host.counter("join_misused")?;
        let caller = Stranger::call(host.address, JOIN, own.clone())?;
        ensure!(caller.stream(bytes).is_err(), "{bytes:?} was answered");
        caller.dismissed(SOON)?;
        counted(host, "join_misused", before)?;
    }
    Ok(())
}

/// The proof uses a wrong secret for an existing token, or belongs to another connection.
fn an_applicant_without_the_secret_is_turned_away(mesh: &Mesh, target: usize) -> Result<()> {
    let host = &mesh[target];
    let text = mesh[0].ok(&["token", "create"])?;
    let token = Token::parse(text.trim())?;
    let guessed = Token::create(token.id(), [7; 32], token.mesh(), token.trust_version());
    let key = PeerKey::generate();
    let own_info = || -> Result<protocol::types::peer_info::PeerInfo> {
        let mut config = Config::load(&host.data)?;
        config.name = protocol::types::id::Name::parse("thief")?;
        Ok(peer_info::first_info(&config, key.public_key()))
    };
    let info = own_info()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ask = |token: &Token, build: &dyn Fn(&node_net::JoinBinding) -> Vec<u8>| {
        let read = |binding: &node_net::JoinBinding, answer: &[u8]| {
            join_messages::JoinAnswer::read(answer, token, binding)
        };
        anyhow::Ok(runtime.block_on(node_net::ask(&[host.address], token, &key, build, read))?)
    };
    let unknown = join_messages::JoinAnswer::Refused(Refusal::TokenUnknown);
    let with_a_guess = ask(&token, &|b| join_messages::sign(&guessed, b, info.clone()).encode())?;
    ensure!(with_a_guess == unknown, "{with_a_guess:?}");
    let elsewhere = |binding: &node_net::JoinBinding| {
        let other = node_net::JoinBinding { exporter: [1; 32], ..*binding };
        join_messages::sign(&token, &other, info.clone()).encode()
    };
    let replayed = ask(&token, &elsewhere)?;
    ensure!(replayed == unknown, "{replayed:?}");
    let noise = ask(&token, &|_| Noise(1).bytes(1_000))?;
    ensure!(matches!(noise, join_messages::JoinAnswer::Refused(_)), "{noise:?}");
    let log = std::fs::read_to_string(host.log())?;
    ensure!(log.contains("an applicant was turned away"), "{log}");
    // None of these attempts has used up the token.
    let admitted = ask(&token, &|b| join_messages::sign(&token, b, info.clone()).encode())?;
    ensure!(matches!(admitted, join_messages::JoinAnswer::Accepted { .. }), "{admitted:?}");
    mesh[0].ok(&["host", "remove", "thief", "--force"])?;
    Ok(())
}

/// Sends only the first packet of many handshakes, each from its own socket.
fn handshakes_that_are_never_finished_cost_little(mesh: &Mesh, target: usize) -> Result<()> {
    const CALLERS: usize = 300;
    let host = &mesh[target];
    let (retries, late) = (host.counter("retry_demanded")?, host.counter("handshake_timeout")?);
    let sockets = first_packets(CALLERS, &self_made(&host.data)?)?
        .into_iter()
        .map(|packet| {
            let socket = UdpSocket::bind("127.0.0.1:0")?;
            socket.send_to(&packet, host.address)?;
            Ok(socket)
        })
        .collect::<Result<Vec<_>>>()?;
    until("most are told to prove their address", || {
        (host.counter("retry_demanded").ok()? > retries).then_some(())
    })?;
    // Meanwhile, other agents can still connect.
    let member = Stranger::call(host.address, PROBE, stolen(&mesh[(target + 1) % 3].data)?)?;
    let answer = member.stream(&framed(StreamKind::Probe, b"12345678"))?;
    ensure!(answer.ends_with(b"12345678"), "{answer:?}");
    counted(host, "handshake_timeout", late)?;
    drop(sockets);
    Ok(())
}

/// Returns the first packets of `count` clients, as an agent would receive them.
fn first_packets(count: usize, papers: &Papers) -> Result<Vec<Vec<u8>>> {
    let sink = UdpSocket::bind("127.0.0.1:0")?;
    sink.set_read_timeout(Some(SOON))?;
    let address = sink.local_addr()?;
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    runtime.block_on(async {
        let endpoint = quinn::Endpoint::client("127.0.0.1:0".parse()?)?;
        let config = config(papers, MEMBER)?;
        let mut packets = Vec::new();
        let mut buffer = vec![0; 2_048];
        for _ in 0..count {
            let connecting = endpoint.connect_with(config.clone(), address, "host.internal")?;
            let sink = sink.try_clone()?;
            let mut space = std::mem::take(&mut buffer);
            (buffer, space) = tokio::task::spawn_blocking(move || {
                let length = sink.recv(&mut space)?;
                let packet = space[..length].to_vec();
                anyhow::Ok((space, packet))
            })
            .await??;
            packets.push(space);
            drop(connecting);
        }
        Ok(packets)
    })
}

fn streams_that_break_the_rules_are_refused(
    mesh: &Mesh,
    target: usize,
    papers: &Papers,
) -> Result<()> {
    let host = &mesh[target];
    let line = Stranger::call(host.address, MEMBER, papers.clone())?;
    let questions = [StreamKind::Raft, StreamKind::Follow, StreamKind::Forward, StreamKind::Probe];
    for kind in questions {
        let before = host.counter("oversized_frame")?;
        let over = u32::try_from(kind.request_max() + 1)?;
        for length in [over, u32::MAX] {
            let opening = [&[kind.byte()], length.to_be_bytes().as_slice(), b"abc"].concat();
            let refused = line.stream(&opening).err().context("it was answered")?;
            ensure!(refused.to_string().ends_with("error 1"), "{kind}: {refused}");
        }
        counted(host, "oversized_frame", before)?;
    }
    let before = host.counter("oversized_frame")?;
    drop(line.one_way(&[1, 0xff, 0xff, 0xff, 0xff]));
    counted(host, "oversized_frame", before)?;
    for unknown in [0, 7, 99, 255] {
        let before = host.counter("unknown_kind")?;
        let refused = line.stream(&[unknown, 0, 0, 0, 1, 1]).err().context("it was answered")?;
        ensure!(refused.to_string().ends_with("error 2"), "{unknown}: {refused}");
        counted(host, "unknown_kind", before)?;
    }
    for misplaced in [StreamKind::Join, StreamKind::Gossip] {
        let before = host.counter("misplaced_stream")?;
        ensure!(line.stream(&framed(misplaced, b"let me in")).is_err(), "{misplaced}");
        counted(host, "misplaced_stream", before)?;
    }
    let before = host.counter("misplaced_stream")?;
    drop(line.one_way(&framed(StreamKind::Forward, b"x")));
    counted(host, "misplaced_stream", before)?;
    // A probe connection accepts only probes.
    let probing = Stranger::call(host.address, PROBE, papers.clone())?;
    let before = host.counter("misplaced_stream")?;
    ensure!(probing.stream(&framed(StreamKind::Forward, b"x")).is_err());
    counted(host, "misplaced_stream", before)?;
    // An incomplete request gets no answer and does not affect other streams.
    for cut in [&b""[..], b"\x04", b"\x04\0\0", b"\x04\0\0\0\x09abc"] {
        ensure!(line.stream(cut).is_ok_and(|answer| answer.is_empty()), "{cut:?}");
    }
    let answer = line.stream(&framed(StreamKind::Probe, b"12345678"))?;
    ensure!(answer.ends_with(b"12345678"), "the connection still serves: {answer:?}");
    Ok(())
}

fn malformed_gossip_is_dropped(mesh: &Mesh, target: usize, papers: &Papers) -> Result<()> {
    let host = &mesh[target];
    let line = Stranger::call(host.address, MEMBER, papers.clone())?;
    let mut noise = Noise(0xbad);
    let before = host.counter("gossip_malformed")?;
    for round in 0..200 {
        let length = noise.below(2_000);
        let mut message = noise.bytes(length);
        // Sets chitchat's version and a message kind, so that the parser gets further.
        if let Some([version, kind]) = message.get_mut(..2) {
            (*version, *kind) = (0, u8::try_from(round % 5)?);
        }
        line.one_way(&framed(StreamKind::Gossip, &message))?;
    }
    counted(host, "gossip_malformed", before)?;
    ensure!(host.counter("gossip_restarts")? == 0, "the gossip task was killed");
    Ok(())
}

/// A member announces long messages on many streams but never sends them. The agent must not
/// reserve memory for them.
fn announced_and_never_sent(
    mesh: &Mesh,
    target: usize,
    papers: &Papers,
    others: &Papers,
) -> Result<()> {
    let host = &mesh[target];
    let before = memory_kib(host)?;
    let lines = (0..4)
        .map(|_| Stranger::call(host.address, MEMBER, papers.clone()))
        .collect::<Result<Vec<_>>>()?;
    let length = u32::try_from(StreamKind::Forward.request_max())?;
    let opening = [&[StreamKind::Forward.byte()], length.to_be_bytes().as_slice()].concat();
    let held = lines.iter().map(|line| line.hold(60, &opening)).collect::<Result<Vec<_>>>()?;
    // Other clients are served while these streams wait.
    let other = Stranger::call(host.address, PROBE, others.clone())?;
    let answer = other.stream(&framed(StreamKind::Probe, b"12345678"))?;
    ensure!(answer.ends_with(b"12345678"), "{answer:?}");
    let grown = memory_kib(host)?.saturating_sub(before);
    ensure!(grown < 64 << 10, "{grown} KiB were taken for nothing");
    drop(held);
    Ok(())
}

fn memory_kib(host: &Host) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", host.pid()?))?;
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).context("a size")?;
    line.split_whitespace().nth(1).context("a number")?.parse().context("a number")
}
