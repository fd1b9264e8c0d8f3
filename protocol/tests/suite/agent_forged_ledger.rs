//! All hosts have the same forged ledger, so the voters confirm the step. The worker still refuses it.

use crate::common::{at, driver::Driver, id, info, name, operator, ordered, stranger};
use ed25519_dalek::SigningKey;
use protocol::{
    document::signatures::Endorsed,
    record::{Entry, Record, operator_command::Action},
    types::{id::IncidentId, operators::Trust, outcome::Part},
};

fn driver(approve: bool) -> Driver {
    let mut driver = Driver::with(
        3,
        &format!(
            "[[runbook]]\nname = 'wipe'\non = {{ operator = true }}\nwhere = {{ zone = 'a' }}\n\
         step = [{{ name = 'wipe', run = 'wipe', approve = {approve} }}]"
        ),
    );
    driver.pass(2_000);
    driver
}

fn order(driver: &mut Driver, key: &SigningKey, action: Action) {
    let order = ordered(900 + driver.index, at(driver.now + 60_000), action).order.sign(key);
    driver.write(Record::Ordered { order }).expect("the ledger accepts it");
    driver.pass(2_000);
}

fn run(driver: &mut Driver, host: u64) {
    let action =
        Action::RunRunbook { runbook: name("wipe"), peer: id(host), reason: String::new() };
    order(driver, &operator(), action);
}

/// Changes the operators in the ledger. No host pins the change.
fn change_operators(driver: &mut Driver, edit: impl FnOnce(&mut Trust)) {
    let mut next = driver.ledger.next_trust().expect("a mesh");
    edit(&mut next.trust);
    let record =
        Record::OperatorsChanged { trust: next.sign(&operator()), endorsed: Endorsed::default() };
    driver.write(record).expect("signed");
}

fn approve_as_eve(driver: &mut Driver) {
    let eve = Trust::founded_by(name("eve"), stranger().verifying_key().to_bytes());
    change_operators(driver, |trust| trust.operators.extend(eve.operators));
    let incident = driver.incident().id;
    order(driver, &stranger(), Action::Approve { incident });
}

fn assert_refused(driver: &Driver, why: &str) {
    assert_eq!(driver.executed(), []);
    let report = driver.incident().attempts[0].report.as_ref().expect("a report");
    assert!(report.output.contains(why), "{}", report.output);
}

#[test]
fn approval_that_only_the_ledger_accepts_starts_no_step() {
    let mut driver = driver(true);
    run(&mut driver, 3);
    approve_as_eve(&mut driver);
    assert_refused(&driver, "no approver has signed");
}

#[test]
fn labels_that_only_the_ledger_has_start_no_step() {
    let mut driver = driver(false);
    let mut peer = driver.hosts[&2].agent.info().clone();
    peer.labels = info(3).labels;
    let (now, worker) = (driver.now, id(2));
    let action = Action::RunRunbook { runbook: name("wipe"), peer: worker, reason: String::new() };
    let assigned = Record::Assigned {
        incident: IncidentId(1),
        attempt: 1,
        step: 0,
        part: Part::Act,
        worker,
        start_by: at(now + 10_000),
        until: at(now + 1_000_000),
        claim: None,
    };
    // The host would correct its labels, so the assignment follows at once.
    for record in [
        Record::PeerStarted { peer },
        Record::Ordered { order: ordered(900, at(now), action) },
        assigned,
    ] {
        driver
            .commit(Entry { at: at(now), by: worker, term: driver.term, record })
            .1
            .expect("accepted");
    }
    driver.pass(2_000);
    assert_refused(&driver, "labels of this host");
}

#[test]
fn step_asks_again_if_its_approver_is_removed_before_it_starts() {
    let mut driver = driver(true);
    run(&mut driver, 3);
    order(&mut driver, &operator(), Action::Freeze { reason: String::new() });
    approve_as_eve(&mut driver);
    assert!(driver.incident().asked.is_none());
    change_operators(&mut driver, |trust| drop(trust.operators.remove(&name("eve"))));
    order(&mut driver, &operator(), Action::Unfreeze);
    assert!(driver.incident().asked.is_some() && driver.incident().attempts.is_empty());
}
