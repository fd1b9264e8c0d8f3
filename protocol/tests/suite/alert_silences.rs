//! Silences: who may create them, what they cover, and when they end.

use crate::common::{
    MESH, Mesh, WEB, at,
    calls::{called, notifier},
    driver::Driver,
    id, name,
};
use protocol::{
    audit::signature_check::SignatureCheck,
    explain,
    ledger::changes::{Change, ChangeKind},
    record::{
        Record,
        alert_silence::{AlertSilence, Matcher},
        operator_command::Action,
    },
    types::{
        alert::{Alert, AlertEvent},
        id::IncidentId,
        refusal::Refusal,
    },
};

const HOUR: u64 = 3_600_000;

/// web-3 is in zone a.
const POLICY: &str =
    "[mesh.silences]\nvia = ['web-1', 'web-4']\nwhere = { zone = ['b', 'c'] }\nlongest = '1h'\n";

/// `matchers` look like `a=b c!=d e=~f`.
pub(crate) fn created(id: &str, matchers: &str, ends_at: u64) -> Record {
    let matchers = matchers.split_whitespace().map(|text| {
        let (label, value) = text.split_once('=').expect("an operator");
        let (is_regex, is_equal) = (value.starts_with('~'), !label.ends_with('!'));
        Matcher::try_new(
            label.trim_end_matches('!'),
            value.trim_start_matches('~'),
            is_regex,
            is_equal,
        )
        .expect("a matcher")
    });
    let silence = AlertSilence {
        id: name(id),
        matchers: matchers.collect(),
        starts_at: at(0),
        ends_at: at(ends_at),
        created_by: "anna".to_owned(),
        comment: "new disk".to_owned(),
    };
    Record::SilenceCreated { silence, replaces: None, client: "oncall".to_owned() }
}

pub(crate) fn expired(id: &str) -> Record {
    Record::SilenceExpired { id: name(id), client: "oncall".to_owned() }
}

fn allowing() -> Mesh {
    let mut mesh = Mesh::ready(4);
    mesh.documents(POLICY).expect("valid");
    mesh
}

fn is_silenced(mesh: &Mesh, incident: IncidentId) -> bool {
    protocol::ledger::hold_back::HoldBack::Silence
        .permits(&mesh.ledger, mesh.incident(incident), at(mesh.now))
        .is_err()
}

#[test]
fn only_hosts_that_operators_have_named_can_change_silences() {
    let record = created("s", "role=web", HOUR);
    assert!(matches!(Mesh::ready(3).refused(1, record.clone()), Refusal::Forbidden { .. }));
    let mut mesh = allowing();
    assert!(matches!(mesh.refused(2, record.clone()), Refusal::Forbidden { .. }));
    mesh.done(1, record);
    assert!(matches!(mesh.refused(2, expired("s")), Refusal::Forbidden { .. }));
}

#[test]
fn silences_are_limited_in_time_size_and_number() {
    let mut mesh = allowing();
    for (matchers, ends_at, why) in [
        ("a=b", 2 * HOUR, "at most 1h"),
        ("host=web-3", HOUR, "no silences for web-3"),
        ("a=b", 1, "in the future"),
        ("", HOUR, "require a label"),
        ("a=~.* b!=c", HOUR, "require a label"),
        ("a=~x{3000}", HOUR, "too complex"),
        (&"a=~b ".repeat(5), HOUR, "at most 4"),
        (&"a=b ".repeat(500), HOUR, "bytes"),
    ] {
        let refusal = mesh.refused(1, created("s", matchers, ends_at)).to_string();
        assert!(refusal.contains(why), "{matchers}: {refusal}");
    }
    for number in 0..256 {
        mesh.done(1, created(&number.to_string(), "a=b", HOUR));
        mesh.done(1, expired(&number.to_string()));
    }
    assert!(mesh.refused(1, created("s", "a=b", HOUR)).to_string().contains("256 silences"));
    mesh.wait(86_400);
    mesh.done(1, created("s", "a=b", mesh.now + HOUR));
    assert_eq!(mesh.ledger.whole().expect("not a slice").silences().len(), 1);
}

#[test]
fn silence_covers_only_matching_incidents_on_allowed_hosts() {
    let mut base = allowing();
    let incidents = [1, 2, 3].map(|host| base.open(host));
    for (matchers, expected) in [
        ("alertname=~.+", [true, true, false]),
        ("host=web-2", [false, true, false]),
        ("check=web zone!=c", [true, false, false]),
        ("host=~web", [false; 3]),
        ("host=web-2 alertname=disk", [false; 3]),
    ] {
        let mut mesh = base.clone();
        mesh.done(1, created("s", matchers, HOUR));
        assert_eq!(incidents.map(|one| is_silenced(&mesh, one)), expected, "{matchers}");
    }
}

#[test]
fn silence_does_not_hold_back_an_operator() {
    let mut mesh = allowing();
    mesh.done(1, created("s", "host=web-2", HOUR));
    let run =
        Action::RunRunbook { runbook: name("restart-web"), peer: id(2), reason: String::new() };
    mesh.order(run).expect("it is opened");
    mesh.assign(IncidentId(mesh.index), 2);
}

#[test]
fn repair_continues_when_the_silence_or_its_permission_ends() {
    let ends: [fn(&mut Mesh); 6] = [
        |mesh| mesh.wait(3_600),
        |mesh| assert!(mesh.apply(1, expired("s")).is_ok()),
        |mesh| assert!(mesh.order(Action::EndMaintenance { name: name("s") }).is_ok()),
        |mesh| assert!(mesh.order(Action::RemovePeer { peer: id(4) }).is_ok()),
        |mesh| assert!(mesh.documents("[mesh]").and(mesh.documents(POLICY)).is_ok()),
        |mesh| assert!(mesh.documents(&POLICY.replace("1h", "1m")).is_ok()),
    ];
    for end in ends {
        let mut mesh = allowing();
        let incident = mesh.open(2);
        mesh.done(4, created("s", "host=web-2", HOUR));
        assert!(matches!(mesh.assign_refused(incident, 2), Refusal::Maintenance { .. }));
        end(&mut mesh);
        mesh.assign(incident, 2);
    }
}

#[test]
fn every_alert_of_an_incident_needs_a_silence() {
    let mut mesh = allowing();
    mesh.documents("[[check]]\nname = 'web'\nalert = { alertname = 'Full' }").expect("valid");
    let alerts =
        [("web-2", "a"), ("web-2.example.com", "b"), ("web-3", "a")].map(|(host, disk)| {
            let labels = [("alertname", "Full"), ("host", host), ("disk", disk)];
            let labels = labels.map(|(key, value)| (key.to_owned(), value.to_owned()));
            Alert::new(labels.into(), "", at(1), Some(at(60_000))).expect("an alert")
        });
    mesh.done(
        1,
        Record::AlertEventsReceived { words: alerts.clone().map(AlertEvent::Fires).into() },
    );
    let incident = mesh.open(2);
    mesh.done(1, created("a", "disk=a", HOUR));
    assert_eq!(alerts.map(|alert| mesh.ledger.silences_of(&alert, at(mesh.now)).len()), [1, 0, 0]);
    assert!(!is_silenced(&mesh, incident));
    mesh.done(1, created("b", "disk=b host=web-2", HOUR));
    let refusal = mesh.assign_refused(incident, 2);
    mesh.done(1, Record::Held { incident, refusal, edit: None });
    mesh.wait(1_800);
    assert_eq!(mesh.ledger.alerts().firing(at(mesh.now)).count(), 0);
    assert!(is_silenced(&mesh, incident), "the end of the alerts must not start the repair");
}

#[test]
fn notifications_and_reminders_wait_for_the_end_of_a_silence() {
    let calling = "[[runbook]]\nname = 'r'\non = { check = 'web' }\nstep = [{ name = 's', notify = 'ops' }]\n";
    for runbook in ["", calling] {
        let ops = notifier("ops", "repeat = '1m'");
        let mut driver = Driver::with(3, &format!("{WEB}{POLICY}{runbook}{ops}"));
        driver.write(created("first", "host=web-2", driver.now + 20_000)).expect("allowed");
        driver.fails(2);
        driver.pass(15_000);
        assert_eq!(called(&driver, "ops"), 0);
        let waiting =
            explain::waiting(&driver.ledger, driver.incident(), Some(id(1)), at(driver.now));
        assert!(waiting.expect("it waits").text.contains("new disk (silenced by anna)"));
        driver.until("called", |driver| called(driver, "ops") == 1);
        driver.write(created("second", "host=web-2", driver.now + 100_000)).expect("allowed");
        driver.pass(95_000);
        assert_eq!(called(&driver, "ops"), 1);
        driver.until("reminded", |driver| called(driver, "ops") == 2);
    }
}

#[test]
fn audit_log_has_each_change_once_and_cannot_blame_an_operator() {
    let mut mesh = allowing();
    for record in [created("s", "host=web-2", HOUR), expired("s")] {
        mesh.done(1, record.clone());
        mesh.done(1, record);
    }
    let mut check = SignatureCheck::new(*MESH);
    assert_eq!(mesh.ledger.changes().after(0).try_for_each(|link| check.push(&link.entry)), Ok(()));
    let newest: Vec<&Change> = mesh.ledger.changes().newest_first().collect();
    let kinds = [ChangeKind::ExpireSilence, ChangeKind::CreateSilence, ChangeKind::Apply];
    assert_eq!([0, 1, 2].map(|place| newest[place].kind), kinds);
    assert!(
        check
            .push(&Change { signatures: newest[2].signatures.clone(), ..newest[1].clone() })
            .is_err()
    );
}

#[test]
fn incident_is_not_silenced_if_matching_takes_too_much_work() {
    let mut mesh = allowing();
    mesh.documents("[[check]]\nname = 'web'\nalert = { host = 'web-2' }").expect("valid");
    let labels = [("host".to_owned(), "web-2".to_owned()), ("long".to_owned(), "x".repeat(4_000))];
    let alert = Alert::new(labels.into(), "", at(1), None).expect("an alert");
    mesh.done(1, Record::AlertEventsReceived { words: vec![AlertEvent::Fires(alert)] });
    let incident = mesh.open(2);
    mesh.done(1, created("z", "host=web-2", HOUR));
    for slow in ["a", "b", "c", "d", "e"] {
        assert!(is_silenced(&mesh, incident));
        mesh.done(1, created(slow, "long=~.*y", HOUR));
    }
    assert!(!is_silenced(&mesh, incident));
}
