//! The health of a check on any host. The last report of a silent host says nothing about now.

use super::context::AgentContext;
use crate::types::{
    id::{Name, PeerId},
    service_health::ServiceHealth,
    silence::Silence,
    verdict::Verdict,
};

impl AgentContext {
    /// Whether its reports are current. A neighbor reports for a host without an agent.
    pub fn is_heard(&self, peer: PeerId) -> bool {
        let roster = self.ledger.roster();
        roster.is_agentless(peer)
            || (roster.is_running(peer) && self.view.is_alive(peer) != Some(false))
    }

    /// Whether the subject of a check is down while its host is. A foreign URL or a disk is not.
    pub fn is_served_by_host(&self, peer: PeerId, check: &Name) -> bool {
        !self.view.details(peer, check).service.is_empty()
    }

    /// `None` if the host has never reported this check.
    pub fn health_of(&self, peer: PeerId, check: &Name) -> Option<ServiceHealth> {
        let state = self.view.check(peer, check)?;
        let is_unreachable = || {
            let mut open = self.ledger.open_incidents().filter(|it| it.peer == peer);
            open.any(|it| it.trigger.silence() == Some(Silence::Unreachable))
        };
        Some(if self.is_heard(peer) {
            ServiceHealth::of(state.verdict, &self.view.details(peer, check))
        } else if self.is_served_by_host(peer, check) && is_unreachable() {
            ServiceHealth::Unreachable
        } else {
            ServiceHealth::Unknown
        })
    }

    /// Whether its host is heard, and this check shows that its service works.
    pub fn is_proven(&self, peer: PeerId, check: &Name) -> bool {
        let state = self.view.check(peer, check).filter(|_| self.is_heard(peer));
        state.is_some_and(|it| {
            ServiceHealth::is_proven_by(it.verdict, &self.view.details(peer, check))
        })
    }

    /// The verdict that people see for a check. `None` if it shows nothing, as for a service that was removed.
    pub fn shown_verdict(&self, peer: PeerId, check: &Name) -> Option<Verdict> {
        match self.health_of(peer, check)? {
            ServiceHealth::Unproven => None,
            ServiceHealth::Works => Some(self.view.check(peer, check)?.verdict),
            health @ (ServiceHealth::Unknown
            | ServiceHealth::Starting
            | ServiceHealth::Confirming
            | ServiceHealth::Stopped
            | ServiceHealth::Unreachable
            | ServiceHealth::Down) => Some(health.verdict()),
        }
    }
}
