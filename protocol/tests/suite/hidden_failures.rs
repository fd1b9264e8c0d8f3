//! No failure stays hidden: it is repaired, or someone learns of it.

use crate::common::{CALL, WEB, at, calls::notifier, driver::Driver, id, jobs, name};
use protocol::{
    agent::Output,
    codec,
    record::Record,
    types::{
        alert::{Alert, AlertEvent},
        incident_state::IncidentState::{HandedOver, Resolved},
        job::Signal,
        verdict::Verdict,
    },
};

fn restarting(check: &str, keys: &str) -> Driver {
    let runbook = format!(
        "[[runbook]]\nname = 'fix'\non = {{ check = 'web' }}\n{keys}\n[[runbook.step]]\nname = 'restart'\nrun = 'true'\n"
    );
    Driver::with(3, &format!("{check}{runbook}{CALL}"))
}

#[test]
fn repair_that_is_needed_again_and_again_goes_on_with_one_warning() {
    let mut mesh = restarting(WEB, "");
    for count in 1..=8 {
        mesh.fails(2);
        mesh.until_state(count, Resolved);
        mesh.pass(300_000);
        assert_eq!(mesh.messages().len(), usize::from(count >= 3));
    }
    assert_eq!(mesh.steps().len(), 8);
    assert!(mesh.messages()[0].contains("again and again"), "{:?}", mesh.messages());
}

#[test]
fn lasting_failure_ends_flapping() {
    let mut mesh = restarting("[[check]]\nname = 'web'\ncommand = 'true'\n", "");
    mesh.pass(15_000);
    for verdict in [[Verdict::Fail, Verdict::Pass]; 3].concat() {
        mesh.host(2).verdict = verdict;
        mesh.pass(30_000);
    }
    assert!(mesh.steps().is_empty());
    mesh.fails(2);
    mesh.pass(150_000);
    assert_eq!(mesh.steps(), ["restart"]);
}

#[test]
fn report_of_any_size_gets_through_with_its_failures() {
    let long = "x".repeat(55);
    let checks = (0..900).map(|n| {
        format!("[[check]]\nname = 'a{n}{long}'\ncommand = 'true'\nwhere = {{ zone = 'c' }}\n")
    });
    let mut mesh = restarting(&(checks.collect::<String>() + WEB), "");
    mesh.pass(1_500);
    mesh.host(2).findings.insert("web".to_owned(), Verdict::Fail);
    mesh.until("a step runs", |mesh| !mesh.steps().is_empty());
    let is_large = |output: &Output| matches!(output, Output::Publish(it) if codec::encode(it).len() > 32 << 10);
    assert_eq!(mesh.count(is_large), 0);
    let report = mesh.hosts[&1].agent.view().report(id(2)).unwrap();
    assert!(report.checks.len() < 900 && report.checks.contains_key(&name("web")));
}

#[test]
fn missed_job_without_a_check_is_reported() {
    let mut mesh = Driver::with(2, &notifier("ops", ""));
    jobs::reserve(&mut mesh, "backup", "");
    jobs::ping(&mut mesh, "backup", Signal::Success);
    jobs::wait(&mut mesh, 26 * 3_600);
    let [message] = mesh.messages()[..] else { panic!("{:?}", mesh.messages()) };
    assert!(message.contains("backup") && message.contains("no check selects"), "{message}");
    jobs::ping(&mut mesh, "backup", Signal::Success);
    mesh.until_state(1, Resolved);
}

#[test]
fn alert_finds_its_host_by_any_label_or_is_reported() {
    for (labels, host) in [
        (&[("host", "elsewhere"), ("instance", "web-2:9100")][..], Some(2)),
        (&[("hostname", "WEB-3.example.com.")], Some(3)),
        (&[("instance", "10.0.0.2:9100")], Some(2)),
        (&[("instance", "db-9:9100")], None),
        (&[], None),
    ] {
        let check = "[[check]]\nname = 'down'\nalert = { alertname = 'Down' }\n";
        let mut mesh = Driver::with(3, &format!("{check}{}", notifier("ops", "")));
        for name in ["Down", "Other"] {
            let labels = labels.iter().copied().chain([("alertname", name)]);
            let labels = labels.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
            let words =
                vec![AlertEvent::Fires(Alert::new(labels, "", at(mesh.now), None).unwrap())];
            mesh.write(Record::AlertEventsReceived { words }).unwrap();
        }
        mesh.until_state(1, HandedOver);
        mesh.pass(60_000);
        assert_eq!(
            mesh.incident().trigger.check().map(|_| mesh.incident().peer),
            host.map(id),
            "{labels:?}"
        );
        assert_eq!(mesh.messages().len(), 1);
        assert_eq!(mesh.ledger.unmatched_alerts(at(mesh.now)), 1 + usize::from(host.is_none()));
    }
}
