//! A fault that a drill tries, and the `[[test]]` that plays it.

use crate::{
    catalog::{Catalog, SLOW, Slice},
    mesh::Mesh,
    script::{Row, Script, check_says, names, row},
};
use protocol::{
    document::{Check, Jobs, On, Probe},
    text::counted,
    types::{id::Name, time::Timestamp},
};
use std::{fmt, time::Duration};

/// The longest time that a `[[test]]` may last.
pub(super) const LASTS_MAX: Duration = Duration::from_secs(8 * 86_400);

/// What the steps of a runbook achieve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Repair {
    Helps,
    Fails,
    /// They succeed, but the problem stays.
    IsUseless,
    Hangs,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    Hosts,
    Zone(String),
    Site(String),
    Everywhere,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Check {
        check: Name,
        hosts: Vec<Name>,
        place: Place,
        repair: Repair,
    },
    /// The hosts don't come back.
    Lost {
        hosts: Vec<Name>,
        place: Place,
    },
    AgentDown {
        host: Name,
        repair: Repair,
    },
    NotifierDown(Name),
}

impl Part {
    pub(super) fn hosts(&self) -> &[Name] {
        match self {
            Self::Check { hosts, .. } | Self::Lost { hosts, .. } => hosts,
            Self::AgentDown { host, .. } => std::slice::from_ref(host),
            Self::NotifierDown(_) => &[],
        }
    }

    pub(super) const fn check(&self) -> Option<&Name> {
        if let Self::Check { check, .. } = self { Some(check) } else { None }
    }

    pub(super) const fn repair(&self) -> Repair {
        if let Self::Check { repair, .. } | Self::AgentDown { repair, .. } = self {
            *repair
        } else {
            Repair::IsUseless
        }
    }

    pub(super) const fn is_silence(&self) -> bool {
        matches!(self, Self::Lost { .. } | Self::AgentDown { .. })
    }

    /// The problem, without what its repair does.
    pub(super) fn problem(&self) -> String {
        let hosts = |hosts: &[Name], place: &Place| match (place, hosts) {
            (Place::Zone(zone), _) => format!("zone {zone}"),
            (Place::Site(site), _) => format!("site {site}"),
            (_, [host]) => host.to_string(),
            (Place::Everywhere, _) => format!("all {}", counted(hosts.len(), "host")),
            (Place::Hosts, _) => counted(hosts.len(), "host"),
        };
        match self {
            Self::Check { check, hosts: all, place, .. } => {
                format!("\"{}\" fails on {}", check.base(), hosts(all, place))
            }
            Self::Lost { hosts: all, place } => format!("{} is lost", hosts(all, place)),
            Self::AgentDown { host, .. } => format!("the agent of {host} is down"),
            Self::NotifierDown(notifier) => format!("\"{notifier}\" is down"),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fault(pub(super) Vec<Part>);

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = |part: &Part| {
            let repair = match part.repair() {
                _ if matches!(part, Part::Lost { .. } | Part::NotifierDown(_)) => "",
                Repair::Helps => "",
                Repair::Fails => ", and its repair fails",
                Repair::IsUseless => ", and its repair doesn't help",
                Repair::Hangs => ", and its repair hangs",
            };
            part.problem() + repair
        };
        f.write_str(&self.0.iter().map(part).collect::<Vec<_>>().join(" while "))
    }
}

/// What all faults of a drill share.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stage<'a> {
    pub(super) mesh: &'a Mesh,
    pub(super) catalog: &'a Catalog,
    pub(super) starts: Timestamp,
    /// How soon a person has to know of a problem that was noticed.
    pub(super) within: Duration,
    pub(super) is_frozen: bool,
}

impl<'a> Stage<'a> {
    /// The mesh first gets used to the hosts that are down.
    pub(super) fn fault_at(&self) -> Duration {
        Duration::from_secs(if self.mesh.hosts.iter().all(|host| host.is_up) { 5 } else { 60 })
    }

    pub(super) fn slice(&self, fault: &Fault) -> Slice<'a> {
        let checks: Vec<&Name> = fault.0.iter().filter_map(Part::check).collect();
        self.catalog.slice(&checks, &[], fault.0.iter().any(Part::is_silence))
    }

    /// With `hurries`, the test is for the documents of [`Slice::player`].
    pub(super) fn script(&self, fault: &Fault, slice: &Slice<'_>, hurries: bool) -> Script {
        let affected: Vec<&Name> = fault.0.iter().flat_map(Part::hosts).collect();
        let mesh = slice.mesh_for(self.mesh, &affected, fault.0.iter().any(Part::is_silence));
        let (mut script, at) = (Script::new(fault.to_string(), mesh, self.starts), self.fault_at());
        let down: Vec<Name> = script
            .mesh
            .hosts
            .iter()
            .filter(|host| !host.is_up)
            .map(|host| host.name.clone())
            .collect();
        script.given.extend(
            (!down.is_empty())
                .then(|| (Duration::ZERO, row!["host" = names(&down), "is" = "unreachable"])),
        );
        script.given.extend(self.is_frozen.then(|| (Duration::ZERO, row!["operator" = "freeze"])));
        let mut noticed_within = Duration::from_secs(30);
        for part in &fault.0 {
            let check = part.check().and_then(|name| self.catalog.check(name));
            noticed_within = noticed_within
                .max(check.map_or(Duration::ZERO, |check| time_to_notice(check, hurries)));
            script.given.push((at, event(part, check)));
            let answers = |on: &On| match on {
                On::Ladder(_) => !matches!(part, Part::NotifierDown(_)),
                On::Peer(_) => part.is_silence(),
                On::Check(_) | On::Operator => check.is_some_and(|it| on.check() == Some(&it.name)),
            };
            let result = match part.repair() {
                Repair::Helps => row!["helps" = true],
                Repair::Fails => row!["ends" = "failed"],
                Repair::Hangs => row!["ends" = "hangs"],
                Repair::IsUseless => continue,
            };
            for runbook in slice.runbooks().filter(|runbook| answers(&runbook.on)) {
                let steps = runbook.steps.iter().filter(|step| step.tells().is_none());
                script.steps.extend(steps.map(|step| {
                    [
                        row!["runbook" = runbook.name.as_str(), "step" = step.name.as_str()],
                        result.clone(),
                    ]
                    .concat()
                }));
            }
        }
        script.lasts = (at + noticed_within + self.within).min(LASTS_MAX);
        script
    }
}

pub(super) fn event(part: &Part, check: Option<&Check>) -> Row {
    match part {
        Part::Check { check: name, hosts, .. } => match check.and_then(job_of) {
            Some(job) => row!["job" = job, "sends" = "fail"],
            None => check_says(name, names(hosts), "fail"),
        },
        Part::Lost { hosts, .. } => row!["host" = names(hosts), "is" = "unreachable"],
        Part::AgentDown { host, .. } => row!["host" = host.as_str(), "is" = "agent-down"],
        Part::NotifierDown(notifier) => row!["notifier" = notifier.as_str(), "is" = "unreachable"],
    }
}

/// The job that a check declares.
pub(crate) fn job_of(check: &Check) -> Option<&str> {
    let Probe::Job(probe) = &check.probe else { return None };
    if let Jobs::Job(job) = &probe.jobs { Some(&job.name) } else { None }
}

/// An item needs one more run, which finds it.
pub(super) fn time_to_notice(check: &Check, hurries: bool) -> Duration {
    if let Probe::Job(probe) = &check.probe {
        return probe.failing_for;
    }
    let runs = |one: &Check| one.runs_to_fail() + u32::from(one.items().is_some());
    let time = |one: &Check| {
        if hurries { one.every.min(SLOW) } else { one.every + one.jitter }.saturating_mul(runs(one))
    };
    check.variants().map(time).max().unwrap_or_default()
}
