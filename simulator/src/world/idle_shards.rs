//! Shards, the parts of the mesh within which hosts gossip and monitor each other, and an
//! optimization that suspends idle shards.
//!
//! A shard is idle if all its agents run, hear each other and know the latest reports, and the
//! network has no faults. Gossip and monitoring then change nothing. In a large mesh, the rounds of
//! an idle shard are skipped until something happens in the shard, or to any host or the network.
//! Then they continue as if they had never stopped. All other work of the agents goes on meanwhile.

use super::{event_queue::Event, host::Daemon, state::World};
use protocol::record::ProbeResult;
use std::{rc::Rc, time::Duration};

impl World<'_> {
    /// Whether this agent's shard is idle, so that its round can be skipped. Suspends the shard if
    /// possible.
    pub(super) fn rests(&mut self, daemon: Daemon) -> bool {
        let Some(host) = self.hosts.get(&daemon.peer) else { return false };
        let (shard, place) = (host.shard, host.place);
        // Only the first host of the shard checks this for all.
        if self.shards[shard].rests_since.is_none()
            && self.shards[shard].places.start == place
            && self.may_rest(shard)
        {
            self.lie_down(shard);
        }
        let rests = self.shards[shard].rests_since.is_some();
        if let Some(process) = self.hosts.get_mut(&daemon.peer).and_then(|h| h.process.as_mut()) {
            process.dozes = rests;
        }
        rests
    }

    /// Whether gossip and monitoring have nothing new for any agent of this shard.
    fn may_rest(&self, shard: usize) -> bool {
        if !self.shards_may_rest || !self.network.is_whole_and_lossless() {
            return false;
        }
        let places = self.shards[shard].places.clone();
        let first = self.hosts[&self.order[places.start]].process.as_ref();
        let Some(reports) = first.map(|process| &process.rumours.reports) else { return false };
        if reports.iter().any(Option::is_none) {
            return false;
        }
        places.clone().all(|place| {
            let host = &self.hosts[&self.order[place]];
            let own = place - places.start;
            let Some(process) = host.process.as_ref().filter(|_| host.is_active()) else {
                return false;
            };
            let heard = process.rumours.heard.iter().enumerate();
            let knows = process.rumours.reports.iter().zip(reports.iter());
            !process.stopping
                && process
                    .watched
                    .values()
                    .all(|watched_peer| *watched_peer == (0, ProbeResult::Reached))
                && heard
                    .filter(|(other, _)| *other != own)
                    .all(|(_, heard)| heard.as_ref().is_some_and(|heard| heard.alive == Some(true)))
                && knows.into_iter().all(|(one, other)| match (one, other) {
                    (Some(one), Some(other)) => Rc::ptr_eq(one, other),
                    (Some(_) | None, _) => false,
                })
        })
    }

    fn lie_down(&mut self, shard: usize) {
        self.shards[shard].rests_since = Some(self.time);
        let places = self.shards[shard].places.clone();
        let mut known = None;
        for place in places {
            let Some(host) = self.hosts.get_mut(&self.order[place]) else { continue };
            let Some(process) = &mut host.process else { continue };
            // All agents know the same reports, so they can share one copy.
            let known = known.get_or_insert_with(|| Rc::clone(&process.rumours.reports));
            process.rumours.reports = Rc::clone(known);
        }
    }

    /// Resumes the shard of this agent, because something happened that the shard must learn of.
    pub(super) fn rouse(&mut self, daemon: Daemon) {
        if let Some(shard) = self.hosts.get(&daemon.peer).map(|host| host.shard) {
            self.rouse_shard(shard);
        }
    }

    /// Resumes all shards, because something happened to a host or the network.
    pub(super) fn rouse_all(&mut self) {
        for shard in 0..self.shards.len() {
            self.rouse_shard(shard);
        }
    }

    fn rouse_shard(&mut self, shard: usize) {
        let Some(since) = self.shards[shard].rests_since.take() else { return };
        let slept = self.time.saturating_sub(since);
        for place in self.shards[shard].places.clone() {
            let peer = self.order[place];
            let jitter = self.random.between(Duration::ZERO, super::gossip::EVERY);
            let Some(host) = self.hosts.get_mut(&peer) else { continue };
            let daemon = host.daemon();
            let Some(process) = &mut host.process else { continue };
            process.rumours.sleep_through(slept);
            if std::mem::take(&mut process.dozes) {
                self.after(jitter, Event::GossipRound(daemon));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{
        expectations,
        scenario::{Scenario, parse::read},
        world::state::World,
    };
    use std::{path::Path, time::Duration};

    fn scenario() -> Scenario {
        let path = format!("{}/../scenarios/cells.toml", env!("CARGO_MANIFEST_DIR"));
        read(Path::new(&path)).unwrap()
    }

    #[test]
    fn gossip_view_contains_only_hosts_of_the_same_shard() {
        let scenario = scenario();
        let mut world = World::new(&scenario, 1, false);
        world.run_until(Duration::from_secs(5));
        let places: Vec<_> = world.shards.iter().map(|shard| shard.places.clone()).collect();
        assert_eq!(places, [0..4, 4..8, 8..12]);
        for (place, peer) in world.order.iter().enumerate() {
            let view = world.hosts[peer].process.as_ref().unwrap().agent.view();
            for (other, of) in world.order.iter().enumerate().filter(|(other, _)| *other != place) {
                let same = place / 4 == other / 4;
                assert_eq!(view.is_alive(*of), same.then_some(true), "{place} of {other}");
            }
        }
    }

    #[test]
    fn idle_shard_pauses_until_an_event_wakes_it() {
        let scenario = scenario();
        for seed in 0..10 {
            let mut world = World::new(&scenario, seed, false);
            world.shards_may_rest = true;
            world.run_until(Duration::from_millis(9_900));
            let rest = |world: &World<'_>| {
                world.shards.iter().filter(|shard| shard.rests_since.is_some()).count()
            };
            assert_eq!(rest(&world), 3, "seed {seed}");
            let before = world.queue.pushed();
            world.run_until(Duration::from_millis(9_999));
            assert!(world.queue.pushed() - before < 12, "no round is played");
            world.run_until(Duration::from_millis(10_001));
            let woken = world.shards.iter().all(|shard| {
                shard.rests_since.is_none_or(|since| since >= Duration::from_secs(10))
            });
            assert!(woken, "a service broke");
            world.run();
            assert_eq!(world.violation, None);
            expectations::check(&world).unwrap();
        }
    }

    #[test]
    fn no_host_is_suspected_after_a_long_pause() {
        let mut scenario = scenario();
        scenario.events.retain(|event| event.at > Duration::from_secs(20));
        scenario.lasts = Duration::from_secs(1_200);
        scenario.events[0].at = Duration::from_secs(1_000);
        scenario.expectations.clear();
        let mut world = World::new(&scenario, 3, true);
        world.shards_may_rest = true;
        world.run_until(Duration::from_secs(999));
        let rests = |shard: &crate::world::host::Shard| {
            shard.rests_since.is_some_and(|since| since < Duration::from_secs(100))
        };
        assert!(world.shards.iter().all(rests));
        world.run();
        assert_eq!(world.violation, None);
        let suspicions =
            world.trace.into_lines().iter().filter(|line| line.contains("alive: false")).count();
        // The host without power is switched on again before gossip suspects it.
        assert_eq!(suspicions, 0);
        assert_eq!(world.raft.truth.incidents().len(), 1);
    }
}
