//! A backend that has broken a client on another host.

use super::host::{Host, fails, name};
use crate::*;
use protocol_types::{id::PeerId, service_status::ServiceStatus};

fn client() -> Client {
    Client { peer: PeerId::from_random(7), check: name("sites:shop") }
}

/// Returns whether the service fails.
fn run(host: &mut Host, client_fails: bool) -> bool {
    let check = name("work:app");
    for client in host.watch.clients_of(&check) {
        host.tell(&Input::Heard { check: check.clone(), client, fails: client_fails });
    }
    let has_failed = fails(&host.log(""));
    let status = if has_failed { ServiceStatus::AnswersWrongly } else { ServiceStatus::Serving };
    host.check(("work:app", CheckKind::Work, "app"), status);
    has_failed
}

fn blamed() -> Host {
    let mut host = Host::new();
    run(&mut host, false);
    let passed_at = host.now.wall;
    run(&mut host, false);
    run(&mut host, false);
    let (service, client) = ("app".to_owned(), client());
    host.tell(&Input::Blamed { service, client, host: "web-1".to_owned(), passed_at });
    host
}

#[test]
fn backend_fails_for_as_long_as_its_client_does_also_across_a_restart() {
    let mut host = blamed();
    assert_eq!([(); 2].map(|()| run(&mut host, true)), [false, true]);
    let times = host.watch.times(&name("work:app"), host.now.wall).unwrap();
    assert_eq!(times.failed_at.since(times.passed_at).as_secs(), 40, "its own passes don't count");
    host.restart(false);
    assert_eq!([true, false, true].map(|it| run(&mut host, it)), [true, false, false]);
}

#[test]
fn client_that_reports_no_failure_cannot_make_its_backend_fail() {
    let mut host = blamed();
    assert_eq!([(); 7].map(|()| run(&mut host, false)), [false; 7]);
    assert_eq!([(); 2].map(|()| run(&mut host, true)), [false; 2]);
}
