//! Who reaches whom. The driver surveys the paths to other hosts, and each host reports those that are not open.
//!
//! - `facts`: the paths and addresses in a health report.
//! - `own`: what the surveys of this host have shown.
//! - `topology`: what follows for the mesh: its addresses, its leader, and the host that it can't lose.
//! - `proof`: whose probes can tell a dead host from a hung agent.

pub mod facts;
pub mod own;
mod proof;
mod topology;

use super::Agent;
use crate::types::{id::PeerId, time::Now};
use facts::Path;
use own::PathSurvey;

#[doc(hidden)]
impl Agent {
    /// Returns whether a second survey has to confirm the result.
    pub fn record_survey(&mut self, now: Now, peer: PeerId, survey: PathSurvey) -> bool {
        let at = self.log_now(now);
        self.context.paths.record(peer, survey, at)
    }

    pub fn mute_kernels(&self) -> impl Iterator<Item = PeerId> {
        self.context.paths.all().filter(|(_, path)| *path == Path::NoPing).map(|(peer, _)| peer)
    }
}
