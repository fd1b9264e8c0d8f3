//! Notifiers: the channels through which people are notified.

use crate::{Policy, Template};
use protocol_types::{id::Name, word_enum};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub use crate::limits::{Bounds, GROUP_MIN, Limits};
pub use crate::mesh_settings::{CheckIn, CheckInMethod, LaterSettings, MeshSettings};

pub use crate::stored::document::NotifierOptions;

pub use crate::stored::channel::Channel;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notifier {
    pub name: Name,
    pub channel: Channel,
    pub title: Option<Template>,
    pub text: Option<Template>,
    pub body: Option<Template>,
    pub policy: Policy,
}

impl Notifier {
    /// Whether it sends notifications itself, and doesn't forward them to other notifiers.
    pub const fn is_a_way(&self) -> bool {
        !matches!(self.channel, Channel::Route(_))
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
