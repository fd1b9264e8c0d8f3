//! The frontends of HAProxy in the mode `http`. Any other port may not speak HTTP.

use super::files::{Files, NO_SINGLE_NAME, Port, WrittenSite, backends, host_name, words};
use std::path::Path;

const SECTIONS: [&str; 14] = [
    "global",
    "defaults",
    "frontend",
    "backend",
    "listen",
    "resolvers",
    "peers",
    "userlist",
    "mailers",
    "program",
    "cache",
    "ring",
    "http-errors",
    "log-forward",
];

const HOST_HEADERS: [&str; 4] = ["hdr(host)", "req.hdr(host)", "hdr_dom(host)", "hdr_end(host)"];

pub(super) fn read(files: &mut Files, main: &Path) -> Vec<WrittenSite> {
    let pattern = if main.is_dir() { main.join("*.cfg") } else { main.to_owned() };
    let lines = files.lines(&pattern, 0, &mut |_, _| None);
    let lines: Vec<Vec<&str>> =
        lines.iter().map(|line| words(line)).filter(|words| !words.is_empty()).collect();
    let (mut sites, mut usual_mode) = (Vec::new(), None);
    for section in lines.chunk_by(|_, next| !SECTIONS.contains(&next[0])) {
        let with = |key: &'static str| section.iter().filter(move |words| words[0] == key);
        let mode = with("mode").find_map(|words| words.get(1));
        if section[0][0] == "defaults" {
            usual_mode = mode;
        }
        if !["frontend", "listen"].contains(&section[0][0]) || mode.or(usual_mode) != Some(&"http")
        {
            continue;
        }
        let mut ports = Vec::new();
        for words in with("bind").filter(|words| words.len() > 1) {
            if words.contains(&"accept-proxy") {
                files.complain(format!(
                    "{} is not asked, because it expects the PROXY protocol",
                    words[1]
                ));
                continue;
            }
            let addresses = words[1].split(',').filter(|address| !address.starts_with("quic"));
            let addresses = addresses.filter_map(|address| address.rsplit('@').next());
            ports.extend(
                addresses.filter_map(|address| Port::parse(address, words.contains(&"ssl"))),
            );
        }
        let name_in = |words: &Vec<&str>| {
            let at = words
                .iter()
                .position(|word| HOST_HEADERS.contains(&word.to_ascii_lowercase().as_str()))?;
            host_name(
                words[at + 1..]
                    .iter()
                    .find(|word| word.contains('.') && !word.starts_with(['-', '.']))?,
            )
        };
        for words in with("acl").chain(with("use_backend")).filter(|words| name_in(words).is_none())
        {
            let is_about_name =
                |word: &&str| word.to_ascii_lowercase().contains("(host)") || word.contains("_sni");
            if let Some(at) = words.iter().position(is_about_name) {
                let rule = words[at..].split(|word| *word == "}").next().unwrap_or_default();
                files.skip(&rule.join(" "), NO_SINGLE_NAME);
            }
        }
        let named = section.iter().filter_map(name_in);
        // Without a backend for other names, it answers them with 503.
        let takes_all = with("default_backend").chain(with("server")).next().is_some()
            || with("use_backend").any(|words| words.len() == 2 && !words[1].contains('%'));
        if !takes_all && named.clone().next().is_none() && with("use_backend").next().is_some() {
            files.skip(&section[0].join(" "), "it has no backend for a plain name");
        }
        let names = named.map(Some).chain(takes_all.then_some(None));
        let used = Vec::from_iter(
            with("default_backend").chain(with("use_backend")).filter_map(|words| words.get(1)),
        );
        let sections = lines.chunk_by(|_, next| !SECTIONS.contains(&next[0]));
        let groups =
            sections.filter(|other| other[0].get(1).is_some_and(|name| used.contains(&name)));
        let servers = groups.flatten().chain(section).filter(|words| words[0] == "server");
        let backends = Vec::from_iter(servers.flat_map(|words| backends(words)));
        sites.extend(names.map(|name| WrittenSite {
            name,
            ports: ports.clone(),
            error_log: None,
            backends: backends.clone(),
        }));
    }
    sites
}
