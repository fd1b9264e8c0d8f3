//! The sites in the JSON of Caddy. It saves what it has loaded in that form, with all snippets and variables in place.

use super::files::{Files, NO_SINGLE_NAME, Port, Root, WrittenSite, backends, host_name};
use crate::services::{members, uptime};
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

/// `None` if this run has not saved its configuration.
pub(super) fn saved_by(proc: &Path, root: &Root, pid: i32, started: Duration) -> Option<PathBuf> {
    let variables = members::text(proc, pid, "environ");
    let folder =
        |key: &str| variables.split('\0').find_map(|it| it.strip_prefix(key)).map(PathBuf::from);
    let path = folder("XDG_CONFIG_HOME=")
        .or_else(|| Some(folder("HOME=")?.join(".config")))?
        .join("caddy/autosave.json");
    let age = root.outside(&path).metadata().ok()?.modified().ok()?.elapsed().ok()?;
    (started + age <= uptime()).then_some(path)
}

pub(super) fn read(files: &mut Files, path: &Path) -> Vec<WrittenSite> {
    let Some((_, text)) = files.read(path, 0).pop() else { return Vec::new() };
    let Ok(all) = serde_json::from_str::<Value>(&text) else {
        files.complain(format!("{} is left out: its syntax is not valid", path.display()));
        return Vec::new();
    };
    let (http, mut sites) = (&all["apps"]["http"], Vec::new());
    let is = |key: &str, usual, port: Port| {
        http[key].as_u64().unwrap_or(usual) == u64::from(port.number)
    };
    for server in http["servers"].as_object().into_iter().flat_map(|all| all.values()) {
        let addresses = texts(&server["listen"]).filter_map(|address| address.rsplit('/').next());
        let (ports, automatic) = (
            Vec::from_iter(addresses.filter_map(|it| Port::parse(it, false))),
            &server["automatic_https"],
        );
        for route in list(&server["routes"]) {
            let hosts = Vec::from_iter(list(&route["match"]).flat_map(|one| texts(&one["host"])));
            // A block for a wildcard chooses among its names further down.
            let inner = below(&route["handle"], "host")
                .into_iter()
                .flat_map(texts)
                .filter(|_| hosts.iter().any(|it| it.contains('*')));
            let dialed = Vec::from_iter(below(route, "dial").into_iter().filter_map(Value::as_str));
            for host in hosts.iter().copied().chain(inner).chain(hosts.is_empty().then_some("")) {
                let name = host_name(host);
                if !host.is_empty() && (name.is_none() || ports.is_empty()) {
                    files.skip(
                        host,
                        if name.is_none() { NO_SINGLE_NAME } else { "it has no TCP port" },
                    );
                    continue;
                }
                let is_secured = !server["tls_connection_policies"].is_null()
                    || (name.is_some()
                        && automatic["disable"] != true
                        && texts(&automatic["skip"]).all(|it| it != host));
                let with_tls = |&port: &Port| Port {
                    has_tls: !is("http_port", 80, port)
                        && (is_secured || is("https_port", 443, port)),
                    ..port
                };
                let (ports, backends) =
                    (ports.iter().map(with_tls).collect(), backends(&dialed).collect());
                sites.push(WrittenSite { name, ports, backends, error_log: None });
            }
        }
    }
    sites
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn texts(value: &Value) -> impl Iterator<Item = &str> {
    list(value).filter_map(Value::as_str)
}

/// The values of this key at any depth.
fn below<'a>(value: &'a Value, key: &str) -> Vec<&'a Value> {
    let parts = list(value).chain(value.as_object().into_iter().flat_map(|all| all.values()));
    parts.flat_map(|part| below(part, key)).chain(value.get(key)).collect()
}
