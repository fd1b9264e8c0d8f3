//! Random failures, drawn from the seed. Each run uses different kinds.

use crate::{disk::Health, socket::NetworkConditions};
use rand::{RngExt, rngs::StdRng, seq::IndexedRandom};
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Break,
    /// An agent is killed and restarted.
    Kill,
    /// A host loses power, and its disk loses all data that was not flushed.
    PowerOff,
    Partition,
    /// Packets between a host and the others are lost in one direction.
    OneWay,
    Storm,
    ClockStep,
    SlowDisk,
    Channel,
}

const KINDS: [Kind; 9] = [
    Kind::Break,
    Kind::Kill,
    Kind::PowerOff,
    Kind::Partition,
    Kind::OneWay,
    Kind::Storm,
    Kind::ClockStep,
    Kind::SlowDisk,
    Kind::Channel,
];

/// A failure, with the indexes of the affected hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trouble {
    Break(usize, &'static str),
    /// The agent dies and comes back later. With `true`, the host loses power.
    Down(usize, bool, Duration),
    /// These hosts are cut off from the others.
    Partition(Vec<usize>, Duration),
    /// The packets of this host are lost. With `true`, the packets to this host are lost instead.
    OneWay(usize, bool, Duration),
    Storm(NetworkConditions, Duration),
    /// The wall clock jumps by this many milliseconds.
    ClockStep(usize, i64),
    Disk(usize, Health, Duration),
    /// Notifications fail for this long.
    Channel(Duration),
}

#[derive(Debug)]
pub struct FaultRandom {
    dice: StdRng,
    kinds: Vec<Kind>,
    hosts: usize,
}

impl FaultRandom {
    /// Chooses the failures for a mesh. Services break in every run. Each other kind is used with a
    /// probability of 50 %.
    pub fn new(mut dice: StdRng, hosts: usize) -> Self {
        let mut kinds: Vec<Kind> = KINDS.into_iter().filter(|_| dice.random_bool(0.5)).collect();
        kinds.push(Kind::Break);
        Self { dice, kinds, hosts }
    }

    pub fn pause(&mut self) -> Duration {
        self.millis(500, 6_000)
    }

    fn millis(&mut self, least: u64, most: u64) -> Duration {
        Duration::from_millis(self.dice.random_range(least..=most))
    }

    pub fn draw(&mut self) -> Trouble {
        let kind = self.kinds.choose(&mut self.dice).copied().unwrap_or(Kind::Break);
        let host = self.dice.random_range(0..self.hosts);
        let lasts = self.millis(500, 15_000);
        match kind {
            Kind::Break => {
                let check = if self.dice.random_bool(0.5) { "web-alive" } else { "db-alive" };
                Trouble::Break(host, check)
            }
            Kind::Kill => Trouble::Down(host, false, lasts),
            Kind::PowerOff => Trouble::Down(host, true, lasts),
            Kind::Partition => {
                let part: Vec<usize> =
                    (0..self.hosts).filter(|_| self.dice.random_bool(0.4)).collect();
                Trouble::Partition(part, lasts)
            }
            Kind::OneWay => Trouble::OneWay(host, self.dice.random_bool(0.5), lasts),
            Kind::Storm => {
                let lost = self.dice.random_range(0..=300);
                let doubled = self.dice.random_range(0..=100);
                Trouble::Storm(NetworkConditions { lost, doubled }, lasts)
            }
            Kind::ClockStep => {
                let hour = 3_600_000;
                let steps = [hour, -hour, 10 * 365 * 24 * hour, -10 * 365 * 24 * hour, 30_000];
                Trouble::ClockStep(host, steps.choose(&mut self.dice).copied().unwrap_or(hour))
            }
            Kind::SlowDisk => Trouble::Disk(host, Health::Slow, lasts),
            Kind::Channel => Trouble::Channel(lasts),
        }
    }
}
