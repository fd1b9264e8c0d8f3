//! A small mesh for the tests of the views: three hosts, some documents, and one incident.

use ed25519_dalek::SigningKey;
use node_net::identity::PeerKey;
use protocol::{
    agent::{Agent, AgentConfig, Input, LocalPolicy, RaftStatus},
    document::{Selector, bundle::Source},
    formats::report::SignedReport,
    ledger::{Ledger, documents::DocumentStore, outcome::Outcome},
    record::{
        self, Entry, Founding, Position, ProbeResult, Record, Trigger, WitnessReport,
        attempt_report::{AttemptReport, EvidenceSummary},
        operator_command::{Action, Order},
        token::{TokenGrant, TokenId},
        trust_document::TrustDocument,
    },
    types::{
        format::Format,
        health_report::{CheckState, Report},
        id::{IncidentId, Labels, Name, PeerId, RaftId},
        operators::Trust,
        peer_info::{PeerInfo, Run},
        refusal::Refusal,
        report::{CheckDetails, ReportDetails},
        silence::Silence,
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// 2026-11-21T02:00:00Z.
const BEGIN: u64 = 1_795_226_400_000;
const DOCUMENTS: &str = "\
# What the web servers must do.
[[check]]
name    = \"web-alive\"
every   = \"1s\"
command = [\"/bin/true\"]
where   = { role = \"web\" }

# How they are brought back.
[[runbook]]
name     = \"restart-web\"
on       = { check = \"web-alive\" }
cooldown = \"10s\"

[[runbook.evidence]]
run = \"ps aux\"

[[runbook.step]]
name = \"restart\"
run  = \"systemctl restart web\"

[[runbook.step]]
name   = \"call a person\"
notify = \"ops\"

[[notifier]]
name = \"ops\"
kind = \"webhook\"
url  = \"http://127.0.0.1:9099/hook\"

[limits]
at_once = 2
";

pub fn name(text: &str) -> Name {
    Name::parse(text).unwrap()
}

/// The time `seconds` after the start of the test.
pub fn at(seconds: u64) -> Timestamp {
    Timestamp::from_millis(BEGIN + seconds * 1_000)
}

pub fn now(seconds: u64) -> Now {
    Now { wall: at(seconds), mono: Duration::from_secs(seconds) }
}

pub struct Sample {
    pub agent: Agent,
    index: u64,
    second: u64,
    operator: SigningKey,
}

fn key(place: u8) -> PeerKey {
    PeerKey::from_seed(&[place; 32])
}

/// Hosts are numbered from 1, in the order in which they joined.
fn peer(place: u8) -> PeerId {
    PeerId::from_random(u64::from(place))
}

fn info(place: u8, named: &str, role: &str, zone: &str) -> PeerInfo {
    let label = |key: &str, value: &str| (key.to_owned(), value.to_owned());
    PeerInfo {
        id: peer(place),
        name: name(named),
        labels: Labels::from([label("role", role), label("zone", zone)]),
        address: format!("10.0.0.{place}:4327").parse().unwrap(),
        public_key: key(place).public_key(),
        raft_id: RaftId(u64::from(place)),
        generation: 1,
        run: Run::default(),
        version: "0.1.0".to_owned(),
        cell: 0,
    }
}

fn of_this_release(place: u8, mut peer: PeerInfo) -> PeerInfo {
    peer.run.format = Format::NEWEST;
    peer.run.signature = key(place).sign(&peer.signed_start()).to_vec();
    peer
}

impl Sample {
    /// Three hosts without a problem. This agent has not heard from web-2 yet.
    pub fn quiet() -> Self {
        Self::founded(DOCUMENTS, |_, peer| peer)
    }

    /// The same hosts, with the newest format.
    pub fn with_documents(documents: &str) -> Self {
        Self::founded(documents, of_this_release)
    }

    fn founded(documents: &str, started: fn(u8, PeerInfo) -> PeerInfo) -> Self {
        let operator = SigningKey::from_bytes(&[9; 32]);
        let trust = Trust::of_admin(&operator);
        let first = started(1, info(1, "db-1", "db", "a"));
        let agent = Agent::new(AgentConfig {
            card: first.clone(),
            trust,
            policy: LocalPolicy::default(),
            ledger: Ledger::default(),
            started: BTreeSet::new(),
        });
        let mut sample = Self { agent, index: 0, second: 0, operator };
        let mesh = name("prod");
        let trust = TrustDocument::first(mesh, [7; 16], &sample.operator, &first);
        let founding = Founding { trust, peer: first.clone() };
        sample.commit(1, Record::Founded(founding));
        sample.commit(1, Record::PeerStarted { peer: first });
        sample.order(Action::CreateToken(TokenGrant {
            id: TokenId(1),
            verifying_key: [1; 32],
            expires: at(3_600),
            uses: 5,
            name: None,
            votes_under: None,
        }));
        for (place, named, zone) in [(2, "web-1", "a"), (3, "web-2", "b")] {
            let joined = started(place, info(place, named, "web", zone));
            sample.commit(
                1,
                Record::PeerJoined { token: TokenId(1), peer: joined.clone(), vote: None },
            );
            sample.commit(place, Record::PeerStarted { peer: joined });
        }
        let source = Source { file: "web.toml".to_owned(), text: documents.to_owned() };
        let bundle = DocumentStore::default().next_bundle(sample.mesh_id(), vec![source]);
        let bundle = bundle.sign(&sample.operator);
        sample.commit(1, Record::DocumentsApplied { bundle });
        sample.stand(Some(1));
        sample.input(Input::Liveness { peer: peer(2), alive: true });
        sample
    }

    /// web-1's check fails, and its incident is open.
    pub fn with_failing_check() -> Self {
        let mut sample = Self::quiet();
        sample.report(2, Verdict::Fail, 20);
        let trigger = Trigger::Check {
            check: name("web-alive"),
            verdict: Verdict::Fail,
            since: at(20),
            summary: "no file\n".to_owned(),
        };
        sample.commit(1, Record::Opened { peer: peer(2), trigger });
        sample
    }

    /// web-2 is unreachable, according to db-1 and web-1.
    pub fn with_silence() -> Self {
        let mut sample = Self::quiet();
        let seen = |witness: u8| WitnessReport {
            witness: peer(witness),
            seen: ProbeResult::NoAnswer,
            at: at(21),
        };
        let trigger = Trigger::Silent {
            kind: Silence::Unreachable,
            since: at(20),
            witnesses: vec![seen(1), seen(2)],
        };
        sample.commit(1, Record::Opened { peer: peer(3), trigger });
        sample
    }

    /// Starts all hosts with this release.
    #[cfg(test)]
    pub(crate) fn upgraded(mut self) -> Self {
        let members = self.agent.ledger().roster().members();
        for (place, mut peer) in
            (1..).zip(Vec::from_iter(members.map(|(_, one)| one.info().clone())))
        {
            peer.generation = 2;
            self.commit(place, Record::PeerStarted { peer: of_this_release(place, peer) });
        }
        self
    }

    /// The latest incident.
    pub fn incident(&self) -> IncidentId {
        *self.agent.ledger().incidents().keys().next_back().unwrap()
    }

    pub fn now(&self) -> Now {
        now(self.second)
    }

    pub fn take_evidence(&mut self) {
        let evidence = EvidenceSummary {
            hash: [4; 32],
            bytes: 1_234,
            taken_by: peer(2),
            items_failed: 0,
            keepers: vec![peer(1)],
        };
        let incident = self.incident();
        self.commit(2, Record::EvidenceTaken { incident, evidence });
    }

    pub fn assign(&mut self) {
        let start_by = at(self.second + 10);
        let record = Record::Assigned {
            incident: self.incident(),
            attempt: 1,
            step: 0,
            part: protocol::types::outcome::Part::Act,
            worker: peer(2),
            start_by,
            until: start_by.plus(Duration::from_secs(70)),
            claim: None,
        };
        self.commit(1, record);
    }

    pub fn finish(
        &mut self,
        outcome: protocol::types::outcome::Outcome,
        exit_code: i32,
        output: &str,
    ) {
        let report = AttemptReport {
            outcome,
            exit_code: Some(exit_code),
            started_at: Some(at(self.second)),
            finished_at: at(self.second + 1),
            output: output.to_owned(),
        };
        let record = Record::Reported { incident: self.incident(), attempt: 1, report };
        self.commit(2, record);
    }

    pub fn resolve(&mut self) {
        let trigger = "check \"web-alive\" passes again after step \"restart\"".to_owned();
        let incident = self.incident();
        self.commit(1, Record::Resolved { incident, reason: trigger });
    }

    pub fn hold(&mut self, refusal: Refusal) {
        let incident = self.incident();
        self.commit(1, Record::Held { incident, refusal, edit: None });
    }

    pub fn freeze(&mut self, reason: &str) {
        self.order(Action::Freeze { reason: reason.to_owned() });
    }

    /// Starts maintenance for the hosts with this role.
    pub fn maintain(&mut self, named: &str, role: &str) {
        self.order(Action::StartMaintenance {
            name: name(named),
            peers: Vec::new(),
            selector: Selector::of([("role".to_owned(), role.to_owned())]),
            until: at(3_000),
            reason: "new kernel".to_owned(),
        });
    }

    /// Adds a host whose agent has never started.
    pub fn join(&mut self, place: u8, named: &str) {
        let joined = info(place, named, "web", "b");
        self.commit(1, Record::PeerJoined { token: TokenId(1), peer: joined, vote: None });
    }

    /// The leader sees that both other hosts are silent.
    pub fn storm(&mut self) {
        let trigger = Trigger::Storm {
            silent: vec![peer(2), peer(3)],
            zone: None,
            cause: record::StormCause::Leader,
            since: at(5),
        };
        self.commit(1, Record::Opened { peer: peer(1), trigger });
    }

    pub fn stop(&mut self, named: &str) {
        let (peer, _) = self.agent.ledger().roster().by_name(named).unwrap();
        let place = u8::try_from(peer.bits()).unwrap();
        self.commit(place, Record::PeerStopped { peer });
    }

    pub fn remove(&mut self, named: &str) {
        let (peer, _) = self.agent.ledger().roster().by_name(named).unwrap();
        self.order(Action::RemovePeer { peer });
    }

    pub fn hear(&mut self, place: u8, alive: bool) {
        self.input(Input::Liveness { peer: peer(place), alive });
    }

    /// Starts this agent again, as if it had lost its Raft store.
    pub fn restart_with_new_store(&mut self) {
        self.restart_with(self.agent.ledger().clone());
    }

    pub(crate) fn restart_with(&mut self, ledger: Ledger) {
        self.agent = Agent::new(AgentConfig {
            card: PeerInfo { raft_id: RaftId(99), generation: 2, ..self.agent.info().clone() },
            trust: Trust::of_admin(&self.operator),
            policy: LocalPolicy::default(),
            ledger,
            started: BTreeSet::new(),
        });
    }

    /// Sets the leader. The voters are db-1 and web-1.
    pub fn stand(&mut self, leader: Option<u8>) {
        self.vote(&[1, 2], leader);
    }

    pub fn vote(&mut self, voters: &[u8], leader: Option<u8>) {
        let voters = voters.iter().map(|place| (peer(*place), RaftId(u64::from(*place))));
        self.input(Input::Standing(RaftStatus {
            term: 1,
            leader: leader.map(peer),
            leads: leader == Some(1),
            voters: voters.collect(),
            learners: BTreeMap::new(),
        }));
    }

    pub fn report(&mut self, place: u8, verdict: Verdict, since: u64) {
        self.report_details(place, verdict, since, CheckDetails::default());
    }

    pub fn report_details(
        &mut self,
        place: u8,
        verdict: Verdict,
        since: u64,
        details: CheckDetails,
    ) {
        self.report_all(place, since, [(name("web-alive"), (verdict, details))].into());
    }

    pub fn report_all(
        &mut self,
        place: u8,
        since: u64,
        all: BTreeMap<Name, (Verdict, CheckDetails)>,
    ) {
        let state = |verdict| CheckState {
            verdict,
            since: at(since),
            summary: "no file".to_owned(),
            verified: None,
            flapping: false,
            muted_by: None,
            unstable_since: None,
        };
        let report = Report {
            peer: peer(place),
            generation: 1,
            sequence: self.index + self.second,
            checks: all.iter().map(|(name, it)| (name.clone(), state(it.0))).collect(),
            facts: BTreeMap::from([("kernel".to_owned(), "6.12".to_owned())]),
            details: ReportDetails {
                checks: all.into_iter().map(|(name, it)| (name, it.1)).collect(),
                ..Default::default()
            },
        };
        self.input(Input::ReportReceived(SignedReport::new(report, Format::NEWEST, |bytes| {
            key(place).sign(bytes)
        })));
    }

    pub fn mesh_id(&self) -> [u8; 32] {
        self.agent.ledger().mesh().unwrap().id
    }

    fn order(&mut self, action: Action) {
        let order = Order { mesh: self.mesh_id(), nonce: self.index, expires: at(3_600), action };
        let order = order.sign(&self.operator);
        self.commit(1, Record::Ordered { order });
    }

    fn commit(&mut self, by: u8, record: Record) {
        let outcome = self.try_commit(by, record);
        assert!(outcome.is_ok(), "{outcome:?}");
    }

    /// Commits a record and returns the ledger's answer.
    pub fn try_commit(&mut self, by: u8, record: Record) -> Outcome {
        self.index += 1;
        let entry = Entry { at: self.now().wall, by: peer(by), term: 1, record };
        let mut rehearsal = self.agent.ledger().clone();
        let position = Position { index: self.index, term: 1 };
        let outcome = rehearsal.apply(position, &entry);
        self.input(Input::Committed { position, entry: Some(entry) });
        outcome
    }

    fn input(&mut self, input: Input) {
        let now = self.now();
        drop(self.agent.handle(now, input));
        self.second += 2;
    }
}
