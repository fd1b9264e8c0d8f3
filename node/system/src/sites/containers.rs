//! The sites of containers: those of a web server or a proxy in one, and published ports that are known to speak HTTP.
//!
//! A server is known by its processes, whatever its image is called. It is only asked on an address of this host.

use super::{
    Ports, Routing, SERVERS, ServerContainer, Sites, Syntax, TRAEFIK,
    files::{Files, Port, Root, WrittenSite},
    traefik,
};
use crate::{
    facts::service_memory::ServiceMemory,
    managers::{
        engines::{
            Container,
            listing::{Containers, Entry},
        },
        systemd::activation::Target,
    },
    services::{
        listeners::{PROCESSES_MAX, UnitSockets},
        members::{self, Members},
        uptime,
    },
};
use protocol_watch::life::Life;
use std::{collections::BTreeSet, net::SocketAddr, path::Path, time::Duration};

/// A script may run before the server of a container, and the list of sites follows later.
const SERVER_STARTS_WITHIN: Duration = Duration::from_secs(60);

pub fn is_starting(container: &Container) -> bool {
    uptime() < container.started() + SERVER_STARTS_WITHIN
}

/// This call blocks.
pub(super) fn add(found: &mut Sites, all: &Containers, proc: &Path, memory: &ServiceMemory) {
    let (mut others, mut unreached) = (Vec::new(), Vec::new());
    for one in all.iter().filter(|it| it.details.runs()) {
        let mut pids = Members::Container(one.details.state.pid).pids(proc);
        pids.sort_by_key(|pid| (*pid != one.details.state.pid, *pid));
        let ports = if one.details.has_network_of_host() {
            Ports::Own(UnitSockets::of(proc, &pids[..pids.len().min(PROCESSES_MAX)], false))
        } else {
            Ports::Published(one.details.open_ports().collect())
        };
        let is_server = |name: &str| name == TRAEFIK || super::is_server(name);
        let named =
            pids.iter().map(|pid| (*pid, members::text(proc, *pid, "comm").trim().to_owned()));
        match named.into_iter().find(|(_, name)| is_server(name)) {
            // Its sites are not gone, and its port is no new one.
            None if memory.ask(|it| it.has_named_site(&one.id()))
                && (is_starting(one) || one.has_ended(proc)) => {}
            None => others.push((one, ports)),
            Some((pid, _)) if matches!(&ports, Ports::Published(all) if all.is_empty()) => {
                found.container_pids.push(pid);
                unreached.push(one.name());
            }
            Some(first) => add_server(found, (one, all), first, &ports, proc, memory),
        }
    }
    for (one, ports) in others {
        add_application(found, one, &ports, memory);
    }
    for one in all.iter().filter(|it| is_backend(found, it.name())) {
        memory.live(&one.id(), Life::BehindSite);
    }
    unreached.retain(|name| !is_backend(found, name));
    found.problems.extend(
        unreached.iter().map(|name| {
            format!("sites of {name}: they are not asked, because it publishes no port")
        }),
    );
}

fn is_backend(found: &Sites, name: &str) -> bool {
    found.sites.iter().flat_map(super::Site::backend_containers).any(|it| it == name)
}

fn add_server(
    found: &mut Sites,
    (own, all): (&Entry, &Containers),
    (pid, program): (i32, String),
    ports: &Ports,
    proc: &Path,
    memory: &ServiceMemory,
) {
    let mut files = Files { root: Root(proc.join(format!("{pid}/root"))), ..Files::default() };
    let (mut written, routing, loaded) = match SERVERS
        .iter()
        .find(|it| it.units.contains(&program.as_str()))
    {
        Some(server) => {
            let routing =
                if server.syntax == Syntax::Nginx { Routing::AtLoad(pid) } else { Routing::Other };
            (server.read_loaded(&mut files, proc, pid, own.started()), routing, own.started())
        }
        None => {
            let has_answered = |site: &WrittenSite| {
                let mut open =
                    site.ports.iter().filter_map(|it| Some((it, ports.address_of(*it)?.port())));
                open.any(|(port, number)| {
                    let url =
                        Port { number, ..*port }.url(site.name.as_deref().unwrap_or("localhost"));
                    memory.ask(|it| it.has_answered(&url))
                })
            };
            let started = all.iter().filter(|it| it.details.runs()).map(|it| it.started()).max();
            (
                traefik::read(&mut files, own, all, &has_answered),
                Routing::ByLabels,
                started.unwrap_or_default(),
            )
        }
    };
    for site in &mut written {
        site.backends = site.backends.iter().flat_map(|it| backends(own, all, it)).collect();
    }
    if written.is_empty() && files.problems.is_empty() {
        files.complain("none is found in its settings".to_owned());
    } else if let Ports::Published(published) = ports {
        for port in without_site(published, &written) {
            files.skip(&format!("port {port}"), "no site in its settings has that port");
        }
    }
    found.container_pids.push(pid);
    found.add(
        (own.name(), Some(ServerContainer { id: own.id(), loaded, routing })),
        written,
        &files,
        ports,
    );
}

/// The ports of the host that lead to a server, but to none of its sites. Beside 443, port 80 usually only redirects.
fn without_site(published: &[(u16, SocketAddr)], sites: &[WrittenSite]) -> BTreeSet<u16> {
    let used = BTreeSet::from_iter(sites.iter().flat_map(|it| &it.ports).map(|it| it.number));
    let is_used = |port: u16| used.contains(&port) || (port == 80 && used.contains(&443));
    published.iter().filter(|it| !is_used(it.0)).map(|it| it.1.port()).collect()
}

/// Translates an address in the settings of a server into targets on this host.
fn backends(server: &Entry, all: &Containers, target: &Target) -> Vec<Target> {
    let is_of_host = server.details.has_network_of_host();
    match target {
        Target::Tcp { host, .. } => {
            let names =
                all.at(server, host).into_iter().map(|it| Target::Container(it.name().to_owned()));
            let (names, is_loopback) =
                (Vec::from_iter(names), host == "localhost" || host.starts_with("127."));
            if names.is_empty() && (is_of_host || !is_loopback) {
                vec![target.clone()]
            } else {
                names
            }
        }
        Target::Container(_) => vec![target.clone()],
        // Its paths are not those of the host.
        Target::Unix(_) => Vec::new(),
    }
}

/// A request could confuse a server of another protocol, so only its health check or its log makes a port a site.
fn add_application(found: &mut Sites, own: &Entry, ports: &Ports, memory: &ServiceMemory) {
    let Ports::Published(published) = ports else { return };
    let is_proxied = |number: u16| {
        let mut all = found.sites.iter().flat_map(|it| &it.backends);
        all.any(|it| matches!(it, Target::Tcp { port, .. } if *port == number))
    };
    let numbers =
        BTreeSet::from_iter(published.iter().filter(|it| !is_proxied(it.1.port())).map(|it| it.0));
    if numbers.is_empty() || memory.get(&own.id()).is_database {
        return;
    }
    let has_log = numbers.len() == 1 && memory.ask(|it| it.has_requests(&own.id()));
    let (mut files, mut written) = (Files::default(), Vec::new());
    for number in numbers {
        let asked = asked_by(own.details.health_test(), number);
        let port = Port { ip: None, number, has_tls: asked.unwrap_or(number == 443) };
        let Some(outer) = ports.address_of(port).map(|it| it.port()) else { continue };
        let has_answered =
            memory.ask(|it| it.has_answered(&Port { number: outer, ..port }.url("localhost")));
        if asked.is_some() || has_log || has_answered {
            let backends = vec![Target::Container(own.name().to_owned())];
            written.push(WrittenSite { ports: vec![port], backends, ..WrittenSite::default() });
        } else {
            files.skip(
                &format!("port {outer}"),
                "neither a health check nor its log shows that it speaks HTTP",
            );
        }
    }
    let container =
        ServerContainer { id: own.id(), loaded: own.started(), routing: Routing::Other };
    found.add((own.name(), Some(container)), written, &files, ports);
}

/// Whether a health check asks this port with TLS. `None` if it doesn't ask it.
fn asked_by(test: &[String], port: u16) -> Option<bool> {
    let words =
        test.iter().flat_map(|it| it.split(|c: char| c.is_whitespace() || "'\"(),".contains(c)));
    let mut urls = words.filter_map(|it| it.parse::<reqwest::Url>().ok());
    let is_own = |url: &reqwest::Url| {
        url.scheme().starts_with("http")
            && url.port_or_known_default() == Some(port)
            && matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "0.0.0.0" | "[::1]"))
    };
    urls.find(is_own).map(|it| it.scheme() == "https")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::managers::engines::listing::examples::{containers, service};
    use serde_json::json;

    #[test]
    fn published_port_is_asked_only_with_evidence_of_http() {
        let binding = |port| json!([{ "HostIp": "0.0.0.0", "HostPort": port }]);
        let all = containers(&[service(
            "git",
            "forge",
            "172.18.0.2",
            &[
                (
                    "NetworkSettings>Ports",
                    json!({ "3000/tcp": binding("8300"), "22/tcp": binding("2222"), "53/udp": binding("53") }),
                ),
                (
                    "Config>Healthcheck>Test",
                    json!(["CMD-SHELL", "curl -f 'http://localhost:3000/up' || exit 1"]),
                ),
            ],
        )]);
        let mut found = Sites::default();
        add(&mut found, &all, Path::new("/nowhere"), &ServiceMemory::default());
        let [site] = &found.sites[..] else { panic!("{found:?}") };
        assert_eq!(
            (site.url.as_str(), site.address.to_string().as_str()),
            ("http://localhost:8300", "127.0.0.1:8300")
        );
        assert!(site.backend_containers().any(|it| *it == site.unit));
        assert!(
            matches!(&found.problems[..], [gap] if gap.contains("git-forge-1: port 2222 is not asked")),
            "{found:?}"
        );
    }

    #[test]
    fn port_of_a_server_without_a_site_is_a_gap() {
        let published = [80, 443, 8080].map(|it| (it, SocketAddr::from(([0, 0, 0, 0], it + 1))));
        let site = WrittenSite {
            ports: vec![Port { number: 443, ..Port::HTTP }],
            ..WrittenSite::default()
        };
        assert_eq!(without_site(&published, &[site]), [8081].into());
    }

    #[test]
    fn settings_of_a_container_are_read_without_leaving_it() {
        let (root, secret) =
            (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
        std::fs::write(&secret, "server { server_name host.example; }").unwrap();
        let site = r#"server { set $forward_scheme http; set $server "app"; set $port 8000; server_name shop.example;
            location / { include proxy.conf; } }"#;
        for (path, text) in [
            ("etc/nginx/nginx.conf", "http { include /data/proxy_host/*.conf; }"),
            ("etc/nginx/proxy.conf", "proxy_pass $forward_scheme://$server:$port$request_uri;"),
            ("data/proxy_host/1.conf", site),
            (
                "data/blog",
                "server { server_name blog.example; location / { proxy_pass http://app; } }",
            ),
        ] {
            std::fs::create_dir_all(root.path().join(path).parent().unwrap()).unwrap();
            std::fs::write(root.path().join(path), text).unwrap();
        }
        for (link, target) in [("2.conf", Path::new("/data/blog")), ("3.conf", secret.path())] {
            std::os::unix::fs::symlink(target, root.path().join("data/proxy_host").join(link))
                .unwrap();
        }
        let mut files = Files { root: Root(root.path().to_owned()), ..Files::default() };
        let all = containers(&[
            service("shop", "proxy", "172.18.0.2", &[]),
            service("shop", "app", "172.18.0.3", &[]),
        ]);
        let sites = SERVERS[0].read(&mut files, &["/etc/nginx/nginx.conf".into()]).into_iter().map(
            |site| {
                let found = site
                    .backends
                    .iter()
                    .flat_map(|it| backends(all.named("shop-proxy-1").unwrap(), &all, it));
                (site.name.clone().unwrap(), Vec::from_iter(found))
            },
        );
        let expected = ["shop.example", "blog.example"]
            .map(|it| (it.to_owned(), vec![Target::Container("shop-app-1".to_owned())]));
        assert_eq!(Vec::from_iter(sites), expected);
        assert!(files.problems[0].contains("3.conf"), "{:?}", files.problems);
    }
}
