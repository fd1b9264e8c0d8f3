//! The cause of an incident, as its host has found it.

use node_host::changes::Diagnosis;
use protocol::ledger::incident::Incident;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CauseView {
    pub text: String,
    /// While the incident asks for an undo, only those that it would take back.
    pub differences: Vec<DifferenceView>,
    /// The digest for `hearten approve --change`, while the incident asks for an undo.
    pub change: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DifferenceView {
    pub title: String,
    /// Each begins with `-` or `+`.
    pub lines: Vec<String>,
}

impl CauseView {
    /// Whether its text names this difference and no other, which then needs no title.
    pub fn is_about(&self, difference: &DifferenceView) -> bool {
        self.differences.len() == 1 && self.text.contains(&difference.title)
    }

    /// `None` if the host has nothing to say.
    pub fn of(incident: &Incident, diagnosis: Diagnosis) -> Option<Self> {
        let text = Some(diagnosis.text()).filter(|text| !text.is_empty())?;
        let change = Some(diagnosis.change).filter(|it| !it.is_empty() && incident.asks_for_undo());
        let shown = diagnosis.differences.into_iter().filter(|it| it.is_undone || change.is_none());
        let differences =
            shown.map(|it| DifferenceView { title: it.title, lines: it.lines }).collect();
        Some(Self { text, differences, change })
    }
}
