//! The wording of the pages, and what they fold or hide.

use super::{
    hosts::unfolded,
    incident::approve_command,
    view::View,
    widgets::{duration, with_local_times},
};
use crate::web::from_hosts::FromHosts;
use axum::http::Uri;
use node_api::views::{
    services::ServiceRow,
    test_fixtures::{Sample, at},
};
use protocol::types::{
    id::Name, report::CheckDetails, service_health::ServiceHealth, service_status::ServiceStatus,
    verdict::Verdict,
};
use std::time::Duration;

fn page(sample: &Sample, path: &str) -> String {
    String::from_utf8(super::html(&sample.agent, sample.now(), path).unwrap()).unwrap()
}

#[track_caller]
fn shows(sample: &Sample, path: &str, text: &str) {
    let page = page(sample, path);
    assert!(page.contains(text), "{page}");
}

#[test]
fn checks_are_named_after_what_they_watch() {
    let (sample, from_hosts) = (Sample::quiet(), FromHosts::default());
    let view = View::new(&sample.agent, sample.now(), &Uri::from_static("/"), &from_hosts);
    for (check, subject) in [
        ("sites:http://shop.example/", "shop.example"),
        ("services:cron.service", "cron.service"),
        ("disk:/var", "disk /var"),
        ("web", "web"),
    ] {
        let recurring = super::history::problem(&view, &format!("web-1/{check}"));
        assert_eq!(recurring, format!("web-1/{subject}"));
        let check = Name::parse_derived(check).unwrap();
        assert_eq!(view.subject(sample.agent.info().id, &check), subject);
    }
}

#[test]
fn incident_leads_with_its_subject_until_after_its_end() {
    let mut sample = Sample::with_failing_check();
    shows(&sample, "/hosts", ">check &quot;web-alive&quot; fails<");
    sample.resolve();
    shows(&sample, "/incidents", " &quot;web-alive&quot; failed<");
}

#[test]
fn texts_keep_their_spelling_and_lose_the_milliseconds() {
    let text = with_local_times(&format!("localhost is down ({}).", at(0))).into_string();
    assert!(text.starts_with("localhost is down (<time"), "{text}");
    assert!(text.ends_with(">Nov 21 02:00</time>)."), "{text}");
    assert_eq!(duration(Duration::from_millis(312)), "0.3\u{a0}s");
}

#[test]
fn approval_of_an_undo_names_the_change() {
    assert_eq!(approve_command("INC-7", "1f2e"), "hearten approve INC-7 --change 1f2e");
    assert_eq!(approve_command("INC-7", ""), "hearten approve INC-7");
}

#[test]
fn lists_hide_what_no_host_uses() {
    let mut sample = Sample::quiet();
    sample.vote(&[1], Some(1));
    let lists = [("/checks", "/checks/web-alive"), ("/runbooks", "/runbooks/restart-web")];
    for (list, link) in lists {
        shows(&sample, list, link);
    }
    sample.remove("web-1");
    sample.remove("web-2");
    for (list, link) in lists {
        assert!(!page(&sample, list).contains(link));
        shows(&sample, list, "Show 1 that no host uses");
        shows(&sample, &format!("{list}?unused=show"), link);
        shows(&sample, &format!("{list}?q=web"), link);
    }
}

#[test]
fn host_page_folds_details_but_no_problems() {
    assert_eq!([unfolded(8, 6), unfolded(9, 7), unfolded(20, 0)], [8, 2, 20]);
    shows(&Sample::quiet(), "/hosts/web-1", "<details><summary>Labels and facts");
}

#[test]
fn drill_page_has_the_warnings_of_the_command() {
    use protocol::drill_report::{DrillReport, Warning, WarningKind};
    let warning = Warning::new(WarningKind::Harm, "it reboots all hosts".to_owned(), "add a limit");
    let report = DrillReport { warnings: vec![warning], ..DrillReport::default() };
    let (sample, from_hosts) =
        (Sample::quiet(), FromHosts { drill: Some(Ok(report)), ..FromHosts::default() });
    let page = super::html_with(&sample.agent, sample.now(), "/drill", &from_hosts).unwrap();
    let page = String::from_utf8(page).unwrap();
    assert!(
        page.contains("The drill found 1 warning") && page.contains("reboots all hosts"),
        "{page}"
    );
}

#[test]
fn list_of_checks_shows_a_failed_job() {
    use protocol::{
        record::Record,
        types::job::{JobEvent, JobRef, Ping, Signal},
    };
    let mut sample =
        Sample::with_documents("[[check]]\nname = 'backup'\njob = 'backup'\ncron = '30 2 * * *'");
    for (signal, mark) in [(Signal::Success, "well"), (Signal::Fail(Some(3)), "gone")] {
        let (job, at) = (JobRef::Name("backup".to_owned()), sample.now().wall);
        let words = vec![JobEvent::Ping(Ping { job, at, signal, run: None, body: String::new() })];
        sample.try_commit(1, Record::JobEventsReceived { words, nonce: None }).unwrap();
        shows(&sample, "/checks", &format!("{mark}\"></i><a href=\"/checks/backup"));
    }
}

#[test]
fn results_of_a_silent_host_are_not_green() {
    let (mut sample, green) = (Sample::quiet(), "well\"></i><a href=\"/checks/web-alive");
    sample.report(2, Verdict::Pass, 20);
    shows(&sample, "/hosts/web-1", green);
    sample.hear(2, false);
    assert!(!page(&sample, "/hosts/web-1").contains(green));
    shows(&sample, "/checks/web-alive", "<dd>unknown</dd>");
}

#[test]
fn each_view_shows_the_same_health() {
    use ServiceStatus::{Busy, Crashed, Serving, Starting, Stopped};
    use Verdict::{Fail, Pass, Unknown, Warn};
    let of = |status, is_confirming| CheckDetails {
        status: Some(status),
        service: "shop".to_owned(),
        is_starting: status == Starting,
        is_confirming,
        ..CheckDetails::default()
    };
    // The report, whether its host is heard, and then the state, its mark, and how its time counts.
    for (verdict, details, is_heard, state, mark, counted) in [
        (Pass, of(Serving, false), true, "serving", "well", Pass),
        (Pass, of(Serving, true), true, "confirming", "lone", Fail),
        (Unknown, of(Starting, true), true, "confirming", "lone", Fail),
        (Unknown, of(Starting, false), true, "starting", "lone", Unknown),
        (Warn, of(Stopped, false), true, "stopped", "lone", Fail),
        (Fail, of(Busy, false), true, "busy", "gone", Fail),
        (Fail, of(Crashed, false), true, "crashed", "gone", Fail),
        (Pass, of(Serving, false), false, "unreachable", "gone", Pass),
    ] {
        let mut sample = if is_heard { Sample::quiet() } else { Sample::with_silence() };
        assert_eq!(ServiceHealth::in_history(verdict, &details), counted, "{state}");
        sample.report_details(3, verdict, 20, details);
        sample.hear(3, is_heard);
        let rows = ServiceRow::all(&sample.agent);
        assert_eq!(rows[0].summary(), format!("{state} on web-2"));
        for (path, link) in [
            ("/", "<a href=\"/services?name=shop"),
            ("/services", "<a href=\"/services?name=shop"),
            ("/services?name=shop", "shop "),
            ("/checks", "<a href=\"/checks/web-alive"),
            ("/checks/web-alive", "<a href=\"?host=web-2"),
        ] {
            shows(&sample, path, &format!("{mark}\"></i>{link}"));
        }
        let is_calm = page(&sample, "/").contains("good\"></i>No action needed");
        assert!(!is_calm || ["serving", "starting"].contains(&state), "{state}");
        assert!(!page(&sample, "/").contains("cannot be run") || state == "starting");
    }
}

#[test]
fn service_of_a_host_that_is_only_unheard_is_unknown() {
    let mut sample = Sample::quiet();
    let (status, service) = (Some(ServiceStatus::Serving), "shop".to_owned());
    sample.report_details(
        2,
        Verdict::Pass,
        20,
        CheckDetails { status, service, ..Default::default() },
    );
    sample.hear(2, false);
    assert_eq!(ServiceRow::all(&sample.agent)[0].summary(), "unknown on web-1");
    shows(&sample, "/checks", "lone\"></i><a href=\"/checks/web-alive");
    sample.stop("web-1");
    shows(&sample, "/checks", "lone\"></i><a href=\"/checks/web-alive");
}
