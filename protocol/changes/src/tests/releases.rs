//! Deploys, and the way back from them.

use super::*;

const LINK: &str = "/srv/shop/current";
const GIT: &str = "/srv/shop/.git";

fn deployed(path: &str, kind: Kind, [old, new]: [&str; 2]) -> Server {
    let mut server = Server::new();
    server.shop().roots.insert(Root {
        scope: Scope::Application,
        role: Role::Program,
        ..tree("/srv/shop")
    });
    server.shop().releases.insert(LINK.to_owned());
    server.put(path, Some(kind), old, 0);
    server.touch(path, TouchKind::Written, 9_999);
    server.put(path, Some(kind), new, 9_999);
    server.restart_shop(&[10_000]);
    server
}

#[test]
fn release_link_is_named_listed_and_moved_back() {
    let server = deployed(LINK, Kind::Link, ["releases/41", "releases/42"]);
    assert_eq!(
        server.findings().diagnosis.text(),
        "deploy 11s before, by the user anna: release 41 → 42 in /srv/shop/current. An undo would move /srv/shop/current \
         back to releases/41, and restart shop.service. Data and migrations stay as they are"
    );
    let event = &server.history.timeline(&server.services, &Copies)[0];
    assert_eq!(event.title, "deploy, by the user anna: release 41 → 42 in /srv/shop/current");
    assert_eq!(event.loads, [("shop.service".to_owned(), Some(at(10_000)))].into());
}

#[test]
fn link_stays_if_its_release_is_gone() {
    let server = deployed(LINK, Kind::Link, ["releases/gone", "releases/42"]);
    assert!(server.findings().diagnosis.findings.hint_text().ends_with("current is gone"));
}

#[test]
fn commit_takes_its_files_along_unless_the_service_writes_one() {
    let mut server = deployed(GIT, Kind::Commit, ["1111111111 main", "2222222222 main"]);
    server.write("/srv/shop/app.py", "import a", 0);
    server.write("/srv/shop/app.py", "imprt a", 9_999);
    let cause = server.findings().diagnosis.findings.cause_text();
    assert!(cause.ends_with("commit 1111111 → 2222222 in /srv/shop, with app.py"), "{cause}");
    assert_eq!(server.undone(), [GIT]);
    server.shop().written.insert("/srv/shop/app.py".to_owned());
    assert_eq!(server.undone(), [""; 0]);
}

#[test]
fn release_has_another_password_only_if_a_line_has_swapped_one() {
    for (path, before, after, expected) in [
        ("a.py", "TOKEN = 'fig-tree'", "TOKEN = 'yam-root'", true),
        (".env.production", "DB=postgres://u:fig-tree@db", "DB=postgres://u:yam-root@db", true),
        (".htpasswd", "anna:a\nmallory:b", "anna:a", true),
        ("a.py", "TOKEN = 'fig-tree'", "TOKN = 'fig-tree'", false),
        ("admins.yml", "- anna\n- mallory", "- anna", true),
        ("password.py", "check(user)", "chek(user)", false),
        (
            "package-lock.json",
            "\"integrity\": \"x8Kq2mVb7Zp4Lr9Tt1\"",
            "\"integrity\": \"y9Kq2mVb7Zp4Lr9Tt2\"",
            false,
        ),
    ] {
        assert_eq!(has_replaced_password(path, [before, after]), expected, "{path}");
    }
}

#[test]
fn package_returns_if_it_is_at_hand_and_keeps_no_data() {
    for (old, keeps_data, hint) in [
        ("1", false, "An undo would install orders 1 again, and restart shop.service."),
        ("lost", false, "To go back, run `install orders=lost`."),
        ("1", true, "an older program can damage the data of orders"),
    ] {
        let mut server = deployed(
            "packages",
            Kind::File,
            [&format!("less 1\norders {old}"), "less 2\norders 2"],
        );
        server.shop().keeps_data = keeps_data;
        let found = server.findings().diagnosis;
        assert!(
            found.findings.cause_text().contains(&format!("orders {old} → 2"))
                && found.findings.hint_text().contains(hint),
            "{found:?}"
        );
    }
    let server = deployed("packages", Kind::File, ["less 1", "less 2"]);
    assert_eq!(server.findings().diagnosis.findings.cause_text(), "");
}

#[test]
fn package_goes_back_with_those_of_its_source_and_no_others() {
    let versions = ["less 1\norders 1\norders-common 1", "less 2\norders 2\norders-common 2"];
    let Findings { diagnosis, undo, .. } = deployed("packages", Kind::File, versions).findings();
    assert_eq!(Vec::from_iter(undo.iter().map(|it| &it.path)), ["orders", "orders-common"]);
    assert!(
        diagnosis.findings.hint_text().contains("install orders 1 again, with orders-common, and"),
        "{diagnosis:?}"
    );
}

#[test]
fn package_and_its_own_script_are_one_change() {
    const SCRIPT: &str = "/usr/bin/orders";
    for error in ["error: no start", "error: cannot run /usr/bin/orders"] {
        let mut server = deployed("packages", Kind::File, ["orders 1", "orders 2"]);
        server.shop().roots.insert(tree(SCRIPT));
        server.write(SCRIPT, "uncopied", 0);
        server.write(SCRIPT, "import payments", 9_998);
        server.logs(1, error);
        let Findings { diagnosis, undo, needs_person, .. } = server.findings();
        assert!(undo.len() == 1 && undo[0].path == "orders" && !needs_person, "{diagnosis:?}");
    }
}

#[test]
fn password_that_the_host_finds_in_a_release_is_a_risk() {
    let on_host =
        |_: &[Undo]| Ok(Plan { passwords: [".env".to_owned()].into(), ..Plan::default() });
    let server = deployed(LINK, Kind::Link, ["releases/41", "releases/42"]);
    let Findings { diagnosis, needs_person, .. } =
        server.failure(|it| findings_with_plans(it, &on_host));
    assert!(needs_person && diagnosis.text().contains("key or user in .env"), "{diagnosis:?}");
    assert_ne!(diagnosis.change, server.findings().diagnosis.change);
}

#[test]
fn command_for_a_package_has_those_of_its_source() {
    let versions = ["less 1\norders lost\norders-common lost", "less 2\norders 2\norders-common 2"];
    let hint = deployed("packages", Kind::File, versions).findings().diagnosis.findings.hint_text();
    assert!(hint.contains("`install orders=lost orders-common=lost`"), "{hint}");
}

#[test]
fn two_authors_at_one_time_make_two_events() {
    let mut server = Server::new();
    for path in [SITE, MAIN, ENVIRONMENT] {
        server.touch(path, TouchKind::Written, 500);
        if path == MAIN {
            server.history.touches.get_mut(MAIN).unwrap().author =
                Some(Author::Unit("puppet.service".to_owned()));
        }
        server.write(path, "a 1", 500);
    }
    let events = server.history.events_since(at(5), &server.services, &Copies);
    assert_eq!(
        Vec::from_iter(events.iter().map(|it| it.title.as_str())),
        [
            "edit, by the user anna: /etc/default/shop and 1 more file",
            "edit, by puppet.service: /etc/nginx/nginx.conf"
        ]
    );
}

#[test]
fn image_returns_unless_its_container_keeps_other_data_than_sqlite() {
    let mut server =
        deployed("container:shop.service", Kind::File, ["image web:1 aa", "image web:2 bb"]);
    server.shop().is_container = true;
    assert!(
        server
            .findings()
            .diagnosis
            .findings
            .hint_text()
            .contains("create shop.service anew from the image web:1 aa")
    );
    server.shop().keeps_data = true;
    assert_eq!(server.undone(), [""; 0]);
    server.shop().sqlite_files.insert("/srv/posts.db".to_owned());
    let found = server.findings();
    let text = found.diagnosis.findings.hint_text();
    assert!(text.contains("may have migrated /srv/posts.db, so that is copied first"), "{text}");
    assert!(found.needs_person && !found.undo.is_empty());
    server.shop().record_database(true);
    assert_eq!(server.undone(), [""; 0]);
}

#[test]
fn question_about_a_package_names_the_password_that_it_has_brought() {
    let mut server = deployed("packages", Kind::File, ["orders 1", "orders 2"]);
    server.write("/etc/orders.conf", "token = fig-tree", 0);
    server.write("/etc/orders.conf", "token = yam-root", 9_998);
    assert!(server.warns_of_password());
}

#[test]
fn undo_that_was_put_back_is_not_the_author() {
    let mut server = deployed(LINK, Kind::Link, ["releases/41", "releases/42"]);
    for (release, second) in [("releases/41", 10_004), ("releases/42", 10_008)] {
        server.touch(LINK, TouchKind::Written, second);
        server.history.touches.get_mut(LINK).unwrap().author =
            Some(Author::Unit("hearten.service".to_owned()));
        server.put(LINK, Some(Kind::Link), release, second);
    }
    let change = server.history.change_since(&Subject::File(LINK.to_owned()), at(5), &Copies);
    assert_eq!(change.unwrap().author, Some(Author::User("anna".to_owned())));
}

#[test]
fn plan_names_its_paths_and_keeps_what_looks_like_the_files_of_a_service() {
    let (mut server, mut plan) = (Server::new(), Plan::in_folder("/srv/shop".as_ref()));
    server.shop().written.insert("/srv/shop/pages/home.md".to_owned());
    for path in ["a.md", "b.py", "c.py", "pages/view.py"] {
        plan.add(Operation::Change, path, false);
    }
    assert_eq!(plan.clone().without_loss(&server.services), Ok(plan.clone()));
    plan.add(Operation::Remove, "pages/terms.md", false);
    assert_eq!(
        plan.summary().unwrap(),
        "removes pages/terms.md, and changes a.md, b.py, c.py and 1 more"
    );
    assert_eq!(plan.listing().unwrap().lines.len(), 5);
    assert_eq!(
        plan.without_loss(&server.services),
        Err(Obstacle::Data("/srv/shop/pages/terms.md".to_owned()))
    );
}
