//! A step gets the credit only if nothing else explains the recovery, and advice needs evidence.

use crate::common::{
    WEB, at,
    driver::{Driver, Effect},
    name, ordered,
};
use protocol::{
    ledger::{incident::Fact, track_record::TrackRecord},
    record::{Entry, Record, operator_command::Action},
    types::verdict::Verdict,
};

fn mesh(keys: &str, effects: &[(&str, Effect)]) -> Driver {
    let step = |(name, _): &(&str, Effect)| {
        format!("[[runbook.step]]\nname = '{name}'\nrun = '{name}'\nsettle = '10s'\n")
    };
    let steps: String = effects.iter().map(step).collect();
    let text = format!(
        "{WEB}flapping = false\n[[check]]\nname = 'other'\ncommand = 'true'\nevery = '1s'\nflapping = false\n\
         [[runbook]]\nname = 'web'\non = {{ check = 'web' }}\ncooldown = '0s'\n{keys}\n{steps}"
    );
    let mut driver = Driver::with(2, &text);
    driver.effects.extend(effects.iter().map(|(name, effect)| ((*name).to_owned(), *effect)));
    driver.host(2).findings.insert("other".to_owned(), Verdict::Pass);
    driver.pass(2_000);
    driver
}

fn record(driver: &Driver) -> TrackRecord {
    let mut runbooks = driver.ledger.documents().runbooks();
    let runbook = runbooks.find(|it| it.name == name("web")).expect("applied");
    TrackRecord::of(&driver.ledger, runbook, at(driver.now))
}

fn until_over(driver: &mut Driver) {
    driver.until("the end", |driver| driver.ledger.open_incidents().next().is_none());
}

#[test]
fn slow_start_is_not_skipped_because_a_second_step_ran_meanwhile() {
    for (second, reason, next) in [
        (
            Effect::InVain,
            "after step \"restart\" and step \"clean\"; either may have helped",
            "restart",
        ),
        (Effect::Heals, "after step \"clean\"", "clean"),
    ] {
        let mut driver = mesh("", &[("restart", Effect::InVain), ("clean", second)]);
        driver.fails(2);
        driver.until("both steps", |driver| driver.executed().len() == 2);
        driver.pass(5_000);
        driver.host(2).verdict = Verdict::Pass;
        until_over(&mut driver);
        let last = &driver.incident().timeline.last().expect("resolved").fact;
        assert!(matches!(last, Fact::Resolved(text) if text.ends_with(reason)), "{last:?}");
        let (record, is_known) = (record(&driver), second == Effect::Heals);
        assert!(record.steps.iter().all(|step| step.helped.of == u32::from(is_known)));
        assert_eq!(record.advice.concat().contains("either of two steps"), !is_known);
        driver.pass(30_000);
        driver.fails(2);
        driver.until("another step", |driver| driver.executed().len() == 3);
        assert_eq!(driver.steps()[2], next);
    }
}

#[test]
fn auto_is_only_advised_for_a_step_that_helps_for_good_and_does_no_harm() {
    // The seconds before the approval, before the recovery, and between two incidents.
    for (waits, takes, pause, harms, advice) in [
        (0, 0, 700, false, "promote it to `auto`"),
        (40, 6, 700, false, "promote it to `auto`"),
        (0, 6, 700, false, "keep `ask`: in 10 of 10 repairs, the problem may have ended by itself"),
        (0, 0, 20, false, "keep `ask`: the problem came back within ten minutes after 9 of 10"),
        (0, 0, 700, true, "keep `ask`: another check of the host failed after 10 of 10"),
    ] {
        let effect = if takes == 0 { Effect::Heals } else { Effect::InVain };
        let mut driver = mesh("mode = 'ask'\nrepeat = { within = '0s' }", &[("restart", effect)]);
        for round in 1..=10 {
            driver.fails(2);
            let asking = |driver: &Driver| {
                driver.ledger.open_incidents().find_map(|one| Some((one.id, one.asked?.until)))
            };
            driver.until("the question", |driver| asking(driver).is_some());
            driver.pass(waits * 1_000);
            let ((incident, until), host) = (asking(&driver).expect("open"), "web-2".to_owned());
            let (runbook, reason) = (name("web"), String::new());
            let action = Action::ApproveRequest { incident, runbook, host, step: 0, until, reason };
            let order = ordered(round, at(driver.now), action);
            driver.write(Record::Ordered { order }).expect("signed");
            driver.until("the step", |driver| u64::try_from(driver.executed().len()) == Ok(round));
            driver.pass(takes * 1_000);
            driver.host(2).verdict = Verdict::Pass;
            until_over(&mut driver);
            for verdict in [Verdict::Fail, Verdict::Pass].into_iter().filter(|_| harms) {
                driver.host(2).findings.insert("other".to_owned(), verdict);
                driver.pass(5_000);
            }
            driver.now += pause * 1_000;
            driver.pass(2_000);
        }
        let found = record(&driver).advice;
        assert!(found[0].starts_with(advice), "{found:?}");
    }
}

#[test]
fn step_gets_no_credit_for_what_a_boot_has_cured() {
    for has_booted in [false, true] {
        let mut driver = mesh("", &[("restart", Effect::InVain)]);
        let boot = |driver: &mut Driver, id: &str| {
            let peer = crate::common::id(2);
            let record = Record::HostRebooted { peer, boot_id: id.to_owned() };
            driver
                .commit(Entry { at: at(driver.now), by: peer, term: driver.term, record })
                .1
                .unwrap();
        };
        boot(&mut driver, "first");
        driver.fails(2);
        driver.until("the step", |driver| driver.executed().len() == 1);
        driver.pass(2_000);
        boot(&mut driver, if has_booted { "second" } else { "first" });
        driver.host(2).verdict = Verdict::Pass;
        until_over(&mut driver);
        assert_eq!(driver.incident().was_repaired_automatically(), !has_booted);
        assert_eq!(driver.history().contains("after a boot"), has_booted, "{}", driver.history());
    }
}
