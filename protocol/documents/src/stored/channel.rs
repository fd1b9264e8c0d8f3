//! The stored form of the channel of a notifier. `spec` gives it without its twins.

use crate::{
    Mail, Route, Where,
    command::Command,
    notifier::{ServiceChannel, WebhookRequest},
};
use protocol_types::id::Name;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Channel {
    /// An HTTP POST of a JSON object.
    Webhook {
        url: String,
    },
    /// Like `Webhook`, with a signature that proves who sent it.
    SignedWebhook {
        url: String,
        /// Name of the secret that sender and receiver share.
        secret: Name,
    },
    /// A message to Slack or a compatible service.
    Slack {
        /// Anyone who knows this URL can post to the channel.
        url: Where,
    },
    /// An event for PagerDuty. A notification triggers it, and the end of the incident resolves it.
    PagerDuty {
        url: String,
        /// Name of the secret with the integration key.
        routing_key: Name,
        /// `critical`, `error`, `warning` or `info`. Default: the severity of the incident.
        severity: Option<String>,
    },
    Ntfy {
        url: String,
        /// Name of the secret with the access token, if the topic needs one.
        token: Option<Name>,
        /// Priority from 1 to 5. The end of an incident always has normal priority.
        priority: u32,
    },
    Mail(Mail),
    /// A program on the leader's host. It reads the notification from its standard input.
    Command {
        command: Command,
        /// Time limit. Default: 20s.
        timeout: Duration,
    },
    /// Forwards to other notifiers: those of the first route that matches. The last route matches
    /// everything.
    Route(Vec<Route>),
    /// A webhook with keys that formats 4 and 5 don't have.
    Request(WebhookRequest),
    Service(ServiceChannel),
}

/// How a notifier sends.
#[derive(Debug, Clone)]
pub enum ChannelSpec<'a> {
    Webhook(WebhookRequest),
    Slack { url: &'a Where },
    PagerDuty { url: Where, routing_key: &'a Name, severity: &'a Option<String> },
    Ntfy { url: Where, token: &'a Option<Name>, priority: &'a u32 },
    Mail(&'a Mail),
    Command { command: &'a Command, timeout: &'a Duration },
    Route(&'a [Route]),
    Service(&'a ServiceChannel),
}

impl Channel {
    /// `is_custom` says whether the document has a method or headers.
    pub(crate) fn webhook(request: WebhookRequest, is_custom: bool) -> Self {
        let (Where::At(url), false) = (request.url.clone(), is_custom) else {
            return Self::Request(request);
        };
        match request.secret {
            Some(secret) => Self::SignedWebhook { url, secret },
            None => Self::Webhook { url },
        }
    }

    pub fn spec(&self) -> ChannelSpec<'_> {
        let post = |url: &String, secret| {
            ChannelSpec::Webhook(WebhookRequest {
                url: Where::At(url.clone()),
                method: "POST".to_owned(),
                headers: BTreeMap::new(),
                secret,
            })
        };
        // These two channels can only store a text.
        let address = |url: &String| {
            let secret = url.strip_prefix("secret:").and_then(|name| Name::parse(name).ok());
            secret.map_or_else(|| Where::At(url.clone()), Where::Secret)
        };
        match self {
            Self::Webhook { url } => post(url, None),
            Self::SignedWebhook { url, secret } => post(url, Some(secret.clone())),
            Self::Request(request) => ChannelSpec::Webhook(request.clone()),
            Self::Slack { url } => ChannelSpec::Slack { url },
            Self::PagerDuty { url, routing_key, severity } => {
                ChannelSpec::PagerDuty { url: address(url), routing_key, severity }
            }
            Self::Ntfy { url, token, priority } => {
                ChannelSpec::Ntfy { url: address(url), token, priority }
            }
            Self::Mail(mail) => ChannelSpec::Mail(mail),
            Self::Command { command, timeout } => ChannelSpec::Command { command, timeout },
            Self::Route(routes) => ChannelSpec::Route(routes),
            Self::Service(service) => ChannelSpec::Service(service),
        }
    }

    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Webhook { .. } | Self::SignedWebhook { .. } | Self::Request(_) => "webhook",
            Self::Service(channel) => channel.service.as_str(),
            Self::Slack { .. } => "slack",
            Self::PagerDuty { .. } => "pagerduty",
            Self::Ntfy { .. } => "ntfy",
            Self::Mail(_) => "smtp",
            Self::Command { .. } => "command",
            Self::Route(_) => "route",
        }
    }

    /// The routes to other notifiers. Only a route has some.
    pub fn routes(&self) -> &[Route] {
        if let Self::Route(routes) = self { routes } else { &[] }
    }
}
