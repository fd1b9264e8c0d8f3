//! Finds the lines of a log that a service didn't write while it was well.

use protocol_types::{report::Server, text::without_colors};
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
/// Caddy writes the last one when a client, such as our own probe, gives up.
const CONSEQUENCES: [&str; 6] = [
    " test failed",
    "Can't open PID file",
    "Failed at step ",
    "Aborting",
    "initialization failed",
    "aborting with incomplete response",
];

/// Whether it is no error, whichever words it has: its level says so, or it is a frame of a stack trace.
pub(crate) fn is_no_error(line: &str) -> bool {
    static FORM: LazyLock<Regex> = LazyLock::new(|| {
        let level = r"^.{0,40}?(?:\[(?:Note|notice|info)\]|(?-u:\b)(?:NOTICE|INFO|DEBUG)(?-u:\b)|level=info)|^(?:info|debug): ";
        Regex::new(&format!(r"{level}|^at \S+ ?\(.*\)|^#[0-9]+ /")).expect("the tests use it")
    });
    FORM.is_match(line)
}

/// Without times and process IDs, and without the fields that visitors choose.
pub fn cleaned(line: &str) -> String {
    static NOISE: LazyLock<Regex> = LazyLock::new(|| {
        let time = r"[0-9]{4}[-/][0-9]{2}[-/][0-9]{2}[ T] ?[0-9]{1,2}:[0-9:.,]+(?:Z|[+-][0-9:]+| [+-][0-9]{4}| [A-Z]{3,4} )?";
        let apache = r"\[[A-Z][a-z]{2} [A-Z][a-z]{2} [0-9: .]+\]|\[(?:pid|client) [^\]]*\]";
        let php = r"\[[0-9]{2}-[A-Z][a-z]{2}-[0-9: ]+\]";
        let redis = r"^[0-9]+:[A-Z] [0-9]{2} [A-Z][a-z]{2} [0-9: .]+[#*-]";
        let nginx = r#"[0-9]+#[0-9]+:(?: \*[0-9]+)?|, (?:client|server): [^,]*|, (?:request|host|referrer): "[^"]*""#;
        Regex::new(&format!(
            r#"\[{time}\]|^[a-z]+="?{time}"?|{time}|{php}|{apache}|{redis}|{nginx}|\[[0-9]+\]|^[^ ]+\.service: |\([0-9]+\) :"#
        ))
        .expect("the tests use it")
    });
    // A line in JSON can have a whole request, with its headers.
    static FIELD: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#""(?:level|msg|message|error)": ?"((?:[^"\\]|\\.)*)""#)
            .expect("the tests use it")
    });
    let line = &*without_colors(line);
    let fields = FIELD.captures_iter(line).filter_map(|found| Some(found.get(1)?.as_str()));
    let fields = Vec::from_iter(fields).join(": ");
    let line = if line.starts_with('{') { &fields } else { line };
    NOISE.replace_all(line, " ").split_whitespace().collect::<Vec<_>>().join(" ").replace(" ,", ",")
}

/// A cleaned line as a part of a sentence: without its last mark, a time at its start, and nginx's words around an error of PHP.
pub(crate) fn as_quote(line: &str) -> &str {
    static START: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"^(?:\[?[0-9]{10}(?:\.[0-9]+)?\]?:? |.*?PHP message: )"#)
            .expect("the tests use it")
    });
    let rest = &line[START.find(line).map_or(0, |it| it.end())..];
    let of_php = rest.split_once("\" while reading ").filter(|_| line.contains("PHP message: "));
    of_php.map_or(rest, |(error, _)| error).trim_end_matches(['.', ':'])
}

/// The same line with other counters or IDs is no news. Ports are.
fn shape(line: &str) -> String {
    static ID: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?-u:\b)(?:0x)?[0-9a-f]{8}[0-9a-f-]*|\([0-9]+\)").expect("the tests use it")
    });
    let line = ID.replace_all(line, "");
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

/// Says whether a line is unlike each one of `usual`. `summary` is that of the failing check.
pub fn is_new(usual: &str, summary: &str) -> impl Fn(&str) -> bool {
    let known: BTreeSet<String> = usual.lines().map(|line| shape(&cleaned(line))).collect();
    move |line| {
        // Sites can share a log, and nginx names the server.
        let server = line.split_once(", server: ").and_then(|(_, rest)| rest.split(',').next());
        let is_of_other_site = summary.starts_with("http")
            && server.is_some_and(|name| name.contains('.') && !summary.contains(name));
        !is_of_other_site
            && !CONSEQUENCES.iter().any(|part| line.contains(part))
            && (known.is_empty() || !known.contains(&shape(&cleaned(line))))
    }
}

/// The cleaned lines of `recent` that are new, and could be errors.
pub fn new_lines(recent: &str, usual: &str, summary: &str) -> Vec<String> {
    let is_new = is_new(usual, summary);
    let own = recent.lines().filter(|line| is_new(line)).map(cleaned);
    own.filter(|line| !line.is_empty() && !is_no_error(line)).collect()
}

pub fn is_of_visitor(line: &str) -> bool {
    let is_request = line.starts_with('[') && !line.contains("emerg") && !line.contains("upstream");
    is_request && OF_VISITORS.iter().any(|part| line.contains(part))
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
    (!is_own).then_some(Server { host: found[1].to_owned(), port: Some(found[2].parse().ok()?) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quote_has_no_time_and_no_last_mark() {
        for (line, quote) in [
            ("1799150777: Error: Permission denied.", "Error: Permission denied"),
            (
                r#"[error] FastCGI sent in stderr: "PHP message: PHP Fatal error: x" while reading a"#,
                "PHP Fatal error: x",
            ),
            ("ts=2027-01-05T10:00:00.123Z level=error msg=full", "level=error msg=full"),
            ("time=\"2027-01-05T10:00:00Z\" level=error msg=full", "level=error msg=full"),
            ("Syntax error on line 5 of /etc/a.conf:", "Syntax error on line 5 of /etc/a.conf"),
            ("[2027-01-05 10:00:00 +0000] [7] [ERROR] No worker", "[ERROR] No worker"),
            ("404 errors for order 1799150777", "404 errors for order 1799150777"),
            ("level=error msg=full", "level=error msg=full"),
        ] {
            assert_eq!(as_quote(&cleaned(line)), quote);
        }
    }
}
