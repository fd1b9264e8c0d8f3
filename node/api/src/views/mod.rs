//! The data that commands show, as JSON.
//!
//! Pure functions create each answer from the agent's knowledge and the time. Commands read it
//! back into the same types. New fields can be added at any time. Removing a
//! field, or changing its meaning, breaks scripts. The types of the listings also generate the
//! OpenAPI document, with their comments.

mod agentless_hosts;
pub mod alerts;
pub mod audit;
pub mod cause;
pub mod check_history;
pub mod checks;
mod concerns;
pub mod coverage;
pub mod discovery;
mod document_diff;
mod document_warnings;
pub mod documents;
pub mod envelope;
pub mod full_status;
pub mod holds;
mod incident;
pub mod incident_row;
pub mod jobs;
mod mesh;
pub mod old_recipes;
pub mod past;
mod peer;
pub mod protection;
pub mod risks;
pub mod runbooks;
pub mod secrets;
pub mod service;
pub mod service_names;
mod service_warnings;
pub mod services;
pub mod small_mesh;
pub mod standing_approvals;
mod statistics;
mod status;
pub mod streams;
#[cfg(any(test, feature = "fixtures"))]
#[allow(clippy::unwrap_used, reason = "only tests use this module")]
pub mod test_fixtures;
pub mod time_zones;
pub mod trigger;

pub use agentless_hosts::AgentlessRow;
pub(crate) use agentless_hosts::agentless_hosts;
pub use alerts::{AlertRow, alert_rows, alerts};
pub use checks::{CheckRow, checks};
pub(crate) use document_diff::difference;
pub use document_diff::{DiffRow, DifferenceView, RollbackView, unified_diff};
pub use documents::{DocumentRow, document, documents, history};
pub use documents::{PreviewView, TouchView};
pub use envelope::SCHEMA;
pub use incident::StepOutputView;
pub use incident::{
    EvidenceTextView, EvidenceView, ExplanationView, IncidentView, NotificationRow, Sentence,
    TimelineRow, WhyNotView,
};
pub(crate) use incident::{explain, incident, incidents, why_not};
pub use incident_row::{AttemptRow, IncidentRow, NextStep, WaitingView};
pub use jobs::JobRow;
pub use jobs::pause as pause_job;
pub use jobs::row as job_row;
pub use jobs::state as state_of_job;
pub use jobs::{job, jobs};
pub(crate) use mesh::members;
pub use mesh::{
    AppliedView, CountersView, GroupView, MemberRow, MeshView, NotifierTestView, OpenedView,
    PausedView,
};
pub use mesh::{FullMeshView, effect, mesh_address};
pub(crate) use peer::peer;
pub use peer::{Health, PeerRow, PeerState, PeerView, ResultRow, Role, SilenceView};
pub use peer::{find_peer, peers};
pub use runbooks::{MaintenanceRow, RunbookRow};
pub use runbooks::{maintenances, plan, runbooks};
pub use statistics::{ChangeRow, GroupingError, StatsRow, changes, grouping, stats};
pub use status::{FrozenView, StatusView};
pub use streams::streams;
pub use trigger::TriggerView;
