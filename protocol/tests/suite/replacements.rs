//! A step installs its host anew, and the new machine takes its place.

use crate::common::{
    CALL, Mesh, WEB,
    driver::{Driver, Effect},
    id, name, newest_info, next_revision, peer_key,
};
use ed25519_dalek::Signer;
use protocol::{
    agent::{Input, Output},
    record::{Record, token::TokenId},
    types::{
        id::IncidentId,
        incident_state::IncidentState::{HandedOver, Resolved},
        outcome::Outcome,
        peer_info::PeerInfo,
        refusal::Refusal,
    },
};

const TOKEN: TokenId = TokenId(77);
const NEW: u64 = 20;

pub(crate) fn documents() -> String {
    let step = |name, keys| {
        format!("[[runbook.step]]\nname = '{name}'\nby = 'leader'\nrun = 'true'\n{keys}\n")
    };
    let steps = [
        step("drain", ""),
        step("wipe", "replaces_host = true\ntimeout = '1h'"),
        step("undrain", ""),
    ];
    format!(
        "{WEB}[[runbook]]\nname = 'disk'\non = {{ check = 'web' }}\nsequence = true\n{}{CALL}",
        steps.concat()
    )
}

fn machine(n: u64, host: &str) -> PeerInfo {
    let mut info = PeerInfo { name: name(host), ..newest_info(n) };
    info.run.signature = peer_key(n).sign(&info.signed_start()).to_vec();
    info
}

fn joined(n: u64, host: &str) -> Record {
    Record::PeerReplaced { token: TOKEN, peer: machine(n, host) }
}

fn offer(incident: IncidentId, attempt: u32) -> Record {
    Record::ReplacementOffered { incident, attempt, token: TOKEN, verifying_key: [3; 32] }
}

/// Five hosts. The disk of this one has failed.
fn failed(host: u64, size: u64) -> Driver {
    let mut mesh = Driver::with(size, &documents());
    mesh.effects = ["drain", "undrain"].map(|step| (step.to_owned(), Effect::InVain)).into();
    mesh.pass(60_000);
    mesh.fails(host);
    mesh
}

/// Wipes web-3 for five minutes.
fn wiped(outcome: Outcome) -> (Driver, IncidentId) {
    let mut mesh = failed(3, 5);
    mesh.until("the host is wiped", |mesh| mesh.steps() == ["drain", "wipe"]);
    let incident = mesh.incident().id;
    mesh.write(offer(incident, 2)).expect("the leader is the worker");
    mesh.kill(3);
    mesh.pass(300_000);
    mesh.tell(1, Input::Finished { incident, attempt: 2, report: crate::common::ended(outcome) });
    (mesh, incident)
}

#[test]
fn sequence_goes_on_when_the_new_machine_runs() {
    let (mut mesh, incident) = wiped(Outcome::Succeeded);
    mesh.pass(120_000);
    assert!(mesh.ledger.incident_store().silence_of(id(3)).is_none());
    mesh.write(joined(NEW, "web-3")).unwrap();
    mesh.pass(60_000);
    assert_eq!(mesh.steps(), ["drain", "wipe"], "its agent has not started");
    mesh.reboot(NEW, machine(NEW, "web-3"));
    mesh.until("it is resolved", |mesh| mesh.ledger.incidents()[&incident].state == Resolved);
    assert_eq!(mesh.steps(), ["drain", "wipe", "undrain"]);
    assert!(mesh.ledger.roster().member(id(3)).is_none() && !mesh.ledger.may_vote(id(NEW)));
    assert!(mesh.messages().iter().any(|text| text.contains("hearten host promote web-3")));
}

#[test]
#[ignore = "slow"]
fn host_that_does_not_return_is_not_undrained() {
    for outcome in [Outcome::Succeeded, Outcome::Failed] {
        let (mut mesh, incident) = wiped(outcome);
        mesh.pass(1_000_000);
        assert_eq!(mesh.ledger.incidents()[&incident].state, HandedOver);
        assert_eq!(mesh.steps(), ["drain", "wipe"]);
        let is_listed = |text: &&str| text.contains("in effect") && text.contains("\"drain\"");
        assert!(mesh.messages().iter().any(is_listed), "{:?}", mesh.messages());
        assert_eq!(mesh.write(joined(NEW, "web-3")).unwrap_err().word(), "token-expired");
        // A check that passes, or a host that is gone, reverts nothing.
        mesh.write(Record::Ordered {
            order: crate::common::ordered(
                9,
                crate::common::at(mesh.now + 9_000),
                protocol::record::operator_command::Action::RemovePeer { peer: id(3) },
            ),
        })
        .unwrap();
        mesh.pass(60_000);
        assert_eq!(mesh.ledger.incidents()[&incident].state, HandedOver);
    }
}

#[test]
fn token_comes_from_the_worker_and_works_once_for_one_name() {
    let mut mesh = Mesh::newest(3, &documents());
    let incident = mesh.open(3);
    mesh.assign(incident, 1);
    mesh.refused(1, offer(incident, 1));
    mesh.report(incident, 1, Outcome::Succeeded);
    mesh.assign(incident, 1);
    mesh.refused(2, offer(incident, 2));
    assert_eq!(mesh.refused(1, joined(NEW, "web-3")), Refusal::TokenUnknown);
    mesh.done(1, offer(incident, 2));
    assert_eq!(
        mesh.refused(1, joined(NEW, "web-2")),
        Refusal::TokenBound { bound_to: name("web-3") }
    );
    assert_eq!(mesh.refused(1, joined(3, "web-3")), Refusal::IdTaken { id: id(3) });
    mesh.done(1, joined(NEW, "web-3"));
    assert_eq!(mesh.refused(1, joined(NEW + 1, "web-3")), Refusal::TokenUsed);
    assert_eq!(mesh.refused(1, offer(incident, 2)), Refusal::TokenUsed);
    mesh.refused(3, Record::PeerStarted { peer: newest_info(3) });
}

#[test]
fn leader_makes_way_before_it_is_replaced_unless_the_quorum_needs_it() {
    let mut mesh = failed(1, 5);
    mesh.until("it steps down", |mesh| mesh.leader.is_none());
    mesh.elect(2);
    mesh.until("the host is wiped", |mesh| mesh.steps().len() == 2);
    assert_eq!(mesh.executed()[1], (2, "wipe".to_owned()));

    let mut mesh = failed(1, 2);
    mesh.until("a message", |mesh| !mesh.messages().is_empty());
    assert!(mesh.messages()[0].contains("hearten host promote"), "{:?}", mesh.messages());
    assert_eq!(mesh.count(|output| matches!(output, Output::StepDown { .. })), 0);
    assert_eq!(mesh.steps(), ["drain"]);
}

#[test]
fn step_options_need_the_newest_format_and_valid_values() {
    let replacing = documents();
    let with = |keys| replacing.replace("replaces_host = true", keys);
    for (mut mesh, text, why) in [
        (Mesh::of(3), replacing.clone(), "\"replaces_host\" does not exist in format 4"),
        (Mesh::of(3), with("umask = '077'"), "\"umask\" does not exist in format 4"),
        (Mesh::newest(3, WEB), replacing.replace("leader", "affected"), "cannot run on the host"),
        (Mesh::newest(3, WEB), with("umask = '088'"), "three octal digits"),
        (Mesh::newest(3, WEB), with("umask = 22"), "umask"),
    ] {
        let bundle = next_revision(&mesh.ledger, &text);
        let refusal = mesh.refused(1, Record::DocumentsApplied { bundle }).to_string();
        assert!(refusal.contains(why), "{refusal}");
    }
}
