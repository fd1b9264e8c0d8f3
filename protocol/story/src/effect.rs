//! What people miss, and where.

use crate::words::{listed, short_name};
use protocol_types::{verdict::Verdict, word_enum};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Effect {
    pub problem: Problem,
    /// Empty if the problem belongs to no host.
    pub host: String,
    /// The further incidents that the message reports.
    pub group: Option<Group>,
    /// For a check from several places: how many hosts see it fail, and how many run it.
    pub seen_from: Option<[usize; 2]>,
    /// The services that were seen to fail with it. Sites come first.
    pub also: Vec<String>,
    pub elsewhere: Elsewhere,
    pub lost: Vec<LostServices>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Problem {
    /// Words of the mesh about itself, such as a storm.
    Other(String),
    /// A unit, a container or a site.
    Service {
        name: String,
        condition: Condition,
    },
    Job {
        name: String,
        condition: JobCondition,
    },
    /// A result that says it best, such as `/var` and `is 99 % full`.
    Statement {
        subject: String,
        predicate: String,
    },
    Part(Part),
    /// A URL that other hosts ask.
    Address(String),
    /// A check whose name a user has chosen.
    Check {
        name: String,
        verdict: Verdict,
    },
    Host(HostCondition),
}

impl Default for Problem {
    fn default() -> Self {
        Self::Other(String::new())
    }
}

word_enum! {
    pub enum Condition {
        Down = "is down",
        HasErrors = "has errors",
        Removed = "was removed",
        Stopped = "was stopped",
        Crashing = "keeps crashing",
        Frozen = "doesn't answer",
        Slow = "doesn't answer in time",
        Failed = "has failed",
    }
}

word_enum! {
    pub enum JobCondition {
        Missed = "did not check in",
        Overran = "began and did not end",
        Failed = "failed",
        Irregular = "checks in irregularly",
        Unknown = "has a problem",
    }
}

word_enum! {
    pub enum HostCondition {
        Unreachable = "the host is unreachable",
        AgentDown = "the agent is down",
        NotReturned = "the host has not returned",
        LeftOff = "the host was switched off, and not on again",
        MayBeOff = "the host may have been switched off, and not on again",
        LostStore = "its Raft store was lost again",
        LostVoter = "this voter is gone, and no other host can replace it",
    }
}

/// A part of the host that is no service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Part {
    Memory,
    Drive(String),
    Timer(String),
    UpdateGuard,
    LockoutGuard,
    Clock,
    Replica,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// How many further hosts it has. It is 0 for further items of the same host.
    pub hosts: usize,
    /// Some of them, by zone.
    pub list: String,
}

/// The same service on other hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Elsewhere {
    #[default]
    Unknown,
    /// These hosts have passed a probe since the failure began.
    Serves(Vec<String>),
    FailsEverywhere,
}

/// Services of a host that nothing reaches.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostServices {
    pub names: Vec<String>,
    pub still_on: Vec<String>,
    /// A firewall that lets old connections through may also have left other ports open.
    pub is_certain: bool,
}

impl Part {
    /// Its name, the words for its failure, and those for its recovery.
    pub(crate) fn words(&self) -> (String, &'static str, &'static str) {
        let guard =
            |name: &str| (format!("the guard against {name}"), "doesn't work", "works again");
        match self {
            Self::Memory => ("memory".to_owned(), "is running out", "is sufficient again"),
            Self::Drive(device) => {
                (format!("the drive {device}"), "reports a problem", "is fine again")
            }
            Self::Timer(name) => (name.clone(), "doesn't start its job", "is active again"),
            Self::UpdateGuard => guard("bad updates"),
            Self::LockoutGuard => guard("a lockout"),
            Self::Clock => ("the clock".to_owned(), "differs from the others", "agrees again"),
            Self::Replica => ("Hearten".to_owned(), "lags behind the other hosts", "has caught up"),
        }
    }
}

impl Problem {
    /// Empty if its words have no subject that could recover.
    pub fn subject(&self) -> String {
        match self {
            Self::Service { name, .. } | Self::Address(name) => short_name(name).to_owned(),
            Self::Job { name, .. } => format!("job \"{name}\""),
            Self::Statement { subject, .. } => subject.clone(),
            Self::Part(part) => part.words().0,
            Self::Check { name, .. } => format!("check \"{name}\""),
            Self::Other(_) | Self::Host(_) => String::new(),
        }
    }

    /// Such as `shop is down`.
    pub fn words(&self) -> String {
        let predicate = match self {
            Self::Other(words) => return words.clone(),
            Self::Host(condition) => return condition.as_str().to_owned(),
            Self::Service { condition, .. } => condition.as_str(),
            Self::Job { condition, .. } => condition.as_str(),
            Self::Statement { predicate, .. } => predicate,
            Self::Part(part) => part.words().1,
            Self::Address(_) | Self::Check { verdict: Verdict::Fail | Verdict::Pass, .. } => {
                "fails"
            }
            Self::Check { verdict: Verdict::Warn, .. } => "warns",
            Self::Check { verdict: Verdict::Unknown, .. } => "has no clear result",
        };
        format!("{} {predicate}", self.subject())
    }

    /// Such as `shop was down`, for an incident that is over.
    pub fn past_words(&self) -> String {
        let predicate = match self {
            Self::Service { condition, .. } => match condition {
                Condition::Down => "was down",
                Condition::HasErrors => "had errors",
                Condition::Removed | Condition::Stopped => condition.as_str(),
                Condition::Crashing => "kept crashing",
                Condition::Frozen => "didn't answer",
                Condition::Slow => "didn't answer in time",
                Condition::Failed => "failed",
            },
            Self::Host(HostCondition::Unreachable) => return "the host was unreachable".to_owned(),
            Self::Host(HostCondition::AgentDown) => return "the agent was down".to_owned(),
            Self::Other(_) | Self::Host(_) | Self::Job { .. } => return self.words(),
            Self::Statement { .. } | Self::Part(_) => "had a problem",
            Self::Address(_) | Self::Check { verdict: Verdict::Fail | Verdict::Pass, .. } => {
                "failed"
            }
            Self::Check { verdict: Verdict::Warn, .. } => "had a warning",
            Self::Check { verdict: Verdict::Unknown, .. } => "had no clear result",
        };
        format!("{} {predicate}", self.subject())
    }

    /// Whether its words read well before `on web-1`.
    pub(crate) const fn leads_title(&self) -> bool {
        !matches!(self, Self::Other(_) | Self::Host(_) | Self::Check { .. })
    }
}

impl Effect {
    /// The affected hosts. Empty if the problem belongs to none.
    pub fn who(&self) -> String {
        match &self.group {
            Some(Group { hosts: more @ 1.., .. }) => format!("{} and {more} more", self.host),
            Some(_) | None => self.host.clone(),
        }
    }

    pub(crate) fn title(&self, words: &str, leads: bool) -> String {
        match self.who() {
            who if who.is_empty() => words.to_owned(),
            who if leads => format!("{words} on {who}"),
            who => format!("{who}: {words}"),
        }
    }

    /// How far it reaches, as sentences.
    pub(crate) fn reach(&self) -> Vec<String> {
        let group = self.group.as_ref().map(|Group { hosts, list }| match hosts {
            0 => format!("The same goes for {list}"),
            _ => format!("The others: {list}"),
        });
        let seen =
            self.seen_from.map(|[failing, all]| format!("Seen from {failing} of {all} hosts"));
        let also = agreeing(&self.also, ["fails too", "fail too"]);
        let elsewhere = match &self.elsewhere {
            Elsewhere::Unknown => None,
            Elsewhere::Serves(hosts) => agreeing(hosts, ["still serves", "still serve"]),
            Elsewhere::FailsEverywhere => Some("It fails on all hosts".to_owned()),
        };
        let lost = self.lost.iter().map(|LostServices { names, still_on, is_certain }| {
            let (down, names) = (if *is_certain { "Down" } else { "Probably down" }, listed(names));
            match &still_on[..] {
                [] => format!("{down} with it: {names}"),
                hosts => format!("{down} there, but still on {}: {names}", listed(hosts)),
            }
        });
        group.into_iter().chain(seen).chain(lost).chain(elsewhere).chain(also).collect()
    }
}

fn agreeing(names: &[String], [one, many]: [&str; 2]) -> Option<String> {
    (!names.is_empty())
        .then(|| format!("{} {}", listed(names), if names.len() == 1 { one } else { many }))
}
