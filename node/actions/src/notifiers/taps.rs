//! Fetches the taps on buttons from Telegram and ntfy, over an outgoing connection.
//!
//! Telegram keeps a tap for its bot: <https://core.telegram.org/bots/api#getupdates>. A button of ntfy publishes its code
//! to a second topic, without a login: <https://docs.ntfy.sh/publish/#send-http-request>.

use node_system::{
    http_client::{HttpClient, body_beginning, root_cause},
    secrets::Secrets,
};
use protocol::{
    agent::{Notification, chat_answers::Button},
    document::{Channel, Notifier, Where},
    types::id::Name,
};
use reqwest::{Method, RequestBuilder, Response, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::MissedTickBehavior;

/// The longest poll that Telegram allows.
const POLL_SECONDS: u64 = 50;

/// A proxy may answer a poll at once.
const POLL_EVERY: Duration = Duration::from_millis(500);

/// ntfy sends a keepalive every 45 seconds.
const SILENT_MAX: Duration = Duration::from_secs(120);
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// A new leader also gets the taps of its election.
const BACKLOG: &str = "10m";

/// A hundred taps, each with its message, or one line of ntfy.
const BYTES_MAX: usize = 2 << 20;

#[derive(Debug, thiserror::Error)]
pub enum TapsError {
    #[error("no answer: {0}")]
    NoAnswer(String),
    #[error("it answered {0}: {1}")]
    Refused(StatusCode, String),
    #[error("its answer can't be read: {0}")]
    Unreadable(#[from] serde_json::Error),
    #[error("its answer is too long")]
    TooLong,
    #[error("anyone can read the topic, and so anyone could approve")]
    PublicTopic,
    #[error("{0}")]
    Setup(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tap {
    pub code: String,
    pub user: Option<u64>,
}

/// Where the taps of a notifier wait. Several notifiers can share a bot.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Inbox {
    is_ntfy: bool,
    url: String,
    token: String,
}

impl std::fmt::Debug for Inbox {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Inbox").finish_non_exhaustive()
    }
}

#[derive(Deserialize)]
struct Updates {
    result: Vec<Update>,
}

#[derive(Deserialize)]
struct Update {
    update_id: i64,
    callback_query: Option<CallbackQuery>,
}

#[derive(Deserialize)]
struct CallbackQuery {
    id: String,
    from: User,
    #[serde(default)]
    data: String,
}

#[derive(Deserialize)]
struct User {
    id: u64,
}

#[derive(Deserialize)]
struct Event {
    event: String,
    #[serde(default)]
    message: String,
}

/// The topic to which the buttons of this one publish.
pub fn topic_of_answers(url: &str) -> String {
    format!("{}-answers", url.trim_end_matches('/'))
}

/// The buttons of a message, each with its code.
pub(super) fn buttons_in(message: &Notification) -> impl Iterator<Item = (&'static str, &String)> {
    Button::WORDS
        .into_iter()
        .filter_map(|(label, it)| Some((label, message.facts.get(&it.fact())?)))
}

/// The value of the header `Actions`. `None` without buttons.
pub(super) fn actions_in_ntfy(message: &Notification, url: &str) -> Option<String> {
    let action = |(label, code)| {
        let (url, headers) = (topic_of_answers(url), json!({ "X-Firebase": "no" }));
        json!({ "action": "http", "label": label, "url": url, "headers": headers, "body": code, "clear": true })
    };
    let all = Vec::from_iter(buttons_in(message).map(action));
    (!all.is_empty()).then(|| Value::from(all).to_string())
}

/// Its errors lack the address, which has the token of a bot.
async fn send(request: RequestBuilder, within: Duration) -> Result<Response, TapsError> {
    let sent = tokio::time::timeout(within, request.send()).await;
    let sent = sent.map_err(|late| TapsError::NoAnswer(late.to_string()))?;
    let answer = sent.map_err(|error| TapsError::NoAnswer(root_cause(&error.without_url())))?;
    match answer.status() {
        status if status.is_success() => Ok(answer),
        status => {
            Err(TapsError::Refused(status, body_beginning(answer, 200).await.trim().to_owned()))
        }
    }
}

fn request(http: &HttpClient, method: Method, url: &str) -> Result<RequestBuilder, TapsError> {
    Ok(http.request(method, url.parse().map_err(|error| TapsError::Setup(format!("{error}")))?))
}

/// `None` at the end.
async fn next_chunk(answer: &mut Response, into: &mut Vec<u8>) -> Result<Option<()>, TapsError> {
    let chunk = tokio::time::timeout(SILENT_MAX, answer.chunk()).await;
    let chunk = chunk.map_err(|late| TapsError::NoAnswer(late.to_string()))?;
    let chunk = chunk.map_err(|error| TapsError::NoAnswer(root_cause(&error.without_url())))?;
    let more = chunk.map(|it| into.extend(it));
    if into.len() > BYTES_MAX { Err(TapsError::TooLong) } else { Ok(more) }
}

/// Fails unless ntfy refuses a reader without a login.
pub async fn check_private(http: &HttpClient, topic: &str) -> Result<(), TapsError> {
    let url = format!("{}/auth", topic.trim_end_matches('/'));
    match send(request(http, Method::GET, &url)?, ANSWER_WITHIN).await {
        Ok(_) => Err(TapsError::PublicTopic),
        Err(TapsError::Refused(StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN, _)) => Ok(()),
        Err(other) => Err(other),
    }
}

/// Does what a phone does for a button.
pub async fn try_button(http: &HttpClient, topic: &str) -> Result<(), TapsError> {
    let request = request(http, Method::POST, &topic_of_answers(topic))?;
    send(request.header("x-firebase", "no").body("test"), ANSWER_WITHIN).await.map(drop)
}

impl Inbox {
    /// `None` for a channel without buttons.
    pub fn of(
        notifier: &Notifier,
        secrets: &Secrets,
        host: &str,
    ) -> Result<Option<Self>, TapsError> {
        let (is_ntfy, url, token) =
            if let Channel::Ntfy { url, token: Some(token), .. } = &notifier.channel {
                (true, url, token)
            } else if let Channel::Service(it) = &notifier.channel
                && let Some(token) = &it.token
            {
                (false, &it.url, token)
            } else {
                return Ok(None);
            };
        let secret = |name: &Name| {
            let value = secrets.load().and_then(|all| Ok(all.value(host, name)?.to_owned()));
            value.map_err(|error| TapsError::Setup(error.to_string()))
        };
        let url = match url {
            Where::At(url) => url.clone(),
            Where::Secret(name) => secret(name)?,
        };
        Ok(Some(Self { is_ntfy, url, token: secret(token)? }))
    }

    /// The codes of the buttons are made with it.
    pub const fn key(&self) -> &[u8] {
        self.token.as_bytes()
    }

    /// Fails if a stranger could read the buttons, and use them.
    pub async fn check_private(&self, http: &HttpClient) -> Result<(), TapsError> {
        if self.is_ntfy { check_private(http, &self.url).await } else { Ok(()) }
    }

    /// Passes on each tap, until the connection fails. Telegram shows the result to the person.
    pub async fn listen<F: Future<Output = String>>(
        &self,
        http: &HttpClient,
        on_tap: impl Fn(Tap) -> F,
    ) -> Result<(), TapsError> {
        if self.is_ntfy {
            self.read_topic(http, on_tap).await
        } else {
            self.poll_bot(http, on_tap).await
        }
    }

    async fn read_topic<F: Future<Output = String>>(
        &self,
        http: &HttpClient,
        on_tap: impl Fn(Tap) -> F,
    ) -> Result<(), TapsError> {
        let url = format!("{}/json?since={BACKLOG}", topic_of_answers(&self.url));
        let request = request(http, Method::GET, &url)?.bearer_auth(&self.token);
        let (mut stream, mut bytes) = (send(request, SILENT_MAX).await?, Vec::new());
        while next_chunk(&mut stream, &mut bytes).await?.is_some() {
            while let Some(end) = bytes.iter().position(|it| *it == b'\n') {
                let Event { event, message } =
                    serde_json::from_slice(&Vec::from_iter(bytes.drain(..=end)))?;
                if event == "message" {
                    on_tap(Tap { code: message, user: None }).await;
                }
            }
        }
        Ok(())
    }

    async fn poll_bot<F: Future<Output = String>>(
        &self,
        http: &HttpClient,
        on_tap: impl Fn(Tap) -> F,
    ) -> Result<(), TapsError> {
        let call = |method: &str, body: Value| {
            let url = format!("{}/bot{}/{method}", self.url.trim_end_matches('/'), self.token);
            let request = request(http, Method::POST, &url)?;
            Ok::<_, TapsError>(
                request.header("content-type", "application/json").body(body.to_string()),
            )
        };
        let (mut offset, mut pace) = (0, tokio::time::interval(POLL_EVERY));
        pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            pace.tick().await;
            let wanted = json!({ "offset": offset, "timeout": POLL_SECONDS, "allowed_updates": ["callback_query"] });
            let (mut answer, mut bytes) =
                (send(call("getUpdates", wanted)?, SILENT_MAX).await?, Vec::new());
            while next_chunk(&mut answer, &mut bytes).await?.is_some() {}
            // That call has confirmed the earlier updates. After a quiet week, their numbers begin anew.
            offset = 0;
            for Update { update_id, callback_query } in
                serde_json::from_slice::<Updates>(&bytes)?.result
            {
                offset = update_id.saturating_add(1);
                let Some(CallbackQuery { id, from, data }) = callback_query else { continue };
                let text = on_tap(Tap { code: data, user: Some(from.id) }).await;
                let text = String::from_iter(text.chars().take(200));
                let reply = json!({ "callback_query_id": id, "text": text, "show_alert": true });
                // Telegram refuses a late reply, but the tap has had its effect.
                if let Err(error) = send(call("answerCallbackQuery", reply)?, ANSWER_WITHIN).await {
                    tracing::info!(%error, "the result of a tap was not shown");
                }
            }
        }
    }
}
