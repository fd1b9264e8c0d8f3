//! The frontends of HAProxy in the mode `http`. Any other port may not speak HTTP.

use super::files::{Files, NO_SINGLE_NAME, Port, WrittenSite, backends, host_name, words};
use std::path::{Path, PathBuf};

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

/// Its files form one configuration.
pub(super) fn read(files: &mut Files, paths: &[PathBuf]) -> Vec<WrittenSite> {
    let patterns = paths.iter().map(|it| if it.is_dir() { it.join("*.cfg") } else { it.clone() });
    let lines = Vec::from_iter(patterns.flat_map(|it| files.lines(&it, 0, &mut |_, _| None)));
    let lines: Vec<Vec<&str>> =
        lines.iter().map(|line| words(line)).filter(|words| !words.is_empty()).collect();
    let (mut sites, mut usual_mode) = (Vec::new(), None);
    for section in lines.chunk_by(|_, next| !SECTIONS.contains(&next[0])) {
        let with = |key: &'static str| section.iter().filter(move |words| words[0] == key);
        let mode = with("mode").find_map(|words| words.get(1));
        if section[0][0] == "defaults" {
            usual_mode = mode;
        }
        if !["frontend", "listen"].contains(&section[0][0]) {
            continue;
        }
        // Any other list may have the names that it refuses.
        let chooses = |words: &Vec<&str>| {
            with("use_backend").any(|rule| {
                rule == words
                    || (words[0] == "acl" && rule.iter().skip(2).any(|it| Some(it) == words.get(1)))
            })
        };
        let rules = section.iter().filter(|words| !words.contains(&"-f") || chooses(words));
        let named = Vec::from_iter(rules.flat_map(|words| names_in(files, words)));
        if mode.or(usual_mode) != Some(&"http") {
            named.iter().for_each(|name| files.skip(name, "its frontend has the mode tcp"));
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
        if ports.is_empty() {
            named.iter().for_each(|name| files.skip(name, "its frontend has no plain TCP port"));
        }
        // Without a backend for other names, it answers them with 503.
        let takes_all = with("default_backend").chain(with("server")).next().is_some()
            || with("use_backend").any(|words| words.len() == 2 && !words[1].contains('%'));
        if !takes_all && named.is_empty() && with("use_backend").next().is_some() {
            files.skip(&section[0].join(" "), "it has no backend for a plain name");
        }
        let names = named.into_iter().map(Some).chain(takes_all.then_some(None));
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

/// The names by which a rule chooses a site. It may also name a pattern, a list in a file, or a map.
fn names_in(files: &mut Files, words: &[&str]) -> Vec<String> {
    // It can also be a variable that holds the header.
    let is_about_name = |word: &&str| {
        !words[0].contains("server")
            && (word.to_ascii_lowercase().contains("host)") || word.contains("_sni"))
    };
    let Some(at) = words.iter().position(is_about_name) else { return Vec::new() };
    let rule = words[at..].split(|word| *word == "}").next().unwrap_or_default();
    let map = rule[0].split_once(",map").and_then(|(_, rest)| rest.split(['(', ',', ')']).nth(1));
    let mut paths =
        Vec::from_iter(rule.windows(2).filter(|pair| pair[0] == "-f").map(|pair| pair[1]));
    paths.extend(map.filter(|_| words[0] == "use_backend"));
    let plain = |word: &str| {
        let is_whole = word.contains('.') && !word.starts_with(['-', '.']) && !word.ends_with('.');
        host_name(word.split(':').next()?).filter(|_| is_whole)
    };
    // Further names in a rule are aliases.
    let mut names = Vec::from_iter(rule[1..].iter().find_map(|word| plain(word)));
    for line in
        Vec::from_iter(paths.iter().flat_map(|it| files.lines(Path::new(it), 0, &mut |_, _| None)))
    {
        let Some(key) = self::words(&line).first().copied() else { continue };
        match plain(key) {
            Some(name) => names.push(name),
            // The file may be anything, so none of its text is shown.
            None => files.skip(&format!("a line of {}", paths[0]), NO_SINGLE_NAME),
        }
    }
    if names.is_empty() && ["acl", "use_backend"].contains(&words[0]) {
        files.skip(&rule.join(" "), NO_SINGLE_NAME);
    }
    names
}
