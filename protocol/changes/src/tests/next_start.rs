//! The risks of the next start.

use super::*;
use crate::{Lack, NextStart, Outlook, OwnTest, StartHost, TestRun};

const SETTINGS: &str = "/srv/shop/shop.conf";

impl StartHost for Copies {
    fn groups_of(&self, uid: u32) -> Vec<u32> {
        vec![uid]
    }

    fn is_well_formed(&self, path: &str, text: &str) -> Option<bool> {
        path.ends_with(".json").then(|| text.ends_with('}'))
    }

    fn is_usual_port(&self, port: u16) -> bool {
        port == 8080
    }

    fn day_of(&self, _at: Timestamp) -> String {
        "on Monday".to_owned()
    }

    fn command(&self, words: &[&str]) -> String {
        words.join(" ")
    }
}

fn shop() -> Server {
    let mut server = Server::with_application();
    (server.shop().users, server.shop().folders) = ([33].into(), ["/srv/shop".to_owned()].into());
    for (name, text) in [
        ("main.py", "import orders\n# import old\nread('prices.json')"),
        ("shop.conf", "key /srv/shop/moved.key\ninclude_if_exists /srv/shop/local.conf"),
        ("prices.json", "{}"),
    ] {
        server.write(&format!("/srv/shop/{name}"), text, 1);
    }
    for name in ["orders.py", "old.py", "moved.key", "local.conf"] {
        server.write(&format!("/srv/shop/{name}"), "text", 1);
    }
    server
}

fn outlook(server: &Server, lacks: &[Lack], tests: &[OwnTest]) -> Outlook {
    let start = NextStart {
        history: &server.history,
        name: "shop.service",
        service: &server.services["shop.service"],
        services: &server.services,
        host: &Copies,
        relations: &Copies,
        start_host: &Copies,
    };
    start.outlook(&start.changes(), (lacks, "/usr/bin/gunicorn main:app"), (tests, &[]))
}

fn causes(server: &Server) -> Vec<String> {
    outlook(server, &[], &[]).risks.into_iter().map(|it| it.cause).collect()
}

#[test]
fn removed_file_is_a_risk_only_if_the_service_names_it() {
    for (name, is_needed) in [
        ("main.py", true),
        ("orders.py", true),
        ("prices.json", true),
        ("old.py", false),
        ("local.conf", false),
    ] {
        let mut server = shop();
        server.put(&format!("/srv/shop/{name}"), None, "", 500);
        let Outlook { risks, unchecked } = outlook(&server, &[], &[]);
        assert_eq!(
            (risks.len(), unchecked.len()),
            (is_needed.into(), (!is_needed).into()),
            "{name}"
        );
    }
}

#[test]
fn risk_names_the_change_and_its_cure() {
    let mut server = shop();
    server.touch("/srv/shop/moved.key", TouchKind::Removed, 500);
    server.put("/srv/shop/moved.key", None, "", 500);
    let risk = outlook(&server, &[], &[]).risks.remove(0);
    assert_eq!(risk.effect, "shop won't survive its next restart");
    assert_eq!(
        risk.cause,
        "/srv/shop/moved.key was renamed on Monday, by the user anna, and the service needs it"
    );
    assert_eq!(risk.command, "mv -nT /srv/shop/old /srv/shop/moved.key");
}

#[test]
fn code_that_now_links_to_nothing_is_a_risk_without_a_mention() {
    let mut server = shop();
    server.write("/srv/shop/gone", "run Shop", 1);
    server.put("/srv/shop/gone", Some(Kind::Link), "new", 500);
    assert_eq!(causes(&server).len(), 1);
}

#[test]
fn change_that_it_has_loaded_is_no_risk() {
    let mut server = shop();
    server.put("/srv/shop/orders.py", None, "", 500);
    server.shop().record_load(at(600));
    assert_eq!(outlook(&server, &[], &[]), Outlook::default());
}

#[test]
fn lost_access_counts_for_its_user_and_not_for_root() {
    for (user, mode, count) in [(33, 0o600, 1), (33, 0o664, 0), (0, 0o600, 0)] {
        let mut server = shop();
        server.shop().users = [user].into();
        let state = Some(State { mode, content: "text".to_owned(), ..State::default() });
        let seen = Sighting { state, changed_at: at(500), ..Sighting::default() };
        server.history.record(&Subject::File("/srv/shop/orders.py".to_owned()), seen, at(500));
        assert_eq!(causes(&server).len(), count, "{user} {mode:o}");
    }
}

#[test]
fn edit_without_a_test_needs_a_mistake_that_any_program_would_find() {
    for (path, text, expected) in [
        ("/srv/shop/prices.json", "{", Some("it now has a syntax error")),
        ("/srv/shop/prices.json", "{ }", None),
        (SETTINGS, "key /srv/shop/gone", Some("it now names a path that doesn't exist")),
        (SETTINGS, "key /srv/shop/other.key", None),
    ] {
        let mut server = shop();
        server.write(path, text, 500);
        let found = causes(&server);
        assert_eq!(found.len(), expected.iter().len(), "{found:?}");
        assert!(found.iter().zip(expected).all(|(cause, end)| cause.ends_with(end)), "{found:?}");
    }
}

#[test]
fn edit_must_keep_the_ports_that_are_in_use_and_the_names_that_the_code_reads() {
    for (before, after, expected) in [
        ("port 9000", "port 9001", Some("it would no longer listen on port 9000")),
        ("port 9000", "", Some("it would no longer listen on port 9000")),
        ("port 9000", "port = 9000", None),
        ("port 8080", "", None),
        (
            "cache localhost:80",
            "cache localhost:81",
            Some("it would no longer reach nginx.service on port 80"),
        ),
        ("cache localhost:80", "", None),
        ("limit 5000", "limit 6000", None),
        ("[STORE]", "[STOER]", Some("/srv/shop/orders.py needs STORE")),
        ("STORE=a", "STORE=b", None),
        ("COLOR=red", "", None),
    ] {
        let mut server = shop();
        server.shop().ports.insert(8080);
        server.write("/srv/shop/orders.py", "a = all['STORE']\nb = all['COLOR'] or 1", 2);
        server.write(SETTINGS, before, 2);
        server.write(SETTINGS, &format!("{after}\nworkers 4"), 500);
        let found = causes(&server);
        assert_eq!(
            found.first().and_then(|it| Some(it.rsplit_once(", and ")?.1)),
            expected,
            "{after}"
        );
    }
}

#[test]
fn failed_test_counts_unless_the_sandbox_may_be_its_cause() {
    let failed = |error: &str| TestRun::Failed(error.to_owned());
    for (usual, run, is_risk) in [
        (Some(TestRun::Passed), failed("no luck"), true),
        (None, failed("bad line 3 in shop.conf"), true),
        (None, failed("no route to the directory"), false),
        (Some(failed("no user in shop.conf:3")), failed("no user in shop.conf:4"), false),
        (Some(TestRun::Passed), TestRun::Impossible("no overlay".to_owned()), false),
    ] {
        let mut server = shop();
        server.write(SETTINGS, "workers 4", 500);
        let test =
            OwnTest { name: "shop -t".to_owned(), path: None, is_thorough: true, run, usual };
        let Outlook { risks, unchecked } = outlook(&server, &[], std::slice::from_ref(&test));
        assert_eq!((!risks.is_empty(), unchecked.is_empty()), (is_risk, is_risk), "{test:?}");
        assert!(risks.iter().all(|it| it.command == format!("hearten undo {SETTINGS}")));
    }
}

#[test]
fn lack_of_its_manager_needs_no_recorded_change() {
    let text = "its program /opt/shop is missing".to_owned();
    let found = outlook(&shop(), &[Lack { path: "/opt/shop".to_owned(), text: text.clone() }], &[]);
    assert_eq!((&found.risks[0].cause, found.risks[0].command.as_str()), (&text, ""));
}

#[test]
fn command_takes_back_all_edits_since_the_load() {
    let mut server = shop();
    server.write(SETTINGS, "wrokers 4", 500);
    server.write(SETTINGS, "wrokers 5", 600);
    let (run, usual) = (TestRun::Failed("no luck".to_owned()), Some(TestRun::Passed));
    let test = OwnTest { name: "shop -t".to_owned(), path: None, is_thorough: true, run, usual };
    let risks = outlook(&server, &[], &[test]).risks;
    assert_eq!(risks[0].command, format!("hearten undo {SETTINGS} --to {}", at(100)));
}
