//! People who tap the buttons of messages, and attackers who imitate them.

use super::{sent_buttons::SentButton, state::World};
use protocol::{
    agent::{Notification, chat_answers::Button},
    record::{
        Record,
        chat_answer::{ChatAnswer, Choice},
    },
    types::id::{Name, PeerId},
};

/// The notifier of a scenario has to name this user in `answers`.
const TRUSTED: Option<u64> = Some(1);
const STRANGER: Option<u64> = Some(2);
const TOKEN: &[u8] = b"the token of the bot";

impl World<'_> {
    pub(super) fn add_buttons(&mut self, leader: PeerId, message: &Notification) {
        let Some(context) = self.hosts[&leader].process.as_ref().map(|it| it.agent.context())
        else {
            return;
        };
        let forged = context.buttons(message, b"a guess");
        for ((button, code), (_, forged)) in context.buttons(message, TOKEN).into_iter().zip(forged)
        {
            let answer = context.answer_of(&message.notifier, (&code, TRUSTED), TOKEN).ok();
            let host = self.raft.truth.incidents().get(&message.incident).map(|it| it.peer);
            self.taps.sent.extend(host.zip(answer).map(|(host, answer)| SentButton {
                host,
                notifier: message.notifier.clone(),
                button,
                code,
                forged,
                answer,
            }));
        }
    }

    /// The trusted user approves the latest question about this host.
    pub(super) fn tap(&mut self, host: PeerId) {
        let latest =
            self.taps.sent.iter().rfind(|it| it.host == host && it.button == Button::Approve);
        if let Some(SentButton { notifier, code, answer, .. }) = latest.cloned() {
            self.taps.genuine.push(answer);
            self.deliver_tap(&notifier, &code, TRUSTED);
        }
    }

    /// Sends each button about this host as a stranger, and with a forged code. Also repeats those of earlier questions.
    pub(super) fn forge_taps(&mut self, host: PeerId) {
        let own = Vec::from_iter(self.taps.sent.iter().filter(|it| it.host == host).cloned());
        for SentButton { notifier, code, forged, answer, .. } in own {
            self.deliver_tap(&notifier, &forged, TRUSTED);
            self.deliver_tap(&notifier, &code, STRANGER);
            // The ledger must refuse what a faulty leader passes on.
            self.submit(Record::Answered(ChatAnswer { user: STRANGER, ..answer.clone() }.into()));
            if self.is_past(&answer) {
                self.deliver_tap(&notifier, &code, TRUSTED);
                self.submit(Record::Answered(answer.into()));
            }
        }
    }

    fn is_past(&self, answer: &ChatAnswer) -> bool {
        self.raft.truth.incidents().get(&answer.incident).is_none_or(|it| match answer.choice {
            Choice::Approve(asked, _) | Choice::Deny(asked) => {
                it.asked.is_none_or(|it| it.until != asked.until)
            }
            Choice::Acknowledge => it.state.is_over(),
        })
    }

    fn deliver_tap(&mut self, notifier: &Name, code: &str, user: Option<u64>) {
        let leader = self.working_leader().and_then(|it| self.hosts[&it].process.as_ref());
        if let Some(Ok(answer)) =
            leader.map(|it| it.agent.context().answer_of(notifier, (code, user), TOKEN))
        {
            self.submit(Record::Answered(answer.into()));
        }
    }
}
