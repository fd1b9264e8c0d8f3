//! Learns the ports of a service, and notices when one is gone or no longer served.

use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A port counts after it was open for this long.
const LASTING: Duration = Duration::from_secs(25);

/// For this long, the change that has added a standard port may be taken back.
const ADDED_FOR: Duration = Duration::from_hours(24);

/// Linux chooses random ports from here on.
pub(crate) const EPHEMERAL: u16 = 32_768;

/// Below this, a port is a standard one, and clients can't know of another.
const UNPRIVILEGED: u16 = 1_024;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KnownPorts {
    lasting: BTreeSet<u16>,
    /// When the service had loaded the configuration with which it had all of them.
    loaded: Option<Duration>,
    /// These have replaced another port. That may have been a typo, so they may move again, whatever their number.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    moved: BTreeSet<u16>,
    /// A new configuration has added these standard ports to the others, at this time.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    added: BTreeMap<u16, Duration>,
    #[serde(skip)]
    new: BTreeMap<u16, Duration>,
}

impl KnownPorts {
    pub fn is_empty(&self) -> bool {
        self.lasting.is_empty()
    }

    /// Returns the ports that are missing. A new configuration may move or drop an unusual port, as long
    /// as one is left. It may also drop a standard one that another has added lately, but not move it.
    pub fn record(
        &mut self,
        open: &BTreeSet<u16>,
        loaded: Option<Duration>,
        now: Duration,
    ) -> Vec<u16> {
        if loaded != self.loaded && open.iter().any(|port| *port < EPHEMERAL) {
            self.added.retain(|_, at| (*at..*at + ADDED_FOR).contains(&now));
            let only_drops = open.range(..EPHEMERAL).all(|port| self.lasting.contains(port));
            let may_go = |port: &u16| {
                self.moved.contains(port) || (only_drops && self.added.contains_key(port))
            };
            let is_fixed = |port: &u16| *port < UNPRIVILEGED && !may_go(port);
            let kept = self.lasting.iter().filter(|port| is_fixed(port) || open.contains(port));
            let kept: BTreeSet<u16> = kept.copied().collect();
            // A typo can also replace a port that is too young to count.
            let has_moved = kept.len() < self.lasting.len()
                || self.moved.iter().chain(self.new.keys()).any(|port| !open.contains(port));
            self.moved.retain(|port| open.contains(port));
            let added = open.difference(&kept).filter(|port| !self.new.contains_key(port));
            let added = added.filter(|port| **port < UNPRIVILEGED);
            if has_moved {
                self.moved.extend(added);
            } else if !kept.is_empty() {
                self.added.extend(added.map(|port| (*port, now)));
            }
            self.lasting = kept;
        }
        self.new.retain(|port, _| open.contains(port));
        // A port that has wrongly replaced another one would be missed after the repair.
        let is_complete = self.lasting.is_subset(open);
        for port in open.iter().filter(|port| **port < EPHEMERAL && is_complete) {
            if now >= *self.new.entry(*port).or_insert(now) + LASTING {
                self.lasting.insert(*port);
            }
        }
        let missing: Vec<u16> = self.lasting.difference(open).copied().collect();
        if missing.is_empty() {
            self.loaded = loaded;
        }
        missing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(ports: &mut KnownPorts, open: &[u16], loaded: u64, now: u64) -> Vec<u16> {
        let [loaded, now] = [loaded, now].map(Duration::from_secs);
        ports.record(&open.iter().copied().collect(), Some(loaded), now)
    }

    fn known(open: &[u16]) -> KnownPorts {
        let mut ports = KnownPorts::default();
        record(&mut ports, open, 0, 0);
        record(&mut ports, open, 0, 30);
        ports
    }

    #[test]
    fn port_is_missed_unless_a_new_configuration_has_moved_an_unusual_one() {
        assert_eq!(record(&mut known(&[9000, 9001]), &[9001], 0, 60), [9000]);
        assert_eq!(record(&mut known(&[9000]), &[], 50, 60), [9000]);
        assert_eq!(record(&mut known(&[80, 443]), &[81, 443], 50, 60), [80]);
        assert!(record(&mut known(&[9000]), &[9001], 50, 60).is_empty());
    }

    #[test]
    fn port_from_a_typo_may_move_again() {
        let after_typo = |open: &[u16]| {
            let mut ports = known(&[443, 8000]);
            assert!(
                [60, 600].iter().all(|now| record(&mut ports, &[443, 800], 50, *now).is_empty())
            );
            record(&mut ports, open, 650, 700)
        };
        assert!(after_typo(&[443, 8000]).is_empty() && after_typo(&[443, 8080]).is_empty());
        assert_eq!([after_typo(&[8000]), after_typo(&[])], [vec![443], vec![443, 800]]);
    }

    #[test]
    fn added_port_may_be_taken_back_for_a_day_but_not_moved_or_lost() {
        let after_addition = |open: &[u16], loaded: u64, now: u64| {
            let mut ports = known(&[80]);
            assert!(
                [60, 600].iter().all(|now| record(&mut ports, &[80, 443], 50, *now).is_empty())
            );
            record(&mut ports, open, loaded, now)
        };
        assert!(after_addition(&[80], 650, 700).is_empty());
        assert_eq!(after_addition(&[80], 50, 700), [443]);
        assert_eq!(after_addition(&[80, 444], 650, 700), [443]);
        assert_eq!(after_addition(&[80], 90_000, 90_010), [443]);
        assert_eq!(after_addition(&[443], 650, 700), [80]);
    }

    #[test]
    fn typo_right_after_the_setup_can_be_undone() {
        let after_typo = |open: &[u16]| {
            let mut ports = KnownPorts::default();
            record(&mut ports, &[80, 443], 0, 0);
            record(&mut ports, &[81, 443], 10, 15);
            record(&mut ports, &[81, 443], 10, 60);
            record(&mut ports, open, 70, 75)
        };
        assert_eq!([after_typo(&[80, 443]), after_typo(&[80])], [vec![], vec![443]]);
    }

    #[test]
    fn port_is_not_learned_while_another_one_is_missing() {
        let mut ports = known(&[80]);
        assert_eq!([60, 600].map(|now| record(&mut ports, &[81], 50, now)), [[80], [80]]);
        assert!(record(&mut ports, &[80], 650, 700).is_empty());
    }

    #[test]
    fn short_lived_and_random_ports_are_not_missed() {
        let mut ports = known(&[40_000]);
        record(&mut ports, &[5005], 0, 40);
        assert!(record(&mut ports, &[], 0, 70).is_empty());
    }
}
