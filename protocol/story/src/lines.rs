//! Turns a story into a few lines. The cause gets the room that the others leave, and a risk is never cut.

use crate::{
    Cause, Condition, Credit, Next, Problem, Recovery, Remark, Stage, Story,
    words::{capitalized, length, sentences, shortened},
};
use protocol_types::time::format_span;
use std::time::Duration;

/// A phone shows about so much of a message, without its link.
const MESSAGE_CHARACTERS: usize = 320;

/// However long the other lines are, each fact of the cause gets so much.
const FACT_CHARACTERS_MIN: usize = 100;
/// A path and a changed line need more.
const CHANGE_CHARACTERS_MIN: usize = 130;

/// Any line can be empty, except the title and the effect.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lines {
    pub title: String,
    /// The title as a sentence, and then the reach.
    pub effect: String,
    /// What else fails, and what still serves.
    pub reach: String,
    pub cause: String,
    pub tried: String,
    pub next: String,
    pub risk: String,
    pub remarks: String,
    /// Such as `(INC-12)`, unless a command has the number.
    reference: String,
}

impl Lines {
    /// For a message without an incident. Each part is one sentence, and `next` is finished.
    pub fn of(title: String, cause: &str, next: String) -> Self {
        let (effect, cause) = (sentences([title.clone()]), sentences([cause.to_owned()]));
        Self { title, effect, cause, next, ..Self::default() }
    }

    /// By their names in a webhook.
    pub fn parts(&self) -> [(&'static str, &str); 6] {
        [
            ("effect", &self.effect),
            ("cause", &self.cause),
            ("tried", &self.tried),
            ("next", &self.next),
            ("risk", &self.risk),
            ("remarks", &self.remarks),
        ]
    }

    pub fn text(&self) -> String {
        let line = |parts: [&String; 2]| {
            Vec::from_iter(parts.into_iter().filter(|it| !it.is_empty()).map(String::as_str))
                .join(" ")
        };
        let (action, rest) = (line([&self.tried, &self.next]), line([&self.risk, &self.remarks]));
        let all = [self.effect.as_str(), &self.cause, &action, &rest];
        let text = Vec::from_iter(all.into_iter().filter(|it| !it.is_empty())).join("\n");
        line([&text, &self.reference])
    }
}

impl Story {
    pub fn title(&self) -> String {
        let (words, leads) = self.stage.words(&self.effect.problem);
        self.effect.title(&words, leads)
    }

    /// The outages before this one are only named if there is room, or if they explain its question.
    pub fn lines(&self) -> Lines {
        let whole = self.lines_with(|_| true);
        let short = self.lines_with(|it| !matches!(it, Remark::Earlier(_)));
        let fits = whole.cause == short.cause && length(&whole.text()) <= MESSAGE_CHARACTERS;
        let explains = matches!(&self.next, Next::Question(it) if it.standing_approval.is_some());
        if fits || explains { whole } else { short }
    }

    fn lines_with(&self, is_shown: fn(&Remark) -> bool) -> Lines {
        let (facts, title) = (self.best_facts(), self.title());
        let quoted = facts.iter().find_map(|fact| {
            if let Cause::StepOutput(output) = fact { Some(output.as_str()) } else { None }
        });
        let of_question =
            if let Next::Question(question) = &self.next { Some(question.remarks()) } else { None };
        let remarks =
            self.remarks.iter().filter(|it| is_shown(it)).map(|it| it.sentence(self.incident));
        let credit = match &self.stage {
            // That reason has it already.
            Stage::Over { recovery: Recovery::Logged(_), .. } => String::new(),
            Stage::Over { credit, .. } => credit.clause(),
            Stage::Open | Stage::Recurring { .. } | Stage::Closed { .. } => String::new(),
        };
        let reach = sentences(self.effect.reach());
        let mut lines = Lines {
            effect: sentences([title.clone() + &credit, reach.clone()]),
            reach,
            title,
            tried: self.history(quoted),
            next: self.next_line(shown_change(&facts)),
            risk: sentences(self.risks()),
            remarks: sentences(of_question.into_iter().flatten().chain(remarks)),
            ..Lines::default()
        };
        let command = format!(" {}", self.incident);
        if !lines.next.contains(&command) && !lines.remarks.contains(&command) {
            lines.reference = format!("({})", self.incident);
        }
        let room = MESSAGE_CHARACTERS.saturating_sub(length(&lines.text()) + 1);
        lines.cause = self.cause_line(&facts, room);
        lines
    }

    /// All that explains the failure, beyond the result of its check.
    pub fn whole_cause(&self) -> String {
        let output = self.observed.iter().find(|it| matches!(it, Cause::StepOutput(_)));
        Some(self.findings.cause_text())
            .filter(|it| !it.is_empty())
            .or_else(|| output.map(Cause::to_string))
            .unwrap_or_default()
    }

    /// At most two.
    pub(crate) fn best_facts(&self) -> Vec<&Cause> {
        let all = || self.findings.causes.iter().chain(&self.observed);
        let is_explained = self.findings.causes.iter().any(|it| !it.is_hint());
        // A site can be down in many ways.
        let is_simply_down = matches!(
            &self.effect.problem,
            Problem::Service {
                condition: Condition::Down | Condition::Crashing | Condition::Failed,
                name,
            } if !name.contains("://")
        );
        let asks_for_undo = matches!(&self.next, Next::Question(it) if it.is_undo);
        let adds_nothing = |cause: &Cause| {
            // The steps of recipes quote the same log as their host.
            (matches!(cause, Cause::StepOutput(_)) && is_explained)
                || (matches!(cause, Cause::Symptom { .. }) && is_explained && is_simply_down)
                || (matches!(cause, Cause::Hint(_) | Cause::Unquoted(_)) && asks_for_undo)
                // With a shortage at hand, the errors of other services are not the reason.
                || (matches!(cause, Cause::Logged { service: Some(_), .. })
                    && all().any(|it| matches!(it, Cause::Shortage(_))))
                || (matches!(cause, Cause::Server { .. })
                    && all().any(|it| matches!(it, Cause::OnHost { .. })))
        };
        let mut facts = Vec::from_iter(all().filter(|it| it.rank().is_some() && !adds_nothing(it)));
        // Without a quote, "has errors" says too little about a unit. A site logs more than its status says.
        let is_vague = matches!(
            &self.effect.problem,
            Problem::Service { name, condition: Condition::HasErrors } if !name.contains("://")
        ) && !all().any(|it| matches!(it, Cause::Logged { service: None, .. }));
        facts.sort_by_key(|it| {
            let leads = is_vague && matches!(it, Cause::Symptom { subject: Some(_), .. });
            if leads { Some(1) } else { it.rank() }
        });
        facts.dedup_by_key(|it| it.to_string());
        facts.truncate(2);
        facts
    }

    fn cause_line(&self, facts: &[&Cause], room: usize) -> String {
        let is_example = self.effect.group.as_ref().is_some_and(|it| it.hosts > 0);
        let place = if is_example { format!("On {}: ", self.effect.host) } else { String::new() };
        // The host has searched, and has only hints.
        let is_unknown = self.stage == Stage::Open
            && !self.findings.causes.is_empty()
            && facts.iter().all(|it| matches!(it, Cause::Symptom { .. }));
        let unknown = if is_unknown { "No log and no change shows a cause" } else { "" };
        let line = |texts: Vec<String>| {
            // A quote or a name keeps its first letter.
            let is_sentence = texts.last().is_some_and(|it| it.starts_with(char::is_uppercase));
            sentences([texts.join(if is_sentence { ". " } else { "; " }), unknown.to_owned()])
        };
        let texts = |is_tight: bool| {
            let all = facts.iter().enumerate();
            Vec::from_iter(all.map(|(place, it)| {
                let short = shown_change(facts)
                    .filter(|_| is_tight)
                    .map(|path| it.without_folders_of(path));
                short.as_ref().unwrap_or(it).sentence(place == 0, is_tight)
            }))
        };
        let room = room.saturating_sub(length(&place));
        let whole =
            [false, true].map(|it| line(texts(it))).into_iter().find(|it| length(it) <= room);
        let text = whole.unwrap_or_else(|| {
            let mut texts = texts(true);
            let is_vague = matches!(
                self.effect.problem,
                Problem::Service { condition: Condition::HasErrors, .. }
            );
            if matches!(facts, [_, Cause::Unproven(_)])
                || (!is_vague && matches!(facts, [_, Cause::Symptom { .. }]))
            {
                texts.pop();
            }
            let room = room.saturating_sub(length(unknown) + 2 * texts.len());
            // A short fact leaves its room to the other one.
            let others = texts.len().saturating_sub(1);
            let shortest = texts.iter().map(|it| length(it)).min().unwrap_or_default();
            let share = room - others * shortest.min(room / 2);
            let shorten = |(text, fact): (&String, &&Cause)| {
                let is_change = matches!(fact, Cause::Change(_));
                shortened(
                    text,
                    share.max(if is_change { CHANGE_CHARACTERS_MIN } else { FACT_CHARACTERS_MIN }),
                )
            };
            line(texts.iter().zip(facts).map(shorten).collect())
        });
        if text.is_empty() { text } else { place + &text }
    }

    /// What was done.
    fn history(&self, quoted: Option<&str>) -> String {
        sentences(match &self.stage {
            Stage::Open => self.tried.iter().map(|it| it.sentence(quoted)).collect(),
            Stage::Recurring { credit, repairs } => {
                let step = if let Credit::Step(step) = credit {
                    step.to_string()
                } else {
                    "a step".into()
                };
                vec![
                    capitalized(&format!("{step} has repaired it again: that is {repairs}")),
                    "The repairs continue without further warnings, so look for the cause"
                        .to_owned(),
                ]
            }
            Stage::Over { lasted, .. } => Vec::from_iter(
                lasted.map(|span| format!("The incident lasted {}", whole_seconds(span))),
            ),
            Stage::Closed { reason, .. } => vec![format!("Reason: {reason}")],
        })
    }
}

fn shown_change<'a>(facts: &[&'a Cause]) -> Option<&'a str> {
    facts
        .iter()
        .find_map(|it| if let Cause::Change(change) = it { Some(&*change.name) } else { None })
}

/// Rounds up, because nothing lasts no time.
pub fn whole_seconds(span: Duration) -> String {
    format_span(Duration::from_secs((span.as_secs() + u64::from(span.subsec_nanos() > 0)).max(1)))
}
