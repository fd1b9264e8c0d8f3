//! Messages for Slack, and for Mattermost and other chats that accept its format.
//!
//! Text from an alert must not create links, mention people or lose characters to Markdown. The
//! words in an operator's own template keep their markup.

use protocol::{
    agent::Notification,
    document::{
        Notifier, Template,
        template::{USUAL_TEXT, USUAL_TITLE},
    },
    ledger::incident::NotificationKind,
};
use serde_json::{Value, json};

/// Keeps `@channel` and `[text](url)` from being recognized, in every chat. It is invisible.
const ZERO_WIDTH_SPACE: char = '\u{200b}';

pub(super) fn message(notifier: &Notifier, message: &Notification, url: &str) -> Value {
    let color = match message.news {
        NotificationKind::Called => "danger",
        NotificationKind::Resolved | NotificationKind::Repaired => "good",
        NotificationKind::Asked | NotificationKind::Closed | NotificationKind::Recurring => {
            "warning"
        }
    };
    // Mattermost has such URLs. Slack would show the backslashes.
    let link = message.facts.get("link").map_or("", String::as_str);
    let inert = |text: &str| {
        without_mentions(&if url.contains("/hooks/") {
            without_markdown(text, link)
        } else {
            text.to_owned()
        })
    };
    let field = |title: &str, value: &str| json!({ "title": title, "value": entities(&inert(value)), "short": true });
    let mut fields =
        vec![field("Host", &message.peer), field("Incident", &message.incident.to_string())];
    if let Some(runbook) = &message.runbook {
        fields.push(field("Runbook", runbook.as_str()));
    }
    for (title, fact) in [("Check", "check"), ("Alert", "alert.alertname"), ("Ran", "ran")] {
        if let Some(known) = message.facts.get(fact).filter(|known| !known.is_empty()) {
            fields.push(field(title, known));
        }
    }
    let mut body = json!({
        "attachments": [{
            "color": color,
            "fallback": escaped(notifier.text.as_ref(), &message.text, message, without_mentions),
            "title": escaped(notifier.title.as_ref(), &message.title, message, without_mentions),
            "text": escaped(notifier.text.as_ref(), &message.text, message, inert),
            "fields": fields,
            "footer": message.facts.get("explain"),
        }],
    });
    if !link.is_empty() {
        body["attachments"][0]["title_link"] = link.into();
    }
    body
}

/// Escapes the values in a text that may come from this template.
fn escaped(
    template: Option<&Template>,
    text: &str,
    message: &Notification,
    escape: impl Fn(&str) -> String,
) -> String {
    let mut facts = message.facts.clone();
    for (place, usual) in [("title", USUAL_TITLE), ("text", USUAL_TEXT)] {
        facts.extend(message.facts.get(usual).map(|usual| (place.to_owned(), usual.clone())));
    }
    let template = template.filter(|template| template.fill(&facts, str::to_owned) == text);
    entities(&template.map_or_else(|| escape(text), |template| template.fill(&facts, &escape)))
}

fn entities(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

pub(super) fn without_mentions(text: &str) -> String {
    let (mut safe, mut before) = (String::new(), ' ');
    for character in text.chars() {
        if before == ']' && matches!(character, '(' | ':') {
            safe.push(ZERO_WIDTH_SPACE);
        }
        safe.push(character);
        // An email address stays as it is.
        if character == '@' && !before.is_alphanumeric() {
            safe.push(ZERO_WIDTH_SPACE);
        }
        before = character;
    }
    safe
}

/// Escapes everything but `link`, which is ours.
pub(super) fn without_markdown(text: &str, link: &str) -> String {
    if !link.is_empty() && text.contains(link) {
        return text
            .split(link)
            .map(|part| without_markdown(part, ""))
            .collect::<Vec<_>>()
            .join(link);
    }
    // Some characters only begin a list or a heading, perhaps after a number.
    let (mut safe, mut at_start) = (String::new(), true);
    for character in text.chars() {
        if "\\`*_~[]|".contains(character) || (at_start && "#+-=.)".contains(character)) {
            safe.push('\\');
        }
        safe.push(character);
        at_start =
            character == '\n' || (at_start && (character == ' ' || character.is_ascii_digit()));
    }
    safe
}
