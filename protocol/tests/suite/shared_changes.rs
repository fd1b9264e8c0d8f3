//! One change on several hosts: its message and approval, holds of packages, turns, and the question of a deploy.

use crate::common::{
    Mesh, at,
    calls::{messages, notifier},
    driver::{Driver, Effect},
    id, name, ordered,
};
use protocol::{
    agent::{
        Notification,
        checks::settling::{Settled, Settling},
        leader::update_turns::{Turn, TurnRequest, UpdateStage},
    },
    formats::orders::written_for,
    ledger::{outcome::Outcome, package_holds::HOLD_LASTS},
    record::{
        Record,
        operator_command::{Action, Approval},
        pause::{Pause, PauseSource},
        updates::BadPackages,
    },
    types::{
        format::Format,
        id::IncidentId,
        report::CheckDetails,
        service_status::ServiceStatus,
        shared_change::{EditId, Packages},
        verdict::Verdict,
    },
};
use std::time::Duration;

const DOCUMENTS: &str = r#"
[[check]]
name = "site"
tcp = "a:1"
service = "nginx"
every = "5s"

[[runbook]]
name = "site"
on = { check = "site" }
step = [{ name = "undo", run = ["hearten", "repair", "undo"], approve = { within = "7d" } }]
"#;
pub(crate) const GUARD: &str = "[[check]]\nname = \"updates\"\nguard = \"updates\"\n";

pub(crate) fn serving(service: &str) -> CheckDetails {
    CheckDetails {
        status: Some(ServiceStatus::Serving),
        service: service.to_owned(),
        ..Default::default()
    }
}

/// Host 5 runs another service.
pub(crate) fn mesh(more: &str) -> Driver {
    mesh_in(Format::NEWEST, more)
}

pub(crate) fn mesh_in(format: Format, more: &str) -> Driver {
    let mut mesh = Mesh::of(5);
    mesh.upgrade_to(format);
    mesh.documents(&format!("{DOCUMENTS}{more}{}", notifier("ops", ""))).expect("valid documents");
    let mut driver = Driver::keeping_format(mesh, 5);
    for n in 1..=5 {
        driver
            .host(n)
            .details
            .insert("site".to_owned(), serving(if n < 5 { "nginx" } else { "caddy" }));
    }
    driver.effects.insert("undo".to_owned(), Effect::Heals);
    driver.pass(15_000);
    driver
}

pub(crate) fn version(version: &str) -> Packages {
    [("shop".to_owned(), version.to_owned())].into()
}

pub(crate) fn breaks(driver: &mut Driver, n: u64, packages: Packages) {
    let (status, edit) = (Some(ServiceStatus::AnswersWrongly), Some(EditId::of(&"typo")));
    let details = CheckDetails { status, can_undo: true, edit, packages, ..serving("nginx") };
    driver.host(n).details.insert("site".to_owned(), details);
    driver.host(n).findings.insert("updates".to_owned(), Verdict::Pass);
    driver.fails(n);
    driver.pass(12_000);
}

fn calls(driver: &Driver) -> Vec<Notification> {
    messages(driver).into_iter().filter(|message| message.news.is_call()).collect()
}

pub(crate) fn order(driver: &mut Driver, action: Action) -> Outcome {
    let order = ordered(9_000 + driver.index, at(driver.now + 60_000), action);
    driver.write(Record::Ordered { order })
}

fn approve(driver: &mut Driver, incident: IncidentId, edit: &str) -> Outcome {
    let known = &driver.ledger.incidents()[&incident];
    let (host, until) =
        (driver.ledger.roster().name(known.peer), known.asked.expect("a question").until);
    let (runbook, change) = (name("site"), Some(EditId::of(&edit).to_string()));
    let approval =
        Approval { incident, runbook, host, step: 0, until, reason: String::new(), change };
    order(driver, written_for(Action::ApproveStep(approval), driver.ledger.format()))
}

/// The same edit breaks three hosts, one after the other.
fn rollout(more: &str) -> (Driver, Notification) {
    let mut driver = mesh(more);
    (1..=3).for_each(|n| breaks(&mut driver, n, Packages::new()));
    driver.pass(60_000);
    let [message] = &calls(&driver)[..] else { panic!("{:#?}", driver.messages()) };
    let message = message.clone();
    (driver, message)
}

fn workers(driver: &Driver) -> Vec<u64> {
    driver.executed().into_iter().map(|(n, _)| n).collect()
}

#[test]
fn one_approval_covers_the_hosts_of_its_message_but_no_later_one() {
    let (mut driver, mut message) = rollout("");
    assert!(!message.text.contains("--change"), "it has shown no difference: {}", message.text);
    crate::common::calls::explain(&driver, &mut message, "a cause", "0a");
    assert!(
        message.text.contains(&format!("--change {}`", EditId::of(&"typo"))),
        "{}",
        message.text
    );
    assert!(message.text.contains(" on web-1, web-2, web-3? "), "{}", message.text);

    let notifier = driver.ledger.documents().notifier(&name("ops")).expect("applied");
    let later = Some(EditId::of(&"a later edit"));
    message.retell(notifier, |story| story.add_findings(story.findings.clone(), "0a", later));
    assert!(
        message.text.contains("--change 0a`") && message.text.contains("Restore /a? "),
        "{}",
        message.text
    );

    breaks(&mut driver, 4, Packages::new());
    driver.pass(60_000);
    assert!(approve(&mut driver, message.incident, "another edit").is_err());
    approve(&mut driver, message.incident, "typo").expect("it is open");
    driver.pass(200_000);
    assert_eq!(
        (workers(&driver), calls(&driver).len()),
        (vec![1, 2, 3], 2),
        "{}",
        driver.history()
    );
}

#[test]
fn undo_stays_on_the_first_host_until_it_has_helped() {
    for effect in [Effect::Hangs, Effect::Fails] {
        let (mut driver, message) = rollout("[limits]\nat_once = 5\n");
        driver.effects.insert("undo".to_owned(), effect);
        approve(&mut driver, message.incident, "typo").expect("it is open");
        driver.pass(400_000);
        assert_eq!(workers(&driver), [1], "{}", driver.history());
        let is_told =
            |it: &&str| it.contains("has not helped on web-1") && it.contains("Undo the change?");
        assert!(driver.messages().iter().any(is_told), "{:#?}", driver.messages());
    }
}

#[test]
fn limits_hold_for_a_shared_undo() {
    let (mut driver, message) = rollout("[limits]\nper_hour = 2\n");
    approve(&mut driver, message.incident, "typo").expect("it is open");
    driver.pass(200_000);
    assert_eq!(workers(&driver), [1, 2], "{}", driver.history());
}

#[test]
fn many_different_edits_share_a_message() {
    let mut driver = mesh("");
    for n in 1..=5 {
        let details =
            CheckDetails { can_undo: true, edit: Some(EditId::of(&n)), ..serving("nginx") };
        driver.host(n).details.insert("site".to_owned(), details);
        driver.fails(n);
    }
    driver.pass(200_000);
    assert_eq!(Vec::from_iter(calls(&driver).iter().map(|it| it.others.len())), [4]);
}

#[test]
fn hold_is_reported_even_if_its_incident_ends_first() {
    let mut driver = mesh(GUARD);
    breaks(&mut driver, 2, version("2"));
    driver.host(2).verdict = Verdict::Pass;
    driver.pass(100_000);
    assert!(obeys(&driver, 3));
    assert!(
        driver.messages().last().is_some_and(|it| it.contains("leave out shop 2")),
        "{}",
        driver.history()
    );
}

pub(crate) fn obeys(driver: &Driver, n: u64) -> bool {
    !driver.hosts[&n].agent.own_holds(driver.clock(n)).is_empty()
}

#[test]
fn hold_needs_the_guard_and_a_plain_version_and_is_only_for_similar_hosts() {
    for (guard, bad, is_held) in [(GUARD, "2", true), ("", "2", false), (GUARD, "2\";", false)] {
        let mut driver = mesh(guard);
        breaks(&mut driver, 2, version(bad));
        driver.pass(60_000);
        assert_eq!([obeys(&driver, 3), obeys(&driver, 5)], [is_held, false]);
        let [message] = &calls(&driver)[..] else { panic!("{:#?}", driver.messages()) };
        assert_eq!(message.text.contains("`hearten hold lift shop`"), is_held, "{}", message.text);
    }
}

#[test]
fn lying_host_can_neither_renew_a_hold_nor_make_many() {
    let mut driver = mesh(GUARD);
    breaks(&mut driver, 2, version("2"));
    driver.pass(60_000);
    let hold = driver.ledger.package_holds(at(driver.now)).next().expect("a hold").clone();
    let again = BadPackages {
        incident: hold.incident.0,
        service: "other".to_owned(),
        packages: version("2"),
    };
    let end = hold.since.plus(HOLD_LASTS);
    assert_eq!(
        (driver.ledger.package_holds(end).count(), driver.ledger.hold_for(&again, end)),
        (1, None)
    );

    order(&mut driver, Action::EndMaintenance { name: name(&hold.name()) }).expect("it is active");
    driver.pass(30_000);
    assert!(!obeys(&driver, 3));
    (3..20).for_each(|number| breaks(&mut driver, 2, version(&number.to_string())));
    driver.pass(120_000);
    assert_eq!(driver.ledger.package_holds(at(driver.now)).count(), 5);
    assert!(
        driver.messages().iter().any(|it| it.contains("leave out shop 7")),
        "{:#?}",
        driver.messages()
    );
}

pub(crate) fn turn(driver: &mut Driver, n: u64, wanted: &str, stage: UpdateStage) -> Turn {
    let leader = driver.leader.expect("elected");
    let (now, request) = (
        driver.clock(leader),
        TurnRequest { packages: version(wanted), stage, ..Default::default() },
    );
    driver.host(leader).agent.take_turn(now, id(n), request).expect("it leads")
}

#[test]
fn one_host_tries_a_version_first_and_then_all_similar_ones_follow() {
    use UpdateStage::{Passed, Unproven, Waiting};
    let driver = &mut mesh(GUARD);
    assert!(turn(driver, 2, "2", Waiting).is_first);
    assert_eq!(turn(driver, 3, "2", Waiting).waits_for.as_deref(), Some("web-2"));
    assert!(turn(driver, 1, "3", Waiting).is_first, "another version");
    turn(driver, 2, "2", Unproven);
    assert!(turn(driver, 3, "2", Waiting).is_first);
    turn(driver, 3, "2", Passed);
    assert_eq!([2, 4].map(|n| turn(driver, n, "2", Waiting)), [Turn::default(), Turn::default()]);
    assert!(turn(driver, 5, "2", Waiting).is_first, "another service");
}

#[test]
fn new_leader_gives_no_turn_before_it_has_heard_of_the_running_trial() {
    let driver = &mut mesh(GUARD);
    assert!(turn(driver, 4, "2", UpdateStage::Waiting).is_first);
    driver.elect(2);
    driver.pass(2_000);
    assert!(turn(driver, 3, "2", UpdateStage::Waiting).is_undecided);
    turn(driver, 4, "2", UpdateStage::Running);
    driver.pass(15_000);
    assert_eq!(turn(driver, 3, "2", UpdateStage::Waiting).waits_for.as_deref(), Some("web-4"));
}

#[test]
fn no_order_of_requests_lets_two_similar_hosts_try_an_unproven_version() {
    use UpdateStage::{Running, Unproven, Waiting};
    let (driver, mut first) = (&mut mesh(GUARD), None);
    // All sequences of four moves by three hosts. A host that has the turn goes on, or gives up.
    for step in (0..6_u64.pow(4)).flat_map(|moves| (0..4).map(move |at| moves / 6_u64.pow(at) % 6))
    {
        let (host, gives_up) = (2 + step % 3, step >= 3);
        if first == Some(host) {
            turn(driver, host, "2", if gives_up { Unproven } else { Running });
            first = first.filter(|_| !gives_up);
        } else {
            let goes = turn(driver, host, "2", Waiting).waits_for.is_none();
            assert_eq!(goes, first.is_none(), "{host} beside {first:?}");
            first = first.or(Some(host));
        }
    }
}

#[test]
fn versions_are_held_if_their_first_host_is_lost_before_they_have_passed() {
    for (stage, is_held) in [(UpdateStage::Running, true), (UpdateStage::Passed, false)] {
        let mut driver = mesh(GUARD);
        turn(&mut driver, 4, "2", stage);
        driver.kill(4);
        driver.pass(200_000);
        assert_eq!(obeys(&driver, 5), is_held, "{}", driver.history());
    }
}

#[test]
fn failure_during_a_trial_holds_its_versions_unless_it_has_another_cause() {
    for (edit, is_held) in [(None, true), (Some(EditId::of(&"typo")), false)] {
        let mut driver = mesh(GUARD);
        turn(&mut driver, 2, "2", UpdateStage::Running);
        breaks(&mut driver, 2, Packages::new());
        driver.host(2).details.get_mut("site").expect("set above").edit = edit;
        driver.pass(200_000);
        assert_eq!(obeys(&driver, 3), is_held, "{}", driver.history());
    }
}

/// The check has this verdict for so many seconds after the deploy.
fn deploy(check: &str, verdict: Verdict, seconds: u64) -> Settled {
    let mut driver =
        mesh("[[check]]\nname = \"rare\"\ntcp = \"a:2\"\nevery = \"1h\"\nfail_after = 1\n");
    let mut settling = Settling::new(Duration::from_secs(30), Default::default());
    let mut answers = (0..300).map(|second| {
        let finding = if second < seconds { verdict } else { Verdict::Pass };
        driver.host(2).findings.insert(check.to_owned(), finding);
        driver.pass(1_000);
        let now = driver.clock(2);
        driver.host(2).agent.settle(now, &mut settling)
    });
    answers.find(|it| !matches!(it, Settled::NotYet(_))).unwrap_or(Settled::NotYet(None))
}

#[test]
fn deploy_survives_a_restart_but_not_an_outage_behind_an_old_pass() {
    assert_eq!(deploy("site", Verdict::Fail, 15), Settled::Yes(2));
    assert_eq!(deploy("site", Verdict::Fail, 300), Settled::No(name("site")));
    assert_eq!(deploy("rare", Verdict::Fail, 300), Settled::No(name("rare")));
    assert_eq!(deploy("site", Verdict::Unknown, 300), Settled::NotYet(None));
}

#[test]
fn deploy_fails_if_it_has_removed_a_site_or_left_a_service_stopped() {
    let removed = (Verdict::Pass, CheckDetails { is_absent: true, ..Default::default() });
    let stopped =
        (Verdict::Warn, CheckDetails { status: Some(ServiceStatus::Stopped), ..serving("nginx") });
    for (verdict, details) in [removed, stopped] {
        for (except, expected) in [("other", Settled::No(name("site"))), ("site", Settled::Yes(0))]
        {
            let mut driver = mesh("");
            driver.host(2).verdict = verdict;
            driver.host(2).details.insert("site".to_owned(), details.clone());
            let mut settling = Settling::new(Duration::from_secs(30), [except.to_owned()].into());
            let answers = (0..60).map(|_| {
                driver.pass(1_000);
                let now = driver.clock(2);
                driver.host(2).agent.settle(now, &mut settling)
            });
            assert_eq!(Vec::from_iter(answers).pop(), Some(expected));
        }
    }
}

const SHOP: &str = "[[check]]\nname = \"shop\"\nunit = \"shop.service\"\nevery = \"1m\"\n";

fn finds(driver: &mut Driver, check: &str, status: ServiceStatus) {
    let is_starting = status == ServiceStatus::Starting;
    let details = CheckDetails { status: Some(status), is_starting, ..serving(check) };
    driver.host(2).details.insert(check.to_owned(), details);
    driver.host(2).findings.insert(check.to_owned(), status.verdict());
}

/// The site waits for the shop, whose check has just found this status.
fn deployed(status: ServiceStatus) -> Driver {
    let mut driver = mesh(SHOP);
    let (now, lasts) = (driver.clock(2), Duration::from_secs(900));
    let pause =
        Pause { source: PauseSource::Manual, lasts, reason: "deploy".to_owned(), except: None };
    driver.host(2).agent.pause(now, pause, lasts).expect("it is valid");
    finds(&mut driver, "site", ServiceStatus::Starting);
    finds(&mut driver, "shop", status);
    let is_found = (0..200).any(|_| {
        driver.pass(1_000);
        verdict_of_shop(&mut driver) == Some(status.verdict())
    });
    assert!(is_found, "{}", driver.history());
    driver
}

fn verdict_of_shop(driver: &mut Driver) -> Option<Verdict> {
    driver.host(2).agent.view().check(id(2), &name("shop")).map(|it| it.verdict)
}

fn answer_within(driver: &mut Driver, seconds: u64) -> Option<Settled> {
    let mut settling = Settling::new(Duration::from_secs(10), Default::default());
    let mut answers = (0..seconds).map(|_| {
        driver.pass(1_000);
        let now = driver.clock(2);
        driver.host(2).agent.settle(now, &mut settling)
    });
    answers.find(|it| !matches!(it, Settled::NotYet(_)))
}

#[test]
fn deploy_fails_soon_only_if_nothing_will_start_the_service() {
    use ServiceStatus::{CannotStart, Crashed, Looping, Starting};
    for status in [CannotStart, Crashed] {
        assert_eq!(answer_within(&mut deployed(status), 15), Some(Settled::No(name("shop"))));
    }
    for status in [Starting, Looping] {
        assert_eq!(answer_within(&mut deployed(status), 60), None, "{status:?}");
    }
}

#[test]
fn deploy_without_a_pause_fails_once_only_a_person_can_start_the_service() {
    let runbook = |step: &str| {
        format!(
            "{SHOP}[[runbook]]\nname = 'shop'\non = {{ check = 'shop' }}\nstep = [{{ name = 'start', run = 'true', {step} }}]\n"
        )
    };
    for (step, expected) in
        [("approve = true", Some(Settled::No(name("shop")))), ("timeout = '5m'", None)]
    {
        let mut driver = mesh(&runbook(step));
        driver.effects.insert("start".to_owned(), Effect::Hangs);
        finds(&mut driver, "site", ServiceStatus::Starting);
        finds(&mut driver, "shop", ServiceStatus::CannotStart);
        assert_eq!(answer_within(&mut driver, 90), expected, "{step}");
    }
}

#[test]
fn deploy_does_not_wait_for_the_interval_of_a_check() {
    let mut driver = deployed(ServiceStatus::Starting);
    finds(&mut driver, "site", ServiceStatus::Serving);
    finds(&mut driver, "shop", ServiceStatus::Serving);
    assert_eq!(answer_within(&mut driver, 25), Some(Settled::Yes(2)));
}

#[test]
fn short_good_release_is_seen_during_a_pause() {
    let mut driver = deployed(ServiceStatus::CannotStart);
    finds(&mut driver, "shop", ServiceStatus::Serving);
    driver.pass(12_000);
    assert_eq!(verdict_of_shop(&mut driver), Some(Verdict::Pass));
}
