//! Shared setup of the tests: a small mesh and the records that it writes to its log.

pub(crate) mod calls;
pub(crate) mod driver;
pub(crate) mod jobs;

use ed25519_dalek::{Signer, SigningKey};
use protocol::{
    document::bundle::{Bundle, SignedBundle, Source},
    formats::report::SignedReport,
    ledger::{
        Ledger,
        incident::Incident,
        outcome::{Effect, Outcome},
    },
    record::{
        Entry, Founding, Position, ProbeResult, Record, Trigger, WitnessReport,
        attempt_report::{AttemptReport, EvidenceSummary},
        budget::{BudgetRequest, Journal},
        operator_command::{Action, Order, SignedOrder},
        token::{TokenGrant, TokenId},
        trust_document::{SignedTrust, TrustDocument},
    },
    types::{
        format::Format,
        health_report::Report,
        id::{IncidentId, Name, PeerId, RaftId},
        operators::Trust,
        peer_info::{PeerInfo, Run},
        refusal::Refusal,
        silence::Silence,
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::{collections::BTreeMap, sync::LazyLock, time::Duration};

/// The ID of the mesh.
pub(crate) static MESH: LazyLock<[u8; 32]> = LazyLock::new(|| founding().trust.document.mesh_id());

/// A check of every web host, a runbook with repair steps and a notification, and a runbook for
/// silent hosts.
pub(crate) const DOCUMENTS: &str = r#"
[[check]]
name = "web"
every = "1s"
timeout = "1s"
fail_after = 1
command = "test -e /run/web"
where = { role = "web" }

[[runbook]]
name = "restart-web"
on = { check = "web" }
cooldown = "60s"

[[runbook.evidence]]
run = "ps aux"
timeout = "5s"

[[runbook.step]]
name = "restart"
run = "restart"
timeout = "10s"
settle = "2s"

[[runbook.step]]
name = "reinstall"
run = "reinstall"
timeout = "10s"
settle = "2s"

[[runbook.step]]
name = "call a person"
notify = "ops"

[[runbook]]
name = "rescue"
on = { host = "silent" }
cooldown = "60s"

[[runbook.step]]
name = "power"
by = "neighbor"
run = ["power", "$HEARTEN_HOST"]
timeout = "10s"
settle = "2s"

[[runbook.step]]
name = "tell"
notify = "ops"

[[notifier]]
name = "ops"
kind = "webhook"
url = "http://127.0.0.1:9099/hook"
"#;

/// The check of the tests. It runs every second, and one failing run is enough.
pub(crate) const WEB: &str = r#"
[[check]]
name = "web"
every = "1s"
timeout = "1s"
fail_after = 1
command = "test -e /run/web"
where = { role = "web" }
"#;

/// The last step of a runbook, and its notifier.
pub(crate) const CALL: &str = r#"
[[runbook.step]]
name = "call a person"
notify = "ops"

[[notifier]]
name = "ops"
kind = "webhook"
url = "http://127.0.0.1:9099/hook"
"#;

pub(crate) fn without_evidence() -> String {
    DOCUMENTS.replace("[[runbook.evidence]]\nrun = \"ps aux\"\ntimeout = \"5s\"\n", "")
}

pub(crate) fn id(n: u64) -> PeerId {
    PeerId::from_random(n)
}

pub(crate) fn name(text: &str) -> Name {
    Name::parse(text).expect("a name")
}

pub(crate) fn at(millis: u64) -> Timestamp {
    Timestamp::from_millis(millis)
}

pub(crate) fn seconds(n: u64) -> Duration {
    Duration::from_secs(n)
}

pub(crate) fn key(seed: u8) -> SigningKey {
    SigningKey::from_bytes(&[seed; 32])
}

pub(crate) fn operator() -> SigningKey {
    key(200)
}

pub(crate) fn stranger() -> SigningKey {
    key(201)
}

pub(crate) fn trust() -> Trust {
    Trust::of_admin(&operator())
}

pub(crate) fn peer_key(n: u64) -> SigningKey {
    let [low, high, ..] = n.to_le_bytes();
    let mut seed = [low; 32];
    seed[0] ^= high;
    SigningKey::from_bytes(&seed)
}

/// Peer `n` is named `web-n`. The peers alternate between three zones.
pub(crate) fn info(n: u64) -> PeerInfo {
    let zone = ["a", "b", "c"][usize::try_from(n % 3).expect("small")];
    PeerInfo {
        id: id(n),
        name: name(&format!("web-{n}")),
        labels: BTreeMap::from([
            ("role".to_owned(), "web".to_owned()),
            ("zone".to_owned(), zone.to_owned()),
        ]),
        address: std::net::SocketAddr::from((
            [10, 0, n.to_le_bytes()[1], n.to_le_bytes()[0]],
            7946,
        )),
        public_key: peer_key(n).verifying_key().to_bytes(),
        raft_id: RaftId(n),
        generation: 1,
        run: Run::default(),
        version: "0.1.0".to_owned(),
        cell: 0,
    }
}

/// Like [`info`], with a signed start of this release.
pub(crate) fn newest_info(n: u64) -> PeerInfo {
    info_in(n, Format::NEWEST)
}

/// Like [`info`], with a signed start of a release that has this format.
pub(crate) fn info_in(n: u64, format: Format) -> PeerInfo {
    signed_in(info(n), format)
}

pub(crate) fn signed_in(mut info: PeerInfo, format: Format) -> PeerInfo {
    info.run.format = format;
    info.run.signature = peer_key(info.id.bits()).sign(&info.signed_start()).to_vec();
    info
}

/// Hosts 1 to 9 may vote.
pub(crate) fn founding() -> Founding {
    let voters: Vec<u64> = (1..=9).collect();
    Founding { trust: trust_of(1, &voters), peer: info(1) }
}

/// This version of the trust document, in which these hosts may vote.
pub(crate) fn trust_of(version: u64, voters: &[u64]) -> SignedTrust {
    let mut trust = TrustDocument::first(name("test"), [9; 16], &operator(), &info(1)).document;
    trust.trust.version = version;
    if version > 1 {
        trust.continues = *MESH;
    }
    trust.voters = voters.iter().map(|n| (id(*n), info(*n).public_key)).collect();
    trust.sign(&operator())
}

pub(crate) fn token(id: u64, uses: u32) -> TokenGrant {
    TokenGrant {
        id: TokenId(id),
        verifying_key: [4; 32],
        expires: at(10_000_000),
        uses,
        name: None,
        votes_under: None,
    }
}

pub(crate) fn bundle(revision: u64, text: &str) -> Bundle {
    let source = Source { file: "test.toml".to_owned(), text: text.to_owned() };
    Bundle::new(*MESH, revision, vec![source])
}

pub(crate) fn signed(revision: u64, text: &str) -> SignedBundle {
    bundle(revision, text).sign(&operator())
}

/// The next revision of this ledger, signed.
pub(crate) fn next_revision(ledger: &Ledger, text: &str) -> SignedBundle {
    let sources = bundle(0, text).sources;
    ledger.documents().next_bundle(*MESH, sources).sign(&operator())
}

pub(crate) fn ordered(nonce: u64, expires: Timestamp, action: Action) -> SignedOrder {
    Order { mesh: *MESH, nonce, expires, action }.sign(&operator())
}

pub(crate) fn failing(since: u64) -> Trigger {
    Trigger::Check {
        check: name("web"),
        verdict: Verdict::Fail,
        since: at(since),
        summary: "no such file".to_owned(),
    }
}

/// A silence since `since` with these witness reports.
pub(crate) fn silent(since: u64, witnesses: &[(u64, ProbeResult)]) -> Trigger {
    let witnesses = witnesses
        .iter()
        .map(|(witness, seen)| WitnessReport { witness: id(*witness), seen: *seen, at: at(since) })
        .collect();
    Trigger::Silent { kind: Silence::Unreachable, since: at(since), witnesses }
}

pub(crate) fn evidence_by(n: u64) -> EvidenceSummary {
    EvidenceSummary {
        hash: [5; 32],
        bytes: 100,
        taken_by: id(n),
        items_failed: 0,
        keepers: vec![id(1)],
    }
}

pub(crate) fn ended(outcome: protocol::types::outcome::Outcome) -> AttemptReport {
    AttemptReport {
        outcome,
        exit_code: Some(0),
        started_at: Some(at(1)),
        finished_at: at(2),
        output: "done".to_owned(),
    }
}

pub(crate) fn budget_request(renews: Option<IncidentId>) -> Record {
    let request = BudgetRequest { check: name("web"), renews, agent: (1, 0), asked_at: seconds(1) };
    Record::BudgetRequested { request }
}

/// Returns a budget after this many steps have solved the problem.
pub(crate) fn journal(budget: IncidentId, steps: usize) -> Record {
    let journal = Journal {
        verdict: Verdict::Fail,
        since: at(1),
        summary: "no such file".to_owned(),
        evidence: None,
        reports: vec![ended(protocol::types::outcome::Outcome::Succeeded); steps],
        is_solved: true,
    };
    Record::BudgetReturned { budget, journal: Some(Box::new(journal)) }
}

pub(crate) fn sign_report(n: u64, report: Report) -> SignedReport {
    sign_report_in(n, report, Format::NEWEST)
}

pub(crate) fn sign_report_in(n: u64, report: Report, format: Format) -> SignedReport {
    SignedReport::new(report, format, |bytes| peer_key(n).sign(bytes).to_bytes())
}

/// A ledger that applies the records of a test.
#[derive(Debug, Clone)]
pub(crate) struct Mesh {
    pub(crate) ledger: Ledger,
    /// The time of the next record, in milliseconds.
    pub(crate) now: u64,
    pub(crate) term: u64,
    pub(crate) index: u64,
}

impl Mesh {
    pub(crate) fn unfounded() -> Self {
        Self { ledger: Ledger::default(), now: 1_000, term: 1, index: 0 }
    }

    /// Peers 1 to `size`, all running, without documents.
    pub(crate) fn of(size: u64) -> Self {
        let mut mesh = Self::unfounded();
        mesh.done(1, Record::Founded(founding()));
        if size > 1 {
            mesh.order(Action::CreateToken(token(1, u32::MAX))).expect("a token");
        }
        for n in 2..=size {
            mesh.done(1, Record::PeerJoined { token: TokenId(1), peer: info(n), vote: None });
        }
        for n in 1..=size {
            mesh.done(n, Record::PeerStarted { peer: info(n) });
        }
        mesh
    }

    /// Like [`Mesh::of`], in the newest format and with these documents.
    pub(crate) fn newest(size: u64, documents: &str) -> Self {
        let mut mesh = Self::of(size);
        mesh.upgrade();
        mesh.documents(documents).expect("valid documents");
        mesh
    }

    /// Starts all hosts with this release.
    pub(crate) fn upgrade(&mut self) {
        self.upgrade_to(Format::NEWEST);
    }

    pub(crate) fn upgrade_to(&mut self, format: Format) {
        let hosts: Vec<PeerId> = self.ledger.roster().members().map(|(peer, _)| peer).collect();
        for n in hosts.into_iter().map(PeerId::bits) {
            self.done(n, Record::PeerStarted { peer: info_in(n, format) });
        }
        assert_eq!(self.ledger.format(), format);
    }

    /// Like [`Mesh::of`], with [`DOCUMENTS`] but without evidence to collect.
    pub(crate) fn ready(size: u64) -> Self {
        let mut mesh = Self::of(size);
        mesh.documents(&without_evidence()).expect("valid documents");
        mesh
    }

    pub(crate) fn entry(&self, by: u64, record: Record) -> Entry {
        Entry { at: at(self.now), by: id(by), term: self.term, record }
    }

    pub(crate) fn apply(&mut self, by: u64, record: Record) -> Outcome {
        let entry = self.entry(by, record);
        self.index += 1;
        self.ledger.apply(Position { index: self.index, term: self.term }, &entry)
    }

    pub(crate) fn done(&mut self, by: u64, record: Record) -> Effect {
        self.apply(by, record).expect("it is taken")
    }

    /// Applies a record that must be refused. Panics if it changes more than the ledger's position
    /// and time.
    pub(crate) fn refused(&mut self, by: u64, record: Record) -> Refusal {
        let mut before = self.ledger.clone();
        let refusal = self.apply(by, record).expect_err("it is refused");
        let nothing = Entry {
            at: at(self.now),
            by: id(by),
            term: self.term,
            record: if before.mesh().is_some() {
                Record::Founded(founding())
            } else {
                Record::PeerLeft { peer: id(1) }
            },
        };
        let position = Position { index: self.index, term: self.term };
        before.apply(position, &nothing).expect_err("it changes nothing");
        assert_eq!(before, self.ledger, "a refused record changes nothing: {refusal}");
        refusal
    }

    pub(crate) fn documents(&mut self, text: &str) -> Outcome {
        let bundle = next_revision(&self.ledger, text);
        self.apply(1, Record::DocumentsApplied { bundle })
    }

    pub(crate) fn order(&mut self, action: Action) -> Outcome {
        let order = ordered(self.index + 1_000, at(self.now + 60_000), action);
        self.apply(1, Record::Ordered { order })
    }

    pub(crate) fn order_refused(&mut self, action: Action) -> Refusal {
        let order = ordered(self.index + 1_000, at(self.now + 60_000), action);
        self.refused(1, Record::Ordered { order })
    }

    /// Opens an incident about the check of a peer, as peer 1.
    pub(crate) fn open(&mut self, peer: u64) -> IncidentId {
        let trigger = failing(self.now);
        self.opened(peer, trigger)
    }

    pub(crate) fn opened(&mut self, peer: u64, trigger: Trigger) -> IncidentId {
        match self.done(1, Record::Opened { peer: id(peer), trigger }) {
            Effect::Opened(id) => id,
            other @ (Effect::Done | Effect::Revision(_) | Effect::PassedOver(_)) => {
                panic!("not opened but {other:?}")
            }
        }
    }

    pub(crate) fn incident(&self, id: IncidentId) -> &Incident {
        &self.ledger.incidents()[&id]
    }

    /// Returns the record that assigns the next step to a worker, as a correct leader writes it.
    pub(crate) fn next(&self, incident: IncidentId, worker: u64) -> Record {
        let known = self.incident(incident);
        let timeout = known.next_step().map_or(Duration::ZERO, |step| step.timeout);
        Record::Assigned {
            incident,
            attempt: u32::try_from(known.attempts.len()).expect("few") + 1,
            step: known.next_step_index,
            part: known.next_part,
            worker: id(worker),
            start_by: at(self.now + 10_000),
            until: at(self.now + 30_000).plus(timeout),
            claim: None,
        }
    }

    pub(crate) fn assign(&mut self, incident: IncidentId, worker: u64) {
        let record = self.next(incident, worker);
        self.done(1, record);
    }

    pub(crate) fn assign_refused(&mut self, incident: IncidentId, worker: u64) -> Refusal {
        let record = self.next(incident, worker);
        self.refused(1, record)
    }

    pub(crate) fn report(
        &mut self,
        incident: IncidentId,
        worker: u64,
        outcome: protocol::types::outcome::Outcome,
    ) {
        let attempt = u32::try_from(self.incident(incident).attempts.len()).expect("few");
        let report = ended(outcome);
        self.done(worker, Record::Reported { incident, attempt, report });
    }

    /// Assigns the next step and reports its outcome.
    pub(crate) fn climb(
        &mut self,
        incident: IncidentId,
        worker: u64,
        outcome: protocol::types::outcome::Outcome,
    ) {
        self.assign(incident, worker);
        self.report(incident, worker, outcome);
    }

    pub(crate) fn resolve(&mut self, incident: IncidentId) {
        self.done(1, Record::Resolved { incident, reason: "it passes".to_owned() });
    }

    pub(crate) fn wait(&mut self, seconds: u64) {
        self.now += seconds * 1_000;
    }
}
