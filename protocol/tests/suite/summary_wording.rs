//! The output of a command changes no decision, whichever releases the mesh has.

use crate::common::{Mesh, driver::Driver, id, sign_report};
use protocol::{
    agent::{Input, Output, peer_view::View},
    types::{
        alert::EXPIRED, format::Format, health_report::Report, id::Name, report::CheckDetails,
        verdict::Verdict,
    },
};

const FORMATS: [Format; 2] = [Format(6), Format::NEWEST];
const COMMAND: &str = "command = 'true'";
const TCP: &str = "tcp = 'localhost:80'";
const START_DELAY: &str = "starting: it has 2m for its first pass; no data";

fn parent() -> Name {
    Name::parse("parent").expect("a name")
}

/// On host 2, the check "child" fails, and its parent has this result.
fn run(format: Format, probe: &str, verdict: Verdict, summary: &str) -> Driver {
    let mut mesh = Mesh::of(3);
    mesh.upgrade_to(format);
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
    for format in FORMATS {
        for (verdict, output) in outputs {
            let driver = run(format, COMMAND, verdict, output);
            assert_eq!(driver.executed(), [(2, "restart".to_owned())], "{format}: {output}");
            let view = driver.hosts[&1].agent.view();
            assert_eq!(view.details(id(2), &parent()), CheckDetails::default());
            // The space keeps a leader of release 0.2.0 from reading the wording.
            let space = if format == Format(6) { " " } else { "" };
            assert_eq!(view.check(id(2), &parent()).unwrap().summary, format!("{space}{output}"));
        }
    }
}

#[test]
fn starting_service_is_known_to_the_leader_in_each_format() {
    for format in FORMATS {
        let driver = run(format, TCP, Verdict::Unknown, "starting: db is activating");
        assert_eq!(driver.executed(), []);
        let (view, sent) = (driver.hosts[&1].agent.view(), published(&driver));
        assert!(view.details(id(2), &parent()).is_starting);
        assert!(
            sent.checks[&parent()].summary.starts_with("starting: "),
            "older hosts read the summary"
        );
        let details = (format > Format(6)).then_some("AQEBAQZwYXJlbnQBAQE");
        assert_eq!(sent.facts.get("#").map(String::as_str), details);
        assert!(!view.report(id(2)).unwrap().facts.contains_key("#"), "users see the facts");
    }
}

#[test]
fn details_of_a_run_count_and_its_wording_does_not() {
    for (summary, is_starting) in [("starting: no", false), ("not ready", true)] {
        let mut driver = run(Format::NEWEST, TCP, Verdict::Pass, "it answers");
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
fn command_on_an_older_host_is_only_starting_in_the_words_of_its_agent() {
    let driver = run(Format(6), COMMAND, Verdict::Unknown, "no data");
    for (summary, is_starting) in [("starting: no data", false), (START_DELAY, true)] {
        let mut report = published(&driver);
        summary.clone_into(&mut report.checks.get_mut(&parent()).unwrap().summary);
        assert_eq!(view_of(&driver, report).details(id(2), &parent()).is_starting, is_starting);
    }
}

#[test]
fn report_with_malformed_details_is_dropped() {
    let driver = run(Format::NEWEST, COMMAND, Verdict::Pass, "fine");
    for details in ["?", "", "AQEJAQ"] {
        let mut report = published(&driver);
        assert_eq!(report.facts.insert("#".to_owned(), details.to_owned()), None);
        let view = view_of(&driver, report);
        assert_eq!((view.dropped, view.report(id(2))), (1, None));
    }
}
