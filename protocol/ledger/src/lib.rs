//! The replicated state machine: what all hosts agree on.
//!
//! [`Ledger::apply`] changes the state by one log record. It is total and deterministic: it reads
//! no clock, and it answers an unusable record with a [`Refusal`](protocol_types::refusal::Refusal) that names the rule. All limits
//! are checked here, so no leader can exceed them, even if it is outdated or faulty.
//!
//! - [`members`], [`documents`], [`revisions`]: the hosts, and the configuration that operators
//!   wrote. `canary` tries a revision on a few hosts. `voting` tells which hosts may vote.
//! - [`incident`], [`incident_store`], [`recent_repairs`]: incidents, and what was done about them. `stories` has
//!   what people were told about them.
//! - [`jobs`], [`alerts`], [`stream_offsets`], [`agentless_hosts`]: reports from other systems.
//! - [`repair_rules`], [`storm_brake`], `default_limits`, `rollout`, `locks`: whether a repair
//!   may start.
//! - [`pauses`], [`replacements`], [`renames`]: hosts that pause their repairs, are installed anew, or
//!   get another name.
//! - `clock_correction`: how the time of the log goes back after a wrong clock.
//! - [`past`], [`track_record`]: what happened in earlier incidents, for rehearsals and for trust in a runbook.
//! - [`budgets`]: which hosts may repair themselves without a quorum.
//! - [`alert_silences`]: which incidents a silence covers.
//! - [`Mesh`], [`proposals`]: what each operator may do, and changes that wait for a review.
//! - [`record_limits`]: how large the records of members can be.
//! - [`topology`], `gossip_core`, [`mod@slice`]: how a large mesh is divided, and what its members know.
//!   `whole` lists what they don't know.
//! - `snapshot`: how the ledger is stored in each format.
//! - [`apply`]: passes each record to its feature, and applies those about incidents.
//!
//! In the folder of a feature, `mod.rs` has its state, `rules.rs` its queries, and `apply.rs` its records.
//! Each method of [`Ledger`] is in the module of its feature.

pub mod agentless_hosts;
mod alert_hosts;
pub mod alert_silences;
pub mod alerts;
pub mod announcements;
pub mod apply;
mod blast_radius;
pub mod budgets;
mod canary;
pub mod change_description;
pub mod change_impact;
pub mod changes;
pub mod clock_correction;
pub(crate) mod default_limits;
pub mod documents;
pub mod first_restart;
mod former_members;
pub mod gossip_core;
mod guards;
pub mod history_size;
pub mod hold_back;
mod host_names;
mod host_table;
pub mod ignored;
pub mod incident;
mod incident_numbers;
pub mod incident_store;
pub mod jobs;
mod local_starts;
mod locks;
pub mod members;
pub mod name_labels;
mod old_hosts;
pub mod outcome;
mod outline;
pub mod overtaken;
pub mod package_holds;
pub mod past;
pub mod pauses;
mod permissions;
pub mod proposals;
pub mod recent_repairs;
pub mod record_limits;
mod recovery_time;
pub mod renames;
mod repair_credit;
pub mod repair_results;
pub mod repair_rules;
pub mod replacements;
pub mod revisions;
pub mod rollback_proof;
mod rollout;
mod service_hours;
pub mod shared_check;
pub mod shared_undos;
mod short_gaps;
pub mod slice;
mod snapshot;
pub mod standing_approvals;
pub mod statistics;
pub mod step_facts;
mod stories;
pub mod storm_brake;
pub mod stream_offsets;
pub mod topology;
pub mod track_record;
pub mod viewpoints;
mod voting;
pub mod whole;

use crate::incident_store::IncidentStore;
use documents::DocumentStore;
use incident::{Incident, Notice};
use members::Roster;
use protocol_documents::{MeshSettings, Selector};
use protocol_records::{
    Position,
    operator_command::SignedOrder,
    token::{TokenGrant, TokenId},
    updates::Trials,
};
use protocol_types::{
    id::{IncidentId, Labels, Name, PeerId},
    recurrence::Recurrence,
    risk::RiskId,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub use outline::Outline;
pub use permissions::Mesh;
pub use record_limits::may_forward;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    pub grant: TokenGrant,
    /// The order that created it. It proves that the hosts that join may vote.
    pub order: SignedOrder,
    /// How many peers have joined with it.
    pub used: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Freeze {
    pub since: Timestamp,
    pub reason: String,
}

/// A maintenance window that an operator started. Nothing is repaired on its peers in the meantime.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaintenanceWindow {
    /// If empty, `selector` chooses the peers.
    pub peers: Vec<PeerId>,
    pub selector: Selector,
    pub since: Timestamp,
    pub until: Timestamp,
    pub reason: String,
}

impl MaintenanceWindow {
    pub fn is_for(&self, peer: PeerId, labels: &Labels) -> bool {
        if self.peers.is_empty() { self.selector.fits(labels) } else { self.peers.contains(&peer) }
    }
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Ledger {
    format: protocol_types::format::Format,
    position: Position,
    last_at: Timestamp,
    mesh: Option<Mesh>,
    roster: Roster,
    tokens: BTreeMap<TokenId, Token>,
    pub documents: DocumentStore,
    /// During a canary: the documents of all other hosts, without their history.
    stable: Option<DocumentStore>,
    pub incidents: IncidentStore,
    frozen: Option<Freeze>,
    approved_upgrade: Option<SignedOrder>,
    proposals: BTreeMap<String, proposals::OpenProposal>,
    spent_orders: BTreeMap<u64, Timestamp>,
    windows: BTreeMap<Name, MaintenanceWindow>,
    silences: BTreeMap<Name, alert_silences::StoredSilence>,
    /// Set while too many peers are silent at once. Neighbors then do not act on silent peers.
    brake: Option<storm_brake::Brake>,
    /// When an operator last unfroze the mesh or closed a storm.
    storm_reset_at: Timestamp,
    alerts: alerts::Alerts,
    job_store: jobs::JobStore,
    streams: stream_offsets::Streams,
    agentless_hosts: agentless_hosts::AgentlessHosts,
    changes: changes::Changes,
    /// By host and check.
    budgets: BTreeMap<(PeerId, Name), budgets::Budget>,
    repair_results: repair_results::RepairResults,
    pauses: BTreeMap<PeerId, pauses::HostPauses>,
    /// By the host that is replaced.
    replacements: BTreeMap<PeerId, replacements::Replacement>,
    correction: Option<clock_correction::Correction>,
    /// The index of the record with which the mesh reached format 6.
    format_6_index: u64,
    history_growth: history_size::Growth,
    /// The operators who may call from outside the mesh.
    remote_operators: BTreeSet<Name>,
    /// The orders that hosts have not carried out yet.
    renames: BTreeMap<PeerId, SignedOrder>,
    hold_store: package_holds::HoldStore,
    /// The number of the latest start without a quorum that each host has logged.
    local_starts: BTreeMap<PeerId, (u64, u64)>,
    /// While fewer hosts may vote than before: how many did, and when the latest vote was lost.
    lost_votes: Option<(u32, Timestamp)>,
    cut_off: Option<storm_brake::CutOff>,
    undo_questions: shared_undos::Questions,
    trials: Trials,
    /// The last format before 9. A mesh that was founded later has none.
    upgraded_from: Option<protocol_types::format::Format>,
    hidden_names: name_labels::HiddenNames,
    /// When the latest manual pause of each host began.
    paused_at: BTreeMap<PeerId, Timestamp>,
    /// Oldest first.
    approval_uses: BTreeMap<PeerId, Vec<standing_approvals::Use>>,
    /// The repairs that have helped, by their series and host.
    recurrences: BTreeMap<(Name, PeerId), Recurrence>,
    /// Each with whether it was near.
    said_risks: BTreeMap<(PeerId, RiskId), bool>,
    /// When the week of the next letter began.
    week_began_at: Option<Timestamp>,
    /// What people have last got about the latest incidents.
    stories: BTreeMap<IncidentId, protocol_story::Story>,
    /// The next incident gets the number after this one.
    last_incident: IncidentId,
    /// Only a slice has one.
    outline: Option<Box<Outline>>,
}

impl Ledger {
    /// The position of the last log entry that was applied.
    pub const fn position(&self) -> Position {
        self.position
    }

    /// The ledger's own time: the latest timestamp of any record.
    pub const fn last_at(&self) -> Timestamp {
        self.last_at
    }

    /// `None` for a whole ledger.
    pub fn outline(&self) -> Option<&Outline> {
        self.outline.as_deref()
    }

    /// The number of members, rounded up to a power of two. So it rarely changes in a slice.
    pub fn rough_size(&self) -> usize {
        let hosts = self.roster.topology();
        self.outline()
            .map_or((hosts.running + hosts.stopped.len()).next_power_of_two(), |it| it.members)
    }

    /// A slice can't apply records, and must never be stored or sent in place of a ledger.
    pub const fn is_slice(&self) -> bool {
        self.outline.is_some()
    }

    pub const fn mesh(&self) -> Option<&Mesh> {
        self.mesh.as_ref()
    }

    pub const fn roster(&self) -> &Roster {
        &self.roster
    }

    pub const fn documents(&self) -> &DocumentStore {
        &self.documents
    }

    /// Every incident, oldest first.
    pub const fn incidents(&self) -> &BTreeMap<IncidentId, Incident> {
        &self.incidents.all
    }

    /// Oldest first.
    pub fn open_incidents(&self) -> impl Iterator<Item = &Incident> {
        self.incidents.open_incidents()
    }

    /// The notifications that are due, oldest incident first.
    pub fn notices_due(&self) -> impl Iterator<Item = (IncidentId, &Notice)> {
        self.incidents.notices_due()
    }

    pub const fn incident_store(&self) -> &IncidentStore {
        &self.incidents
    }

    pub fn settings(&self) -> &MeshSettings {
        self.documents.settings()
    }

    /// The latest order that approves a binary.
    pub const fn approved_upgrade(&self) -> Option<&SignedOrder> {
        self.approved_upgrade.as_ref()
    }

    /// The operators who may call from outside the mesh.
    pub const fn remote_operators(&self) -> &BTreeSet<Name> {
        &self.remote_operators
    }

    /// Set while the mesh is frozen.
    pub const fn frozen(&self) -> Option<&Freeze> {
        self.frozen.as_ref()
    }

    /// What operators have done recently.
    pub const fn changes(&self) -> &changes::Changes {
        &self.changes
    }

    pub const fn memory(&self) -> &recent_repairs::Memory {
        &self.incidents.memory
    }
}
