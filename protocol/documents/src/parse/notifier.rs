//! `[[notifier]]`: how people are notified.

use super::{
    forms::{
        CERTIFICATE_OR_PATH, DOMAIN, MAILBOX, NAME, SECRET, SERVER, SHORT_TEXT, TEMPLATE, TEXT,
        URL_OR_SECRET,
    },
    notification_policy::{ESCALATE, QUIET, ROUTE, policy, routes},
    reader::Reader,
    smtp::mail,
    step::headers,
};
use crate::{
    Channel, Notifier, Security, Template, Where,
    notifier::{Answerers, Service, ServiceChannel, WebhookRequest},
    schema::{DURATION_MAX, Value, table, words},
    spec::connection::{ClientSpec, PROXY},
};
use std::time::Duration;

/// The default service region of PagerDuty.
const PAGERDUTY: &str = "https://events.pagerduty.com/v2/enqueue";

const TELEGRAM: &str = "https://api.telegram.org";
const PUSHOVER: &str = "https://api.pushover.net";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Webhook,
    Slack,
    PagerDuty,
    Ntfy,
    Smtp,
    Command,
    Route,
    Service(Service),
}

const KINDS: [(&str, Kind); 13] = [
    ("webhook", Kind::Webhook),
    ("slack", Kind::Slack),
    ("pagerduty", Kind::PagerDuty),
    ("ntfy", Kind::Ntfy),
    ("telegram", Kind::Service(Service::Telegram)),
    ("discord", Kind::Service(Service::Discord)),
    ("teams", Kind::Service(Service::Teams)),
    ("matrix", Kind::Service(Service::Matrix)),
    ("pushover", Kind::Service(Service::Pushover)),
    ("gotify", Kind::Service(Service::Gotify)),
    ("smtp", Kind::Smtp),
    ("command", Kind::Command),
    ("route", Kind::Route),
];

table! {
    /// A notifier sends notifications through one channel, or selects other notifiers by routes.
    NOTIFIER = "[[notifier]]" => Notifier = notifier;
    /// The name of the notifier.
    name: NAME, required = true, example = "ops";
    /// The channel.
    kind: Value::Choice(&words(&KINDS)), required = true, example = "ntfy";
    /// The address of the channel, or the server of Matrix or Gotify. It can be the name of a secret.
    url: URL_OR_SECRET, needs = "kind=webhook|slack|ntfy|pagerduty|telegram|discord|teams|matrix|pushover|gotify",
        example = "https://ntfy.sh/my-team";
    /// The method of a webhook.
    method: Value::Choice(&["POST", "PUT", "PATCH", "GET"]), since = 6, default = "POST", needs = "kind=webhook";
    /// The headers of a webhook. `${secret:NAME}` is replaced by its value.
    headers: Value::Map(&TEXT), since = 6, needs = "kind=webhook", example = "{ authorization = \"Bearer ${secret:hook}\" }";
    /// The secret that signs the request of a webhook (HMAC with SHA-256 in `X-Hearten-Signature`).
    secret: SECRET, needs = "kind=webhook", example = "secret:hook";
    /// The body of a webhook, as JSON or a form. Default: an object with all details.
    body: TEMPLATE, needs = "kind=webhook", example = "{\"text\": \"{text}\"}";
    /// The integration key of PagerDuty.
    routing_key: SECRET, needs = "kind=pagerduty", example = "secret:pagerduty";
    /// The severity in PagerDuty. Default: the severity of the incident.
    severity: Value::Choice(&["critical", "error", "warning", "info"]), needs = "kind=pagerduty",
        example = "critical";
    /// The token of a protected ntfy topic, of a bot for Telegram or Matrix, or of an application for Pushover or Gotify.
    token: SECRET, needs = "kind=ntfy|telegram|matrix|pushover|gotify", example = "secret:ntfy";
    /// The ID of a chat in Telegram, or `@NAME` for a channel.
    chat: SHORT_TEXT, needs = "kind=telegram", example = "-1001234567890";
    /// The ID of a room in Matrix. The room must not be encrypted.
    room: SHORT_TEXT, needs = "kind=matrix", example = "!abc:example.org";
    /// The key of a user or a group in Pushover.
    user_key: SECRET, needs = "kind=pushover", example = "secret:pushover-user";
    /// The priority in ntfy. With 4, a warning gets 3, and `info` gets 2. Any other number is for all severities.
    priority: Value::Number { min: 1, max: 5 }, default = "4", needs = "kind=ntfy";
    /// The mail server.
    server: SERVER, needs = "kind=smtp", example = "mail.example.com";
    /// The encryption of the connection: `starttls` (port 587), `tls` (port 465) or `none` (port 25).
    tls: Value::Choice(&words(&Security::WORDS)), default = "starttls", needs = "kind=smtp";
    /// The sender.
    from: MAILBOX, needs = "kind=smtp", example = "hearten@example.com";
    /// The recipients.
    to: Value::List(&MAILBOX, 50), needs = "kind=smtp", example = "[\"ops@example.com\"]";
    /// The `notify` addresses of a GoTel reservation get a copy if they are in one of these domains.
    notify_domains: Value::List(&DOMAIN, 50), needs = "kind=smtp", example = "[\"example.com\"]";
    /// The account on the mail server.
    user: SHORT_TEXT, needs = "kind=smtp", example = "hearten";
    /// Its password.
    password: SECRET, needs = "kind=smtp", example = "secret:smtp";
    /// The only certificates to trust: the path of a PEM file, or its text. Default: those of the host.
    ca: CERTIFICATE_OR_PATH, needs = WITH_SERVER, example = "/etc/ssl/private-ca.pem";
    /// An HTTP proxy, as in a check.
    proxy: PROXY, needs = WITH_SERVER, example = "http://proxy:3128";
    /// Allows `tls = "none"` to another host.
    unencrypted: Value::Boolean, default = "false", needs = "kind=smtp";
    /// A program on the leader's host. It receives the notification as JSON on its standard input.
    run: Value::Command, needs = "kind=command", example = "[\"/usr/local/bin/page\", \"ops\"]";
    /// The time limit of the program.
    timeout: Value::Duration { min: Duration::from_millis(1), max: Duration::from_secs(20) },
        default = "20s", needs = "kind=command";
    /// The routes. The first route that matches selects the notifiers.
    route: Value::Tables(&ROUTE, 200), needs = "kind=route";
    /// The title, with placeholders such as `{host}`.
    title: TEMPLATE, example = "{severity}: {check} on {host}";
    /// The text, with placeholders.
    text: TEMPLATE, example = "{why}. {explain}";
    /// Quotes the lines of checks, steps and the journal that explain the problem.
    quotes: Value::Boolean, since = 6, default = "true";
    /// Who may answer with the buttons of a message: the IDs of users in Telegram, or `"readers"` for all who can read the topic in ntfy.
    answers: Value::List(&SHORT_TEXT, 50), since = 10, needs = "kind=ntfy|telegram", example = "[\"readers\"]";
    /// Repeats the notification at this interval until someone acknowledges the incident.
    repeat: Value::Duration { min: Duration::from_secs(60), max: DURATION_MAX }, example = "4h";
    /// Another notifier that is used if no one acknowledges the incident in time.
    escalate: Value::Table(&ESCALATE), example = "{ to = \"boss\", after = \"15m\" }";
    /// Times when notifications wait.
    quiet: Value::Table(&QUIET), example = "{ cron = \"0 22 * * *\", lasts = \"9h\" }";
    /// Also sends a notification when the incident is over.
    recovery: Value::Boolean, default = "true";
    /// Also sends a notification when a step repaired something and no one had been notified.
    repairs: Value::Boolean, default = "false";
}

const WITH_SERVER: &str =
    "kind=smtp|webhook|slack|ntfy|pagerduty|telegram|discord|teams|matrix|pushover|gotify";

/// Keys that describe a channel, which a route has not.
const NOT_FOR_ROUTES: [&str; 7] =
    ["title", "text", "quotes", "repeat", "escalate", "quiet", "recovery"];

const URL: (&str, &str) = ("url", "write url = \"https://…\"");
const TOKEN: (&str, &str) = ("token", "write token = \"secret:NAME\"");

fn notifier(reader: &mut Reader<'_, '_>) -> Option<Notifier> {
    let (client, quotes) = (client(reader), reader.boolean("quotes"));
    let kind = reader.choice("kind", &KINDS)?;
    let required: &[(&str, &str)] = match kind {
        Kind::Service(Service::Discord | Service::Teams) => &[URL],
        Kind::Service(Service::Telegram) => &[TOKEN, ("chat", "write chat = \"-1001234567890\"")],
        Kind::Service(Service::Matrix) => {
            &[URL, TOKEN, ("room", "write room = \"!abc:example.org\"")]
        }
        Kind::Service(Service::Pushover) => {
            &[TOKEN, ("user_key", "write user_key = \"secret:NAME\"")]
        }
        Kind::Service(Service::Gotify) => &[URL, TOKEN],
        Kind::Webhook | Kind::Slack | Kind::Ntfy => &[URL],
        Kind::PagerDuty => &[("routing_key", "write routing_key = \"secret:pagerduty\"")],
        Kind::Smtp => &[
            ("server", "write server = \"mail.example.com\""),
            ("from", "write from = \"hearten@example.com\""),
            ("to", "write to = [\"ops@example.com\"]"),
        ],
        Kind::Command => &[("run", "write run = [\"/usr/local/bin/page\"]")],
        Kind::Route => &[("route", "write [[notifier.route]] with notify = \"NAME\" below it")],
    };
    for (key, hint) in required {
        if !reader.has(key) {
            reader.complain(key, &format!("\"{key}\" is missing"), Some(hint));
        }
    }
    if kind == Kind::Route {
        for key in NOT_FOR_ROUTES {
            if reader.has(key) {
                let message = format!("\"{key}\" has no effect with kind = \"route\"");
                reader.complain(key, &message, Some("write it in the notifiers of the routes"));
            }
        }
    }
    let policy = policy(reader);
    if kind == Kind::PagerDuty && policy.repairs {
        let message = "\"repairs\" has no effect with kind = \"pagerduty\"";
        reader.complain("repairs", message, Some("use a chat notifier instead"));
    }
    let template = |key| Template::parse(reader.text(key)?).ok();
    let (title, text, body) = (template("title"), template("text"), template("body"));
    let answers = answerers(reader, kind);
    let name = reader.name("name")?;
    Some(Notifier {
        name,
        channel: channel(reader, kind)?,
        title,
        text,
        body,
        policy,
        client,
        quotes,
        answers,
    })
}

fn answerers(reader: &mut Reader<'_, '_>, kind: Kind) -> Option<Answerers> {
    let written = Some(reader.texts("answers")).filter(|it| !it.is_empty())?;
    let (message, hint) = if kind != Kind::Ntfy {
        match written.iter().map(|it| it.parse()).collect() {
            Ok(users) => return Some(Answerers::Users(users)),
            Err(_name) => (
                "\"answers\" must have the IDs of users, because a name can pass to someone else",
                "write answers = [\"123456789\"]",
            ),
        }
    } else if written != [Answerers::READERS] {
        ("ntfy doesn't say who has tapped a button", "write answers = [\"readers\"]")
    } else if !reader.has("token") {
        ("\"answers\" needs a topic behind a login", TOKEN.1)
    } else {
        return Some(Answerers::Readers);
    };
    reader.complain("answers", message, Some(hint));
    None
}

/// The `ca` of a mail server is in its channel.
fn client(reader: &mut Reader<'_, '_>) -> ClientSpec {
    if reader.text("kind") != Some("smtp") {
        return ClientSpec::read(reader);
    }
    if reader.has("proxy") {
        reader.needs_format(7, "proxy");
    }
    if reader.text("ca").is_some_and(|ca| !ca.contains("-----BEGIN")) {
        reader.needs_format(7, "ca");
    }
    ClientSpec { proxy: reader.string("proxy"), ca: None }
}

fn channel(reader: &mut Reader<'_, '_>, kind: Kind) -> Option<Channel> {
    let secret_url = reader.secret("url").map(Where::Secret);
    if secret_url.is_some() && matches!(kind, Kind::Ntfy | Kind::PagerDuty) {
        reader.needs_format(7, "url");
    }
    let is_secret = secret_url.is_some();
    let address = secret_url.or_else(|| reader.string("url").map(Where::At));
    Some(match kind {
        Kind::Webhook => {
            if is_secret {
                reader.needs_format(6, "url");
            }
            Channel::Webhook(WebhookRequest {
                url: address?,
                method: reader.string("method")?,
                headers: headers(reader),
                secret: reader.secret("secret"),
            })
        }
        Kind::Slack => Channel::Slack { url: address? },
        Kind::Service(service) => Channel::Service(service_channel(reader, service, address)?),
        Kind::PagerDuty => Channel::PagerDuty {
            url: address.unwrap_or_else(|| Where::At(PAGERDUTY.to_owned())),
            routing_key: reader.secret("routing_key")?,
            severity: reader.string("severity"),
        },
        Kind::Ntfy => Channel::Ntfy {
            url: address?,
            token: reader.secret("token"),
            priority: reader.number("priority")?,
        },
        Kind::Smtp => Channel::Mail(mail(reader)?),
        Kind::Command => Channel::Command {
            command: reader.command("run")?,
            timeout: reader.duration("timeout")?,
        },
        Kind::Route => Channel::Route(routes(reader)),
    })
}

fn service_channel(
    reader: &mut Reader<'_, '_>,
    service: Service,
    address: Option<Where>,
) -> Option<ServiceChannel> {
    reader.needs_format(6, "kind");
    let (usual, recipient) = match service {
        Service::Telegram => (Some(TELEGRAM), reader.string("chat").map(Where::At)),
        Service::Pushover => (Some(PUSHOVER), reader.secret("user_key").map(Where::Secret)),
        Service::Matrix => (None, reader.string("room").map(Where::At)),
        Service::Discord | Service::Teams | Service::Gotify => (None, None),
    };
    if reader.text("room").is_some_and(|room| !room.starts_with('!')) {
        let hint = "the advanced settings of the room show its ID, such as \"!abc:example.org\"";
        reader.complain("room", "\"room\" must be an ID, and not an alias", Some(hint));
    }
    let url = address.or_else(|| Some(Where::At(usual?.to_owned())))?;
    Some(ServiceChannel { service, url, token: reader.secret("token"), recipient })
}
