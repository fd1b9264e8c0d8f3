//! Checks that talk to a server: `http`, `tcp` and `dns`, from one host or from several.

use super::{
    address,
    forms::{JSON_POINTER, NAME, PATTERN, SECRET, SERVER, SHORT_TEXT, no_reason},
    host_checks::check_order,
    reader::Reader,
    step::headers,
    table::number,
};
use crate::{
    Expiry, HttpProbe, Probe, TextMatch, Thresholds, TlsOptions,
    network_probes::{
        ClientIdentity, DnsProbe, JsonTest, RecordType, RequestOptions, SocketProbe, UNIX,
        Viewpoints,
    },
    schema::{DURATION, Form, Value, table, words},
};
use toml::de::DeValue;

/// The longest text that an answer is searched for.
const BODY_TEXT_BYTES_MAX: usize = 1_024;

pub(super) const BODY_TEXT: Value = Value::Text(&Form::new("a text of 1 to 1024 bytes", |text| {
    no_reason((1..=BODY_TEXT_BYTES_MAX).contains(&text.len()))
}));

pub(super) const TEXT_OR_PATTERN: Value = Value::Either(&BODY_TEXT, &Value::Table(&BODY));

pub(super) const CERTIFICATES: Value =
    Value::Text(&Form::new("an absolute path, or certificates in PEM", |text| {
        let is_valid = text.starts_with('/') || text.contains("-----BEGIN CERTIFICATE-----");
        no_reason(is_valid && text.len() <= 64 << 10)
    }));

pub(super) const STATUSES: Value = Value::Either(
    &super::step::STATUS,
    &Value::OneOrMore(&Value::Any("a range such as \"200-299\"")),
);

pub(super) const DNS_NAME: Value = Value::Text(&Form::new("a domain name", |text| {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    let name = text.strip_suffix('.').unwrap_or(text);
    no_reason(text == "." || (name.len() <= 253 && name.split('.').all(is_label)))
}));

const COUNT: Value = Value::Number { min: 0, max: u32::MAX };

table! {
    /// A pattern instead of a text.
    BODY = "body";
    /// The pattern that must match.
    matches: PATTERN, required = true, example = "^ok";
}

table! {
    /// How soon a certificate may expire.
    EXPIRY = "tls_expires_within";
    /// The remaining time that leads to a warning.
    warn: DURATION, example = "21d";
    /// The remaining time that leads to a failure.
    fail: DURATION, example = "7d";
}

table! {
    /// How long the whole answer may take.
    RESPONSE_TIME = "response_time";
    /// The time that leads to a warning.
    warn: DURATION, example = "500ms";
    /// The time that leads to a failure.
    fail: DURATION, example = "2s";
}

table! {
    /// A login with HTTP basic authentication.
    BASIC_AUTH = "basic_auth";
    /// The user.
    user: SHORT_TEXT, required = true, example = "monitor";
    /// The secret with the password.
    password: SECRET, required = true, example = "secret:monitor";
}

table! {
    /// A field that the JSON answer must have.
    JSON = "json";
    /// Its place, as a JSON pointer.
    at: JSON_POINTER, required = true, example = "/status";
    /// The value that it must have, or a list of them.
    is: Value::OneOrMore(&Value::Any("a string, a whole number, true or false")), example = "\"green\"";
    /// The lowest number that it may be.
    min: COUNT, example = "1";
    /// The highest number that it may be.
    max: COUNT, example = "1000";
}

table! {
    /// A question to a name server.
    DNS = "dns";
    /// The name to look up.
    name: DNS_NAME, required = true, example = "www.example.org";
    /// The type of the records.
    type: Value::Choice(&words(&RecordType::WORDS)), default = "A";
    /// The server to ask. Default: those in `/etc/resolv.conf`, one after the other.
    server: SERVER, example = "127.0.0.1";
    /// Records that must be in the answer: addresses, names or texts. Default: any record of this type.
    expect: Value::OneOrMore(&BODY_TEXT), example = "192.0.2.10";
    /// Asks over TCP instead of UDP.
    tcp: Value::Boolean, default = "false";
    /// The server only has to reply. It may refuse the question, or not know the name.
    any_reply: Value::Boolean, default = "false";
}

table! {
    /// Several hosts run the check, and one incident is opened if enough of them agree.
    FROM = "from";
    /// How many hosts run it. They match `where`, and are in different zones if possible.
    hosts: Value::Number { min: 1, max: 9 }, default = "3";
    /// How many of them must see the problem. Default: more than half.
    agree: Value::Number { min: 1, max: 9 }, example = "2";
    /// The host to repair. Default: one of the hosts that see the problem.
    host: NAME, example = "web-1";
}

const OF_TLS: [&str; 5] = ["server_name", "ca", "insecure", "client_certificate", "client_key"];

pub(super) fn text_match(reader: &mut Reader<'_, '_>, key: &str) -> Option<TextMatch> {
    match reader.table(key) {
        None => reader.string(key).map(TextMatch::Contains),
        Some(table) => table.pattern("matches").map(TextMatch::Matches),
    }
}

pub(super) fn http(reader: &mut Reader<'_, '_>) -> Option<Probe> {
    let url = reader.string("http")?;
    let plain = ["http://", UNIX].into_iter().find(|scheme| url.starts_with(scheme));
    // A redirect can lead to a server that has a certificate.
    if let Some(scheme) = plain.filter(|_| !reader.boolean("follow_redirects")) {
        for key in ["tls_expires_within", "ca", "insecure", "client_certificate"] {
            if reader.has(key) && (key != "insecure" || reader.boolean(key)) {
                let message =
                    format!("\"{key}\" has no effect for {scheme}, which has no certificate");
                reader.complain(key, &message, None);
            }
        }
    }
    if reader.has("body") && reader.has("answer_contains") {
        let hint = "here, \"body\" is about the answer too: write what to send as \"request_body\"";
        reader.complain("body", "\"body\" and \"answer_contains\" cannot be combined", Some(hint));
    }
    let body = text_match(reader, "body")
        .or_else(|| reader.string("answer_contains").map(TextMatch::Contains));
    let statuses = statuses(reader);
    let status = statuses.first().map(|(first, _)| u32::from(*first)).or(reader.number("status"))?;
    let probe = HttpProbe {
        status: u16::try_from(status).ok()?,
        body,
        tls_expires_within: expiry(reader),
        url,
    };
    let tls = tls_options(reader);
    reader.note_newer_unless(statuses.is_empty(), "status");
    reader.note_newer_unless(plain != Some(UNIX), "http");
    let has_options = reader.has_newer(&[
        "method",
        "headers",
        "request_body",
        "answer_contains",
        "basic_auth",
        "follow_redirects",
        "json",
        "response_time",
        "client_certificate",
    ]);
    if !has_options && statuses.is_empty() && plain != Some(UNIX) {
        return Some(if tls == TlsOptions::default() {
            Probe::Http(probe)
        } else {
            Probe::HttpWith(probe, tls)
        });
    }
    let options = RequestOptions {
        tls,
        identity: identity(reader),
        method: reader.string("method"),
        headers: headers(reader),
        body: reader.string("request_body"),
        login: reader
            .table("basic_auth")
            .and_then(|table| table.string("user").zip(table.secret("password"))),
        statuses,
        follows_redirects: reader.boolean("follow_redirects"),
        json: reader.table("json").and_then(json_test),
        response_millis: response_time(reader),
    };
    if options.method.as_deref() == Some("HEAD") && (probe.body.is_some() || options.json.is_some())
    {
        reader.complain(
            "method",
            "the answer to \"HEAD\" has no body to test",
            Some("leave \"method\" out"),
        );
    }
    Some(Probe::Request(probe, Box::new(options)))
}

/// The ranges in `status`, unless it is a single number. Two numbers are a range, as in a step.
fn statuses(reader: &mut Reader<'_, '_>) -> Vec<(u16, u16)> {
    let Some(value) = reader.value("status").filter(|value| !value.is_integer()) else {
        return Vec::new();
    };
    let values = one_or_more(value);
    let ranges: Option<Vec<(u16, u16)>> = values.iter().map(|value| status_range(value)).collect();
    let ranges = match ranges.as_deref() {
        Some(&[(first, _), (last, _)]) if values.iter().all(|value| value.is_integer()) => {
            Some(vec![(first, last)])
        }
        Some(_) | None => ranges,
    };
    let is_valid = |(first, last): &(u16, u16)| 100 <= *first && first <= last && *last <= 599;
    ranges.filter(|ranges| ranges.iter().all(is_valid)).unwrap_or_else(|| {
        let message = "\"status\" must have numbers or rising ranges from 100 to 599";
        reader.complain(
            "status",
            message,
            Some("write status = \"200-299\", or status = [\"2xx\", 301]"),
        );
        Vec::new()
    })
}

fn status_range(value: &DeValue<'_>) -> Option<(u16, u16)> {
    let Some(text) = value.as_str() else {
        return u16::try_from(number(value.as_integer()?)?).ok().map(|only| (only, only));
    };
    if let Some(class) = text.strip_suffix("xx") {
        let first = u16::from(class.parse::<u8>().ok()?) * 100;
        return Some((first, first + 99));
    }
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    first.parse().ok().zip(last.parse().ok())
}

fn one_or_more<'a>(value: &'a DeValue<'a>) -> Vec<&'a DeValue<'a>> {
    value
        .as_array()
        .map_or_else(|| vec![value], |items| items.iter().map(|item| item.get_ref()).collect())
}

fn json_test(mut table: Reader<'_, '_>) -> Option<JsonTest> {
    let as_text = |value: &DeValue<'_>| {
        let integer = value
            .as_integer()
            .and_then(|digits| i64::from_str_radix(digits.as_str(), digits.radix()).ok());
        let text = value.as_str().map(str::to_owned).or(integer.map(|integer| integer.to_string()));
        text.or(value.as_bool().map(|truth| truth.to_string()))
    };
    let is: Option<Vec<String>> =
        table.value("is").into_iter().flat_map(one_or_more).map(as_text).collect();
    if is.is_none() {
        table.complain(
            "is",
            "\"is\" must be a string, a whole number, true or false",
            Some("for other numbers, write \"min\" and \"max\""),
        );
    }
    let (min, max) = (table.number("min"), table.number("max"));
    if max.is_some() && min > max {
        table.complain("max", "\"max\" must not be less than \"min\"", None);
    }
    Some(JsonTest { at: table.string("at")?, is: is?, min, max })
}

fn expiry(reader: &mut Reader<'_, '_>) -> Option<Expiry> {
    let Some(mut table) = reader.table("tls_expires_within") else {
        return reader
            .duration("tls_expires_within")
            .map(|warn| Expiry { warn: Some(warn), fail: None });
    };
    let (warn, fail) = (table.duration("warn"), table.duration("fail"));
    if warn.is_none() && fail.is_none() {
        table.complain("warn", "\"warn\" or \"fail\" is missing", None);
    }
    if fail > warn && warn.is_some() {
        table.complain("fail", "\"fail\" must not be longer than \"warn\"", None);
    }
    Some(Expiry { warn, fail })
}

fn tls_options(reader: &mut Reader<'_, '_>) -> TlsOptions {
    reader.has_newer(&OF_TLS);
    let options = TlsOptions {
        server_name: reader.string("server_name"),
        ca: reader.string("ca"),
        insecure: reader.boolean("insecure"),
    };
    if options.insecure && options.ca.is_some() {
        reader.complain(
            "ca",
            "\"ca\" has no effect with \"insecure\"",
            Some("leave one of them out"),
        );
    }
    options
}

fn identity(reader: &Reader<'_, '_>) -> Option<ClientIdentity> {
    let certificate = reader.string("client_certificate")?;
    Some(ClientIdentity {
        key: reader.string("client_key").unwrap_or_else(|| certificate.clone()),
        certificate,
    })
}

fn response_time(reader: &mut Reader<'_, '_>) -> Thresholds {
    let timeout = reader.millis("timeout");
    let Some(mut table) = reader.table("response_time") else { return Thresholds::default() };
    let found = Thresholds { warn: table.millis("warn"), fail: table.millis("fail") };
    check_order(&mut table, found, "warn", "fail");
    if found.warn.max(found.fail) > timeout && timeout.is_some() {
        table.complain(
            "fail",
            "a threshold is longer than the \"timeout\" of the check",
            Some("raise \"timeout\""),
        );
    }
    found
}

pub(super) fn tcp(reader: &mut Reader<'_, '_>) -> Option<Probe> {
    let address = reader.string("tcp")?;
    reader.note_newer_unless(address::host_and_port(&address).is_ok(), "tcp");
    let has_tls = reader.boolean("tls");
    for key in OF_TLS.into_iter().chain(["tls_expires_within"]) {
        if reader.has(key) && !has_tls {
            reader.complain(
                key,
                &format!("\"{key}\" has no effect without TLS"),
                Some("write tls = true"),
            );
        }
    }
    if !reader.has_newer(&["tls", "send", "expect", "response_time"]) && !address.starts_with(UNIX)
    {
        return Some(Probe::Tcp { address });
    }
    Some(Probe::Socket(Box::new(SocketProbe {
        address,
        tls: has_tls.then(|| tls_options(reader)),
        identity: identity(reader),
        tls_expires_within: expiry(reader),
        send: reader.string("send"),
        expect: text_match(reader, "expect"),
        response_millis: response_time(reader),
    })))
}

pub(super) fn dns(reader: &mut Reader<'_, '_>) -> Option<DnsProbe> {
    let usual = DnsProbe {
        name: String::new(),
        record_type: RecordType::A,
        server: None,
        expect: Vec::new(),
        uses_tcp: false,
        accepts_any_reply: false,
        response_millis: response_time(reader),
    };
    let Some(mut table) = reader.table("dns") else {
        return Some(DnsProbe { name: reader.string("dns")?, ..usual });
    };
    if table.boolean("any_reply") && table.has("expect") {
        table.complain(
            "expect",
            "\"expect\" has no effect with \"any_reply\"",
            Some("leave one of them out"),
        );
    }
    Some(DnsProbe {
        name: table.string("name")?,
        record_type: table.choice("type", &RecordType::WORDS)?,
        server: table.string("server"),
        expect: table.texts("expect").into_iter().map(str::to_owned).collect(),
        uses_tcp: table.boolean("tcp"),
        accepts_any_reply: table.boolean("any_reply"),
        ..usual
    })
}

/// Adds the key `from` to a probe, if it is written.
pub(super) fn with_viewpoints(reader: &mut Reader<'_, '_>, probe: Probe) -> Option<Probe> {
    if !reader.has_newer(&["from"]) {
        return Some(probe);
    }
    if reader.has("depends_on") {
        let message =
            "\"depends_on\" cannot be combined with \"from\", because it is about one host";
        reader.complain("depends_on", message, Some("leave one of them out"));
    }
    let mut table = reader.table("from")?;
    let hosts = table.number("hosts")?;
    let agree = table.number("agree").unwrap_or(hosts / 2 + 1);
    if agree > hosts {
        table.complain(
            "agree",
            &format!("\"agree\" must not be more than \"hosts\", {hosts}"),
            None,
        );
    }
    Some(Probe::Remote(Box::new(probe), Viewpoints { hosts, agree, host: table.name("host") }))
}
