//! Floods of connections from strangers, and of gossip from a compromised member. The agent must not
//! use much memory for them.

use anyhow::{Context, Result, ensure};
use data_encoding::HEXLOWER;
use node_net::StreamKind;
use protocol::{
    record::{Entry, Record},
    types::id::PeerId,
};
use std::{net::SocketAddr, time::Instant};
use tests::{
    Host, Mesh, Stranger,
    stranger::{Ask, JOIN, MEMBER, Papers, Reply, config, framed, self_made, stolen},
    until,
};
use tokio::task::JoinSet;

/// The number of connections in each flood, and how many are opened at once.
const CALLS: usize = 2_000;
const AT_ONCE: usize = 1_000;

/// How much more memory the agent may use during a flood than before, in MiB.
const MORE_MAX: usize = 64;

/// Reads a value such as `VmRSS` in MiB.
fn memory(host: &Host, key: &str) -> Result<usize> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", host.pid()?))?;
    let line = status.lines().find_map(|line| line.strip_prefix(key)).context("no such line")?;
    let kib: usize = line.trim_start_matches(':').trim().trim_end_matches(" kB").parse()?;
    Ok(kib / 1_024)
}

/// Opens connections that the agent refuses, as fast as possible.
fn flood(address: SocketAddr, protocol: &str, papers: &Papers) -> Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    runtime.block_on(async {
        let endpoint = quinn::Endpoint::client("127.0.0.1:0".parse()?)?;
        let config = config(papers, protocol)?;
        let mut callers = JoinSet::new();
        for _ in 0..AT_ONCE {
            let (endpoint, config) = (endpoint.clone(), config.clone());
            callers.spawn(async move {
                for _ in 0..CALLS / AT_ONCE {
                    let call = endpoint.connect_with(config.clone(), address, "host.internal")?;
                    if let Ok(connection) = call.await {
                        connection.closed().await;
                    }
                }
                anyhow::Ok(())
            });
        }
        callers.join_all().await.into_iter().collect()
    })
}

#[test]
#[ignore = "slow"]
fn refused_connections_use_little_memory() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let host = &mesh[0];
    let papers = self_made(&host.data)?;
    let idle = memory(host, "VmRSS")?;
    for protocol in ["h3", MEMBER, JOIN] {
        let began = Instant::now();
        flood(host.address, protocol, &papers)?;
        let (took, now, peak) = (began.elapsed(), memory(host, "VmRSS")?, memory(host, "VmHWM")?);
        eprintln!(
            "{CALLS} calls of {protocol} in {took:.1?}: {idle} MiB before, {peak} at most, {now} after"
        );
        ensure!(peak <= idle + MORE_MAX, "{protocol}: from {idle} to {peak} MiB");
    }
    // A debug build calls too slowly to fill the memory, so also check that the limit has worked.
    let ignored = host.counter("too_many_handshakes")?;
    eprintln!("{ignored} calls were ignored");
    ensure!(ignored > 0, "the agent has started every handshake");
    Ok(())
}

/// How many gossip messages of each kind the member sends.
const MESSAGES: u32 = 20;

/// How many invented hosts are in each message.
const INVENTED: u16 = 1_200;

/// The header of each message of chitchat: a magic number and the version.
const CHITCHAT: [u8; 3] = [0x53, 0xb0, 0];

/// Chitchat's acknowledgment with as many compressed blocks as fit. Each has 11 bytes, which become
/// 16 KiB of zeros.
fn bomb() -> Vec<u8> {
    const BLOCK: [u8; 14] =
        [1, 11, 0, 0x28, 0xb5, 0x2f, 0xfd, 0x60, 0x00, 0x3f, 0x03, 0x00, 0x02, 0x00];
    [&CHITCHAT[..], &[2], BLOCK.repeat(4_600).as_slice(), &[0]].concat()
}

/// Chitchat's first message of a round, in which all hosts are invented.
fn invented(mesh: &[u8; 32], turn: u32) -> Vec<u8> {
    let host = |number| PeerId::from_random(u64::from(turn) << 16 | u64::from(number));
    digest(mesh, &(0..INVENTED).map(host).collect::<Vec<_>>(), 4327, 5)
}

/// Chitchat's first message of a round. It claims this port and this heartbeat for all hosts.
fn digest(mesh: &[u8; 32], hosts: &[PeerId], port: u16, heartbeat: u64) -> Vec<u8> {
    let mut message = [&CHITCHAT[..], &[0], &hosts.len().to_le_bytes()[..2]].concat();
    for host in hosts {
        message.extend([9, 0]);
        message.extend(host.to_string().as_bytes());
        // The generation of the first start, the address, the heartbeat and two versions.
        message.extend((1_u64 << 16).to_le_bytes());
        message.extend([4, 127, 0, 0, 1]);
        message.extend(port.to_le_bytes());
        message.extend([heartbeat, 0, 1].iter().flat_map(|value| value.to_le_bytes()));
    }
    let cluster = format!("{}/0", HEXLOWER.encode(mesh));
    message.extend([66, 0]);
    message.extend(cluster.as_bytes());
    message
}

#[test]
#[ignore = "slow"]
fn forged_gossip_of_a_member_uses_little_memory() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    mesh.hosts[1].stop()?;
    let (host, papers) = (&mesh[0], stolen(&mesh[1].data)?);
    let line = Stranger::call(host.address, MEMBER, papers.clone())?;
    let idle = memory(host, "VmRSS")?;
    let before = host.counter("gossip_malformed")?;
    for turn in 0..MESSAGES {
        line.one_way(&framed(StreamKind::Gossip, &bomb()))?;
        line.one_way(&framed(StreamKind::Gossip, &invented(&papers.mesh, turn)))?;
    }
    let bombs = before + u64::from(MESSAGES);
    let hosts = u64::from(MESSAGES) * u64::from(INVENTED);
    until("all messages were read", || {
        let is_read = host.counter("gossip_malformed").ok()? >= bombs
            && host.counter("gossip_unlisted").ok()? >= hosts;
        is_read.then_some(())
    })?;
    let peak = memory(host, "VmHWM")?;
    eprintln!("{MESSAGES} bombs, {hosts} invented hosts: {idle} MiB before, {peak} at most");
    ensure!(peak <= idle + MORE_MAX, "from {idle} to {peak} MiB");
    drop(line);
    mesh.hosts[1].start()?;
    mesh.settled()
}

#[test]
#[ignore = "slow"]
fn highest_heartbeat_does_not_make_a_voter_look_dead() -> Result<()> {
    let mut mesh = Mesh::sized(4)?;
    let victim = stolen(&mesh[1].data)?.key.peer();
    mesh.hosts[3].kill()?;
    let papers = stolen(&mesh[3].data)?;
    let forged = digest(&papers.mesh, &[victim], mesh[1].address.port(), u64::MAX);
    for host in [&mesh[0], &mesh[2]] {
        Stranger::call(host.address, MEMBER, papers.clone())?
            .one_way(&framed(StreamKind::Gossip, &forged))?;
        until("it is rejected", || (host.counter("gossip_forged").ok()? > 0).then_some(()))?;
    }
    mesh.hosts[3].start()?;
    mesh.settled()?;
    ensure!(mesh[0].peer("h4").context("a host")?["role"] == "member");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn large_records_of_a_member_are_not_stored_and_use_up_its_quota() -> Result<()> {
    // A voter would be asked for its clock, and lose its connection for not answering.
    let mut mesh = Mesh::sized(1)?;
    mesh.add_member()?;
    mesh.settled()?;
    mesh.hosts[1].stop()?;
    let (host, papers) = (&mesh[0], stolen(&mesh[1].data)?);
    let line = Stranger::call(host.address, MEMBER, papers.clone())?;
    let Reply::Started { newest: Some(mut own), .. } = line.ask(&Ask::NewestStart)? else {
        anyhow::bail!("it is a member")
    };
    own.labels.insert("role".to_owned(), "x".repeat(4 << 20));
    let (at, by) = (tests::impostor::now()?, own.id);
    let request =
        Ask::Propose(Entry { at, by, term: 1, record: Record::PeerStarted { peer: *own } });
    let (idle, mut postponed) = (memory(host, "VmRSS")?, 0);
    for _ in 0..50 {
        let reply = line.ask(&request)?;
        let is_postponed = matches!(reply, Reply::Later { .. });
        ensure!(is_postponed || matches!(reply, Reply::Proposed(None, Err(_))), "{reply:?}");
        postponed += usize::from(is_postponed);
    }
    let peak = memory(host, "VmHWM")?;
    eprintln!("50 records of 4 MiB, {postponed} postponed: {idle} MiB before, {peak} at most");
    ensure!(postponed > 0 && peak <= idle + MORE_MAX);
    Ok(())
}
