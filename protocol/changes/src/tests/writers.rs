//! The writer and the next load tell code from data.

use super::*;

const PAGE: &str = "/srv/shop/cart.jsp";

fn anna() -> Option<Author> {
    Some(Author::User("anna".to_owned()))
}

fn runner() -> Option<Author> {
    Some(Author::Unit("runner.service".to_owned()))
}

fn edited_by(author: Option<Author>) -> Server {
    let mut server = Server::with_application();
    server.write(PAGE, "total = 1", 0);
    server.write_as(author, PAGE, "totl = 1", 9_999);
    server
}

#[test]
fn file_of_any_name_returns_after_a_deploy_whoever_has_written_it() {
    for author in [anna(), runner(), None] {
        let mut server = edited_by(author.clone());
        server.restart_shop(&[10_000]);
        let Findings { diagnosis, needs_person, .. } = server.findings();
        assert_eq!(server.undone(), [PAGE], "{diagnosis:?}");
        assert_eq!(
            [needs_person, diagnosis.findings.hint_text().contains("writer is not known")],
            [author.is_none(); 2]
        );
    }
}

#[test]
fn file_stays_if_anything_says_that_it_is_data() {
    type Sign = fn(&mut Server);
    let signs: [(&str, Sign); 5] = [
        ("no one has restarted the service", |it| it.involved[1].orders.clear()),
        ("the service writes it", |it| it.shop().written = [PAGE.to_owned()].into()),
        ("the service has not read it", |it| {
            it.history.touches.values_mut().for_each(|it| it.read_by.clear())
        }),
        ("the kernel has not reported it", |it| it.history.touches.clear()),
        ("it has changed while the service worked", |it| {
            it.history.forget(&Subject::File(PAGE.to_owned()));
            it.write(PAGE, "total = 1", 0);
            it.write_as(runner(), PAGE, "total = 2", 9_900);
            it.write_as(runner(), PAGE, "totl = 1", 9_999);
        }),
    ];
    for (sign, show) in signs {
        for author in [runner(), None] {
            let mut server = edited_by(author);
            server.restart_shop(&[10_000]);
            show(&mut server);
            assert_eq!(server.undone(), [""; 0], "{sign}");
        }
    }
}

#[test]
fn edit_of_a_person_stays_if_the_service_writes_the_file_too() {
    let mut server = edited_by(anna());
    server.restart_shop(&[10_000]);
    server.shop().written.insert(PAGE.to_owned());
    assert_eq!(server.undone(), [""; 0]);
}

#[test]
fn upload_before_a_restart_is_not_removed() {
    for author in [anna(), runner(), None] {
        let mut server = Server::with_application();
        server.write_as(author, "/srv/shop/orders/2.yml", "total: 60", 9_999);
        server.restart_shop(&[10_000]);
        server.logs(1, "error: cannot use /srv/shop/orders/2.yml");
        assert_eq!(server.undone(), [""; 0]);
    }
}

#[test]
fn sure_setting_goes_back_without_the_data_that_a_person_has_edited_before() {
    let mut server = Server::with_application();
    server.write("/srv/shop/accounts.yml", "anna: 100", 0);
    server.write_as(anna(), "/srv/shop/accounts.yml", "anna: 40", 9_990);
    server
        .history
        .touches
        .values_mut()
        .flat_map(|it| it.read_by.values_mut())
        .for_each(|it| *it = at(10_001));
    server.shop().roots.insert(tree(MAIN));
    server.write(MAIN, "gzipp off;", 9_999);
    server.restart_shop(&[10_000]);
    assert_eq!(server.undone(), [MAIN]);
}

#[test]
fn files_of_one_deploy_go_back_together_and_those_of_unknown_writers_one_after_the_other() {
    for (author, is_guess) in [(runner(), false), (None, true)] {
        let mut server = edited_by(author.clone());
        server.write("/srv/shop/list.jsp", "rows = 1", 0);
        server.write_as(author, "/srv/shop/list.jsp", "rows = 2", 9_999);
        server.restart_shop(&[10_000]);
        let Findings { diagnosis, undo, first, .. } = server.findings();
        let has_risk = diagnosis.findings.hint_text().contains("only if there is no data in");
        assert_eq!((undo.len(), first.is_some(), has_risk), (2, is_guess, is_guess));
    }
}

#[test]
fn host_without_fanotify_says_why_it_is_careful() {
    let mut server = edited_by(None);
    server.restart_shop(&[10_000]);
    (server.history.touches, server.history.lacks_fanotify) = ([].into(), true);
    assert!(
        server
            .findings()
            .diagnosis
            .findings
            .hint_text()
            .contains("without fanotify, its writer is not known")
    );
}

#[test]
fn dependencies_get_the_command_of_their_installer() {
    for (folder, before, after, expected) in [
        (
            "venv/lib/python3.13/site-packages",
            "Flask 3.0\nflask",
            "Flask 3.0",
            Some("/srv/shop/venv/bin/pip install --force-reinstall --no-deps Flask==3.0"),
        ),
        (
            "node_modules",
            "@a/b 1.2.0\nc 1",
            "@a/b 2.0.0\nc 1",
            Some("npm install --prefix /srv/shop @a/b@1.2.0"),
        ),
        ("lib/node_modules", "c 1", "c 2", Some("npm install --global --prefix /srv/shop c@1")),
        (
            "vendor",
            "twig\ntwig/twig v3.1",
            "twig\ntwig/twig v4.0",
            Some("composer require --working-dir=/srv/shop twig/twig:v3.1"),
        ),
        ("node_modules", "$(reboot) 1", "a 1", None),
        ("node_modules", "a 1", "a 1\nb 1", None),
    ] {
        let (mut server, path) = (Server::with_application(), format!("/srv/shop/{folder}"));
        server.put(&path, Some(Kind::Dependencies), before, 0);
        server.put(&path, Some(Kind::Dependencies), after, 9_999);
        server.restart_shop(&[10_000]);
        let hint = server.findings().diagnosis.findings.hint_text();
        assert_eq!(hint.split('`').nth(1), expected, "{hint}");
    }
}

#[test]
fn settings_that_one_command_has_removed_return_together() {
    const MODULE: [&str; 2] = ["/etc/nginx/modules/a.conf", "/etc/nginx/modules/a.load"];
    for (second, expected) in [(9_999, None), (9_900, Some(MODULE[1]))] {
        let mut server = Server::new();
        for (path, second) in MODULE.into_iter().zip([second, 9_999]) {
            server.write(path, "load_module modules/a.so;", 0);
            server.put(path, None, "", second);
        }
        server.involved[0].loaded_at = at(10_001);
        let Findings { undo, first, needs_person, .. } = server.findings();
        assert_eq!(Vec::from_iter(undo.iter().map(|it| &it.path)), MODULE);
        assert_eq!((first.as_deref(), needs_person), (expected, true));
    }
}

#[test]
fn page_by_an_unknown_writer_returns_only_if_an_error_names_it_and_it_has_never_changed() {
    const PAGE: &str = "/srv/shop/layout.tpl";
    for (has_changed, is_named) in [(false, true), (true, true), (false, false)] {
        let mut server = Server::with_application();
        server.shop().served.insert("/srv/shop".to_owned());
        server.write(PAGE, "Engine On", 0);
        if has_changed {
            server.write_as(None, PAGE, "Engine Off", 5_000);
        }
        server.write_as(None, PAGE, "Enigne On", 9_999);
        server.logs(1, &format!("error: cannot use {}", if is_named { PAGE } else { "a page" }));
        let hint = server.findings().diagnosis.findings.hint_text();
        let is_offered = hint.ends_with("approve only if the file holds no data");
        assert_eq!(is_offered, is_named && !has_changed, "{hint}");
    }
}

#[test]
fn code_and_a_setting_that_a_person_has_edited_are_tried_one_after_the_other() {
    const CODE: &str = "/srv/shop/server.js";
    let mut server = Server::with_application();
    server.write(CODE, "start()", 0);
    server.write(ENVIRONMENT, "WORKERS=2", 0);
    server.write(ENVIRONMENT, "WORKERS=4", 9_990);
    server.write_as(Some(Author::User("anna".to_owned())), CODE, "strat()", 9_999);
    server.restart_shop(&[10_000]);
    let Findings { undo, first, .. } = server.findings();
    assert_eq!((undo.len(), first.as_deref()), (2, Some(CODE)));
}

#[test]
fn job_that_restarts_the_service_is_no_deploy_in_a_folder_of_its_data() {
    const PRICES: &str = "/srv/shop/stock/prices.yml";
    for (own, is_undone) in [("/srv/shop/orders.yml", true), ("/srv/shop/stock/orders.yml", false)]
    {
        let mut server = Server::with_application();
        server.shop().written.insert(own.to_owned());
        server.write(PRICES, "tea: 1", 0);
        server.write_as(runner(), PRICES, "tea 2", 9_999);
        server.restart_shop(&[10_000]);
        assert_eq!(server.undone() == [PRICES], is_undone, "{own}");
    }
}

/// The operation, the writer and the reads are the same for both. Nothing but the name is left to tell them apart.
#[test]
fn name_only_decides_between_a_new_module_and_a_new_record_of_a_person() {
    for (path, is_removed) in [("/srv/shop/a/2.py", true), ("/srv/shop/a/2.yml", false)] {
        let mut server = Server::with_application();
        server.write_as(anna(), path, "total: 60", 9_999);
        server.restart_shop(&[10_000]);
        server.logs(1, &format!("error: cannot use {path}"));
        assert_eq!(server.undone() == [path], is_removed, "{path}");
    }
}

#[test]
fn file_without_a_copy_is_not_called_data() {
    let mut server = Server::new();
    server.write("/etc/nginx/shop.pem", "uncopied", 1);
    server.write("/etc/nginx/shop.pem", "damaged", 9_999);
    server.involved[0].loaded_at = at(10_001);
    server.logs(0, "error: cannot load /etc/nginx/shop.pem");
    let hint = server.findings().diagnosis.findings.hint_text();
    assert!(
        hint.contains("no copy of /etc/nginx/shop.pem, which is no text. Correct it"),
        "{hint}"
    );
    server.history.forget(&Subject::File("/etc/nginx/shop.pem".to_owned()));
    server.write("/etc/nginx/shop.pem", "", 1);
    server.put("/etc/nginx/shop.pem", None, "", 9_999);
    let hint = server.findings().diagnosis.findings.hint_text();
    assert!(hint.contains("keeps no versions of /etc/nginx/shop.pem. Correct it"), "{hint}");
}

#[test]
fn write_to_a_file_without_versions_is_not_told_as_a_new_owner() {
    const CODE: &str = "/srv/shop/config.ru";
    for (kind, words) in
        [(TouchKind::Written, "new content, with owner"), (TouchKind::Access, "it now has owner")]
    {
        let mut server = Server::new();
        server.touch(CODE, kind, 9_990);
        server.logs(1, &format!("error: cannot load {CODE}"));
        let cause = server.findings().diagnosis.findings.cause_text();
        assert!(cause.contains(words), "{cause}");
    }
}

#[test]
fn settings_of_apache_among_the_pages_return_unless_the_application_writes_them() {
    const RULES: &str = "/srv/shop/public/.htaccess";
    for is_written in [false, true] {
        let mut server = Server::with_application();
        server.write(RULES, "RewriteEngine On", 0);
        server.write_as(None, RULES, "RewriteEngine Off", 9_999);
        server.shop().written.extend(is_written.then(|| RULES.to_owned()));
        assert_eq!(server.undone().is_empty(), is_written);
    }
}
