//! A member with the real decisions, QUIC endpoint, uplink and slice. It has no disk, and monitors no one.

use crate::simulated_host::SimulatedHost;
use anyhow::Result;
use async_trait::async_trait;
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_api::peer_messages::{Lookup, PeerRequest, PeerResponse};
use node_daemon::EffectRunner;
use node_net::{
    Book, Contact, Contacts, FrameSink, Handler, JoinBinding, Net, NetConfig, Probed, StreamKind,
    identity::PeerKey,
};
use node_setup::{known_hosts, peer_info::VERSION, pinned_trust, release::Release};
use node_uplinks::{
    receiver::{End, Receiver},
    uplink::Uplink,
};
use protocol::{
    agent::{Agent, AgentConfig, Input, Output, TICK, failure_detector::self_health},
    codec,
    formats::report::SignedReport,
    ledger::outcome::Outcome,
    record::{Entry, ProbeResult, trust_document::TrustChain},
    types::{
        format::Format,
        id::{Name, PeerId, RaftId},
        peer_info::{PeerInfo, Run},
        time::Timestamp,
    },
    uplink::{RELAYED_WITHIN, heartbeat_every, preferred_voters},
};
use std::{
    net::SocketAddr,
    path::Path,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{sync::mpsc, time::sleep};

/// A host learns this when it joins.
pub(crate) struct KnownMesh {
    trust: TrustChain,
    voters: Contacts,
}

impl KnownMesh {
    pub(crate) fn load() -> Result<Self> {
        let (trust, mut voters) =
            (pinned_trust::load(Path::new("h1"))?, known_hosts::load(Path::new("h1")));
        voters.retain(|peer, _| trust.may_vote(*peer));
        Ok(Self { trust, voters })
    }
}

/// Each of three sites has its own range of addresses. The ports differ, because the kernel is slow if thousands share one.
pub(crate) fn identity(number: u16) -> Result<(PeerKey, PeerInfo)> {
    let (site, [high, low], mut seed) = (u8::try_from(number % 3)?, number.to_be_bytes(), [7; 32]);
    (seed[0], seed[1]) = (high, low);
    let key = PeerKey::from_seed(&seed);
    let info = PeerInfo {
        id: key.peer(),
        name: Name::parse(&format!("m{number}"))?,
        labels: [
            ("site", format!("l{site}")),
            ("zone", format!("l{site}")),
            ("kind", "light".to_owned()),
        ]
        .map(|(label, value)| (label.to_owned(), value))
        .into(),
        address: ([127, 10 + site, high, low], 10_000 + number).into(),
        public_key: key.public_key(),
        raft_id: RaftId(u64::from(number) + 1),
        generation: 0,
        run: Run { format: Release::own().newest_format, ..Run::default() },
        version: VERSION.to_owned(),
        cell: 0,
    };
    Ok((key, info))
}

struct Member {
    key: PeerKey,
    host: SimulatedHost,
    uplink: OnceLock<Arc<Uplink>>,
}

pub(crate) async fn run(mesh: Arc<KnownMesh>, number: u16) -> Result<()> {
    let ((key, mut info), clock) = (identity(number)?, Clock::start());
    (info.generation, info.run.id) = (clock.wall().millis(), rand::random());
    info.run.signature = key.sign(&info.signed_start()).to_vec();
    let member = Arc::new(Member {
        key: key.clone(),
        host: SimulatedHost(info.name.to_string()),
        uplink: OnceLock::new(),
    });
    let book = Arc::new(Book::new(mesh.voters.clone()));
    book.set_partial(true);
    let net = Net::start(NetConfig {
        key,
        mesh: mesh.trust.mesh_id(),
        listen: info.address,
        book,
        handler: member.clone(),
    })?;
    let trust = mesh.trust.newest().trust.clone();
    let mut agent = Agent::new(AgentConfig {
        card: info,
        trust,
        policy: Default::default(),
        ledger: Default::default(),
        started: Default::default(),
    });
    agent.pin_trust(&mesh.trust);
    let (inputs, queue) = mpsc::channel(32);
    let uplink = member.uplink.get_or_init(|| {
        Uplink::new(SharedAgent::new(agent, clock.clone(), inputs), clock, net, Default::default())
    });
    tokio::spawn(Arc::clone(uplink).run());
    tokio::spawn(follow(Arc::clone(uplink)));
    decide(member, queue).await;
    Ok(())
}

async fn follow(uplink: Arc<Uplink>) {
    let mut failures = 0;
    for tried in 0..=usize::MAX {
        let voters = preferred_voters(uplink.agent.lock().context());
        let voter = uplink.voter().unwrap_or(voters[tried % voters.len()]);
        failures += 1;
        if let Ok(mut stream) = Receiver::subscribe(&uplink, voter, false).await {
            if read(&uplink, &mut stream).await != Err(End::Replaced) {
                uplink.give_up(voter);
            }
            failures = if stream.has_frames() { 0 } else { failures };
        }
        sleep(uplink.pause(failures)).await;
    }
}

async fn read(uplink: &Uplink, stream: &mut Receiver<'_>) -> Result<(), End> {
    loop {
        let frame = stream.next().await?;
        if let Some(status) =
            stream.take(frame).await?.filter(|it| it != uplink.agent.lock().raft_status())
        {
            uplink.agent.send(Input::Standing(status)).await;
        }
    }
}

/// An idle member decides only with each heartbeat. Two cores can't wake 15,000 of them every second.
async fn decide(member: Arc<Member>, mut queue: mpsc::Receiver<Input>) {
    let (uplink, mut pause) = (member.uplink.wait(), TICK);
    loop {
        let input =
            tokio::time::timeout(pause, queue.recv()).await.ok().flatten().unwrap_or(Input::Tick);
        let (now, mut agent, is_restored) =
            (uplink.clock.now(), uplink.agent.lock(), matches!(input, Input::Restored(_)));
        let outputs = if queue.is_empty() {
            agent.handle(now, input)
        } else {
            agent.handle_one_of_many(now, input)
        };
        for output in outputs {
            let member = Arc::clone(&member);
            tokio::spawn(async move {
                if let Some(input) = member.carry_out(output).await {
                    member.uplink.wait().agent.send(input).await;
                }
            });
        }
        if is_restored {
            uplink.net.book().set(
                agent
                    .ledger()
                    .roster()
                    .members()
                    .map(|(peer, it)| (peer, it.info().into()))
                    .collect(),
            );
        }
        let is_idle = agent.is_start_in_ledger() && agent.has_reported();
        pause = if is_idle {
            uplink.clock.until_next(heartbeat_every(agent.ledger()))
        } else {
            agent.sleep(now)
        };
    }
}

impl Member {
    /// `None` without an uplink.
    async fn forward(&self, entry: Entry) -> Option<Result<Outcome, String>> {
        let (uplink, request) = (self.uplink.wait(), codec::encode(&PeerRequest::Propose(entry)));
        let voter = uplink.voter()?;
        let answer = uplink.net.request(voter, StreamKind::Forward, &request, RELAYED_WITHIN).await;
        if let Ok(Ok(PeerResponse::Proposed(_, outcome))) = answer.map(|it| codec::decode(&it)) {
            return Some(Ok(outcome));
        }
        sleep(RELAYED_WITHIN / 10).await;
        Some(Err("no answer".to_owned()))
    }

    async fn carry_out(&self, output: Output) -> Option<Input> {
        let (uplink, no_answer) = (self.uplink.wait(), || "no answer".to_owned());
        if let Output::Publish(mut report) = output {
            // The long sleeps are on purpose.
            report.facts.remove(self_health::FACT);
            uplink.report.send_replace(Some(SignedReport::new(report, Format::NEWEST, |bytes| {
                self.key.sign(bytes)
            })));
            None
        } else if let Output::SaveLocalStarts(_) = output {
            Some(Input::LocalStartsSaved(Err("it has no disk".to_owned())))
        } else if let Output::Forward { forwarding, entry } = output {
            Some(Input::Forwarded { forwarding, result: self.forward(entry).await? })
        } else if let Output::Confirm { voter, assignment } = output {
            let (incident, attempt) = (assignment.incident, assignment.attempt);
            let answer = uplink.ask(voter, &PeerRequest::Confirm(assignment)).await;
            let answer = if let Some(PeerResponse::Confirmed(answer)) = answer {
                answer
            } else {
                Err(no_answer())
            };
            Some(Input::Confirmed { voter, incident, attempt, answer })
        } else if let Output::RecordStart { incident, attempt } = output {
            Some(Input::StartRecorded { incident, attempt })
        } else {
            self.host.carry_out(output, &|| uplink.agent.log_now()).await
        }
    }
}

#[async_trait]
impl Handler for Member {
    async fn answer(
        &self,
        from: PeerId,
        _: StreamKind,
        request: Vec<u8>,
    ) -> Result<Vec<u8>, String> {
        let (uplink, request) = (self.uplink.wait(), codec::decode(&request));
        if let Ok(PeerRequest::ExpectEntry(index)) = request {
            uplink.expect_entry(from, index).await;
            return Ok(codec::encode(&PeerResponse::Heard));
        }
        // The clock check of a real agent can ask any host.
        if matches!(request, Ok(PeerRequest::Time)) {
            let applied = uplink.agent.lock().ledger().position().index;
            return Ok(codec::encode(&PeerResponse::Time(uplink.clock.wall(), applied)));
        }
        let Ok(PeerRequest::Probe(peer) | PeerRequest::ProbeFar(peer, _)) = request else {
            return Err("a light member is only a witness".to_owned());
        };
        let net = &uplink.net;
        if !net.knows(peer).await {
            return Err("it doesn't know that host".to_owned());
        }
        Ok(codec::encode(&PeerResponse::Saw(
            match net.probe(peer, Duration::from_millis(600)).await {
                Probed::Reached { .. } | Probed::Heard => ProbeResult::Reached,
                Probed::Refused => ProbeResult::Refused,
                Probed::NoAnswer => ProbeResult::NoAnswer,
            },
        )))
    }

    async fn look_up(&self, peer: PeerId) -> Option<Contact> {
        serde_json::from_value(self.uplink.wait().look_up(Lookup::Contact(peer)).await.ok()?).ok()
    }

    async fn gossip(&self, _: PeerId, _: Vec<u8>) {}

    async fn follow(&self, _: PeerId, _: Vec<u8>, _: FrameSink) {}

    async fn join(&self, _: Vec<u8>, _: JoinBinding, _: SocketAddr) -> Vec<u8> {
        Vec::new()
    }

    fn probe_answer(&self, _: PeerId) -> bool {
        true
    }

    fn removed_at(&self, _: PeerId) -> Option<Timestamp> {
        None
    }
}
