//! Follows the results of all checks about services: when each was last proven good, and since when it fails.
//!
//! A result can look like a recovery and be none. A shutdown stops a failing service, and after a boot it runs for a
//! moment. Such a result must last before it ends an incident.

use crate::{
    CheckKind, CheckResult, Finding, Inquiry, ServiceId,
    health::{Effect, Fault, Health},
    life::ANSWERS_WITHIN,
    past::Past,
};
use protocol_types::{
    healing::Cure,
    id::Name,
    service_status::ServiceStatus,
    time::{Now, Timestamp},
    verdict::Verdict,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Two checks notice one event within this time, and each runs again within it.
const NOTICED_WITHIN: Duration = Duration::from_secs(90);
/// The lists of units and sites can be this old.
const DOUBTFUL_FOR: Duration = Duration::from_secs(28);
/// The rules need this long to find a failure again that was not stored.
const FOUND_AGAIN_WITHIN: Duration = Duration::from_secs(75);
/// A worker that ends after each batch never gets older. A crash loop is known by then.
const LOOP_SHOWS_WITHIN: Duration = Duration::from_secs(180);

/// The times that the search for a cause needs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Times {
    /// The end of the outage before. Earlier lines of a log are not usual.
    pub well_since: Timestamp,
    /// The beginning of that outage.
    pub failed_before_at: Option<Timestamp>,
    pub passed_at: Timestamp,
    pub failed_at: Timestamp,
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Check {
    pub(crate) kind: CheckKind,
    pub(crate) service: String,
    /// The service or site of its samples.
    #[serde(rename = "key")]
    pub(crate) id: Option<ServiceId>,
    pub(crate) well_since: Timestamp,
    pub(crate) failed_before_at: Option<Timestamp>,
    pub(crate) proven_at: Option<Timestamp>,
    pub(crate) failed_at: Option<Timestamp>,
    /// The first failed probe in a row. A site fails for a while before that is confirmed.
    pub(crate) suspected_at: Option<Timestamp>,
    pub(crate) outage: Option<u64>,
    pub(crate) cause: Cause,
    pub(crate) past: Past,
    pub(crate) has_booted: bool,
    pub(crate) seen_at: Timestamp,
    #[serde(skip)]
    pub(crate) latest: Latest,
}

/// The findings of the search for a cause.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Cause {
    /// The services of this host that the failing one uses.
    pub(crate) backends: BTreeSet<String>,
    /// The service in which the cause lies.
    pub(crate) service: Option<String>,
    /// The digest of the change that can be undone.
    pub(crate) change: Option<String>,
    /// When that change has removed a file, or has changed its owner or its mode.
    pub(crate) hidden_at: Option<Timestamp>,
}

#[derive(Debug, Default)]
pub(crate) struct Latest {
    /// The health in its latest sample. Two runs of a check can overlap, so no result may clear it.
    pub(crate) sampled: Option<(Health, Finding)>,
    /// Its unit has failed, and has not been active since.
    pub(crate) has_failed: bool,
    /// Since when its manager has not listed its program.
    pub(crate) unlisted_since: Option<Duration>,
    /// A result that waits for the search for its cause.
    pub(crate) pending: Option<CheckResult>,
    pub(crate) inquiry: Option<Inquiry>,
    pub(crate) cured_at: Option<Duration>,
    pub(crate) at: Option<Duration>,
    pub(crate) status: Option<ServiceStatus>,
    pub(crate) runs: u32,
    pub(crate) failures_in_row: u32,
    /// Since when it is down, stopped or starting.
    pub(crate) interrupted_at: Option<Duration>,
    /// Its latest sample shows nothing good after this time.
    pub(crate) evidence_until: Option<Timestamp>,
    /// It has an incident about a failure that is not stored.
    is_forgotten: bool,
    doubtful_since: Option<Duration>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Results(pub(crate) BTreeMap<Name, Check>);

impl Check {
    /// Returns what replaces a result that must not end its incident.
    ///
    /// `started` is the start of the latest run of its service. `loss` has the time and the name of a damaged file.
    pub(crate) fn record(
        &mut self,
        result: &CheckResult,
        started: Option<Duration>,
        loss: Option<&(Timestamp, String)>,
        now: Now,
    ) -> Option<Health> {
        let Finding { verdict, ref details, .. } = result.finding;
        let (fails, incident) = (verdict == Verdict::Fail, result.mesh.failure_opened_at);
        let is_stop = details.status == Some(ServiceStatus::Stopped) && !fails;
        (self.kind, self.service, self.seen_at) = (result.kind, details.service.clone(), now.wall);
        let latest = &mut self.latest;
        if latest.at.replace(now.mono).is_none() {
            latest.is_forgotten = incident.is_some() && self.outage.is_none();
        }
        (latest.status, latest.runs) = (details.status, latest.runs.wrapping_add(1));
        latest.failures_in_row = if fails { latest.failures_in_row.saturating_add(1) } else { 0 };
        // A container that is gone won't return by itself, so it excuses no errors of others.
        let is_interrupted = !details.service.is_empty()
            && (fails || (is_stop && !details.lacks_container) || details.is_starting);
        latest.interrupted_at = is_interrupted.then(|| latest.interrupted_at.unwrap_or(now.mono));
        let evidence_until = latest.evidence_until.take().unwrap_or(now.wall);
        if self.failed_at.is_none() {
            let is_suspected = fails || details.is_confirming;
            self.suspected_at = is_suspected.then(|| self.suspected_at.unwrap_or(now.wall));
        }
        if verdict != Verdict::Pass && !is_stop {
            latest.doubtful_since = None;
            latest.is_forgotten &= !fails;
            if fails && self.failed_at.is_none() {
                self.suspected_at = self.past.forget_false_end(now.wall).or(self.suspected_at);
                self.proven_at = self.proven_at.map(|at| at.min(evidence_until));
                (self.failed_at, self.outage, self.cause) =
                    (Some(now.wall), None, Cause::default());
            }
            return None;
        }
        // The incident is then about this very stop, which has broken a client.
        let has_only_stopped = is_stop && self.failed_at.is_none() && !self.latest.is_forgotten;
        if !has_only_stopped && let Some(held) = self.hold(result, started, loss, now.mono) {
            return Some(held);
        }
        if is_stop {
            self.outage = None;
        } else {
            if let Some(began) = self.failed_at.take() {
                (self.failed_before_at, self.well_since) = (Some(began), now.wall);
                let first = self.suspected_at.take().unwrap_or(began);
                if incident.is_some() || now.wall.since(began) >= DOUBTFUL_FOR {
                    self.past.add(first, now.wall, self.outage);
                }
                self.past.forget_try();
            }
            self.proven_at = if details.is_absent { self.proven_at } else { Some(evidence_until) };
            (self.has_booted, self.latest.is_forgotten) = (false, false);
        }
        None
    }

    fn hold(
        &mut self,
        result: &CheckResult,
        started: Option<Duration>,
        loss: Option<&(Timestamp, String)>,
        now: Duration,
    ) -> Option<Health> {
        let Finding { verdict, ref details, .. } = result.finding;
        let opened_at =
            result.mesh.failure_opened_at.filter(|_| self.kind != CheckKind::Written)?;
        let is_passive = matches!(self.kind, CheckKind::Work | CheckKind::Program);
        let is_learned = is_passive || matches!(self.kind, CheckKind::Listener | CheckKind::Site);
        if let Some((_, file)) =
            loss.filter(|(at, _)| is_learned && opened_at <= *at && self.failed_at.is_none())
        {
            return Some(Health::Unclear(format!(
                "may still fail, because {file} was damaged; if it works, close the incident"
            )));
        }
        if result.has_no_port && verdict == Verdict::Pass {
            let first = *self.latest.doubtful_since.get_or_insert(now);
            return Some(if now < started.unwrap_or(first) + ANSWERS_WITHIN {
                Health::Waits("runs, but doesn't listen yet".to_owned())
            } else {
                Health::Fails(Fault {
                    text: "runs, but doesn't listen".to_owned(),
                    effect: Effect::Loss,
                })
            });
        }
        let lasts = if self.latest.is_forgotten && is_passive {
            FOUND_AGAIN_WITHIN
        } else if details.is_absent
            || verdict != Verdict::Pass
            || (self.has_booted && self.kind != CheckKind::Site)
        {
            DOUBTFUL_FOR
        } else {
            return None;
        };
        // In a crash loop, each result can come from another run.
        let first = *self.latest.doubtful_since.get_or_insert(now);
        let since = started.unwrap_or(first).clamp(first, first + LOOP_SHOWS_WITHIN);
        (now < since + lasts).then(|| {
            Health::Waits("has failed before, and has not shown yet that it works".to_owned())
        })
    }

    pub(crate) fn times(&self, now: Timestamp) -> Times {
        let failed_at = self.failed_at.unwrap_or(now);
        Times {
            well_since: self.well_since,
            failed_before_at: self.failed_before_at,
            passed_at: self.proven_at.map_or(failed_at, |at| at.min(failed_at)),
            failed_at,
        }
    }

    pub(crate) fn is_current(&self, now: Duration) -> bool {
        self.latest.at.is_some_and(|at| now < at + NOTICED_WITHIN)
    }
}

impl Results {
    /// Whether that of another check has begun around this time, and goes on.
    pub(crate) fn has_interruption(&self, own: &Name, since: Duration, now: Duration) -> bool {
        self.0.iter().any(|(name, it)| {
            it.latest.interrupted_at.is_some_and(|at| at.abs_diff(since) < NOTICED_WITHIN)
                && it.is_current(now)
                && name != own
        })
    }

    /// Whether a service was found unable to start within this time, and still is.
    pub(crate) fn has_failed_start(&self, within: std::ops::Range<Duration>) -> bool {
        let failed =
            self.0.values().filter(|it| it.latest.status == Some(ServiceStatus::CannotStart));
        failed.filter_map(|it| it.latest.interrupted_at).any(|at| within.contains(&at))
    }

    /// Gives the start or reload of a service to the checks that it may have helped.
    pub(crate) fn record_load(&mut self, service: &str, [started, loaded]: [Timestamp; 2]) {
        let users = self
            .0
            .values_mut()
            .filter(|it| it.service == service || it.cause.backends.contains(service));
        for check in users {
            let name = service.to_owned();
            let (cure, at) = if check.past.is_within_outage(started, check.failed_at) {
                (Cure::Restart(name), started)
            } else {
                (Cure::Reload(name), loaded)
            };
            check.past.record_try(cure, at, check.failed_at);
        }
    }

    /// Whether a site gets no answer that uses the service of this check.
    pub(crate) fn has_hanging_site_before(&self, check: &Name) -> bool {
        self.0.get(check).is_some_and(|own| {
            self.0.values().any(|it| {
                (it.kind, it.latest.status) == (CheckKind::Site, Some(ServiceStatus::Frozen))
                    && it.cause.backends.contains(&own.service)
            })
        })
    }

    pub(crate) fn latest_stop(&self) -> Option<Duration> {
        let stopped = self.0.values().filter(|it| it.latest.status == Some(ServiceStatus::Stopped));
        stopped.filter_map(|it| it.latest.interrupted_at).max()
    }

    /// Whether the manager reports a failure for the service of this check.
    pub(crate) fn has_ended_badly(&self, check: &Name, now: Duration) -> bool {
        let service = self.0.get(check).map(|it| &it.service);
        self.0.values().any(|it| {
            it.kind == CheckKind::State
                && it.latest.failures_in_row > 0
                && it.is_current(now)
                && Some(&it.service) == service
        })
    }
}
