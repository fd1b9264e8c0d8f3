//! Owners and modes go back also for data.

use super::*;

impl Server {
    /// A path without a dot is a folder. No content is known.
    fn give(&mut self, path: &str, (uid, mode, inode): (u32, u32, u64), second: u64) {
        let kind = if path.contains('.') { Kind::File } else { Kind::Folder };
        let state = Some(State { kind, uid, mode, inode, ..State::default() });
        let seen = Sighting { state, changed_at: at(second), ..Sighting::default() };
        self.history.record(&Subject::from(path.to_owned()), seen, at(second));
    }
}

#[test]
fn mode_of_data_returns_unless_it_is_another_file() {
    const DATA: &str = "/srv/shop/orders.db";
    for (inode, hint) in [
        (7, "An undo would restore /srv/shop/orders.db. That gives the user 33 access again"),
        (
            8,
            "may be data. To decide yourself, run `hearten undo /srv/shop/orders.db --show` as root on that host",
        ),
    ] {
        let mut server = Server::with_application();
        server.shop().written.insert(DATA.to_owned());
        server.give(DATA, (33, 0o600, 7), 0);
        server.give(DATA, (33, 0o000, inode), 9_999);
        server.restart_shop(&[10_000]);
        let found = server.findings().diagnosis.findings.hint_text();
        assert!(
            found.ends_with(hint) && found.contains("no recent change") == (inode == 8),
            "{found}"
        );
    }
}

#[test]
fn wider_access_to_a_password_is_a_risk() {
    for (path, is_named) in [("/srv/shop/db.password", false), ("/etc/shadow.d", true)] {
        let mut server = Server::with_application();
        server.give(path, (0, 0o644, 7), 0);
        server.give(path, (0, 0o600, 7), 9_999);
        server.restart_shop(&[10_000]);
        server.logs(1, &format!("error: permission denied: {}", if is_named { path } else { "" }));
        let Findings { diagnosis, undo, needs_person, .. } = server.findings();
        let has_risk = diagnosis
            .findings
            .hint_text()
            .ends_with("gives every user access again, also to any password or key in it");
        assert_eq!([!undo.is_empty(), has_risk, needs_person], [true; 3], "{diagnosis:?}");
    }
}

#[test]
fn recursive_chown_is_one_change_that_knows_its_exceptions() {
    let mut server = Server::with_application();
    let owners = [("", 33), ("/a.txt", 33), ("/cron.sh", 0), ("/inbox", 40), ("/inbox/b.txt", 40)];
    for (name, uid) in owners {
        server.give(&format!("/srv/shop/tree{name}"), (uid, 0o700, 7), 0);
        server.give(&format!("/srv/shop/tree{name}"), (0, 0o700, 7), 9_999);
    }
    server.logs(1, "error: cannot write /srv/shop/tree/inbox/b.txt");
    let Findings { diagnosis, undo, .. } = server.findings();
    let found =
        undo.iter().map(|it| (&it.path["/srv/shop/tree".len()..], it.good.as_ref().unwrap().uid));
    assert_eq!(Vec::from_iter(found), [("", 33), ("/cron.sh", 0), ("/inbox", 40)], "{diagnosis:?}");
    assert_eq!(
        diagnosis.findings.hint_text(),
        "An undo would restore the owner of /srv/shop/tree and of all in it. That gives the user 33 and the user 40 access \
         again, also to any password or key in it. Its newest files may keep their present owner"
    );
}
