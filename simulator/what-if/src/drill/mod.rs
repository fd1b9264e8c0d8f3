//! `hearten drill`: tries faults on a copy of the mesh, and reports those that end badly.
//!
//! `choice` and `pairs` list the faults, `judge` plays each, and `remedy` explains a surprise. `fights` finds runbooks
//! that undo each other, and `stops` those that undo an admin's stop. `warnings` finds harm, and rules without
//! an effect.

mod choice;
pub(crate) mod fault;
mod fights;
mod judge;
mod pairs;
mod remedy;
mod start_time;
mod stops;
#[cfg(test)]
mod tests;
mod warnings;

use crate::{
    Progress,
    catalog::{Catalog, SLOW, is_slow},
    mesh::{HOSTS_MAX, Mesh},
    parallel,
    script::row,
};
use choice::Choice;
use fault::{Fault, Part, Place, Stage};
use judge::Ending;
use protocol::{
    document::{Document, Mode, Runbook},
    drill_report::{DrillReport, Surprise, SurpriseKind, Warning},
    text::counted,
    types::{
        id::Name,
        time::{Timestamp, format_span},
    },
};
use remedy::Finding;
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

pub use stops::Stop;

/// The stops of further checks are not played.
const STOPS_MAX: usize = 100;

/// The default time in which a problem has to reach a person.
pub const WITHIN: Duration = Duration::from_secs(15 * 60);

#[derive(Debug, Clone, Copy)]
pub struct Drill<'a> {
    pub mesh: &'a Mesh,
    pub catalog: &'a Catalog,
    pub now: Timestamp,
    pub within: Duration,
}

/// What happens if one host dies.
#[derive(Debug, Clone, Serialize)]
pub struct Loss {
    pub host: Name,
    /// The minutes and seconds since the beginning, and what happens then.
    pub timeline: Vec<(String, String)>,
    pub result: String,
    pub surprise: Option<Surprise>,
}

impl Drill<'_> {
    /// # Errors
    /// If a fault can't be played.
    pub fn run(&self, progress: Progress<'_>) -> Result<DrillReport, String> {
        let mesh = self.mesh.around(&[], HOSTS_MAX);
        let stage = self.stage(&mesh);
        let choice = Choice::of(&stage);
        let play = |faults: Vec<Fault>, before: usize| {
            let endings = parallel::map(
                &faults,
                |done| progress(before + done, before + faults.len()),
                |fault| judge::play(&stage, fault).map_err(|why| format!("{fault}: {why}")),
            );
            faults
                .into_iter()
                .zip(endings)
                .map(|(fault, ending)| Ok((fault, ending?)))
                .collect::<Result<Vec<_>, String>>()
        };
        let mut played = play(choice.faults.clone(), 0)?;
        let (sampled, all_pairs) = pairs::sample(&stage, &played);
        let untried_pairs = all_pairs - sampled.len();
        played.extend(play([pairs::with_notifiers(&played), sampled].concat(), played.len())?);
        let fights = parallel::map(
            &fights::candidates(&stage),
            |_| {},
            |candidate| fights::play(&stage, candidate),
        );
        let fights: Vec<Surprise> =
            fights.into_iter().filter_map(Result::transpose).collect::<Result<_, _>>()?;

        let count =
            |is_it: fn(&Ending) -> bool| played.iter().filter(|(_, ending)| is_it(ending)).count();
        let mut report = DrillReport::default();
        (report.at, report.hosts) = (self.now, self.mesh.hosts.len());
        report.repaired = count(|ending| *ending == Ending::Repaired);
        report.notified = count(|ending| matches!(ending, Ending::Notified(_)));
        report.surprising = count(|ending| matches!(ending, Ending::Surprise(_))) + fights.len();
        report.faults = report.repaired + report.notified + report.surprising;
        report.surprises = [surprises(&stage, &played, &choice)?, fights].concat();
        report.skipped = self.skipped(
            &stage,
            &choice,
            untried_pairs,
            count(|ending| *ending == Ending::Postponed),
        );
        Ok(report)
    }

    fn stage<'a>(&'a self, mesh: &'a Mesh) -> Stage<'a> {
        Stage {
            mesh,
            catalog: self.catalog,
            starts: start_time::worst_hour(self.catalog, self.now),
            within: self.within,
            is_frozen: false,
        }
    }

    /// Plays an admin who stops each service. A runbook may be meant to undo that, so it is no surprise.
    ///
    /// # Errors
    /// If a stop can't be played.
    pub fn stops(&self, progress: Progress<'_>) -> Result<Vec<Stop>, String> {
        let mesh = self.mesh.around(&[], HOSTS_MAX);
        let stage = self.stage(&mesh);
        let mut all = stops::candidates(&stage);
        // Only a check without `service` is likely to have its stop undone.
        all.sort_by_key(|(check, _)| check.service.is_some());
        all.truncate(STOPS_MAX);
        let played = parallel::map(
            &all,
            |done| progress(done, all.len()),
            |(check, host)| stops::play(&stage, check, host),
        );
        played.into_iter().filter_map(Result::transpose).collect()
    }

    /// The mistakes that a notification doesn't make up for.
    ///
    /// # Errors
    /// If a fault can't be played.
    pub fn warnings(&self) -> Result<Vec<Warning>, String> {
        let mesh = self.mesh.around(&[], HOSTS_MAX);
        warnings::of(self, &self.stage(&mesh))
    }

    /// # Errors
    /// If the loss can't be played.
    pub fn lose(&self, host: &Name, is_frozen: bool) -> Result<Loss, String> {
        let mut mesh = self.mesh.around(&[host], HOSTS_MAX);
        mesh.hosts.iter_mut().for_each(|it| it.is_up |= it.name == *host);
        let stage = Stage {
            mesh: &mesh,
            catalog: self.catalog,
            starts: self.now,
            within: self.within,
            is_frozen,
        };
        let fault = Fault(vec![Part::Lost { hosts: vec![host.clone()], place: Place::Hosts }]);
        let (ending, timeline) =
            judge::play_and_read(&stage, &fault, |ending, trial| (ending, trial.timeline()))?;
        let (result, surprise) = match ending {
            Ending::Surprise(finding) => {
                (finding.effect.clone(), Some(describe(&stage, &fault, finding)))
            }
            Ending::Notified(notifiers) => {
                let names: Vec<String> =
                    notifiers.iter().map(|name| format!("\"{name}\"")).collect();
                (
                    format!(
                        "the mesh keeps its quorum, and a person is notified through {}",
                        names.join(" and ")
                    ),
                    None,
                )
            }
            Ending::Repaired | Ending::Postponed => {
                ("the mesh keeps its quorum, and needs no one".to_owned(), None)
            }
        };
        Ok(Loss { host: host.clone(), timeline, result, surprise })
    }

    fn skipped(
        &self,
        stage: &Stage<'_>,
        choice: &Choice,
        pairs: usize,
        postponed: usize,
    ) -> Vec<String> {
        let list = |names: Vec<&Name>, what: &str| {
            let shown: Vec<&str> = names.iter().take(5).map(|name| name.as_str()).collect();
            (!names.is_empty()).then(|| {
                format!(
                    "{} {what}: {}{}",
                    counted(names.len(), "check"),
                    shown.join(", "),
                    if names.len() > 5 { ", …" } else { "" }
                )
            })
        };
        let number = |count: usize, noun: &str, what: &str| {
            (count > 0).then(|| format!("{} {what}", counted(count, noun)))
        };
        let checks = || self.catalog.checks();
        let asks = |it: &&Runbook| {
            it.mode == Mode::Ask || it.steps.iter().any(|step| step.approve.is_some())
        };
        let nowhere = checks()
            .filter(|it| !it.is_judged_by_leader() && choice::hosts_of(stage, it).is_empty());
        let agentless =
            self.catalog.documents().filter(|it| matches!(it, Document::AgentlessHost(_))).count();
        [
            number(choice.equivalent, "fault", "that would end like another one"),
            number(
                self.catalog.runbooks().filter(asks).count(),
                "runbook",
                "beyond the request for approval",
            ),
            (stage.starts != start_time::at_night(self.now))
                .then(|| format!("other times: the faults happen at {}", stage.starts)),
            number(
                stops::candidates(stage).len().saturating_sub(STOPS_MAX),
                "stop",
                &format!("beyond a sample of {STOPS_MAX}"),
            ),
            (self.mesh.hosts.len() == 1).then(|| {
                "the loss of the only host: only `check_in` in `[mesh]` can report it".to_owned()
            }),
            number(pairs, "pair", "of faults beyond the sample"),
            number(postponed, "fault", "outside the service hours"),
            number(
                self.mesh.hosts.len() - stage.mesh.hosts.len(),
                "host",
                &format!("beyond a sample of {HOSTS_MAX}"),
            ),
            number(agentless, "agentless host", "and their surgeons"),
            list(
                choice.unplayable.iter().collect(),
                "of alerts, or of jobs that register themselves",
            ),
            list(nowhere.map(|it| &it.name).collect(), "without a host that is up"),
            list(
                checks().filter(|it| is_slow(it)).map(|it| &it.name).collect(),
                &format!(
                    "at an interval above {}, which ran that often instead",
                    format_span(SLOW)
                ),
            ),
            (stage.mesh.zones().len() < 2).then(|| {
                "the loss of a zone: the hosts have no different `zone` labels".to_owned()
            }),
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}

/// One for each remedy, with the smallest fault that needs it.
fn surprises(
    stage: &Stage<'_>,
    played: &[(Fault, Ending)],
    choice: &Choice,
) -> Result<Vec<Surprise>, String> {
    let mut groups: BTreeMap<(SurpriseKind, &str), Vec<(&Fault, &Finding)>> = BTreeMap::new();
    for (fault, ending) in played {
        if let Ending::Surprise(finding) = ending {
            groups.entry((finding.kind, &finding.remedy)).or_default().push((fault, finding));
        }
    }
    let size = |Fault(parts): &Fault| {
        (parts.len(), parts.iter().map(|part| part.hosts().len()).sum::<usize>(), parts[0].repair())
    };
    let groups: Vec<_> = groups.into_values().collect();
    let explain = |group: &Vec<(&Fault, &Finding)>| {
        let (fault, finding) =
            group.iter().min_by_key(|(fault, _)| size(fault)).unwrap_or(&group[0]);
        let (fault, finding) = shrink(stage, (*fault).clone(), (*finding).clone())?;
        let checks =
            group.iter().flat_map(|(fault, _)| &fault.0).filter_map(Part::check).map(Name::base);
        let mut others: BTreeSet<Name> = checks
            .flat_map(|check| {
                [choice.alike.get(&check).cloned().unwrap_or_default(), vec![check]].concat()
            })
            .collect();
        others
            .retain(|other| fault.0.iter().filter_map(Part::check).all(|own| own.base() != *other));
        Ok(Surprise {
            faults: group.len(),
            other_checks: others.iter().map(Name::to_string).collect(),
            ..describe(stage, &fault, finding)
        })
    };
    parallel::map(&groups, |_| {}, explain).into_iter().collect()
}

/// Takes hosts out of a fault for as long as it has the same surprise. Each part of a pair was harmless alone.
fn shrink(
    stage: &Stage<'_>,
    mut fault: Fault,
    mut finding: Finding,
) -> Result<(Fault, Finding), String> {
    for index in 0..fault.0.len() {
        let mut too_few = 0;
        while let Part::Check { check, hosts, repair, .. } = &fault.0[index]
            && hosts.len() > too_few + 1
        {
            let (count, mut smaller) = (too_few.midpoint(hosts.len()), fault.clone());
            smaller.0[index] = Part::Check {
                check: check.clone(),
                hosts: hosts[..count].to_vec(),
                place: Place::Hosts,
                repair: *repair,
            };
            match judge::play(stage, &smaller)? {
                Ending::Surprise(same)
                    if (same.kind, &same.remedy) == (finding.kind, &finding.remedy) =>
                {
                    (fault, finding) = (smaller, same)
                }
                Ending::Surprise(_)
                | Ending::Repaired
                | Ending::Notified(_)
                | Ending::Postponed => too_few = count,
            }
        }
    }
    Ok((fault, finding))
}

fn describe(stage: &Stage<'_>, fault: &Fault, finding: Finding) -> Surprise {
    let Finding { kind, effect, remedy, missing: (host, step) } = finding;
    let mut script = stage.script(fault, &stage.slice(fault), false);
    if kind != SurpriseKind::LostQuorum {
        let mut expected = step.map_or_else(|| row!["notified" = "*"], |step| row!["step" = step]);
        expected.extend(host.map(|host| ("host", host.as_str().into())));
        script.expectations = vec![("expect", vec![expected])];
    } else {
        // Without a quorum, no incident is opened.
        let opened = row!["incident" = "opened", "after" = crate::script::span(stage.fault_at())];
        script.expectations = vec![("expect", vec![opened])];
    }
    Surprise {
        kind,
        fault: fault.to_string(),
        effect,
        remedy,
        faults: 1,
        other_checks: Vec::new(),
        test: script.text(),
    }
}
