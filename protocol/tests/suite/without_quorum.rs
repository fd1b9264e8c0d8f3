//! Repairs without a quorum: budgets in the ledger, and what hosts do with them.

use crate::common::{
    Mesh, WEB, at, budget_request,
    driver::{Driver, Effect},
    id, journal, name, ordered, silent, trust,
};
use protocol::{
    agent::LocalPolicy,
    record::{ProbeResult, Record, operator_command::Action},
    types::{id::IncidentId, incident_state::IncidentState, outcome::Outcome},
};

fn documents(keys: &str, limits: &str) -> String {
    format!(
        "{WEB}[[runbook]]\nname = 'web'\non = {{ check = 'web' }}\ncooldown = '5s'\n{keys}\n\
         [[runbook.step]]\nname = 'restart'\nrun = 'restart'\ntimeout = '5s'\nwithout_quorum = true\n\
         [[runbook.step]]\nname = 'reinstall'\nrun = 'reinstall'\n\
         [mesh]\nbudget_lifetime = '30s'\n[limits]\n{limits}\n"
    )
}

fn mesh(keys: &str, limits: &str) -> Mesh {
    let mut mesh = Mesh::of(10);
    mesh.documents(&documents(keys, limits)).expect("valid");
    mesh
}

fn grant(mesh: &mut Mesh, host: u64, renews: Option<IncidentId>) -> IncidentId {
    mesh.done(host, budget_request(renews));
    IncidentId(mesh.index)
}

/// Three hosts with one budget. Returns its holder and another host.
fn with_budget() -> (Driver, u64, u64) {
    let mut driver = Driver::with(3, &documents("evidence = [{ run = 'ps' }]", "at_once = 1"));
    // The budget has to be renewed in this time.
    driver.pass(28_000);
    let holder = driver.ledger.reserved().next().expect("a budget").incident.peer.bits();
    (driver, holder, holder % 3 + 1)
}

fn break_without_quorum(driver: &mut Driver, host: u64) {
    driver.lose_leader();
    driver.fails(host);
    driver.pass(8_000);
}

fn explained(driver: &Driver, host: u64) -> String {
    format!("{:?}", driver.hosts[&host].agent.why_not(driver.clock(host), &name("web"), id(host)))
}

fn states(driver: &Driver) -> Vec<IncidentState> {
    driver.ledger.incidents().values().map(|incident| incident.state).collect()
}

#[test]
fn member_of_a_large_mesh_renews_its_budget() {
    let mut driver = Driver::with(130, &documents("", "at_once = 1"));
    let held = |driver: &Driver| {
        driver.ledger.reserved().next().map(|budget| (budget.incident.peer, budget.incident.id))
    };
    driver.until("a budget is granted", |driver| held(driver).is_some());
    let first = held(&driver);
    driver.until("it is replaced", |driver| held(driver) != first);
    assert_eq!(held(&driver).map(|(holder, _)| holder), first.map(|(holder, _)| holder));
}

#[test]
fn budgets_count_toward_every_limit() {
    for (keys, limits, hosts) in [
        ("", "at_once = 2", 2),
        ("", "per_hour = 4", 4),
        ("", "share_percent = 50", 5),
        ("", "min_healthy_percent = 70", 3),
        ("", "at_once_per_zone = 1", 3),
        ("", "per_label = { zone = { at_once = 2 } }", 6),
        ("limits = { at_once = 2 }", "", 2),
        ("lock = 'web'", "", 1),
        ("", "", 10),
    ] {
        let mut mesh = mesh(keys, limits);
        let granted = (1..=10).filter(|host| mesh.apply(*host, budget_request(None)).is_ok());
        assert_eq!(granted.count(), hosts, "{keys}{limits}");
        let incident = mesh.open(10);
        assert_eq!(mesh.assign_refused(incident, 10).word(), "reserved", "{keys}{limits}");
    }
    assert_eq!(mesh("mode = 'ask'", "").refused(1, budget_request(None)).word(), "no-budget");
}

#[test]
fn journal_is_merged_once_even_after_an_unseen_renewal_has_expired() {
    let mut mesh = mesh("", "per_hour = 1");
    let used = grant(&mut mesh, 2, None);
    let budget = grant(&mut mesh, 2, Some(used));
    mesh.refused(2, budget_request(Some(used)));
    mesh.wait(45);
    mesh.refused(1, Record::BudgetExpired { budget });
    mesh.wait(1);
    mesh.done(1, Record::BudgetExpired { budget });
    assert_eq!(mesh.refused(3, budget_request(None)).word(), "per-hour");
    mesh.refused(3, journal(used, 1));
    mesh.refused(2, journal(used, 2));
    mesh.done(2, journal(used, 1));
    mesh.refused(2, journal(used, 1));
    mesh.refused(2, journal(budget, 1));
    assert!(mesh.incident(used).was_repaired());
    assert_eq!(mesh.ledger.memory().begun(at(mesh.now)).count(), 1);
}

#[test]
fn expired_budget_blocks_its_check_and_counts_until_it_is_returned_unused() {
    let mut mesh = mesh("", "per_hour = 2");
    let budget = grant(&mut mesh, 2, None);
    mesh.wait(60);
    mesh.done(1, Record::BudgetExpired { budget });
    let incident = mesh.open(2);
    assert!(mesh.assign_refused(incident, 2).to_string().contains("has not reported yet"));
    mesh.done(2, Record::BudgetReturned { budget, journal: None });
    mesh.assign(incident, 2);
    grant(&mut mesh, 3, None);
}

#[test]
fn budgets_are_not_recalled_if_that_cannot_help() {
    let mut mesh = mesh("", "at_once_per_zone = 1");
    grant(&mut mesh, 2, None);
    let incident = mesh.open(5);
    let refusal = mesh.assign_refused(incident, 5);
    mesh.done(1, Record::Held { incident, refusal, edit: None });
    assert!(mesh.ledger.recalls_budgets());
    mesh.opened(2, silent(900, &[1, 3, 4].map(|host| (host, ProbeResult::NoAnswer))));
    assert!(!mesh.ledger.recalls_budgets());

    mesh.documents(&documents("mode = 'ask'", "at_once_per_zone = 1")).expect("valid");
    let incident = mesh.open(8);
    assert_eq!(mesh.assign_refused(incident, 8).word(), "awaiting-approval");
}

#[test]
fn only_the_holder_repairs_itself_and_only_once() {
    let (mut driver, holder, other) = with_budget();
    for host in [holder, holder, other] {
        break_without_quorum(&mut driver, host);
    }
    assert_eq!(driver.executed(), [(holder, "restart".to_owned())]);
    assert!(explained(&driver, other).contains("has no budget"));
    driver.elect(1);
    driver.until("all is repaired", |driver| states(driver) == [IncidentState::Resolved; 3]);
    let merged = driver.ledger.incidents().values().next().expect("the first");
    assert!(merged.was_repaired() && merged.evidence.is_some() && merged.peer == id(holder));
}

#[test]
fn other_steps_follow_when_the_quorum_is_back() {
    let (mut driver, holder, _) = with_budget();
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    break_without_quorum(&mut driver, holder);
    // The step has half a minute to take effect.
    driver.pass(30_000);
    assert_eq!(driver.executed().len(), 1);
    let why = explained(&driver, holder);
    assert!(why.contains("already used"), "{why}");
    driver.elect(1);
    let ends = [IncidentState::Closed, IncidentState::Resolved];
    driver.until("it is repaired", |driver| states(driver) == ends);
    assert_eq!(driver.executed(), ["restart", "reinstall"].map(|step| (holder, step.to_owned())));
}

#[test]
fn interrupted_step_is_merged_as_unknown_and_not_repeated() {
    let (mut driver, holder, _) = with_budget();
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    break_without_quorum(&mut driver, holder);
    driver.restart(holder);
    driver.pass(8_000);
    assert_eq!(driver.executed().len(), 1);
    driver.elect(1);
    driver.until("it is merged", |driver| states(driver).contains(&IncidentState::Closed));
    let merged = driver.ledger.incidents().values().next().expect("the first");
    assert_eq!(merged.attempts[0].outcome(), Some(Outcome::Unknown));
}

#[test]
fn expiry_freeze_policy_and_signatures_are_checked_without_a_quorum() {
    let refused = |reason: &str, prepare: fn(&mut Driver, u64)| {
        let (mut driver, holder, _) = with_budget();
        driver.lose_leader();
        prepare(&mut driver, holder);
        break_without_quorum(&mut driver, holder);
        assert_eq!(driver.executed(), [], "{reason}");
        assert!(explained(&driver, holder).contains(reason), "{}", explained(&driver, holder));
    };
    refused("expired", |driver, holder| {
        driver.host(holder).ahead = -3_600_000;
        driver.pass(30_000);
    });
    refused("frozen", |driver, _| {
        let order = ordered(1, at(driver.now), Action::Freeze { reason: String::new() });
        driver.write(Record::Ordered { order }).expect("signed");
    });
    refused("observe_only", |driver, holder| {
        let policy = LocalPolicy { observe_only: true, ..LocalPolicy::default() };
        driver.configure(holder, trust(), policy);
    });
    refused("outdated documents", |driver, holder| driver.host(holder).agent.remember_revision(2));
}

#[test]
fn holder_returns_its_budget_for_another_repair_and_when_it_stops() {
    let (mut driver, _, other) = with_budget();
    driver.fails(other);
    driver.pass(2_000);
    assert_eq!(states(&driver), [IncidentState::Resolved]);

    let (mut driver, holder, _) = with_budget();
    driver.tell(holder, protocol::agent::Input::Stopping { for_good: false });
    assert_eq!(driver.ledger.budgets_of(id(holder)).count(), 0);
    assert!(!driver.ledger.roster().is_running(id(holder)));
}

#[test]
fn budget_of_a_lost_host_is_awaited_even_if_the_clock_jumps() {
    let (mut driver, holder, other) = with_budget();
    driver.kill(holder);
    driver.elect(other);
    driver.host(other).ahead = 3_600_000;
    driver.fails(other);
    driver.pass(30_000);
    assert_eq!(driver.executed(), []);
    driver.pass(20_000);
    assert_eq!(driver.executed(), [(other, "restart".to_owned())]);
}

#[test]
fn steps_that_need_the_mesh_are_rejected() {
    for (old, new, problem) in [
        ("timeout = '5s'", "by = 'neighbor'", "must run on the affected host"),
        ("timeout = '5s'", "effect = 'once'", "must be idempotent"),
        ("timeout = '5s'", "approve = true", "cannot have \"approve\""),
        ("check = 'web'", "host = 'silent'", "need a runbook with"),
        ("cooldown = '5s'", "sequence = true", "cannot be part of a sequence"),
        ("cooldown = '5s'", "rollout = 'canary'", "cannot wait for a canary"),
        ("cooldown = '5s'", "[[runbook.step]]\nname = 'drain'\nrun = 'drain'", "must come before"),
    ] {
        let refusal = Mesh::of(1).documents(&documents("", "").replace(old, new)).expect_err(new);
        assert!(refusal.to_string().contains(problem), "{refusal}");
    }
}
