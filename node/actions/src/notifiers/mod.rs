//! Sends notifications to people and systems: webhooks, chats, push services, email and commands.
//!
//! A notification is delivered at least once. Webhooks, commands and emails get a key of the mesh,
//! the incident and the notification, so that a receiver can detect duplicates. All PagerDuty
//! events of a problem share one key, so that the last event resolves the alert that the first
//! one triggered.
//!
//! After a permanent error, nothing is sent again, so that other notifiers can report the failure
//! early. Errors that an operator can correct, such as a wrong password, are retried.

mod services;
mod slack;
pub mod smtp;
mod smtp_connection;
pub mod taps;
mod urgency;
pub mod webhook;

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit, Mac};
use node_system::{
    connection::{self, Proxy},
    environment::Environment,
    escaping::Escaping,
    http_client::HttpClient,
    process::{self, ExitReason, RunOptions, bounded_output::beginning},
    secrets::{Mask, Secrets},
};
use protocol::{
    agent::{DeliveryError, Notification},
    document::{
        Channel, Mail, Notifier, Where,
        command::Command,
        notifier::{ServiceChannel, WebhookRequest},
        template::{CAUSE, MESH_ID, PROBLEM, STORY},
    },
    story::Lines,
    types::id::Name,
};
use serde_json::{Value, json};
use sha2::Sha256;
use std::{collections::BTreeMap, time::Duration};
use tokio_util::sync::CancellationToken;
use webhook::{Post, Request};

/// A slow receiver has the message already, and would get it again. The leader repeats it after 30 seconds.
const ANSWER_WITHIN: Duration = Duration::from_secs(25);

/// The header with the signature of the body: `sha256=` and the HMAC-SHA256 in hexadecimal.
const SIGNATURE: &str = "x-hearten-signature";

/// ntfy turns a longer message into a file, or refuses it.
const NTFY_TEXT_BYTES_MAX: usize = 4_095;

const NTFY_TITLE_BYTES_MAX: usize = 1_024;

/// Limit for the stored output of a notifier's command.
const PRINTED_MAX_BYTES: usize = 500;

/// Sends a notification and returns the receiver's answer.
pub async fn send(
    http: &HttpClient,
    secrets: &Secrets,
    notifier: &Notifier,
    message: &Notification,
    cancel: &CancellationToken,
) -> Result<String, DeliveryError> {
    let proxy = proxy_of(secrets, notifier, message)?;
    match way(notifier, message, |name| read_secret(secrets, message, name))? {
        Way::Post(request) => {
            let mask = mask_for(&notifier.channel, &request.post.url);
            let http = http.with(
                &notifier.client,
                |name| secrets.of_proxy(&message.peer, name),
                ANSWER_WITHIN,
            );
            let http = http.await.map_err(DeliveryError::this_time)?;
            let sent = webhook::send_request(&http, request, ANSWER_WITHIN).await;
            let through = proxy.map(|proxy| format!("through the proxy {}: ", proxy.address()));
            let accepted = sent.map_err(|error| DeliveryError {
                why: through.unwrap_or_default() + &mask.apply(error.why),
                ..error
            })?;
            let answer = mask.apply(accepted.to_string());
            // Only a webhook of the operator's own may answer with a page.
            let is_own = notifier.channel.kind() == "webhook";
            if !is_own && accepted.is_web_page() {
                let why = format!(
                    "the answer is a web page, so the URL may be wrong or need a login: {answer}"
                );
                return Err(DeliveryError::this_time(why));
            }
            Ok(answer)
        }
        Way::Mail(mail, password) => {
            Box::pin(smtp::send_through(mail, (password, proxy.as_ref()), message)).await
        }
        Way::Run(command, timeout) => run(command, timeout, message, cancel).await,
    }
}

fn proxy_of(
    secrets: &Secrets,
    notifier: &Notifier,
    message: &Notification,
) -> Result<Option<Proxy>, DeliveryError> {
    let proxy =
        Proxy::of(notifier.client.proxy.as_deref(), |name| secrets.of_proxy(&message.peer, name));
    proxy.map_err(DeliveryError::this_time)
}

/// Tries a connection to the server of a notifier, or to its proxy, and sends nothing.
pub async fn try_connection(
    secrets: &Secrets,
    (notifier, message): (&Notifier, &Notification),
    server: &str,
    within: Duration,
) -> Result<(), String> {
    let proxy = proxy_of(secrets, notifier, message).map_err(|error| error.why)?;
    let connected = match proxy {
        Some(proxy) => proxy.reach(within).await,
        None => connection::connect(server, None, within).await,
    };
    connected.map(drop).map_err(|error| error.why)
}

/// Servers repeat the path of a request, but the mask of the secrets only knows a whole address.
fn mask_for(channel: &Channel, url: &str) -> Mask {
    /// Shorter parts are words such as `services`.
    const TOKEN_BYTES_MIN: usize = 9;
    let is_secret = matches!(
        channel,
        Channel::Slack { url: Where::Secret(_) }
            | Channel::Ntfy { url: Where::Secret(_), .. }
            | Channel::PagerDuty { url: Where::Secret(_), .. }
            | Channel::Webhook(WebhookRequest { url: Where::Secret(_), .. })
            | Channel::Service(ServiceChannel { url: Where::Secret(_), .. })
    );
    let parts = url.split(['/', '?', '&', '=']).skip(3);
    Mask::of(parts.filter(|part| is_secret && part.len() >= TOKEN_BYTES_MIN))
}

/// The message with which a notifier is tried before the mesh has it. `number` makes it unique.
pub fn test_message(notifier: Name, mesh: Name, host: &str, number: u32) -> Notification {
    let problem = format!("{mesh}/{host}/test/{number}");
    Notification {
        incident: protocol::types::id::IncidentId(0),
        notice: number,
        news: protocol::ledger::incident::NotificationKind::Called,
        title: format!("test from {host}"),
        text: format!("{host}: this is a test of notifier \"{notifier}\". Nothing is wrong."),
        notifier,
        mesh,
        peer: host.to_owned(),
        runbook: None,
        story: None,
        facts: [(PROBLEM.to_owned(), problem)].into(),
        others: Vec::new(),
        job_addresses: String::new(),
    }
}

fn read_secret(
    secrets: &Secrets,
    message: &Notification,
    name: &Name,
) -> Result<String, DeliveryError> {
    let secret = secrets.load().and_then(|all| Ok(all.value(&message.peer, name)?.to_owned()));
    secret.map_err(|error| DeliveryError::this_time(error.to_string()))
}

pub enum Destination<'a> {
    /// `HOST:PORT`
    Server(String),
    Command(&'a Command),
}

/// Prepares a notification like [`send`], but only says where it would go.
pub fn destination<'a>(
    secrets: &Secrets,
    notifier: &'a Notifier,
    message: &Notification,
) -> Result<Destination<'a>, DeliveryError> {
    Ok(match way(notifier, message, |name| read_secret(secrets, message, name))? {
        Way::Post(Request { post, .. }) => {
            let url = reqwest::Url::parse(&post.url).ok();
            let server = url.and_then(|url| {
                Some(format!("{}:{}", url.host_str()?, url.port_or_known_default()?))
            });
            Destination::Server(
                server
                    .ok_or_else(|| DeliveryError::this_time("its URL is not valid".to_owned()))?,
            )
        }
        Way::Mail(mail, _) => Destination::Server(format!("{}:{}", mail.host, mail.port)),
        Way::Run(command, _) => Destination::Command(command),
    })
}

/// A notification that is ready to send, with its secrets filled in.
enum Way<'a> {
    Post(Request),
    Mail(&'a Mail, Option<String>),
    Run(&'a Command, Duration),
}

/// Runs the notifier's command, which reads the notification as JSON on standard input.
async fn run(
    command: &Command,
    timeout: Duration,
    message: &Notification,
    cancel: &CancellationToken,
) -> Result<String, DeliveryError> {
    let variables = [
        ("HEARTEN_INCIDENT", message.incident.to_string()),
        ("HEARTEN_NOTICE", message.notice.to_string()),
        ("HEARTEN_EVENT", message.news.as_str().to_owned()),
        ("HEARTEN_NOTIFIER", message.notifier.to_string()),
        ("HEARTEN_HOST", message.peer.clone()),
    ];
    let variables: BTreeMap<String, String> =
        variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    let mut input = plain(message).to_string().into_bytes();
    input.push(b'\n');
    // The command runs again and again, so it must not leave processes behind.
    let options = RunOptions {
        input,
        kill_leftovers: true,
        guarded: true,
        output_max_bytes: PRINTED_MAX_BYTES,
        ..RunOptions::new(timeout)
    };
    let ran = process::run(command, &Environment::from(variables), options, cancel).await;
    let printed = beginning(ran.output.trim(), PRINTED_MAX_BYTES).to_owned();
    match (ran.end, printed.is_empty()) {
        (ExitReason::Exited(0), true) => Ok("exit code 0".to_owned()),
        (ExitReason::Exited(0), false) => Ok(format!("exit code 0: {printed}")),
        (end, _) => Err(DeliveryError {
            perhaps: !matches!(end, ExitReason::Exited(_) | ExitReason::NotStarted(_)),
            ..DeliveryError::this_time(format!("the notifier's command failed, {end}: {printed}"))
        }),
    }
}

/// The request for a webhook: the operator's template, or the default format. A template such as
/// `a={host}&b=…` is a form, and all others are JSON.
pub fn webhook(
    url: &str,
    notifier: &Notifier,
    message: &Notification,
    secret: impl Fn(&Name) -> Result<String, DeliveryError>,
) -> Result<Post, DeliveryError> {
    const FORM: &str = "application/x-www-form-urlencoded";
    let Some(template) = &notifier.body else {
        return Ok(Post::json(url, plain(message).to_string().into_bytes()));
    };
    let is_key = |key: &str| key.starts_with(char::is_alphabetic) && !key.contains(['{', '"', ' ']);
    let is_form = template.as_str().split_once('=').is_some_and(|(key, _)| is_key(key));
    let escaping = if is_form { Escaping::Percent } else { Escaping::Json };
    let secrets = secrets_in(template.as_str(), escaping, secret)?;
    // Only the template's own words can name a secret, and not the text of an alert.
    let body = template.fill_body(
        &message.facts,
        |value| escaping.apply(value),
        |words| with_secrets(words, &secrets),
    );
    Ok(Post::new(url, if is_form { FORM } else { "application/json" }, body.into_bytes()))
}

const SECRET: &str = "${secret:";

/// The escaped values of the secrets that a text names.
fn secrets_in(
    text: &str,
    escaping: Escaping,
    secret: impl Fn(&Name) -> Result<String, DeliveryError>,
) -> Result<BTreeMap<&str, String>, DeliveryError> {
    let mut secrets = BTreeMap::new();
    for (name, _) in text.split(SECRET).skip(1).filter_map(|rest| rest.split_once('}')) {
        let known = Name::parse(name).map_err(|error| DeliveryError::this_time(error.to_string()));
        let value = known.and_then(|name| secret(&name));
        let named = |error: DeliveryError| DeliveryError {
            why: format!("secret \"{name}\": {}", error.why),
            ..error
        };
        secrets.insert(name, escaping.apply(&value.map_err(named)?));
    }
    Ok(secrets)
}

fn with_secrets(words: &str, secrets: &BTreeMap<&str, String>) -> String {
    let mut parts = words.split(SECRET);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        match part.split_once('}').and_then(|(name, rest)| Some((secrets.get(name)?, rest))) {
            Some((value, rest)) => text + value + rest,
            None => text + SECRET + part,
        }
    })
}

fn way<'a>(
    notifier: &'a Notifier,
    message: &Notification,
    secret: impl Fn(&Name) -> Result<String, DeliveryError>,
) -> Result<Way<'a>, DeliveryError> {
    let filled = |value: &Where| match value {
        Where::At(text) => Ok(text.clone()),
        Where::Secret(name) => secret(name),
    };
    let post = match &notifier.channel {
        Channel::Webhook(own) => {
            let mut post = webhook(&filled(&own.url)?, notifier, message, &secret)?;
            if let Some(name) = &own.secret {
                post.headers.push((SIGNATURE, signature(&secret(name)?, &post.body)));
            }
            let mut request = Request::from(post);
            request.method = own.method.parse().unwrap_or(request.method);
            for (name, value) in &own.headers {
                let secrets = secrets_in(value, Escaping::None, &secret)?;
                request.headers.push((name.clone(), with_secrets(value, &secrets)));
            }
            return Ok(Way::Post(request));
        }
        Channel::Service(to) => {
            let account = services::Account {
                url: &filled(&to.url)?,
                token: &to.token.as_ref().map(&secret).transpose()?.unwrap_or_default(),
                recipient: &to.recipient.as_ref().map(filled).transpose()?.unwrap_or_default(),
            };
            return Ok(Way::Post(services::request(to.service, &account, message)));
        }

        Channel::Slack { url } => {
            let url = filled(url)?;
            let post =
                Post::json(&url, slack::message(notifier, message, &url).to_string().into_bytes());
            // https://api.slack.com/messaging/webhooks#handling_errors: the body is invalid, an
            // administrator forbids it, or the webhook or channel no longer exists.
            Post { permanent_errors: &[400, 403, 404, 410, 413], ..post }
        }
        Channel::PagerDuty { url, routing_key, severity } => {
            let event = pagerduty(message, &secret(routing_key)?, severity.as_deref());
            // https://developer.pagerduty.com/docs/events-api-v2-overview#response-codes--retry-logic
            Post {
                permanent_errors: &[400, 413],
                ..Post::json(&filled(url)?, event.to_string().into_bytes())
            }
        }
        Channel::Ntfy { url, token, priority } => {
            let link = message.facts.get("link").map_or("", String::as_str);
            let text = services::keeping_link(&message.text, link, NTFY_TEXT_BYTES_MAX, shortened);
            let url = filled(url)?;
            let mut post = Post::new(&url, "text/plain; charset=utf-8", text.into_bytes());
            post.headers.extend(taps::actions_in_ntfy(message, &url).map(|it| ("actions", it)));
            let over = !message.news.is_call();
            let tag = match (over, message.news.is_bad_news()) {
                (false, _) => "rotating_light",
                (true, true) => "warning",
                (true, false) => "white_check_mark",
            };
            post.headers.push(("title", header(&shortened(&message.title, NTFY_TITLE_BYTES_MAX))));
            post.headers.push(("tags", tag.to_owned()));
            post.headers
                .push(("priority", urgency::Urgency::of(message).in_ntfy(*priority).to_string()));
            post.headers.extend((!link.is_empty()).then(|| ("click", header(link))));
            if let Some(token) = token {
                post.headers.push(("authorization", format!("Bearer {}", secret(token)?)));
            }
            post
        }
        Channel::Mail(mail) => {
            let password = mail.login.as_ref().map(|login| secret(&login.password)).transpose()?;
            return Ok(Way::Mail(mail, password));
        }
        Channel::Command { command, timeout } => return Ok(Way::Run(command, *timeout)),
        Channel::Route(_) => {
            return Err(DeliveryError::this_time(format!(
                "\"{}\" is a route: it sends nothing itself, only its notifiers do",
                notifier.name
            )));
        }
    };
    Ok(Way::Post(post.into()))
}

fn shortened(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        text.to_owned()
    } else {
        format!("{}…", beginning(text, bytes_max - '…'.len_utf8()))
    }
}

/// Formats a text as one header line. Text that is not ASCII is encoded as in email (RFC 2047),
/// which ntfy decodes.
fn header(text: &str) -> String {
    let line: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    if line.is_ascii() && !line.contains("=?") {
        return line;
    }
    format!("=?UTF-8?B?{}?=", data_encoding::BASE64.encode(line.as_bytes()))
}

fn plain(message: &Notification) -> Value {
    let others = message.others.iter();
    let others =
        others.map(|other| json!({ "incident": other.incident.to_string(), "host": other.peer }));
    let parts = Lines::default()
        .parts()
        .map(|(name, _)| (name, message.facts.get(&format!("{STORY}{name}"))));
    json!({
        "schema": 1,
        "key": format!("{}/{}/{}", message.mesh, message.incident, message.notice),
        "mesh": message.mesh.as_str(),
        "mesh_id": message.facts.get(MESH_ID),
        "problem": message.facts.get(PROBLEM),
        "incident": message.incident.to_string(),
        "event": message.news.as_str(),
        "host": message.peer,
        "runbook": message.runbook.as_ref().map(|name| name.as_str()),
        "notifier": message.notifier.as_str(),
        "severity": message.facts.get("severity"),
        "owner": message.facts.get("owner").filter(|owner| !owner.is_empty()),
        "check": message.facts.get("check"),
        "why": message.facts.get("why"),
        "cause": message.facts.get(CAUSE),
        "link": message.facts.get("link"),
        "since": message.facts.get("last"),
        "title": message.title,
        "text": message.text,
        "story": parts.iter().any(|(_, line)| line.is_some()).then(|| BTreeMap::from(parts)),
        "others": others.collect::<Vec<_>>(),
    })
}

/// An event for the PagerDuty Events API, version 2.
fn pagerduty(message: &Notification, routing_key: &str, severity: Option<&str>) -> Value {
    /// PagerDuty's limit, in characters.
    const SUMMARY_MAX: usize = 1_024;
    let resolve = !message.news.is_bad_news();
    // PagerDuty accepts all our severity names.
    let own = message.facts.get("severity").map(String::as_str);
    let severity = severity.or(own).unwrap_or("critical");
    let summary: String = message.text.chars().take(SUMMARY_MAX).collect();
    let mut event = json!({
        "routing_key": routing_key,
        "event_action": if resolve { "resolve" } else { "trigger" },
        "dedup_key": message.facts.get(PROBLEM).cloned().unwrap_or_else(|| format!("{}/{}", message.mesh, message.incident)),
    });
    if !resolve {
        event["payload"] = json!({
            "summary": summary,
            "source": message.peer,
            "severity": severity,
            "group": message.mesh.as_str(),
            "custom_details": plain(message),
        });
        if let Some(link) = message.facts.get("link") {
            event["links"] = json!([{ "href": link, "text": message.incident.to_string() }]);
        }
        // Leave out an unknown runbook, because PagerDuty does not accept null here.
        if let Some(runbook) = &message.runbook {
            event["payload"]["class"] = runbook.as_str().into();
        }
    }
    event
}

fn signature(secret: &str, body: &[u8]) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes())
        .unwrap_or_else(|_| unreachable!("HMAC accepts a key of any length"));
    mac.update(body);
    format!("sha256={}", HEXLOWER.encode(&mac.finalize().into_bytes()))
}

#[cfg(test)]
mod schema_tests;

#[cfg(test)]
mod tests;
