//! Canary rollouts and named locks.

use crate::common::{
    Mesh, WEB,
    calls::{messages, notifier},
    driver::{Driver, Effect},
    id, name, silent,
};
use protocol::{
    ledger::outcome,
    record::{ProbeResult, Record, operator_command::Action},
    types::{id::IncidentId, outcome::Outcome},
};

const CANARY: &str = "rollout = 'canary'";

fn documents(keys: &str) -> String {
    format!(
        "{WEB}[[runbook]]\nname = 'web'\non = {{ check = 'web' }}\ncooldown = '0s'\n{keys}\n\
         step = [{{ name = 'restart', run = 'restart', settle = '5s' }}]\n"
    )
}

/// A mesh without limits in which all hosts have an incident.
fn broken(size: u64, keys: &str) -> (Mesh, Vec<IncidentId>) {
    let mut mesh = Mesh::of(size);
    mesh.documents(&(documents(keys) + "[limits]\n")).expect("valid");
    let incidents = (1..=size).map(|host| mesh.open(host)).collect();
    (mesh, incidents)
}

/// Starts all repairs that the ledger accepts, and lets them help. Returns their number.
fn repair_batch(mesh: &mut Mesh) -> usize {
    mesh.wait(5);
    let mut batch: Vec<_> =
        mesh.ledger.open_incidents().map(|one| (one.id, one.peer.bits())).collect();
    batch.retain(|(incident, host)| mesh.apply(1, mesh.next(*incident, *host)).is_ok());
    for (incident, host) in &batch {
        mesh.report(*incident, *host, Outcome::Succeeded);
        mesh.resolve(*incident);
    }
    batch.len()
}

fn batches<const N: usize>(mesh: &mut Mesh) -> [usize; N] {
    [(); N].map(|()| repair_batch(mesh))
}

fn close(mesh: &mut Mesh, incident: IncidentId) {
    mesh.order(Action::Close { incident, reason: "seen".to_owned() }).expect("it is open");
}

#[test]
fn batches_double_until_300_hosts_are_repaired_and_the_next_fault_starts_with_one() {
    let (mut mesh, _) = broken(300, CANARY);
    assert_eq!(batches(&mut mesh), [1, 2, 4, 8, 16, 32, 64, 128, 45]);
    for host in 1..=3 {
        mesh.open(host);
    }
    assert_eq!(batches(&mut mesh), [1, 2]);
}

#[test]
fn batches_stay_within_the_limits() {
    let (mut mesh, _) = broken(9, "rollout = 'canary'\nlimits = { at_once = 3 }");
    assert_eq!(batches(&mut mesh), [1, 2, 3, 3]);
}

#[test]
fn failure_in_a_later_batch_stops_the_rollout_until_its_incident_ends() {
    let (mut mesh, incidents) = broken(9, CANARY);
    assert_eq!(batches(&mut mesh), [1, 2]);
    mesh.wait(5);
    mesh.climb(incidents[3], 4, Outcome::Succeeded);
    mesh.done(1, Record::HandedOver { incident: incidents[3], reason: String::new() });
    mesh.wait(60);
    assert_eq!(mesh.assign_refused(incidents[4], 5).word(), "rollout-stopped");
    // A person has repaired the host, which says nothing about the runbook.
    mesh.resolve(incidents[3]);
    assert_eq!(batches(&mut mesh), [1, 2, 2]);
}

#[test]
fn fault_that_returns_within_the_settle_time_stops_the_rollout() {
    let (mut mesh, incidents) = broken(4, CANARY);
    assert_eq!(batches(&mut mesh), [1]);
    assert_eq!(mesh.assign_refused(incidents[1], 2).word(), "rollout");
    mesh.wait(2);
    let relapse = mesh.open(1);
    assert_eq!(batches(&mut mesh), [0]);
    close(&mut mesh, relapse);
    assert_eq!(batches(&mut mesh), [1, 2]);
}

#[test]
fn host_that_refuses_the_step_does_not_stop_the_rollout() {
    let (mut mesh, incidents) = broken(4, CANARY);
    mesh.climb(incidents[0], 1, Outcome::Refused);
    mesh.done(1, Record::HandedOver { incident: incidents[0], reason: String::new() });
    assert_eq!(batches(&mut mesh), [1, 2]);
}

#[test]
fn useless_repair_touches_one_host_and_the_others_are_reported_together() {
    let settings = "[mesh]\nnotify_on_hold = '20s'\n";
    let mut driver = Driver::with(8, &(documents(CANARY) + &notifier("ops", "") + settings));
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    (1..=8).for_each(|host| driver.fails(host));
    driver.pass(50_000);
    assert_eq!(driver.executed().len(), 1, "{}", driver.history());
    let messages = messages(&driver);
    let hosts: Vec<usize> = messages.iter().map(|message| 1 + message.others.len()).collect();
    assert_eq!(hosts, [1, 7]);
    assert!(messages[1].text.contains("rollout stopped"), "{}", messages[1].text);
}

#[test]
fn lock_is_shared_by_name_and_held_until_no_attempt_can_act() {
    let (mut mesh, incidents) = broken(3, "lock = 'db'");
    let [same, other] = ["db", "cache"].map(|lock| {
        let runbook = format!(
            "[[runbook]]\nname = '{lock}'\non = {{ operator = true }}\nlock = '{lock}'\n\
             step = [{{ name = 'work', run = 'work' }}]\n"
        );
        mesh.documents(&runbook).expect("valid");
        let run = Action::RunRunbook { runbook: name(lock), peer: id(3), reason: String::new() };
        let Ok(outcome::Effect::Opened(incident)) = mesh.order(run) else { panic!("not opened") };
        incident
    });
    mesh.assign(incidents[0], 1);
    mesh.assign(other, 3);
    let held = format!("lock \"db\" is held by {} on web-1", incidents[0]);
    assert_eq!(mesh.assign_refused(same, 3).to_string(), held);
    close(&mut mesh, incidents[0]);
    assert_eq!(mesh.assign_refused(same, 3).to_string(), held);
    mesh.report(incidents[0], 1, Outcome::Failed);
    mesh.climb(same, 3, Outcome::Unknown);
    let refusal = mesh.incident(same).stuck().expect("a person has to decide");
    mesh.done(1, Record::Held { incident: same, refusal, edit: None });
    assert_eq!(mesh.assign_refused(incidents[1], 2).word(), "locked");
    close(&mut mesh, same);
    mesh.assign(incidents[1], 2);
}

#[test]
fn corrected_runbook_replaces_the_old_one_and_starts_with_one_host() {
    let (mut mesh, incidents) = broken(6, CANARY);
    assert_eq!(batches(&mut mesh), [1, 2]);
    mesh.documents(&documents(CANARY).replace("restart", "reload")).expect("valid");
    let waiting = mesh.incident(incidents[5]);
    assert_eq!((waiting.revision, waiting.next_step().expect("one").name.as_str()), (2, "reload"));
    assert_eq!(batches(&mut mesh), [1, 2]);
}

#[test]
fn lock_does_not_block_the_rescue_of_its_holder() {
    let (mut mesh, incidents) = broken(3, "lock = 'db'");
    let rescue = "[[runbook]]\nname = 'rescue'\non = { host = 'silent' }\nlock = 'db'\n\
                  step = [{ name = 'power', by = 'neighbor', run = 'power' }]\n";
    mesh.documents(rescue).expect("valid");
    mesh.assign(incidents[1], 2);
    let silence = mesh.opened(2, silent(900, &[1, 3].map(|host| (host, ProbeResult::NoAnswer))));
    assert_eq!(mesh.assign_refused(silence, 3).word(), "locked");
    mesh.report(incidents[1], 2, Outcome::Failed);
    mesh.wait(5);
    mesh.assign(silence, 3);
}

#[test]
fn removed_host_holds_its_lock_until_the_time_that_the_refusal_names() {
    let (mut mesh, incidents) = broken(3, "lock = 'db'");
    mesh.upgrade();
    mesh.assign(incidents[2], 3);
    let until = mesh.incident(incidents[2]).in_flight().expect("it runs").until;
    mesh.order(Action::RemovePeer { peer: id(3) }).expect("it is a member");
    let why = mesh.assign_refused(incidents[1], 2).to_string();
    assert!(why.ends_with(&format!("(removed, but its step may run until {until})")), "{why}");
}
