//! `http`: a request, and the answer that it must get.

use crate::{
    TextMatch,
    network_probes::UNIX,
    parse::{
        forms::{SECRET, SHORT_TEXT, TEXT, URL_OR_SOCKET},
        reader::Reader,
        step::{BODY, STATUS, headers},
        table::{number, one_or_more},
    },
    schema::{Table, Value, table},
    spec::{
        connection::ConnectionSpec,
        field::Field,
        json::{JSON, JsonSpec},
        kind::{Kind, Secrets},
        text_match::{BODY_TEXT, TEXT_OR_PATTERN},
    },
};
use protocol_types::id::Name;
use std::collections::BTreeMap;
use toml::de::DeValue;

const STATUSES: Value =
    Value::Either(&STATUS, &Value::OneOrMore(&Value::Any("a range such as \"200-299\"")));

table! {
    KEYS = "[[check]]" => HttpSpec {
        url: String = |check| check.string("http"),
        headers: BTreeMap<String, String> = |check| Some(headers(check)),
        /// The first and last status of each range.
        statuses: Vec<(u16, u16)> = statuses,
        body: Option<TextMatch> = |check| Some(expected_body(check)),
        /// A user, and the secret with the password.
        login: Option<(String, Name)> = |check| Some(login(check)),
        json: Option<JsonSpec> = |check| Some(check.table("json").and_then(JsonSpec::read)),
        connection: ConnectionSpec = ConnectionSpec::from_table,
    };
    /// An HTTP request. The check passes if the server answers with the expected status. A Unix socket is
    /// `unix:///run/app.sock`, or `unix:///run/app.sock:/health` with a path.
    http: URL_OR_SOCKET, example = "http://127.0.0.1/health";
    /// The method of the request. Default: `GET`, or `POST` with a `request_body`.
    method -> Option<String>: Value::Choice(&["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"]), since = 6, needs = "http", example = "POST";
    /// The headers of the request. `${secret:NAME}` and `${HEARTEN_…}` are replaced by their values.
    headers: Value::Map(&TEXT), since = 6, needs = "http", example = "{ host = \"shop.example.org\" }";
    /// The body of the request, with the same replacements. Its default content type is JSON.
    request_body -> Option<String>: BODY, since = 6, needs = "http", example = "{\"method\":\"ping\"}";
    /// A user and a password.
    basic_auth: Value::Table(&BASIC_AUTH), since = 6, needs = "http", example = "{ user = \"monitor\", password = \"secret:monitor\" }";
    /// Follows up to 10 redirects, and tests the last answer.
    follow_redirects -> bool: Value::Boolean, since = 6, default = "false", needs = "http";
    /// The expected status of `http`: a number, a range such as `"200-299"` or `"2xx"`, or a list of them. As in a
    /// step, a list of two numbers is a range.
    status: STATUSES, default = "200", needs = "http";
    /// A text that the answer of `http` must contain, or a pattern that it must match.
    body: TEXT_OR_PATTERN, needs = "http", example = "ok";
    /// The same as a text in `body`, under the name that a step uses.
    answer_contains: BODY_TEXT, since = 6, needs = "http", example = "ok";
    /// A text or a pattern that the answer must not contain.
    not_contains -> Option<TextMatch>: TEXT_OR_PATTERN, since = 7, needs = "http", example = "Fatal error";
    /// Speaks only HTTP/2, also without TLS. Default: HTTP/1.1.
    http2 -> bool: Value::Boolean, since = 7, default = "false", needs = "http";
    /// A field that the answer must have.
    json: Value::Table(&JSON), since = 6, needs = "http", example = "{ at = \"/status\", is = \"green\" }";
}

table! {
    /// A login with HTTP basic authentication.
    BASIC_AUTH = "basic_auth";
    /// The user.
    user: SHORT_TEXT, required = true, example = "monitor";
    /// The secret with the password.
    password: SECRET, required = true, example = "secret:monitor";
}

impl Kind for HttpSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets {
            texts: self
                .headers
                .values()
                .chain(&self.request_body)
                .chain(&self.connection.proxy)
                .collect(),
            names: self.login.iter().map(|(_, secret)| secret).collect(),
            ..Secrets::QUOTED
        }
    }

    fn validate(reader: &mut Reader<'_, '_>) {
        let Some(url) = reader.text("http") else { return };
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
            let hint =
                "here, \"body\" is about the answer too: write what to send as \"request_body\"";
            reader.complain(
                "body",
                "\"body\" and \"answer_contains\" cannot be combined",
                Some(hint),
            );
        }
        if plain == Some(UNIX) {
            reader.needs_format(6, "http");
        }
        refuse_dead_ends(reader, plain);
        let tests_body =
            ["body", "answer_contains", "not_contains", "json"].iter().any(|key| reader.has(key));
        if reader.text("method") == Some("HEAD") && tests_body {
            let hint = "leave \"method\" out";
            reader.complain("method", "the answer to \"HEAD\" has no body to test", Some(hint));
        }
    }
}

/// `plain` is the scheme of an address without TLS.
fn refuse_dead_ends(reader: &mut Reader<'_, '_>, plain: Option<&str>) {
    let (has_proxy, has_http2) = (reader.has("proxy"), reader.boolean("http2"));
    let names_host = reader.entries("headers").any(|(name, _)| name.eq_ignore_ascii_case("host"));
    let (key, message, hint) = if has_proxy && plain == Some(UNIX) {
        ("proxy", "a proxy can't reach a Unix socket", "leave it out")
    } else if has_proxy && reader.has("server_name") {
        ("proxy", "a proxy would connect to \"server_name\"", "write that name in the address")
    } else if has_proxy && has_http2 && plain.is_some() {
        ("http2", "a proxy passes HTTP/2 on only with TLS", "use https://")
    } else if has_http2 && names_host {
        ("http2", "HTTP/2 has no header \"host\"", "write that name as \"server_name\"")
    } else {
        return;
    };
    reader.complain(key, message, Some(hint));
}

fn expected_body(check: &mut Reader<'_, '_>) -> Option<TextMatch> {
    TextMatch::read(check, "body")
        .or_else(|| check.string("answer_contains").map(TextMatch::Contains))
}

fn login(check: &mut Reader<'_, '_>) -> Option<(String, Name)> {
    let table = check.table("basic_auth")?;
    table.string("user").zip(table.secret("password"))
}

/// Two numbers are a range, as in a step.
fn statuses(reader: &mut Reader<'_, '_>) -> Option<Vec<(u16, u16)>> {
    let Some(value) = reader.value("status").filter(|value| !value.is_integer()) else {
        let only = u16::try_from(reader.number("status")?).ok()?;
        return Some(vec![(only, only)]);
    };
    reader.needs_format(6, "status");
    let values = one_or_more(value);
    let ranges: Option<Vec<(u16, u16)>> = values.iter().map(|value| status_range(value)).collect();
    let ranges = match ranges.as_deref() {
        Some(&[(first, _), (last, _)]) if values.iter().all(|value| value.is_integer()) => {
            Some(vec![(first, last)])
        }
        Some(_) | None => ranges,
    };
    let is_valid = |(first, last): &(u16, u16)| 100 <= *first && first <= last && *last <= 599;
    ranges.filter(|ranges| ranges.iter().all(is_valid)).or_else(|| {
        let message = "\"status\" must have numbers or rising ranges from 100 to 599";
        reader.complain(
            "status",
            message,
            Some("write status = \"200-299\", or status = [\"2xx\", 301]"),
        );
        None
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
