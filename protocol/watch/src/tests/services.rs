//! Each fault of a running service, beside the harmless event that looks like it.

use super::host::{Host, fails, name};
use crate::*;
use protocol_types::service_status::ServiceStatus;
use std::time::Duration;

const DENIED: &str = "ERROR cannot send mail: Permission denied";

#[test]
fn broken_page_is_told_from_scanners_restarts_and_maintenance() {
    let usual =
        "/=200;/cart=200;/api/v1/orders=200;/api/v1/users=200;/api/v1/items=200;/api/v1/stock=200";
    for (lines, every, seconds, is_loaded, expected) in [
        ("/=200;/cart=500", 10, 40, false, Some("4 of 4 requests for GET /cart got 500")),
        ("/cart=200;/cart=502", 10, 40, false, Some("4 of 8 requests for GET /cart got 502")),
        (
            &usual.replace("orders=200", "orders=500"),
            10,
            40,
            false,
            Some("4 of 4 requests for GET /api/* got 500"),
        ),
        ("/cart=500", 60, 180, true, Some("3 of 3 requests for GET /cart got 500")),
        ("/cart=404", 70, 210, true, Some("3 of 3 requests for GET /cart got 404")),
        ("/=200;/cart=401", 10, 900, false, None),
        ("/wp-login.php=404;/.env=403;/=501", 10, 900, true, None),
        ("/=200;/=200;/cart=200;/cgi-bin=500", 10, 900, false, None),
        ("/cart=200;/cart=499", 10, 900, false, None),
        ("/=502;/cart=502", 10, 100, true, None),
        ("/=503;/cart=503", 10, 70, false, None),
    ] {
        let mut host = Host::new();
        host.repeat(usual, 60, 180);
        if is_loaded {
            host.load();
        }
        let found = host.repeat(lines, every, seconds).into_iter().rfind(fails);
        assert_eq!(
            found.as_ref().and_then(|it| it.text().strip_prefix("fails its visitors: ")),
            expected,
            "{lines}"
        );
    }
}

#[test]
fn load_fails_its_trial_if_a_new_line_replaces_the_steady_work() {
    for (lines, every, is_loaded, expected) in [
        ("peer rejected, wrong token", 10, true, true),
        ("peer rejected, wrong token", 60, true, true),
        ("ERROR unknown column", 60, true, true),
        ("ERROR unknown column", 10, false, false),
        ("peer rejected, wrong token", 10, false, false),
        ("order 7 shipped;peer rejected, wrong token", 10, true, false),
        ("order 7 shipped today", 10, true, false),
        ("INFO parcel left", 10, true, false),
        ("", 10, true, false),
    ] {
        let mut host = Host::new();
        host.repeat("order 1 shipped", every, 300);
        if is_loaded {
            host.load();
        }
        assert_eq!(host.repeat(lines, every, 240).iter().any(fails), expected, "{lines} {every}");
    }
}

#[test]
fn error_is_usual_if_it_was_always_there_or_has_often_ended_by_itself() {
    for (samples, expected) in [
        ("....eeeee", true),
        ("....eeee.", false),
        ("eeeeeeeeeeee", false),
        ("....e...e...e...eeeeeee", false),
    ] {
        let mut host = Host::new();
        assert_eq!(
            samples.chars().any(|it| fails(&host.log(if it == 'e' { DENIED } else { "" }))),
            expected,
            "{samples}"
        );
    }
}

#[test]
fn outage_survives_a_restart_and_a_boot_and_is_never_learned() {
    for (good, bad) in
        [("/cart=200", "/cart=502"), ("", DENIED), ("order shipped", "peer rejected")]
    {
        let mut host = Host::new();
        host.repeat(good, 10, 60);
        for round in 0..5 {
            host.load();
            assert!(host.repeat(bad, 10, 150).iter().any(fails), "{bad} {round}");
            host.restart(round % 2 == 1);
            assert!(host.repeat(bad, 30, 600).iter().all(fails), "{bad} {round}");
            host.load();
            assert!(
                matches!(host.repeat(good, 10, 120).pop(), Some(Health::Works(_))),
                "{bad} {round}"
            );
        }
    }
}

#[test]
fn start_that_has_failed_excuses_no_errors() {
    for (status, expected) in [(ServiceStatus::Starting, false), (ServiceStatus::CannotStart, true)]
    {
        let mut host = Host::new();
        host.repeat("/=200", 10, 60);
        host.load();
        host.check(("units:db", CheckKind::State, "db"), status);
        assert_eq!(host.repeat("/=502", 10, 60).iter().any(fails), expected);
    }
}

fn with_broken_cart() -> Host {
    let mut host = Host::new();
    host.repeat("/cart=200", 10, 60);
    assert!(host.repeat("/cart=500", 10, 60).iter().any(fails));
    host
}

#[test]
fn silence_and_old_lines_are_no_evidence_of_health() {
    let mut host = with_broken_cart();
    host.sample.logged_earlier.add("a - - [] \"GET /cart HTTP/1.1\" 200 9", None);
    assert!(host.repeat("", 10, 3_600).iter().all(fails));
    assert!(matches!(host.log("/=200"), Health::Absent(_)));

    let (mut host, check) = (with_broken_cart(), name("work:app"));
    host.tell(&Input::Repaired { check: check.clone() });
    assert!(matches!(host.log(""), Health::Waits(_)) && host.watch.is_unproven(&check));
    assert!(fails(&host.log("/cart=500")));
    host.tell(&Input::Closed { id: "app".into(), incident: host.now.wall.millis() });
    assert!(!host.repeat("/cart=500", 10, 600).iter().any(fails));
}

#[test]
fn crash_does_not_end_an_outage_but_a_lasting_stop_does() {
    for (status, ends) in [(ServiceStatus::Looping, false), (ServiceStatus::Stopped, true)] {
        let mut host = with_broken_cart();
        host.check(("work:app", CheckKind::Work, "app"), ServiceStatus::AnswersWrongly);
        let all = [(); 20].map(|()| {
            host.check(("units:app", CheckKind::State, "app"), status);
            matches!(
                host.judge(Sample::Down { clients: None, is_removed: false }),
                Health::Absent(_)
            )
        });
        assert_eq!([all[3], all[19]], [false, ends]);
    }
}

#[test]
fn undo_is_only_blamed_for_work_that_fails_since() {
    let host = with_broken_cart();
    let harm = |ago| host.watch.harm_since(host.now.mono - Duration::from_secs(ago), host.now.mono);
    assert!(matches!([harm(70), harm(20)], [Some(Harm::Confirmed(_)), None]));
}

#[test]
fn trial_only_waits_for_a_change_whose_errors_go_on_after_its_restart() {
    for (later, expected) in [("", None), (DENIED, Some("app keeps logging a new error"))] {
        let mut host = Host::new();
        host.repeat("", 10, 60);
        let began = host.now.mono;
        host.load();
        host.check(("shop", CheckKind::State, "shop"), ServiceStatus::Starting);
        host.log(DENIED);
        let serves_since = host.now.mono;
        host.log(later);
        assert_eq!(host.watch.new_deviation(began, serves_since).as_deref(), expected);
    }
}

#[test]
fn old_address_is_missed_only_while_clients_are_refused() {
    for (addresses, expected) in [
        (["0.0.0.0:81", "", "10.0.0.1:80"], Some(3)),
        (["127.0.0.1:80", "", "10.0.0.1:80"], Some(3)),
        (["", "", "10.0.0.1:80"], Some(12)),
        (["127.0.0.1:80", "", "127.0.0.1:80"], None),
        (["0.0.0.0:81", "[::]:80", "10.0.0.1:80"], None),
        (["0.0.0.0:81", "", ""], None),
    ] {
        let mut host = Host::new();
        let found = [["0.0.0.0:80", "", ""], addresses].map(|texts| {
            let [own, open, asked] = texts.map(|it| Vec::from_iter(it.parse()));
            host.sample.clients = Some(Clients { own, open, asked });
            host.repeat("", 10, 300).iter().position(fails)
        });
        assert_eq!(found, [None, expected], "{addresses:?}");
        assert_eq!(host.watch.lost_ports(&"app".into()).is_empty(), expected.is_none());
    }
}

#[test]
fn client_with_ipv6_counts_unless_it_gets_through_with_ipv4() {
    for (old, new, is_missed) in [
        ("[::1]:80", "[::1]:81", true),
        ("[::]:80", "", true),
        ("[::]:80", "127.0.0.1:80", false),
        ("0.0.0.0:80", "0.0.0.0:81", false),
    ] {
        let mut host = Host::new();
        let found = [[old, ""], [new, "[::1]:80"]].map(|texts| {
            let [own, asked] = texts.map(|it| Vec::from_iter(it.parse()));
            host.sample.clients = Some(Clients { own, open: Vec::new(), asked });
            host.repeat("", 10, 300).iter().any(fails)
        });
        assert_eq!(found, [false, is_missed], "{old} to {new}");
    }
}

#[test]
fn address_is_lost_although_the_list_of_the_host_is_late() {
    let (mut host, old) = (Host::new(), vec!["0.0.0.0:80".parse().unwrap()]);
    for (own, open) in [(old.clone(), old.clone()), (Vec::new(), old), Default::default()] {
        host.sample.clients = Some(Clients { own, open, asked: Vec::new() });
        host.log("");
    }
    assert_eq!(host.watch.lost_ports(&"app".into()), [80].into());
}

#[test]
fn backend_is_missed_only_if_clients_need_it() {
    for (has_frontend, clients, expected) in [(true, 0, true), (false, 1, true), (false, 0, false)]
    {
        let mut host = Host::new();
        let is_missed = (0..9).any(|count| {
            host.sample.backends = Some(vec![DownBackend {
                name: "db".to_owned(),
                sessions: count * clients,
                has_frontend,
                ..DownBackend::default()
            }]);
            fails(&host.log(""))
        });
        assert_eq!(is_missed, expected);
    }
}

#[test]
fn rejected_file_fails_until_its_next_edit_unless_visitors_are_served() {
    for (lines, expected) in [("", true), ("/=200", false)] {
        let mut host = Host::new();
        host.repeat("", 10, 30);
        host.load();
        let (edited, at) = (host.now.wall, host.now.mono);
        (host.sample.complaints, host.sample.edited) =
            (vec![Complaint { path: "/etc/a/b".to_owned(), edited, at }], Some(edited));
        assert_eq!(fails(&host.log(lines)), expected);
        host.sample.complaints.clear();
        host.restart(true);
        assert!(host.repeat(lines, 10, 600).iter().all(|it| fails(it) == expected));
        host.sample.edited = Some(host.now.wall);
        assert!(!fails(&host.log(lines)));
    }
}

#[test]
fn error_page_with_a_good_status_is_told_from_a_new_design() {
    for (title, files, expected) in [
        ("", &[][..], true),
        ("Fatal error", &[], true),
        ("Tea for two", &[], false),
        ("Leaves", &["/b.css"], false),
    ] {
        let mut host = Host::new();
        host.visit("Tea shop", &["/a.css"]);
        assert_eq!((0..12).any(|_| fails(&host.visit(title, files))), expected, "{title}");
        host.restart(true);
        assert_eq!(fails(&host.visit(title, files)), expected, "{title}");
        assert!(matches!(host.visit("Tea shop", &["/a.css"]), Health::Works(_)));
    }
}

#[test]
fn what_a_release_has_learned_still_holds() {
    let mut host = Host::new();
    // The number is the kind of `DENIED`, by the rule of release 0.4.0.
    let history = serde_json::json!({
        "ports": { "lasting": [80], "loaded": null },
        "errors": { "is_learned": true, "harmless": [[0xe34c_dc56_u32, 3]], "reported": [] },
    });
    let (services, times) =
        (serde_json::json!({ "app": history }), (Default::default(), host.now.wall));
    host.watch = Watch::knowing(
        serde_json::from_value(services).unwrap(),
        [(name("sites:a"), times)].into(),
    );
    assert!(!host.repeat(DENIED, 10, 100).iter().any(fails));
    assert_eq!(
        host.judge(Sample::Ports(PortSample::default())).text(),
        "no longer listens on port 80"
    );
    assert_eq!(
        host.watch.times(&name("sites:a"), host.now.wall).map(|it| (it.passed_at, it.failed_at)),
        Some(times)
    );
}

#[test]
fn stuck_queue_only_ends_when_it_drains() {
    let mut host = Host::new();
    let mut fails_with = |queues: &[u32]| {
        let all = queues.iter().map(|waiting| {
            host.sample.waiting = *waiting;
            fails(&host.log(""))
        });
        Vec::from_iter(all)
    };
    assert_eq!(fails_with(&[0, 101, 101, 101]), [false, false, false, true]);
    assert_eq!(fails_with(&[90, 93, 91, 101, 95, 40]), [true, true, true, true, true, false]);
}

#[test]
fn suspended_process_is_left_to_a_watchdog_until_that_was_due() {
    use crate::life::{Origin, RoleMember};
    for (watchdog, expected) in [(None, 20), (Some(180), 200), (Some(3_600), 20)] {
        let mut host = Host::new();
        host.sample.run.watchdog = watchdog.map(Duration::from_secs);
        host.sample.members = vec![RoleMember {
            name: "app".to_owned(),
            origin: Origin::Launched,
            age: Duration::from_secs(600),
            is_suspended: true,
        }];
        let first = host.repeat("", 10, 300).iter().position(fails);
        assert_eq!(first.map(|it| (it + 1) * 10), Some(expected), "{watchdog:?}");
    }
}

#[test]
fn error_that_only_falls_silent_is_no_proof_of_work() {
    for (lines, works) in [("", false), ("mail sent", true)] {
        let mut host = Host::new();
        host.repeat("", 10, 60);
        host.load();
        assert!(host.repeat(DENIED, 10, 200).last().is_some_and(fails));
        let end = host.repeat(lines, 10, 600).into_iter().find(|it| !fails(it)).unwrap();
        assert_eq!(matches!(end, Health::Works(_)), works, "{end:?}");
    }
}
