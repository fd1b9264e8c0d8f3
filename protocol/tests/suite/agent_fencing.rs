//! Fencing: which neighbors act for an unreachable host, in which order, and when one success is
//! enough. A takeover step runs only if the power is known to be off.

use crate::common::{
    Mesh,
    driver::{Driver, Effect},
    id, info, name, silent, token,
};
use protocol::{
    agent::{Input, Output, Work},
    codec,
    document::Argument,
    explain,
    ledger::{
        incident::{Fact, Incident, Subject},
        repair_rules::NEEDED_FOR,
    },
    record::{
        ProbeResult, Record,
        operator_command::Action,
        token::{TokenGrant, TokenId},
    },
    types::{
        incident_state::IncidentState, outcome::Outcome, peer_info::PeerInfo, refusal::Refusal,
    },
};

/// A runbook for unreachable hosts: a fencing step with these extra lines, a step that needs it,
/// and a notification.
fn documents(fence: &str) -> String {
    format!(
        r#"
[[runbook]]
name = "take-over"
on = {{ host = "unreachable" }}
cooldown = "0s"

[[runbook.step]]
name = "power off"
fence = {{ agent = "fence_ipmilan", action = "off", params = {{ ip = "label:bmc" }} }}
timeout = "10s"
{fence}

[[runbook.step]]
name = "take the address"
run = "take"
by = "neighbor"
timeout = "10s"
needs = "power off"

[[runbook.step]]
name = "call a person"
notify = "ops"

[[notifier]]
name = "ops"
kind = "webhook"
url = "http://127.0.0.1:9099/hook"
"#
    )
}

/// What an operator says about the hosts 1 to `size`: each has its own BMC.
fn facts(size: u64) -> String {
    let host = |n| {
        format!(
            "[[host]]\nname = \"web-{n}\"\naddress = \"10.0.0.{n}\"\nlabels = {{ bmc = \"10.0.1.{n}\" }}\n"
        )
    };
    (1..=size).map(host).collect()
}

/// Five hosts, each with its own BMC. Only the hosts in `bmc` can reach the BMCs of the others.
fn mesh(text: &str, bmc: &[u64]) -> Driver {
    let mut driver = Driver::with(5, &(facts(5) + text));
    for n in 1..=5 {
        let mut info = info(n);
        if bmc.contains(&n) {
            info.labels.insert("reaches".to_owned(), "bmc".to_owned());
        }
        driver.reboot(n, info);
    }
    driver.effects.insert("power off".to_owned(), Effect::InVain);
    driver.effects.insert("take the address".to_owned(), Effect::InVain);
    driver.pass(2_000);
    driver
}

fn silence(driver: &Driver, n: u64) -> Option<&Incident> {
    driver.ledger.incident_store().latest_about(id(n), Subject::Silence)
}

fn incident(driver: &Driver) -> &Incident {
    silence(driver, 5).expect("it is opened")
}

fn steps(driver: &Driver) -> Vec<String> {
    driver.executed().into_iter().map(|(_, step)| step).collect()
}

fn is_called(driver: &Driver) -> bool {
    silence(driver, 5).is_some_and(|incident| !incident.notices.is_empty())
}

fn skipped(driver: &Driver) -> Vec<(u32, &Refusal)> {
    let mut all = Vec::new();
    for line in &incident(driver).timeline {
        if let Fact::Skipped(place, refusal) = &line.fact {
            all.push((*place, refusal));
        }
    }
    all
}

/// Returns the full text of `explain` for the incident.
fn answer(driver: &Driver) -> String {
    let at = crate::common::at(driver.now);
    let narrative = explain::narrative(&driver.ledger, incident(driver), driver.leader.map(id), at);
    narrative.into_iter().map(|sentence| sentence.text).collect::<Vec<_>>().join("\n")
}

#[test]
fn dependent_step_runs_at_once_after_a_successful_power_off() {
    let mut driver = mesh(&documents(""), &[]);
    driver.kill(5);
    driver.until("taken over", |driver| steps(driver).len() == 2);
    assert_eq!(steps(&driver), ["power off", "take the address"]);
    let [off, taken] = &incident(&driver).attempts[..] else { panic!("two attempts") };
    let waited = taken.assigned_at.since(off.ended_at.expect("ended"));
    assert!(waited < crate::common::seconds(1), "{waited:?}");
    // The on-call person is notified that the host is off.
    driver.until("called", is_called);
}

#[test]
fn failed_power_off_skips_the_dependent_step_and_notifies_at_once() {
    let mut driver = mesh(&documents("settle = \"1m\""), &[]);
    driver.effects.insert("power off".to_owned(), Effect::Fails);
    driver.kill(5);
    driver.until("called", is_called);
    assert_eq!(steps(&driver), ["power off"], "nothing was taken over");
    let [(1, Refusal::Needs { step, needed, why })] = &skipped(&driver)[..] else {
        panic!("{:?}", skipped(&driver))
    };
    assert_eq!((step.as_str(), needed.as_str()), ("take the address", "power off"));
    assert!(why.contains("did not succeed"), "{why}");
    assert_eq!(skipped(&driver)[0].1.word(), "needs");
    let ended = incident(&driver).attempts[0].ended_at.expect("ended");
    let due = incident(&driver).notices[0].due_at;
    assert!(due.since(ended) < crate::common::seconds(1), "{:?}", due.since(ended));
    assert!(
        answer(&driver).contains("step \"take the address\" is skipped: step"),
        "{}",
        answer(&driver)
    );
    driver.pass(120_000);
    assert_eq!(steps(&driver), ["power off"]);
}

#[test]
fn log_rejects_a_step_whose_required_step_did_not_succeed() {
    let open = |mesh: &mut Mesh| {
        mesh.documents(&(facts(3) + &documents(""))).expect("valid");
        let seen = [(1, ProbeResult::NoAnswer), (2, ProbeResult::NoAnswer)];
        let trigger = silent(mesh.now, &seen);
        mesh.opened(3, trigger)
    };
    for outcome in [Outcome::Failed, Outcome::TimedOut] {
        let mut mesh = Mesh::of(3);
        let incident = open(&mut mesh);
        mesh.climb(incident, 2, outcome);
        let refusal = mesh.assign_refused(incident, 2);
        assert!(matches!(refusal, Refusal::Needs { .. }), "{refusal}");
    }
    // The success expires, because a person may have switched the host on again.
    let mut mesh = Mesh::of(3);
    let incident = open(&mut mesh);
    mesh.climb(incident, 2, Outcome::Succeeded);
    mesh.wait(NEEDED_FOR.as_secs() + 1);
    let refusal = mesh.assign_refused(incident, 2);
    assert!(refusal.to_string().contains("too long ago"), "{refusal}");
    // The assignment is accepted while the success is recent.
    let mut mesh = Mesh::of(3);
    let incident = open(&mut mesh);
    mesh.climb(incident, 2, Outcome::Succeeded);
    mesh.assign(incident, 1);
}

#[test]
fn host_without_a_signed_bmc_address_is_not_fenced_and_a_person_is_notified() {
    let mut driver = Driver::with(5, &documents(""));
    let mut info = info(5);
    info.labels.insert("bmc".to_owned(), "10.0.1.5".to_owned());
    driver.reboot(5, info);
    driver.pass(2_000);
    driver.kill(5);
    driver.until("called", is_called);
    assert!(steps(&driver).is_empty());
    let all = skipped(&driver);
    assert!(matches!(all[0], (0, Refusal::Parameter { name, .. }) if name == "ip"), "{all:?}");
    assert!(matches!(all[1], (1, Refusal::Needs { .. })), "{all:?}");
    assert!(
        answer(&driver).contains("add labels = { bmc = \"…\" } to the [[host]] document of web-5"),
        "{}",
        answer(&driver)
    );
}

#[test]
fn compromised_host_cannot_make_its_neighbors_act_on_another_host() {
    let ssh =
        "[[runbook.step]]\nname = \"log in\"\nssh = { user = \"root\", command = \"true\" }\n";
    let text = documents("").replace("cooldown = \"0s\"\n", &format!("cooldown = \"0s\"\n{ssh}"));
    let mut driver = mesh(&text, &[]);
    driver.effects.insert("log in".to_owned(), Effect::Fails);
    // Host 5 reports the controller and the address of host 2, and falls silent.
    let mut lie = info(5);
    lie.labels.insert("bmc".to_owned(), "10.0.1.2".to_owned());
    lie.address = info(2).address;
    driver.reboot(5, lie.clone());
    driver.pass(2_000);
    let reported = driver.ledger.roster().member(id(5)).expect("a member");
    assert_eq!(reported.info().address, lie.address, "the log contains the lie");
    assert_eq!(reported.labels["bmc"], "10.0.1.5", "what the operator says wins");
    driver.kill(5);
    driver.until("fenced", |driver| steps(driver).contains(&"power off".to_owned()));
    let mut orders = driver.outputs.iter().filter_map(|(_, _, output)| {
        if let Output::Execute(order) = output { Some(order) } else { None }
    });
    let login = orders.next().expect("a login");
    assert_eq!(login.variables["HEARTEN_HOST_ADDRESS"], "10.0.0.5");
    let Work::Fence { params, .. } = &orders.next().expect("a power switch").work else {
        panic!("not fenced")
    };
    assert_eq!(params["ip"], Argument::Text("10.0.1.5".to_owned()));
}

#[test]
fn worker_refuses_a_forged_host_document() {
    let mut driver = mesh(&documents(""), &[]);
    // A compromised voter sends a ledger in which host 5 has the controller of host 2. The signed text
    // is unchanged, because the voter has no operator key.
    let mut bytes = codec::encode(&driver.ledger);
    let places: Vec<usize> = (1..bytes.len() - 8)
        .filter(|at| bytes[*at..].starts_with(b"10.0.1.5") && bytes[*at - 1] != b'"')
        .collect();
    assert!(!places.is_empty());
    for at in places {
        bytes[at + 7] = b'2';
    }
    driver.ledger = codec::decode(&bytes).expect("a ledger");
    for n in 1..=5 {
        driver.restart(n);
    }
    driver.pass(2_000);
    driver.kill(5);
    driver.until("called", is_called);
    assert!(steps(&driver).is_empty(), "{}", driver.history());
    let reports = incident(&driver).attempts.iter().filter_map(|attempt| attempt.report.as_ref());
    let outputs: Vec<&str> = reports.map(|report| report.output.as_str()).collect();
    assert!(outputs[0].contains("not signed by an operator"), "{outputs:?}");
}

#[test]
fn no_host_can_take_a_described_name_without_a_token_for_it() {
    let mut mesh = Mesh::of(3);
    let spare = "[[host]]\nname = \"db-9\"\nlabels = { bmc = \"10.0.1.9\" }\n";
    mesh.documents(spare).expect("valid");
    let renamed = PeerInfo { name: name("db-9"), ..info(3) };
    let refusal = mesh.refused(3, Record::PeerStarted { peer: renamed });
    assert!(matches!(refusal, Refusal::NotAllowed { .. }), "{refusal}");
    let joins = |token| Record::PeerJoined {
        token: TokenId(token),
        peer: PeerInfo { name: name("db-9"), ..info(4) },
        vote: None,
    };
    assert_eq!(mesh.refused(1, joins(1)), Refusal::NameDescribed { name: name("db-9") });
    let grant = TokenGrant { name: Some(name("db-9")), ..token(2, 1) };
    mesh.order(Action::CreateToken(grant)).expect("a token");
    mesh.done(1, joins(2));
}

#[test]
fn only_neighbors_with_the_required_label_run_the_step() {
    let text = documents("where = { reaches = \"bmc\" }");
    for able in [1, 2, 3] {
        let mut driver = mesh(&text, &[able]);
        driver.kill(5);
        driver.until("fenced", |driver| !steps(driver).is_empty());
        assert_eq!(driver.executed()[0], (able, "power off".to_owned()));
    }
}

#[test]
fn step_without_matching_neighbors_is_skipped_after_a_short_wait() {
    let mut driver = mesh(&documents("where = { reaches = \"bmc\" }"), &[5]);
    driver.kill(5);
    driver.until("opened", |driver| silence(driver, 5).is_some());
    let opened = driver.now;
    driver.until("called", is_called);
    assert!(driver.now - opened < 8_000, "{}", driver.now - opened);
    assert!(steps(&driver).is_empty());
    let all = skipped(&driver);
    let (0, Refusal::NoWorker { why }) = all[0] else { panic!("{all:?}") };
    assert!(why.contains("reaches=bmc"), "{why}");
}

#[test]
fn log_rejects_neighbors_without_the_label_or_with_a_failed_attempt() {
    let mut mesh = Mesh::of(4);
    let text = facts(4) + &documents("where = { reaches = \"bmc\" }\ncount = 2");
    mesh.documents(&text).expect("valid");
    for n in 1..=4 {
        let mut info = info(n);
        if n != 3 {
            info.labels.insert("reaches".to_owned(), "bmc".to_owned());
        }
        mesh.done(n, Record::PeerStarted { peer: info });
    }
    let seen = [1, 2, 3].map(|witness| (witness, ProbeResult::NoAnswer));
    let trigger = silent(mesh.now, &seen);
    let incident = mesh.opened(4, trigger);
    assert!(matches!(mesh.assign_refused(incident, 3), Refusal::Misassigned { .. }));
    mesh.climb(incident, 2, Outcome::Failed);
    assert!(matches!(mesh.assign_refused(incident, 2), Refusal::Misassigned { .. }));
    mesh.assign(incident, 1);
}

#[test]
fn neighbors_try_a_step_one_at_a_time_and_only_once_each() {
    let mut driver = mesh(&documents("count = 3"), &[]);
    driver.effects.insert("power off".to_owned(), Effect::Fails);
    driver.kill(5);
    driver.until("called", is_called);
    let attempts = &incident(&driver).attempts;
    assert_eq!(attempts.len(), 3);
    let workers: std::collections::BTreeSet<_> = attempts.iter().map(|a| a.worker).collect();
    assert_eq!(workers.len(), 3, "three different ones");
    for pair in attempts.windows(2) {
        assert!(pair[0].ended_at.expect("ended") <= pair[1].assigned_at, "never two at once");
    }
    // One success is enough, even with `count = 3`.
    let mut driver = mesh(&documents("count = 3"), &[]);
    driver.kill(5);
    driver.until("taken over", |driver| steps(driver).contains(&"take the address".to_owned()));
    assert_eq!(steps(&driver), ["power off", "take the address"]);
    // If fewer neighbors qualify than `count`, only those are tried.
    let text = documents("count = 3\nwhere = { reaches = \"bmc\" }");
    let mut driver = mesh(&text, &[2, 3]);
    driver.effects.insert("power off".to_owned(), Effect::Fails);
    driver.kill(5);
    driver.until("called", is_called);
    assert_eq!(incident(&driver).attempts.len(), 2);
    let all = skipped(&driver);
    assert!(matches!(all[0], (0, Refusal::NoWorker { .. })), "{all:?}");
}

#[test]
fn next_neighbor_waits_until_the_dead_one_can_no_longer_act() {
    // The host and its neighbor are a whole zone.
    let mut driver = mesh(&(documents("") + "[mesh]\nstorm_calm = '1m'\n"), &[]);
    // The step hangs and its worker dies.
    driver.effects.remove("power off");
    driver.kill(5);
    driver.until("fencing", |driver| steps(driver).len() == 1);
    let first = incident(&driver).attempts[0].clone();
    let waits = answer(&driver);
    let line = format!("until {}; no other host starts it before then", first.until);
    assert!(waits.contains(&line), "{waits}");
    assert!(waits.contains("10s to start, 10s to run, 10s to end"), "{waits}");
    assert_eq!(first.until.since(first.assigned_at), crate::common::seconds(30));
    let (worker, _) = driver.executed()[0];
    driver.kill(worker);
    if worker == 1 {
        driver.elect(2);
    }
    driver.effects.insert("power off".to_owned(), Effect::InVain);
    driver.until("taken over", |driver| incident(driver).attempts.len() == 3);
    let all = &incident(&driver).attempts;
    assert_eq!(all[0].outcome(), Some(Outcome::Unknown));
    assert_ne!(all[1].worker, first.worker);
    assert!(all[1].assigned_at >= first.until, "{:?} before {:?}", all[1].assigned_at, first.until);
}

#[test]
fn host_that_returns_during_power_off_cancels_the_takeover() {
    let mut driver = mesh(&documents(""), &[]);
    driver.effects.remove("power off");
    driver.kill(5);
    driver.until("fencing", |driver| steps(driver).len() == 1);
    driver.restart(5);
    driver.pass(3_000);
    let (worker, number) = (incident(&driver).attempts[0].worker, 1);
    let id_of = incident(&driver).id;
    assert_ne!(
        incident(&driver).state,
        IncidentState::Resolved,
        "what still acts has to end first"
    );
    // The fencing step reports success, but the host is up again.
    let report = crate::common::ended(Outcome::Succeeded);
    driver.tell(worker.bits(), Input::Finished { incident: id_of, attempt: number, report });
    driver.pass(60_000);
    assert_eq!(steps(&driver), ["power off"], "nothing is taken from a host that is there");
    assert_eq!(incident(&driver).state, IncidentState::Resolved);
    assert!(!is_called(&driver));
    assert!(answer(&driver).contains("resolved: the host answers again"), "{}", answer(&driver));
}

#[test]
fn takeover_is_skipped_if_the_unreachable_host_is_heard_again() {
    let mut driver = mesh(&documents(""), &[]);
    driver.effects.remove("power off");
    driver.kill(5);
    driver.until("fencing", |driver| steps(driver).len() == 1);
    let (worker, id_of) = (incident(&driver).attempts[0].worker, incident(&driver).id);
    // The host's packets arrive, but it cannot be reached.
    driver.tell_liveness(5, true);
    let report = crate::common::ended(Outcome::Succeeded);
    driver.tell(worker.bits(), Input::Finished { incident: id_of, attempt: 1, report });
    driver.pass(5_000);
    let Some(held) = incident(&driver).held.clone() else { panic!("{}", driver.history()) };
    assert_eq!(held.word(), "returning", "{held}");
    assert!(answer(&driver).contains("web-5 has been heard again since"), "{}", answer(&driver));
    driver.until("called", is_called);
    assert_eq!(steps(&driver), ["power off"]);
    assert!(matches!(skipped(&driver)[0], (1, Refusal::Returning { .. })));
}

#[test]
fn freeze_during_fencing_prevents_the_takeover() {
    let mut driver = mesh(&documents(""), &[]);
    driver.effects.remove("power off");
    driver.kill(5);
    driver.until("fencing", |driver| steps(driver).len() == 1);
    let at = crate::common::at(driver.now + 60_000);
    let order = crate::common::ordered(9_000, at, Action::Freeze { reason: "wait".to_owned() });
    driver.write(Record::Ordered { order }).expect("frozen");
    let (worker, id_of) = (incident(&driver).attempts[0].worker, incident(&driver).id);
    let report = crate::common::ended(Outcome::Succeeded);
    driver.tell(worker.bits(), Input::Finished { incident: id_of, attempt: 1, report });
    driver.pass(30_000);
    assert_eq!(steps(&driver), ["power off"]);
    // A minute later, a person may have switched the host on again.
    driver.pass(60_000);
    driver.until("called", is_called);
    assert_eq!(steps(&driver), ["power off"]);
}

#[test]
fn power_switch_that_takes_minutes_is_reported_once() {
    let mut driver = Driver::with(5, &(facts(5) + &documents("").replace("10s", "15m")));
    driver.pass(2_000);
    driver.kill(5);
    driver.until("it switches", |it| steps(it) == ["power off"]);
    driver.pass(120_000);
    assert_eq!(driver.messages(), [""; 0]);
    driver.pass(240_000);
    let [message] = driver.messages()[..] else { panic!("{:?}", driver.messages()) };
    assert!(message.contains("switching its power takes long"), "{message}");
}
