use super::*;
use crate::comparison::{Comparison, describe};

fn edited(name: &str, port: u16) -> Server {
    let mut server = Server::new();
    for (port, second) in [(9000, 2), (port, 10_001)] {
        server.write(
            SITE,
            &format!("server_name {name};\nproxy_pass http://127.0.0.1:{port};"),
            second,
        );
    }
    server.involved[0].loaded_at = at(10_002);
    server
}

#[test]
fn same_edit_has_one_id_although_the_files_differ() {
    let [a, b, other] =
        [("a", 9001), ("b", 9001), ("a", 9002)].map(|(name, port)| edited(name, port).findings());
    assert!(a.diagnosis.change != b.diagnosis.change && a.edit.is_some());
    assert_eq!([a.edit == b.edit, a.edit == other.edit], [true, false]);
}

#[test]
fn name_of_a_host_only_counts_if_the_edit_chooses_that_host() {
    let edit = |own: &str, before: &str, after: &str| {
        let mut server = edited(own, 9000);
        server.hosts.own = [own.to_owned()].into();
        server.hosts.all = ["web-1", "web-10", "db-1", "db-2"].map(str::to_owned).into();
        for (line, second) in [(before, 2), (after, 10_001)] {
            server.write(MAIN, &format!("gzip on;\n{}", line.replace("OWN", own)), second);
        }
        server.findings().edit.expect("it leads")
    };
    for (before, here, there) in [
        ("server OWN:80;", "server OWN:81;", "server OWN:81;"),
        ("server OWN:80;", "", ""),
        ("server web-1:80;", "server web-1:81;", "server web-1:81;"),
        ("server OWN:80;", "server OWN:81;", "server OWN:82;"),
        ("server OWN:80;", "server db-1:80;", "server db-2:80;"),
    ] {
        let is_same = edit("web-1", before, here) == edit("web-10", before, there);
        assert_eq!(is_same, here == there, "{before} {here} {there}");
    }
}

#[test]
fn hidden_line_is_the_same_edit_only_in_the_same_file() {
    let edit = |zone: &str| {
        let mut server = Server::new();
        server.write(ENVIRONMENT, &format!("ZONE={zone}\nMODE=live"), 2);
        server.write(ENVIRONMENT, &format!("ZONE={zone}\nMODE=test"), 10_001);
        server.restart_shop(&[10_002]);
        server.findings().edit.expect("it leads")
    };
    assert_eq!([edit("a") == edit("a"), edit("a") == edit("b")], [true, false]);
}

#[test]
fn only_the_updates_behind_the_failure_are_suspected() {
    let suspects = |mut server: Server, names: &str, second| {
        for (version, second) in [(1, 1), (2, second)] {
            server.write(
                "packages",
                &String::from_iter(names.split(' ').map(|it| format!("{it} {version}\n"))),
                second,
            );
        }
        Vec::from_iter(server.findings().packages.into_keys()).join(" ")
    };
    let down = |error: &str| {
        let mut server = Server::new();
        server.restart_shop(&[10_002]);
        server.involved[1].down_since = Some(at(10_003));
        server.logs(1, error);
        server
    };
    assert_eq!(suspects(down("failed"), "less orders", 10_001), "orders");
    let without_port =
        Server { shortages: vec!["nginx holds port 80".to_owned()], ..down("in use") };
    assert_eq!(suspects(without_port, "less orders", 9_800), "orders");
    assert_eq!(suspects(down("libz.so.1: undefined symbol"), "less libz", 10_001), "libz");
    assert_eq!(suspects(down("failed"), "less libz", 10_001), "less libz");
    assert_eq!(suspects(down("failed"), "less libz", 5_000), "", "an old update");
    assert_eq!(suspects(edited("a", 9001), "less nginx-site", 10_002), "nginx-site");
    assert_eq!(suspects(edited("a", 9001), "less libz", 10_002), "", "an edit has done it");
    assert_eq!(suspects(Server::new(), "less libz", 10_001), "", "nothing was restarted");
}

#[test]
fn fix_that_is_installed_during_the_outage_is_not_held() {
    let mut server = Server::new();
    server.restart_shop(&[10_002, 10_101]);
    server.involved[1].down_since = Some(at(10_003));
    server.logs(1, "failed");
    for (version, second) in [(1, 1), (2, 10_001), (3, 10_100)] {
        server.write("packages", &format!("orders {version}\n"), second);
    }
    assert_eq!(server.findings().packages, [("orders".to_owned(), "2".to_owned())].into());
}

fn compared(texts: [&str; 2]) -> Option<String> {
    let servers = texts.map(|text| {
        let mut server = Server::new();
        server.write(SITE, text, 2);
        server
    });
    let names = &["web-1", "web-2", "10.0.0.1", "10.0.0.2"].map(str::to_owned).into();
    let mask = &|line: String| line.replace("plum", "*").replace("pear", "*");
    let [here, there] = [&servers[0], &servers[1]].map(|Server { history, services, .. }| {
        Comparison { history, services, host: &Copies, mask, names, key: 7 }
    });
    let services = ["nginx.service".to_owned()];
    let all = here.mismatches(&services, &there.digests(&services), "");
    let lines =
        there.lines(&services, &Vec::from_iter(all.iter().flat_map(|it| it.only_there.clone())));
    describe(&all, "web-2", &lines).map(|it| {
        it.findings.hint_text().replace(&format!("It works on web-2, which differs: {SITE} "), "")
    })
}

#[test]
fn comparison_names_lines_but_neither_hosts_nor_secrets() {
    let many = String::from_iter((0..20).map(|number| format!("listen {number};\n")));
    for (texts, expected) in [
        (
            [
                "listen 10.0.0.1:80;\nname web-1.example;",
                "  listen 10.0.0.2:80;\n# b\nname web-2.example;",
            ],
            None,
        ),
        (["password fig-tree;", "password yam-root;"], None),
        (["fruit plum;", "fruit pear;"], None),
        (["gzip on;", &many], None),
        (
            ["listen 10.0.0.1:81;", "listen 10.0.0.2:80;"],
            Some("has `listen 10.0.0.1:81;` here, and `listen 10.0.0.2:80;` there"),
        ),
        (
            ["server 10.0.0.17;", "server 10.0.0.27;"],
            Some("has `server 10.0.0.17;` here, and `server 10.0.0.27;` there"),
        ),
    ] {
        assert_eq!(compared(texts).as_deref(), expected);
    }
    let missing =
        compared(["gzip on;", "gzip on;\npassword yam-root;"]).expect("a line is missing");
    assert!(missing.starts_with("lacks `password") && !missing.contains("yam"), "{missing}");
}
