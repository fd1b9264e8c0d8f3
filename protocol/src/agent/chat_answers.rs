//! The buttons of a message, and what a tap on one means.
//!
//! Anyone may be able to send a tap. So each button has a code that only a holder of the notifier's token can make. It
//! covers the question, so it is worthless once that is answered. Any leader can verify it, without a record of the message.

use super::{Agent, Notification, WorkOrder, context::AgentContext};
use crate::{
    codec,
    document::{Notifier, Step},
    ledger::{
        apply::chat_answers::is_for_chats,
        incident::{ApprovalRequest, Incident},
    },
    record::{
        chat_answer::{AskedStep, ChatAnswer, Choice},
        operator_command::SignedOrder,
    },
    story::{Next, Remedy},
    types::{
        id::{IncidentId, Name},
        word_enum,
    },
};
use data_encoding::BASE64URL_NOPAD;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

/// The limit of `callback_data` in Telegram.
const CODE_BYTES_MAX: usize = 64;
const TAG_BYTES: usize = 16;

word_enum! {
    pub enum Button {
        Approve = "Approve",
        Deny = "Deny",
        Acknowledge = "Acknowledge",
    }
}

impl Button {
    /// The fact of a message that has its code. No template can name it.
    pub fn fact(self) -> String {
        format!("button {}", self.as_str())
    }
}

/// The text is shown to the person who has tapped.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TapError {
    #[error("You may not answer. An operator can add your ID {0} with `hearten notifier trust`.")]
    Stranger(u64),
    #[error("This button no longer works. Nothing was done.")]
    Invalid,
}

fn asked_step(ApprovalRequest { step, until }: ApprovalRequest) -> AskedStep {
    AskedStep { step, until }
}

impl AgentContext {
    /// The notifiers from which this host has to fetch taps now.
    pub fn answering_notifiers(&self) -> Vec<Notifier> {
        let all = self.ledger.documents().notifiers().filter(|it| {
            let is_called =
                |one: &Incident| one.notices.iter().any(|notice| notice.notifier == it.name);
            self.raft_status.leads
                && self.takes_answers(it)
                && self.ledger.open_incidents().any(is_called)
        });
        all.cloned().collect()
    }

    fn takes_answers(&self, notifier: &Notifier) -> bool {
        notifier.answers.is_some() && self.is_signed_notifier(notifier)
    }

    /// Each with its code. `key` is the token of the notifier.
    pub fn buttons(&self, message: &Notification, key: &[u8]) -> Vec<(Button, String)> {
        let notifier = self.ledger.documents().notifier(&message.notifier);
        let incident = self.ledger.incidents().get(&message.incident).filter(|it| {
            message.news.is_call()
                && !it.state.is_over()
                && notifier.is_some_and(|it| self.takes_answers(it))
        });
        let Some(incident) = incident else { return Vec::new() };
        let is_alone = message.others.is_empty();
        let (asked, approval) = self.question_in(message, incident).unzip();
        let choices = [
            approval.flatten().map(|it| (Button::Approve, it)),
            asked.filter(|_| is_alone).map(|it| (Button::Deny, Choice::Deny(it))),
            (is_alone && !incident.is_acknowledged())
                .then_some((Button::Acknowledge, Choice::Acknowledge)),
        ];
        let coded = choices.into_iter().flatten().map(|(button, choice)| {
            let tag =
                self.tag_of(&message.notifier, incident, &choice, key).finalize().into_bytes();
            let (verb, change) = match choice {
                Choice::Approve(_, change) => ('a', change.unwrap_or_default()),
                Choice::Deny(_) => ('d', String::new()),
                Choice::Acknowledge => ('k', String::new()),
            };
            let tag = BASE64URL_NOPAD.encode(&tag[..TAG_BYTES]);
            (button, format!("{verb}.{}.{change}.{tag}", incident.id.0))
        });
        coded.filter(|(_, code)| code.len() <= CODE_BYTES_MAX).collect()
    }

    /// The open question that a chat may answer, and its approval unless that needs a key.
    fn question_in(
        &self,
        message: &Notification,
        incident: &Incident,
    ) -> Option<(AskedStep, Option<Choice>)> {
        let story = message.story.as_deref()?;
        let Next::Question(question) = &story.next else { return None };
        let asked =
            incident.open_request().filter(|it| question.request == Some((it.step, it.until)))?;
        incident.step(asked.step).filter(|it| is_for_chats(it, &self.trust))?;
        // The notifier's own text may lack the question.
        let is_shown = story.lines().parts().iter().all(|(_, line)| message.text.contains(line));
        let change = question.change_to_approve().filter(|_| question.names_offer());
        let has_safe_offer = change.is_some()
            && story.findings.remedy.as_ref().is_some_and(Remedy::is_offer_without_risk);
        let is_safe = question.reason.is_none() && (!question.names_offer() || has_safe_offer);
        let may_approve =
            is_shown && is_safe && (message.others.is_empty() || question.is_shared());
        Some((asked_step(asked), may_approve.then(|| Choice::Approve(asked_step(asked), change))))
    }

    /// Verifies a tap. The ledger verifies again that this person may answer, and that the question is open.
    pub fn answer_of(
        &self,
        notifier: &Name,
        (code, user): (&str, Option<u64>),
        key: &[u8],
    ) -> Result<ChatAnswer, TapError> {
        let read = || {
            let [verb, id, change, tag] = Vec::from_iter(code.split('.')).try_into().ok()?;
            let incident = self.ledger.incidents().get(&IncidentId(id.parse().ok()?))?;
            let asked = incident.open_request().map(asked_step);
            let choice = match verb {
                "a" => Choice::Approve(asked?, Some(change.to_owned()).filter(|it| !it.is_empty())),
                "d" => Choice::Deny(asked?),
                "k" => Choice::Acknowledge,
                _ => return None,
            };
            let tag =
                BASE64URL_NOPAD.decode(tag.as_bytes()).ok().filter(|it| it.len() == TAG_BYTES)?;
            self.tag_of(notifier, incident, &choice, key).verify_truncated_left(&tag).ok()?;
            // A repeated tap stays out of the log.
            let is_news = !(incident.state.is_over()
                || (choice == Choice::Acknowledge && incident.is_acknowledged()));
            is_news.then(|| ChatAnswer {
                notifier: notifier.clone(),
                user,
                incident: incident.id,
                choice,
            })
        };
        let answer = read().ok_or(TapError::Invalid)?;
        let known = self.ledger.documents().notifier(notifier).filter(|it| self.takes_answers(it));
        match known.and_then(|it| it.answers.as_ref()).ok_or(TapError::Invalid)?.include(user) {
            true => Ok(answer),
            false => Err(user.map_or(TapError::Invalid, TapError::Stranger)),
        }
    }

    fn tag_of(
        &self,
        notifier: &Name,
        incident: &Incident,
        choice: &Choice,
        key: &[u8],
    ) -> Hmac<Sha256> {
        let mac =
            Hmac::<Sha256>::new_from_slice(key).unwrap_or_else(|_| unreachable!("any length fits"));
        let mesh = self.ledger.mesh().map(|it| it.id);
        mac.chain_update(codec::encode(&(
            "button",
            mesh,
            notifier,
            incident.id,
            incident.opened_at,
            choice,
        )))
    }

    /// Whether an approval from a chat counts for this step, by the documents that this host has verified.
    pub(super) fn is_chat_approval(&self, signed: &SignedOrder, step: Option<&Step>) -> bool {
        signed.is_from_chat()
            && step.is_some_and(|it| is_for_chats(it, &self.trust))
            && self.ledger.documents().notifiers().any(|it| self.takes_answers(it))
    }
}

impl Agent {
    /// Such an undo must have no risk.
    pub fn is_approved_in_chat(&self, order: &WorkOrder) -> bool {
        let approval = self.incident_of_step(order.incident).and_then(|incident| {
            incident
                .approved
                .get(&incident.attempts.iter().find(|it| it.number == order.attempt)?.step)
        });
        approval.is_some_and(SignedOrder::is_from_chat)
    }
}
