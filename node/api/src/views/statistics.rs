//! Statistics of repairs, and the changes by operators, as JSON.

use crate::views::envelope::{Row, list};
use protocol::{
    agent::Agent,
    ledger::statistics::Grouping,
    types::time::{Timestamp, format_span},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::cmp::Reverse;

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct StatsRow {
    pub name: String,
    /// The number of incidents, or of attempts for a step or a plugin.
    pub count: u32,
    /// How many of them solved the problem.
    pub helped: u32,
    /// In how many of them a person was notified.
    pub notified: u32,
    /// The average duration of those that have ended.
    pub mean: Option<String>,
    pub mean_seconds: Option<f64>,
    #[schemars(with = "super::envelope::Time")]
    pub last: Timestamp,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ChangeRow {
    #[schemars(with = "super::envelope::Time")]
    pub at: Timestamp,
    /// The name of a browser, or the first digits of a key.
    pub operator: String,
    /// The host that received the command.
    pub host: String,
    /// A fixed word, such as `apply`, `approve` or `freeze`.
    pub kind: String,
    /// The incident, host, runbook, maintenance, revision or version. It can be empty.
    pub subject: String,
    pub reason: String,
}

impl Row for StatsRow {
    const LIST: &str = "stats";
}

impl Row for ChangeRow {
    const LIST: &str = "changes";
}

#[derive(Debug, thiserror::Error)]
pub enum GroupingError {
    #[error("use one of {}", Grouping::WORDS.map(|(name, _)| name).join(", "))]
    Unknown,
}

/// Reads the value of `--by`.
pub fn grouping(text: &str) -> Result<Grouping, GroupingError> {
    let found = Grouping::WORDS.into_iter().find(|(name, _)| *name == text);
    found.map(|(_, by)| by).ok_or(GroupingError::Unknown)
}

/// The most frequent first. Days are sorted by date.
pub fn stats(agent: &Agent, by: Grouping, at: Timestamp, days: u32) -> Value {
    let mut groups: Vec<_> = agent.ledger().statistics(by, at, days).into_iter().collect();
    if by != Grouping::Day {
        groups.sort_by_key(|(_, tally)| Reverse(tally.count));
    }
    let rows = groups.into_iter().map(|(name, tally)| StatsRow {
        name,
        count: tally.count,
        helped: tally.helped,
        notified: tally.notified,
        mean: tally.mean().map(format_span),
        mean_seconds: tally.mean().map(|mean| mean.as_secs_f64()),
        last: tally.last,
    });
    list(rows)
}

/// Newest first.
pub fn changes(agent: &Agent) -> Value {
    let rows = agent.ledger().changes().newest_first().map(|change| ChangeRow {
        at: change.at,
        operator: change.operators(),
        host: change.host.clone(),
        kind: change.kind.as_str().to_owned(),
        subject: change.subject.clone(),
        reason: change.reason.clone(),
    });
    list(rows)
}
