//! Sends notifications to webhooks over HTTP.
//!
//! Only a 2xx answer counts as delivered, unless its text reports an error.
//! After any other result, the caller tries again later, so
//! a message can arrive more than once. The default body contains a key, so that a receiver can
//! detect duplicates.

use node_system::{
    http_client::{HttpClient, body_beginning, parse_url, root_cause},
    process::bounded_output::beginning,
};
use protocol::agent::{DeliveryError, RetryAfter};
use std::{fmt, time::Duration};

/// How long a receiver may take to answer. A queue behind a busy proxy takes seconds, not minutes.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// Limit for the stored part of an answer.
const ANSWER_MAX_BYTES: usize = 500;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Post {
    pub url: String,
    /// Headers in addition to `Content-Type`.
    pub headers: Vec<(&'static str, String)>,
    pub media_type: &'static str,
    pub body: Vec<u8>,
    /// The status codes that the receiver documents as permanent errors.
    pub permanent_errors: &'static [u16],
}

/// RFC 9110: the request is invalid or too large, or the receiver no longer exists.
/// A proxy may answer 404 while
/// the receiver restarts, so other errors count only if the receiver documents them as permanent.
const PERMANENT_ERRORS: &[u16] = &[400, 410, 413];

impl Post {
    pub fn new(url: &str, media_type: &'static str, body: Vec<u8>) -> Self {
        let (url, permanent_errors) = (url.to_owned(), PERMANENT_ERRORS);
        Self { url, headers: Vec::new(), media_type, body, permanent_errors }
    }

    pub fn json(url: &str, body: Vec<u8>) -> Self {
        Self::new(url, "application/json", body)
    }
}

/// A message with what only some receivers need.
#[derive(Debug, Clone)]
pub(super) struct Request {
    pub(super) post: Post,
    pub(super) method: reqwest::Method,
    /// An operator's headers. They replace ours.
    pub(super) headers: Vec<(String, String)>,
    /// The receiver allows no earlier retry.
    pub(super) shortest_wait: Duration,
}

impl From<Post> for Request {
    fn from(post: Post) -> Self {
        let method = reqwest::Method::POST;
        Self { post, method, headers: Vec::new(), shortest_wait: Duration::ZERO }
    }
}

/// The answer of a receiver that has accepted a request.
pub(super) struct Accepted {
    status: reqwest::StatusCode,
    /// Only its beginning.
    body: String,
}

impl Accepted {
    pub(super) fn is_web_page(&self) -> bool {
        let body = self.body.to_ascii_lowercase();
        body.starts_with("<!doctype html") || body.starts_with("<html")
    }
}

impl fmt::Display for Accepted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { status, body } = self;
        if body.is_empty() { write!(f, "{status}") } else { write!(f, "{status}: {body}") }
    }
}

/// Posts a message and returns the status and the beginning of the answer.
pub async fn send(
    http: &HttpClient,
    post: Post,
    timeout: Duration,
) -> Result<String, DeliveryError> {
    Ok(send_request(http, post.into(), timeout).await?.to_string())
}

pub(super) async fn send_request(
    http: &HttpClient,
    Request { post, method, headers, shortest_wait }: Request,
    timeout: Duration,
) -> Result<Accepted, DeliveryError> {
    let mut request = http.request(method.clone(), url(&post.url)?);
    let ours = [("content-type", post.media_type.to_owned())].into_iter().chain(post.headers);
    for (name, value) in ours.filter(|(name, _)| !headers.iter().any(|(own, _)| own == name)) {
        request = request.header(name, value);
    }
    for (name, value) in headers {
        request = request.header(name, value);
    }
    if method != reqwest::Method::GET {
        request = request.body(post.body);
    }
    exchange(request, post.permanent_errors, timeout).await.map_err(|error| {
        let is_early = match error.again {
            RetryAfter::Later => !shortest_wait.is_zero(),
            RetryAfter::After(wait) => wait < shortest_wait,
            RetryAfter::Never => false,
        };
        if is_early {
            DeliveryError { again: RetryAfter::After(shortest_wait), ..error }
        } else {
            error
        }
    })
}

/// Sends a request without a body and returns the answer.
pub async fn call(
    http: &HttpClient,
    method: reqwest::Method,
    to: &str,
    timeout: Duration,
) -> Result<String, DeliveryError> {
    Ok(exchange(http.request(method, url(to)?), PERMANENT_ERRORS, timeout).await?.to_string())
}

fn url(text: &str) -> Result<reqwest::Url, DeliveryError> {
    let wrong = |reason| DeliveryError::this_time(format!("not a valid webhook URL: {reason}"));
    parse_url(text).map_err(|error| wrong(error.to_string()))
}

async fn exchange(
    request: reqwest::RequestBuilder,
    permanent_errors: &[u16],
    timeout: Duration,
) -> Result<Accepted, DeliveryError> {
    let exchange = async {
        let response = request.send().await.map_err(|error| DeliveryError {
            perhaps: !(error.is_connect() || error.is_builder()),
            ..DeliveryError::this_time(format!("no answer: {}", root_cause(&error)))
        })?;
        let status = response.status();
        let after =
            response.headers().get("retry-after").and_then(|value| wait(value.to_str().ok()?));
        let answer = body_beginning(response, ANSWER_MAX_BYTES).await;
        let answer = beginning(answer.trim(), ANSWER_MAX_BYTES);
        let hidden = status.is_success().then(|| hidden_error(answer)).flatten();
        if status.is_success() && hidden.is_none() {
            return Ok(Accepted { status, body: answer.to_owned() });
        }
        let code = hidden.unwrap_or_else(|| status.as_u16());
        let again = match after.or_else(|| wait_in_body(answer)) {
            Some(after) if matches!(code, 413 | 429 | 503) => RetryAfter::After(after),
            _ if permanent_errors.contains(&code) => RetryAfter::Never,
            Some(_) | None => RetryAfter::Later,
        };
        // With 502 and 504, a proxy got no valid answer from the server, or none in time. The
        // server may have accepted the notification.
        let perhaps = matches!(code, 502 | 504);
        Err(DeliveryError { why: format!("answered {status}: {answer}"), perhaps, again })
    };
    let late = |_elapsed| {
        let error = DeliveryError::this_time(format!("no answer within {timeout:?}"));
        Err(DeliveryError { perhaps: true, ..error })
    };
    tokio::time::timeout(timeout, exchange).await.unwrap_or_else(late)
}

/// The status of an error that Microsoft Teams or Slack's Web API reports in a successful answer.
fn hidden_error(answer: &str) -> Option<u16> {
    // Teams answers with text. Other services repeat our message in JSON, and it can quote this error.
    if !answer.starts_with('{')
        && let Some((_, rest)) = answer.split_once("Microsoft Teams endpoint returned HTTP error ")
    {
        return rest.get(..3)?.parse().ok();
    }
    // The answer may be cut, and Slack begins with this key.
    let compact: String = answer.split_whitespace().collect();
    let is_refused =
        serde_json::from_str::<serde_json::Value>(answer).is_ok_and(|answer| answer["ok"] == false);
    (is_refused || compact.starts_with("{\"ok\":false")).then_some(500)
}

/// The wait that Discord, Telegram or Matrix asks for.
fn wait_in_body(answer: &str) -> Option<Duration> {
    let answer: serde_json::Value = serde_json::from_str(answer).ok()?;
    let places =
        [("/retry_after", 1.0), ("/parameters/retry_after", 1.0), ("/retry_after_ms", 1e3)];
    places.into_iter().find_map(|(at, per_second)| {
        Duration::try_from_secs_f64(answer.pointer(at)?.as_f64()? / per_second).ok()
    })
}

/// Parses a `Retry-After` header (RFC 9110): a number of seconds or a date.
fn wait(asked: &str) -> Option<Duration> {
    if let Ok(seconds) = asked.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }
    let until = jiff::fmt::rfc2822::parse(asked.trim()).ok()?.timestamp();
    // A date in the past means no wait.
    Some(Duration::try_from(until.duration_since(jiff::Timestamp::now())).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, http::StatusCode, response::Redirect, routing::post as route_post};
    use serde_json::json;
    use std::sync::{Arc, Mutex};
    use tokio::net::TcpListener;

    #[test]
    fn retry_after_accepts_seconds_or_a_date() {
        assert_eq!(wait("120"), Some(Duration::from_secs(120)));
        assert_eq!(wait("Wed, 21 Oct 2015 07:28:00 GMT"), Some(Duration::ZERO));
        let later = wait("Wed, 21 Oct 2150 07:28:00 GMT").unwrap();
        assert!(later > Duration::from_secs(86_400));
        assert_eq!((wait("soon"), wait("-1"), wait("")), (None, None, None));
    }

    #[tokio::test]
    async fn only_a_success_status_counts_as_delivered() {
        let taken = Arc::new(Mutex::new(Vec::new()));
        let keep = Arc::clone(&taken);
        let take = move |body: String| async move {
            keep.lock().unwrap().push(body);
            StatusCode::NO_CONTENT
        };
        let hangs = || async {
            tokio::time::sleep(Duration::from_secs(60)).await;
        };
        let router = Router::new()
            .route("/hook", route_post(take))
            .route("/talks", route_post(|| async { "x".repeat(1_000_000) }))
            .route("/moved", route_post(|| async { Redirect::temporary("/hook") }))
            .route("/broken", route_post(|| async { (StatusCode::BAD_GATEWAY, "try later\n") }))
            .route(
                "/busy",
                route_post(|| async { (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "7")]) }),
            )
            .route("/gone", route_post(|| async { StatusCode::GONE }))
            .route("/hangs", route_post(hangs));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let server = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        let http = HttpClient::new().unwrap();
        let body = json!({"incident": "INC-42", "text": "ä"});
        let send = async |path: &str| {
            let url = format!("http://{address}{path}");
            let limit = Duration::from_millis(if path == "/hangs" { 500 } else { 60_000 });
            send(&http, Post::json(&url, body.to_string().into_bytes()), limit).await
        };

        assert_eq!(send("/hook").await, Ok("204 No Content".to_owned()));
        assert!(send("/talks").await.unwrap().len() < ANSWER_MAX_BYTES + 20);
        let seven = RetryAfter::After(Duration::from_secs(7));
        for (path, why, perhaps, again) in [
            ("/moved", "answered 307 Temporary Redirect: ", false, RetryAfter::Later),
            ("/broken", "answered 502 Bad Gateway: try later", true, RetryAfter::Later),
            ("/busy", "answered 429 Too Many Requests: ", false, seven),
            ("/gone", "answered 410 Gone: ", false, RetryAfter::Never),
            ("/hangs", "no answer within 500ms", true, RetryAfter::Later),
        ] {
            let why = why.to_owned();
            assert_eq!(send(path).await, Err(DeliveryError { why, perhaps, again }));
        }
        let got = taken.lock().unwrap().clone();
        assert_eq!(got.len(), 1, "the redirect was not followed");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&got[0]).unwrap(), body);

        server.abort();
        let closed = test_support::ClosedPort::reserve().unwrap();
        let url = format!("http://{}/hook", closed.address());
        let refused = super::send(&http, Post::json(&url, Vec::new()), TIMEOUT).await.unwrap_err();
        assert!(!refused.perhaps && refused.why.contains("Connection refused"), "{refused:?}");
        let mail = super::send(&http, Post::json("mailto:x", Vec::new()), TIMEOUT).await;
        assert!(mail.unwrap_err().why.starts_with("not a valid webhook URL"));
    }

    #[test]
    fn wait_is_read_from_the_answers_of_discord_telegram_and_matrix() {
        for (answer, millis) in [
            (r#"{"message":"You are being rate limited.","retry_after":1.5}"#, Some(1_500)),
            (r#"{"ok":false,"error_code":429,"parameters":{"retry_after":31}}"#, Some(31_000)),
            (r#"{"errcode":"M_LIMIT_EXCEEDED","retry_after_ms":2000}"#, Some(2_000)),
            (r#"{"retry_after":-1}"#, None),
        ] {
            assert_eq!(wait_in_body(answer), millis.map(Duration::from_millis), "{answer}");
        }
    }

    #[test]
    fn echo_of_a_message_that_quotes_an_error_of_teams_is_no_failure() {
        let error = "Microsoft Teams endpoint returned HTTP error 429 with ContextId 1";
        assert_eq!(
            hidden_error(&format!("Webhook message delivery failed with error: {error}")),
            Some(429)
        );
        assert_eq!(hidden_error(&json!({ "id": "1", "content": error }).to_string()), None);
    }
}
