//! Daily use: quiet pauses, ignored services, muting, and the titles of messages.

use crate::common::{
    at,
    calls::{called, messages, notifier},
    driver::{Driver, Effect},
    jobs, next_revision, seconds,
};
use protocol::{
    record::{
        Record,
        pause::{Pause, PauseSource},
    },
    types::{
        alert::{Alert, AlertEvent},
        job::{JobEvent, JobRef, Signal},
        report::CheckDetails,
        service_status::ServiceStatus,
        verdict::Verdict,
    },
};

const WEB: &str = "[[check]]\nname = 'web'\ntcp = 'a:1'\nservice = 'shop'\nevery = '5s'\n";
const UNIT: &str =
    "[[check]]\nname = 'unit'\nunit = 'shop.service'\nservice = true\nevery = '5s'\n";

fn runbook(check: &str) -> String {
    format!(
        "[[runbook]]\nname = '{check}'\non = {{ check = '{check}' }}\nstep = [{{ name = 'for {check}', run = 'true' }}]\n"
    )
}

fn mesh(documents: &str) -> Driver {
    let mut driver = Driver::with(3, &format!("{documents}{}", notifier("ops", "repeat = '2m'")));
    shop_is(&mut driver, ServiceStatus::Serving);
    driver
}

fn shop_is(driver: &mut Driver, status: ServiceStatus) {
    let details = CheckDetails {
        status: Some(status),
        service: "shop.service".to_owned(),
        ..Default::default()
    };
    driver.host(2).details = ["web", "unit"].map(|it| (it.to_owned(), details.clone())).into();
    driver.host(2).verdict = status.verdict();
    driver.pass(30_000);
}

fn pause(driver: &mut Driver, lasts: u64, is_quiet: bool) {
    let (now, lasts) = (driver.clock(2), seconds(lasts));
    let pause =
        Pause { source: PauseSource::Manual, lasts, reason: "deploy".to_owned(), except: None };
    driver.host(2).agent.pause(now, pause, lasts).expect("it is valid");
    driver.host(2).agent.set_quiet(is_quiet);
    driver.pass(2_000);
}

fn apply(driver: &mut Driver, text: &str) {
    driver
        .write(Record::DocumentsApplied { bundle: next_revision(&driver.ledger, text) })
        .expect("it is valid");
}

#[test]
fn check_of_the_unit_only_mutes_another_if_it_has_a_repair_itself() {
    let shadow = runbook("unit") + "mode = 'shadow'\n";
    for (more, step) in
        [(String::new(), "for web"), (shadow, "for web"), (runbook("unit"), "for unit")]
    {
        let mut driver = mesh(&format!("{WEB}{UNIT}{}{more}", runbook("web")));
        shop_is(&mut driver, ServiceStatus::Crashed);
        assert_eq!(driver.steps(), [step]);
    }
    let mut driver = mesh(&format!("{WEB}{UNIT}{}", runbook("web")));
    shop_is(&mut driver, ServiceStatus::Stopped);
    assert!(driver.steps().is_empty());
}

#[test]
fn titles_say_what_has_happened_to_the_service() {
    let mut driver = mesh(WEB);
    shop_is(&mut driver, ServiceStatus::Crashed);
    shop_is(&mut driver, ServiceStatus::Serving);
    let titles = Vec::from_iter(messages(&driver).into_iter().map(|it| it.title));
    assert_eq!(titles, ["shop is down on web-2", "shop works again on web-2"]);
}

#[test]
fn quiet_pause_only_reports_what_outlasts_it() {
    for (is_quiet, end, expected) in [
        (false, ServiceStatus::Serving, [1, 2]),
        (true, ServiceStatus::Serving, [0, 0]),
        (true, ServiceStatus::Crashed, [0, 1]),
    ] {
        let mut driver = mesh(WEB);
        pause(&mut driver, 600, is_quiet);
        shop_is(&mut driver, ServiceStatus::Crashed);
        let during = messages(&driver).len();
        pause(&mut driver, 0, is_quiet);
        shop_is(&mut driver, end);
        driver.pass(30_000);
        assert_eq!([during, messages(&driver).len()], expected, "{:?}", driver.messages());
    }
}

#[test]
fn repeated_pauses_do_not_hide_an_outage() {
    for documents in [WEB.to_owned(), format!("{WEB}{}", runbook("web"))] {
        for (lasts, gap) in [(3_000, 10_000), (20_000, 0), (50_000, 4_000)] {
            let mut driver = mesh(&documents);
            pause(&mut driver, 600, true);
            let since = driver.now;
            shop_is(&mut driver, ServiceStatus::Crashed);
            while messages(&driver).is_empty() {
                assert!(driver.now < since + 400_000, "{lasts} {gap}: {}", driver.history());
                pause(&mut driver, 600, true);
                driver.pass(lasts);
                if gap > 0 {
                    pause(&mut driver, 0, true);
                    driver.pass(gap);
                }
            }
        }
    }
}

#[test]
fn one_long_quiet_pause_stays_quiet() {
    let mut driver = mesh(WEB);
    pause(&mut driver, 900, true);
    shop_is(&mut driver, ServiceStatus::Crashed);
    driver.pass(600_000);
    assert_eq!(driver.messages(), [""; 0]);
}

#[test]
fn flapping_service_gets_no_all_clear_while_it_is_down_and_delays_no_other_alarm() {
    let mut driver = mesh(WEB);
    let all_clears =
        |driver: &Driver| driver.messages().iter().filter(|it| it.contains("works again")).count();
    for _ in 0..8 {
        shop_is(&mut driver, ServiceStatus::Serving);
        driver.fails(2);
        driver.until("it is down", |it| it.ledger.open_incidents().count() == 1);
        let before = all_clears(&driver);
        driver.pass(30_000);
        assert_eq!(all_clears(&driver), before, "{:#?}", driver.messages());
    }
    driver.fails(3);
    driver.pass(30_000);
    assert!(driver.messages().iter().any(|it| it.contains("web-3")), "{:#?}", driver.messages());

    driver.host(3).verdict = Verdict::Pass;
    shop_is(&mut driver, ServiceStatus::Serving);
    driver.pass(600_000);
    let last =
        messages(&driver).into_iter().rfind(|it| it.text.contains("web-2")).expect("several");
    assert!(!last.news.is_call(), "{:#?}", driver.messages());
    assert_eq!(driver.ledger.open_incidents().count(), 0, "{}", driver.history());
}

#[test]
fn output_of_a_check_cannot_reorder_a_message() {
    let mut driver = mesh(WEB);
    driver.host(2).summaries.insert("web".to_owned(), "bad \u{202e}txt.exe".to_owned());
    shop_is(&mut driver, ServiceStatus::AnswersWrongly);
    let text = driver.messages().concat();
    assert!(text.contains("txt.exe") && !text.contains('\u{202e}'), "{text:?}");
}

#[test]
fn host_that_falls_silent_in_a_quiet_pause_is_reported() {
    let mut driver = mesh(WEB);
    pause(&mut driver, 3_600, true);
    driver.kill(2);
    driver.pass(100_000);
    assert_eq!(called(&driver, "ops"), 1);
}

#[test]
fn maintenance_holds_reminders_until_its_end() {
    let mut driver = mesh(WEB);
    shop_is(&mut driver, ServiceStatus::Crashed);
    apply(&mut driver, "[[maintenance]]\nname = 'work'\ncron = '* * * * *'\nlasts = '1h'\n");
    driver.pass(150_000);
    assert_eq!(called(&driver, "ops"), 1);
    apply(&mut driver, "[[remove]]\nkind = 'maintenance'\nname = 'work'\n");
    driver.until("the reminder", |driver| called(driver, "ops") == 2);
}

#[test]
fn ignored_service_ends_its_incident_and_only_on_that_host() {
    for key in ["ignore = ['shop.service']", "labels = { ignored_1 = 'shop.service' }"] {
        let mut driver = mesh(&format!("{WEB}{UNIT}"));
        shop_is(&mut driver, ServiceStatus::Crashed);
        apply(&mut driver, &format!("[[host]]\nname = 'web-2'\n{key}\n"));
        driver.pass(30_000);
        assert_eq!([1, 2].map(|n| driver.host(n).agent.own_checks().count()), [2, 0]);
        assert_eq!(driver.ledger.open_incidents().count(), 0);
        assert!(
            driver.messages().last().is_some_and(|it| it.contains("is ignored now")),
            "{:?}",
            driver.messages()
        );
    }
}

/// Its step has run five minutes ago.
fn with_alert() -> (Driver, Alert) {
    let mut driver =
        mesh(&format!("[[check]]\nname = 'web'\nalert = {{ host = 'web-2' }}\n{}", runbook("web")));
    driver.effects.insert("for web".to_owned(), Effect::InVain);
    let alert =
        Alert::new([("host".to_owned(), "web-2".to_owned())].into(), "", at(driver.now), None)
            .expect("it has a label");
    driver.host(2).verdict = Verdict::Fail;
    driver
        .write(Record::AlertEventsReceived { words: vec![AlertEvent::Fires(alert.clone())] })
        .expect("accepted");
    driver.pass(330_000);
    assert_eq!((driver.steps().len(), called(&driver, "ops")), (1, 0));
    (driver, alert)
}

#[test]
fn late_end_of_an_alert_is_no_failed_repair() {
    let (mut driver, alert) = with_alert();
    let end = AlertEvent::Ended { alert: alert.id(), starts_at: None, at: at(driver.now) };
    driver.write(Record::AlertEventsReceived { words: vec![end] }).expect("accepted");
    driver.pass(2_000);
    shop_is(&mut driver, ServiceStatus::Serving);
    assert_eq!(called(&driver, "ops"), 0);
}

#[test]
fn step_waits_for_the_sender_of_its_alert_but_not_forever() {
    let (mut driver, _) = with_alert();
    driver.pass(180_000);
    assert_eq!(called(&driver, "ops"), 1);
}

#[test]
fn vote_mutes_a_job_that_no_check_selects() {
    for (votes, expected) in [(false, 2), (true, 1)] {
        let mut driver = mesh("");
        jobs::reserve(&mut driver, "work", "");
        for signal in [Signal::Fail(None), Signal::Success, Signal::Fail(None)] {
            jobs::ping(&mut driver, "work", signal);
            driver.pass(40_000);
            if votes {
                jobs::send(
                    &mut driver,
                    JobEvent::Vote { job: JobRef::Name("work".to_owned()), up: false },
                );
            }
        }
        assert_eq!(called(&driver, "ops"), expected, "{:?}", driver.messages());
    }
}

#[test]
fn leftover_check_only_reports_a_crash_that_the_other_runbook_does_not_repair() {
    for (end, count) in [(ServiceStatus::Serving, 0), (ServiceStatus::Crashed, 1)] {
        let mut driver = mesh(&format!("{WEB}{UNIT}{}", runbook("web")));
        shop_is(&mut driver, ServiceStatus::Crashed);
        shop_is(&mut driver, end);
        driver.pass(60_000);
        let all = messages(&driver);
        assert_eq!(all.iter().filter(|it| it.runbook.is_none()).count(), count, "{all:?}");
    }
}

#[test]
fn message_with_a_cause_leaves_out_that_the_service_does_not_run() {
    for (status, has_details) in
        [(ServiceStatus::AnswersWrongly, true), (ServiceStatus::Crashed, false)]
    {
        let mut driver = mesh(WEB);
        shop_is(&mut driver, status);
        let mut message = messages(&driver).remove(0);
        crate::common::calls::explain(&driver, &mut message, "bad port", "");
        assert!(message.text.contains("\nbad port"), "{}", message.text);
        assert_eq!(message.text.contains("as it is"), has_details, "{}", message.text);
        shop_is(&mut driver, ServiceStatus::Serving);
        let over = messages(&driver).remove(1).text;
        assert!(over.starts_with("shop works again on web-2.\nThe incident lasted"), "{over}");
    }
}

#[test]
fn where_selects_a_host_by_its_name_unless_others_have_that_label() {
    let guest = "[[host]]\nname = 'web-3'\nlabels = { host = 'web-2' }\n";
    for (condition, more, steps) in [
        ("'web-2'", "", 1),
        ("'web-1'", "", 0),
        ("{ not = 'web-2' }", "", 0),
        ("{ matches = '2$' }", "", 1),
        ("'web-2'", guest, 0),
    ] {
        let selector = format!("where = {{ host = {condition} }}\n");
        let mut driver = mesh(&format!("{WEB}{selector}{}{selector}{more}", runbook("web")));
        shop_is(&mut driver, ServiceStatus::Crashed);
        assert_eq!(driver.steps().len(), steps, "{condition} {more}");
    }
}

#[test]
fn own_runbook_does_not_hide_the_undo_of_another_check() {
    let undo = "[[runbook]]\nname = 'undo'\non = { check = 'web' }\n[[runbook.step]]\nname = 'undo'\n\
        run = ['hearten', 'repair', 'undo']\napprove = { within = '7d' }\n";
    let mut driver = mesh(&format!("{WEB}{UNIT}{}{undo}", runbook("unit")));
    for details in driver.host(2).details.values_mut() {
        (details.status, details.can_undo) = (Some(ServiceStatus::AnswersWrongly), true);
    }
    driver.host(2).verdict = Verdict::Fail;
    driver.pass(120_000);
    let all = driver.messages().join("\n");
    assert!(all.contains("Undo the change?"), "{all}");
    assert!(all.contains("This runbook has no step for an undo"), "{all}");
}

#[test]
fn end_of_an_incident_does_not_claim_that_a_removed_job_works() {
    let mut driver =
        mesh("[[check]]\nname = 'backup'\njob = 'backup'\ncron = '* * * * *'\ngrace = '10s'\n");
    driver.pass(90_000);
    apply(&mut driver, "[[remove]]\nkind = 'check'\nname = 'backup'\n");
    driver.pass(10_000);
    let titles = Vec::from_iter(messages(&driver).into_iter().map(|it| it.title));
    assert_eq!(titles, ["job \"backup\" did not check in", "job \"backup\" is no longer watched"]);
}

#[test]
fn message_without_another_next_step_says_where_to_look() {
    let mut driver = mesh(WEB);
    shop_is(&mut driver, ServiceStatus::AnswersWrongly);
    let text = messages(&driver).remove(0).text;
    assert!(text.contains("`hearten status shop.service`"), "{text}");
}

#[test]
fn check_without_a_status_says_that_its_service_works_only_if_another_one_sees_it_serve() {
    for (is_absent, of_unit, works) in [
        (false, Some(ServiceStatus::Serving), true),
        (true, Some(ServiceStatus::Serving), false),
        (false, None, false),
    ] {
        let mut driver = mesh(&format!("{WEB}{UNIT}"));
        let details = |status, is_absent| CheckDetails {
            status,
            is_absent,
            service: "shop.service".to_owned(),
            ..Default::default()
        };
        driver.host(2).details.insert("unit".to_owned(), details(of_unit, false));
        for (verdict, own) in [
            (Verdict::Fail, details(Some(ServiceStatus::AnswersWrongly), false)),
            (Verdict::Pass, details(None, is_absent)),
        ] {
            driver.host(2).details.insert("web".to_owned(), own);
            driver.host(2).findings.insert("web".to_owned(), verdict);
            driver.pass(30_000);
        }
        let over = messages(&driver).remove(1).text;
        assert_eq!(over.starts_with("shop works again"), works, "{over}");
    }
}
