//! Runbooks, dry runs and maintenance as JSON.

use crate::views::envelope::{Row, SCHEMA, list};
use protocol::{
    agent::Agent,
    document::{On, Runbook, Schedule},
    explain::dry_run,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{IncidentId, Labels, Name, PeerId},
        refusal::Refusal,
        time::{Timestamp, format_span},
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RunbookRow {
    #[schemars(with = "String")]
    pub name: Name,
    pub on: String,
    pub mode: String,
    pub steps: Vec<String>,
    /// The number of hosts that it can repair.
    pub hosts: usize,
    pub severity: Option<String>,
    pub owner: Option<String>,
    pub revision: u64,
    #[schemars(with = "Vec<String>")]
    pub open: Vec<IncidentId>,
    /// The hosts that may run it without a quorum.
    pub budgets: Vec<String>,
}

impl Row for RunbookRow {
    const LIST: &str = "runbooks";
}

impl RunbookRow {
    pub fn of(agent: &Agent, runbook: &Runbook) -> Self {
        let ledger = agent.ledger();
        let check = runbook.on.check().and_then(|check| ledger.documents().check(check));
        let name = &runbook.name;
        let key = DocumentKey { kind: DocumentKind::Runbook, name: name.clone() };
        let uses_it = |plan: &Runbook| plan.name == *name;
        let open = ledger.open_incidents().filter(|one| one.plan.as_ref().is_some_and(uses_it));
        Self {
            name: name.clone(),
            on: match &runbook.on {
                On::Check(check) => format!("check {check}"),
                On::Peer(silence) => format!("host {}", silence.as_str()),
                On::Ladder(ladder) => format!("ladder {ladder}"),
                On::Operator => "operator".to_owned(),
            },
            mode: runbook.mode.as_str().to_owned(),
            steps: runbook.steps.iter().map(|step| step.name.clone()).collect(),
            hosts: ledger
                .roster()
                .selected(&runbook.selector)
                .filter(|(_, host)| check.is_none_or(|check| check.selector.fits(&host.labels)))
                .count(),
            severity: runbook.severity.map(|severity| severity.as_str().to_owned()),
            owner: runbook.owner.clone(),
            revision: ledger.documents().origin(&key).unwrap_or(0),
            open: open.map(|incident| incident.id).collect(),
            budgets: ledger
                .reserved()
                .filter(|budget| budget.incident.plan.as_ref().is_some_and(uses_it))
                .map(|budget| ledger.roster().name(budget.incident.peer))
                .collect(),
        }
    }
}

pub fn runbooks(agent: &Agent) -> Value {
    list(agent.ledger().documents().runbooks().map(|one| RunbookRow::of(agent, one)))
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PlanView {
    pub schema: u32,
    pub runbook: Name,
    pub host: String,
    pub steps: Vec<StepRow>,
    /// All rules, in the order in which they are checked.
    pub rules: Vec<RuleRow>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StepRow {
    pub step: String,
    pub does: String,
    pub by: String,
    pub notes: Vec<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RuleRow {
    pub rule: String,
    /// Whether it permits the first step.
    pub permits: bool,
    pub reason: Option<String>,
}

/// A dry run: what a runbook would do now, according to this host's knowledge.
///
/// # Errors
/// The [`Refusal`] that a real run would get.
pub fn plan(agent: &Agent, runbook: &Name, peer: PeerId, at: Timestamp) -> Result<Value, Refusal> {
    let plan = dry_run::plan(agent.ledger(), runbook, peer, at)?;
    let steps = plan.steps.into_iter().map(|step| StepRow {
        step: step.step,
        does: step.does,
        by: step.by.to_owned(),
        notes: step.notes,
    });
    let rules = plan.answers.iter().map(|answer| {
        let reason = answer.refusal.as_ref().map(ToString::to_string);
        RuleRow { rule: answer.rule.to_owned(), permits: reason.is_none(), reason }
    });
    Ok(json!(PlanView {
        schema: SCHEMA,
        runbook: runbook.clone(),
        host: agent.ledger().roster().name(peer),
        steps: steps.collect(),
        rules: rules.collect()
    }))
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MaintenanceRow {
    pub name: String,
    /// `once`, a period, or a cron expression with its time zone and duration.
    pub when: String,
    /// The origin: `document`, `order` or `silence`.
    pub from: String,
    #[schemars(with = "Option<super::envelope::Time>")]
    pub until: Option<Timestamp>,
    /// For a silence, these are the hosts that it may cover. Its matchers decide for each incident.
    pub hosts: usize,
    /// The covered hosts in words. A few hosts are listed by name.
    pub covers: String,
    pub reason: String,
}

impl Row for MaintenanceRow {
    const LIST: &str = "maintenances";
}

impl MaintenanceRow {
    fn covering(mut self, agent: &Agent, covers: impl Fn(PeerId, &Labels) -> bool) -> Self {
        let roster = agent.ledger().roster();
        let named = roster.hosts().filter(|(peer, member)| covers(*peer, &member.labels));
        let mut names: Vec<&str> = named.map(|(_, member)| member.info().name.as_str()).collect();
        names.sort_unstable();
        self.hosts = names.len();
        self.covers = in_words(&names, roster.hosts().count());
        self
    }

    /// Maintenance from documents, sorted by name, and then orders and silences that are not over.
    pub(super) fn all(agent: &Agent, at: Timestamp) -> Vec<Self> {
        let ledger = agent.ledger();
        let row = |name: &Name, when: String, from: &str, until, reason: &str| Self {
            name: name.to_string(),
            when,
            from: from.to_owned(),
            until,
            hosts: 0,
            covers: String::new(),
            reason: reason.to_owned(),
        };
        let written = ledger.documents().maintenances().map(|window| {
            let when = match &window.schedule {
                Schedule::Once { from, until } => format!("{from} to {until}"),
                Schedule::Recurring { cron, time_zone, lasts } => {
                    format!("{cron} {time_zone}, {}", format_span(*lasts))
                }
            };
            let until = window.schedule.covers(at);
            row(&window.name, when, "document", until, &window.reason)
                .covering(agent, |_, labels| window.selector.fits(labels))
        });
        let ordered = ledger.whole().into_iter().flat_map(|whole| whole.windows());
        let ordered = ordered.filter(|(_, window)| window.until > at);
        let ordered = ordered.map(|(name, window)| {
            row(name, "once".to_owned(), "order", Some(window.until), &window.reason)
                .covering(agent, |peer, labels| window.is_for(peer, labels))
        });
        let policy = ledger.settings().silences.as_ref();
        let silences = ledger.whole().into_iter().flat_map(|whole| whole.silences().values());
        let silences = silences.map(|stored| &stored.silence);
        let silences = silences.filter(|silence| silence.ends_at > at).map(|silence| {
            let when = format!("{} to {}", silence.starts_at, silence.ends_at);
            let until = silence.is_active(at).then_some(silence.ends_at);
            let row = row(&silence.id, when, "silence", until, &silence.reason())
                .covering(agent, |_, labels| {
                    policy.as_ref().is_some_and(|it| it.selector.fits(labels))
                });
            Self { covers: silence.conditions(), ..row }
        });
        written.chain(ordered).chain(silences).collect()
    }
}

pub fn maintenances(agent: &Agent, at: Timestamp) -> Value {
    list(MaintenanceRow::all(agent, at))
}

/// How many hosts are listed by name. More don't fit into a line.
const NAMED_MAX: usize = 4;

fn in_words(names: &[&str], all: usize) -> String {
    match names.len() {
        0 => "no host at the moment".to_owned(),
        count if count == all && count > 1 => format!("all {count} hosts"),
        1..=NAMED_MAX => names.join(", "),
        count => format!("{count} hosts"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_hosts_are_named_and_many_are_counted() {
        for (names, all, reported) in [
            (&[][..], 3, "no host at the moment"),
            (&["h1"], 1, "h1"),
            (&["h1", "h2"], 3, "h1, h2"),
            (&["h1", "h2"], 2, "all 2 hosts"),
            (&["h1", "h2", "h3", "h4", "h5"], 9, "5 hosts"),
        ] {
            assert_eq!(in_words(names, all), reported);
        }
    }
}
