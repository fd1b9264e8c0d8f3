//! The virtual hosts of Apache, and its main server on the ports that have none.

use super::files::{
    DEPTH_MAX, Files, NO_SINGLE_NAME, Port, WrittenSite, backends, host_name, words,
};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

pub(super) fn read(files: &mut Files, main: &Path) -> Vec<WrittenSite> {
    let mut root = main.parent().unwrap_or(main).to_owned();
    let top = files.root.clone();
    let lines = files.lines(main, 0, &mut |_, words| {
        let [key, path] = words else { return None };
        match key.to_ascii_lowercase().as_str() {
            "serverroot" => root = path.into(),
            "include" => return Some(root.join(path)),
            // Only a pattern may match nothing.
            "includeoptional"
                if path.contains(['*', '$']) || top.outside(&root.join(path)).exists() =>
            {
                return Some(root.join(path));
            }
            _ => {}
        }
        None
    });
    let (mut server, mut hosts, mut is_inside) =
        (WrittenSite::default(), Vec::<WrittenSite>::new(), false);
    for line in &expanded(&lines, &mut Definitions::default(), 0) {
        let words = words(line.trim_end().trim_end_matches('>'));
        let Some((key, values)) = words.split_first() else { continue };
        let site = hosts.last_mut().filter(|_| is_inside).unwrap_or(&mut server);
        match (key.to_ascii_lowercase().as_str(), values) {
            ("<virtualhost", addresses) => {
                let port = |address: &&str| {
                    Port::parse(address, address.ends_with(":443")).unwrap_or(Port::HTTP)
                };
                hosts.push(WrittenSite {
                    ports: addresses.iter().map(port).collect(),
                    ..WrittenSite::default()
                });
                is_inside = true;
            }
            ("</virtualhost", _) => is_inside = false,
            ("listen", [address, protocol @ ..]) => {
                let has_tls = protocol == ["https"] || address.rsplit(':').next() == Some("443");
                site.ports.extend(Port::parse(address, has_tls));
            }
            ("servername", [name]) => {
                site.name =
                    name.rsplit("://").next().and_then(|name| host_name(name.split(':').next()?));
                if site.name.is_none() && is_inside {
                    files.skip(name, NO_SINGLE_NAME);
                }
            }
            ("serveralias", [name, ..]) if site.name.is_none() => {
                site.name = host_name(name);
                if site.name.is_none() {
                    files.skip(name, NO_SINGLE_NAME);
                }
            }
            ("sslengine", [on]) => {
                site.ports.iter_mut().for_each(|port| port.has_tls = on.eq_ignore_ascii_case("on"))
            }
            ("proxypass", [path, ..]) if path.len() > 1 && path.starts_with('/') => {}
            (
                "proxypass" | "proxypassmatch" | "sethandler" | "balancermember" | "rewriterule",
                words,
            ) => site.backends.extend(backends(words)),
            ("errorlog", [path]) => site.error_log = log_file(&root, path),
            _ => {}
        }
    }
    for host in &mut hosts {
        host.error_log = host.error_log.take().or_else(|| server.error_log.clone());
        host.backends.extend(server.backends.iter().cloned());
        server.ports.retain(|port| host.ports.iter().all(|own| own.number != port.number));
    }
    hosts.push(server);
    hosts
}

/// A macro can use itself.
const LINES_MAX: usize = 200_000;

#[derive(Default)]
struct Definitions {
    variables: BTreeMap<String, String>,
    /// The parameters and the lines of each macro.
    macros: BTreeMap<String, (Vec<String>, Vec<String>)>,
    lines_read: usize,
}

/// Carries out `Define`, and the `Use` of mod_macro.
fn expanded(lines: &[String], known: &mut Definitions, depth: usize) -> Vec<String> {
    known.lines_read += lines.len();
    let (mut all, mut lines) = (Vec::new(), lines.iter());
    while let Some(line) = lines.next() {
        let line = known
            .variables
            .iter()
            .fold(line.clone(), |line, (name, value)| line.replace(name, value));
        let words = words(line.trim_end().trim_end_matches('>'));
        match (words.first().map(|key| key.to_ascii_lowercase()).as_deref(), &words[..]) {
            (Some("define"), [_, name, value]) => {
                drop(known.variables.insert(format!("${{{name}}}"), (*value).to_owned()))
            }
            (Some("<macro"), [_, name, parameters @ ..]) => {
                let body =
                    lines.by_ref().take_while(|line| !line.trim().eq_ignore_ascii_case("</macro>"));
                let parameters = parameters.iter().copied().map(str::to_owned).collect();
                known
                    .macros
                    .insert(name.to_ascii_lowercase(), (parameters, body.cloned().collect()));
            }
            (Some("use"), [_, name, values @ ..])
                if depth < DEPTH_MAX && known.lines_read < LINES_MAX =>
            {
                let Some((parameters, body)) = known.macros.get(&name.to_ascii_lowercase()) else {
                    continue;
                };
                let mut pairs = Vec::from_iter(parameters.iter().zip(values));
                pairs.sort_by_key(|(parameter, _)| std::cmp::Reverse(parameter.len()));
                let fill = |line: &String| {
                    pairs.iter().fold(line.clone(), |line, (parameter, value)| {
                        line.replace(*parameter, value)
                    })
                };
                all.extend(expanded(&Vec::from_iter(body.iter().map(fill)), known, depth + 1));
            }
            _ => all.push(line),
        }
    }
    all
}

/// Debian sets this variable outside of the configuration.
fn log_file(root: &Path, written: &str) -> Option<PathBuf> {
    let path = written.replace("${APACHE_LOG_DIR}", "/var/log/apache2");
    let is_file =
        !path.contains(['$', '|']) && !path.starts_with("syslog") && !path.starts_with("/dev");
    is_file.then(|| root.join(path))
}
