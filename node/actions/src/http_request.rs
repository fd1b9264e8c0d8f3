//! HTTP requests as steps, for example to ticket systems, load balancers and cloud APIs.
//!
//! If a POST gets no answer, it may still have been executed, so its outcome is `unknown`. The
//! `Idempotency-Key` header of each request contains the incident and the attempt, so that a
//! receiver can detect duplicates.

use node_system::{
    environment::Environment,
    escaping::Escaping,
    http_client::{HttpClient, body_beginning, parse_url, root_cause},
    process::bounded_output::beginning,
    templates::{filled, secrets_in_texts, with_content},
};
use protocol::{document::HttpCall, types::outcome::Outcome};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

/// Limit for reading an answer. The rest is ignored.
const ANSWER_MAX_BYTES: usize = 64 << 10;

/// Sends a request and returns the answer, or the outcome and the reason of a failure.
pub async fn call(
    http: &HttpClient,
    request: &HttpCall,
    environment: &Environment,
    timeout: Duration,
) -> Result<String, (Outcome, String)> {
    call_once(http, request, environment, timeout).await.0
}

/// Also returns the status, if there is an answer.
async fn call_once(
    http: &HttpClient,
    request: &HttpCall,
    environment: &Environment,
    timeout: Duration,
) -> (Result<String, (Outcome, String)>, Option<u16>) {
    let failed = |why: String| (Outcome::Failed, why);
    let unknown = |why: String| {
        (Outcome::Unknown, format!("it is unknown whether the request was executed: {why}"))
    };
    let mut answered = None;
    // Repeating a GET, PUT or DELETE is safe. Repeating a POST may not be.
    let harmless = !matches!(request.method.as_str(), "POST" | "PATCH");
    let exchange = async {
        let built = build(http, request, environment)
            .map_err(|why| failed(format!("the request cannot be made: {why}")))?;
        let response = built.send().await.map_err(|error| {
            let why = root_cause(&error);
            if harmless || error.is_connect() || error.is_builder() {
                failed(format!("not reached: {why}"))
            } else {
                unknown(why)
            }
        })?;
        let status = response.status();
        answered = Some(status.as_u16());
        let answer = body_beginning(response, ANSWER_MAX_BYTES).await;
        let answer = beginning(answer.trim(), ANSWER_MAX_BYTES);
        match objection(request, status.as_u16(), answer) {
            None => Ok(format!("{status}\n{answer}")),
            Some(why) => Err(failed(format!("answered {status}, {why}: {answer}"))),
        }
    };
    let late = |_elapsed| {
        let why = format!("no answer within {timeout:?}");
        Err(if harmless { (Outcome::TimedOut, why) } else { unknown(why) })
    };
    let result = tokio::time::timeout(timeout, exchange).await.unwrap_or_else(late);
    (result, answered)
}

fn build(
    http: &HttpClient,
    request: &HttpCall,
    environment: &Environment,
) -> Result<reqwest::RequestBuilder, String> {
    let url = filled_url(&request.url, environment)?;
    let method = reqwest::Method::from_bytes(request.method.as_bytes())
        .map_err(|error| error.to_string())?;
    let mut built = http.request(method, parse_url(&url).map_err(|error| error.to_string())?);
    let key = ["HEARTEN_INCIDENT", "HEARTEN_ATTEMPT"]
        .map(|variable| environment.get(variable).unwrap_or("0"))
        .join("/");
    built = built.header("idempotency-key", key);
    with_content(built, &request.headers, request.body.as_deref(), environment)
}

/// Returns what is wrong with the status or the text of an answer.
fn objection(request: &HttpCall, status: u16, answer: &str) -> Option<String> {
    let (first, last) = request.status;
    if !(first..=last).contains(&status) {
        let last = if first == last { String::new() } else { format!(" to {last}") };
        return Some(format!("expected {first}{last}"));
    }
    let missing = request.answer_contains.as_ref().filter(|wanted| !answer.contains(*wanted));
    missing.map(|wanted| format!("expected an answer that contains \"{wanted}\""))
}

/// The names of all secrets that the headers and the body use as `${secret:NAME}`. The URL cannot
/// use secrets, because servers and proxies log it.
pub fn secrets_named_in(request: &HttpCall) -> BTreeSet<String> {
    secrets_in_texts(request.headers.values().chain(request.body.as_ref()))
}

/// No encoding keeps a server from resolving `..`, so a value that would change the path is an error.
fn filled_url(template: &str, environment: &Environment) -> Result<String, String> {
    if template.contains("${secret:") {
        return Err("a secret is not replaced in a URL: send it in a header".to_owned());
    }
    let path = template.split(['?', '#']).next().unwrap_or_default();
    for segment in path.split('/').filter(|segment| segment.contains("${HEARTEN_")) {
        let value = filled(segment, environment, Escaping::Percent)?;
        if matches!(value.as_str(), "" | "." | "..") {
            return Err(format!("{segment} is {value:?}, which would change the path of the URL"));
        }
    }
    filled(template, environment, Escaping::Percent)
}

/// A conflict, a lock, a rate limit, and the errors of a gateway.
const PASSING: [u16; 6] = [409, 423, 429, 502, 503, 504];
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// Repeats the request while the server refuses it for the moment. The last one has half of the time.
pub async fn call_patiently(
    http: &HttpClient,
    request: &HttpCall,
    environment: &Environment,
    timeout: Duration,
) -> Result<String, (Outcome, String)> {
    let (began, mut pause) = (Instant::now(), FIRST_PAUSE);
    loop {
        let left = timeout.saturating_sub(began.elapsed());
        let (result, status) = call_once(http, request, environment, left).await;
        let may_pass = result.is_err() && status.is_some_and(|it| PASSING.contains(&it));
        if !may_pass || began.elapsed() + pause > timeout / 2 {
            return result;
        }
        tokio::time::sleep(pause).await;
        pause *= 2;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{
        Router,
        body::{Body, Bytes},
        extract::Path,
        http::{HeaderMap, StatusCode},
        response::Redirect,
        routing::{get, post},
    };
    use futures::{Stream, StreamExt, stream};
    use std::{collections::BTreeMap, convert::Infallible};
    use tokio::net::TcpListener;

    fn environment() -> Environment {
        Environment::from(BTreeMap::from(
            [
                ("HEARTEN_HOST", "web-1"),
                ("HEARTEN_LABEL_SHARD", "a/b \"c\""),
                ("HEARTEN_INCIDENT", "INC-7"),
                ("HEARTEN_ATTEMPT", "2"),
            ]
            .map(|(name, value)| (name.to_owned(), value.to_owned())),
        ))
    }

    fn request(method: &str, url: String) -> HttpCall {
        HttpCall {
            method: method.to_owned(),
            url,
            headers: BTreeMap::new(),
            body: None,
            status: (200, 299),
            answer_contains: None,
        }
    }

    fn ten_gigabytes() -> impl Stream<Item = Result<Bytes, Infallible>> {
        let chunk = || Ok(Bytes::from_static(&[b'x'; 64 << 10]));
        stream::repeat_with(chunk).take(160_000)
    }

    async fn server() -> (std::net::SocketAddr, tokio::task::JoinHandle<()>) {
        let router = Router::new()
            .route("/hosts/{shard}", get(|Path(shard): Path<String>| async { shard }))
            .route(
                "/tickets",
                post(|headers: HeaderMap, body: String| async move {
                    let key = headers["idempotency-key"].to_str().unwrap_or_default().to_owned();
                    (StatusCode::CREATED, format!("{key} {body}"))
                }),
            )
            .route("/file", get(|| async { Redirect::temporary("file:///etc/passwd") }))
            .route("/huge", get(|| async { Body::from_stream(ten_gigabytes()) }))
            .route(
                "/hangs",
                get(|| async { std::future::pending::<()>().await })
                    .post(|| async { std::future::pending::<()>().await }),
            );
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        (address, tokio::spawn(async move { axum::serve(listener, router).await.unwrap() }))
    }

    #[tokio::test]
    async fn variables_are_escaped_in_url_and_json_body() {
        let (address, server) = server().await;
        let http = HttpClient::new().unwrap();
        let limit = Duration::from_secs(60);
        let shard = request("GET", format!("http://{address}/hosts/${{HEARTEN_LABEL_SHARD}}"));
        let answer = call(&http, &shard, &environment(), limit).await.unwrap();
        assert_eq!(answer, "200 OK\na/b \"c\"");
        let ticket = HttpCall {
            body: Some("{\"host\":\"${HEARTEN_LABEL_SHARD}\"}".to_owned()),
            status: (201, 201),
            answer_contains: Some("INC-7/2 ".to_owned()),
            ..request("POST", format!("http://{address}/tickets"))
        };
        let answer = call(&http, &ticket, &environment(), limit).await.unwrap();
        let body = answer.split_once("INC-7/2 ").unwrap().1;
        let body: serde_json::Value = serde_json::from_str(body).unwrap();
        assert_eq!(body["host"], "a/b \"c\"");
        let other = HttpCall { answer_contains: Some("closed".to_owned()), ..ticket };
        let refused = call(&http, &other, &environment(), limit).await.unwrap_err();
        assert!(refused.1.contains("an answer that contains \"closed\""), "{refused:?}");
        let unset = request("GET", format!("http://{address}/hosts/${{HEARTEN_PARAM_X}}"));
        let refused = call(&http, &unset, &environment(), limit).await.unwrap_err();
        assert!(refused.1.starts_with("the request cannot be made: "), "{refused:?}");
        server.abort();
    }

    #[tokio::test]
    async fn response_size_and_time_are_limited() {
        let (address, server) = server().await;
        let http = HttpClient::new().unwrap();
        let ask = async |method: &str, path: &str| {
            // Only a request that never ends may reach its limit, however busy the machine is.
            let limit = Duration::from_secs(if path == "/hangs" { 1 } else { 60 });
            let request = request(method, format!("http://{address}{path}"));
            call(&http, &request, &environment(), limit).await
        };
        let (_, moved) = ask("GET", "/file").await.unwrap_err();
        assert!(moved.starts_with("answered 307"), "not followed: {moved}");
        assert!(ask("GET", "/huge").await.unwrap().len() <= ANSWER_MAX_BYTES + 20);
        assert_eq!(ask("GET", "/hangs").await.unwrap_err().0, Outcome::TimedOut);
        assert_eq!(ask("POST", "/hangs").await.unwrap_err().0, Outcome::Unknown);
        server.abort();
        let closed = test_support::ClosedPort::reserve().unwrap();
        let ticket = request("POST", format!("http://{}/tickets", closed.address()));
        let refused = call(&http, &ticket, &environment(), Duration::from_secs(60)).await;
        assert_eq!(refused.unwrap_err().0, Outcome::Failed);
    }
}
