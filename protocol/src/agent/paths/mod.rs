//! The driver surveys the paths to other hosts, and each host reports those that are not open.
//!
//! - `facts`: the paths and addresses in a health report.
//! - `own`: what the surveys of this host have shown.
//! - `topology`: what follows for the mesh: its addresses, its leader, and the host that it can't lose.
//! - `summaries`: the words for a host that nothing reaches.
//! - `proof`: whose probes can tell a dead host from a hung agent.

pub mod facts;
pub mod own;
mod proof;
pub(super) mod summaries;
mod topology;

use super::Agent;
use crate::{
    ledger::incident::Subject,
    record::Unhandled,
    types::{id::PeerId, time::Now},
};
use facts::Path;
use own::{PathSurvey, Pings};
use summaries::closed_address;

impl Agent {
    /// Returns whether a second survey has to confirm the result.
    pub fn record_survey(&mut self, now: Now, peer: PeerId, survey: PathSurvey) -> bool {
        let at = self.log_now(now);
        let context = &mut self.context;
        let latest =
            context.ledger.incidents.latest_about(peer, Subject::Unhandled(Unhandled::Silence));
        let open = latest.filter(|one| !one.state.is_over());
        if let Some((address, since)) =
            open.and_then(|it| Some((closed_address(it)?, it.trigger.since())))
            && let PathSurvey::Reached { listed, .. } = survey
        {
            context.paths.resume_closed(peer, (listed, address), since);
        }
        context.paths.record(peer, survey, at)
    }

    /// A driver that makes surveys calls this at its start. No host counts as dead before a survey has reached its kernel.
    pub fn resume_surveys(&mut self, stored: Pings) {
        self.context.paths.resume(stored);
    }

    /// The results of the surveys, for the next run of this agent.
    pub fn pings(&self) -> Pings {
        let roster = self.context.ledger.roster();
        self.context.paths.pings().filter(|(peer, _)| roster.member(*peer).is_some()).collect()
    }

    pub fn mute_kernels(&self) -> impl Iterator<Item = PeerId> {
        self.context.paths.all().filter(|(_, path)| *path == Path::NoPing).map(|(peer, _)| peer)
    }
}
