//! A risk is said once and wakes no one, and a letter comes once a week.

use crate::common::{
    at,
    calls::{messages, notifier},
    driver::{Driver, Effect},
    ordered,
};
use protocol::{
    agent::{
        Notification,
        risks::{report_latest_change, report_risks},
    },
    record::{Record, operator_command::Action},
    types::{
        report::CheckDetails,
        risk::{Risk, RiskId, RiskKind},
        service_status::ServiceStatus,
        verdict::Verdict,
    },
};

const HOUR: u64 = 3_600_000;
const PAGER: &str = "[[notifier]]\nname = 'pager'\nkind = 'pagerduty'\nrouting_key = 'secret:pd'\n";
const SHOP: &str = r#"
check = [{ name = "shop", tcp = "127.0.0.1:80", service = "shop", every = "5s", flapping = false }]

[[runbook]]
name     = "shop"
on       = { check = "shop" }
repeat   = { within = "0s" }
cooldown = "1s"
step = [
    { name = "heal", run = ["hearten", "repair", "heal", "shop"] },
    { name = "anyway", run = ["hearten", "repair", "heal", "shop"], approve = { within = "7d" } },
]
"#;

fn mesh(more: &str) -> Driver {
    let mut driver = Driver::with(3, &format!("{SHOP}{more}{}", notifier("ops", "")));
    (1..=3).for_each(|host| report(&mut driver, host, &[]));
    driver.pass(70_000);
    driver
}

fn risk(name: &str) -> Risk {
    Risk {
        id: RiskId::of(RiskKind::Boot, &[name]),
        kind: RiskKind::Boot,
        subject: name.to_owned(),
        effect: format!("{name} won't come back after a reboot"),
        cause: "it is not enabled".to_owned(),
        command: format!("systemctl enable {name}"),
        is_near: false,
    }
}

fn report(driver: &mut Driver, host: u64, risks: &[Risk]) {
    report_risks(&mut driver.host(host).agent, risks);
}

fn about(driver: &Driver, subject: &str) -> Vec<Notification> {
    messages(driver).into_iter().filter(|it| it.facts["check"] == subject).collect()
}

fn wait(driver: &mut Driver, hours: u64) {
    driver.now += hours * HOUR;
    driver.pass(70_000);
}

#[test]
fn hosts_share_one_message_that_no_restart_and_no_new_leader_repeats() {
    let driver = &mut mesh("");
    (2..=3).for_each(|host| report(driver, host, &[risk("feed")]));
    driver.pass(60_000);
    driver.restart(2);
    driver.elect(3);
    wait(driver, 1);
    report(driver, 2, &[risk("feed")]);
    wait(driver, 1);
    let [said] = &about(driver, "risk")[..] else { panic!("{:#?}", driver.messages()) };
    let expected = format!(
        "feed won't come back after a reboot on web-2, web-3.\nCause: it is not enabled.\n\
        Run `systemctl enable feed` on web-2. To dismiss it: `hearten ignore {} --host web-2`",
        risk("feed").id
    );
    assert_eq!((&said.text, said.facts["severity"].as_str()), (&expected, "info"));
    assert_eq!(said.facts["story cause"], "Cause: it is not enabled.");
    report(driver, 2, &[]);
    (0..2).for_each(|_| wait(driver, 1));
    report(driver, 2, &[risk("feed")]);
    driver.pass(60_000);
    assert_eq!(about(driver, "risk").len(), 2, "it had been cured");
}

#[test]
fn pager_only_hears_of_a_risk_that_is_near() {
    let driver = &mut mesh(PAGER);
    for (is_near, expected) in
        [(false, &["ops"][..]), (true, &["ops", "ops", "pager"]), (false, &["ops", "ops", "pager"])]
    {
        report(driver, 2, &[Risk { is_near, ..risk("feed") }]);
        driver.pass(60_000);
        let told = about(driver, "risk");
        assert_eq!(Vec::from_iter(told.iter().map(|it| it.notifier.as_str())), expected);
    }
}

#[test]
fn many_risks_share_a_message_and_a_dismissed_one_is_left_out() {
    let driver = &mut mesh(&format!(
        "[[host]]\nname = 'web-2'\nlabels = {{ ignored_1 = '{}' }}\n",
        risk("d").id
    ));
    report(driver, 2, &["a", "b", "c", "d"].map(risk));
    driver.pass(60_000);
    assert_eq!(
        Vec::from_iter(about(driver, "risk").into_iter().map(|it| it.title)),
        ["3 risks found"]
    );
    let text = about(driver, "risk").remove(0).text;
    assert_eq!(text.matches("on web-2: it is not enabled.\n").count(), 3, "{text}");

    for host in [1, 3] {
        report(driver, host, &Vec::from_iter((0..8).map(|it| risk(&format!("feed{host}{it}")))));
    }
    driver.pass(60_000);
    let text = about(driver, "risk").remove(1).text;
    assert_eq!(text.matches("is not enabled").count(), 12, "{text}");
    assert!(text.ends_with("`hearten doctor` has 4 more, and the cures."), "{text}");
}

fn outage(driver: &mut Driver, host: u64, needs_person: bool) {
    let heal = if needs_person { Effect::Fails } else { Effect::Heals };
    driver.effects.extend([("heal".to_owned(), heal), ("anyway".to_owned(), Effect::Heals)]);
    let (status, service) = (Some(ServiceStatus::Frozen), "shop.service".to_owned());
    driver
        .host(host)
        .details
        .insert("shop".to_owned(), CheckDetails { status, service, ..Default::default() });
    driver.host(host).verdict = Verdict::Fail;
    driver.pass(90_000);
    if needs_person {
        let incident = driver.ledger.open_incidents().next().expect("it asks").id;
        let order = ordered(incident.0, at(driver.now + HOUR), Action::Approve { incident });
        driver.write(Record::Ordered { order }).expect("it is taken");
    }
    driver.until("its end", |it| it.ledger.open_incidents().next().is_none());
}

#[test]
fn thirty_days_with_many_leaders_have_four_letters() {
    let driver = &mut mesh("");
    for day in 0..30 {
        match day {
            1 => outage(driver, 2, false),
            9 => {
                let at = driver.clock(2).wall;
                report_latest_change(&mut driver.host(2).agent, Some(at));
            }
            15..=17 => outage(driver, 3, true),
            22 => report(driver, 1, &[risk("feed")]),
            _ => {}
        }
        driver.elect(1 + day % 3);
        wait(driver, 24);
    }
    let letters = Vec::from_iter(about(driver, "letter").into_iter().map(|it| it.text));
    let expected = [
        "Your week: 1 healed, 0 needed you, 0 risks.\nHealed without you:\n- shop on web-2",
        "Your week: 0 healed, 0 needed you, 0 risks.\nNothing has failed.\nChanged, see `hearten changes`:\n- web-2",
        "Your week: 0 healed, 3 needed you, 0 risks.\nKeeps failing:\n- shop on web-3, 3 times\nA standing approval would \
        have spared 3 pages: `hearten approve --always --service shop.service --host web-3`",
        "Your week: 0 healed, 0 needed you, 1 risk.\nNothing has failed.\nWill break, see `hearten doctor`:\n\
        - feed won't come back after a reboot on web-1",
    ];
    assert_eq!(letters, expected);
}

#[test]
fn letter_can_be_switched_off() {
    let driver = &mut mesh("[mesh]\nno_letter = true\n");
    (0..2).for_each(|_| wait(driver, 200));
    assert_eq!(about(driver, "letter"), []);
}
