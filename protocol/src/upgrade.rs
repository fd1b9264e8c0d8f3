//! The decisions of an upgrade. In a large fleet, something always fails, so a failure alone proves nothing.

use crate::{
    agent::Agent,
    ledger::{
        Ledger,
        topology::{CELL_MAX, site},
    },
    record::upgrade::APPROVAL_HOLDS,
    types::{
        id::{Name, PeerId},
        time::Timestamp,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A difference that is less likely is no chance. An upgrade makes hundreds of comparisons.
const CHANCE_MAX: f64 = 1e-5;

/// A check stands out if it breaks so many times more often with the new binary.
const STANDS_OUT_TIMES: u64 = 4;

/// During an upgrade, an agent may be down for so long before its neighbors act.
pub(crate) const RESTART_GRACE: Duration = Duration::from_secs(30);

/// An upgrade is over if no agent has started for so long.
const OVER_AFTER: Duration = Duration::from_secs(600);

/// Whether agents are being replaced. They then stop, check binaries and load their state, and a busy host needs seconds for that.
pub(crate) fn is_under_way(ledger: &Ledger, at: Timestamp) -> bool {
    let approved = ledger.approved_upgrade().map(|signed| signed.order.expires);
    approved.filter(|approved| at < approved.plus(APPROVAL_HOLDS)).is_some_and(|approved| {
        let starts = ledger.roster().running().map(|(_, member)| member.since);
        at < starts.fold(approved, Timestamp::max).plus(OVER_AFTER)
    })
}

/// The neighbors that this host asks for a binary, those of its site first. Voters have other work.
pub fn sources(agent: &Agent, origin: PeerId) -> Vec<PeerId> {
    let (ledger, me) = (agent.ledger(), agent.info().id);
    let own_site = ledger.roster().member(me).map(site);
    let mut hosts = Vec::from_iter(ledger.roster().running().filter(|(peer, _)| {
        ![me, origin].contains(peer)
            && !ledger.may_vote(*peer)
            && agent.view().is_alive(*peer) != Some(false)
    }));
    hosts.sort_by_key(|(peer, member)| (Some(site(member)) != own_site, peer.bits() ^ me.bits()));
    hosts.into_iter().take(CELL_MAX).map(|(peer, _)| peer).collect()
}

/// How a member has dropped out of an upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// It was unhealthy, busy or silent before it ran the new binary.
    NotReady,
    /// It fell silent, or was restarted by someone else. A supervisor would have answered for a broken binary.
    Vanished,
    /// Its supervisor has ended the trial.
    FailedTrial,
}

impl Loss {
    /// How many such hosts the upgrade leaves behind instead of stopping.
    pub const fn tolerated(self, hosts: usize, tried: usize) -> usize {
        match self {
            Self::NotReady => hosts / 10,
            Self::Vanished => (tried + 90) / 100,
            Self::FailedTrial => tried / 100,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HostChecks {
    /// With the old binary.
    pub passed: BTreeSet<Name>,
    pub failing: BTreeSet<Name>,
}

impl HostChecks {
    pub fn broken(&self) -> impl Iterator<Item = &Name> {
        self.passed.intersection(&self.failing)
    }
}

/// On how many hosts a check has passed before, and on how many of these it fails now.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Share {
    pub broken: u32,
    pub of: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// It fails about as often on the other hosts.
    Other,
    /// Too few hosts to tell. One of them has to run the old binary again.
    Unclear,
    Upgrade,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Comparison {
    pub upgraded: Share,
    pub others: Share,
}

/// For each check that is broken on an upgraded host. The items of a check count as that check.
pub fn compare(upgraded: &[&HostChecks], others: &[&HostChecks]) -> BTreeMap<Name, Comparison> {
    let (upgraded, others) = (shares(upgraded), shares(others));
    let broken = upgraded.into_iter().filter(|(_, share)| share.broken > 0);
    broken
        .map(|(name, upgraded)| {
            let others = others.get(&name).copied().unwrap_or_default();
            (name, Comparison { upgraded, others })
        })
        .collect()
}

fn shares(hosts: &[&HostChecks]) -> BTreeMap<Name, Share> {
    let mut all = BTreeMap::<Name, Share>::new();
    for host in hosts {
        let broken = BTreeSet::from_iter(host.broken().map(Name::base));
        for name in BTreeSet::from_iter(host.passed.iter().map(Name::base)) {
            let is_broken = broken.contains(&name);
            let share = all.entry(name).or_default();
            *share = Share { broken: share.broken + u32::from(is_broken), of: share.of + 1 };
        }
    }
    all
}

impl Comparison {
    pub fn cause(self) -> Cause {
        let Self { upgraded, others } = self;
        let [here, there] = [(upgraded.broken, others.of), (others.broken, upgraded.of)]
            .map(|(broken, of)| u64::from(broken) * u64::from(of));
        let stands_out = others.broken == 0 || here > STANDS_OUT_TIMES * there;
        let breaks_most = upgraded.broken >= 2 && upgraded.broken * 2 >= upgraded.of;
        if (stands_out && breaks_most) || (here > there && self.chance() < CHANCE_MAX) {
            Cause::Upgrade
        } else if stands_out {
            Cause::Unclear
        } else {
            Cause::Other
        }
    }

    /// Chernoff's upper bound for the chance that so many of all failures fall on the upgraded hosts.
    fn chance(self) -> f64 {
        let Self { upgraded, others } = self;
        let failures = f64::from(upgraded.broken + others.broken);
        let surprise = |Share { broken, of }| {
            let expected = failures * f64::from(of) / f64::from(upgraded.of + others.of);
            if broken == 0 { 0.0 } else { f64::from(broken) * (f64::from(broken) / expected).ln() }
        };
        (-surprise(upgraded) - surprise(others)).exp()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cause([broken, of, other_broken, other_of]: [u32; 4]) -> Cause {
        Comparison {
            upgraded: Share { broken, of },
            others: Share { broken: other_broken, of: other_of },
        }
        .cause()
    }

    #[test]
    fn upgrade_is_blamed_only_for_what_the_other_hosts_lack() {
        for (counts, expected) in [
            ([1, 1, 0, 2], Cause::Unclear),
            ([1, 1, 0, 0], Cause::Unclear),
            ([1, 1, 1, 19], Cause::Unclear),
            ([150, 15_000, 0, 0], Cause::Unclear),
            ([1, 1, 1, 1], Cause::Other),
            ([3, 3, 2, 2], Cause::Other),
            ([20, 1_500, 2, 256], Cause::Other),
            ([2, 2, 0, 1], Cause::Upgrade),
            ([2, 3, 3, 256], Cause::Upgrade),
            ([8, 63, 0, 256], Cause::Upgrade),
            ([300, 500, 50, 256], Cause::Upgrade),
        ] {
            assert_eq!(cause(counts), expected, "{counts:?}");
        }
    }

    /// Plays the waves of 15,000 hosts, with failures per thousand. Returns the upgraded hosts at the rollback.
    fn rolled_back_at(seed: u64, noise: u64, regression: u64) -> Option<u32> {
        let mut state = seed;
        let mut draw = |hosts: u32, rate: u64| -> u32 {
            (0..hosts)
                .map(|_| {
                    state = state
                        .wrapping_mul(6_364_136_223_846_793_005)
                        .wrapping_add(1_442_695_040_888_963_407);
                    u32::from((state >> 33) % 1_000 < rate)
                })
                .sum()
        };
        let mut tried = std::iter::successors(Some(1_u32), |done| {
            (*done < 14_000).then(|| done + (done + 1).min(1_500))
        });
        tried.find(|tried| {
            cause([draw(*tried, noise + regression), *tried, draw(256, noise), 256])
                == Cause::Upgrade
        })
    }

    #[test]
    fn failures_that_come_and_go_stop_no_large_upgrade_but_a_rare_regression_does() {
        for seed in 0..100 {
            assert_eq!(rolled_back_at(seed, 10, 0), None, "{seed}");
            assert!(rolled_back_at(seed, 10, 200).is_some_and(|hosts| hosts < 256), "{seed}");
        }
    }

    #[test]
    fn host_counts_once_for_all_items_of_a_check() {
        let sites = Name::parse("sites").unwrap();
        let items = BTreeSet::from(["a", "b"].map(|item| sites.with_item(item).unwrap()));
        let host = HostChecks { passed: items.clone(), failing: items };
        assert_eq!(compare(&[&host], &[])[&sites].upgraded, Share { broken: 1, of: 1 });
    }
}
