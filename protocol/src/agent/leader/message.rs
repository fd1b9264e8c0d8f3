//! A message about an incident, in parts. The affected host adds some, so the text is made last.
//!
//! [`Notification`] can't get a field. So it carries the parts among its facts, where no template can name them.

use super::notification_facts::fill_templates;
use crate::{
    agent::Notification,
    document::{
        Notifier,
        template::{CAUSE, USUAL_TEXT, USUAL_TITLE},
    },
    types::{id::IncidentId, shared_change::EditId},
};

const SHARED_CHANGE: &str = "message shared change";

impl Notification {
    /// Call it before adding a diagnosis. The approval only covers other hosts if that shows their change.
    pub fn forget_other_hosts_unless(&mut self, shown: Option<EditId>) {
        self.facts.retain(|key, edit| key != SHARED_CHANGE || EditId::parse(edit) == shown);
    }
}

/// The parts in the order of the text. Any may be empty.
#[derive(Debug, Default)]
pub(super) struct Message {
    /// The host and the problem.
    pub(super) title: String,
    pub(super) cause: String,
    /// The words of the check. Begins with a punctuation mark or a space.
    pub(super) details: String,
    /// It replaces `details` once the cause is known.
    pub(super) short_details: String,
    /// The latest change, if that is not the cause.
    pub(super) hint: String,
    /// The other hosts that it concerns. Like `attempts` and `closing`, it begins with a space.
    pub(super) reach: String,
    /// The words of the last step, if the cause is something else.
    pub(super) last_words: String,
    pub(super) attempts: String,
    /// The step that waits for approval, and the change that it would undo.
    pub(super) asked_step: String,
    pub(super) change: String,
    /// They replace `change` and `other_questions`, once the message has shown the difference.
    pub(super) shared_change: String,
    pub(super) shared_question: String,
    pub(super) other_questions: String,
    /// A command that shows more. It is left out if the message has another command, or a link.
    pub(super) look: String,
    pub(super) closing: String,
    pub(super) link: String,
}

impl Message {
    fn parts(&mut self) -> [(&'static str, &mut String); 16] {
        [
            (USUAL_TITLE, &mut self.title),
            (CAUSE, &mut self.cause),
            ("message details", &mut self.details),
            ("message short details", &mut self.short_details),
            ("message hint", &mut self.hint),
            ("message reach", &mut self.reach),
            ("message last words", &mut self.last_words),
            ("message attempts", &mut self.attempts),
            ("message asked step", &mut self.asked_step),
            ("message change", &mut self.change),
            (SHARED_CHANGE, &mut self.shared_change),
            ("message shared question", &mut self.shared_question),
            ("message other questions", &mut self.other_questions),
            ("message look", &mut self.look),
            ("message closing", &mut self.closing),
            ("link", &mut self.link),
        ]
    }

    /// `None` for a notification without parts, unless its text begins with its title.
    pub(super) fn of(notification: &Notification) -> Option<Self> {
        let (mut message, facts) = (Self::default(), &notification.facts);
        for (key, part) in message.parts() {
            *part = facts.get(key).cloned().unwrap_or_default();
        }
        if message.details.is_empty() {
            let text = facts.get(USUAL_TEXT).map_or("", String::as_str);
            message.details = text.strip_prefix(&message.title)?.to_owned();
            // That text has it already.
            message.link.clear();
        }
        Some(message)
    }

    pub(super) fn rewrite(&mut self, change: impl Fn(&str) -> String) {
        self.parts().into_iter().for_each(|(_, part)| *part = change(part));
    }

    /// Writes the title and the text, with the templates of the notifier.
    pub(super) fn render(mut self, into: &mut Notification, notifier: &Notifier) {
        let (title, text) = (self.title.clone(), self.text(into.incident));
        let filled = self.parts().into_iter().filter(|(_, part)| !part.is_empty());
        into.facts.extend(filled.map(|(key, part)| (key.to_owned(), std::mem::take(part))));
        (into.title, into.text) = fill_templates(notifier, &mut into.facts, title, text);
    }

    pub(super) fn text(&self, id: IncidentId) -> String {
        let framed = |before: &str, part: &str, after: &str| {
            if part.is_empty() { String::new() } else { format!("{before}{part}{after}") }
        };
        let Self { title, reach, attempts, closing, .. } = self;
        let is_short = !self.cause.is_empty() && !self.short_details.is_empty();
        let details = if is_short { &self.short_details } else { &self.details };
        // A text such as "nginx was stopped, probably by …" continues the title, and doesn't repeat it.
        let effect = title.rsplit_once(" on ").map(|(effect, _)| effect);
        let continued = |text: &str| {
            text.strip_prefix(effect?).filter(|it| it.starts_with(", ")).map(str::to_owned)
        };
        let of_details = details.strip_prefix(": ").and_then(continued);
        let details = match &of_details {
            Some(rest) if self.cause.is_empty() => rest,
            Some(_) if continued(&self.cause).is_some() => ".",
            _ => details.as_str(),
        };
        let after = if details.starts_with(':') { ". Details" } else { "" };
        let cause = continued(&self.cause)
            .map_or_else(|| framed(": ", &self.cause, after), |rest| rest + after);
        let (first, rest) = self.hint.split_at_checked(1).unwrap_or(("", &self.hint));
        let hint = framed(" ", &(first.to_uppercase() + rest), ".");
        let last_words = framed(" The last step said: ", &self.last_words, ".");
        let (change, others) = if self.change.is_empty() || self.shared_change.is_empty() {
            (&self.change, &self.other_questions)
        } else {
            (&self.shared_change, &self.shared_question)
        };
        let change = framed(" --change ", change, "");
        let answers = format!(
            "\" waits for approval: `hearten approve {id}{change}` or `hearten deny {id}`."
        );
        let question = framed(" Step \"", &self.asked_step, &answers);
        let link = framed(" ", &self.link, "");
        let has_command = [&hint, attempts].iter().any(|it| it.contains('`'));
        let look = if has_command || !link.is_empty() { "" } else { &self.look };
        let look = framed(" For its state and its log, run `", look, "`.");
        format!(
            "{title}{cause}{details}{hint}{reach}{last_words}{attempts}{question}{others}{look}{closing}{link}"
        )
    }
}
