//! The choices of `hearten undo`.

use super::*;
use crate::{LocalUndo, NoWayBack, Plan, UndoRequest};

impl Server {
    fn by_root(
        &self,
        targets: &[&str],
        to: Option<u64>,
        with_passwords: bool,
    ) -> Result<LocalUndo, NoWayBack> {
        let targets = targets.iter().map(ToString::to_string).collect();
        let request = UndoRequest { targets, to: to.map(at), with_passwords };
        self.failure(|it| it.record().local_undo(&request, &|_| Ok(Plan::default())))
    }

    /// Each path with the text that it gets.
    fn restored(&self, targets: &[&str], to: Option<u64>) -> Vec<String> {
        let all = self.by_root(targets, to, false).unwrap().undo.into_iter();
        all.map(|it| format!("{} {}", it.path, it.good.unwrap_or_default().content)).collect()
    }
}

#[test]
fn latest_change_of_the_target_goes_back_whole_or_all_since_a_time() {
    let mut server = Server::new();
    server.write(MAIN, "gzip 1;", 500);
    server.write(MAIN, "gzip 2;", 900);
    server.write("/etc/nginx/new.conf", "a 1;", 902);
    server.write("/etc/motd", "welcome", 950);
    server.involved[0].loaded_at = at(903);
    let [new, latest, first] =
        ["/etc/nginx/new.conf ".to_owned(), format!("{MAIN} gzip 1;"), format!("{MAIN} gzip off;")];
    assert_eq!(server.restored(&["nginx"], None), [new.as_str(), &latest]);
    assert_eq!(server.restored(&["/etc/nginx"], Some(400)), [new, first]);
    assert_eq!(server.restored(&[MAIN], None), [latest]);
    assert_eq!(server.by_root(&["nginx"], None, false).unwrap().preview.loads, ["nginx.service"]);
}

#[test]
fn undo_is_a_change_of_its_own_however_soon_it_has_followed() {
    let mut server = Server::new();
    server.write(SITE, "listen 81;", 899);
    server.write(MAIN, "gzip on;", 900);
    server.write_as(Some(Author::Unit("hearten.service".to_owned())), MAIN, "gzip off;", 901);
    assert_eq!(server.restored(&["nginx"], None), [format!("{MAIN} gzip on;")]);
    let title = &server.history.timeline(&server.services, &Copies)[0].title;
    assert!(title.starts_with("undo, by hearten.service"), "{title}");
}

#[test]
fn data_stays_and_a_doubtful_file_only_returns_by_its_own_path() {
    const ORDERS: &str = "/srv/shop/orders.yml";
    let mut server = Server::with_application();
    for (path, second) in [("/srv/shop/app.py", 800), (ORDERS, 900)] {
        server.write(path, "a = 1", 0);
        server.write(path, "a = 2", second);
    }
    server.write("/srv/shop/essay.py", "print(1)", 950);
    assert_eq!(server.restored(&["shop"], None), ["/srv/shop/app.py a = 1"]);
    assert_eq!(server.restored(&[ORDERS], None), [format!("{ORDERS} a = 1")]);
    server.shop().written.insert(ORDERS.to_owned());
    let LocalUndo { undo, preview, .. } = server.by_root(&[ORDERS], None, true).unwrap();
    assert!(
        undo.is_empty() && preview.change.is_empty() && preview.items[0].diff.contains("+a = 1"),
        "{preview:?}"
    );
}

#[test]
fn password_is_shown_but_only_returns_on_request() {
    let mut server = Server::new();
    server.write(ENVIRONMENT, "MODE=live\nCACHE=cache.internal\nDB_PASSWORD=yam-root", 900);
    for with_passwords in [false, true] {
        let LocalUndo { undo, preview, .. } =
            server.by_root(&["shop"], None, with_passwords).unwrap();
        let item = &preview.items[0];
        assert!(item.has_password && item.diff.contains("+DB_PASSWORD=hunter22"), "{item:?}");
        assert_eq!([!undo.is_empty(), item.stays.is_none()], [with_passwords; 2]);
    }
}

#[test]
fn commit_goes_back_in_place_of_its_files() {
    let mut server = Server::with_application();
    for (version, second) in [("1", 0), ("2", 900)] {
        server.write("/srv/shop/app.py", version, second);
        server.put("/srv/shop/.git", Some(Kind::Commit), version, second);
    }
    assert_eq!(server.restored(&["shop.service"], None), ["/srv/shop/.git 1"]);
}

#[test]
fn wrong_target_is_named() {
    let error = |target| Server::new().by_root(&[target], None, false).unwrap_err();
    assert_eq!(
        ["ngnix", "/srv/a", "nginx"].map(error),
        [
            NoWayBack::UnknownService("ngnix".to_owned()),
            NoWayBack::NotRecorded("/srv/a".to_owned()),
            NoWayBack::Unchanged
        ]
    );
}

#[test]
fn service_that_runs_does_not_get_an_edit_that_it_has_never_loaded() {
    const NGINX: &[&str] = &["nginx.service"];
    // The latest text, the time to go back to, the latest load, whether it is down, and who loads the undo.
    for (latest, to, loaded, is_down, expected) in [
        ("gzipp 2;", None, 100, false, &[][..]),
        ("gzip off;", None, 100, false, &[]),
        ("gzipp 2;", Some(100), 100, false, NGINX),
        ("gzipp 2;", None, 600, false, NGINX),
        ("gzipp 2;", None, 950, false, NGINX),
        ("gzipp 2;", None, 100, true, NGINX),
    ] {
        let mut server = Server::new();
        server.write(MAIN, "gzipp 1;", 500);
        server.write(MAIN, latest, 900);
        server.involved[0].loaded_at = at(loaded);
        server.involved[0].down_since = is_down.then_some(at(950));
        let LocalUndo { services, preview, .. } = server.by_root(&[MAIN], to, false).unwrap();
        assert!(services == expected && preview.loads == expected, "{preview:?}");
        let has_advice =
            preview.items[0].notes.concat().ends_with(&format!("add --to {}", at(100)));
        assert_eq!(has_advice, expected.is_empty());
    }
}
