//! The `server` blocks of nginx.

use super::files::{Files, NO_SINGLE_NAME, Port, WrittenSite, host_name};
use crate::managers::systemd::activation::Target;
use std::{
    iter::Peekable,
    path::{Path, PathBuf},
    str::Chars,
};

/// nginx itself has no such limit, but no configuration comes near it.
const NESTING_MAX: usize = 32;

/// For this code, nginx sends no answer.
const CLOSES_CONNECTION: u16 = 444;

#[derive(Debug, Default)]
struct Directive {
    words: Vec<String>,
    block: Vec<Self>,
}

pub(super) fn read(files: &mut Files, main: &Path) -> Vec<WrittenSite> {
    let top = load(files, main.parent().unwrap_or(main), main, 0);
    let mut sites = Vec::new();
    for http in top.iter().filter(|one| one.is("http")) {
        let servers = || http.block.iter().filter(|one| one.is("server"));
        // These options of a port hold for all its servers.
        let ports_with = |option: &str| -> Vec<u16> {
            let all = servers().flat_map(|server| arguments(&server.block, "listen"));
            all.filter(|words| words.iter().any(|word| word == option))
                .filter_map(|words| Some(port(words)?.number))
                .collect()
        };
        let (secured, proxied) = (ports_with("ssl"), ports_with("proxy_protocol"));
        for number in &proxied {
            files.complain(format!(
                "port {number} is not asked, because it expects the PROXY protocol"
            ));
        }
        for server in servers() {
            let names = || {
                arguments(&server.block, "server_name")
                    .flatten()
                    .filter(|name| !["", "_"].contains(&name.as_str()))
            };
            let name = names().find_map(|name| host_name(name));
            let is_unix = |words: &[String]| port(words).is_none();
            let why = if refuses_all(&server.block) {
                Some("it refuses all requests")
            } else if arguments(&server.block, "listen").map(is_unix).min() == Some(true) {
                Some("it has no TCP port")
            } else {
                name.is_none().then_some(NO_SINGLE_NAME)
            };
            if let Some((first, why)) = names().next().zip(why) {
                files.skip(first, why);
            }
            if refuses_all(&server.block) {
                continue;
            }
            let mut ports: Vec<Port> =
                arguments(&server.block, "listen").filter_map(port).collect();
            if arguments(&server.block, "listen").next().is_none() {
                ports.push(Port::HTTP);
            }
            ports.retain(|port| !proxied.contains(&port.number));
            let has_tls = arguments(&server.block, "ssl").any(|words| words == ["on"]);
            ports
                .iter_mut()
                .for_each(|port| port.has_tls = has_tls || secured.contains(&port.number));
            let logs = [&server.block, &http.block, &top]
                .into_iter()
                .flat_map(|block| arguments(block, "error_log"));
            let error_log = logs.filter_map(<[String]>::first).next().map(PathBuf::from);
            let error_log =
                error_log.filter(|path| path.is_absolute() && !path.starts_with("/dev"));
            sites.push(WrittenSite {
                name,
                ports,
                error_log,
                backends: backends_of(
                    &server.block,
                    &server.block,
                    &http.block,
                    files.root.is_container(),
                ),
            });
        }
    }
    sites
}

/// Where a request for the first page may go. The port of a container doesn't matter, so it may be missing.
fn backends_of(
    block: &[Directive],
    server: &[Directive],
    http: &[Directive],
    is_container: bool,
) -> Vec<Target> {
    let target = |address: &str| {
        let with_port =
            || Target::parse(&format!("{}:80", name_in(address))).filter(|_| is_container);
        Target::parse(address).or_else(with_port)
    };
    let mut found = Vec::new();
    for one in block {
        if let Some(address) = one.passes_to() {
            let address =
                with_variables(address, arguments(block, "set").chain(arguments(server, "set")));
            let groups = http.iter().filter(|group| group.words == ["upstream", name_in(&address)]);
            let members =
                Vec::from_iter(groups.flat_map(|group| arguments(&group.block, "server")));
            found.extend(members.iter().filter_map(|words| target(words.first()?)));
            found.extend(target(&address).filter(|_| members.is_empty()));
        } else if !one.is("location")
            || one.words.last().is_some_and(|path| {
                path == "/" || !path.starts_with('/') || path.starts_with("/index")
            })
        {
            found.extend(backends_of(&one.block, server, http, is_container));
        }
    }
    found
}

fn name_in(address: &str) -> &str {
    address.rsplit("://").next().and_then(|rest| rest.split('/').next()).unwrap_or_default()
}

/// With a variable, nginx resolves a name for each request. Nginx Proxy Manager writes all its backends that way.
fn with_variables<'a>(address: &str, settings: impl Iterator<Item = &'a [String]>) -> String {
    let mut all = Vec::from_iter(settings.filter_map(<[String]>::first_chunk::<2>));
    all.sort_by_key(|[name, _]| std::cmp::Reverse(name.len()));
    let text = all.iter().fold(address.to_owned(), |text, [name, value]| text.replace(name, value));
    text.replace("$request_uri", "")
}

impl Directive {
    fn passes_to(&self) -> Option<&String> {
        self.words.get(1).filter(|_| self.words[0].ends_with("_pass"))
    }

    fn is(&self, name: &str) -> bool {
        self.words.first().is_some_and(|first| first == name)
    }
}

fn arguments<'a>(block: &'a [Directive], name: &'a str) -> impl Iterator<Item = &'a [String]> {
    block.iter().filter(move |one| one.is(name)).map(|one| &one.words[1..])
}

fn port(words: &[String]) -> Option<Port> {
    let address = words.first().filter(|first| !first.starts_with("unix:"))?;
    let port = Port::parse(address, false).or_else(|| Port::parse(&format!("{address}:80"), false));
    port.filter(|_| words.iter().all(|word| word != "quic"))
}

/// A server that only turns unknown names away is no site. One with other locations is, if its first page can be judged.
fn refuses_all(server: &[Directive]) -> bool {
    let code =
        |block| arguments(block, "return").find_map(|words| words.first()?.parse::<u16>().ok());
    let (root, others): (Vec<_>, Vec<_>) = server
        .iter()
        .filter(|one| one.is("location"))
        .partition(|one| one.words == ["location", "/"]);
    let lowest = if others.is_empty() { 400 } else { CLOSES_CONNECTION };
    code(server).is_some_and(|code| code >= 400)
        || root.iter().filter_map(|one| code(&one.block)).any(|code| code >= lowest)
        || arguments(server, "ssl_reject_handshake").any(|words| words == ["on"])
}

/// The directives of some files, with their includes in place. A file with a mistake is left out.
fn load(files: &mut Files, prefix: &Path, pattern: &Path, depth: usize) -> Vec<Directive> {
    let mut all = Vec::new();
    for (path, text) in files.read(pattern, depth) {
        match parse(&mut text.chars().peekable(), 0) {
            Some(directives) => all.extend(with_includes(files, prefix, directives, depth)),
            None => {
                files.complain(format!("{} is left out: its syntax is not valid", path.display()))
            }
        }
    }
    all
}

fn with_includes(
    files: &mut Files,
    prefix: &Path,
    directives: Vec<Directive>,
    depth: usize,
) -> Vec<Directive> {
    let mut all = Vec::new();
    for Directive { words, block } in directives {
        match words.as_slice() {
            [include, path] if include == "include" => {
                all.extend(load(files, prefix, &prefix.join(path), depth + 1))
            }
            // The includes of other blocks, such as `map`, can be long, and have no site.
            [name, ..]
                if ["http", "server", "upstream"].contains(&name.as_str())
                    || (name == "location"
                        && block.iter().all(|one| one.passes_to().is_none())) =>
            {
                all.push(Directive { block: with_includes(files, prefix, block, depth), words });
            }
            _ => all.push(Directive { words, block }),
        }
    }
    all
}

/// Reads up to the end of a block, or of the text if `nesting` is 0.
fn parse(text: &mut Peekable<Chars<'_>>, nesting: usize) -> Option<Vec<Directive>> {
    let (mut all, mut words) = (Vec::new(), Vec::<String>::new());
    while let Some(c) = text.next() {
        match c {
            '#' => while text.next_if(|c| *c != '\n').is_some() {},
            ';' if !words.is_empty() => {
                all.push(Directive { words: std::mem::take(&mut words), block: Vec::new() })
            }
            '{' if words.first()?.ends_with("_by_lua_block") => {
                skip_code(text)?;
                words.clear();
            }
            '{' if nesting < NESTING_MAX => {
                all.push(Directive {
                    words: std::mem::take(&mut words),
                    block: parse(text, nesting + 1)?,
                });
            }
            '}' => return (nesting > 0 && words.is_empty()).then_some(all),
            ';' | '{' => return None,
            '"' | '\'' => words.push(quoted(text, c)?),
            _ if c.is_whitespace() => {}
            _ => words.push(word(text, c)),
        }
    }
    (nesting == 0 && words.is_empty()).then_some(all)
}

fn word(text: &mut Peekable<Chars<'_>>, first: char) -> String {
    let mut word = String::from(first);
    // A brace is part of a word only in `${name}`.
    while let Some(c) = text.next_if(|c| {
        word.ends_with('\\')
            || !(c.is_whitespace() || *c == ';' || (*c == '{' && !word.ends_with('$')))
    }) {
        word.push(c);
    }
    word
}

fn quoted(text: &mut Peekable<Chars<'_>>, quote: char) -> Option<String> {
    let mut word = String::new();
    loop {
        match text.next()? {
            '\\' => word.push(text.next()?),
            c if c == quote => return Some(word),
            c => word.push(c),
        }
    }
}

fn skip_code(text: &mut Peekable<Chars<'_>>) -> Option<()> {
    let mut open = 1_usize;
    while open > 0 {
        match text.next()? {
            '{' => open += 1,
            '}' => open -= 1,
            '-' if text.next_if_eq(&'-').is_some() => {
                while text.next_if(|c| *c != '\n').is_some() {}
            }
            quote @ ('"' | '\'') => drop(quoted(text, quote)?),
            _ => {}
        }
    }
    Some(())
}
