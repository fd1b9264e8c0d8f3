//! The stored form of a notifier.

use protocol_documents::{
    self as today, Mail, Policy, Route, Template, Where,
    command::Command,
    notifier::{ServiceChannel, WebhookRequest},
    spec::ClientSpec,
};
use protocol_types::id::Name;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Notifier {
    pub(super) name: Name,
    channel: Channel,
    title: Option<Template>,
    text: Option<Template>,
    body: Option<Template>,
    policy: Policy,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Channel {
    Webhook {
        url: String,
    },
    SignedWebhook {
        url: String,
        secret: Name,
    },
    Slack {
        url: Where,
    },
    PagerDuty {
        url: String,
        routing_key: Name,
        severity: Option<String>,
    },
    Ntfy {
        url: String,
        token: Option<Name>,
        priority: u32,
    },
    Mail(Mail),
    Command {
        command: Command,
        timeout: Duration,
    },
    Route(Vec<Route>),
    /// A webhook with keys that formats 4 and 5 don't have.
    Request(WebhookRequest),
    Service(ServiceChannel),
}

/// Two channels can only store a text as their address.
const SECRET: &str = "secret:";

impl Notifier {
    /// `is_custom` says whether the text of a webhook has a method or headers.
    pub(super) fn of(it: today::Notifier, is_custom: bool) -> Self {
        let text = |url| match url {
            Where::At(url) => url,
            Where::Secret(name) => format!("{SECRET}{name}"),
        };
        let channel = match it.channel {
            today::Channel::Webhook(WebhookRequest { url: Where::At(url), secret, .. })
                if !is_custom =>
            {
                match secret {
                    Some(secret) => Channel::SignedWebhook { url, secret },
                    None => Channel::Webhook { url },
                }
            }
            today::Channel::Webhook(request) => Channel::Request(request),
            today::Channel::Slack { url } => Channel::Slack { url },
            today::Channel::PagerDuty { url, routing_key, severity } => {
                Channel::PagerDuty { url: text(url), routing_key, severity }
            }
            today::Channel::Ntfy { url, token, priority } => {
                Channel::Ntfy { url: text(url), token, priority }
            }
            today::Channel::Mail(mail) => Channel::Mail(mail),
            today::Channel::Command { command, timeout } => Channel::Command { command, timeout },
            today::Channel::Route(routes) => Channel::Route(routes),
            today::Channel::Service(service) => Channel::Service(service),
        };
        let today::Notifier { name, title, text, body, policy, .. } = it;
        Self { name, channel, title, text, body, policy }
    }

    pub(super) fn read(self, quotes: bool) -> today::Notifier {
        let post = |url, secret| {
            let (method, headers) = ("POST".to_owned(), BTreeMap::new());
            today::Channel::Webhook(WebhookRequest { url: Where::At(url), method, headers, secret })
        };
        let address = |url: String| {
            let secret = url.strip_prefix(SECRET).and_then(|name| Name::parse(name).ok());
            secret.map_or(Where::At(url), Where::Secret)
        };
        let Self { name, channel, title, text, body, policy } = self;
        let channel = match channel {
            Channel::Webhook { url } => post(url, None),
            Channel::SignedWebhook { url, secret } => post(url, Some(secret)),
            Channel::Request(request) => today::Channel::Webhook(request),
            Channel::Slack { url } => today::Channel::Slack { url },
            Channel::PagerDuty { url, routing_key, severity } => {
                today::Channel::PagerDuty { url: address(url), routing_key, severity }
            }
            Channel::Ntfy { url, token, priority } => {
                today::Channel::Ntfy { url: address(url), token, priority }
            }
            Channel::Mail(mail) => today::Channel::Mail(mail),
            Channel::Command { command, timeout } => today::Channel::Command { command, timeout },
            Channel::Route(routes) => today::Channel::Route(routes),
            Channel::Service(service) => today::Channel::Service(service),
        };
        today::Notifier {
            name,
            channel,
            title,
            text,
            body,
            policy,
            client: ClientSpec::default(),
            quotes,
            answers: None,
        }
    }
}
