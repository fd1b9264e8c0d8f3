//! Active alerts as JSON.

use crate::views::envelope::{Row, list};
use protocol::{
    agent::Agent,
    document::Probe,
    types::{alert::Alert, id::Labels, time::Timestamp},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AlertRow {
    pub id: String,
    pub name: Option<String>,
    /// The host as the sender names it. Each check decides which host of the mesh that is.
    pub host: Option<String>,
    pub labels: Labels,
    pub summary: String,
    #[schemars(with = "super::envelope::Time")]
    pub starts_at: Timestamp,
    /// The end that the sender announced, if it did.
    #[schemars(with = "Option<super::envelope::Time>")]
    pub ends_at: Option<Timestamp>,
    /// When the alert ends if it isn't repeated.
    #[schemars(with = "super::envelope::Time")]
    pub until: Timestamp,
    #[schemars(with = "super::envelope::Time")]
    pub since: Timestamp,
    pub checks: Vec<String>,
}

impl Row for AlertRow {
    const LIST: &str = "alerts";
}

/// The answer to `hearten alert raise` and `hearten alert clear`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReportedAlertView {
    pub schema: u32,
    pub id: String,
    pub active: bool,
    /// False if the mesh knew it already.
    pub changed: bool,
}

pub fn alerts(agent: &Agent, at: Timestamp) -> Value {
    list(alert_rows(agent, at))
}

/// Sorted by id.
pub fn alert_rows(agent: &Agent, at: Timestamp) -> impl Iterator<Item = AlertRow> {
    let firing = agent.ledger().alerts().firing(at);
    firing.map(|(id, firing)| {
        let Alert { labels, summary, starts_at, ends_at } = &firing.alert;
        AlertRow {
            id: id.to_string(),
            name: labels.get("alertname").cloned(),
            host: labels.get("host").or_else(|| labels.get("instance")).cloned(),
            labels: labels.clone(),
            summary: summary.clone(),
            starts_at: *starts_at,
            ends_at: *ends_at,
            until: firing.until(),
            since: firing.since,
            checks: checks_by(agent, &firing.alert),
        }
    })
}

/// The checks that fail because of an alert, such as `exporter-down on web-1`.
fn checks_by(agent: &Agent, alert: &Alert) -> Vec<String> {
    let ledger = agent.ledger();
    let mut found = Vec::new();
    for check in ledger.documents().checks() {
        let Probe::Alert(probe) = &check.probe else { continue };
        let hosts = ledger.roster().hosts().filter(|(_, member)| {
            check.selector.fits(&member.labels) && ledger.alert_fits(probe, alert, member)
        });
        found.extend(hosts.map(|(_, member)| format!("{} on {}", check.name, member.info().name)));
    }
    found
}
