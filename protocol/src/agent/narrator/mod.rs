//! Collects the facts of an incident from the ledger and the reports of the hosts. `protocol_story` puts them into words.

mod effect;
mod end;
mod reach;
mod remarks;
mod steps;

pub(crate) use end::credit_of;

use super::context::AgentContext;
use crate::{
    explain::cause,
    ledger::incident::{Incident, NotificationKind},
    story::{Brief, Cause, Effect, Next, Problem, Story},
    types::{
        clock_times::on_clock, health_report::TIME_ZONE, incident_state::IncidentState,
        time::Timestamp,
    },
};

/// The maximum length of the quoted output of a check or step, in characters.
const OUTPUT_MAX: usize = 200;

/// One incident at one time.
#[derive(Clone, Copy)]
pub(super) struct Narrator<'a> {
    pub(super) context: &'a AgentContext,
    pub(super) incident: &'a Incident,
    pub(super) news: NotificationKind,
    /// Whether it may show the output of checks and steps.
    pub(super) quotes: bool,
    pub(super) at: Timestamp,
}

impl AgentContext {
    /// The story as of now, with the findings that people have last got.
    pub fn story_of(&self, incident: &Incident, at: Timestamp) -> Story {
        let narrator = self.narrator_of(incident, at);
        narrator.looking_back(narrator.story())
    }

    /// Cheaper than the whole story.
    pub fn brief_of(&self, incident: &Incident, at: Timestamp) -> Brief {
        let narrator = self.narrator_of(incident, at);
        narrator.looking_back(narrator.base()).brief()
    }

    pub fn problem_of(&self, incident: &Incident) -> Problem {
        self.narrator_of(incident, self.ledger.last_at()).problem()
    }

    fn narrator_of<'a>(&'a self, incident: &'a Incident, at: Timestamp) -> Narrator<'a> {
        let news = match incident.state {
            IncidentState::Resolved => NotificationKind::Resolved,
            IncidentState::Closed => NotificationKind::Closed,
            IncidentState::Waiting if incident.open_request().is_some() => NotificationKind::Asked,
            IncidentState::Open
            | IncidentState::Acting
            | IncidentState::Verifying
            | IncidentState::Waiting
            | IncidentState::HandedOver => NotificationKind::Called,
        };
        Narrator { context: self, incident, news, quotes: true, at }
    }

    pub fn time_zone(&self) -> &str {
        let zone = self.view.report(self.info.id).and_then(|it| it.facts.get(TIME_ZONE));
        zone.map_or("UTC", String::as_str)
    }
}

impl Narrator<'_> {
    fn base(self) -> Story {
        let (problem, stage) = self.outline();
        let effect = Effect { problem, host: self.host(), ..Effect::default() };
        Story { incident: self.incident.id, effect, stage, ..Story::default() }
    }

    /// An all-clear has the present state, but a page says what has happened.
    pub(super) fn looking_back(self, story: Story) -> Story {
        let stored = self.context.ledger.story(self.incident.id).filter(|_| self.quotes);
        let findings = stored.map(|it| it.findings.clone()).unwrap_or_default();
        Story { findings, observed: self.observed(), ..story }
    }

    pub(super) fn story(self) -> Story {
        let base = self.base();
        match self.news {
            NotificationKind::Called | NotificationKind::Asked => {
                let next = self.next(&base.effect.problem);
                Story {
                    observed: self.observed(),
                    tried: self.tried(),
                    remarks: self.remarks_of_alarm(matches!(next, Next::Question(_))),
                    next,
                    effect: self.with_reach(base.effect),
                    ..base
                }
            }
            NotificationKind::Recurring => Story { observed: self.observed(), ..base },
            NotificationKind::Resolved | NotificationKind::Repaired => {
                let observed = Vec::from_iter(self.last_state(&base));
                Story { observed, remarks: self.remarks_of_end(), ..base }
            }
            NotificationKind::Closed => base,
        }
    }

    /// The problem with the result of its check, in one line.
    pub(super) fn why(self) -> String {
        let effect =
            Effect { problem: self.general_problem(), host: self.host(), ..Effect::default() };
        let title = Story { effect, ..Story::default() }.title();
        let result = self.statement_as_cause().or_else(|| self.symptom());
        result.map_or_else(|| title.clone(), |it| format!("{title}: {it}"))
    }

    /// The result of the check, if the title has taken its place.
    pub(super) fn statement_as_cause(self) -> Option<Cause> {
        let Problem::Statement { subject, predicate } = self.problem() else { return None };
        Some(Cause::Symptom { subject: None, text: format!("{subject} {predicate}") })
    }

    /// What the mesh has seen of the failure.
    fn observed(self) -> Vec<Cause> {
        let step = cause::of_failed_step(self.incident).filter(|(attempt, _)| {
            self.quotes && self.incident.step(attempt.step).is_some_and(|it| !it.is_undo())
        });
        let step = step.map(|(_, output)| Cause::StepOutput(output));
        let server = (!self.incident.state.is_over()).then(|| self.server()).flatten();
        [step, server, self.symptom()].into_iter().flatten().collect()
    }

    /// With its times as the clock of this host shows them.
    fn on_clock(self, fact: impl std::fmt::Display) -> String {
        on_clock(self.at, self.context.time_zone(), || fact.to_string())
    }

    fn quoted(self, output: &str) -> String {
        one_line(&cause::redacted(self.incident, output))
    }
}

/// The first line of a text with content, without a final period.
pub(super) fn one_line(text: &str) -> String {
    let line = text.lines().map(str::trim).find(|line| !line.is_empty()).unwrap_or_default();
    let line = line.trim_end_matches('.');
    let short: String = line.chars().take(OUTPUT_MAX).collect();
    if short.len() < line.len() { format!("{short}…") } else { short }
}
