//! Messages of a stream are neither skipped nor accepted twice, and keep their order within a
//! partition. This holds even if the leader changes or dies.

use super::{Flow, MESSAGE, Observed};
use crate::invariants::invariant::{AgentStep, Invariant};
use crate::invariants::observation::whole;
use std::collections::BTreeMap;

/// The number of messages of each partition that were checked.
#[derive(Debug, Default)]
pub(super) struct Streams {
    seen: BTreeMap<(String, u32), usize>,
}

impl Invariant for Streams {
    fn name(&self) -> &'static str {
        "no message is skipped and none is taken twice"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        if !agent_step.applied {
            return Ok(());
        }
        for flow in world.flows() {
            let seen = self.seen.entry((flow.stream.to_string(), flow.partition)).or_insert(0);
            let wanted = flow.begins.into_iter().flat_map(|begins| begins..).skip(*seen);
            let taken = flow.taken.iter().skip(*seen);
            for (wanted, taken) in wanted.zip(taken) {
                if *taken != wanted {
                    let place = format!("{}/{}", flow.stream, flow.partition);
                    return Err(format!(
                        "message {taken} of {place} was accepted, but message {wanted} was next"
                    ));
                }
            }
            *seen = flow.taken.len();
        }
        Ok(())
    }

    fn at_end(&mut self, world: &dyn Observed) -> Result<(), String> {
        let ledger = world.truth();
        for flow in world.flows() {
            let place = format!("{}/{}", flow.stream, flow.partition);
            let read = next(flow);
            if read != Some(flow.end) {
                let end = flow.end;
                return Err(format!(
                    "{place} was read up to {read:?}, but its messages go up to {end}"
                ));
            }
            let known = ledger.documents().stream(&flow.stream);
            let held = known.and_then(|known| {
                whole(ledger).streams().place(&flow.stream, &known.topic, flow.partition)
            });
            let held = held.map(|held| held.next);
            if held != read {
                return Err(format!("{place} was read up to {read:?}, but the log says {held:?}"));
            }
        }
        let taken: usize = world.flows().iter().map(|flow| flow.taken.len()).sum();
        let firing = ledger.alerts().firing(ledger.last_at());
        let kept = firing.filter(|(_, firing)| firing.alert.labels.contains_key(MESSAGE)).count();
        if kept == taken {
            Ok(())
        } else {
            Err(format!("{taken} messages were accepted, but the log holds {kept}"))
        }
    }
}

/// Returns the offset of the next message to accept.
fn next(flow: &Flow) -> Option<u64> {
    let taken = u64::try_from(flow.taken.len()).ok()?;
    flow.begins?.checked_add(taken)
}
