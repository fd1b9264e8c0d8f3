//! Notifiers: the channels through which people are notified.

use crate::{Mail, Policy, Route, Template, command::Command, spec::ClientSpec};
use protocol_types::{id::Name, word_enum};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notifier {
    pub name: Name,
    pub channel: Channel,
    pub title: Option<Template>,
    pub text: Option<Template>,
    pub body: Option<Template>,
    pub policy: Policy,
    pub client: ClientSpec,
    /// Whether messages contain what checks, steps and services have printed.
    pub quotes: bool,
    /// Without it, messages have no buttons that answer.
    pub answers: Option<Answerers>,
}

/// The people who may approve, deny and acknowledge from a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answerers {
    /// Everyone who can read the topic of ntfy.
    Readers,
    /// Users of Telegram, by their IDs.
    Users(BTreeSet<u64>),
}

impl Answerers {
    pub const READERS: &str = "readers";

    /// ntfy doesn't say who has tapped.
    pub fn include(&self, user: Option<u64>) -> bool {
        match self {
            Self::Readers => user.is_none(),
            Self::Users(all) => user.is_some_and(|it| all.contains(&it)),
        }
    }
}

impl Notifier {
    /// Whether it sends notifications itself, and doesn't forward them to other notifiers.
    pub const fn is_a_way(&self) -> bool {
        !matches!(self.channel, Channel::Route(_))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Channel {
    Webhook(WebhookRequest),
    /// A message to Slack or a compatible service.
    Slack {
        /// Anyone who knows this URL can post to the channel.
        url: Where,
    },
    /// An event for PagerDuty. A notification triggers it, and the end of the incident resolves it.
    PagerDuty {
        url: Where,
        /// Name of the secret with the integration key.
        routing_key: Name,
        /// `critical`, `error`, `warning` or `info`. Default: the severity of the incident.
        severity: Option<String>,
    },
    Ntfy {
        url: Where,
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
    Service(ServiceChannel),
}

impl Channel {
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Webhook(_) => "webhook",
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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookRequest {
    pub url: Where,
    pub method: String,
    /// The names are in lower case. Values can contain `${secret:NAME}`.
    pub headers: BTreeMap<String, String>,
    /// Name of the secret that signs the body.
    pub secret: Option<Name>,
}

word_enum! {
    /// A service for chats or push messages.
    pub enum Service {
        Telegram = "telegram",
        Discord = "discord",
        Teams = "teams",
        Matrix = "matrix",
        Pushover = "pushover",
        Gotify = "gotify",
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceChannel {
    pub service: Service,
    /// The webhook, or the server of the API.
    pub url: Where,
    pub token: Option<Name>,
    /// The chat, room or user.
    pub recipient: Option<Where>,
}

/// An address, or the name of a secret that contains it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Where {
    At(String),
    /// `secret:NAME`: a secret of the sending host.
    Secret(Name),
}
