//! The `http` check: tests a server's status code, body and certificate lifetime.
//!
//! It passes if curl can fetch the whole answer. If Hearten lacks an algorithm that the server
//! needs, the verdict is `unknown`, because the server may be healthy.

use super::{
    certificates::Trust,
    http_body::{self, Body},
    http_redirects::{Fetched, Redirects},
    masking::UNMASKED_BYTES_MAX,
    tls,
};
use crate::{
    checks::result::{CheckRun, Unanswered},
    environment::Environment,
    escaping::Escaping,
    http_client::{HttpClient, parse_url, root_cause},
    http_request::{filled, secrets_in_texts, with_content},
    process::bounded_output::beginning,
};
use node_disk::blocking::run_blocking;
use protocol::{
    document::{
        Expiry, TextMatch,
        network_probes::{JsonTest, UNIX},
        spec::HttpSpec,
    },
    types::verdict::Verdict,
};
use reqwest::{Method, RequestBuilder, Url};
use serde_json::Value;
use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

/// A longer JSON value goes to the end of the summary, where it may be cut.
const SHORT_VALUE_BYTES: usize = 60;

pub(super) async fn probe(
    http: &HttpClient,
    probe: &HttpSpec,
    environment: &Environment,
    timeout: Duration,
) -> Result<CheckRun, Unanswered> {
    let (request, redirects) = request(http, &probe.url, probe, environment).await?;
    let began = Instant::now();
    let fetched = redirects.fetch(request).await.map_err(|error| {
        let socket = unix_socket(&probe.url).map(|(socket, _)| format!("{socket}: "));
        Unanswered { why: socket.unwrap_or_default() + &error.why, ..error }
    })?;
    Ok(judge(probe, fetched, began, timeout).await)
}

/// The socket and the path in `unix:///run/app.sock:/health`.
pub(crate) fn unix_socket(url: &str) -> Option<(&str, &str)> {
    let rest = url.strip_prefix(UNIX)?;
    Some(rest.split_once(":/").unwrap_or((rest, "")))
}

async fn request(
    http: &HttpClient,
    url: &str,
    probe: &HttpSpec,
    environment: &Environment,
) -> Result<(RequestBuilder, Redirects), (Verdict, String)> {
    let unknown = |why: String| (Verdict::Unknown, why);
    let socket = unix_socket(url);
    let url = socket.map_or_else(|| url.to_owned(), |(_, path)| format!("http://localhost/{path}"));
    let mut url = parse_url(&url).map_err(|error| unknown(error.to_string()))?;
    let trust = if url.scheme() == "http" && !probe.follow_redirects {
        Arc::new(Trust::anyone())
    } else {
        tls::trust(http, &probe.connection.tls).await.map_err(unknown)?
    };
    let identity = tls::identity(probe.connection.identity.as_ref()).await.map_err(unknown)?;
    let mut client =
        HttpClient::for_check(trust, identity).map_err(|error| unknown(error.to_string()))?;
    if let Some((socket, _)) = socket {
        client = client.unix_socket(socket);
    }
    let mut alias = None;
    if let Some(host) = probe.headers.get("host")
        && probe.follow_redirects
    {
        let host = filled(host, environment, Escaping::None).map_err(unknown)?;
        // Only a name can be the target of a redirect and have another address.
        alias = parse_url(&format!("http://{host}"))
            .ok()
            .and_then(|site| site.domain().map(str::to_owned));
    }
    if let Some(name) = &alias
        && socket.is_none()
    {
        let addresses = addresses_of(&url).await?;
        client = client.resolve_to_addrs(name, &addresses);
    }
    if let Some(name) = &probe.connection.tls.server_name {
        let addresses = addresses_of(&url).await?;
        let renamed = url.set_host(Some(name.trim_end_matches('.'))).ok().and(url.domain());
        let name =
            renamed.ok_or_else(|| unknown(format!("server_name {name:?} is not a host name")))?;
        client = client.resolve_to_addrs(name, &addresses);
    }
    let client = client.build().map_err(|error| unknown(root_cause(&error)))?;
    let usual = if probe.request_body.is_some() { "POST" } else { "GET" };
    let method = Method::from_bytes(probe.method.as_deref().unwrap_or(usual).as_bytes());
    let mut request = client.request(method.map_err(|error| unknown(error.to_string()))?, url);
    if let Some((user, secret)) = &probe.login {
        let password = environment.get(&format!("secret:{secret}"));
        request = request.basic_auth(
            user,
            Some(password.ok_or_else(|| unknown(format!("secret:{secret} is not set here")))?),
        );
    }
    let has_secrets =
        !secrets_in_texts(probe.headers.values().chain(&probe.request_body)).is_empty();
    let redirects = Redirects { are_followed: probe.follow_redirects, has_secrets, alias };
    let request = with_content(request, &probe.headers, probe.request_body.as_deref(), environment);
    Ok((request.map_err(unknown)?, redirects))
}

/// They have no port, so that they also serve a redirect to another one.
async fn addresses_of(url: &Url) -> Result<Vec<SocketAddr>, (Verdict, String)> {
    let server = format!(
        "{}:{}",
        url.host_str().unwrap_or_default(),
        url.port_or_known_default().unwrap_or(0)
    );
    let addresses = tokio::net::lookup_host(&server).await;
    let addresses = addresses.map_err(|error| (Verdict::Fail, format!("{server}: {error}")))?;
    Ok(addresses
        .map(|mut address| {
            address.set_port(0);
            address
        })
        .collect())
}

/// Judges all certificates, and describes the first one with the worst verdict.
fn worst_lifetime(
    certificates: &[(String, Vec<u8>)],
    expiry: Expiry,
    names_server: bool,
) -> (Verdict, String) {
    let judged = certificates.iter().map(|(origin, der)| {
        let (verdict, text) = tls::lifetime(Some(der.as_slice()), expiry);
        (verdict, if names_server { format!("{text} at {origin}") } else { text })
    });
    let worst =
        judged.reduce(|worst, next| if worst.0.worse(next.0) == worst.0 { worst } else { next });
    worst.unwrap_or_else(|| tls::lifetime(None, expiry))
}

/// The beginning of the body, and what is wrong with it.
fn search(
    body: Body,
    wanted: Option<&TextMatch>,
    json: Option<&JsonTest>,
) -> (String, Option<(Verdict, String)>) {
    let (text, is_whole) = body.into_text();
    // As for grep, `ok$` matches a body that ends with a line end.
    let missing = wanted
        .filter(|wanted| !wanted.fits(&text) && !wanted.fits(text.trim_end_matches(['\r', '\n'])));
    let fault = missing.map(|wanted| format!("the body does not {}", describe(wanted)));
    let fault = fault.or_else(|| json_fault(json?, &text)).map(|fault| match is_whole {
        true => (Verdict::Fail, fault),
        false => (
            Verdict::Unknown,
            "the body is too long to search, or has an unknown compression".to_owned(),
        ),
    });
    (beginning(&text, UNMASKED_BYTES_MAX).to_owned(), fault)
}

/// Follows "does not".
pub(super) fn describe(wanted: &TextMatch) -> String {
    match wanted {
        TextMatch::Contains(text) => format!("contain {text:?}"),
        TextMatch::Matches(pattern) => format!("match {pattern}"),
    }
}

fn json_fault(test: &JsonTest, text: &str) -> Option<String> {
    let document: Value = match serde_json::from_str(text) {
        Ok(document) => document,
        Err(error) => return Some(format!("the body is no JSON: {error}")),
    };
    let at = &test.at;
    let Some(value) = document.pointer(at) else { return Some(format!("the body has no {at}")) };
    let found = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let number = found.parse::<f64>().ok();
    let is_equal =
        |wanted: &String| *wanted == found || (value.is_number() && wanted.parse().ok() == number);
    let wanted = if !test.is.is_empty() && !test.is.iter().any(is_equal) {
        test.is.join(" or ")
    } else if let Some(min) =
        test.min.filter(|min| !number.is_some_and(|number| number >= f64::from(*min)))
    {
        format!("at least {min}")
    } else {
        format!(
            "at most {}",
            test.max.filter(|max| !number.is_some_and(|number| number <= f64::from(*max)))?
        )
    };
    Some(if found.len() <= SHORT_VALUE_BYTES {
        format!("{at} is {found}, not {wanted}")
    } else {
        format!("{at} is not {wanted}, but {found}")
    })
}

async fn judge(
    probe: &HttpSpec,
    Fetched { response, certificates, moved_to }: Fetched,
    began: Instant,
    timeout: Duration,
) -> CheckRun {
    let answered = response.status();
    let has_several = moved_to.is_some() || certificates.windows(2).any(|two| two[0] != two[1]);
    let certificate = probe
        .connection
        .tls_expires_within
        .map(|expiry| worst_lifetime(&certificates, expiry, has_several));
    let moved = moved_to.map(|origin| (Verdict::Pass, format!("after a redirect to {origin}")));
    let is_searched = probe.body.is_some() || probe.json.is_some();
    let bytes = if is_searched { http_body::BYTES_MAX } else { UNMASKED_BYTES_MAX };
    let body = match Body::read(response, bytes, began + timeout / 2).await {
        Ok(body) => body,
        Err(why) => return CheckRun::new(Verdict::Fail, format!("answered {answered}, but {why}")),
    };
    let took = began.elapsed();
    let (wanted, json) = (probe.body.clone(), probe.json.clone());
    let searched = if body.is_quick_to_decode() {
        Ok(search(body, wanted.as_ref(), json.as_ref()))
    } else {
        run_blocking(move || search(body, wanted.as_ref(), json.as_ref())).await
    };
    let (output, fault) = match searched {
        Ok(searched) => searched,
        Err(error) => return CheckRun::new(Verdict::Unknown, error.to_string()),
    };
    let ranges = &probe.statuses;
    let run = if ranges.iter().any(|(first, last)| (*first..=*last).contains(&answered.as_u16())) {
        CheckRun::new(Verdict::Pass, format!("answered {answered}")).and(fault)
    } else {
        let text = |(first, last): &(u16, u16)| {
            if first == last { first.to_string() } else { format!("{first} to {last}") }
        };
        let wanted: Vec<String> = ranges.iter().map(text).collect();
        CheckRun::new(Verdict::Fail, format!("answered {answered}, not {}", wanted.join(" or ")))
    };
    CheckRun { output, ..run }
        .and(moved)
        .and(certificate)
        .timed(took, probe.connection.response_millis)
}
