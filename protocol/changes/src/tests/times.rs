//! Time as the first evidence, and what the kernel adds.

use super::*;

const DROP_IN: &str = "/etc/shop/region.conf";
const SETTINGS: &str = "/etc/shop/main.conf";

/// The shop got a harmless setting and a restart. The next restart follows ten seconds later.
fn after_harmless_work() -> Server {
    let mut server = Server::new();
    server.shop().roots.insert(tree("/etc/shop"));
    server.write(SETTINGS, "workers 4", 0);
    server.write(DROP_IN, "region 1", 9_990);
    server.restart_shop(&[9_991, 10_001]);
    server
}

#[test]
fn only_the_change_of_the_last_load_is_named_and_undone() {
    let mut server = after_harmless_work();
    server.write(SETTINGS, "workers 0", 10_000);
    let text = server.findings().diagnosis.text();
    assert!(text.starts_with(SETTINGS) && !text.contains("region"), "{text}");
    assert_eq!(server.undone(), [SETTINGS]);
}

#[test]
fn change_with_which_the_service_has_started_is_not_blamed_for_a_failed_start() {
    let mut server = after_harmless_work();
    server.involved[1].down_since = Some(at(10_003));
    let text = server.findings().diagnosis.text();
    assert!(!text.contains("region") && text.contains("the only recent change"), "{text}");
}

#[test]
fn removal_without_a_record_is_named_only_right_before_a_restart() {
    for (second, is_named) in [(10_000, true), (9_950, false)] {
        let mut server = after_harmless_work();
        server.touch("/usr/bin/convert", TouchKind::Removed, second);
        let cause = server.findings().diagnosis.findings.cause_text();
        assert_eq!(
            cause == "/usr/bin/convert was removed 10s before, by the user anna",
            is_named,
            "{cause}"
        );
        assert_eq!(server.undone().is_empty(), is_named);
    }
}

#[test]
fn quiet_backend_leads_if_it_has_loaded_a_change() {
    let mut server = after_harmless_work();
    server.logs(0, "[error] the upstream has refused the request");
    assert!(server.findings().diagnosis.findings.cause_text().starts_with(DROP_IN));
    assert!(server.failure(|it| it.for_client(at(9_000))).starts_with(DROP_IN));
    assert_eq!(server.failure(|it| it.for_client(at(9_995))), "");
}

#[test]
fn renamed_folder_is_one_change_and_returns_with_its_files() {
    let mut server = Server::new();
    server.put("/etc/nginx/parts", Some(Kind::Folder), "", 0);
    server.write("/etc/nginx/parts/a.conf", "gzip on;", 0);
    server.put("/etc/nginx/parts", None, "", 9_999);
    server.put("/etc/nginx/parts/a.conf", None, "", 9_999);
    server.write("/etc/nginx/parts.old/a.conf", "gzip on;", 9_999);
    server.logs(0, "[emerg] open() /etc/nginx/parts/a.conf failed");
    server.involved[0].loaded_at = at(10_001);
    assert!(
        server
            .findings()
            .diagnosis
            .findings
            .cause_text()
            .starts_with("/etc/nginx/parts was removed 11s before;")
    );
    assert_eq!(server.undone(), ["/etc/nginx/parts", "/etc/nginx/parts/a.conf"]);
}

#[test]
fn message_names_the_folder_that_is_not_recorded() {
    let mut server = Server::new();
    server.history.incomplete = ["/etc/nginx", "/srv/other"].map(str::to_owned).into();
    assert!(
        server
            .findings()
            .diagnosis
            .findings
            .hint_text()
            .ends_with("Not all files in /etc/nginx are recorded")
    );
    server.history.left_out.insert("/etc/nginx/inbox".to_owned());
    assert!(
        server
            .findings()
            .diagnosis
            .findings
            .hint_text()
            .ends_with("and /etc/nginx/inbox are recorded")
    );
}

#[test]
fn frames_and_notices_are_no_errors() {
    let log = "NOTICE: error log file re-opened\nIOException: no file\n\tat a.ErrorValve.invoke(A.java:8)";
    assert_eq!(new_lines(log, "", ""), ["IOException: no file"]);
}

#[test]
fn shortage_only_points_to_the_change_that_has_set_its_limit() {
    for (limit, undone) in [(10, vec![SETTINGS]), (1_024, vec![])] {
        let mut server = after_harmless_work();
        server.write(SETTINGS, "workers 4\nopen_files 10", 10_000);
        server.shortages.push(format!("shop has used all its {limit} file descriptors"));
        assert_eq!(server.undone(), undone);
    }
}

#[test]
fn start_proves_nothing_about_a_file_that_is_only_read_later() {
    for (read_at, undone) in [(9_998, vec![SETTINGS]), (9_952, vec![])] {
        let mut server = Server::new();
        server.shop().roots.insert(tree("/etc/shop"));
        server.write(SETTINGS, "workers 4", 0);
        server.touch(SETTINGS, TouchKind::Written, 9_950);
        server.write(SETTINGS, "workers 0", 9_950);
        server.restart_shop(&[9_950]);
        server.shop().record_load(at(9_951));
        server
            .history
            .touches
            .get_mut(SETTINGS)
            .unwrap()
            .read_by
            .values_mut()
            .for_each(|it| *it = at(read_at));
        assert_eq!(server.undone(), undone);
    }
}

#[test]
fn file_that_an_ending_process_has_closed_is_no_change() {
    let mut server = Server::new();
    server.touch("/var/lib/shop/orders.db", TouchKind::Written, 10_000);
    server.history.touches.values_mut().for_each(|it| it.author = None);
    server.restart_shop(&[10_000]);
    assert_eq!(server.findings().diagnosis.findings.cause_text(), "");
}

#[test]
fn change_during_a_scan_gets_its_author_from_the_next_one() {
    for (kind, second, is_author) in [
        (TouchKind::Written, 10_001, true),
        (TouchKind::Access, 10_001, false),
        (TouchKind::Written, 10_008, false),
    ] {
        let mut server = after_harmless_work();
        server.write(SETTINGS, "workers 0", 10_000);
        server.touch(SETTINGS, kind, second);
        server.history.add_late_authors();
        let cause = server.findings().diagnosis.findings.cause_text();
        assert_eq!(cause.contains("by the user anna"), is_author, "{cause}");
    }
}

#[test]
fn new_name_of_a_host_only_counts_in_settings_and_without_another_cause() {
    for (file, shortage, is_blamed) in [
        (SETTINGS, None, true),
        (SETTINGS, Some("python of shop.service is suspended"), false),
        ("/srv/jail/etc/services", None, false),
        ("/etc/group", None, false),
    ] {
        let mut server = Server::new();
        server.shop().roots.insert(tree(file));
        server.write("/etc/services", "printer 515/tcp", 0);
        server.write(file, "printer 515/tcp", 0);
        server.write("/etc/hosts", "127.0.0.1 cache.internal\n10.0.0.9 printer", 10_002);
        server.shortages.extend(shortage.map(str::to_owned));
        let text = server.findings().diagnosis.text();
        assert_eq!(
            [text.contains("printer"), !server.undone().is_empty()],
            [is_blamed; 2],
            "{file}: {text}"
        );
    }
}

#[test]
fn change_of_a_manager_explains_the_end_of_its_program_but_that_of_a_proxy_does_not() {
    for is_manager in [true, false] {
        let mut server = Server::new();
        server.shop().manager = is_manager.then(|| server.involved[0].name.clone());
        server.write(MAIN, "gzip on;", 10_001);
        server.involved[0].loaded_at = at(10_002);
        server.involved[1].down_since = Some(at(10_003));
        assert_eq!(server.findings().diagnosis.findings.cause_text().starts_with(MAIN), is_manager);
    }
}

/// The shop has loaded port 7001, and has failed from second 9,910 until 9,995.
fn after_an_outage() -> Server {
    let mut server = Server::new();
    server.shop().roots.insert(tree("/etc/shop"));
    server.write(SETTINGS, "port 7000", 0);
    server.write(SETTINGS, "port 7001", 9_900);
    server.shop().record_load(at(9_901));
    server.last_outage = Some([at(9_910), at(9_995)]);
    server
}

fn restored_texts(server: &Server) -> Vec<String> {
    server.findings().undo.into_iter().map(|it| it.good.unwrap().content).collect()
}

#[test]
fn edit_right_after_a_cure_goes_back_to_that_cure() {
    let hearten = Author::Unit("hearten.service".to_owned());
    for (author, cure, restarts) in [
        (Some(hearten), "port 7000", &[10_003][..]),
        (None, "port 7000", &[10_003]),
        (None, "port 7002", &[9_991, 10_003]),
    ] {
        let mut server = after_an_outage();
        server.write_as(author, SETTINGS, cure, 9_990);
        server.history.touches.clear();
        server.write(SETTINGS, "port 7004", 10_002);
        server.restart_shop(restarts);
        assert_eq!(restored_texts(&server), [cure]);
    }
}

#[test]
fn cure_is_not_taken_back_for_a_fault_in_another_file() {
    let mut server = after_an_outage();
    server.write(DROP_IN, "region 1", 0);
    server.write(SETTINGS, "port 7000", 9_994);
    server.write(DROP_IN, "region 0", 9_996);
    server.restart_shop(&[9_996]);
    assert_eq!(restored_texts(&server), ["region 1"]);
}

#[test]
fn edit_that_was_not_loaded_during_an_outage_is_no_cure() {
    let mut server = after_an_outage();
    server.write(SETTINGS, "port 7004", 9_990);
    server.restart_shop(&[10_003]);
    assert_eq!(restored_texts(&server), ["port 7001"]);
}
