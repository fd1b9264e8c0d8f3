//! Learns the processes that a service needs, and notices when one is lost, suspended, or keeps being replaced.
//!
//! A role is the processes with one name. Only those count that have come with the start of the service, and
//! have lasted. So its jobs, its sessions and its pools may come and go.

use super::ports::KnownPorts;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

/// A process that is this much younger than the oldest one has not come with the start.
const STARTS_WITHIN: Duration = Duration::from_secs(20);
const LASTING: Duration = Duration::from_secs(45);

/// Servers such as Postfix keep a helper only while they have clients.
const HELPER_LASTING: Duration = Duration::from_secs(3_600);
const HELPER_RETURNS_WITHIN: Duration = Duration::from_secs(180);

/// A younger process doesn't fill a role yet.
const STEADY: Duration = Duration::from_secs(10);

/// Two runs of the recipe, and four if the role has a young process.
const CONFIRMED_AFTER: Duration = Duration::from_secs(8);
const REPLACED_WITHIN: Duration = Duration::from_secs(28);
const ROLES_MAX: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    /// The manager or a script has started it.
    Launched,
    /// A program has started it, and may end it when there is no work.
    Helper,
    /// It runs the same program as its parent.
    Pool,
    /// It waits between two steps of a script.
    Pause,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleMember {
    pub name: String,
    pub origin: Origin,
    pub age: Duration,
    pub is_suspended: bool,
}

/// The text follows the name of the service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RoleFault {
    Lost { name: String, left: usize, usual: usize },
    Replaced(String),
    Suspended(String),
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KnownRoles {
    /// Only for a service whose ports no `listener` check follows.
    ports: KnownPorts,
    counts: BTreeMap<String, usize>,
    helpers: BTreeSet<String>,
    /// The roles that were reported as lost. A restart doesn't excuse them.
    lost: BTreeSet<String>,
    /// Identifies the start or reload after which it had these roles.
    load: String,
    loaded: Option<Duration>,
    /// The names of its processes when none was missing.
    #[serde(skip)]
    names: Option<BTreeSet<String>>,
    #[serde(skip)]
    short_since: Option<Duration>,
    #[serde(skip)]
    has_seen_young: bool,
    #[serde(skip)]
    suspended_since: Option<Duration>,
}

impl KnownRoles {
    pub fn is_empty(&self) -> bool {
        self.counts.is_empty() && self.ports.is_empty()
    }

    /// Forgets all that it has learned before this start or reload.
    pub fn begin(&mut self, load: &str) {
        if self.load != load {
            *self = Self { load: load.to_owned(), ..Self::default() };
        }
    }

    /// Returns the ports that are missing. Call it before [`Self::record`].
    pub fn record_ports(&mut self, open: &BTreeSet<u16>, load: &str, now: Duration) -> Vec<u16> {
        if self.load != load {
            self.loaded = Some(now);
        }
        self.ports.record(open, self.loaded, now)
    }

    pub fn record(&mut self, all: &[RoleMember], load: &str, now: Duration) -> Option<RoleFault> {
        // A new configuration may have fewer workers, or other ones.
        if self.load != load && !all.is_empty() {
            self.counts.retain(|name, _| self.lost.contains(name));
            load.clone_into(&mut self.load);
        }
        let own = Vec::from_iter(all.iter().filter(|one| one.origin != Origin::Pool));
        self.suspension(all, now).or(self.loss(&own, now))
    }

    fn suspension(&mut self, all: &[RoleMember], now: Duration) -> Option<RoleFault> {
        let works = |one: &RoleMember| {
            all.iter()
                .any(|it| !it.is_suspended && (&it.name, it.origin) == (&one.name, one.origin))
        };
        let found = all.iter().filter(|one| one.is_suspended).find(|one| match one.origin {
            Origin::Launched | Origin::Pause => true,
            Origin::Pool | Origin::Helper => !works(one),
        });
        self.suspended_since = found.map(|_| self.suspended_since.unwrap_or(now));
        let found =
            found.filter(|_| self.suspended_since.is_some_and(|at| now >= at + CONFIRMED_AFTER));
        Some(RoleFault::Suspended(found?.name.clone()))
    }

    fn loss(&mut self, own: &[&RoleMember], now: Duration) -> Option<RoleFault> {
        let count =
            |name: &str, age| own.iter().filter(|it| it.name == name && it.age >= age).count();
        let known = self.names.as_ref().filter(|_| self.lost.is_empty());
        let new = own.iter().filter(|one| {
            one.origin != Origin::Helper && known.is_some_and(|it| !it.contains(&one.name))
        });
        let successor_age = new.map(|one| one.age).max();
        if successor_age >= Some(STEADY) {
            self.counts.retain(|name, usual| count(name, STEADY) >= *usual);
        }
        let Some((name, &usual)) =
            self.counts.iter().find(|(name, usual)| count(name, STEADY) < **usual)
        else {
            self.learn(own);
            return None;
        };
        let (name, left) = (name.clone(), count(name, Duration::ZERO));
        self.has_seen_young |= left >= usual;
        let may_return = self.has_seen_young || successor_age.is_some();
        let patience = if self.helpers.contains(&name) {
            HELPER_RETURNS_WITHIN
        } else if may_return {
            REPLACED_WITHIN
        } else {
            CONFIRMED_AFTER
        };
        if now < *self.short_since.get_or_insert(now) + patience && self.lost.is_empty() {
            return None;
        }
        self.lost.insert(name.clone());
        Some(if self.has_seen_young {
            RoleFault::Replaced(name)
        } else {
            RoleFault::Lost { name, left, usual }
        })
    }

    fn learn(&mut self, own: &[&RoleMember]) {
        let oldest = own.iter().map(|one| one.age).max().unwrap_or_default();
        let mut counts = BTreeMap::<&String, usize>::new();
        for one in own.iter().filter(|one| one.age + STARTS_WITHIN >= oldest) {
            match one.origin {
                Origin::Launched if one.age >= LASTING => {
                    *counts.entry(&one.name).or_default() += 1
                }
                Origin::Helper if one.age >= HELPER_LASTING => {
                    counts.entry(&one.name).or_insert(1);
                    self.helpers.insert(one.name.clone());
                }
                Origin::Launched | Origin::Helper | Origin::Pool | Origin::Pause => {}
            }
        }
        for (name, count) in counts.into_iter().take(ROLES_MAX) {
            let usual = self.counts.entry(name.clone()).or_default();
            *usual = count.max(*usual);
        }
        self.names = Some(own.iter().map(|one| one.name.clone()).collect());
        (self.lost, self.short_since, self.has_seen_young) = Default::default();
    }
}

impl fmt::Display for RoleFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost { name, usual: 1, .. } => write!(f, "has lost its process {name}"),
            Self::Lost { name, left, usual } => {
                write!(f, "has {left} of its {usual} {name} processes left")
            }
            Self::Replaced(name) => write!(f, "starts its process {name} again and again"),
            Self::Suspended(name) => write!(f, "has a suspended process, {name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `+` marks a pool, `>` a helper, `!` a suspended process, `~` one that is always young, and `@` a late one.
    fn watch(roles: &mut KnownRoles, words: &str, load: &str, from: u64) -> Option<String> {
        let look = |now: u64| {
            let member = |word: &str| RoleMember {
                name: word.trim_matches(|c: char| !c.is_alphabetic()).to_owned(),
                origin: match word.chars().next() {
                    Some('+') => Origin::Pool,
                    Some('>') => Origin::Helper,
                    _ => Origin::Launched,
                },
                age: Duration::from_secs(match word.chars().last() {
                    Some('~') => 2,
                    Some('@') => now - from,
                    _ => now,
                }),
                is_suspended: word.contains('!'),
            };
            roles.record(
                &Vec::from_iter(words.split_whitespace().map(member)),
                load,
                Duration::from_secs(now),
            )
        };
        (from..from + 100).step_by(10).filter_map(look).next().map(|fault| fault.to_string())
    }

    #[test]
    fn only_a_process_that_came_with_the_start_is_missed() {
        for (before, after, load, expected) in [
            ("a", "", "1", Some("has lost its process a")),
            ("a", "", "2", Some("has lost its process a")),
            ("a a +a +a", "a +a +a", "1", Some("has 1 of its 2 a processes left")),
            ("sh a", "sh a~", "1", Some("starts its process a again and again")),
            ("a +a", "a +a!", "1", Some("has a suspended process, a")),
            ("a +a +a", "a +a! +a", "1", None),
            ("a +a +a", "a", "1", None),
            ("a >b", "a", "1", None),
            ("a backup@", "a", "1", None),
            ("sh a", "sh a@", "1", None),
            ("sh migrate", "sh a@", "1", None),
            ("a a", "a@", "2", None),
        ] {
            let mut roles = KnownRoles::default();
            assert_eq!(watch(&mut roles, before, "1", 100), None);
            assert_eq!(
                watch(&mut roles, after, load, 200).as_deref(),
                expected,
                "{before} → {after}"
            );
        }
    }

    #[test]
    fn helper_of_many_hours_gets_time_to_return() {
        let mut roles = KnownRoles::default();
        watch(&mut roles, "master >pickup", "1", 9_000);
        assert_eq!(
            [9_100, 9_200].map(|at| watch(&mut roles, "master", "1", at).is_some()),
            [false, true]
        );
    }

    #[test]
    fn loss_outlasts_a_restart_of_the_agent_and_of_the_service() {
        let mut roles = KnownRoles::default();
        watch(&mut roles, "a b", "1", 100);
        let fault = watch(&mut roles, "a", "1", 200);
        let mut roles = serde_json::from_str(&serde_json::to_string(&roles).unwrap()).unwrap();
        assert!(fault.is_some() && watch(&mut roles, "a@", "2", 300) == fault);
        assert_eq!(watch(&mut roles, "a b", "3", 400), None);
    }
}
