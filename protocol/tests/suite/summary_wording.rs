//! The output of a command changes no decision.

use crate::common::{Mesh, driver::Driver, id, sign_report, sign_report_in};
use protocol::{
    agent::{Input, Output, peer_view::View},
    formats::report::SignedReport,
    types::{
        alert::EXPIRED, format::Format, health_report::Report, id::Name, report::CheckDetails,
        verdict::Verdict,
    },
};

const COMMAND: &str = "command = 'true'";
const TCP: &str = "tcp = 'localhost:80'";
const START_DELAY: &str = "starting: it has 2m for its first pass; no data";

fn parent() -> Name {
    Name::parse("parent").expect("a name")
}

/// On host 2, the check "child" fails, and its parent has this result.
fn run(probe: &str, verdict: Verdict, summary: &str) -> Driver {
    let mut mesh = Mesh::of(3);
    mesh.upgrade();
    let documents = format!(
        "[[check]]\nname = 'parent'\nevery = '1s'\nfail_after = 1\n{probe}\n\
         [[check]]\nname = 'child'\nevery = '1s'\ncommand = 'true'\ndepends_on = ['parent']\n\
         [[runbook]]\nname = 'child'\non = {{ check = 'child' }}\n\
         step = [{{ name = 'restart', run = 'true' }}]\n"
    );
    mesh.documents(&documents).expect("valid documents");
    let mut driver = Driver::from_mesh(mesh, 3);
    driver.effects.clear();
    driver.host(2).findings.insert("parent".to_owned(), verdict);
    driver.host(2).summaries.insert("parent".to_owned(), summary.to_owned());
    // Only a built-in probe can tell that a service is starting.
    let is_starting = probe == TCP && verdict == Verdict::Unknown;
    let details = CheckDetails { is_starting, ..CheckDetails::default() };
    driver.host(2).details.insert("parent".to_owned(), details);
    driver.pass(5_000);
    driver.fails(2);
    driver.pass(20_000);
    driver
}

fn published(driver: &Driver) -> Report {
    let latest = driver.outputs.iter().rev().find_map(|output| {
        if let (2, _, Output::Publish(report)) = output { Some(report.clone()) } else { None }
    });
    latest.expect("a report")
}

/// The bytes of the latest report, as text.
fn in_format_9(driver: &Driver) -> String {
    String::from_utf8_lossy(&sign_report_in(2, published(driver), Format(9)).encode()).into_owned()
}

fn view_of(driver: &Driver, report: Report) -> View {
    let mut view = View::default();
    view.hear(&driver.ledger, sign_report(2, report));
    view
}

#[test]
fn output_of_a_command_is_not_read_as_a_state() {
    let outputs = [
        (Verdict::Unknown, "starting: no data"),
        (Verdict::Unknown, START_DELAY),
        (Verdict::Pass, EXPIRED),
    ];
    for (verdict, output) in outputs {
        let driver = run(COMMAND, verdict, output);
        assert_eq!(driver.executed(), [(2, "restart".to_owned())], "{output}");
        let view = driver.hosts[&1].agent.view();
        assert_eq!(view.details(id(2), &parent()), CheckDetails::default());
        assert_eq!(view.check(id(2), &parent()).unwrap().summary, output);
        assert!(
            in_format_9(&driver).contains("\u{1}#"),
            "the previous release would read the wording: {output}"
        );
    }
}

#[test]
fn starting_service_is_known_to_the_leader() {
    let driver = run(TCP, Verdict::Unknown, "starting: db is activating");
    assert_eq!(driver.executed(), []);
    assert!(driver.hosts[&1].agent.view().details(id(2), &parent()).is_starting);
    assert!(in_format_9(&driver).contains("AQEBAQZwYXJlbnQBAQE"));
}

#[test]
fn details_of_a_run_count_and_its_wording_does_not() {
    for (summary, is_starting) in [("starting: no", false), ("not ready", true)] {
        let mut driver = run(TCP, Verdict::Pass, "it answers");
        driver.now += 2_000;
        let now = driver.clock(2);
        // This starts the check, and the driver does not answer.
        driver.host(2).agent.handle(now, Input::Tick);
        let details = CheckDetails { is_starting, ..CheckDetails::default() };
        let (check, verdict, summary) = (parent(), Verdict::Unknown, summary.to_owned());
        driver.tell(2, Input::CheckRan { check, verdict, summary, details });
        let view = view_of(&driver, published(&driver));
        assert_eq!(view.check(id(2), &parent()).unwrap().verdict, verdict);
        assert_eq!(view.details(id(2), &parent()).is_starting, is_starting);
    }
}

#[test]
fn report_with_malformed_details_is_not_read() {
    let driver = run(COMMAND, Verdict::Pass, "fine");
    for details in ["?", "", "AQEJAQ"] {
        let mut report = published(&driver);
        assert_eq!(report.facts.insert("#".to_owned(), details.to_owned()), None);
        assert!(SignedReport::decode(&sign_report_in(2, report, Format(9)).encode()).is_err());
    }
}
