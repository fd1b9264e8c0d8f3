//! Tells why a running server doesn't answer. Only positive proof makes it "frozen".

use super::state::ServiceState;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Timers of an idle server use less than this part of a core.
pub(super) const IDLE_PARTS: u32 = 200;

/// A server may open its socket this long before it serves.
const WARMS_UP_FOR: Duration = Duration::from_secs(30);

/// After this time, people are asked about a server that has never served.
const STARTS_WITHIN: Duration = Duration::from_secs(600);

/// The socket that the check connects to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Listener {
    /// The check uses none, or the kernel doesn't show its queue.
    #[default]
    Unknown,
    /// The service doesn't have it open.
    Foreign,
    /// No connection waits. So the server accepts them, or a firewall stops them.
    Drained,
    Backlogged,
    /// The service has it open, but a connection to it fails or arrives elsewhere.
    Blocked,
}

/// The activity of a server's processes during one more run of its check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    pub has_answered: bool,
    /// Nothing shows that it has served since its start.
    pub has_never_served: bool,
    pub listener: Listener,
    pub uptime: Duration,
    pub observed_for: Duration,
    pub cpu_time: Duration,
    pub has_woken_up: bool,
    /// A signal has suspended one of them.
    pub is_suspended: bool,
    pub is_traced: bool,
    pub waits_for_disk: bool,
    /// The connections to clients and backends, of those that are not suspended.
    pub connections: usize,
}

impl Activity {
    pub(super) fn state(&self) -> ServiceState {
        let works = self.connections > 0
            || self.waits_for_disk
            || self.cpu_time > self.observed_for / IDLE_PARTS;
        match self.listener {
            _ if self.has_answered => ServiceState::Serving,
            _ if self.is_traced => ServiceState::Paused,
            Listener::Foreign => ServiceState::ListensElsewhere,
            Listener::Blocked => ServiceState::Blocked,
            _ if works => ServiceState::Busy,
            Listener::Drained => ServiceState::AnswersWrongly,
            _ if self.is_suspended => ServiceState::Frozen,
            _ if self.uptime < WARMS_UP_FOR => ServiceState::Starting,
            Listener::Backlogged if !self.has_never_served => ServiceState::Frozen,
            Listener::Backlogged if self.uptime < STARTS_WITHIN => ServiceState::Starting,
            Listener::Backlogged => ServiceState::NeverServed,
            // An idle server would sleep too, if the check doesn't reach it.
            Listener::Unknown if self.has_woken_up => ServiceState::AnswersWrongly,
            Listener::Unknown => ServiceState::Idle,
        }
    }
}
