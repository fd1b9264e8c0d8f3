//! A server that refuses all its clients since an edit, beside the harmless events that look like that.

use super::host::{Host, fails};
use crate::*;
use protocol_changes::{Edit, Revoked};

const ANNA: &str = "Accepted password for anna from 10.0.0.9";
const BOB: &str = "Accepted password for bob from 10.0.0.8";
const NOT_ANNA: &str = "Failed password for anna from 10.0.0.9";
const SCANNER: &str = "Failed password for anna from 192.0.2.7";

/// It has logged these lines for five minutes.
fn server(lines: &str) -> Host {
    let mut host = Host::new();
    host.sample.listeners.push(([0, 0, 0, 0], 143).into());
    host.repeat(lines, 10, 300);
    host
}

impl Host {
    fn edit(&mut self, revokes: Revoked) {
        let mut files = protocol_changes::Service::default();
        files.latest_edit = Some(Edit { at: self.now.wall, revokes });
        self.tell(&Input::Recorded { name: "app".to_owned(), files: Some(files.into()) });
    }

    fn refuses_logins(&mut self, lines: &str) -> bool {
        let all = self.repeat(lines, 10, 200);
        all.iter().any(|it| fails(it) && it.text().contains("logins"))
    }

    fn write_for(&mut self, seconds: usize) -> Health {
        let write = |_| {
            self.sample.written_at = Some(self.now.wall);
            self.log("")
        };
        (0..seconds / 10).map(write).last().unwrap()
    }
}

#[test]
fn refusals_only_count_after_an_edit_and_if_no_former_client_gets_in() {
    let (both, one) = (format!("{ANNA};{BOB}"), format!("{NOT_ANNA};{BOB}"));
    for (before, edit, after, expected) in [
        (ANNA, Some(Revoked::All), NOT_ANNA, true),
        (ANNA, Some(Revoked::Nothing), NOT_ANNA, true),
        (ANNA, Some(Revoked::Nothing), "Client sensor disconnected, not authorised.", true),
        ("", Some(Revoked::Nothing), NOT_ANNA, true),
        (NOT_ANNA, Some(Revoked::All), "", false),
        (ANNA, None, NOT_ANNA, false),
        (&both, Some(Revoked::Some), NOT_ANNA, false),
        (&both, Some(Revoked::Nothing), &one, false),
        (ANNA, Some(Revoked::All), ANNA, false),
        (ANNA, Some(Revoked::Nothing), SCANNER, false),
        ("", Some(Revoked::Nothing), SCANNER, false),
        (NOT_ANNA, Some(Revoked::Nothing), NOT_ANNA, false),
    ] {
        let mut host = server(before);
        edit.into_iter().for_each(|it| host.edit(it));
        assert_eq!(host.refuses_logins(after), expected, "{before} | {edit:?} | {after}");
    }
}

#[test]
fn refusals_long_after_an_edit_only_count_if_a_load_brings_it() {
    for is_loaded in [false, true] {
        let mut host = server(ANNA);
        host.edit(Revoked::Nothing);
        host.repeat(ANNA, 10, 900);
        if is_loaded {
            host.load();
        }
        assert_eq!(host.refuses_logins(NOT_ANNA), is_loaded);
    }
}

#[test]
fn edit_with_which_a_login_has_worked_is_no_cause() {
    let mut host = server(ANNA);
    host.edit(Revoked::Nothing);
    host.repeat(ANNA, 10, 60);
    assert!(!host.refuses_logins(NOT_ANNA));
}

#[test]
fn revoked_login_is_no_new_error() {
    for (revokes, expected) in [(Revoked::Some, false), (Revoked::Nothing, true)] {
        let mut host = server("");
        host.edit(revokes);
        host.load();
        let all = host.repeat("FATAL: password authentication failed for user anna", 10, 900);
        assert_eq!(all.iter().any(fails), expected, "{revokes:?}");
    }
}

#[test]
fn outage_of_the_logins_outlasts_the_agent_and_ends_with_a_success() {
    let mut host = server(ANNA);
    host.edit(Revoked::All);
    assert!(host.refuses_logins(NOT_ANNA));
    host.restart(false);
    assert!(host.repeat(NOT_ANNA, 10, 900).iter().all(fails));
    assert!(!fails(&host.log(ANNA)));
}

#[test]
fn silent_server_fails_if_its_writes_end_with_all_its_logins() {
    for (revokes, writes_on, expected) in [
        (Revoked::All, false, true),
        (Revoked::All, true, false),
        (Revoked::Some, false, false),
        (Revoked::Nothing, false, false),
    ] {
        let mut host = server("");
        host.write_for(100);
        host.edit(revokes);
        host.load();
        let last =
            if writes_on { host.write_for(120) } else { host.repeat("", 10, 120).remove(11) };
        assert_eq!(fails(&last), expected, "{revokes:?} {writes_on}");
        assert!(!fails(&host.write_for(10)));
    }
}
