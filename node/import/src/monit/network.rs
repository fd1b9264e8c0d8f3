//! Translates `if failed port …`, and the other tests of connections.

use super::words::Words;
use crate::output::{Keys, inline};
use std::cmp::Ordering;
use toml_edit::{InlineTable, Value};

/// For protocols that are text: what to send, and a pattern for the answer.
const DIALOGS: [(&str, &str, &str); 9] = [
    ("ssh", "", "^SSH-"),
    ("smtp", "", "^220"),
    ("ftp", "", "^220"),
    ("imap", "", r"^\* OK"),
    ("pop", "", r"^\+OK"),
    ("nntp", "", "^20[01]"),
    ("redis", "PING\r\n", r"^(\+PONG|-NOAUTH)"),
    ("memcache", "version\r\n", "^VERSION"),
    ("clamav", "PING\r\n", "^PONG"),
];

/// A word for the name of the check, its keys, and how it differs from the original.
pub(super) type Connection = (String, Keys, Option<String>);

pub(super) fn translate(usual_host: &str, words: &mut Words) -> Result<Connection, String> {
    let host = words.value("host").unwrap_or_else(|| usual_host.to_owned());
    let timeout = words.timeout().map(|timeout| ("timeout", timeout.into()));
    let slow = words
        .limit_of("responsetime")
        .map(|limit| ("response_time", inline(vec![("fail", limit.span().into())])));
    let version = words
        .has("ping4 ping6")
        .then(|| "it pings the first address of the name, in any version of IP".to_owned());
    let (topic, mut keys, difference) = if words.flag("icmp ping ping4 ping6") {
        words.flag("type echo");
        let count = words.value("count").and_then(|count| count.parse::<i64>().ok());
        let keys =
            [("host", host.into())].into_iter().chain(count.map(|count| ("count", count.into())));
        ("ping".to_owned(), vec![("icmp", inline(keys.collect()))], version)
    } else if let Some(url) = words.value("url") {
        let certificates =
            if url.starts_with("https:") { certificates(words) } else { Keys::new() };
        ("http".to_owned(), [http(url, words)?, certificates].concat(), None)
    } else {
        socket(&host, words)?
    };
    keys.extend(timeout.into_iter().chain(slow));
    Ok((topic, keys, difference))
}

fn socket(host: &str, words: &mut Words) -> Result<Connection, String> {
    let (path, port) = (words.value("unixsocket"), words.value("port"));
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    let address = match (&path, &port) {
        (Some(path), _) => format!("unix://{path}"),
        (None, Some(port)) => format!("{host}:{port}"),
        (None, None) => return Err("it names no port".to_owned()),
    };
    let topic = port.as_ref().map_or_else(|| "socket".to_owned(), |port| format!("port-{port}"));
    let transport = words.value("type").unwrap_or_default().to_lowercase();
    let written = words.value("protocol proto").unwrap_or_default().to_lowercase();
    let plain =
        written.strip_suffix('s').filter(|name| ["http", "smtp", "imap", "pop"].contains(name));
    let has_tls = words.flag("ssl tls") || transport == "tcpssl" || plain.is_some();
    let protocol = plain.unwrap_or(&written);
    let port = port.as_deref().unwrap_or_default();
    let is_starttls =
        has_tls && matches!((protocol, port), ("smtp", "25" | "587") | ("imap", "143"));
    let has_tls = has_tls && !is_starttls;
    if protocol == "dns" {
        let keys = vec![
            ("name", "localhost".into()),
            ("server", address.into()),
            ("any_reply", true.into()),
        ];
        let difference = (transport != "udp").then(|| "the question is sent over UDP".to_owned());
        return Ok(("dns".to_owned(), vec![("dns", inline(keys))], difference));
    }
    if transport == "udp" {
        return Err("DNS is the only protocol that Hearten tests over UDP".to_owned());
    }
    let certificates = if has_tls || is_starttls { certificates(words) } else { Keys::new() };
    let (keys, difference) = if is_starttls {
        (vec![("tcp", address.into()), ("starttls", protocol.into())], None)
    } else if protocol == "http" {
        let request = words.value("request").unwrap_or_else(|| "/".to_owned());
        let scheme = if has_tls { "https" } else { "http" };
        let url = if path.is_some() {
            format!("{address}:{request}")
        } else {
            format!("{scheme}://{address}{request}")
        };
        (http(url, words)?, None)
    } else {
        let (dialog, difference) = dialog(protocol, words)?;
        let tls = has_tls.then(|| ("tls", true.into()));
        ([("tcp", address.into())].into_iter().chain(tls).chain(dialog).collect(), difference)
    };
    Ok((topic, [keys, certificates].concat(), difference))
}

fn certificates(words: &mut Words) -> Keys {
    words.flag("ssl tls");
    let options = words.clone().value("options").unwrap_or_default().to_lowercase();
    let options = options.replace(|c: char| c.is_whitespace() || c == ':', "");
    if options == "verifyenable" {
        words.value("options");
    }
    // Monit verifies no certificate by default.
    let insecure = (!options.contains("verifyenable")).then(|| ("insecure", true.into()));
    let days = words
        .limit_of("valid")
        .map(|limit| limit.times(1.0).to_string())
        .or_else(|| words.value("valid"));
    let expiry = days.map(|days| {
        words.flag("certificate day days");
        ("tls_expires_within", inline(vec![("fail", format!("{days}d").into())]))
    });
    insecure.into_iter().chain(expiry).collect()
}

fn dialog(protocol: &str, words: &mut Words) -> Result<(Keys, Option<String>), String> {
    let known = DIALOGS.into_iter().find(|(name, ..)| *name == protocol);
    let send = words
        .value("send")
        .map(|text| unescaped(&text))
        .or(known.map(|(_, send, _)| send.to_owned()));
    let expect = words.value("expect").or(known.map(|(.., expect)| expect.to_owned()));
    if send.as_ref().is_some_and(|text| text.contains("\\0x")) {
        return Err("Hearten can only send text".to_owned());
    }
    let send = send.filter(|text| !text.is_empty()).map(|text| ("send", text.into()));
    let expect = expect.map(|pattern| ("expect", inline(vec![("matches", pattern.into())])));
    let is_unknown = known.is_none() && !["", "default", "generic"].contains(&protocol);
    let difference = format!(
        "it only connects, and doesn't speak {protocol}: `hearten recipe list` may have a better check"
    );
    Ok((send.into_iter().chain(expect).collect(), is_unknown.then_some(difference)))
}

fn unescaped(text: &str) -> String {
    text.replace("\\r", "\r").replace("\\n", "\n").replace("\\t", "\t").replace("\\\"", "\"")
}

fn http(url: String, words: &mut Words) -> Result<Keys, String> {
    if words.has("username password")
        || url.split('/').nth(2).is_some_and(|server| server.contains('@'))
    {
        return Err(
            "a password must not be in a document: use basic_auth and `hearten secret set`"
                .to_owned(),
        );
    }
    let mut keys: Keys = vec![("http", url.into())];
    keys.extend(words.value("method").map(|method| ("method", method.to_uppercase().into())));
    let written = words.value("headers").unwrap_or_default();
    words.flag("http");
    let pairs = written.split(',').filter_map(|header| header.split_once(':'));
    let mut headers: InlineTable =
        pairs.map(|(name, value)| (name.trim().to_lowercase(), value.trim())).collect();
    headers.extend(words.value("hostheader").map(|host| ("host", host)));
    keys.extend((!headers.is_empty()).then(|| ("headers", headers.into())));
    let (key, body) = match words.excluded("content") {
        Some(pattern) => ("not_contains", Some(pattern)),
        None => ("body", words.value("content")),
    };
    keys.extend(body.map(|pattern| (key, inline(vec![("matches", pattern.into())]))));
    let limit = words.limit_of("status").map(|limit| (limit.order, limit.exclusive()));
    let limit =
        limit.or_else(|| Some((Some(Ordering::Equal), words.value("status")?.parse().ok()?)));
    let (below, above) =
        (|code: i64| format!("100-{}", code - 1), |code: i64| format!("{}-599", code + 1));
    let status: Value = match limit.map(|(order, code)| (order, code.clamp(0, 999))) {
        None => below(400).into(),
        Some((Some(Ordering::Equal), code)) => code.into(),
        Some((Some(Ordering::Less), code)) => below(code).into(),
        Some((Some(Ordering::Greater), code)) => above(code).into(),
        Some((None, code)) => Value::from_iter([below(code), above(code)]),
    };
    keys.push(("status", status));
    Ok(keys)
}
