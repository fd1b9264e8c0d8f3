//! Statistics: how often repairs ran, how often they helped, and how long they took.
//!
//! They are computed from the incidents in the ledger. So all hosts get the same figures, and nothing
//! else has to be stored.

use crate::{
    Ledger,
    incident::{Attempt, Fact, Incident, Subject},
    standing_approvals::rules::STANDING_APPROVER,
};
use protocol_documents::Action;
use protocol_records::Trigger;
use protocol_types::{
    incident_state::IncidentState,
    outcome::{Outcome, Part},
    refusal::Refusal,
    time::Timestamp,
    word_enum,
};
use std::{collections::BTreeMap, time::Duration};

pub const DAY: Duration = Duration::from_secs(86_400);

/// The longest period of the statistics.
pub const DAYS_MAX: u32 = 30;

word_enum! {
    pub enum Grouping {
        Runbook = "runbook",
        Step = "step",
        Check = "check",
        Host = "host",
        Zone = "zone",
        Label = "label",
        /// The same problem on the same host.
        Problem = "problem",
        Day = "day",
        /// The `heal` steps, by the check that names the plugin.
        Plugin = "plugin",
    }
}

/// The figures of one group. They count attempts for steps and plugins, and incidents for everything else.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    pub count: u32,
    pub helped: u32,
    pub notified: u32,
    pub last: Timestamp,
    ended: u32,
    took: Duration,
}

impl Tally {
    /// The average duration of those that have ended.
    pub fn mean(&self) -> Option<Duration> {
        self.took.checked_div(self.ended)
    }

    pub fn count_incident(&mut self, incident: &Incident) {
        let span = (incident.opened_at, incident.closed_at);
        self.add(span, incident.was_repaired(), incident.has_notified());
    }

    fn add(
        &mut self,
        (began, ended): (Timestamp, Option<Timestamp>),
        helped: bool,
        notified: bool,
    ) {
        self.count += 1;
        self.helped += u32::from(helped);
        self.notified += u32::from(notified);
        self.last = self.last.max(began);
        if let Some(ended) = ended {
            self.ended += 1;
            self.took = self.took.saturating_add(ended.since(began));
        }
    }
}

impl Incident {
    /// Whether the runbook solved the problem, before a person had to take over.
    pub fn was_repaired(&self) -> bool {
        // The next step only asks for approval after the last one has failed to help.
        let asked_for_more = self
            .timeline
            .iter()
            .rev()
            .take_while(|line| !matches!(line.fact, Fact::Assigned(_)))
            .any(|line| matches!(line.fact, Fact::Held(Refusal::AwaitingApproval { .. })));
        self.state == IncidentState::Resolved
            && self.repaired_by().is_some()
            && !self.ended_half_way()
            && self.handed_over_at().is_none()
            && !asked_for_more
            && !self.has_booted_since_step()
    }

    pub fn has_booted_since_step(&self) -> bool {
        let lines = self.timeline.iter().rev().map(|line| &line.fact);
        lines.take_while(|it| !matches!(it, Fact::Assigned(_))).any(|it| *it == Fact::Booted)
    }

    /// Whether it was repaired, and no person had to start or approve that.
    pub fn was_repaired_automatically(&self) -> bool {
        let is_approval = |fact: &Fact| matches!(fact, Fact::Approved(_, by) | Fact::ApprovedInBrowser(by) if by != STANDING_APPROVER);
        self.was_repaired()
            && !self.is_run_by_hand()
            && !self.timeline.iter().any(|line| is_approval(&line.fact))
    }

    /// An operator has started its runbook, so it is no outage.
    pub const fn is_run_by_hand(&self) -> bool {
        matches!(self.trigger, Trigger::Operator { .. })
    }

    /// When a person first had to take over.
    pub fn handed_over_at(&self) -> Option<Timestamp> {
        let mut lines = self.timeline.iter();
        lines
            .find(|line| matches!(line.fact, Fact::HandedOver(_) | Fact::Denied(..)))
            .map(|line| line.at)
    }

    /// Whether this attempt solved the problem. In a workflow or a ladder, all steps do that together.
    pub fn was_helped_by(&self, attempt: &Attempt) -> bool {
        let is_last = self.repaired_by().is_some_and(|last| last.number == attempt.number);
        let is_last = is_last && !self.has_unknown_credit();
        self.was_repaired() && (is_last || (self.is_staged() && self.succeeded(attempt)))
    }

    /// Whether a notification may have reached a person.
    pub fn has_notified(&self) -> bool {
        let mut calls = self.notices.iter().filter(|notice| notice.news.is_call());
        calls.any(|call| call.done.as_ref().is_some_and(|(_, delivered, _)| delivered.may_be()))
    }
}

impl Ledger {
    /// The incidents that were opened in the last days, newest first.
    pub fn recent_incidents(&self, at: Timestamp, days: u32) -> impl Iterator<Item = &Incident> {
        let is_recent = move |time: Timestamp| at.since(time) < DAY * days;
        // A repair without a quorum is logged when it ends, perhaps days after its beginning.
        let all = self.incidents().values().rev();
        all.take_while(move |one| is_recent(one.closed_at.unwrap_or(one.opened_at)))
            .filter(move |one| is_recent(one.opened_at))
    }

    /// The figures of the last days. Zones and labels are those that the hosts have now.
    pub fn statistics(&self, by: Grouping, at: Timestamp, days: u32) -> BTreeMap<String, Tally> {
        let mut groups: BTreeMap<String, Tally> = BTreeMap::new();
        for incident in self.recent_incidents(at, days) {
            let notified = incident.has_notified();
            for name in groups_of(self, incident, by) {
                groups.entry(name).or_default().count_incident(incident);
            }
            let Some(plan) = &incident.plan else { continue };
            let ran =
                |one: &&Attempt| one.part == Part::Act && one.outcome() != Some(Outcome::Refused);
            for attempt in incident.attempts.iter().filter(ran) {
                let Some(step) = incident.step(attempt.step) else { continue };
                let name = match (by, &step.action, incident.trigger.check()) {
                    (Grouping::Step, _, _) => format!("{}/{}", plan.name, step.name),
                    (Grouping::Plugin, Action::Heal, Some(check)) => check.to_string(),
                    _ => continue,
                };
                groups.entry(name).or_default().add(
                    (attempt.assigned_at, attempt.ended_at),
                    incident.was_helped_by(attempt),
                    notified,
                );
            }
        }
        groups
    }
}

fn groups_of(ledger: &Ledger, incident: &Incident, by: Grouping) -> Vec<String> {
    let member = ledger.roster.current_or_former(incident.peer).into_iter();
    let host = || ledger.roster.name(incident.peer);
    match by {
        Grouping::Runbook => incident.plan.iter().map(|plan| plan.name.to_string()).collect(),
        Grouping::Step | Grouping::Plugin => Vec::new(),
        Grouping::Check => incident.trigger.check().iter().map(ToString::to_string).collect(),
        Grouping::Host => vec![host()],
        Grouping::Zone => member.map(|member| member.zone().to_owned()).collect(),
        Grouping::Label => member
            .flat_map(|member| &member.labels)
            .map(|(key, value)| format!("{key}={value}"))
            .collect(),
        Grouping::Problem => {
            vec![format!("{}/{}", host(), Subject::of(&incident.trigger).name())]
        }
        Grouping::Day => vec![incident.opened_at.to_string().chars().take(10).collect()],
    }
}
