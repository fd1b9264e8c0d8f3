//! Writes the documents of `hearten watch`.

use crate::plan::Existing;
use node_system::{http_client::parse_url, inventory::is_plain};
use protocol::document::{Check, bundle::Source, spec::ServiceName};

const NAME_BYTES_MAX: usize = 44;

/// The most hosts that ask a site.
const ASKERS_MAX: usize = 3;

/// A site, which several hosts ask.
pub fn site(url: &str, hosts: usize, existing: &Existing) -> Result<Source, String> {
    let (name, is_local) = parts_of(url)?;
    if is_local && hosts > 1 {
        return Err(format!(
            "{url} means another server on each host: name its service, as in `hearten watch shop.service {url}`, or use the address of its host"
        ));
    }
    let name = free_name(&name, url, existing);
    let from = if hosts > 1 {
        format!("from = {{ hosts = {} }}\n", hosts.min(ASKERS_MAX))
    } else {
        String::new()
    };
    let text = format!("[[check]]\nname = \"{name}\"\nhttp = {}\n{from}", quoted(url));
    Ok(Source { file: format!("watched/{name}.toml"), text })
}

/// A service, wherever it runs. Returns no file for what the mesh has already.
pub fn service(
    service: &ServiceName,
    url: Option<&str>,
    existing: &Existing,
) -> Result<Vec<Source>, String> {
    let item = service.as_str();
    if !is_plain(item, "._@:-") {
        return Err(format!("{item:?} is no name of a unit or a container"));
    }
    let (kind, start, restart) = match service {
        ServiceName::Unit(_) => (
            "unit",
            ("start it unless it was stopped", r#""revive", "$HEARTEN_ITEM""#),
            ("restart it if it serves no one", r#""heal", "$HEARTEN_ITEM""#),
        ),
        ServiceName::Container(_) => (
            "container",
            ("start it if it has crashed", r#""start-container""#),
            ("restart it if it is frozen", r#""start-container""#),
        ),
    };
    let file = |name: &str, probe: &str, [own, asked]: [&str; 2], action: &str| Source {
        file: format!("watched/{name}.toml"),
        text: format!(
            r#"[[check]]
name    = "{name}"
{probe}
each    = {{ {kind} = "{item}" }}
service = true

[[runbook]]
name   = "{name}"
on     = {{ check = "{name}" }}
repeat = {{ within = "0s" }}

[[runbook.step]]
name    = "{own}"
run     = ["hearten", "repair", {action}]
timeout = "3m"

[[runbook.step]]
name    = "undo the change"
run     = ["hearten", "repair", "undo"]
timeout = "10m"
approve = {{ within = "7d" }}

[[runbook.step]]
name    = "{asked}"
run     = ["hearten", "repair", {action}]
timeout = "3m"
approve = {{ within = "7d" }}
"#
        ),
    };
    let base = item.trim_end_matches(".service");
    let covers = |check: Check| {
        let is_named = check.probe.item().is_some_and(|name| [item, base].contains(&name));
        check.probe.kind() == kind
            && (is_named || check.items().is_some_and(|items| items.covers(item)))
    };
    let mut sources = Vec::new();
    if !existing.checks().any(covers) {
        let steps = [start.0, "start it anyway"];
        sources.push(file(
            &free_name(base, item, existing),
            &format!("{kind:7} = \"*\""),
            steps,
            start.1,
        ));
    }
    if let Some(url) = url {
        parts_of(url)?;
        let steps = [restart.0, "restart it anyway"];
        let name = free_name(&format!("{base}-health"), item, existing);
        sources.push(file(&name, &format!("http    = {}", quoted(url)), steps, restart.1));
    }
    Ok(sources)
}

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

/// Its host, port and path, and whether it is on the loopback interface.
fn parts_of(url: &str) -> Result<(String, bool), String> {
    let parsed = parse_url(url)
        .map_err(|error| format!("{url}: {error}; write it like http://127.0.0.1:8000/health"))?;
    let host = parsed.host_str().unwrap_or_default();
    let ip = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>();
    let is_local =
        host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified());
    let port = parsed.port().map(|port| port.to_string()).unwrap_or_default();
    Ok((format!("{host}-{port}-{}", parsed.path()), is_local))
}

/// A name that is free, or that an earlier run has used for the same subject.
fn free_name(wanted: &str, subject: &str, existing: &Existing) -> String {
    let words =
        wanted.split(|c: char| !c.is_ascii_alphanumeric() && c != '.').filter(|it| !it.is_empty());
    let mut base = words.collect::<Vec<_>>().join("-");
    base.truncate(NAME_BYTES_MAX);
    let is_free = |name: &String| {
        let same: Vec<_> =
            existing.documents.iter().filter(|(key, _)| key.name.as_str() == name).collect();
        same.iter().all(|(_, one)| one.file.starts_with("watched/"))
            && (same.is_empty() || same.iter().any(|(_, one)| one.text.contains(&quoted(subject))))
    };
    let numbered = (2..).map(|number| format!("{base}-{number}"));
    [base.clone()].into_iter().chain(numbered).find(is_free).unwrap_or(base)
}
