//! The requests on the control socket that are about this host. No remote machine can send them.

use node_changes::{UndoRequest, shortage::UseReport};
use protocol::{
    agent::local_pause::holders::{PauseChange, ProcessId},
    history::Period,
    record::{log_request::SignedLogRequest, pause::Pause},
    types::time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, path::PathBuf, time::Duration};

/// apt must not wait long for an agent that hangs.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);
const CAUSE_WITHIN: Duration = Duration::from_secs(60);
/// A package may go back, and then be installed again.
const UNDO_WITHIN: Duration = Duration::from_secs(1_200);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HostRequest {
    /// The holds that this host obeys.
    OwnHolds,
    /// Whether an automatic update may begin. The `marker` is a path that exists until it has ended.
    UpdateTurn { marker: PathBuf },
    /// Waits until the services have served for the time `lasts`.
    Settle { lasts: Duration, timeout: Duration, except: BTreeSet<String> },
    /// A pause that also holds the messages about the services of this host.
    PauseQuietly(Pause),
    /// The plan of `hearten undo`, with the real lines of the files.
    PreviewUndo(UndoRequest),
    /// Does that, if the preview still has the digest `change`.
    Undo { request: UndoRequest, change: String },
    /// A step of `hearten try`. The answer has the ID of the trial, and its state.
    Trial(TrialRequest),
    /// Looks for the risks of this host now.
    Risks,
    /// Starts or ends the pause of one caller, and leaves those of others alone.
    ChangePause(PauseChange),
    /// What the page of a service shows.
    Service { name: String, host: Option<String>, period: Period },
    /// Who has the disks and the memory of a host.
    Use { host: String },
    /// The last lines that a service of this host has logged. Root could read them anyway.
    OwnLog { service: String },
    /// The same for any host.
    ReadLog(SignedLogRequest),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrialRequest {
    /// Records the host. The `process` is that of the caller.
    Begin { process: ProcessId, accepts_migration: bool },
    /// With the process of the command.
    Runs { id: Timestamp, process: ProcessId },
    /// The caller repeats it until the trial has a result.
    HasEnded { id: Timestamp },
}

impl HostRequest {
    pub(crate) const fn patience(&self) -> Duration {
        match self {
            Self::OwnHolds | Self::UpdateTurn { .. } => ANSWER_WITHIN,
            Self::PauseQuietly(_) | Self::ChangePause(_) | Self::PreviewUndo(_) | Self::Risks => {
                CAUSE_WITHIN
            }
            Self::Trial(_)
            | Self::Use { .. }
            | Self::Service { .. }
            | Self::OwnLog { .. }
            | Self::ReadLog(_) => CAUSE_WITHIN,
            Self::Undo { .. } => UNDO_WITHIN,
            Self::Settle { timeout, .. } => timeout.saturating_add(CAUSE_WITHIN),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TurnView {
    Asking,
    /// With the name of the host that goes first.
    Waiting(String),
    Granted,
    /// It may begin, but must leave these packages out. The sentences say why.
    GrantedWithout {
        packages: Vec<String>,
        sentences: Vec<String>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostUseView {
    pub host: String,
    /// The fullest disks, and then the memory.
    pub resources: Vec<UseReport>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettledView {
    pub host: String,
    pub serves: bool,
    /// How many checks have shown that it serves.
    pub checks: usize,
    /// The check that doesn't pass, its result, and the cause.
    pub check: Option<String>,
    pub summary: String,
    pub cause: String,
}

/// The answer to a change of a pause on the control socket.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedPause {
    pub logged: bool,
    /// What holds the repairs now. It may be the pause of someone else.
    pub in_effect: Option<Pause>,
}
