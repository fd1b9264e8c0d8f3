//! Services for chats and push messages. Each one is a row of data for the sender in `webhook`.
//!
//! The text of a notification can come from an alert or a log. So it must not become markup, and
//! must not mention people.

use super::{
    slack::{without_markdown, without_mentions},
    urgency::Urgency,
    webhook::{Post, Request},
};
use data_encoding::HEXLOWER;
use node_system::escaping::Escaping;
use protocol::{
    agent::Notification,
    document::{notifier::Service, template::MESH_ID},
};
use reqwest::Method;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The values of a notifier, with the secrets filled in.
pub(super) struct Account<'a> {
    pub(super) url: &'a str,
    pub(super) token: &'a str,
    pub(super) recipient: &'a str,
}

struct Content<'a> {
    account: &'a Account<'a>,
    title: String,
    text: String,
    urgency: Urgency,
    /// The page of the incident.
    link: Option<&'a str>,
    /// The labels and the codes of the buttons that answer.
    buttons: Vec<(&'static str, &'a String)>,
}

struct Api {
    method: Method,
    /// Follows the address. It can contain `{token}`, `{recipient}` and `{transaction}`.
    path: &'static str,
    query: &'static str,
    /// The header with the token, and what its value begins with.
    login: Option<(&'static str, &'static str)>,
    /// In units of UTF-16. No service counts more characters than that.
    text_max: usize,
    /// Gets the text, and our own link in it.
    escape: fn(&str, &str) -> String,
    body: fn(&Content<'_>) -> Value,
    permanent_errors: &'static [u16],
    shortest_wait: Duration,
}

/// The limit of Pushover. The others have none, or a higher one.
const TITLE_MAX: usize = 250;

/// The limit of Pushover and Discord.
const LINK_MAX: usize = 512;

const OPEN: &str = "Open the incident";

const CLIENT_ERRORS: [u16; 100] = {
    let (mut codes, mut at) = ([400; 100], 1);
    while at < codes.len() {
        codes[at] = codes[at - 1] + 1;
        at += 1;
    }
    codes
};

const USUAL: Api = Api {
    method: Method::POST,
    path: "",
    query: "",
    login: None,
    text_max: 4_096,
    escape: |text, _| text.to_owned(),
    body: |_| Value::Null,
    permanent_errors: &[400, 413],
    shortest_wait: Duration::ZERO,
};

/// <https://core.telegram.org/bots/api#sendmessage>. Without `parse_mode`, there is no markup.
const TELEGRAM: Api = Api {
    path: "/bot{token}/sendMessage",
    escape: |text, _| without_mentions(text),
    body: |it| {
        let mut body = json!({
            "chat_id": it.account.recipient,
            "text": it.text,
            "link_preview_options": { "is_disabled": true },
            "disable_notification": it.urgency.is_silent(),
        });
        let answers =
            it.buttons.iter().map(|(text, code)| json!({ "text": text, "callback_data": code }));
        let link =
            it.link.filter(|link| fits_a_button(link)).map(|it| json!({ "text": OPEN, "url": it }));
        let mut rows = vec![Vec::from_iter(answers), Vec::from_iter(link)];
        rows.retain(|it| !it.is_empty());
        if !rows.is_empty() {
            body["reply_markup"] = json!({ "inline_keyboard": rows });
        }
        body
    },
    ..USUAL
};

/// <https://discord.com/developers/docs/resources/webhook#execute-webhook>. Without `wait`, a message
/// that is not saved causes no error. After a 404, a webhook must not be used again.
const DISCORD: Api = Api {
    query: "wait=true&with_components=true",
    text_max: 2_000,
    escape: |text, link| without_markdown(text, link).replace('<', "\\<").replace('>', "\\>"),
    body: |it| {
        const NO_PREVIEWS: u32 = 1 << 2;
        const SILENT: u32 = 1 << 12;
        let flags = if it.urgency.is_silent() { NO_PREVIEWS | SILENT } else { NO_PREVIEWS };
        let mut body =
            json!({ "content": it.text, "allowed_mentions": { "parse": [] }, "flags": flags });
        if let Some(link) = it.link.filter(|link| fits_a_button(link)) {
            let button = json!({ "type": 2, "style": 5, "label": OPEN, "url": link });
            body["components"] = json!([{ "type": 1, "components": [button] }]);
        }
        body
    },
    permanent_errors: &[400, 404, 413],
    ..USUAL
};

/// A workflow of Teams accepts adaptive cards of up to 28 KB. It counts more than we send. A `TextRun` has
/// no Markdown.
const TEAMS: Api = Api {
    text_max: 3_000,
    body: |it| {
        let run = |text: &str, weight: &str| {
            let inlines = [json!({ "type": "TextRun", "text": text, "weight": weight })];
            json!({ "type": "RichTextBlock", "inlines": inlines })
        };
        let content = json!({
            "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
            "type": "AdaptiveCard",
            "version": "1.2",
            "body": [run(&it.title, "Bolder"), run(&it.text, "Default")],
            "actions": Vec::from_iter(it.link.map(|link| json!({ "type": "Action.OpenUrl", "title": OPEN, "url": link }))),
        });
        let kind = "application/vnd.microsoft.card.adaptive";
        json!({ "type": "message", "attachments": [{ "contentType": kind, "content": content }] })
    },
    ..USUAL
};

/// <https://spec.matrix.org/latest/client-server-api/#mroommessage>. The server ignores a repeated
/// transaction. An event has at most 65,536 bytes, and empty `m.mentions` turn off `@room`.
const MATRIX: Api = Api {
    method: Method::PUT,
    path: "/_matrix/client/v3/rooms/{recipient}/send/m.room.message/{transaction}",
    login: Some(("authorization", "Bearer ")),
    text_max: 10_000,
    body: |it| {
        let kind = if it.urgency.is_silent() { "m.notice" } else { "m.text" };
        json!({ "msgtype": kind, "body": it.text, "m.mentions": {} })
    },
    ..USUAL
};

/// <https://pushover.net/api>. A refused request must not be repeated, and a failed one only after five
/// seconds. 429 means that the messages of this month are used up.
const PUSHOVER: Api = Api {
    path: "/1/messages.json",
    text_max: 1_024,
    body: |it| {
        let mut body = json!({
            "token": it.account.token,
            "user": it.account.recipient,
            "title": it.title,
            "message": it.text,
            "priority": match it.urgency {
                Urgency::Critical => 1,
                Urgency::Warning => 0,
                Urgency::Info | Urgency::None | Urgency::Note => -1,
                Urgency::Lowest => -2,
            },
        });
        if let Some(link) = it.link {
            (body["url"], body["url_title"]) = (link.into(), OPEN.into());
        }
        body
    },
    permanent_errors: &CLIENT_ERRORS,
    shortest_wait: Duration::from_secs(5),
    ..USUAL
};

/// <https://gotify.net/docs/pushmsg>. Phones make a sound from priority 4, and vibrate from 8.
const GOTIFY: Api = Api {
    path: "/message",
    login: Some(("x-gotify-key", "")),
    body: |it| {
        let mut extras = json!({ "client::display": { "contentType": "text/plain" } });
        if let Some(link) = it.link {
            extras["client::notification"] = json!({ "click": { "url": link } });
        }
        let priority = match it.urgency {
            Urgency::Critical => 8,
            Urgency::Warning => 5,
            Urgency::Info | Urgency::None | Urgency::Note => 3,
            Urgency::Lowest => 1,
        };
        json!({ "title": it.title, "message": it.text, "priority": priority, "extras": extras })
    },
    ..USUAL
};

pub(super) fn request(service: Service, account: &Account<'_>, message: &Notification) -> Request {
    let api = match service {
        Service::Telegram => TELEGRAM,
        Service::Discord => DISCORD,
        Service::Teams => TEAMS,
        Service::Matrix => MATRIX,
        Service::Pushover => PUSHOVER,
        Service::Gotify => GOTIFY,
    };
    let link = message.facts.get("link").map_or("", String::as_str);
    let content = Content {
        account,
        title: cut(&message.title, TITLE_MAX),
        text: keeping_link(&(api.escape)(&message.text, link), link, api.text_max, cut),
        urgency: Urgency::of(message),
        buttons: super::taps::buttons_in(message).collect(),
        link: Some(link).filter(|link| (1..=LINK_MAX).contains(&link.len())),
    };
    let body = (api.body)(&content).to_string().into_bytes();
    let mut post = Post::json(&url(&api, account, message), body);
    post.permanent_errors = api.permanent_errors;
    post.headers.extend(api.login.map(|(name, start)| (name, format!("{start}{}", account.token))));
    Request { method: api.method, shortest_wait: api.shortest_wait, ..post.into() }
}

/// Telegram and Discord refuse the whole message if they dislike the address of a button, such as a host without a domain.
fn fits_a_button(link: &str) -> bool {
    let is_top_level = |last: &str| last.len() > 1 && last.chars().all(|c| c.is_ascii_alphabetic());
    reqwest::Url::parse(link).is_ok_and(|url| {
        url.domain()
            .and_then(|name| name.rsplit_once('.'))
            .is_some_and(|(_, last)| is_top_level(last))
    })
}

fn url(api: &Api, account: &Account<'_>, message: &Notification) -> String {
    let Notification { incident, notice, notifier, peer, facts, .. } = message;
    // Messages without an incident differ only in their number and host.
    let mesh = facts.get(MESH_ID).map_or("", String::as_str);
    let hash = Sha256::digest(format!("{mesh}/{incident}/{notice}/{notifier}/{peer}"));
    let path = api
        .path
        .replace("{transaction}", &HEXLOWER.encode(&hash[..16]))
        .replace("{recipient}", &Escaping::Percent.apply(account.recipient))
        .replace("{token}", account.token);
    let (base, own_query) = account.url.split_once('?').unwrap_or((account.url, ""));
    let base = if path.is_empty() { base } else { base.trim_end_matches('/') };
    let query: Vec<&str> = [own_query, api.query].into_iter().filter(|it| !it.is_empty()).collect();
    format!("{base}{path}{}{}", if query.is_empty() { "" } else { "?" }, query.join("&"))
}

/// Shortens a text with `cut`, but keeps a link at its end.
pub(super) fn keeping_link(
    text: &str,
    link: &str,
    max: usize,
    cut: fn(&str, usize) -> String,
) -> String {
    match text.strip_suffix(link).and_then(|text| text.strip_suffix(' ')) {
        // No service counts more units than a text has bytes.
        Some(before) if !link.is_empty() && link.len() < max / 2 => {
            format!("{} {link}", cut(before, max - link.len() - 1))
        }
        Some(_) | None => cut(text, max),
    }
}

fn cut(text: &str, units_max: usize) -> String {
    if text.encode_utf16().count() <= units_max {
        return text.to_owned();
    }
    let mut units = 0;
    let fits = |character: &char| {
        units += character.len_utf16();
        units < units_max
    };
    text.chars().take_while(fits).chain(['…']).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notifiers::test_message;
    use protocol::types::id::Name;

    const ACCOUNT: Account<'_> =
        Account { url: "https://chat.example/", token: "1:t", recipient: "!r/1:example" };

    fn sent(service: Service, text: &str) -> (Request, Value) {
        let name = Name::parse("ops").unwrap();
        let message = test_message(name.clone(), name, "web-1", 7);
        let message = Notification { title: text.to_owned(), text: text.to_owned(), ..message };
        let request = request(service, &ACCOUNT, &message);
        let body = serde_json::from_slice(&request.post.body).unwrap();
        (request, body)
    }

    #[test]
    fn long_texts_stay_within_the_documented_limits() {
        for text in ["😀", "*", "\u{1}", "@"].map(|one| one.repeat(70_000)) {
            let units = |service, at: &str| {
                sent(service, &text).1.pointer(at).unwrap().as_str().unwrap().encode_utf16().count()
            };
            assert!((4_095..=4_096).contains(&units(Service::Telegram, "/text")));
            assert!((1_999..=2_000).contains(&units(Service::Discord, "/content")));
            assert!((1_023..=1_024).contains(&units(Service::Pushover, "/message")));
            assert!((249..=250).contains(&units(Service::Pushover, "/title")));
            assert!(sent(Service::Teams, &text).0.post.body.len() < 22_000);
            assert!(sent(Service::Matrix, &text).0.post.body.len() < 62_000);
        }
    }

    #[test]
    fn text_stays_text_and_mentions_no_one() {
        let text = "> **a** [b](http://c) <@1> @everyone";
        let discord = sent(Service::Discord, text).1;
        assert_eq!(discord["content"], r"\> \*\*a\*\* \[b\](http://c) \<@1\> @everyone");
        assert_eq!(discord["allowed_mentions"], json!({ "parse": [] }));
        let telegram = sent(Service::Telegram, text).1;
        assert!(!telegram["text"].as_str().unwrap().contains("@everyone"));
        assert!(telegram.get("parse_mode").is_none());
        let matrix = json!({ "msgtype": "m.text", "body": text, "m.mentions": {} });
        assert_eq!(sent(Service::Matrix, text).1, matrix);
        let run =
            &sent(Service::Teams, text).1["attachments"][0]["content"]["body"][1]["inlines"][0];
        assert_eq!((&run["type"], &run["text"]), (&json!("TextRun"), &json!(text)));
    }

    #[test]
    fn each_service_gets_its_address_and_its_token() {
        let url = |service| sent(service, "a").0.post.url;
        assert_eq!(url(Service::Telegram), "https://chat.example/bot1:t/sendMessage");
        assert_eq!(url(Service::Discord), "https://chat.example/?wait=true&with_components=true");
        assert_eq!(url(Service::Teams), "https://chat.example/");
        assert_eq!(url(Service::Pushover), "https://chat.example/1/messages.json");
        assert_eq!(url(Service::Gotify), "https://chat.example/message");
        assert_eq!(sent(Service::Gotify, "a").0.post.headers, [("x-gotify-key", "1:t".to_owned())]);
        let (matrix, _) = sent(Service::Matrix, "a");
        let start =
            "https://chat.example/_matrix/client/v3/rooms/%21r%2F1%3Aexample/send/m.room.message/";
        assert!(matrix.post.url.starts_with(start), "{}", matrix.post.url);
        assert_eq!(matrix.post.headers, [("authorization", "Bearer 1:t".to_owned())]);
        assert_eq!(
            matrix.post.url,
            sent(Service::Matrix, "b").0.post.url,
            "a retry is the same transaction"
        );
    }

    #[test]
    fn long_text_keeps_its_link() {
        let (name, link) = (Name::parse("ops").unwrap(), "https://web-1/incidents/INC-1");
        let mut message = test_message(name.clone(), name, "web-1", 7);
        message.text = format!("{} {link}", "a".repeat(2_000));
        message.facts.insert("link".to_owned(), link.to_owned());
        let post = request(Service::Pushover, &ACCOUNT, &message).post;
        let body: Value = serde_json::from_slice(&post.body).unwrap();
        let text = body["message"].as_str().unwrap();
        assert!(text.ends_with(&format!("a… {link}")) && text.chars().count() == 1_024, "{text}");
        assert!([400, 422, 499].iter().all(|code| post.permanent_errors.contains(code)));
    }

    #[test]
    fn severity_is_the_priority_and_the_link_is_the_action() {
        let name = Name::parse("ops").unwrap();
        let body = |service, severity: &str, link: &str| {
            let mut message = test_message(name.clone(), name.clone(), "web-1", 7);
            message.facts.extend(
                [("severity", severity), ("link", link)].map(|(a, b)| (a.to_owned(), b.to_owned())),
            );
            serde_json::from_slice::<Value>(&request(service, &ACCOUNT, &message).post.body)
                .unwrap()
        };
        let link = "https://a.example.com/incidents/INC-1";
        for (service, priority, expected, action) in [
            (Service::Pushover, "/priority", json!([1, 0, -1]), "/url"),
            (
                Service::Gotify,
                "/priority",
                json!([8, 5, 3]),
                "/extras/client::notification/click/url",
            ),
            (
                Service::Telegram,
                "/disable_notification",
                json!([false, false, true]),
                "/reply_markup/inline_keyboard/0/0/url",
            ),
            (Service::Discord, "/flags", json!([4, 4, 4_100]), "/components/0/components/0/url"),
            (
                Service::Teams,
                "/none",
                json!([null, null, null]),
                "/attachments/0/content/actions/0/url",
            ),
        ] {
            let bodies =
                ["critical", "warning", "info"].map(|severity| body(service, severity, link));
            assert_eq!(json!(bodies.each_ref().map(|body| body.pointer(priority))), expected);
            assert_eq!(bodies[0].pointer(action), Some(&json!(link)));
        }
        assert!(
            body(Service::Telegram, "critical", "https://web-1:4328/incidents/INC-1")
                .get("reply_markup")
                .is_none()
        );
    }
}
