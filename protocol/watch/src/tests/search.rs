//! The search for a cause finds the right backend, and spares it if the cause lies elsewhere.

use crate::*;
use protocol_changes::{Service, ServiceNow, Services};
use protocol_types::{report::Server, time::Timestamp};
use std::net::IpAddr;

const PASSED_AT: Timestamp = Timestamp::from_millis(1_800_000_000_000);
const LONG_AGO: Timestamp = Timestamp::from_millis(1_700_000_000_000);

/// nginx serves a shop and a wiki. The shop uses a database.
struct Stack {
    services: Services,
    sites: Vec<SiteRoute>,
}

impl Stack {
    fn new() -> Self {
        let service = |(name, port, used): (&str, u16, &[u16])| {
            let mut service = Service::default();
            (service.ports, service.used_ports) = ([port].into(), used.iter().copied().collect());
            (name.to_owned(), service)
        };
        let site = |(url, port): (&str, u16)| SiteRoute {
            url: url.to_owned(),
            server: "nginx".to_owned(),
            server_id: "nginx".into(),
            server_kind: ServerKind::Unit,
            backends: vec![Backend::Tcp { host: "app".to_owned(), port }],
        };
        let services = [
            ("nginx", 80, &[8001, 8002][..]),
            ("shop", 8001, &[5432]),
            ("wiki", 8002, &[]),
            ("db", 5432, &[]),
        ];
        let sites = [("http://shop", 8001), ("http://wiki", 8002)];
        Self { services: services.map(service).into(), sites: sites.map(site).into() }
    }

    fn search(&self) -> Search<'_> {
        Search {
            services: &self.services,
            sites: &self.sites,
            check: "sites:http://shop",
            summary: "http://shop answers 502",
            service: Some("nginx"),
            passed_at: PASSED_AT,
        }
    }

    fn dependencies(&self, user: &ServiceNow) -> Vec<&str> {
        self.search().dependencies_of(user, None).iter().map(|it| it.name).collect()
    }

    fn restart(&self, involved: &[ServiceNow], causes: &Causes<'_>) -> Option<RestartFindings> {
        let open = self.services.keys().cloned().collect();
        let conditions = Conditions { has_server_error: true, open, ..Conditions::default() };
        self.search().restart(involved, (causes, &conditions), &OneAddress)
    }
}

/// Each name means 10.0.0.1, which is this host.
struct OneAddress;

impl Lookups for OneAddress {
    fn addresses_of(&self, _: &str) -> Vec<IpAddr> {
        vec![[10, 0, 0, 1].into()]
    }

    fn is_own_address(&self, _: IpAddr) -> bool {
        true
    }

    fn runs_elsewhere(&self, _: &str, address: &str) -> Option<bool> {
        Some(address != "10.0.0.1")
    }
}

fn running(name: &str, error: &str) -> ServiceNow {
    let quote = Some(error.to_owned()).filter(|it| !it.is_empty());
    ServiceNow {
        name: name.to_owned(),
        lines: Vec::from_iter(quote.clone()),
        quote,
        ..ServiceNow::default()
    }
}

fn down(name: &str, error: &str) -> ServiceNow {
    ServiceNow { down_since: Some(PASSED_AT), ..running(name, error) }
}

#[test]
fn running_container_leads_to_those_in_its_network() {
    let mut stack = Stack::new();
    stack.services.get_mut("shop").unwrap().network_of = Some("wiki".to_owned());
    assert_eq!(stack.dependencies(&running("wiki", "")), ["shop"]);
    assert_eq!(stack.dependencies(&down("wiki", "")), [""; 0]);
}

#[test]
fn port_in_the_result_of_a_check_counts_more_than_one_in_the_log() {
    let stack = Stack::new();
    let summary = "nginx has no server left in its backend shop: 127.0.0.1:8001";
    let search = Search { check: "work:nginx", summary, ..stack.search() };
    for log in ["", "connect() to 127.0.0.1:8002 failed"] {
        let found = search.dependencies_of(&running("nginx", log), None);
        assert_eq!(Vec::from_iter(found.iter().map(|it| it.name)), ["shop"]);
    }
}

#[test]
fn errors_lead_to_the_next_service_and_else_the_settings_do() {
    let stack = Stack::new();
    for (user, expected) in [
        (running("nginx", ""), &["shop"][..]),
        (running("nginx", "connect() to 127.0.0.1:8002 failed"), &["wiki"]),
        (running("shop", ""), &["db"]),
        (down("shop", "could not connect"), &["db"]),
        (down("shop", "SyntaxError: invalid syntax"), &[]),
    ] {
        assert_eq!(stack.dependencies(&user), expected, "{user:?}");
    }
}

#[test]
fn service_that_has_long_been_down_is_only_involved_if_an_error_names_it() {
    let (stack, ended) =
        (Stack::new(), ServiceNow { down_since: Some(LONG_AGO), ..down("db", "") });
    for (error, expected) in [("", false), ("no connection to port 5432", true)] {
        let found = stack.search().dependencies_of(&running("shop", error), None);
        assert_eq!(stack.search().is_involved(found[0], &ended), expected, "{error}");
    }
}

#[test]
fn backend_is_only_restarted_without_a_question_if_nothing_else_explains_the_failure() {
    let (stack, plain) = (Stack::new(), Causes::default);
    let remote = Server { host: "db-1".to_owned(), port: Some(5432) };
    let reloaded = ServiceNow {
        loaded_at: PASSED_AT.plus(std::time::Duration::from_secs(1)),
        ..running("shop", "")
    };
    let backend = |name: &str| Some(ReasonToAsk::Backend(name.to_owned()));
    let (shop, db) = (|| running("shop", ""), || running("db", ""));
    for (shop, db, causes, expected) in [
        (shop(), db(), plain(), None),
        (shop(), db(), Causes { has_change: true, ..plain() }, Some(ReasonToAsk::Change)),
        (down("shop", ""), db(), Causes { has_change: true, ..plain() }, None),
        (shop(), db(), Causes { has_shortage: true, ..plain() }, Some(ReasonToAsk::Shortage)),
        (shop(), db(), Causes { spent: Some("nginx"), ..plain() }, Some(ReasonToAsk::Shortage)),
        (shop(), down("db", ""), plain(), backend("db")),
        (shop(), db(), Causes { server: Some(&remote), ..plain() }, backend("db-1")),
        (reloaded, db(), plain(), Some(ReasonToAsk::NeverServed)),
    ] {
        let found = stack.restart(&[running("nginx", ""), shop, db], &causes).unwrap();
        assert_eq!(
            (found.suspect.id.name.as_str(), found.reason_to_ask),
            ("shop", expected),
            "{causes:?}"
        );
        assert_eq!(
            (found.suspect.sites, found.suspect.is_only_backend),
            (vec!["http://shop".to_owned()], false)
        );
    }
}

#[test]
fn cause_of_a_client_is_the_deepest_backend_that_hangs() {
    let stack = Stack::new();
    let search = Search { check: "work:nginx", ..stack.search() };
    let all = ["nginx", "shop", "wiki", "db"].map(|it| running(it, ""));
    let [_, shop, wiki, db] = all.clone();
    for (involved, hanging, expected) in [
        (&all[..], "nginx shop db", Some("db")),
        (&all, "nginx shop", Some("shop")),
        (&all, "nginx", None),
        (&[shop.clone(), wiki], "wiki", None),
        (&[db, shop.clone()], "db shop", None),
        (&[running("nginx", ""), shop, down("db", "")], "shop", None),
    ] {
        assert_eq!(
            search.hanging_backend(involved, |it| hanging.contains(it)),
            expected,
            "{hanging}"
        );
    }
}

#[test]
fn site_without_a_server_error_gets_no_restart() {
    let (stack, involved) = (Stack::new(), [running("nginx", ""), running("shop", "")]);
    let conditions = Conditions { open: ["shop".to_owned()].into(), ..Conditions::default() };
    assert!(
        stack.search().restart(&involved, (&Causes::default(), &conditions), &OneAddress).is_none()
    );
}

#[test]
fn proxy_is_only_reloaded_if_it_asks_an_old_address() {
    let container = |keeps_addresses| ServerKind::Container { keeps_addresses };
    for (server_kind, address, expected) in [
        (ServerKind::Unit, "10.0.0.9", TargetKind::StaleProxy),
        (ServerKind::Unit, "10.0.0.1", TargetKind::Unit),
        (container(true), "10.0.0.9", TargetKind::StaleProxyInContainer),
        (container(true), "10.0.0.1", TargetKind::Unit),
        (container(false), "10.0.0.9", TargetKind::Unit),
    ] {
        let (mut stack, asked) =
            (Stack::new(), Server { host: address.to_owned(), port: Some(8001) });
        stack.sites[0].server_kind = server_kind;
        stack.sites[0].backends.push(Backend::Container("shop".to_owned()));
        let causes = Causes { server: Some(&asked), container: Some(&asked), ..Causes::default() };
        let found = stack.restart(&[running("nginx", ""), running("shop", "")], &causes).unwrap();
        assert_eq!(found.kind, expected, "{server_kind:?} {address}");
    }
}

#[test]
fn errors_name_the_ports_and_the_files_to_look_at() {
    let involved = [
        running("nginx", "connection refused by 127.0.0.1:9000 and 127.0.0.1:8001"),
        down("shop", "open /srv/shop/orders.csv : No space left on device"),
    ];
    let leads = Stack::new().search().leads(&involved);
    assert_eq!(leads.refused_ports, [9000].into());
    assert_eq!(leads.wanted_ports, [("shop".to_owned(), [8001].into())]);
    assert!(
        leads.lacks_space && leads.visited_ports.is_empty(),
        "no flood explains a service that is down"
    );
    let [server, shop] = involved;
    let of_program = [server, ServiceNow { name: "pm2/anna/shop".to_owned(), ..shop }];
    assert_eq!(Stack::new().search().leads(&of_program).wanted_ports, []);
}

#[test]
fn error_of_a_running_backend_can_point_to_its_server() {
    let mut stack = Stack::new();
    for (name, address) in [("nginx", [10, 0, 0, 7]), ("shop", [10, 0, 0, 8])] {
        stack.services.get_mut(name).unwrap().used_addresses.insert(address.into());
    }
    for (error, expected) in [("no server available", Some("10.0.0.8")), ("", None)] {
        let found = stack
            .search()
            .only_server(&[running("nginx", "bad gateway"), running("shop", error)], None);
        assert_eq!(found.map(|it| it.host).as_deref(), expected);
    }
}
