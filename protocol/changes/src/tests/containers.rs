//! An `up` is one change, with the files behind it.

use super::*;

const ENV: &str = "/srv/shop/.env";
const COMPOSE: &str = "/srv/shop/compose.yaml";
const APP: &str =
    "image shop:1 aa\nlabel port=8000\nvariable DB_HOST=db\nvariable DB_PASSWORD=fig-tree\n# {}";
const WORKER: &str = "image shop:1 aa\noption Cmd=[\"work\"]\n# {}";

/// Each pair replaces a text in the definitions and files of a project. An `up` follows.
fn after_up(edits: &[[&str; 2]]) -> Server {
    let mut server = Server::new();
    server.involved.clear();
    for name in ["app", "worker"] {
        let mut service = Service::default();
        (service.is_container, service.project) = (true, Some("shop".to_owned()));
        service.sources = [ENV, COMPOSE].map(str::to_owned).into();
        service.record_load(at(100));
        server.services.insert(name.to_owned(), service);
        server.involved.push(ServiceNow {
            name: name.to_owned(),
            loaded_at: at(10_001),
            ..ServiceNow::default()
        });
    }
    let files =
        [(ENV, "DB_HOST=db\nDB_PASSWORD=fig-tree"), (COMPOSE, "labels: [port=8000]\nmail: on")];
    for (second, (subject, text)) in (9_997..)
        .zip(files.into_iter().chain([("container:app", APP), ("container:worker", WORKER)]))
    {
        server.write(subject, text, 0);
        server.write(
            subject,
            &edits.iter().fold(text.to_owned(), |text, [old, new]| text.replace(old, new)),
            second,
        );
    }
    server
}

#[test]
fn variable_is_named_with_its_file_and_without_its_value() {
    let findings = after_up(&[["=db", "=quince"], ["mail: on", "mail: off"]]).findings();
    assert_eq!(
        findings.diagnosis.text(),
        "the container app changed 11s before, with /srv/shop/.env: DB_HOST has another value. An undo would create app anew \
         with its earlier settings. Volumes and migrations stay as they are. The next `up` brings the change back, unless you \
         correct /srv/shop/.env"
    );
    let differences = &findings.diagnosis.differences;
    assert_eq!(Vec::from_iter(differences.iter().map(|it| it.is_undone)), [true, false]);
    assert!(!format!("{differences:?}").contains("quince"), "{differences:?}");
}

#[test]
fn file_that_only_root_can_read_is_named_by_the_time_of_its_edit() {
    for (edit, touched_at, is_named) in [
        (["=db", "=quince"], 9_990, true),
        (["=db", "=quince"], 10_008, false),
        (["\"work", "\"quince"], 9_990, false),
    ] {
        let mut server = after_up(&[edit]);
        server.history.forget(&Subject::File(ENV.to_owned()));
        server.write(ENV, "", 0);
        server.touch(ENV, TouchKind::Created, touched_at);
        let cause = server.findings().diagnosis.findings.cause_text();
        assert_eq!(cause.contains("with /srv/shop/.env"), is_named, "{cause}");
    }
}

#[test]
fn label_is_shown_but_a_command_is_not() {
    for (edit, expected) in [
        (["8000", "8080"], "with /srv/shop/compose.yaml: label port 8000 → 8080"),
        (["\"work", "\"quince"], "before: option Cmd has another value"),
    ] {
        let cause = after_up(&[edit]).findings().diagnosis.findings.cause_text();
        assert!(cause.ends_with(expected), "{cause}");
    }
}

#[test]
fn containers_of_one_up_go_back_together_except_for_a_database() {
    let mut server = after_up(&[["shop:1 aa", "shop:2 bb"]]);
    assert_eq!(server.undone(), ["app", "worker"]);
    server.services.get_mut("app").unwrap().keeps_data = true;
    assert_eq!(server.undone(), ["worker"]);
}

#[test]
fn client_of_the_same_up_goes_back_although_the_search_has_not_met_it() {
    for (created_at, expected) in [(10_000, &["app", "worker"][..]), (9_950, &["app"])] {
        let mut server = after_up(&[["shop:1 aa", "shop:2 bb"]]);
        server.involved.truncate(1);
        server.history.forget(&Subject::Container("worker".to_owned()));
        server.write("container:worker", WORKER, 0);
        server.write("container:worker", &WORKER.replace("1 aa", "2 bb"), created_at);
        assert_eq!(server.undone(), expected);
    }
}

/// One `up` changes `app`, which fails, and `worker`. Each pair has their further lines before and after it.
fn after_up_with(app: [&str; 2], worker: [&str; 2]) -> Server {
    let mut server = after_up(&[]);
    for (name, [old, new], second) in [("worker", worker, 9_998), ("app", app, 9_999)] {
        server.history.forget(&Subject::Container(name.to_owned()));
        for (lines, second) in [(old, 0), (new, second)] {
            let text = format!("image {name}:1 aa\n{lines}\n# {{}}");
            server.write(&format!("container:{name}"), &text, second);
        }
    }
    server
}

const TYPO: [&str; 2] = ["variable PORT=7000", "variable PORT=7001"];
const CLOSED_PORT: [&str; 2] = ["port 8000/tcp=8081", "port 8000/tcp=127.0.0.1:8081"];

#[test]
fn container_that_the_failure_does_not_need_only_goes_back_with_the_same_change() {
    for (worker, expected) in [
        (CLOSED_PORT, &["app"][..]),
        (TYPO, &["app", "worker"]),
        (["variable API=app:7000", "variable API=app:7001"], &["app", "worker"]),
    ] {
        let mut server = after_up_with(TYPO, worker);
        server.services.get_mut("worker").unwrap().needs.insert("app".to_owned());
        server.involved.truncate(1);
        assert_eq!(server.undone(), expected);
        assert!(!server.findings().needs_person);
    }
}

#[test]
fn needed_container_with_another_change_is_spared_if_the_first_undo_helps() {
    let findings = after_up_with(TYPO, CLOSED_PORT).findings();
    let expected = "settings. That would open port 8081 of worker to the network again";
    assert!(findings.diagnosis.findings.hint_text().contains(expected), "{findings:?}");
    assert_eq!((findings.first.as_deref(), findings.undo.len()), (Some("app"), 2));
}

#[test]
fn wider_access_is_named_and_needs_a_person() {
    for (change, risk) in [
        (CLOSED_PORT, "open port 8081 of app to the network again, and "),
        (["port 53/udp=53", "port 53/tcp=53"], "open port 53 of app to the network again, and "),
        (
            ["port 80/tcp=:::80", "port 80/tcp=::1:80"],
            "open port 80 of app to the network again, and ",
        ),
        (
            ["option Privileged=true", "option User=\"7\""],
            "give app its earlier rights (Privileged, User), and ",
        ),
        (["mount /etc=/etc", "mount /etc=/etc:ro"], "give app its earlier rights (/etc), and "),
        (
            ["option PidMode=\"host\"", "option Init=true"],
            "give app its earlier rights (PidMode), and ",
        ),
        ([CLOSED_PORT[1], CLOSED_PORT[0]], ""),
        (["port 8000/tcp=80", "port 8001/tcp=80"], ""),
        (["port 80/tcp=10.0.0.1:80", "port 80/tcp=80"], ""),
        (["option User=\"7\"", "option Privileged=true"], ""),
    ] {
        let Findings { diagnosis, needs_person, .. } =
            after_up_with(change, [TYPO[0]; 2]).findings();
        assert!(
            diagnosis.findings.hint_text().contains(risk.trim_end_matches(", and ")),
            "{diagnosis:?}"
        );
        assert_eq!(needs_person, !risk.is_empty(), "{change:?}");
    }
}

#[test]
fn change_of_a_container_explains_the_failure_of_one_in_its_network() {
    for (network_of, expected) in [(Some("app"), &["app"][..]), (None, &[])] {
        let mut server = after_up_with(TYPO, [TYPO[0]; 2]);
        server.services.get_mut("worker").unwrap().network_of = network_of.map(str::to_owned);
        server.involved[1].down_since = Some(at(10_005));
        assert_eq!(server.undone(), expected);
    }
}

#[test]
fn stopped_container_is_left_alone() {
    for (stopped, expected) in [("worker", &["app"][..]), ("app", &[])] {
        let plan =
            |_: &[Undo]| Ok(Plan { stopped: [stopped.to_owned()].into(), ..Default::default() });
        let found = after_up_with(TYPO, TYPO).failure(|it| findings_with_plans(it, &plan));
        assert_eq!(Vec::from_iter(found.undo.iter().map(|it| &it.path)), expected);
    }
}

#[test]
fn new_password_is_a_risk_but_a_misspelled_key_is_not() {
    for (edit, is_plain) in [
        (["fig-tree", "yam-root"], false),
        (["\"work\"", "\"work\",\"--requirepass\",\"yam\""], false),
        (["DB_PASSWORD", "DB_PASWORD"], true),
        (["DB_PASSWORD", "DB_PASSWORDS"], true),
    ] {
        assert_eq!(after_up(&[edit]).warns_of_password(), !is_plain, "{edit:?}");
    }
}

#[test]
fn definition_of_an_earlier_release_is_compared_by_its_image() {
    for (image, expected) in [("shop:1 aa", &[][..]), ("shop:2 bb", &["app"])] {
        let mut server = after_up(&[]);
        server.history.forget(&Subject::Container("app".to_owned()));
        server.write("container:app", "image shop:1 aa\nDB_HOST=\n", 0);
        server.write("container:app", &APP.replace("shop:1 aa", image), 9_999);
        assert_eq!(server.undone(), expected);
        assert_eq!(server.history.changes_since(at(9_000), &Copies).len(), expected.len());
    }
}

#[test]
fn rules_of_a_container_are_no_change_of_the_firewall() {
    let own = "iifname != \"br-0123456789ab\" tcp dport 80 counter dnat to 172.18.0.2:80";
    for (chain, rule, is_change) in [
        ("DOCKER", own, false),
        ("PREROUTING", "ip daddr 172.18.0.2 iifname != \"br-0123456789ab\" counter drop", false),
        (
            "POSTROUTING",
            "ip saddr 172.18.0.2 ip daddr 172.18.0.2 tcp dport 80 counter masquerade",
            false,
        ),
        ("DOCKER-USER", own, true),
        ("FORWARD", "oifname \"docker0\" drop", true),
    ] {
        let mut server = after_up(&[]);
        server.write("firewall", &format!("chain {chain} {{\n}}"), 50);
        server.write("firewall", &format!("chain {chain} {{\n{rule}\n}}"), 9_999);
        assert_eq!(
            !server.history.changes_since(at(9_000), &Copies).is_empty(),
            is_change,
            "{rule}"
        );
    }
}

#[test]
fn removed_image_is_only_advised_if_it_has_a_tag_to_pull() {
    for (image, is_advised) in [("shop:2 bb", true), ("shop:1 bb", false)] {
        let gone = |_: &[Undo]| Err(std::io::Error::other(Obstacle::RemovedImage).into());
        let server = after_up(&[["shop:1 aa", image]]);
        let text = server.failure(|it| findings_with_plans(it, &gone)).diagnosis.text();
        assert!(text.contains("its earlier image was removed"), "{text}");
        assert_eq!(text.contains("To go back, set its image"), is_advised, "{text}");
    }
}
