//! Which changes the next start of the shop would load.

use super::*;
use crate::{LoadTimes, NewerFile, NextLoad};
use std::collections::BTreeMap;

const SHOP_USER: u32 = 33;

fn author(name: &str) -> Option<Author> {
    match name {
        "" => None,
        _ if name.ends_with(".service") => Some(Author::Unit(name.to_owned())),
        _ => Some(Author::User(name.to_owned())),
    }
}

/// The shop has started at second 100, and was reloaded at 300.
fn shop() -> Server {
    let mut server = Server::with_application();
    server.write("/srv/shop/app.py", "version = 1", 0);
    server.shop().users.insert(SHOP_USER);
    server.shop().written.insert("/srv/shop/uploads/a.pdf".to_owned());
    server
}

/// `newer` has the path, the second and the owner of an inode.
fn changes(server: &Server, newer: Option<(&str, u64, u32)>) -> Vec<String> {
    let newer = BTreeMap::from_iter(newer.map(|(path, second, uid)| {
        (
            path.to_owned(),
            NewerFile { at: at(second), uid, is_loaded_for_sure: path.ends_with(".git") },
        )
    }));
    let load = NextLoad {
        history: &server.history,
        services: &server.services,
        host: &Copies,
        name: "shop.service",
        service: &server.services["shop.service"],
        is_database: false,
        times: LoadTimes { code: at(100), settings: at(300) },
        newer: &newer,
    };
    load.changes().map(str::to_owned).collect()
}

#[test]
fn new_files_count_unless_the_service_has_written_them() {
    for (name, path, uid, counts) in [
        ("anna", "/srv/shop/migrations/2.sql", 0, true),
        ("runner.service", "/srv/shop/migrations/2.sql", SHOP_USER, true),
        // The command had ended before the agent looked.
        ("", "/srv/shop/migrations/2.sql", SHOP_USER, true),
        ("", "/srv/shop/.git", SHOP_USER, true),
        ("", "/srv/shop/uploads/a.pdf", SHOP_USER, false),
        ("", "/srv/shop/uploads/a-small.png", SHOP_USER, false),
        ("shop.service", "/srv/shop/cache.py", SHOP_USER, false),
        ("anna", "/srv/blog/app.py", 0, false),
    ] {
        let mut server = shop();
        server.write_as(author(name), path, "new", 200);
        let newer = path.starts_with("/srv/shop").then_some((path, 200, uid));
        assert_eq!(changes(&server, newer).len(), usize::from(counts), "{name} {path}");
    }
}

#[test]
fn code_that_is_saved_often_is_no_data_but_the_file_of_an_importer_is() {
    for (name, path, counts) in [
        ("anna", "/srv/shop/prices.csv", true),
        ("", "/srv/shop/app.py", true),
        ("cron.service", "/srv/shop/prices.csv", false),
    ] {
        let mut server = shop();
        for second in [200, 210, 220, 230] {
            server.write_as(author(name), path, &second.to_string(), second);
        }
        assert_eq!(changes(&server, Some((path, 230, 0))).len(), usize::from(counts), "{name}");
    }
}

#[test]
fn same_content_is_no_change_but_a_removal_is() {
    let (mut server, path) = (shop(), "/srv/shop/app.py");
    for (text, second, count) in
        [("version = 1", 200, 0), ("version = 2", 210, 1), ("version = 1", 220, 0)]
    {
        server.write_as(author("anna"), path, text, second);
        assert_eq!(changes(&server, Some((path, second, 0))).len(), count, "{second}");
    }
    server.touch(path, TouchKind::Removed, 230);
    server.put(path, None, "", 230);
    assert_eq!(changes(&server, None), [path]);
}

#[test]
fn edit_from_before_the_record_counts_but_old_data_does_not() {
    for (path, second, uid, count) in [
        ("/srv/shop/app.py", 200, SHOP_USER, 1),
        ("/srv/shop/migrations/2.sql", 200, 0, 1),
        ("/srv/shop/state.json", 200, SHOP_USER, 0),
        // The script that starts it has written this.
        ("/srv/shop/generated.py", 101, 0, 0),
    ] {
        assert_eq!(changes(&shop(), Some((path, second, uid))).len(), count, "{path}");
    }
}

#[test]
fn reload_loads_settings_but_no_code() {
    let mut server = shop();
    server.write_as(author("anna"), ENVIRONMENT, "MODE=test", 200);
    server.write_as(author("anna"), "/srv/shop/app.py", "version = 2", 200);
    assert_eq!(changes(&server, None), ["/srv/shop/app.py"]);
}
