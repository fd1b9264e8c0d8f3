//! Finds the lines of a log that a service didn't write while it was well.

use protocol_types::internal::report::Server;
use regex::Regex;
use std::{collections::BTreeSet, sync::LazyLock};

/// Any visitor can cause these. They only count if they name a file that has changed.
const OF_VISITORS: [&str; 7] = [
    "(2: No such file",
    "directory index of",
    "forbidden by rule",
    "AH00128",
    "AH01630",
    "not found or unable to stat",
    "SSL_do_handshake",
];

/// These follow the real error. nginx names its main file in the first one, whichever file is wrong.
const CONSEQUENCES: [&str; 5] =
    [" test failed", "Can't open PID file", "Failed at step ", "Aborting", "initialization failed"];

/// These are no errors, whichever words they have.
const NOTES: [&str; 3] = ["[Note]", "[NOTICE]", "[notice]"];

/// Without times and process IDs, and without the fields that visitors choose.
pub fn cleaned(line: &str) -> String {
    static NOISE: LazyLock<Regex> = LazyLock::new(|| {
        let time = r"[0-9]{4}[-/][0-9]{2}[-/][0-9]{2}[ T] ?[0-9]{1,2}:[0-9:.,]+(?:Z|[+-][0-9:]+| [A-Z]{3,4} )?";
        let apache = r"\[[A-Z][a-z]{2} [A-Z][a-z]{2} [0-9: .]+\]|\[(?:pid|client) [^\]]*\]";
        let php = r"\[[0-9]{2}-[A-Z][a-z]{2}-[0-9: ]+\]";
        let redis = r"^[0-9]+:[A-Z] [0-9]{2} [A-Z][a-z]{2} [0-9: .]+[#*-]";
        let nginx = r#"[0-9]+#[0-9]+:(?: \*[0-9]+)?|, (?:client|server): [^,]*|, (?:request|host|referrer): "[^"]*""#;
        Regex::new(&format!(r"{time}|{php}|{apache}|{redis}|{nginx}|\[[0-9]+\]|^[^ ]+\.service: "))
            .expect("the tests use it")
    });
    // A line in JSON can have a whole request, with its headers.
    static FIELD: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#""(?:level|msg|message|error)": ?"((?:[^"\\]|\\.)*)""#)
            .expect("the tests use it")
    });
    let fields = FIELD.captures_iter(line).filter_map(|found| Some(found.get(1)?.as_str()));
    let fields = Vec::from_iter(fields).join(": ");
    let line = if line.starts_with('{') { &fields } else { line };
    NOISE.replace_all(line, " ").split_whitespace().collect::<Vec<_>>().join(" ").replace(" ,", ",")
}

/// The same line with other counters is no news. Ports are.
fn shape(line: &str) -> String {
    let words = line.split(' ').scan("", |before, word| {
        let has_port = std::mem::replace(before, word) == "port" || word.contains(':');
        Some(if has_port {
            word.to_owned()
        } else {
            word.replace(|c: char| c.is_ascii_digit(), "")
        })
    });
    words.collect()
}

/// The cleaned lines of `recent` that are not like one of `usual`. `summary` is that of the failing check.
pub fn new_lines(recent: &str, usual: &str, summary: &str) -> Vec<String> {
    let known: BTreeSet<String> = usual.lines().map(|line| shape(&cleaned(line))).collect();
    // Sites can share a log, and nginx names the server.
    let is_of_other_site = |line: &&str| {
        let server = line.split_once(", server: ").and_then(|(_, rest)| rest.split(',').next());
        summary.starts_with("http")
            && server.is_some_and(|name| name.contains('.') && !summary.contains(name))
    };
    let own = recent.lines().filter(|line| !is_of_other_site(line)).map(cleaned);
    own.filter(|line| {
        !line.is_empty() && !CONSEQUENCES.iter().chain(&NOTES).any(|part| line.contains(part))
    })
    .filter(|line| !known.contains(&shape(line)))
    .collect()
}

pub fn is_of_visitor(line: &str) -> bool {
    let is_request = line.starts_with('[') && !line.contains("emerg") && !line.contains("upstream");
    is_request && OF_VISITORS.iter().any(|part| line.contains(part))
}

/// Hides the queries and the addresses of clients in the line of a running service. The address of a server stays.
pub(crate) fn without_clients(line: &str) -> String {
    static PRIVATE: LazyLock<Regex> = LazyLock::new(|| {
        let address = r"[0-9]{1,3}(?:\.[0-9]{1,3}){3}|[23f][0-9a-f]{3}(?::[0-9a-f]{0,4}){2,7}";
        let lead = r"(?:from|for|client|peer|remote|ip)[ :='\x22\[]+";
        Regex::new(&format!(
            r"(/[^ ?]*)\?[^ '\x22]+|({lead})?(?-u:\b)({address})|<[^ <>@]+@[^ <>]+>"
        ))
        .expect("the tests use it")
    });
    let is_about_server =
        ["onnect", "upstream", "bind", "listen", "dial"].iter().any(|it| line.contains(it));
    let hidden = PRIVATE.replace_all(line, |found: &regex::Captures<'_>| {
        match (found.get(1), found.get(2)) {
            (Some(path), _) => path.as_str().to_owned(),
            (None, Some(lead)) => format!("{}[address]", lead.as_str()),
            _ if (is_about_server && found.get(3).is_some())
                || ["127.0.0.1", "0.0.0.0"].contains(&&found[0]) =>
            {
                found[0].to_owned()
            }
            _ => "[address]".to_owned(),
        }
    });
    hidden.into_owned()
}

/// The ports that an error is about.
pub fn ports_in(line: &str) -> BTreeSet<u16> {
    static PORT: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?:[0-9]\.[0-9]+:|\]:|localhost:|[Pp]ort:? |', )([0-9]{2,5})(?:[^0-9.]|\.?$)")
            .expect("the tests use it")
    });
    PORT.captures_iter(line).filter_map(|found| found[1].parse().ok()).collect()
}

/// The other host, and the port there, that a service could not use.
pub fn server_in(line: &str) -> Option<Server> {
    static SERVER: LazyLock<Regex> = LazyLock::new(|| {
        let host = r"[0-9]{1,3}(?:\.[0-9]{1,3}){3}|[A-Za-z][A-Za-z0-9.-]{0,99}";
        Regex::new(&format!(r#"({host})(?::|["')]*,? port[ =]|', )([0-9]{{2,5}})(?:[^0-9]|$)"#))
            .expect("the tests use it")
    });
    let found = SERVER.captures_iter(line).last().filter(|_| line.contains("onnect"))?;
    let is_own = found[1].starts_with("127.") || found[1] == *"localhost";
    Some(Server { host: found[1].to_owned(), port: Some(found[2].parse().ok()?) })
        .filter(|_| !is_own)
}

#[cfg(test)]
mod tests {
    #[test]
    fn quote_keeps_the_address_of_a_server_but_not_of_a_client() {
        for (line, expected) in [
            ("user=<a@b.example> disconnected", "user=[address] disconnected"),
            ("203.0.113.9 GET /a?key=b failed", "[address] GET /a failed"),
            ("rip=2001:db8::9: connect to 10.0.0.2:5432", "rip=[address] connect to 10.0.0.2:5432"),
        ] {
            assert_eq!(super::without_clients(line), expected);
        }
    }
}
