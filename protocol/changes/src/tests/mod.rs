mod containers;
mod coverage;
mod local_undo;
mod next_start;
mod other_hosts;
mod owners;
mod passwords;
mod releases;
mod renames;
mod times;
mod trial;
mod unloaded;
mod way_back;
mod writers;

use crate::{Author, Relations, Touch, TouchKind, log_lines::*, redaction::Privacy, *};
use protocol_types::time::Timestamp;
use std::collections::BTreeSet;

const SITE: &str = "/etc/nginx/shop.conf";
const MAIN: &str = "/etc/nginx/nginx.conf";
const ENVIRONMENT: &str = "/etc/default/shop";
const REFUSED: &str =
    r#"[error] connect() failed (111: Connection refused), upstream: "http://127.0.0.1:9001/""#;

/// The hash of a text is the text itself.
struct Copies;

impl Relations for Copies {
    fn has_given_entries_away(&self, undo: &Undo) -> bool {
        undo.path.contains("/tree")
    }

    fn renamed(&self, path: &str, before: &State, _at: Timestamp) -> Option<State> {
        path.contains("moved").then(|| State { other_name: "old".to_owned(), ..before.clone() })
    }

    fn belong_together(&self, [a, b]: [&str; 2]) -> bool {
        a.split('-').next() == b.split('-').next()
    }
}

impl Host for Copies {
    fn text(&self, hash: &str) -> Option<String> {
        Some(hash.to_owned()).filter(|text| !["", "uncopied", "key"].contains(&text.as_str()))
    }

    fn owner(&self, state: &State) -> String {
        state.uid.to_string()
    }

    fn is_environment(&self, path: &str) -> bool {
        path.ends_with("/.env")
    }

    fn can_undo(&self, undo: &Undo) -> bool {
        undo.good.as_ref().is_none_or(|it| !["lost", "uncopied"].contains(&it.content.as_str()))
    }

    fn is_writable_by(&self, users: &BTreeSet<u32>, _path: &str, state: &State) -> bool {
        users.contains(&0) || users.contains(&state.uid)
    }

    fn is_in_closed_folder(&self, path: &str) -> bool {
        path.contains("/closed/")
    }

    fn public_names(&self) -> BTreeSet<String> {
        ["www-data".to_owned()].into()
    }

    fn is_missing(&self, path: &str) -> bool {
        path.ends_with("gone")
    }

    fn is_package_of(&self, package: &str, service: &Service) -> bool {
        package == "orders" && service.ports.contains(&9000)
    }

    fn files_of(&self, package: &str) -> Vec<String> {
        vec![if package == "orders" {
            "/usr/bin/orders".to_owned()
        } else if package == "nginx-site" {
            SITE.to_owned()
        } else {
            format!("/usr/lib/{package}.so.1")
        }]
    }

    fn install_command(&self, package: &str, version: &str) -> Option<String> {
        Some(format!("install {package}={version}"))
    }
}

fn at(seconds: u64) -> Timestamp {
    Timestamp::from_millis(seconds * 1_000)
}

fn tree(path: &str) -> Root {
    Root { path: path.to_owned(), scope: Scope::Tree, role: Role::Configuration }
}

/// nginx and the shop have started at second 100. The check passes until 10,000, and fails at 10,010.
struct Server {
    history: History,
    services: Services,
    involved: Vec<ServiceNow>,
    shortages: Vec<String>,
    hosts: HostNames,
    last_outage: Option<[Timestamp; 2]>,
}

impl Server {
    fn new() -> Self {
        let (mut services, mut involved) = (Services::new(), Vec::new());
        for (name, path, port) in
            [("nginx.service", "/etc/nginx", 80), ("shop.service", ENVIRONMENT, 9000)]
        {
            let mut service = Service::default();
            (service.roots, service.ports) = ([tree(path)].into(), [port].into());
            service.record_load(at(100));
            services.insert(name.to_owned(), service);
            involved.push(ServiceNow {
                name: name.to_owned(),
                loaded_at: at(100),
                ..ServiceNow::default()
            });
        }
        let mut server = Self {
            history: History::default(),
            services,
            involved,
            shortages: Vec::new(),
            hosts: Default::default(),
            last_outage: None,
        };
        server.write(SITE, "listen 80;\nproxy_pass http://127.0.0.1:9000;", 1);
        server.write(MAIN, "gzip off;", 1);
        server.write(ENVIRONMENT, "MODE=live\nCACHE=cache.internal\nDB_PASSWORD=hunter22", 1);
        server.write("/etc/hosts", "127.0.0.1 cache.internal", 1);
        server.write("/etc/motd", "hello", 1);
        server.write("firewall", "policy accept;", 1);
        server.history.roots.insert(tree("/etc"));
        server
    }

    fn write(&mut self, path: &str, text: &str, second: u64) {
        self.put(path, Some(Kind::File), text, second);
    }

    /// The user anna changes a path, and the shop opens it a second later.
    fn touch(&mut self, path: &str, kind: TouchKind, second: u64) {
        let read_by =
            (kind == TouchKind::Written).then(|| ("shop.service".to_owned(), at(second + 1)));
        let touch = Touch {
            at: at(second),
            kind,
            author: Some(Author::User("anna".to_owned())),
            state: (kind != TouchKind::Removed).then(State::default),
            read_by: read_by.into_iter().collect(),
            ..Touch::default()
        };
        self.history.touches.insert(path.to_owned(), touch);
    }

    fn shop(&mut self) -> &mut Service {
        self.services.get_mut("shop.service").unwrap()
    }

    /// Someone restarts the shop at these seconds.
    fn restart_shop(&mut self, seconds: &[u64]) {
        let shop = &mut self.involved[1];
        shop.orders = seconds.iter().map(|second| at(*second)).collect();
        shop.starts = seconds.iter().map(|second| at(second + 1)).collect();
        shop.loaded_at = shop.starts[seconds.len() - 1];
    }

    fn put(&mut self, path: &str, kind: Option<Kind>, content: &str, second: u64) {
        let state = kind.map(|kind| State {
            kind,
            mode: 0o644,
            content: content.to_owned(),
            ..State::default()
        });
        let seen = Sighting { state, changed_at: at(second), ..Sighting::default() };
        self.history.record(&Subject::from(path.to_owned()), seen, at(second));
    }

    /// The shop runs the code in `/srv/shop`, and could write all of it.
    fn with_application() -> Self {
        let mut server = Self::new();
        let root = Root { scope: Scope::Application, role: Role::Program, ..tree("/srv/shop") };
        server.shop().roots.insert(root.clone());
        server.history.roots.insert(root);
        server
    }

    /// The shop opens it a second later.
    fn write_as(&mut self, author: Option<Author>, path: &str, text: &str, second: u64) {
        self.touch(path, TouchKind::Written, second);
        self.history.touches.get_mut(path).unwrap().author = author;
        self.write(path, text, second);
    }

    fn with_harmless_changes() -> Self {
        let mut server = Self::new();
        server.write(MAIN, "gzip on;", 9_995);
        server.write("/etc/motd", "welcome", 9_996);
        server.write("/etc/hosts", "127.0.0.1 cache.internal\n10.0.0.9 printer", 9_997);
        server.write("firewall", "policy accept;\ntcp dport 80 accept", 9_997);
        server.involved[0].loaded_at = at(10_001);
        server
    }

    fn logs(&mut self, place: usize, line: &str) {
        self.involved[place].lines.push(line.to_owned());
        self.involved[place].quote = Some(line.to_owned());
    }

    fn findings(&self) -> Findings {
        self.failure(|failure| failure.findings())
    }

    fn failure<T>(&self, ask: impl FnOnce(&Failure) -> T) -> T {
        let failure = Failure {
            history: &self.history,
            services: &self.services,
            host: &Copies,
            relations: &Copies,
            summary: "http://shop answers 502",
            passed_at: at(10_000),
            failed_at: at(10_010),
            last_outage: self.last_outage,
            involved: &self.involved,
            shortages: &self.shortages,
            closed_ports: &BTreeSet::new(),
            hosts: &self.hosts,
            sites: &["shop", "wiki.example"].map(str::to_owned).into(),
        };
        ask(&failure)
    }

    /// Whether the question says that a password may return. It then needs a person.
    fn warns_of_password(&self) -> bool {
        let Findings { diagnosis, undo, needs_person, .. } = self.findings();
        let warns = diagnosis.findings.hint_text().contains("an old password, key or user in");
        let is_for_a_chat = diagnosis.findings.remedy.is_some_and(|it| it.is_offer_without_risk());
        assert!(!undo.is_empty() && (!warns || (needs_person && !is_for_a_chat)));
        warns
    }

    fn undone(&self) -> Vec<String> {
        self.findings().undo.into_iter().map(|undo| undo.path).collect()
    }
}

#[test]
fn change_that_an_error_names_leads_and_is_undone_alone() {
    let mut server = Server::with_harmless_changes();
    server.write(SITE, "listen 80;\nproxy_pass http://127.0.0.1:9001;", 9_990);
    server.logs(0, REFUSED);
    let Diagnosis { findings, differences, .. } = server.findings().diagnosis;
    let (cause, hint) = (findings.cause_text(), findings.hint_text());
    let lead = "/etc/nginx/shop.conf changed 20s before: proxy_pass http://127.0.0.1:9000 → http://127.0.0.1:9001; [error]";
    assert!(cause.starts_with(lead), "{cause}");
    assert_eq!((hint, differences.len()), (format!("An undo would restore {SITE}"), 1));
    assert_eq!(server.undone(), [SITE]);
}

#[test]
fn harmless_changes_are_no_cause_of_another_fault() {
    let mut server = Server::with_harmless_changes();
    server.logs(1, "OSError: /srv/busy.lock exists");
    let Findings { diagnosis, undo, service, .. } = server.findings();
    assert_eq!(
        diagnosis.text(),
        "shop.service logs: OSError: /srv/busy.lock exists. Nothing points to the only recent change of this host: see `hearten changes`"
    );
    assert_eq!((undo, service.as_deref()), (Vec::new(), Some("shop.service")));
    let mut server = Server::with_harmless_changes();
    server.shortages.push("/ is full".to_owned());
    assert_eq!(
        (server.findings().diagnosis.text().as_str(), server.undone()),
        ("/ is full", Vec::new())
    );
}

#[test]
fn own_new_data_file_is_only_a_cause_if_an_error_names_it() {
    const STATE: &str = "/var/lib/nginx/state";
    let mut server = Server::new();
    let roots = &mut server.services.get_mut("nginx.service").unwrap().roots;
    roots.insert(Root { scope: Scope::Access, ..tree(STATE) });
    server.history.record(&Subject::from(STATE.to_owned()), Sighting::default(), at(1));
    server.write(STATE, "", 9_995);
    server.write(MAIN, "gzipp on;", 9_990);
    (server.involved[0].loaded_at, server.involved[0].down_since) = (at(10_010), Some(at(10_009)));

    server.involved[0].lines.push(format!("read from {STATE}"));
    let text = server.findings().diagnosis.text();
    assert!(text.starts_with(MAIN), "{text}");
    assert_eq!(server.undone(), [MAIN]);

    server.logs(0, &format!("error: {STATE} exists"));
    let text = server.findings().diagnosis.text();
    assert!(text.starts_with(STATE), "{text}");
}

#[test]
fn change_without_an_error_only_leads_and_is_undone_if_it_was_loaded() {
    for (loaded_at, undone) in [(10_001, vec![SITE]), (100, vec![])] {
        let mut server = Server::new();
        server.write(SITE, "listen 80;\nreturn 503;", 9_990);
        server.write(MAIN, "# a note\ngzip off; # another one", 9_995);
        server.involved[0].loaded_at = at(loaded_at);
        let diagnosis = server.findings().diagnosis;
        let text = diagnosis.text();
        assert!(text.starts_with(SITE) && !text.contains("more change"), "{text}");
        assert_eq!(diagnosis.findings.cause_text().is_empty(), undone.is_empty());
        assert_eq!(server.undone(), undone);
    }
}

#[test]
fn edit_whose_reload_has_failed_is_not_blamed_for_a_later_error() {
    let refusal = format!("[emerg] unknown directive \"retrn\" in {SITE}:2");
    for (is_rejected, last, undone) in [
        (true, "[error] no live upstreams", vec![]),
        (true, &refusal, vec![SITE]),
        (false, "[error] no live upstreams", vec![SITE]),
    ] {
        let mut server = Server::new();
        server.write(SITE, "listen 80;\nretrn 503;", 9_990);
        server.involved[0].loaded_at = at(10_001);
        server.involved[0].has_rejected_reload = is_rejected;
        server.logs(0, &refusal);
        server.logs(0, last);
        assert_eq!(server.undone(), undone, "{last}");
    }
}

#[test]
fn edit_that_waited_for_days_is_not_the_good_version_but_one_that_has_served_is() {
    for (was_loaded, good) in [(false, "gzip off;"), (true, "gzip on;")] {
        let mut server = Server::new();
        server.write(MAIN, "gzip on;", 200);
        if was_loaded {
            server.services.get_mut("nginx.service").unwrap().record_load(at(300));
        }
        for number in 0..30 {
            server.write(MAIN, &format!("gzipp {number};"), 10_001 + number);
        }
        server.history.prune(server.services["nginx.service"].loads(), at(10_040));
        server.logs(0, "[emerg] unknown directive \"gzipp\" in /etc/nginx/nginx.conf:1");
        let Diagnosis { differences, .. } = server.findings().diagnosis;
        assert!(differences[0].lines[0].contains(good.trim_end_matches(';')), "{differences:?}");
    }
}

#[test]
fn undone_change_is_not_offered_again() {
    let mut server = Server::new();
    server.write(MAIN, "gzipp on;", 5_000);
    server.write(MAIN, "gzip off;", 5_100);
    server.logs(0, "open() \"/etc/nginx/nginx.conf\" failed (24: Too many open files)");
    assert_eq!(server.undone(), [""; 0]);
}

#[test]
fn files_of_the_host_count_if_the_service_uses_what_has_changed() {
    for (path, text, lead, is_undone) in [
        ("/etc/hosts", "127.0.0.9 cache.internal", "/etc/hosts changed", true),
        ("firewall", "policy accept;\ntcp dport 80 redirect to :81", "the firewall changed", false),
        ("firewall", "tcp dport 80 accept\ntcp dport 81 redirect to :80", "shop", false),
        (
            "firewall",
            "policy accept;\ntcp dport { 80, 443 } drop",
            "the firewall changed: added `tcp dport { 80, 443 } drop`",
            false,
        ),
    ] {
        let mut server = Server::with_harmless_changes();
        server.write(path, text, 10_002);
        server.logs(1, "ConnectionRefusedError: [Errno 111] Connection refused");
        let cause = server.findings().diagnosis.findings.cause_text();
        assert!(cause.starts_with(lead), "{cause}");
        assert_eq!(!server.undone().is_empty(), is_undone);
    }
}

#[test]
fn new_file_is_a_change_only_where_a_scan_has_looked_before() {
    let mut server = Server::new();
    server.write("/etc/nginx/new.conf", "gzipp on;", 9_990);
    server.write("/srv/shop/settings.toml", "port = 1", 9_990);
    let changes = server.history.changes_since(at(5), &Copies);
    assert_eq!(Vec::from_iter(changes.iter().map(Change::verb)), ["was created"]);
}

#[test]
fn digest_changes_with_the_file() {
    let digests = ["9001", "9001; # again"].map(|port| {
        let mut server = Server::new();
        server.write(SITE, &format!("proxy_pass http://127.0.0.1:{port}"), 9_990);
        server.logs(0, REFUSED);
        server.findings().diagnosis.change
    });
    assert!(digests[0].len() == 10 && digests[0] != digests[1], "{digests:?}");
}

#[test]
fn passwords_are_in_no_text_even_if_the_service_prints_them() {
    let mut server = Server::new();
    server.write(ENVIRONMENT, "MODE=live\nCACHE=cache.internal\nDB_PASSWORD=correct-horse", 9_990);
    server.logs(1, "DB_PASSWORD is wrong: tried correct-horse, and then hunter22");
    let shown = format!("{:?}", server.findings().diagnosis);
    assert!(shown.contains("another value in DB_PASSWORD=[redacted]"), "{shown}");
    assert!(!shown.contains("horse") && !shown.contains("hunter"), "{shown}");
}

#[test]
fn lines_are_shown_without_their_secrets() {
    use Privacy::*;
    for (privacy, line, shown) in [
        (Public, "proxy_pass  http://127.0.0.1:9000;", "proxy_pass http://127.0.0.1:9000;"),
        (Public, "proxy_pass http://a:hunter@db;", "proxy_pass http://a:[redacted]@db;"),
        (Public, "requirepass hunter", "requirepass [redacted]"),
        (Public, "\"password\": \"hunter\",", "password [redacted]"),
        (
            Public,
            "proxy_set_header Authorization \"Basic aHVudGVy\";",
            "proxy_set_header [redacted]",
        ),
        (Public, "Environment=\"DB=hunter\" B=c", "Environment=DB=[redacted]"),
        (Public, "export DB=hunter", "DB=[redacted]"),
        (Public, "ExecStart=/bin/mysql -phunter", "ExecStart=/bin/mysql -p[redacted]"),
        (
            Public,
            "url https://a.example/T0A1/x8Kq2mVb7Zp4Lr",
            "url https://a.example/T0A1/[redacted]",
        ),
        (Public, "mysecret", "[redacted]"),
        (
            Public,
            "$db = new mysqli('localhost', 'hunter');",
            "$db = new mysqli('localhost', '[redacted]');",
        ),
        (Public, "DB_HOST = 'db-1'", "DB_HOST = 'db-1'"),
        (Public, "DB_DOOR = 'hunter'", "DB_DOOR=[redacted]"),
        (Private, "\"correct horse\",", "[redacted]"),
        (Private, "maxmemory 64mb", "maxmemory 64mb"),
        (Private, "user admin on >hunter", "user [redacted]"),
        (Private, "db:5432:shop:shop:hunter", "[redacted]"),
        (Environment, "mode=hunter", "mode=[redacted]"),
        (Environment, "hunter", "[redacted]"),
        (Secret, "correct horse", "[redacted]"),
    ] {
        assert_eq!(privacy.shown(line), shown);
    }
}

#[test]
fn only_lines_that_are_new_and_of_this_site_count() {
    let nginx = |text: &str, server: &str| {
        format!(
            "2026/01/02 03:04:05 [error] 7#7: *9 {text}, client: 10.0.0.9, server: {server}, request: \"GET /etc/hosts HTTP/1.1\"\n"
        )
    };
    let recent = [
        nginx("no live upstreams", "shop.example"),
        nginx("timed out", "blog.example"),
        "retry 17 failed".to_owned(),
    ];
    let found = new_lines(&recent.concat(), "retry 3 failed", "http://shop.example answers 502");
    assert_eq!(found, ["[error] no live upstreams"]);
    assert!(is_of_visitor(
        "[error] open() \"/srv/wp-login.php\" failed (2: No such file or directory)"
    ));
    assert!(!is_of_visitor(
        "[emerg] open() \"/etc/nginx/a\" failed (2: No such file or directory)"
    ));
    assert_eq!(ports_in(REFUSED), [9001].into());
    assert_eq!(
        ports_in("in /etc/nginx/nginx.conf:80 at \"10.0.0.2\", port 5432 failed"),
        [5432].into()
    );
}

#[test]
fn configuration_names_paths_and_ports_outside_of_comments() {
    let text = "root /var/www/html/; # /old/place\nproxy_pass http://127.0.0.1:9000;\nworkers 80;\nopen('/etc/app.conf')";
    let paths = [("/etc/app.conf", Scope::Access), ("/var/www/html", Scope::Pages)];
    let paths = paths.map(|(path, scope)| (path.to_owned(), scope)).into();
    assert_eq!(Mentions::of(text), Mentions { paths, ports: [9000].into(), ..Mentions::default() });
}

#[test]
fn lines_lose_their_times_and_the_requests_in_them() {
    for (line, expected) in [
        (
            r#"{"level":"error","ts":1.5,"msg":"dial: refused","request":{"uri":"/?key=a"}}"#,
            "error: dial: refused",
        ),
        ("[29-Dec-2026 11:43:22] ERROR: no user", "ERROR: no user"),
        ("2026-12-29 11:43:22.100 UTC [77] FATAL:  no space", "FATAL: no space"),
        ("shop.service: Failed to execute /bin/shop", "Failed to execute /bin/shop"),
    ] {
        assert_eq!(cleaned(line), expected);
    }
}

#[test]
fn summary_shows_the_name_and_both_values() {
    for (before, after, expected) in [
        ("user = www", "user = deploy", "user = www → deploy"),
        ("mode http", "modus http", "mode http → modus http"),
        ("a 1;", "a 1;\n;", "added `;`"),
        ("a 1;\nb 2;", "b 2;\na 1;", "its lines are in another order"),
    ] {
        let mut server = Server::new();
        server.write(MAIN, before, 200);
        server.write(MAIN, after, 300);
        assert_eq!(server.history.changes_since(at(300), &Copies)[0].summary(None), expected);
    }
}

#[test]
fn change_of_a_client_counts_if_its_server_only_complains() {
    for (down_since, undone) in [(None, vec![SITE]), (Some(at(10_001)), vec![])] {
        let mut server = Server::new();
        server.write(SITE, "listen 80;\nproxy_method BREW;", 9_990);
        server.involved[0].loaded_at = at(10_001);
        server.involved[1].down_since = down_since;
        server.logs(0, "[error] upstream sent no valid header");
        server.logs(1, "error: bad request");
        assert_eq!(server.undone(), undone);
    }
}

#[test]
fn server_is_the_other_host_in_a_failed_connection() {
    for (line, expected) in [
        (r#"connection to server at "db" (10.0.0.5), port 5432 failed"#, Some(("10.0.0.5", 5432))),
        ("Error 111 connecting to db-1.lan:6379. Connection refused", Some(("db-1.lan", 6379))),
        ("HTTPConnectionPool(host='api', port=80): Max retries exceeded", Some(("api", 80))),
        (
            r#"connect() failed (111: refused), upstream: "http://10.0.0.7:81/""#,
            Some(("10.0.0.7", 81)),
        ),
        (r#"connect() failed (111: refused), upstream: "http://127.0.0.1:81/""#, None),
        ("bad request from 10.0.0.9:40000", None),
    ] {
        let found = server_in(line);
        assert_eq!(
            found.as_ref().and_then(|it| Some((it.host.as_str(), it.port?))),
            expected,
            "{line}"
        );
    }
}

#[test]
fn service_remembers_where_it_has_listened_before() {
    let mut service = Service::default();
    for socket in ["/run/old.sock", "/run/new.sock", "/run/new.sock"] {
        service.record_listeners([80].into(), [socket.to_owned()].into());
    }
    let error = "connect() to unix:/run/old.sock failed";
    assert!(service.was_named(&[].into(), error) && !service.is_named(&[].into(), error));
    assert!(service.is_named(&[80].into(), "") && !service.was_named(&[80].into(), ""));
}

#[test]
fn only_a_single_address_in_its_files_is_the_server_of_a_service() {
    for (text, expected) in [
        ("bind 0.0.0.0\ncache 127.0.0.1\npg_isready -h 10.0.0.5", Some("10.0.0.5")),
        ("db = 10.0.0.5\nmail = 10.0.0.6", None),
        ("# db = 10.0.0.5", None),
    ] {
        let mut service = Service::default();
        service.used_addresses = Mentions::of(text).addresses;
        assert_eq!(service.only_server().map(|it| it.host).as_deref(), expected, "{text}");
    }
}

#[test]
fn connection_tells_the_port_of_a_server_and_outlasts_an_idle_time() {
    let mut service = Service::default();
    service.used_addresses = Mentions::of("db = 10.0.0.5\nmail = 10.0.0.6").addresses;
    let ports = |service: &Service| Vec::from_iter(service.servers().iter().map(|it| it.port));
    service.record_connections(["10.0.0.5:5432".parse().unwrap()].into());
    service.record_connections([].into());
    assert_eq!(ports(&service), [Some(5432), None]);
    service.record_connections((1..9).map(|last| ([10, 1, 0, last], 443).into()).collect());
    assert_eq!(ports(&service), [None, None]);
}

#[test]
fn service_without_a_record_is_not_called_unchanged() {
    let mut server = Server::new();
    assert_eq!(
        server.findings().diagnosis.findings.hint_text(),
        "The host has recorded no recent change"
    );
    server.services.clear();
    assert_eq!(
        server.findings().diagnosis.findings.hint_text(),
        "No working state of this service is recorded"
    );
}
