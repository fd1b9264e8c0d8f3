//! One incident, one question and one end for the checks of an outage.

use crate::common::{
    calls::{messages, notifier, order},
    driver::{Driver, Effect},
    id,
};
use protocol::{
    agent::{Observation, leader::outages::leading_incident},
    record::operator_command::Action,
    types::{
        id::Name,
        report::{CheckDetails, OutagePart, SharedCause},
        service_status::ServiceStatus::{self, *},
    },
};

const DOCUMENTS: &str = r#"
check = [
    { name = "units", unit = "*", every = "5s" },
    { name = "sites", site = "*", every = "5s" },
]

[[runbook]]
name = "units"
on   = { check = "units" }
step = [
    { name = "start", run = ["hearten", "repair", "start", "$HEARTEN_ITEM"], timeout = "1h" },
    { name = "undo", run = ["hearten", "repair", "undo"], approve = { within = "7d" } },
    { name = "anyway", run = ["hearten", "repair", "start", "$HEARTEN_ITEM"], approve = { within = "7d" } },
]

[[runbook]]
name = "sites"
on   = { check = "sites" }
step = [{ name = "back", run = ["hearten", "repair", "undo"], approve = { within = "7d" } }]
"#;
const APP: &str = "units:app.service";
const SITE: &str = "sites:http://shop";

fn mesh(documents: &str, start: Effect) -> Driver {
    let mut driver = Driver::with(3, &format!("{documents}{}", notifier("ops", "")));
    driver.effects.insert("start".to_owned(), start);
    for (check, item) in [APP, SITE].into_iter().filter_map(|it| it.split_once(':')) {
        driver
            .host(2)
            .observations
            .insert(check.to_owned(), Observation::Items(vec![item.to_owned()]));
    }
    driver.pass(15_000);
    driver
}

fn set<'a>(driver: &'a mut Driver, check: &str, status: ServiceStatus) -> &'a mut CheckDetails {
    let (host, outage) = (driver.host(2), Some(OutagePart { number: 1, awaits_backend: false }));
    host.findings.insert(check.to_owned(), status.verdict());
    let details = host.details.entry(check.to_owned()).or_default();
    *details = CheckDetails {
        status: Some(status),
        service: check.to_owned(),
        outage,
        ..Default::default()
    };
    details
}

/// The incidents, the alarms and the all-clears.
fn counts(driver: &Driver) -> [usize; 3] {
    let (alarms, ends): (Vec<_>, Vec<_>) =
        messages(driver).into_iter().partition(|it| it.news.is_call());
    [driver.ledger.incidents().len(), alarms.len(), ends.len()]
}

#[test]
fn outage_has_one_question_and_ends_with_its_last_check() {
    let mut driver = mesh(DOCUMENTS, Effect::Fails);
    set(&mut driver, APP, CannotStart).can_undo = true;
    driver.pass(15_000);
    set(&mut driver, SITE, AnswersWrongly).can_undo = true;
    driver.pass(720_000);
    assert_eq!(counts(&driver), [1, 1, 0], "{}", driver.history());
    let site = Name::parse_derived(SITE).unwrap();
    let why = driver.hosts[&1].agent.why_not(driver.clock(1), &site, id(2));
    assert!(why.text.starts_with("it is part of the outage of INC-"), "{}", why.text);
    for (check, ends) in [(APP, 0), (SITE, 1)] {
        set(&mut driver, check, Serving);
        driver.pass(40_000);
        assert_eq!(counts(&driver), [1, 1, ends], "{}", driver.history());
    }
}

#[test]
fn explanation_of_a_site_knows_its_confirmation_and_its_closed_incident() {
    let (mut driver, site) = (mesh(DOCUMENTS, Effect::Fails), Name::parse_derived(SITE).unwrap());
    let why = |driver: &Driver| driver.hosts[&1].agent.why_not(driver.clock(1), &site, id(2)).text;
    set(&mut driver, SITE, Serving).is_confirming = true;
    driver.pass(15_000);
    assert!(why(&driver).contains("have to confirm that"), "{}", why(&driver));
    set(&mut driver, SITE, AnswersWrongly).can_undo = true;
    driver.pass(90_000);
    let incident = driver.incident().id;
    order(&mut driver, Action::Close { incident, reason: "known".to_owned() });
    driver.pass(2_000);
    assert!(why(&driver).contains("has to pass once before the next"), "{}", why(&driver));
}

#[test]
fn failure_that_outlasts_the_repair_gets_an_incident_and_no_all_clear() {
    let mut driver = mesh(DOCUMENTS, Effect::Fails);
    for (check, status) in [(APP, CannotStart), (SITE, AnswersWrongly), (APP, Serving)] {
        set(&mut driver, check, status);
        driver.pass(90_000);
    }
    assert_eq!(counts(&driver), [2, 2, 0], "{}", driver.history());
}

#[test]
fn site_waits_for_an_automatic_repair_but_not_for_a_frozen_or_endless_one() {
    for (effect, is_frozen, expected) in [
        (Effect::InVain, false, [0, 0]),
        (Effect::Hangs, false, [0, 1]),
        (Effect::Hangs, true, [1, 1]),
    ] {
        let helps = matches!(effect, Effect::InVain);
        let mut driver = mesh(DOCUMENTS, effect);
        if is_frozen {
            order(&mut driver, Action::Freeze { reason: "audit".to_owned() });
        }
        set(&mut driver, SITE, Frozen).outage =
            Some(OutagePart { number: 1, awaits_backend: true });
        driver.pass(30_000);
        set(&mut driver, APP, Crashed);
        driver.pass(12_000);
        set(&mut driver, SITE, Frozen);
        let alarms = [(APP, 30_000), (SITE, 120_000)].map(|(check, time)| {
            if helps {
                set(&mut driver, check, Serving);
            }
            driver.pass(time);
            counts(&driver)[1].min(1)
        });
        assert_eq!(alarms, expected, "{}", driver.history());
    }
}

#[test]
fn alarm_without_a_repair_does_not_overtake_the_incident_that_has_one() {
    let mut driver = mesh(DOCUMENTS, Effect::Fails);
    set(&mut driver, APP, Looping);
    for awaits_backend in [true, false] {
        let site = set(&mut driver, SITE, AnswersWrongly);
        (site.can_undo, site.outage) = (true, Some(OutagePart { number: 1, awaits_backend }));
        driver.pass(12_000);
    }
    driver.pass(60_000);
    assert_eq!(counts(&driver), [2, 1, 0], "{}", driver.history());
}

#[test]
fn better_repair_gets_its_question_and_leads_in_lists() {
    let mut driver = mesh(DOCUMENTS, Effect::Fails);
    set(&mut driver, SITE, AnswersWrongly);
    driver.pass(30_000);
    set(&mut driver, APP, CannotStart).can_undo = true;
    driver.pass(90_000);
    assert_eq!(counts(&driver), [2, 2, 0], "{}", driver.history());
    let (open, context) =
        (Vec::from_iter(driver.ledger.open_incidents()), driver.hosts[&1].agent.context());
    assert_eq!(
        [open[0], open[1]].map(|it| leading_incident(context, it)),
        [Some(open[1].id), None]
    );
}

#[test]
fn client_that_fails_first_leaves_the_question_to_its_backend_that_hangs() {
    const REDIS: &str = "units:redis.service";
    for (backend, asked) in [(Frozen, REDIS), (Serving, APP)] {
        let mut driver = mesh(DOCUMENTS, Effect::Fails);
        let items = ["app.service", "redis.service"].map(str::to_owned);
        driver.host(2).observations.insert("units".to_owned(), Observation::Items(items.into()));
        set(&mut driver, REDIS, Serving).outage = None;
        driver.pass(15_000);
        set(&mut driver, APP, AnswersWrongly).shared_cause =
            Some(SharedCause::Service(REDIS.to_owned()));
        driver.pass(40_000);
        set(&mut driver, REDIS, backend);
        driver.pass(300_000);
        let called = driver.ledger.open_incidents().filter(|it| it.has_notified());
        let checks = Vec::from_iter(called.filter_map(|it| Some(it.trigger.check()?.as_str())));
        assert_eq!(checks, [asked], "{}", driver.history());
    }
}

#[test]
fn own_runbook_other_people_and_another_outage_keep_their_incidents() {
    let own = DOCUMENTS
        .replace(r#""back", run = ["hearten", "repair", "undo"]"#, r#""back", run = "true""#);
    let owned = format!("{DOCUMENTS}owner = 'web'\n");
    for (documents, number) in [(&*own, 1), (&*owned, 1), (DOCUMENTS, 2)] {
        let mut driver = mesh(documents, Effect::Fails);
        set(&mut driver, APP, CannotStart);
        driver.pass(60_000);
        set(&mut driver, SITE, AnswersWrongly).outage =
            Some(OutagePart { number, awaits_backend: false });
        driver.pass(30_000);
        assert_eq!(counts(&driver), [2, 2, 0], "{documents}: {}", driver.history());
    }
}

#[test]
fn useless_repairs_in_a_row_delay_the_message_only_once() {
    let mut driver = mesh(DOCUMENTS, Effect::InVain);
    for status in [Crashed, Serving].repeat(3) {
        set(&mut driver, APP, status);
        driver.pass(12_000);
        set(&mut driver, SITE, Frozen);
        driver.pass(15_000);
    }
    assert!(
        messages(&driver).iter().any(|it| it.text.starts_with("shop doesn't answer")),
        "{}",
        driver.history()
    );
}

#[test]
fn restart_of_the_agent_gives_no_second_question_but_hides_no_failure() {
    for (returns, expected) in [(true, 1), (false, 2)] {
        let mut driver = mesh(DOCUMENTS, Effect::Fails);
        for (check, status) in [(APP, CannotStart), (SITE, AnswersWrongly)] {
            set(&mut driver, check, status).can_undo = true;
            driver.pass(30_000);
        }
        // The check with the incident reports last.
        let units = driver.host(2).observations.remove("units").unwrap();
        let details = driver.host(2).details.clone();
        driver.restart(2);
        driver.host(2).details = details;
        driver.pass(12_000);
        driver.host(2).observations.extend(returns.then_some(("units".to_owned(), units)));
        driver.pass(60_000);
        assert_eq!(counts(&driver)[0], expected, "{}", driver.history());
    }
}

#[test]
fn second_question_about_one_change_stays_unasked_while_the_host_has_forgotten_that_change() {
    let mut driver = mesh(DOCUMENTS, Effect::Fails);
    for check in [APP, SITE] {
        let details = set(&mut driver, check, CannotStart);
        (details.can_undo, details.outage) = (true, None);
        details.shared_cause = Some(SharedCause::Service("app".to_owned()));
        driver.pass(40_000);
    }
    assert_eq!(counts(&driver), [2, 1, 0], "{}", driver.history());
    set(&mut driver, SITE, CannotStart).outage = None;
    driver.pass(30_000);
    assert_eq!(counts(&driver), [2, 1, 0], "{}", driver.history());
    driver.pass(600_000);
    assert_eq!(counts(&driver)[1], 2, "{}", driver.history());
}

#[test]
fn question_about_a_restart_does_not_offer_an_undo() {
    for (can_undo, step) in [(true, "Restore /a?"), (false, "Start units:app?")] {
        let mut driver = mesh(DOCUMENTS, Effect::Fails);
        set(&mut driver, APP, CannotStart).can_undo = can_undo;
        driver.pass(60_000);
        let mut message = messages(&driver).remove(0);
        crate::common::calls::explain(&driver, &mut message, "a typo", "3fa9c1");
        assert!(message.text.contains(step), "{}", message.text);
        assert_eq!(message.text.contains("--change"), can_undo, "{}", message.text);
    }
}

#[test]
fn late_message_about_a_site_that_serves_again_does_not_name_its_check() {
    let mut driver = mesh(DOCUMENTS, Effect::Fails);
    driver.channel = Err(());
    set(&mut driver, SITE, AnswersWrongly);
    driver.until("the first try", |it| !messages(it).is_empty());
    set(&mut driver, SITE, AnswersWrongly).status = Some(Starting);
    driver.pass(120_000);
    let last = messages(&driver).into_iter().rfind(|it| it.news.is_call()).unwrap();
    assert_eq!(last.title, "shop has failed on web-2");
}

fn severities(driver: &Driver) -> Vec<String> {
    let alarms = messages(driver).into_iter().filter(|it| it.news.is_call());
    alarms.map(|it| it.facts["severity"].clone()).collect()
}

#[test]
fn side_page_makes_no_sound_until_the_whole_site_fails() {
    let mut driver = mesh(DOCUMENTS, Effect::Fails);
    set(&mut driver, SITE, AnswersWrongly).has_only_side_errors = true;
    driver.pass(60_000);
    assert_eq!(severities(&driver), ["info"], "{}", driver.history());
    set(&mut driver, SITE, AnswersWrongly);
    driver.pass(60_000);
    assert_eq!(severities(&driver), ["info", "critical"], "{}", driver.history());
    // People are awake by now.
    set(&mut driver, SITE, AnswersWrongly).has_only_side_errors = true;
    driver.pass(60_000);
    assert_eq!(driver.incident().severity.as_str(), "critical");
}

#[test]
fn busy_container_makes_no_sound_unless_a_proxy_fails_or_it_lasts() {
    for (server, expected) in [(APP, &["info", "critical"][..]), ("nginx", &["critical"])] {
        let mut driver = mesh(&DOCUMENTS.replace("unit = ", "container = "), Effect::Fails);
        set(&mut driver, APP, AnswersWrongly).is_busy_alone = true;
        set(&mut driver, SITE, AnswersWrongly).service = server.to_owned();
        driver.pass(90_000);
        assert_eq!(severities(&driver), expected[..1], "{}", driver.history());
        let text = messages(&driver).remove(0).text;
        assert!(text.contains("Restart "), "{text}");
        set(&mut driver, APP, AnswersWrongly);
        driver.pass(60_000);
        assert_eq!(severities(&driver), expected, "{}", driver.history());
    }
}

#[test]
fn no_start_is_offered_for_a_program_without_its_manager() {
    for lacks_manager in [false, true] {
        let mut driver = mesh(DOCUMENTS, Effect::Fails);
        set(&mut driver, APP, CannotStart).lacks_manager = lacks_manager;
        driver.pass(90_000);
        let text = messages(&driver).remove(0).text;
        let found = [text.contains("Start that manager"), !text.contains("hearten approve")];
        assert_eq!(found, [lacks_manager; 2], "{text}");
    }
}

#[test]
fn service_of_the_system_only_wakes_people_if_a_site_fails_with_it_or_a_document_says_so() {
    let declared = DOCUMENTS.replace(r#"unit = "*","#, r#"unit = "*", severity = "critical","#);
    for (documents, has_site, expected) in
        [(DOCUMENTS, false, "info"), (DOCUMENTS, true, "critical"), (&declared, false, "critical")]
    {
        let mut driver = mesh(documents, Effect::Fails);
        set(&mut driver, APP, CannotStart).serves_only_its_host = true;
        if has_site {
            set(&mut driver, SITE, AnswersWrongly);
        }
        driver.pass(90_000);
        assert_eq!(severities(&driver), [expected], "{}", driver.history());
    }
}

#[test]
fn outage_that_ends_while_the_notifier_is_down_gets_one_note() {
    let mut driver = mesh(DOCUMENTS, Effect::Fails);
    driver.refusing.insert("ops".to_owned(), protocol::agent::DeliveryError::this_time("502"));
    set(&mut driver, SITE, AnswersWrongly);
    driver.pass(60_000);
    set(&mut driver, SITE, Serving);
    driver.pass(30_000);
    driver.refusing.clear();
    let refused = messages(&driver).len();
    driver.pass(600_000);
    let [note] = &messages(&driver)[refused..] else { panic!("{}", driver.history()) };
    assert!(note.text.starts_with("shop works again on web-2 by itself.\n"), "{}", note.text);
    assert!(note.text.contains("its alarm could not be delivered"), "{}", note.text);
}
