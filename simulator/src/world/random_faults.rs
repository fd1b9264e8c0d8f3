//! Random faults. Their kind, host and duration depend on the seed. Each fault ends by itself, and
//! all of them end at the time that the scenario sets.

use super::{
    event_queue::Event,
    state::{TriggeredFault, World},
};
use crate::{
    rng::Random,
    scenario::{Chaos, Disk, Fault, HostAction, Moment, NetworkConditions, ScenarioAction, Who},
};
use protocol::types::{
    id::{Name, PeerId},
    verdict::Verdict,
};
use std::time::Duration;

/// The minimum duration of a fault.
const LASTS_MIN: Duration = Duration::from_millis(300);

/// With `swarm`: the probability that a seed uses a certain kind of fault.
const TAKES_PART_PERCENT: u64 = 60;

/// The maximum drift of a host's clock, in parts per million. This corresponds to a bad quartz.
pub(super) const DRIFT_MAX_PPM: u64 = 200;

/// The worst network that Hearten promises to survive: 30 % packet loss and a latency of 200 ms ±
/// 100 ms.
const BAD_NETWORK: NetworkConditions = NetworkConditions {
    loss_percent: 30,
    duplicate_percent: 10,
    delay_min: Duration::from_millis(100),
    delay_max: Duration::from_millis(300),
};

impl World<'_> {
    /// Draws the kinds of faults and the clock drifts for this seed.
    pub(super) fn draw_chaos(&mut self) {
        let Some(chaos) = &self.scenario.chaos else { return };
        for peer in self.order.clone() {
            let drift = i64::try_from(self.fault_random.below(2 * DRIFT_MAX_PPM + 1)).unwrap_or(0);
            if let Some(host) = self.hosts.get_mut(&peer) {
                host.drift_ppm = drift - i64::try_from(DRIFT_MAX_PPM).unwrap_or(0);
            }
        }
        let (mut kinds, mut every) = (chaos.faults.clone(), chaos.every);
        if chaos.swarm {
            let mut part: Vec<Fault> = Vec::new();
            let mut known: Vec<Fault> = Vec::new();
            for kind in &chaos.faults {
                if !known.contains(kind) {
                    known.push(*kind);
                    if self.fault_random.percent(TAKES_PART_PERCENT) {
                        part.push(*kind);
                    }
                }
            }
            if part.is_empty() {
                part.extend(self.fault_random.pick(&known));
            }
            kinds.retain(|kind| part.contains(kind));
            every = self.fault_random.between(chaos.every / 2, chaos.every * 3 / 2);
        }
        self.note_world(&format!("random faults about every {every:?}: {kinds:?}"));
        self.chaos = Some(Chaos { faults: kinds, every, ..chaos.clone() });
        self.after(every, Event::Chaos);
    }

    /// Causes a fault now and schedules the next one.
    pub(super) fn chaos(&mut self) {
        let scenario = self.scenario;
        let Some(chaos) = self.chaos.take_if(|_| !self.healed) else { return };
        let next = self.fault_random.between(chaos.every / 4, chaos.every * 7 / 4);
        self.after(next, Event::Chaos);
        let drawn = self.fault_random.pick(&chaos.faults);
        let longest = chaos.lasts;
        self.chaos = Some(chaos);
        let all: Vec<usize> = (0..self.order.len()).collect();
        let (Some(fault), Some(place)) = (drawn, self.fault_random.pick(&all)) else {
            return;
        };
        let lasts = self.fault_random.between(LASTS_MIN, longest);
        // Always draw this, so that skipping one fault does not change the others.
        let rest = Random::new(self.fault_random.next());
        self.faults += 1;
        if !scenario.without.contains(&self.faults) {
            let fault_random = std::mem::replace(&mut self.fault_random, rest);
            self.fault(fault, place, lasts);
            self.fault_random = fault_random;
        }
    }

    fn fault(&mut self, fault: Fault, place: usize, lasts: Duration) {
        let who = Who::Peer(place);
        let leader = self.raft.leader.and_then(|leader| self.place(leader)).unwrap_or(place);
        let on = |who, action, undo| {
            (ScenarioAction::Host(who, action), Some(ScenarioAction::Host(who, undo)))
        };
        let (next_action, undo) = match fault {
            Fault::Break => {
                let Some(check) = self.some_check(self.order[place]) else { return };
                (ScenarioAction::Host(who, HostAction::Break(check, Verdict::Fail)), None)
            }
            Fault::Kill => on(who, HostAction::Kill, HostAction::Start),
            Fault::KillLeader => on(Who::Peer(leader), HostAction::Kill, HostAction::Start),
            Fault::KillWorker => return self.interrupt_worker(lasts),
            Fault::Restore => (ScenarioAction::Host(who, HostAction::Restore), None),
            Fault::PowerOff => on(who, HostAction::PowerOff, HostAction::Start),
            Fault::Pause => (ScenarioAction::Host(who, HostAction::Pause(lasts)), None),
            Fault::Partition => {
                let count = self.order.len();
                let all: Vec<usize> = (0..count).collect();
                let size = self.fault_random.below(u64::try_from(count).unwrap_or(1));
                let one = self.fault_random.some(&all, usize::try_from(size).unwrap_or(1));
                let other = all.into_iter().filter(|place| !one.contains(place)).collect();
                (ScenarioAction::Partition(vec![one, other]), Some(ScenarioAction::Heal))
            }
            Fault::Cut => {
                let to = if self.fault_random.percent(30) { leader } else { place };
                let all: Vec<usize> = (0..self.order.len()).collect();
                let Some(from) = self.fault_random.pick(&all) else { return };
                (ScenarioAction::Cut(Who::Peer(from), Who::Peer(to)), Some(ScenarioAction::Heal))
            }
            Fault::Swizzle => return self.swizzle(lasts),
            Fault::SlowDisk => on(who, HostAction::Disk(Disk::Slow), HostAction::Disk(Disk::Well)),
            Fault::FullDisk => on(who, HostAction::Disk(Disk::Full), HostAction::Disk(Disk::Well)),
            Fault::Executor => on(who, HostAction::Executor(true), HostAction::Executor(false)),
            Fault::Loss => {
                let usual = ScenarioAction::NetworkChange(self.scenario.conditions);
                (ScenarioAction::NetworkChange(BAD_NETWORK), Some(usual))
            }
            Fault::Clock => {
                let hour = Duration::from_secs(3_600);
                let by = self.fault_random.between(Duration::from_secs(1), hour);
                let back = self.fault_random.percent(50);
                on(who, HostAction::Clock(by, back), HostAction::Clock(by, !back))
            }
            Fault::Freeze => (ScenarioAction::Freeze, Some(ScenarioAction::Unfreeze)),
            Fault::Channel => (ScenarioAction::ChannelDown, Some(ScenarioAction::ChannelUp)),
        };
        self.action(&next_action);
        if let Some(undo) = undo {
            self.after(lasts, Event::Action(Box::new(undo)));
        }
    }

    /// Cuts off several hosts one after the other and reconnects them in another order. This finds
    /// code that depends on the order.
    fn swizzle(&mut self, lasts: Duration) {
        let all: Vec<usize> = (0..self.order.len()).collect();
        let count = 1 + self.fault_random.below(u64::try_from(all.len()).unwrap_or(1));
        let some = self.fault_random.some(&all, usize::try_from(count).unwrap_or(1));
        for place in some {
            let who = Who::Peer(place);
            let from = self.fault_random.between(Duration::ZERO, lasts);
            let until = lasts + self.fault_random.between(Duration::ZERO, lasts);
            let isolate = |cut| ScenarioAction::Host(who, HostAction::Isolate(cut));
            self.after(from, Event::Action(Box::new(isolate(true))));
            self.after(until, Event::Action(Box::new(isolate(false))));
        }
    }

    fn interrupt_worker(&mut self, lasts: Duration) {
        let moments = [Moment::Recording, Moment::Recorded, Moment::Executing, Moment::Finished];
        let Some(moment) = self.fault_random.pick(&moments) else { return };
        let after = self.fault_random.millis(0, 20);
        let action = ScenarioAction::Host(Who::Worker, HostAction::Kill);
        let undo = Some((lasts, ScenarioAction::Host(Who::Worker, HostAction::Start)));
        self.planned_interrupts.push(TriggeredFault {
            not_before: self.time,
            moment,
            after,
            action,
            undo,
        });
    }

    /// Returns a random check that runs on this host.
    fn some_check(&mut self, peer: PeerId) -> Option<Name> {
        let labels = &self.raft.truth.roster().member(peer)?.labels;
        let checks: Vec<&Name> = self
            .raft
            .truth
            .documents()
            .checks()
            .filter(|check| check.selector.fits(labels))
            .map(|check| &check.name)
            .collect();
        self.fault_random.pick(&checks).cloned()
    }
}
