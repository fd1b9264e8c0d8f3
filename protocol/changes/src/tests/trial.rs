//! What a command has changed, and what of that goes back.

use super::*;

const NGINX: &str = "nginx.service";

fn anna() -> Option<Author> {
    Some(Author::User("anna".to_owned()))
}

fn seat(login: u32, terminals: &[i32]) -> Seat {
    Seat { login: Some(login), terminals: terminals.iter().copied().collect() }
}

/// Anna's command runs from second 9,000 to 9,010.
fn command() -> TrialCommand {
    let caller = Caller { author: anna(), has_login: true, seat: seat(7, &[1, 2]) };
    TrialCommand {
        caller,
        began_at: at(9_000),
        ended_at: Some(at(9_010)),
        accepts_migration: false,
    }
}

impl Server {
    fn gaps_after_reload(&mut self) -> Vec<TrialGap> {
        self.involved[0].loaded_at = at(9_005);
        let reach = self.failure(|it| it.record().trial_reach(&command()));
        reach.gaps.into_iter().map(|it| it.0).collect()
    }

    fn after_trial(&self, failing: &str, command: &TrialCommand) -> (Vec<String>, TrialUndo) {
        let on_host = |_: &[Undo]| Ok(Plan::default());
        let found =
            self.failure(|it| it.record().trial_undo(command, &[failing.to_owned()], &on_host));
        (found.undo.iter().map(|it| it.path.clone()).collect(), found)
    }
}

#[test]
fn all_of_the_command_goes_back_and_nothing_of_others() {
    let mut server = Server::new();
    server.write(MAIN, "gzip on;", 8_999);
    server.write_as(anna(), SITE, "listen 81;\nproxy_pass http://127.0.0.1:9000;", 9_001);
    server.write("/etc/nginx/new.conf", "gzipp on;", 9_002);
    server.write("/etc/hosts", "127.0.0.2 cache.internal", 9_003);
    server.write_as(Some(Author::Unit("puppet.service".to_owned())), "/etc/motd", "hi", 9_004);
    server.write("/etc/nginx/later.conf", "gzip on;", 9_011);
    server.write("firewall", "policy drop;", 9_005);
    server.involved[0].loaded_at = at(9_006);
    let (undone, found) = server.after_trial(NGINX, &command());
    assert_eq!(undone, ["/etc/hosts", "/etc/nginx/new.conf", SITE], "{found:?}");
    assert_eq!(found.services, [NGINX]);
    assert_eq!(
        found.stays,
        [
            "These stay as they are: the firewall",
            "Others have changed these, so they stay: /etc/motd, /etc/nginx/later.conf"
        ]
    );
}

#[test]
fn edit_from_another_terminal_or_login_of_the_caller_stays() {
    for (other, is_own) in [
        (seat(7, &[1, 2, 3]), true),
        (seat(7, &[]), true),
        (seat(7, &[4]), false),
        (seat(8, &[]), false),
    ] {
        let mut server = Server::new();
        server.write_as(anna(), "/etc/motd", "hi", 9_001);
        server.history.touches.get_mut("/etc/motd").unwrap().seat = other.clone();
        assert_eq!(server.after_trial(NGINX, &command()).0 == ["/etc/motd"], is_own, "{other:?}");
    }
}

#[test]
fn file_that_the_agent_writes_meanwhile_stays() {
    let mut server = Server::new();
    let agent = Some(Author::Unit("hearten.service".to_owned()));
    server.write_as(agent, "/etc/apt/apt.conf.d/81hearten-holds", "hold 1;", 9_001);
    server.write(MAIN, "gzipp off;", 9_002);
    assert_eq!(server.after_trial(NGINX, &command()).0, [MAIN]);
}

#[test]
fn password_of_the_failing_service_stops_the_undo_and_that_of_another_one_stays() {
    let mut server = Server::new();
    server.write(MAIN, "gzipp off;", 9_001);
    server.write(ENVIRONMENT, "MODE=live\nCACHE=cache.internal\nDB_PASSWORD=yam-root", 9_002);
    let (undone, found) = server.after_trial("shop.service", &command());
    assert!(undone.is_empty() && found.risks[0].ends_with(ENVIRONMENT), "{found:?}");
    let (undone, found) = server.after_trial(NGINX, &command());
    assert!(undone == [MAIN] && found.stays[0].ends_with(ENVIRONMENT), "{found:?}");
}

#[test]
fn code_beside_a_database_only_goes_back_if_the_caller_accepts_a_migration() {
    for (has_database, accepts_migration, is_undone) in
        [(false, false, true), (true, false, false), (true, true, true)]
    {
        let mut server = Server::with_application();
        server.shop().record_connections(
            has_database.then(|| ([10, 0, 0, 5], 5432).into()).into_iter().collect(),
        );
        server.write("/srv/shop/app.py", "import a", 0);
        server.write("/srv/shop/app.py", "import b", 9_001);
        let (undone, found) =
            server.after_trial("shop.service", &TrialCommand { accepts_migration, ..command() });
        assert_eq!([!undone.is_empty(), found.risks.is_empty()], [is_undone; 2], "{found:?}");
    }
}

#[test]
fn code_may_have_migrated_through_another_server_of_the_host() {
    for (port, is_undone) in [(6432, false), (9000, true)] {
        let (mut server, mut pooler) = (Server::with_application(), Service::default());
        pooler.ports.insert(6432);
        server.services.insert("pgbouncer.service".to_owned(), pooler);
        server.shop().used_ports.insert(port);
        server.write("/srv/shop/app.py", "import a", 0);
        server.write("/srv/shop/app.py", "import b", 9_001);
        let (undone, found) = server.after_trial("shop.service", &command());
        assert_eq!([!undone.is_empty(), found.risks.is_empty()], [is_undone; 2], "{found:?}");
    }
}

#[test]
fn data_that_the_command_has_imported_stays() {
    const PRICES: &str = "/srv/shop/prices.yml";
    let mut server = Server::with_application();
    server.write(PRICES, "tea: 1", 0);
    server.write_as(anna(), PRICES, "tea: 2", 9_001);
    server.history.touches.values_mut().for_each(|it| it.read_by.clear());
    let (undone, found) = server.after_trial("shop.service", &command());
    assert!(undone.is_empty() && found.stays[0].ends_with("may be data"), "{found:?}");
}

#[test]
fn edit_only_counts_as_loaded_after_a_reload_that_has_worked() {
    for (loaded, is_rejected, is_loaded) in
        [(100, false, false), (9_002, true, false), (9_002, false, true)]
    {
        let mut server = Server::new();
        server.write(MAIN, "gzip on;", 9_001);
        server.write("/etc/motd", "hi", 9_001);
        (server.involved[0].loaded_at, server.involved[0].has_rejected_reload) =
            (at(loaded), is_rejected);
        let expected = TrialReach {
            services: [NGINX.to_owned()].into(),
            gaps: Vec::from_iter(
                (!is_loaded).then(|| (TrialGap::Unloaded, NGINX.to_owned(), MAIN.to_owned())),
            ),
            unwatched: vec!["/etc/motd".to_owned()],
            has_firewall: false,
        };
        assert_eq!(server.failure(|it| it.record().trial_reach(&command())), expected);
    }
}

#[test]
fn edit_is_not_proven_if_its_running_service_logs_an_error_about_it() {
    for (line, is_rejected) in [
        ("unable to configure the daemon with file /etc/nginx/nginx.conf: invalid character", true),
        ("[warn] invalid directive is ignored in /etc/nginx/nginx.conf", false),
        ("unable to configure the daemon with file /etc/nginx/other.conf", false),
    ] {
        let mut server = Server::new();
        server.write(MAIN, "gzip on;", 9_001);
        server.logs(0, line);
        let expected = Vec::from_iter(is_rejected.then_some(TrialGap::Rejected));
        assert_eq!(server.gaps_after_reload(), expected, "{line}");
    }
}

#[test]
fn list_in_which_no_login_has_stayed_is_not_proven() {
    for (after, is_proven) in
        [("anna:plum\nbob:new-pear", true), ("anna:new-plum\nbob:new-pear", false)]
    {
        let mut server = Server::new();
        server.write("/etc/nginx/users", "anna:plum\nbob:pear", 1);
        server.write("/etc/nginx/users", after, 9_001);
        let expected = Vec::from_iter((!is_proven).then_some(TrialGap::Logins));
        assert_eq!(server.gaps_after_reload(), expected, "{after}");
    }
}

#[test]
fn dropped_line_goes_back_if_an_error_points_to_its_file() {
    for (line, is_undone) in [
        ("[emerg] unexpected end of file in /etc/nginx/shop.conf:2", true),
        ("[error] no luck", false),
    ] {
        let mut server = Server::new();
        server.write(SITE, "listen 80;", 9_001);
        server.logs(0, line);
        let (undone, found) = server.after_trial(NGINX, &command());
        assert_eq!([undone == [SITE], found.risks.is_empty()], [is_undone; 2], "{found:?}");
    }
}

#[test]
fn dropped_head_of_a_block_goes_back_without_an_error() {
    for (after, is_undone) in [("limit = none\nzone = east", true), ("[main]\nlimit = none", false)]
    {
        let mut server = Server::new();
        server.write("/etc/nginx/more.conf", "[main]\nlimit = none\nzone = east", 1);
        server.write("/etc/nginx/more.conf", after, 9_001);
        let (undone, found) = server.after_trial(NGINX, &command());
        assert_eq!([!undone.is_empty(), found.risks.is_empty()], [is_undone; 2], "{found:?}");
    }
}

#[test]
fn password_never_returns_and_only_stops_the_undo_if_no_error_points_elsewhere() {
    const KEYS: &str = "/etc/nginx/keys.conf";
    for (named, is_undone) in [(MAIN, true), (KEYS, false), ("/etc/motd", false)] {
        let mut server = Server::new();
        server.write(KEYS, "password first-quince;", 1);
        server.write(KEYS, "password second-quince;", 9_001);
        server.write(MAIN, "gzip onn;", 9_002);
        server.write("/etc/motd", "hi", 9_003);
        server.logs(0, &format!("[emerg] invalid value in {named}"));
        let (undone, found) = server.after_trial(NGINX, &command());
        assert_eq!(undone.iter().any(|it| it == MAIN), is_undone, "{found:?}");
        let said = if is_undone { &found.stays } else { &found.risks };
        assert!(said[0].ends_with(KEYS) && undone.iter().all(|it| it != KEYS), "{found:?}");
    }
}
