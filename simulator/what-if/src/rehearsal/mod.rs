//! `hearten apply --rehearse`: replays past incidents with the present documents and with new ones.

mod episode;
mod replay;

use crate::{
    Progress,
    catalog::Catalog,
    mesh::Mesh,
    parallel,
    script::{Row, row, span},
};
use episode::{Case, Episode, checks_of};
use protocol::{
    ledger::past::{Handling, PastIncident},
    types::{
        id::{IncidentId, Name},
        outcome::Outcome,
        time::Timestamp,
    },
};
use replay::{Replayed, replay};
use serde::Serialize;
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Clone, Copy)]
pub struct Rehearsal<'a> {
    pub mesh: &'a Mesh,
    pub present: &'a Catalog,
    pub now: Timestamp,
}

/// How one incident ends.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Ending {
    /// Since the problem began.
    pub repaired_after_ms: Option<u64>,
    pub notified_after_ms: Option<u64>,
    /// The code of the rule that held the repair back.
    pub held: Option<String>,
    pub steps: Vec<String>,
    /// Why nothing is known. The other fields are empty then.
    pub unknown: Option<String>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Comparison {
    pub id: IncidentId,
    pub host: Name,
    pub about: String,
    pub happened: Ending,
    pub present: Ending,
    pub new: Ending,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Totals {
    pub repaired: usize,
    pub notified: usize,
    pub held_back: usize,
    pub unknown: usize,
    pub median_repair_ms: Option<u64>,
    pub median_notification_ms: Option<u64>,
}

#[derive(Debug, Clone, Default, Serialize)]
pub struct RehearsalReport {
    pub happened: Totals,
    pub present: Totals,
    pub new: Totals,
    /// With the present documents, so many incidents end as they really did.
    pub agreeing: usize,
    pub incidents: Vec<Comparison>,
    /// No one knows what these would have found.
    pub new_checks: Vec<Name>,
    /// How many incidents were not replayed, for each reason.
    pub skipped: BTreeMap<&'static str, usize>,
}

impl Ending {
    fn of(replayed: Replayed, onset: Timestamp) -> Self {
        let after = |at: Timestamp| at.millis().saturating_sub(onset.millis());
        match replayed {
            Ok(Handling { repaired_at, notified_at, held, steps, .. }) => Self {
                repaired_after_ms: repaired_at.map(after),
                notified_after_ms: notified_at.map(after),
                held,
                steps,
                unknown: None,
            },
            Err(why) => Self { unknown: Some(why), ..Self::default() },
        }
    }

    /// Whether the same steps run, and both repair or notify alike.
    pub fn agrees_with(&self, other: &Self) -> bool {
        let facts = |one: &Self| {
            (
                one.repaired_after_ms.is_some(),
                one.notified_after_ms.is_some(),
                one.unknown.is_some(),
            )
        };
        facts(self) == facts(other) && self.steps == other.steps
    }
}

impl Comparison {
    /// A difference of a few seconds is chance.
    pub fn changes(&self) -> bool {
        let (Self { present, new, .. }, differs) =
            (self, |one: Option<u64>, other: Option<u64>| {
                one.zip(other).is_some_and(|(a, b)| a.abs_diff(b) > 5_000)
            });
        !present.agrees_with(new)
            || present.held != new.held
            || differs(present.repaired_after_ms, new.repaired_after_ms)
            || differs(present.notified_after_ms, new.notified_after_ms)
    }
}

impl Totals {
    fn of<'a>(endings: impl Iterator<Item = &'a Ending> + Clone) -> Self {
        let times = |time: fn(&Ending) -> Option<u64>| {
            let mut all: Vec<u64> = endings.clone().filter_map(time).collect();
            all.sort_unstable();
            (all.len(), all.get(all.len() / 2).copied())
        };
        let ((repaired, median_repair_ms), (notified, median_notification_ms)) =
            (times(|it| it.repaired_after_ms), times(|it| it.notified_after_ms));
        let (held_back, unknown) = (
            endings.clone().filter(|it| it.held.is_some()).count(),
            endings.filter(|it| it.unknown.is_some()).count(),
        );
        Self { repaired, notified, held_back, unknown, median_repair_ms, median_notification_ms }
    }
}

impl Rehearsal<'_> {
    /// # Errors
    /// If an incident can't be played.
    pub fn run(
        &self,
        past: &[PastIncident],
        new: &Catalog,
        progress: Progress<'_>,
    ) -> Result<RehearsalReport, String> {
        let (mut report, mut cases) = (RehearsalReport::default(), Vec::new());
        for incident in past {
            match Case::of(incident, self.mesh, self.present) {
                Ok(case) => cases.push(case),
                Err(why) => *report.skipped.entry(why).or_default() += 1,
            }
        }
        let mut relabeled = self.mesh.clone();
        relabeled.relabel(new.hosts());
        relabeled.add_name_labels(new);
        let episodes = Episode::all(cases, [self.present, new]);
        let compare = |episode: &Episode<'_>| {
            self.compare(episode, &relabeled, new)
                .map_err(|why| format!("{}: {why}", episode.0[0].past.id))
        };
        for compared in parallel::map(&episodes, |done| progress(done, episodes.len()), compare) {
            report.incidents.extend(compared?);
        }
        report.incidents.sort_by_key(|one| one.id);
        let all = || report.incidents.iter();
        [report.happened, report.present, report.new] = [
            Totals::of(all().map(|it| &it.happened)),
            Totals::of(all().map(|it| &it.present)),
            Totals::of(all().map(|it| &it.new)),
        ];
        report.agreeing =
            report.incidents.iter().filter(|it| it.happened.agrees_with(&it.present)).count();
        report.new_checks = new
            .checks()
            .map(|check| check.name.clone())
            .filter(|name| self.present.check(name).is_none())
            .collect();
        Ok(report)
    }

    fn compare(
        &self,
        episode: &Episode<'_>,
        new_mesh: &Mesh,
        new: &Catalog,
    ) -> Result<Vec<Comparison>, String> {
        let present = replay(episode, self.mesh, self.present, self.now)?;
        let documents = |catalog| Vec::from_iter(episode.slice(catalog).documents());
        let changed = if documents(self.present) == documents(new) {
            present.clone()
        } else {
            replay(episode, new_mesh, new, self.now)?
        };
        let compare =
            |((Case { past, onset, .. }, present), changed): ((&Case<'_>, Replayed), Replayed)| {
                let checks = checks_of(&past.cause);
                let probe = |catalog: &Catalog, mesh: &Mesh, name: &Name| {
                    let check =
                        catalog.check(name)?.for_host(&mesh.host(&past.host)?.labels).clone();
                    Some((check.probe, check.from, check.except, check.max_items))
                };
                let other = checks.iter().find(|name| {
                    probe(new, new_mesh, name)
                        .is_some_and(|new| Some(new) != probe(self.present, self.mesh, name))
                });
                let changed = other.map_or(changed, |name| {
                    Err(format!("check \"{}\" tests something else now", name.base()))
                });
                Comparison {
                    id: past.id,
                    host: past.host.clone(),
                    about: checks.first().map_or_else(|| "-".to_owned(), |name| name.to_string()),
                    happened: Ending::of(Ok(past.handling.clone()), *onset),
                    present: Ending::of(present, *onset),
                    new: Ending::of(changed, *onset),
                }
            };
        Ok(episode.0.iter().zip(present).zip(changed).map(compare).collect())
    }

    /// A `[[test]]` that plays one incident, and expects what really happened.
    ///
    /// # Errors
    /// Why it can't be played.
    pub fn test_of(&self, past: &PastIncident) -> Result<String, String> {
        let case = Case::of(past, self.mesh, self.present)
            .map_err(|why| format!("a test can't play incidents {why}"))?;
        let episode = Episode(vec![case]);
        let slice = episode.slice(self.present);
        let mut script = episode.script(self.mesh, (self.present, &slice), self.now);
        let mut expected: Vec<Row> = vec![row!["incident" = "opened"]];
        for ran in &past.steps {
            let mut steps = slice.runbooks().flat_map(|runbook| &runbook.steps);
            let step =
                steps.find(|step| protocol::ledger::past::fingerprint(step) == ran.fingerprint);
            let name = step
                .ok_or_else(|| {
                    format!(
                        "step \"{}\" has changed since, so no one knows what it would achieve",
                        ran.name
                    )
                })?
                .name
                .as_str();
            let ends = match ran.outcome.unwrap_or(Outcome::TimedOut) {
                Outcome::TimedOut => "hangs",
                other @ (Outcome::Succeeded
                | Outcome::Failed
                | Outcome::Declined
                | Outcome::Refused
                | Outcome::Unknown) => other.as_str(),
            };
            let mut played = row!["step" = name, "ends" = ends, "takes" = span(ran.took)];
            played.extend(
                (past.steps.iter().filter(|other| other.name == ran.name).count() > 1)
                    .then(|| ("attempt", ran.attempt.into())),
            );
            played.extend(ran.helped.then(|| ("helps", true.into())));
            script.steps.push(played);
            expected.push(row!["step" = name]);
        }
        let call = vec![row!["notified" = "*"]];
        let was_called = past.handling.notified_at.is_some();
        // A call can come before or after the steps.
        expected.extend(match past.handling.repaired_at {
            Some(_) => vec![row!["incident" = "resolved"]],
            None if was_called && past.actions.is_empty() => call,
            None => Vec::new(),
        });
        script.expectations = vec![("expect", expected)];
        let acted =
            past.handling.repaired_at.or(past.handling.notified_at).unwrap_or(past.opened_at);
        let last_action = past
            .actions
            .iter()
            .map(|(at, _)| *at)
            .filter(|at| *at <= self.now)
            .max()
            .unwrap_or(acted);
        let every = checks_of(&past.cause)
            .into_iter()
            .filter_map(|name| self.present.check(name))
            .map(|it| it.every)
            .max();
        script.lasts = acted.max(last_action).since(script.starts)
            + every.unwrap_or_default()
            + Duration::from_secs(300);
        script.lasts = Duration::from_secs(script.lasts.as_secs());
        script.given.retain(|(at, _)| *at <= script.lasts);
        script.test().map(|_| script.text())
    }
}
