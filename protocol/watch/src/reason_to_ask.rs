//! Why a person has to decide about a start, a restart or a reload.

use crate::life::ServiceState;
use serde::{Deserialize, Serialize};
use std::{fmt, net::SocketAddr};

/// The text follows the name of the service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReasonToAsk {
    /// With the reason why a fact is missing.
    Unknown(String),
    State(ServiceState),
    NotCovered,
    TakenOver,
    Recovered,
    MayBeJob,
    RestartForbidden,
    Suspended,
    Replicas,
    WorkedOn,
    Rival(Rival),
    WouldLoad(Unloaded),
    SharesNetwork(String),
    UnexplainedTraffic,
    CallsServer(SocketAddr),
    /// The search for the cause has not led to it.
    NoSuspect,
    /// More evidence is on its way.
    NotYet,
    MayServe,
    Serves(String),
    /// A page for maintenance looks like this.
    AnswersOnPurpose,
    NeverServed,
    NeededHelp,
    Logs,
    Works(Sign),
    Data,
    Change,
    Shortage,
    Backend(String),
    /// The next run of its check may already pass.
    StartingBackend(String),
    RunsOthers,
    StartMayFail(String),
    AsksFirst,
}

/// Another unit that is in the way of its start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rival {
    Missing(String),
    Conflicting(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unloaded {
    Change(String),
    /// Its installation has stopped halfway.
    Package(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Sign {
    Traced,
    /// It is ready to run, although it may get no processor.
    Computes,
    WaitsForServer,
    TalksToServer,
    /// It only talks to a server right after one of a few requests.
    TalksForClient,
    SendsToClient,
    ReceivesFromClient,
    WaitsForDisk,
    WritesFile,
    WaitsForTimer,
    RunsPrograms,
    WaitsForFileLock,
    WritesData,
    /// The kernel doesn't show what its requests wait for, as in an event loop.
    HasHiddenWait,
}

impl fmt::Display for ReasonToAsk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unknown(why) => return write!(f, "could not be examined: {why}"),
            Self::State(state) => return state.fmt(f),
            Self::NotCovered => "has no standing approval",
            Self::TakenOver => "was stopped, restarted or paused by someone else meanwhile",
            Self::Recovered => "no longer fails its check",
            Self::MayBeJob => "may be a job that must not run twice",
            Self::RestartForbidden => "has settings that forbid a restart",
            Self::Suspended => "was suspended in a terminal",
            Self::Replicas => "may have replicas, and one of them may be the primary now",
            Self::WorkedOn => "has failed, but someone may have worked on it since",
            Self::Rival(Rival::Missing(unit)) => {
                return write!(f, "requires {unit}, which doesn't run");
            }
            Self::Rival(Rival::Conflicting(unit)) => {
                return write!(f, "conflicts with {unit}, which runs");
            }
            Self::WouldLoad(Unloaded::Change(path)) => {
                // A checkout is known by its folder.
                let path = path.strip_suffix("/.git").unwrap_or(path);
                return write!(f, "would then load the change of {path}");
            }
            Self::WouldLoad(Unloaded::Package(name)) => {
                return write!(f, "belongs to the package {name}, which is not configured");
            }
            Self::SharesNetwork(other) => return write!(f, "shares its network with {other}"),
            Self::UnexplainedTraffic => "still answers requests that may succeed",
            Self::CallsServer(address) => {
                return write!(f, "calls the server {address}, which may be the cause");
            }
            Self::NoSuspect => "may not be the cause",
            Self::NotYet | Self::MayServe => "may still serve some of its clients",
            Self::Serves(site) => return write!(f, "still serves {site}"),
            Self::AnswersOnPurpose => "may give that answer on purpose",
            Self::NeverServed => "has not worked since it was last started or reloaded",
            Self::NeededHelp => "may need a person after a start, as it seems to have last time",
            Self::Logs => "still logs its work",
            Self::Works(Sign::Traced) => "is traced by a debugger",
            Self::Works(Sign::Computes) => "still computes",
            Self::Works(Sign::WaitsForServer) => "waits for another server",
            Self::Works(Sign::TalksToServer | Sign::TalksForClient) => {
                "still works with another server"
            }
            Self::Works(Sign::SendsToClient) => "still sends data to a client",
            Self::Works(Sign::ReceivesFromClient) => "still gets data from a client",
            Self::Works(Sign::WaitsForDisk) => "waits for a disk",
            Self::Works(Sign::WritesFile) => "still writes a file",
            Self::Works(Sign::WaitsForTimer) => "waits for a timer",
            Self::Works(Sign::WaitsForFileLock) => "waits for a locked file",
            Self::Works(Sign::WritesData) => "still writes data",
            Self::Works(Sign::HasHiddenWait) => "may only wait for a timer or for another server",
            Self::Works(Sign::RunsPrograms) => "runs other programs",
            Self::Data => "may be a database or a queue",
            Self::Change => "may fail because of a change",
            Self::Shortage => "lacks something that a restart can't bring back",
            Self::Backend(name) => return write!(f, "needs {name}, which has a problem too"),
            Self::StartingBackend(name) => {
                return write!(f, "needs {name}, which is still starting");
            }
            Self::RunsOthers => "has other services, sessions or no main process",
            Self::StartMayFail(cause) => return write!(f, "would not start again: {cause}"),
            Self::AsksFirst => "is not frozen, and the mesh has ask_before_healing",
        })
    }
}
