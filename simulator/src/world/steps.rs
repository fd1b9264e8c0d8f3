//! Runs the agents: gives them inputs, carries out their outputs, and checks the invariants after
//! every step.

use super::{event_queue::Event, host::Daemon, state::World};
use crate::invariants::{
    Broken,
    invariant::{AgentStep, Invariant},
};
use protocol::{
    agent::{Agent, Input, Output},
    types::time::Now,
};
use std::time::Duration;

/// The minimum time between two wake-ups of an agent, like the resolution of a real timer.
const NAP_MIN: Duration = Duration::from_millis(1);

impl World<'_> {
    /// Gives an input to an agent. If the agent is paused, it gets the input when it resumes.
    pub(super) fn give(&mut self, daemon: Daemon, input: Input) {
        if !self.is_up(daemon) || self.violation.is_some() {
            return;
        }
        let Some(host) = self.hosts.get_mut(&daemon.peer) else { return };
        let paused = host.paused;
        let Some(process) = &mut host.process else { return };
        if paused {
            process.inbox.push(input);
            return;
        }
        let text = self.trace.text_of(&input);
        self.step(daemon, &text, |agent, now| agent.handle(now, input));
    }

    /// Runs one step of an agent that is not paused.
    pub(super) fn step(
        &mut self,
        daemon: Daemon,
        text: &str,
        act: impl FnOnce(&mut Agent, Now) -> Vec<Output>,
    ) {
        if !self.is_up(daemon) || self.violation.is_some() {
            return;
        }
        let Some(host) = self.hosts.get_mut(&daemon.peer) else { return };
        let now = host.now(self.time);
        let Some(process) = &mut host.process else { return };
        let before = process.agent.ledger().position();
        let outputs = act(&mut process.agent, now);
        let after = process.agent.ledger().position();
        self.steps += 1;
        let name = self.hosts[&daemon.peer].info.name.as_str();
        self.trace.note(self.time, name, format_args!("<- {text}"));
        for output in &outputs {
            self.trace.note(self.time, name, format_args!("-> {output:?}"));
        }
        self.set_alarm(daemon);
        if after.index != before.index {
            self.keep_snapshot(daemon.peer, after.index.is_multiple_of(8));
            if self.scenario.model.has_uplinks && self.raft.truth.may_vote(daemon.peer) {
                self.cut_slices(daemon.peer);
            }
        }
        for output in &outputs {
            self.carry(daemon, output);
        }
        let applied = after.index != before.index;
        let agent_step = AgentStep { peer: daemon.peer, outputs: &outputs, applied };
        self.look(|invariant, world| invariant.after(world, &agent_step));
        self.end_when_it_may_stop(daemon);
    }

    pub(super) fn look(
        &mut self,
        mut check: impl FnMut(&mut dyn Invariant, &Self) -> Result<(), String>,
    ) {
        let mut invariants = std::mem::take(&mut self.invariants);
        for invariant in &mut invariants {
            if let Err(what) = check(invariant.as_mut(), self)
                && self.violation.is_none()
            {
                self.violation = Some(Broken { invariant: invariant.name(), what });
            }
        }
        self.invariants = invariants;
    }

    /// Schedules the agent's next wake-up.
    fn set_alarm(&mut self, daemon: Daemon) {
        let time = self.time;
        let Some(host) = self.hosts.get_mut(&daemon.peer) else { return };
        let now = host.now(time);
        let Some(process) = &mut host.process else { return };
        let wakes_at = time + process.agent.sleep(now).max(NAP_MIN);
        if wakes_at != process.wakes_at {
            process.wake += 1;
            process.wakes_at = wakes_at;
            let wake = process.wake;
            self.queue.push(wakes_at, Event::Wake(daemon, wake));
        }
    }

    pub(super) fn wake(&mut self, daemon: Daemon, wake: u64) {
        let process = &self.hosts[&daemon.peer].process;
        if self.is_up(daemon) && process.as_ref().is_some_and(|process| process.wake == wake) {
            self.give(daemon, Input::Tick);
        }
    }
}
