//! Passwords in the forms that real programs have for them.

use super::*;
use crate::{Given, shown_command};

const CLOSED: &str = "/etc/nginx/closed/";

fn of_file(path: &str, text: &str) -> Passwords {
    let mut server = Server::new();
    server.write(path, text, 1);
    Passwords::of(&server.history, &Vec::from_iter(server.services.values()), &Copies)
}

fn of_given(given: &Given) -> Passwords {
    Passwords::with_given(&History::default(), &[], &[given], &Copies)
}

fn assert_hidden(passwords: &Passwords, password: &str, form: &str) {
    let shown = passwords.hide(format!("login with {password} has failed"));
    assert_eq!(shown, "login with [redacted] has failed", "{form}");
}

#[test]
fn key_or_form_reveals_a_password_in_a_public_file() {
    for (name, text, password) in [
        ("my.cnf", "password = a;b(c=d", "a;b(c=d"),
        ("redis.conf", "requirepass fig-tree", "fig-tree"),
        ("haproxy.cfg", "user anna insecure-password fig-tree groups a", "fig-tree"),
        ("a.yml", "  smtp_auth_password: 'fig # tree'", "fig # tree"),
        ("a.json", r#"{"user": "a", "apiKey": "fig-tree"}"#, "fig-tree"),
        ("a.xml", r#"<Resource username="a" password="fig-tree"/>"#, "fig-tree"),
        ("settings.xml", "<password>fig-tree</password>", "fig-tree"),
        (
            "a.properties",
            "url=jdbc:postgresql://db/a?user=a&password=fig-tree&ssl=true",
            "fig-tree",
        ),
        ("a.ini", "dsn = amqp://a:fig%40tree@mq/", "fig@tree"),
        ("a.ini", "mail = smtp://a:fig/tree@mail", "fig/tree"),
        ("a.toml", "db = \"a:fig-tree@tcp(db:3306)/a\"", "fig-tree"),
        ("wp-config.php", "define( 'DB_PASSWORD', 'fig tree' );", "fig tree"),
        ("config.php", "'password' => 'fig-tree',", "fig-tree"),
        ("settings.py", "SECRET_KEY = \"fig-tree\"", "fig-tree"),
        ("dump.sh", "mysqldump -ua -pfig-tree a", "fig-tree"),
        ("dump.sh", "PGPASSWORD=fig-tree pg_dump", "fig-tree"),
        ("logins", "anna:{PLAIN}fig-tree", "{PLAIN}fig-tree"),
        ("a.conf", "proxy_set_header X-Gate 9fK2mQ7xLp4Zr8Tb;", "9fK2mQ7xLp4Zr8Tb"),
        ("systemd/a.service", "Environment=LANG=C \"DB=fig tree\" B=fig-tree", "fig-tree"),
        ("systemd/a.service", "ExecStart=/bin/a --user a -x fig-tree", "fig-tree"),
    ] {
        assert_hidden(&of_file(&format!("/etc/nginx/{name}"), text), password, text);
    }
}

#[test]
fn each_value_of_a_closed_file_is_hidden_whatever_its_key() {
    for (name, text, password) in [
        ("a.conf", "door fig-tree", "fig-tree"),
        ("a.conf", "door = quince", "quince"),
        ("a.conf", "door = 48151623", "48151623"),
        ("a.conf", "door = a1:b2/c3", "a1:b2/c3"),
        ("a.yml", "login: shop:fig-tree", "fig-tree"),
        ("a.yml", "hook: https://chat.example/hooks/fig-tree", "fig-tree"),
        ("a.json", r#"{"a": ["b", "fig-tree"]}"#, "fig-tree"),
        ("word", "fig-tree", "fig-tree"),
        ("pg", "db:5432:*:shop:fig-tree", "fig-tree"),
        ("userlist.txt", "\"shop\" \"fig-tree\"", "fig-tree"),
        ("a.py", "connect('shop', 'fig-tree')", "fig-tree"),
    ] {
        assert_hidden(&of_file(&format!("{CLOSED}{name}"), text), password, text);
    }
}

#[test]
fn each_value_of_an_environment_or_a_command_is_hidden() {
    for command in [
        "a fig-tree",
        "a -x fig-tree",
        "a -xfig-tree",
        "a --b=fig-tree",
        "a -Db.c=fig-tree",
        "a -u b:fig-tree",
    ] {
        let words = command.split(' ').map(str::to_owned).collect();
        assert_hidden(
            &of_given(&Given { commands: [words].into(), ..Given::default() }),
            "fig-tree",
            command,
        );
        assert!(!shown_command(command).contains("fig"), "{command}");
    }
    for variable in [
        "A=fig-tree",
        "A=redis://:fig-tree@db",
        "A=host=db password=fig-tree",
        "A=-Xmx1g -Db=fig-tree",
    ] {
        let given = Given { variables: [variable.to_owned()].into(), ..Given::default() };
        assert_hidden(&of_given(&given), "fig-tree", variable);
    }
}

#[test]
fn harmless_values_stay_readable() {
    let text = "PORT=5432\nDB_HOST=db.example\nROOT=/srv/shop\nLEVEL=error\nOWNER=www-data\nURL=http://api.example:81/\nMODE=live\nMAIL=disabled";
    let error = "error: www-data can't reach db.example:5432 or api.example, see /srv/shop; it is alive, but disabled";
    let passwords = of_file(&format!("{CLOSED}a.conf"), text);
    assert_eq!(passwords.hide(error.to_owned()), error);
    // A short word is only hidden in the log of its own service.
    assert_eq!(passwords.hide("live".to_owned()), "[redacted]");
    assert_eq!(passwords.without_words().hide("live".to_owned()), "live");
    for command in ["/usr/sbin/redis-server --port 6379 -c /etc/a.conf", "nginx: worker process"] {
        assert_eq!(shown_command(command), command);
    }
}

#[test]
fn beginning_of_a_value_is_hidden_where_a_quote_is_cut() {
    let passwords = of_file(SITE, "password fig-tree-leaf");
    assert_eq!(passwords.hide("tried fig-tr… twice".to_owned()), "tried [redacted]… twice");
}

#[test]
fn link_of_a_user_shows_no_line_of_its_target() {
    for (uid, is_shown) in [(0, true), (33, false)] {
        let mut server = Server::new();
        server.write("/etc/notes", "door 1234", 1);
        let link =
            State { kind: Kind::Link, uid, content: "/etc/notes".to_owned(), ..State::default() };
        let seen = Sighting { state: Some(link), changed_at: at(300), ..Sighting::default() };
        server.history.record(&Subject::File(MAIN.to_owned()), seen, at(300));
        let lines = server.history.changes_since(at(300), &Copies)[0].lines();
        assert_eq!(lines.concat().contains("1234"), is_shown, "{lines:?}");
    }
}

#[test]
fn long_part_of_a_password_is_hidden_but_no_part_of_a_name() {
    let given = |variable: &str| {
        of_given(&Given { variables: [variable.to_owned()].into(), ..Given::default() })
    };
    for (variable, part) in [
        ("DB=postgres://shop:t7Rq2mVb9#x1@db/shop", "t7Rq2mVb9"),
        ("PASSWORD=a1%t7Rq2mVb9", "%t7Rq2mVb9"),
        ("PASSWORD=blue Rhubarb river", "Rhubarb"),
        ("PASSWORD=correcthorsebatterystaple", "correcthorsebat"),
        ("PASSWORD=für-Größe7-ändern", "ür-Größe7-ä"),
        ("ANYTHING=t7Rq2mVb9Kd4Lp", "Rq2mVb9Kd"),
    ] {
        assert_hidden(&given(variable), part, variable);
    }
    for variable in ["MODULE=shop.settings.production", "PASSWORD=1production2"] {
        assert_eq!(given(variable).hide("in production".to_owned()), "in production");
    }
}

#[test]
fn huge_number_has_secret_parts_only_with_a_key_or_in_a_closed_file() {
    let (number, closed) = ("E98F2A209BA9F4C8".repeat(32), format!("{CLOSED}moduli"));
    for (path, before, has_parts) in [
        ("/etc/nginx/moduli", "20220714110357 2 6 100 2047 2", false),
        ("/etc/nginx/moduli", "secret", true),
        (&closed, "2", true),
    ] {
        let passwords = of_file(path, &format!("{before} {number}"));
        assert_hidden(&passwords, &number, before);
        assert_eq!(passwords.hide(number[..20].to_owned()) == "[redacted]", has_parts, "{before}");
    }
}

#[test]
fn path_of_a_file_stays_readable_if_a_container_has_it_elsewhere() {
    const SETTINGS: &str = "/etc/nginx/config/mosquitto.conf";
    let mut server = Server::new();
    server.write("/etc/nginx/config/logins", "", 1);
    server.write(
        SETTINGS,
        "password_file /mosquitto/config/logins\ntoken /t7Rq2mVb9/config/logins",
        1,
    );
    let command = "podman run mosquitto -c /mosquitto/config/mosquitto.conf";
    let given = Given {
        commands: [command.split(' ').map(str::to_owned).collect()].into(),
        ..Given::default()
    };
    let services = Vec::from_iter(server.services.values());
    let passwords = Passwords::with_given(&server.history, &services, &[&given], &Copies);
    assert_eq!(passwords.hide(format!("restore {SETTINGS}")), format!("restore {SETTINGS}"));
    assert_hidden(&passwords, "t7Rq2mVb9", "a token before the name of a file");
}

#[test]
fn names_of_sites_and_programs_and_our_words_stay_readable() {
    let given = Given {
        variables: [
            "A=shop.example",
            "B=storefront",
            "C=gunicorn",
            "D=container",
            "PASSWORD=my-app-7x",
        ]
        .map(str::to_owned)
        .into(),
        commands: [["python3", "/opt/venv/bin/gunicorn"].map(str::to_owned).into()].into(),
        names: ["shop.example", "storefront.example", "my-app"].map(str::to_owned).into(),
        ..Given::default()
    };
    let passwords = of_given(&given).without_words();
    let text = "the container of gunicorn serves shop.example and storefront.example";
    assert_eq!(passwords.hide(text.to_owned()), text);
    for password in ["storefront", "my-app-7x"] {
        assert_hidden(&passwords, password, "beside a name");
    }
}

#[test]
fn log_is_only_quoted_if_each_large_closed_file_was_searched() {
    for (path, is_quoted) in [(MAIN, true), ("/srv/shop/vault.json", false)] {
        let mut server = Server::new();
        server.involved[1].given =
            vec![Given { large_files: [path.to_owned()].into(), ..Given::default() }];
        server.logs(1, "error: refused fig-tree");
        let cause = server.findings().diagnosis.findings.cause_text();
        assert_eq!(
            (cause.contains("fig-tree"), cause.contains(path)),
            (is_quoted, !is_quoted),
            "{cause}"
        );
    }
}

#[test]
fn latest_edit_says_whether_it_revokes_some_logins_or_all() {
    const USERS: &str = "/etc/nginx/users";
    for (before, after, revokes) in [
        ("anna:fig\nbob:yam", "anna:fig", Revoked::Some),
        ("anna:fig\nbob:yam", "anna:fig\nbob:pea", Revoked::Some),
        ("anna:fig\nbob:yam", "annafig\nbobyam", Revoked::All),
        ("# staff\nanna:{PLAIN}fig", "# staff", Revoked::All),
        ("anna:fig", "anna:fig\nbob:yam", Revoked::Nothing),
        ("workers: 4", "workers: 5", Revoked::Nothing),
    ] {
        let mut server = Server::new();
        server.write(USERS, before, 1);
        let edit = |it: &Server| it.history.latest_edit(&it.services["nginx.service"], &Copies);
        server.write(USERS, after, 9_000);
        assert_eq!(edit(&server), Some(Edit { at: at(9_000), revokes }), "{after}");
        for (second, lasts) in [(9_002, revokes == Revoked::All), (9_900, false)] {
            server.write(MAIN, &format!("limit {second};"), second);
            let revokes = if lasts { Revoked::All } else { Revoked::Nothing };
            assert_eq!(edit(&server), Some(Edit { at: at(second), revokes }), "{after}");
        }
    }
}

#[test]
fn renamed_login_only_returns_with_a_warning() {
    let mut server = Server::new();
    server.write("/etc/nginx/users", "anna:{PLAIN}fig-tree", 0);
    server.write("/etc/nginx/users", "ana:{PLAIN}fig-tree", 9_999);
    server.involved[0].loaded_at = at(10_001);
    assert!(server.warns_of_password());
}
