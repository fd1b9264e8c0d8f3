//! An incident in a list.

use super::trigger::TriggerView;
use crate::views::envelope::Row;
use protocol::{
    agent::Agent,
    explain::{self, dry_run::planned},
    ledger::incident::{Attempt, Fact, Incident},
    story::Brief,
    types::{
        id::{IncidentId, Name},
        incident_state::IncidentState,
        time::Timestamp,
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct IncidentRow {
    #[schemars(with = "String")]
    pub id: IncidentId,
    /// `open`, `acting`, `verifying`, `waiting`, `resolved`, `handed-over` or `closed`.
    pub state: String,
    /// Why nothing runs now.
    pub waiting: Option<WaitingView>,
    /// The same reason as a sentence, for people.
    pub waiting_for: Option<String>,
    pub next: Option<NextStep>,
    pub acknowledged_by: Option<String>,
    pub failed_notification: Option<String>,
    pub host: String,
    /// Such as `shop was down`.
    #[serde(default)]
    pub effect: String,
    /// The fact that says most about the cause. It can be empty.
    #[serde(default)]
    pub cause: String,
    /// What has ended it, such as `ended by a restart`.
    #[serde(default)]
    pub cure: Option<String>,
    /// `critical`, `warning` or `info`.
    pub severity: String,
    pub owner: Option<String>,
    #[schemars(with = "Option<String>")]
    pub runbook: Option<Name>,
    /// The cause. Its other fields depend on `kind`.
    #[schemars(with = "Value", extend("type" = "object", "required" = ["kind", "since"]))]
    pub trigger: TriggerView,
    #[schemars(with = "super::envelope::Time")]
    pub opened_at: Timestamp,
    #[schemars(with = "Option<super::envelope::Time>")]
    pub closed_at: Option<Timestamp>,
    pub attempts: Vec<AttemptRow>,
    pub has_evidence: bool,
    /// The other open incident that stands for the same outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub part_of: Option<IncidentId>,
}

impl Row for IncidentRow {
    const LIST: &str = "incidents";
}

/// A change, or a crash that has no incident.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EventRow {
    pub at: Timestamp,
    pub host: String,
    pub what: String,
}

impl Row for EventRow {
    const LIST: &str = "events";
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct WaitingView {
    /// A fixed word, such as `cooldown`, `frozen`, `person` or `no-quorum`.
    pub code: String,
    /// The figures of the rule, such as `limit` and `in_flight`.
    pub parameters: Map<String, Value>,
    /// When the wait ends by itself.
    #[schemars(with = "Option<super::envelope::Time>")]
    pub until: Option<Timestamp>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct NextStep {
    pub step: String,
    /// What it does, in words.
    pub does: String,
    /// `affected`, `neighbor` or `leader`.
    pub by: String,
    /// The host that it acts on. In a ladder, this can differ from the host of the incident.
    pub target: String,
    /// Its position in the runbook, from 0.
    pub index: u32,
    /// If it waits for approval: when the request expires.
    #[schemars(with = "Option<super::envelope::Time>")]
    pub approve_until: Option<Timestamp>,
    /// Whether it undoes a change, which its approval has to name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undoes: bool,
    /// Whether its approval has to name what the host offers, as for an undo, a cleanup or a block.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_change: bool,
    /// What `hearten approve --always` would sign.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    standing_approval: Option<super::standing_approvals::ApprovalSubject>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AttemptRow {
    pub number: u32,
    pub step: String,
    pub worker: String,
    /// Missing while the attempt may still act.
    pub outcome: Option<String>,
    /// Whether it solved the problem.
    pub helped: bool,
    pub exit_code: Option<i32>,
    #[schemars(with = "super::envelope::Time")]
    pub assigned_at: Timestamp,
    #[schemars(with = "Option<super::envelope::Time>")]
    pub started_at: Option<Timestamp>,
    /// When it ended, or was given up.
    #[schemars(with = "Option<super::envelope::Time>")]
    pub finished_at: Option<Timestamp>,
    /// After this time, it can no longer act.
    #[schemars(with = "super::envelope::Time")]
    pub until: Timestamp,
    /// What it printed. Only the answer about a single incident has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub output: Option<String>,
}

impl IncidentRow {
    pub fn of(agent: &Agent, incident: &Incident, at: Timestamp) -> Self {
        let waiting =
            explain::waiting(agent.ledger(), incident, agent.context().acting_leader(), at);
        let waiting = waiting.filter(|_| incident.state != IncidentState::Acting);
        let continues = waiting.is_some() && incident.state != IncidentState::HandedOver;
        let next = incident.next_step().filter(|_| continues).map(|step| {
            let (plan, target) =
                (planned(step), agent.ledger().roster().name(incident.target_of(step)));
            let index = incident.next_step_index;
            let approve_until =
                incident.asked.filter(|asked| asked.step == index).map(|asked| asked.until);
            NextStep {
                step: plan.step,
                does: plan.does,
                undoes: step.is_undo(),
                needs_change: step.names_offer(),
                standing_approval: super::standing_approvals::ApprovalSubject::of(agent, incident),
                by: plan.by.to_owned(),
                target,
                index,
                approve_until,
            }
        });
        let Brief { what, cause, cure, .. } = agent.context().brief_of(incident, at);
        Self {
            id: incident.id,
            effect: what,
            cause,
            cure,
            state: incident.state.as_str().to_owned(),
            waiting: waiting.as_ref().map(|waiting| {
                // Serde writes the fields of a rule below the name of its variant.
                let fields = json!(waiting.rule)
                    .as_object()
                    .and_then(|rule| rule.values().next()?.as_object().cloned());
                WaitingView {
                    code: waiting.code.to_owned(),
                    parameters: fields.unwrap_or_default(),
                    until: waiting.until,
                }
            }),
            waiting_for: waiting.map(|waiting| waiting.text),
            next,
            acknowledged_by: incident.timeline.iter().rev().find_map(|line| {
                if let Fact::Acknowledged(by) = &line.fact { Some(by.clone()) } else { None }
            }),
            failed_notification: failed_notification(agent, incident),
            host: agent.ledger().roster().name(incident.peer),
            severity: incident.severity.as_str().to_owned(),
            owner: incident.owner.clone(),
            runbook: incident.plan.as_ref().map(|plan| plan.name.clone()),
            trigger: TriggerView::of(agent, &incident.trigger),
            opened_at: incident.opened_at,
            closed_at: incident.closed_at,
            part_of: protocol::agent::leader::outages::leading_incident(agent.context(), incident),
            has_evidence: incident.evidence.as_ref().is_some_and(|evidence| evidence.bytes > 0),
            attempts: incident.attempts.iter().map(|one| attempt(agent, incident, one)).collect(),
        }
    }
}

/// Which notifications about an open incident failed, and why.
pub(super) fn failed_notification(agent: &Agent, incident: &Incident) -> Option<String> {
    agent.context().undelivered(incident).filter(|_| !incident.state.is_over())
}

fn attempt(agent: &Agent, incident: &Incident, attempt: &Attempt) -> AttemptRow {
    let (report, step) = (attempt.report.as_ref(), incident.step(attempt.step));
    AttemptRow {
        number: attempt.number,
        step: step.map_or_else(|| attempt.step.to_string(), |step| step.name.clone()),
        worker: agent.ledger().roster().name(attempt.worker),
        outcome: attempt.outcome().map(|outcome| outcome.as_str().to_owned()),
        helped: incident.was_helped_by(attempt),
        exit_code: report.and_then(|report| report.exit_code),
        assigned_at: attempt.assigned_at,
        started_at: report.and_then(|report| report.started_at),
        finished_at: report.map(|report| report.finished_at).or(attempt.ended_at),
        until: attempt.until,
        output: None,
    }
}
