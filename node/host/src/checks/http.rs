//! The `http` check: tests a server's status code, body and certificate lifetime.
//!
//! It passes if curl can fetch the whole answer. If Hearten lacks an algorithm that the server
//! needs, the verdict is `unknown`, because the server may be healthy.

use super::{
    certificates::Trust,
    http_body::{self, Body},
    masking::UNMASKED_BYTES_MAX,
    tls,
};
use crate::{
    checks::result::CheckRun,
    environment::Environment,
    http_client::{HttpClient, parse_url, root_cause},
    http_request::{secrets_in_texts, with_content},
    process::bounded_output::beginning,
};
use node_disk::blocking::run_blocking;
use protocol::{
    document::{
        HttpProbe, TextMatch,
        network_probes::{JsonTest, RequestOptions, UNIX},
    },
    types::verdict::Verdict,
};
use reqwest::{Method, RequestBuilder, Response, redirect::Policy};
use serde_json::Value;
use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

/// A longer JSON value goes to the end of the summary, where it may be cut.
const SHORT_VALUE_BYTES: usize = 60;

const REDIRECTS_MAX: usize = 10;

pub(super) async fn probe(
    http: &HttpClient,
    (probe, options): (&HttpProbe, &RequestOptions),
    environment: &Environment,
    timeout: Duration,
) -> CheckRun {
    let request = match request(http, &probe.url, options, environment).await {
        Ok(request) => request,
        Err((verdict, why)) => return CheckRun::new(verdict, why),
    };
    let began = Instant::now();
    match request.send().await {
        Ok(response) => judge(probe, options, response, began, timeout).await,
        Err(error) if error.is_builder() => CheckRun::new(Verdict::Unknown, root_cause(&error)),
        Err(error) => {
            let (verdict, why) = tls::explained(&error);
            let socket = unix_socket(&probe.url).map(|(socket, _)| format!("{socket}: "));
            CheckRun::new(verdict, socket.unwrap_or_default() + &why)
        }
    }
}

/// The socket and the path in `unix:///run/app.sock:/health`.
pub(crate) fn unix_socket(url: &str) -> Option<(&str, &str)> {
    let rest = url.strip_prefix(UNIX)?;
    Some(rest.split_once(":/").unwrap_or((rest, "")))
}

async fn request(
    http: &HttpClient,
    url: &str,
    options: &RequestOptions,
    environment: &Environment,
) -> Result<RequestBuilder, (Verdict, String)> {
    let unknown = |why: String| (Verdict::Unknown, why);
    let socket = unix_socket(url);
    let url = socket.map_or_else(|| url.to_owned(), |(_, path)| format!("http://localhost/{path}"));
    let mut url = parse_url(&url).map_err(|error| unknown(error.to_string()))?;
    let trust = if url.scheme() == "http" && !options.follows_redirects {
        Arc::new(Trust::anyone())
    } else {
        tls::trust(http, &options.tls).await.map_err(unknown)?
    };
    let identity = tls::identity(options.identity.as_ref()).await.map_err(unknown)?;
    let mut client =
        HttpClient::for_check(trust, identity).map_err(|error| unknown(error.to_string()))?;
    if let Some((socket, _)) = socket {
        client = client.unix_socket(socket);
    }
    if let Some(name) = &options.tls.server_name {
        let server = format!(
            "{}:{}",
            url.host_str().unwrap_or_default(),
            url.port_or_known_default().unwrap_or(0)
        );
        let addresses = tokio::net::lookup_host(&server).await;
        let addresses = addresses.map_err(|error| (Verdict::Fail, format!("{server}: {error}")))?;
        // Without a port, they also serve a redirect to another one.
        let addresses: Vec<SocketAddr> = addresses
            .map(|mut address| {
                address.set_port(0);
                address
            })
            .collect();
        let renamed = url.set_host(Some(name.trim_end_matches('.'))).ok().and(url.domain());
        let name =
            renamed.ok_or_else(|| unknown(format!("server_name {name:?} is not a host name")))?;
        client = client.resolve_to_addrs(name, &addresses);
    }
    if options.follows_redirects {
        client = client.redirect(redirects(options));
    }
    let client = client.build().map_err(|error| unknown(root_cause(&error)))?;
    let usual = if options.body.is_some() { "POST" } else { "GET" };
    let method = Method::from_bytes(options.method.as_deref().unwrap_or(usual).as_bytes());
    let mut request = client.request(method.map_err(|error| unknown(error.to_string()))?, url);
    if let Some((user, secret)) = &options.login {
        let password = environment.get(&format!("secret:{secret}"));
        request = request.basic_auth(
            user,
            Some(password.ok_or_else(|| unknown(format!("secret:{secret} is not set here")))?),
        );
    }
    with_content(request, &options.headers, options.body.as_deref(), environment).map_err(unknown)
}

/// A server must not be able to send the secrets of a check somewhere else.
fn redirects(options: &RequestOptions) -> Policy {
    let has_secrets = !secrets_in_texts(options.headers.values().chain(&options.body)).is_empty();
    Policy::custom(move |attempt| {
        let (next, before) = (attempt.url(), attempt.previous());
        let leaves = before.last().is_some_and(|last| {
            let is_upgrade =
                last.host() == next.host() && next.scheme() == "https" && next.port().is_none();
            last.origin() != next.origin() && !is_upgrade
        });
        if has_secrets && leaves {
            attempt.stop()
        } else if before.len() > REDIRECTS_MAX {
            attempt.error(format!("more than {REDIRECTS_MAX} redirects"))
        } else {
            attempt.follow()
        }
    })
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
    probe: &HttpProbe,
    options: &RequestOptions,
    response: Response,
    began: Instant,
    timeout: Duration,
) -> CheckRun {
    let answered = response.status();
    let info = response.extensions().get::<reqwest::tls::TlsInfo>();
    let certificate = probe
        .tls_expires_within
        .map(|expiry| tls::lifetime(info.and_then(|info| info.peer_certificate()), expiry));
    let is_searched = probe.body.is_some() || options.json.is_some();
    let bytes = if is_searched { http_body::BYTES_MAX } else { UNMASKED_BYTES_MAX };
    let body = match Body::read(response, bytes, began + timeout / 2).await {
        Ok(body) => body,
        Err(why) => return CheckRun::new(Verdict::Fail, format!("answered {answered}, but {why}")),
    };
    let took = began.elapsed();
    let (wanted, json) = (probe.body.clone(), options.json.clone());
    let searched = if body.is_quick_to_decode() {
        Ok(search(body, wanted.as_ref(), json.as_ref()))
    } else {
        run_blocking(move || search(body, wanted.as_ref(), json.as_ref())).await
    };
    let (output, fault) = match searched {
        Ok(searched) => searched,
        Err(error) => return CheckRun::new(Verdict::Unknown, error.to_string()),
    };
    let single = [(probe.status, probe.status)];
    let ranges = if options.statuses.is_empty() { &single[..] } else { &options.statuses };
    let run = if ranges.iter().any(|(first, last)| (*first..=*last).contains(&answered.as_u16())) {
        CheckRun::new(Verdict::Pass, format!("answered {answered}")).and(fault)
    } else {
        let text = |(first, last): &(u16, u16)| {
            if first == last { first.to_string() } else { format!("{first} to {last}") }
        };
        let wanted: Vec<String> = ranges.iter().map(text).collect();
        CheckRun::new(Verdict::Fail, format!("answered {answered}, not {}", wanted.join(" or ")))
    };
    CheckRun { output, ..run }.and(certificate).timed(took, options.response_millis)
}
