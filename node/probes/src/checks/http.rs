//! The `http` check: tests a server's status code, body and certificate lifetime.
//!
//! It passes if curl can fetch the whole answer. If Hearten lacks an algorithm that the server
//! needs, the verdict is `unknown`, because the server may be healthy.

use super::{
    http_body::{self, Body},
    http_json,
    http_redirects::{Fetched, Redirects},
    masking::UNMASKED_BYTES_MAX,
    tls,
};
use crate::checks::result::{CheckRun, Unanswered};
use node_disk::blocking::run_blocking;
use node_system::{
    certificates::Trust,
    connection::{self, Obstacle, Proxy},
    environment::Environment,
    escaping::Escaping,
    facts::addresses::unix_socket,
    http_client::{HttpClient, parse_url, root_cause, routed},
    process::bounded_output::beginning,
    templates::{filled, secrets_in_texts, with_content},
};
use protocol::{
    document::{Expiry, TextMatch, spec::HttpSpec},
    types::verdict::Verdict,
};
use reqwest::{Method, RequestBuilder, StatusCode, Url};
use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

pub(super) async fn probe(
    http: &HttpClient,
    probe: &HttpSpec,
    environment: &Environment,
    timeout: Duration,
) -> Result<CheckRun, Unanswered> {
    let proxy =
        tls::proxy(&probe.connection, environment).map_err(|why| (Verdict::Unknown, why))?;
    let (request, redirects) = request(http, probe, environment, (proxy.as_ref(), timeout)).await?;
    let (began, fetch) = (Instant::now(), redirects.fetch(request));
    let fetched = match &proxy {
        Some(proxy) => Box::pin(through(proxy, &probe.url, fetch, timeout)).await,
        None => fetch.await,
    };
    let fetched = fetched.map_err(|error| {
        let socket = unix_socket(&probe.url).map(|(socket, _)| format!("{socket}: "));
        Unanswered { why: socket.unwrap_or_default() + &error.why, ..error }
    })?;
    Ok(judge(probe, fetched, began, timeout).await)
}

/// The HTTP client doesn't say who has failed. A failure of the proxy must not restart the service.
async fn through(
    proxy: &Proxy,
    url: &str,
    fetch: impl Future<Output = Result<Fetched, Unanswered>>,
    timeout: Duration,
) -> Result<Fetched, Unanswered> {
    let test_proxy = async || {
        // Most proxies make tunnels only for TLS.
        let server =
            parse_url(url).ok().filter(|url| url.scheme() == "https").map(|url| server_of(&url));
        let tried = match server {
            Some(server) => connection::connect(&server, Some(proxy), timeout / 2).await,
            None => proxy.reach(timeout / 4).await,
        };
        tried.err().filter(|error| error.kind == Obstacle::OwnSide)
    };
    let while_waiting = async {
        tokio::time::sleep(timeout / 2).await;
        test_proxy().await
    };
    let fetched = tokio::select! {
        fetched = fetch => fetched,
        Some(error) = while_waiting => return Err(error.into()),
    };
    match fetched {
        Ok(fetched) if fetched.response.status() == StatusCode::PROXY_AUTHENTICATION_REQUIRED => {
            Err((Verdict::Unknown, format!("the proxy {} needs a valid login", proxy.address()))
                .into())
        }
        Ok(fetched) => Ok(fetched),
        Err(error) => Err(test_proxy().await.map_or(error, Unanswered::from)),
    }
}

fn server_of(url: &Url) -> String {
    format!("{}:{}", url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or(0))
}

async fn request(
    http: &HttpClient,
    probe: &HttpSpec,
    environment: &Environment,
    (proxy, timeout): (Option<&Proxy>, Duration),
) -> Result<(RequestBuilder, Redirects), (Verdict, String)> {
    let unknown = |why: String| (Verdict::Unknown, why);
    let (url, socket) = (probe.url.as_str(), unix_socket(&probe.url));
    let url = socket.map_or_else(|| url.to_owned(), |(_, path)| format!("http://localhost/{path}"));
    let mut url = parse_url(&url).map_err(|error| unknown(error.to_string()))?;
    let trust = if url.scheme() == "http" && !probe.follow_redirects {
        Arc::new(Trust::anyone())
    } else {
        tls::trust(http, &probe.connection.tls).await.map_err(unknown)?
    };
    let identity = tls::identity(probe.connection.identity.as_ref()).await.map_err(unknown)?;
    let builder = if probe.http2 { HttpClient::for_http2 } else { HttpClient::for_check };
    let builder = builder(trust, identity).map_err(|error| unknown(error.to_string()))?;
    let mut client = routed(builder, proxy, timeout).map_err(unknown)?;
    if let Some((socket, _)) = socket {
        client = client.unix_socket(socket);
    }
    let mut alias = None;
    if let Some(host) = probe.headers.get("host")
        && probe.follow_redirects
        && proxy.is_none()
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
    let server = server_of(url);
    let addresses = node_net::lookup(&server).await;
    let addresses = addresses.map_err(|error| (Verdict::Fail, format!("{server}: {error}")))?;
    Ok(addresses
        .into_iter()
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
fn search(body: Body, probe: &HttpSpec) -> (String, Option<(Verdict, String)>) {
    let (text, is_whole) = body.into_text();
    // As for grep, `ok$` matches a body that ends with a line end.
    let is_found =
        |one: &&TextMatch| one.fits(&text) || one.fits(text.trim_end_matches(['\r', '\n']));
    let missing = probe.body.as_ref().filter(|wanted| !is_found(wanted));
    let fault = missing.map(|wanted| format!("the body does not {}", describe(wanted)));
    let fault = fault.or_else(|| http_json::fault(probe.json.as_ref()?, &text));
    let fault = if let Some(unwanted) = probe.not_contains.as_ref().filter(is_found) {
        Some((Verdict::Fail, format!("the body must not {}", describe(unwanted))))
    } else if !is_whole && (fault.is_some() || probe.not_contains.is_some()) {
        let why = "the body is too long to search, or has an unknown compression";
        Some((Verdict::Unknown, why.to_owned()))
    } else {
        fault.map(|fault| (Verdict::Fail, fault))
    };
    (beginning(&text, UNMASKED_BYTES_MAX).to_owned(), fault)
}

/// Follows "does not".
pub(super) fn describe(wanted: &TextMatch) -> String {
    match wanted {
        TextMatch::Contains(text) => format!("contain {text:?}"),
        TextMatch::Matches(pattern) => format!("match {pattern}"),
    }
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
    let is_searched = probe.body.is_some() || probe.json.is_some() || probe.not_contains.is_some();
    let bytes = if is_searched { http_body::BYTES_MAX } else { UNMASKED_BYTES_MAX };
    let body = match Body::read(response, bytes, began + timeout / 2).await {
        Ok(body) => body,
        Err(why) => return CheckRun::new(Verdict::Fail, format!("answered {answered}, but {why}")),
    };
    let took = began.elapsed();
    let searched = if body.is_quick_to_decode() {
        Ok(search(body, probe))
    } else {
        let probe = probe.clone();
        run_blocking(move || search(body, &probe)).await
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
