//! Finds the requests, the errors and the shapes of the lines that a service logs. None of their text is kept.

use crate::{
    login::Login,
    requests::{Requests, digest},
};
use protocol_changes::log_lines;
use protocol_types::numbered::is_default;
use regex::bytes::Regex;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::LazyLock};

/// The Common Log Format with its relatives.
static COMMON: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?-u)^[A-Z]{3,9} /\S* HTTP/[0-9.]+" [0-9]{3}\b"#).expect("the tests use it")
});

/// The format of Nginx Proxy Manager, up to the quote before the target.
static PROXY_MANAGER: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?-u)^\[[^\]]+\] .* ([0-9]{3}) - ([A-Z]{3,9}) https? \S+ $")
        .expect("the tests use it")
});

/// The five timers and the status of `option httplog`.
static HAPROXY: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?-u)\] \S+ \S+/\S+ (?:-?[0-9]+/){4}\+?[0-9]+ ([0-9]{1,3}) ")
        .expect("the tests use it")
});

/// The keys of Caddy, Traefik, and the variables of nginx.
const METHOD: [&str; 4] = ["/request/method", "/RequestMethod", "/request_method", "/method"];
const TARGET: [&str; 5] = ["/request/uri", "/RequestPath", "/request_uri", "/uri", "/path"];
const STATUS: [&str; 2] = ["/status", "/DownstreamStatus"];

/// The levels of syslog as logs spell them, or the name of an exception. The first one in a line counts.
static LEVEL: LazyLock<Regex> = LazyLock::new(|| {
    let levels = "TRACE|DEBUG|INFO|LOG|NOTICE|WARN|WARNING|ERR|ERROR|SEVERE|CRIT|CRITICAL|ALERT|EMERG|FATAL|PANIC";
    let text = format!(
        r#"(?-u)(?:\b|[0-9]m)(?:{levels})\b|(?i:(?:level"?[=:] ?"?|\[)(?:{levels})\b|\b(?:{levels})[:\]])|(?:Error|Exception):"#
    );
    Regex::new(&text).expect("the tests use it")
});

/// The texts of errno(3) that say that a service lacks something.
const OF_SYSTEM: [&str; 7] = [
    "permission denied",
    "no space left on device",
    "disk quota exceeded",
    "read-only file system",
    "input/output error",
    "too many open files",
    "cannot allocate memory",
];

/// Later parts of a line are more often chosen by a client.
const LEVEL_WITHIN_BYTES: usize = 128;
const KIND_WORDS: usize = 6;
const ERRORS_MAX: usize = 64;
const SYSLOG_ERROR: u8 = 3;

const SHAPE_WORDS: usize = 8;
/// So many lines of one sample are read for their shapes.
const SHAPED_MAX: usize = 128;
/// The shape of data that is appended to a file. No line has it.
pub(crate) const WRITES: Shape = Shape(0);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Severity {
    /// Any client can cause it, so it only counts after a start or a reload.
    Error,
    /// A wrong password can be "fatal" too. On a public port, it counts like any error.
    Fatal,
    /// The kernel has refused something.
    System,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LoggedError {
    /// A digest of its first words.
    pub(crate) kind: u32,
    pub(crate) severity: Severity,
    /// It is about a login.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) is_refusal: bool,
}

/// The first plain words of a line or a page, as one bit for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Shape(u64);

impl Shape {
    pub fn of(line: &str) -> Option<Self> {
        let words = line.split(|c: char| !c.is_alphanumeric());
        let plain = words.filter(|it| it.len() > 3 && it.chars().all(char::is_alphabetic));
        let bits =
            plain.take(SHAPE_WORDS).map(|word| 1 << (digest(&word.to_lowercase()) % u64::BITS));
        bits.reduce(|all, bit| all | bit).map(Self)
    }

    /// Whether one line may be the other in new words.
    pub(crate) const fn resembles(self, other: Self) -> bool {
        3 * (self.0 & other.0).count_ones() >= (self.0 | other.0).count_ones()
    }
}

/// The output of a service since its last sample.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Logged {
    pub(crate) requests: Requests,
    /// Our own ones count here.
    pub has_requests: bool,
    pub(crate) errors: Vec<LoggedError>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) logins: Vec<Login>,
    /// Each with whether its level calls it routine.
    pub(crate) shapes: BTreeMap<Shape, bool>,
    /// Those that are no requests.
    pub lines: usize,
}

impl Logged {
    pub fn add_write(&mut self) {
        self.shapes.insert(WRITES, true);
    }

    /// A daemon such as rsyslog writes the lines and the requests of others.
    pub fn keep_own(&mut self, has_own_lines: bool, is_server: bool) {
        if !has_own_lines {
            (self.errors, self.logins, self.shapes, self.lines) = Default::default();
        }
        if !is_server {
            (self.requests, self.has_requests) = Default::default();
        }
    }

    /// Whether a shape may be missing only because there were too many lines.
    pub(crate) const fn is_cut(&self) -> bool {
        self.lines > SHAPED_MAX
    }

    /// Returns whether the line is a request.
    pub fn add_request(&mut self, line: &str) -> bool {
        let Some((method, target, status)) = request_in(line) else { return false };
        // Our own requests prove nothing.
        // The probe of a recipe has no headers, so that the server itself refuses it.
        let is_probe =
            line.contains("\"GET / HTTP/1.1\" 400 ") && line.trim_end().ends_with("\"-\" \"-\"");
        if !line.contains("\"hearten/") && !is_probe {
            self.requests.add(&method, &target, status);
        }
        self.has_requests = true;
        true
    }

    /// Returns whether the line is an error.
    pub fn add(&mut self, line: &str, priority: Option<u8>) -> bool {
        if line.starts_with("{\"log\":") {
            let entry = serde_json::from_str::<serde_json::Value>(line).unwrap_or_default();
            return entry["log"].as_str().is_some_and(|inner| self.add(inner, None));
        } else if self.add_request(line) {
            return false;
        }
        let login = Login::of(line);
        // A flood of refusals must not hide a success.
        let room = |it: &Login| if it.is_accepted { 2 * ERRORS_MAX } else { ERRORS_MAX };
        self.logins.extend(login.filter(|it| self.logins.len() < room(it)));
        if self.errors.len() >= ERRORS_MAX {
            return false;
        }
        let (level, is_shaped) = (level_of(line), self.lines < SHAPED_MAX);
        let is_refusal = login.is_some_and(|it| !it.is_accepted);
        let error = error_in(line, &level, priority).map(|it| LoggedError { is_refusal, ..it });
        let is_routine = !level.is_empty() && error.is_none() && !level.contains("warn");
        self.lines += 1;
        self.shapes.extend(is_shaped.then(|| Shape::of(line)).flatten().zip(Some(is_routine)));
        self.errors.extend(error);
        error.is_some()
    }
}

/// Whether a short text has a level that an error line would have.
pub(crate) fn is_of_error(text: &str) -> bool {
    let line = text.to_uppercase();
    error_in(&line, &level_of(&line), None).is_some()
}

fn level_of(line: &str) -> String {
    let level = LEVEL.find(&line.as_bytes()[..line.len().min(LEVEL_WITHIN_BYTES)]);
    level.map(|it| String::from_utf8_lossy(it.as_bytes()).to_lowercase()).unwrap_or_default()
}

fn error_in(line: &str, level: &str, priority: Option<u8>) -> Option<LoggedError> {
    let is = |levels: &[&str]| levels.iter().any(|it| level.contains(it));
    let severity = match priority {
        Some(..SYSLOG_ERROR) => Severity::Fatal,
        _ if is(&["crit", "alert", "emerg", "fatal", "panic"]) => Severity::Fatal,
        _ if is(&["err", "severe", "exception"]) => Severity::Error,
        Some(SYSLOG_ERROR) if !is(&["warn"]) => Severity::Error,
        Some(_) | None => return None,
    };
    let text =
        Some(log_lines::cleaned(line)).filter(|it| !log_lines::is_of_visitor(it))?.to_lowercase();
    // A database denies a permission "for" a table. The text of the kernel ends its clause.
    let goes_on =
        |rest: &str| rest.strip_prefix(' ').is_some_and(|it| it.starts_with(char::is_alphabetic));
    let of_system = OF_SYSTEM
        .into_iter()
        .find(|it| text.split_once(it).is_some_and(|(_, rest)| !goes_on(rest)));
    // Names, numbers and dates differ each time.
    let words = text.split(' ').map(|word| word.trim_matches([':', ',', '.', '[', ']']));
    let words = words.filter(|word| word.len() > 3 && word.chars().all(char::is_alphabetic));
    let kind = digest(&String::from_iter(words.take(KIND_WORDS).chain(of_system)));
    Some(LoggedError {
        kind,
        severity: of_system.map_or(severity, |_| Severity::System),
        is_refusal: false,
    })
}

fn request_in(line: &str) -> Option<(String, String, u16)> {
    if !line.starts_with('{') {
        // A visitor chooses the texts in later quotes.
        let (before, request) = line.split_once('"')?;
        if let Some(found) = PROXY_MANAGER.captures(before.as_bytes()) {
            let [status, method] =
                [1, 2].map(|it| String::from_utf8_lossy(&found[it]).into_owned());
            return Some((method, request.split('"').next()?.to_owned(), status.parse().ok()?));
        } else if let Some(found) = HAPROXY.captures(before.as_bytes()) {
            let (mut words, status) =
                (request.split(' '), str::from_utf8(&found[1]).ok()?.parse().ok()?);
            let (method, target) = (words.next().filter(|it| is_method(it))?, words.next()?);
            // It passes on a status that no client accepts.
            let status = if status < 100 { 502 } else { status };
            // With HTTP/2, it is a whole URL. Our own request can't be recognized, and is for the first page.
            let path = target
                .strip_prefix("https://")
                .map_or(Some(target), |rest| rest.get(rest.find('/')?..))?;
            return Some((
                method.to_owned(),
                path.to_owned(),
                if path == "/" { 0 } else { status },
            ));
        }
        let mut words = request.get(COMMON.find(request.as_bytes())?.range())?.split(' ');
        return Some((
            words.next()?.to_owned(),
            words.next()?.to_owned(),
            words.nth(1)?.parse().ok()?,
        ));
    }
    let entry: serde_json::Value = serde_json::from_str(line).ok()?;
    if let Some(inner) = entry["log"].as_str() {
        return request_in(inner);
    }
    // Without an access log, Caddy still logs the requests that fail. They say nothing about the share of errors.
    if entry["logger"].as_str().is_some_and(|name| name.starts_with("http.log.error")) {
        return None;
    }
    let value = |keys: &[&str]| keys.iter().find_map(|key| entry.pointer(key));
    let mut words = entry["request"].as_str().unwrap_or_default().split(' ');
    let [method, target] = [&METHOD[..], &TARGET].map(|keys| {
        let word = words.next();
        value(keys).and_then(|it| it.as_str()).or(word)
    });
    let method = method.filter(|it| is_method(it))?;
    Some((
        method.to_owned(),
        target?.to_owned(),
        value(&STATUS)?.to_string().trim_matches('"').parse().ok()?,
    ))
}

fn is_method(word: &str) -> bool {
    word.len() < 10 && word.chars().all(|c| c.is_ascii_uppercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINE: &str = "10.0.0.9 - - [02/Jan/2026:03:04:05 +0000] \"GET /cart?a=b HTTP/1.1\" 502 9 \"-\" \"curl\"\n";

    #[test]
    fn request_is_found_in_the_usual_formats_and_cannot_be_forged() {
        for line in [
            LINE,
            r#"10.0.0.9:5 [02/Jan/2026:03:04:05.6] web~ app/a 0/0/-1/-1/2 502 9 - - SH-- 1/1/0/0/0 0/0 "GET https://a/cart?a=b HTTP/2.0""#,
            r#"10.0.0.9:5 [02/Jan/2026:03:04:05.6] web app/a 0/0/0/1/1 16 9 - - ---- 1/1/0/0/0 0/0 "GET /cart?a=b HTTP/1.1""#,
            &serde_json::json!({ "log": LINE }).to_string(),
            r#"[02/Jan/2026:03:04:05 +0000] - 502 502 - GET https shop.example "/cart?a=b" [Client 10.0.0.9] [Length 154] [Gzip -] [Sent-to app] "curl" "-""#,
            r#"{"request": {"method": "GET", "uri": "/cart?a=b"}, "status": 502}"#,
            r#"{"request": "GET /cart?a=b HTTP/2.0", "status": "502"}"#,
        ] {
            assert_eq!(
                request_in(line),
                Some(("GET".to_owned(), "/cart?a=b".to_owned(), 502)),
                "{line}"
            );
        }
        assert_eq!(request_in(r#"a - - [] "x" 400 0 "GET / HTTP/1.1\" 500 ""#), None);
        assert_eq!(request_in(r#"[error] request: "GET / HTTP/1.1", host: "a""#), None);
    }

    #[test]
    fn own_requests_are_not_counted() {
        let mut output = Logged::default();
        output.add(&LINE.replace("curl", "hearten/1"), None);
        output
            .add(r#"::1 - - [01/Jan/2027:18:01:19 +0000] "GET / HTTP/1.1" 400 157 "-" "-""#, None);
        assert!(output.has_requests && output.requests == Requests::default());
    }

    #[test]
    fn level_decides_and_not_the_words_of_a_message() {
        for (line, priority, expected) in [
            ("[2026-01-02 03:04:05: ERROR/Worker-1] Task raised", 6, Some(Severity::Error)),
            (r#"{"log":"{\"level\":\"error\",\"msg\":\"no route\"}"}"#, 6, Some(Severity::Error)),
            ("KeyError: 'id'", 6, Some(Severity::Error)),
            ("ERROR:  permission denied for table a", 6, Some(Severity::Error)),
            ("zone a: not loaded", 3, Some(Severity::Error)),
            ("Warning: unknown option in /etc/a/b.conf", 3, None),
            ("a@b FATAL:  no such role", 6, Some(Severity::Fatal)),
            ("auth: Error: open(/a) failed: Permission denied", 6, Some(Severity::System)),
            ("level=info msg=\"ERROR: Permission denied\"", 6, None),
            ("0 errors, and the error rate is low", 6, None),
        ] {
            assert_eq!(error_of(line, Some(priority)).map(|it| it.severity), expected, "{line}");
        }
    }

    #[test]
    fn kind_ignores_dates_numbers_and_quoted_names() {
        let [first, second, other] = [
            "Jan 2 ERROR order 17 of 'anna' failed",
            "Feb 3 ERROR order 9 of 'bert' failed",
            "Feb 3 ERROR login failed",
        ]
        .map(|line| error_of(line, None).unwrap().kind);
        assert!(first == second && first != other);
    }

    fn error_of(line: &str, priority: Option<u8>) -> Option<LoggedError> {
        let mut logged = Logged::default();
        logged.add(line, priority);
        logged.errors.pop()
    }
}
