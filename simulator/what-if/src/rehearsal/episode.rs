//! Groups past incidents that affected each other, and turns each group into a `[[test]]`.

use crate::{
    catalog::{Catalog, Slice},
    drill::fault::job_of,
    mesh::Mesh,
    script::{Script, check_says, names, row},
};
use protocol::{
    document::{Check, Probe},
    ledger::past::{Cause, HumanAction, PastIncident},
    types::{document_key::DocumentKind, id::Name, time::Timestamp},
};
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = MINUTE.saturating_mul(60);

/// An episode begins this long before its first problem.
const LEAD: Duration = Duration::from_secs(5);

/// The simulated mesh can be this much later than the real one.
const SLACK: Duration = Duration::from_secs(5);

const INCIDENTS_MAX: usize = 100;
const LASTS_MAX: Duration = HOUR.saturating_mul(6);

#[derive(Debug, Clone)]
pub(super) struct Case<'a> {
    pub(super) past: &'a PastIncident,
    /// When the problem began, before its check had failed often enough.
    pub(super) onset: Timestamp,
    /// The interval of its check. The real moment of a run is only known that exactly.
    every: Duration,
}

#[derive(Debug, Clone)]
pub(super) struct Episode<'a>(pub(super) Vec<Case<'a>>);

fn before(at: Timestamp, span: Duration) -> Timestamp {
    Timestamp::from_millis(
        at.millis().saturating_sub(u64::try_from(span.as_millis()).unwrap_or(u64::MAX)),
    )
}

pub(super) fn checks_of(cause: &Cause) -> Vec<&Name> {
    match cause {
        Cause::Check { check, .. } | Cause::Job { check, .. } => vec![check],
        Cause::Ladder { failing, .. } => failing.iter().map(|(_, check)| check).collect(),
        Cause::Silence(_)
        | Cause::Shutdown
        | Cause::Storm { .. }
        | Cause::Order { .. }
        | Cause::Other => Vec::new(),
    }
}

impl<'a> Case<'a> {
    /// # Errors
    /// Why it can't be replayed.
    pub(super) fn of(
        past: &'a PastIncident,
        mesh: &Mesh,
        present: &Catalog,
    ) -> Result<Self, &'static str> {
        let host = mesh.host(&past.host).ok_or("of hosts that have left, or have no agent")?;
        let mut lag = (Duration::ZERO, Duration::ZERO);
        for name in checks_of(&past.cause) {
            let check =
                present.check(name).ok_or("of checks that no longer exist")?.for_host(&host.labels);
            if matches!(check.probe, Probe::Job(_)) && job_of(check).is_none()
                || matches!(check.probe, Probe::Alert(_) | Probe::Aggregate(_))
            {
                return Err("of alerts, of groups, or of jobs that register themselves");
            } else if job_of(check).is_none() {
                lag = lag.max((
                    check.every * check.runs_to_fail().saturating_sub(1) + check.every / 2,
                    check.every,
                ));
            }
        }
        match &past.cause {
            Cause::Other => Err("of the mesh itself, such as a failed notifier"),
            Cause::Order { runbook } if present.get(DocumentKind::Runbook, runbook).is_none() => {
                Err("of runbooks that no longer exist")
            }
            Cause::Check { .. }
            | Cause::Job { .. }
            | Cause::Ladder { .. }
            | Cause::Silence(_)
            | Cause::Shutdown
            | Cause::Storm { .. }
            | Cause::Order { .. } => {
                Ok(Self { past, onset: before(past.since, lag.0), every: lag.1 })
            }
        }
    }

    /// After an hour, a problem is in the hands of people.
    fn end(&self) -> Timestamp {
        let latest = self.past.opened_at.plus(HOUR);
        self.past.closed_at.unwrap_or(latest).min(latest)
    }

    fn hosts(&self) -> Vec<&'a Name> {
        match &self.past.cause {
            Cause::Ladder { failing, .. } => {
                failing.iter().map(|(host, _)| host).chain([&self.past.host]).collect()
            }
            Cause::Storm { silent } => silent.iter().collect(),
            Cause::Check { .. }
            | Cause::Job { .. }
            | Cause::Silence(_)
            | Cause::Shutdown
            | Cause::Order { .. }
            | Cause::Other => vec![&self.past.host],
        }
    }

    const fn is_silence(&self) -> bool {
        matches!(self.past.cause, Cause::Silence(_) | Cause::Shutdown | Cause::Storm { .. })
    }

    /// Adds the problem, what people did, and its end unless a step has caused that.
    fn add_to(&self, script: &mut Script, catalog: &Catalog) {
        let (past, starts, host) = (self.past, script.starts, self.past.host.as_str());
        let known = |name: &&Name| script.mesh.host(name).is_some();
        let seen_by = |check: &Check, own: &Name| {
            let all = script
                .mesh
                .hosts
                .iter()
                .filter(|host| check.selector.fits(&host.labels))
                .map(|host| &host.name);
            if check.from.is_some() { names(all) } else { names([own]) }
        };
        let says = |check: &Name, own: &Name, verdict: &str| {
            let document = catalog.check(check).filter(|_| known(&own))?;
            Some(
                [verdict, "pass"].map(|verdict| check_says(check, seen_by(document, own), verdict)),
            )
        };
        let is = |hosts: toml::Value, state: &str| {
            [state, "back"].map(|state| row!["host" = hosts.clone(), "is" = state])
        };
        let events: Vec<_> = match &past.cause {
            Cause::Check { check, verdict } => {
                says(check, &past.host, verdict.as_str()).into_iter().collect()
            }
            Cause::Ladder { failing, .. } => {
                failing.iter().filter_map(|(host, check)| says(check, host, "fail")).collect()
            }
            Cause::Job { check, job } => catalog
                .check(check)
                .map(|_| {
                    ["fail", "success"].map(|signal| row!["job" = job.as_str(), "sends" = signal])
                })
                .into_iter()
                .collect(),
            Cause::Silence(kind) => vec![is(host.into(), kind.as_str())],
            Cause::Shutdown => vec![is(host.into(), "stopped")],
            Cause::Storm { silent } => silent
                .iter()
                .filter(known)
                .map(|host| is(host.as_str().into(), "unreachable"))
                .collect(),
            Cause::Order { runbook } => {
                let exists = catalog.get(DocumentKind::Runbook, runbook).is_some();
                script.given.extend(exists.then(|| {
                    (self.onset.since(starts), row!["host" = host, "run" = runbook.as_str()])
                }));
                Vec::new()
            }
            Cause::Other => Vec::new(),
        };
        let was_closed = past.actions.iter().any(|(_, action)| *action == HumanAction::Close);
        let ends_by_step =
            past.steps.iter().any(|step| step.helped) && !matches!(past.cause, Cause::Job { .. });
        // It lasted for as many runs as it took to notice it.
        let end = past
            .closed_at
            .filter(|_| !ends_by_step && !was_closed)
            .map(|at| before(at, self.every / 2).max(past.since.plus(self.every / 2)));
        for [begins, ends] in events {
            script.given.push((self.onset.since(starts), begins));
            script.given.extend(end.map(|end| (end.since(starts), ends)));
        }
        let held_from = before(self.onset, LEAD / 2);
        for (at, action) in &past.actions {
            let answer = |word: &str| {
                (
                    at.plus(self.every / 2 + SLACK).since(starts),
                    row!["host" = host, "operator" = word],
                )
            };
            let lasts = crate::script::span(at.since(held_from).max(LEAD));
            script.given.extend(match action {
                HumanAction::Approve => vec![answer("approve")],
                HumanAction::Deny => vec![answer("deny")],
                HumanAction::Close => vec![answer("close")],
                HumanAction::Unfreeze => vec![
                    (held_from.since(starts), row!["operator" = "freeze"]),
                    (at.since(starts), row!["operator" = "unfreeze"]),
                ],
                HumanAction::EndMaintenance => vec![(
                    held_from.since(starts),
                    row!["host" = host, "operator" = "maintenance", "for" = lasts],
                )],
            });
        }
    }
}

impl<'a> Episode<'a> {
    /// Incidents belong together if they overlap, or if a runbook still remembers the earlier one.
    pub(super) fn all(mut cases: Vec<Case<'a>>, catalogs: [&Catalog; 2]) -> Vec<Self> {
        let memory = |case: &Case<'_>| {
            let checks: Vec<Name> =
                checks_of(&case.past.cause).into_iter().map(Name::base).collect();
            let own = catalogs.into_iter().flat_map(Catalog::runbooks).filter(|it| {
                it.on.check().map_or(checks.is_empty(), |check| checks.contains(check))
            });
            own.map(|it| {
                it.cooldown
                    .max(it.repeat.unwrap_or_default().within)
                    .max(it.breaker.map_or(Duration::ZERO, |it| it.within))
            })
            .max()
            .unwrap_or_default()
            .min(HOUR)
        };
        cases.sort_by_key(|case| case.onset);
        let mut episodes: Vec<Self> = Vec::new();
        for case in cases {
            let remembered = memory(&case);
            let affects = |earlier: &Case<'_>| {
                let is_same = checks_of(&earlier.past.cause) == checks_of(&case.past.cause)
                    && earlier.past.host == case.past.host;
                case.onset
                    <= earlier.end().plus(if is_same { remembered.max(MINUTE) } else { MINUTE })
            };
            let mut recent = episodes.iter_mut().rev().take(INCIDENTS_MAX).filter(|it| {
                it.0.len() < INCIDENTS_MAX && case.onset.since(it.0[0].onset) < LASTS_MAX
            });
            match recent.find(|episode| episode.0.iter().any(affects)) {
                Some(episode) => episode.0.push(case),
                None => episodes.push(Self(vec![case])),
            }
        }
        episodes
    }

    pub(super) fn slice<'c>(&self, catalog: &'c Catalog) -> Slice<'c> {
        let checks: Vec<&Name> =
            self.0.iter().flat_map(|case| checks_of(&case.past.cause)).collect();
        let ordered = self.0.iter().filter_map(|case| {
            if let Cause::Order { runbook } = &case.past.cause { Some(runbook) } else { None }
        });
        catalog.slice(&checks, &ordered.collect::<Vec<_>>(), self.0.iter().any(Case::is_silence))
    }

    /// It ends at the latest with `now`, because nothing later is known.
    pub(super) fn script(
        &self,
        mesh: &Mesh,
        (catalog, slice): (&Catalog, &Slice<'_>),
        now: Timestamp,
    ) -> Script {
        let affected: Vec<&Name> = self.0.iter().flat_map(Case::hosts).collect();
        let mesh = slice.mesh_for(mesh, &affected, self.0.iter().any(Case::is_silence));
        let mut script = Script::new(
            format!("{} happens again", self.0[0].past.id),
            mesh,
            before(self.0[0].onset, LEAD),
        );
        self.0.iter().for_each(|case| case.add_to(&mut script, catalog));
        let end = |case: &Case<'_>| {
            case.past
                .closed_at
                .map_or(now.plus(case.every / 2 + SLACK), |at| at.plus(HOUR + case.every))
        };
        script.lasts = self
            .0
            .iter()
            .map(end)
            .max()
            .unwrap_or(now)
            .since(script.starts)
            .min(LASTS_MAX * 2 + self.0[0].every * 4);
        script.given.retain(|(at, _)| *at <= script.lasts);
        script
    }
}
