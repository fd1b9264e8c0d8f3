//! The faults that do no harm yet.

use crate::concern::{Area, Concern, Level};
use protocol::{
    agent::{
        Agent,
        risks::{HostRisk, known_risks},
    },
    types::risk::Risk,
};
use serde::{Deserialize, Serialize};

/// One fault on thousands of hosts must not fill an answer.
const ROWS_MAX: usize = 500;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RiskRow {
    pub host: String,
    /// For `hearten ignore`.
    pub id: String,
    /// `start`, `boot`, `certificate` or `shortage`.
    pub kind: String,
    pub subject: String,
    pub effect: String,
    pub cause: String,
    /// It may be empty.
    pub command: String,
    pub near: bool,
    /// A reboot would run into it.
    pub at_reboot: bool,
}

/// The result of a fresh look.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RisksView {
    pub risks: Vec<RiskRow>,
    /// Each says what could not be checked.
    pub unchecked: Vec<String>,
}

impl RiskRow {
    pub fn of(host: &str, risk: &Risk) -> Self {
        let Risk { id, kind, subject, effect, cause, command, is_near } = risk.bounded();
        Self {
            host: host.to_owned(),
            id: id.to_string(),
            kind: kind.as_str().to_owned(),
            subject,
            effect,
            cause,
            command,
            near: is_near,
            at_reboot: kind.is_met_by_reboot(),
        }
    }

    /// Those in the reports of the hosts, the most urgent first.
    pub fn all(agent: &Agent) -> Vec<Self> {
        let all = known_risks(agent.context()).into_iter().take(ROWS_MAX);
        all.map(|HostRisk { host, risk, .. }| Self::of(&host, &risk)).collect()
    }

    pub fn concern(&self) -> Concern {
        let summary = format!("{} ({})", self.headline(), self.id);
        let concern = Area::Services.warning(summary, &self.command).because(&self.cause);
        Concern { level: Level::Risk, ..concern }.in_status(format!("risk: {}", self.headline()))
    }

    pub fn headline(&self) -> String {
        format!("{} on {}", self.effect, self.host)
    }
}
