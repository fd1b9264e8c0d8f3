//! The cause of an incident, as its host has found it.

use node_changes::Diagnosis;
use protocol::{
    ledger::{Ledger, incident::Incident, shared_undos::rules::SharedUndo},
    story::Remedy,
    types::{id::IncidentId, shared_change::EditId, time::Timestamp},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CauseView {
    pub text: String,
    /// While the incident asks for an undo, only those that it would take back.
    pub differences: Vec<DifferenceView>,
    /// The digest for `hearten approve --change`, while the incident asks about an undo, a cleanup or a block.
    pub change: Option<String>,
    /// Whether its host offers something against a shortage, and no undo.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_relief: bool,
    /// The approval that undoes this change on all hosts that ask about it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared: Option<SharedUndoView>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedUndoView {
    pub incident: IncidentId,
    pub change: String,
    pub hosts: Vec<String>,
    /// The hosts that it covers if it names the explained incident instead.
    pub hosts_so_far: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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
        let is_relief = matches!(diagnosis.findings.remedy, Some(Remedy::Relief(_)));
        let change =
            Some(diagnosis.change).filter(|it| !it.is_empty() && incident.asks_about_offer());
        let shown = diagnosis.differences.into_iter().filter(|it| it.is_undone || change.is_none());
        let differences =
            shown.map(|it| DifferenceView { title: it.title, lines: it.lines }).collect();
        Some(Self { text, differences, change, is_relief, shared: None })
    }

    #[must_use]
    pub fn with_other_hosts(
        self,
        ledger: &Ledger,
        incident: &Incident,
        shown: Option<EditId>,
        at: Timestamp,
    ) -> Self {
        let hosts = |undo: &SharedUndo<'_>| {
            undo.incidents().map(|it| ledger.roster().name(it.peer)).collect()
        };
        let shared = ledger
            .undo_everywhere(incident.id, shown, at)
            .filter(|_| self.change.is_some())
            .map(|all| SharedUndoView {
                incident: all.last.id,
                change: all.edit.to_string(),
                hosts: hosts(&all),
                hosts_so_far: ledger
                    .undo_up_to(incident.id, at)
                    .as_ref()
                    .map(hosts)
                    .unwrap_or_default(),
            });
        Self { shared, ..self }
    }
}
