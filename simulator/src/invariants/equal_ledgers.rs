//! All replicas that have applied the log up to the same index hold identical ledgers. It makes no
//! difference whether they applied each entry, restarted or installed a snapshot.
//!
//! Hashing a whole ledger costs more than applying an entry. So in a large mesh, each replica is
//! compared only every few entries, in turn, and all of them at the end. This is enough because a
//! ledger that differs once stays different. In a very large mesh, replicas are compared even more
//! rarely.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant};
use protocol::types::id::PeerId;

#[derive(Debug)]
pub(super) struct EqualLedgers;

impl Invariant for EqualLedgers {
    fn name(&self) -> &'static str {
        "replicas at the same log index are identical"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        if !agent_step.applied {
            return Ok(());
        }
        let Some(replica) = world.replica(agent_step.peer) else { return Ok(()) };
        let index = replica.position().index;
        if is_looked_at(world, agent_step.peer, index) {
            compare(world, agent_step.peer)?;
        }
        Ok(())
    }

    fn at_end(&mut self, world: &dyn Observed) -> Result<(), String> {
        world.peers().iter().try_for_each(|peer| compare(world, *peer))
    }
}

/// About how many replicas are compared per log entry.
const LOOKS: usize = 8;

fn is_looked_at(world: &dyn Observed, peer: PeerId, index: u64) -> bool {
    let every = u64::try_from(world.peers().len().div_ceil(LOOKS)).unwrap_or(1);
    let place = world.place(peer).unwrap_or(0);
    (index + u64::try_from(place).unwrap_or(0)).is_multiple_of(every)
}

fn compare(world: &dyn Observed, peer: PeerId) -> Result<(), String> {
    let Some(ledger) = world.replica(peer).filter(|it| !it.is_slice()) else { return Ok(()) };
    let position = ledger.position();
    let Some(logged) = world.logged(position.index) else {
        let who = world.name(peer);
        return Err(format!("{who} has applied entry {}, which is not committed", position.index));
    };
    let Some(expected) = logged.ledger else { return Ok(()) };
    if logged.position != position || world.fingerprint(peer) != Some(expected) {
        return Err(format!(
            "the ledger of {} at {}.{} does not match the log",
            world.name(peer),
            position.term,
            position.index
        ));
    }
    Ok(())
}
