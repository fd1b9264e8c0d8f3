//! The story of an outage: its effect, its cause, what was tried, and the next step.
//!
//! The leader collects the facts, and the affected host adds its findings. Only then is text made, so one function can
//! rank all facts. Messages, pages and commands all show the same [`Lines`].
//!
//! - `effect`: what people miss, and where.
//! - `cause` and `remedy`: what the host has found, and its way back.
//! - `attempts`: what was tried, and what has helped.
//! - `next`: the question, or what a person can do.
//! - `end`: how it has ended.
//! - `remark`: rare facts that people must still learn.
//! - `risk`: the same lines for an outage that has not begun yet.
//! - `lines`: chooses the facts that fit a phone, and `brief` those for a list.
//!
//! Stories are stored and sent, so add variants only at the end.

mod attempts;
mod brief;
mod cause;
mod effect;
mod end;
mod lines;
mod next;
mod remark;
mod remedy;
mod risk;
#[cfg(test)]
mod tests;
mod words;

pub use attempts::{Credit, StepName, Tried, TriedResult};
pub use brief::Brief;
pub use cause::{Cause, ChangeKind, HostFindings, NamedChange, Program};
pub use effect::{
    Condition, Effect, Elsewhere, Group, HostCondition, JobCondition, LostServices, Part, Problem,
};
pub use end::{Recovery, Stage};
pub use lines::{Lines, whole_seconds};
pub use next::{Advice, Next, Question, SharedQuestion, StandingApprovalNote};
use protocol_types::{id::IncidentId, numbered, shared_change::EditId};
pub use remark::Remark;
pub use remedy::{ManualStep, Offer, Remedy};
pub use risk::RiskStory;
pub use words::short_name;

numbered! {
    pub struct Story {
        1 => incident: IncidentId, since Stories;
        2 => effect: Effect, since Stories;
        3 => stage: Stage, since Stories;
        /// What the leader has seen itself, such as the result of the check.
        4 => observed: Vec<Cause>, since Stories;
        5 => findings: HostFindings, since Stories;
        /// Oldest first.
        6 => tried: Vec<Tried>, since Stories;
        7 => next: Next, since Stories;
        8 => remarks: Vec<Remark>, since Stories;
    }
}

impl Story {
    /// Adds what the affected host has found. `change` is the digest of its undo, and `edit` its ID on all hosts.
    pub fn add_findings(&mut self, findings: HostFindings, change: &str, edit: Option<EditId>) {
        self.findings = findings;
        if let Next::Question(question) = &mut self.next {
            change.clone_into(&mut question.change);
            // An approval only covers other hosts if the message shows their change.
            question.shared.take_if(|it| Some(it.edit) != edit);
        }
    }
}
