//! A member starts the same steps with its slice as with the whole ledger.
//!
//! The voters would refuse another step, so a wrong slice does no harm. But the repair would not happen.

use super::{
    invariant::{AgentStep, Invariant},
    observation::Observed,
};
use protocol::{
    agent::{Agent, AgentConfig, Output},
    ledger::{Ledger, incident::Incident},
    types::{id::PeerId, refusal::Refusal, time::Now},
};

#[derive(Debug)]
pub(super) struct EqualSlices;

impl Invariant for EqualSlices {
    fn name(&self) -> &'static str {
        "a slice starts the same steps as the whole ledger"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        let (peer, whole) = (agent_step.peer, world.truth());
        let is_current = |own: &&Ledger| own.is_slice() && own.position() == whole.position();
        let Some(slice) = world.replica(peer).filter(is_current) else { return Ok(()) };
        if agent_step.applied
            && (!work(slice, peer).eq(work(whole, peer)) || slice.frozen() != whole.frozen())
        {
            return Err(format!(
                "the slice of {} has other assignments, or another freeze",
                world.name(peer)
            ));
        }
        let asked = agent_step.outputs.iter().find_map(|output| {
            if let Output::Confirm { assignment, .. } = output { Some(assignment) } else { None }
        });
        let Some(asked) = asked else { return Ok(()) };
        let (member, mesh) =
            whole.roster().member(peer).zip(whole.mesh()).ok_or("a worker is no member")?;
        let with_whole = Agent::new(AgentConfig {
            card: member.info().clone(),
            trust: mesh.trust.newest().trust.clone(),
            policy: Default::default(),
            ledger: whole.clone(),
            started: Default::default(),
        });
        match with_whole.context().confirm(
            Now { wall: whole.last_at(), mono: world.time() },
            peer,
            asked,
        ) {
            Err(Refusal::Misassigned { why }) => {
                Err(format!("{} asks for {}, but {why}", world.name(peer), asked.incident))
            }
            // Only the voters know of a storm.
            Ok(()) | Err(_) => Ok(()),
        }
    }
}

fn work(ledger: &Ledger, worker: PeerId) -> impl Iterator<Item = &Incident> {
    ledger.open_incidents().filter(move |one| one.in_flight().is_some_and(|it| it.worker == worker))
}
