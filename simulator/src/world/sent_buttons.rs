//! The buttons that people have got, and those that they have tapped.

use protocol::{
    agent::chat_answers::Button,
    record::chat_answer::ChatAnswer,
    types::id::{Name, PeerId},
};

#[derive(Debug, Default)]
pub(crate) struct Taps {
    /// Each button that was sent, oldest first.
    pub(super) sent: Vec<SentButton>,
    /// The taps of the trusted user on the latest message. No others may have an effect.
    pub(super) genuine: Vec<ChatAnswer>,
}

#[derive(Debug, Clone)]
pub(super) struct SentButton {
    pub(super) host: PeerId,
    pub(super) notifier: Name,
    pub(super) button: Button,
    pub(super) code: String,
    /// The same button, made without the token.
    pub(super) forged: String,
    /// Its meaning when it was sent.
    pub(super) answer: ChatAnswer,
}
