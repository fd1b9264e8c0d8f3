//! Decides whether a start or a restart can help, once the cause of a failure is known. The `gate` decides about each step.

use crate::{
    Target, reason_to_ask::ReasonToAsk, search::restart::RestartFindings, shortage::ReliefPlan,
};
use protocol_changes::Basis;
use protocol_types::{
    report::{CheckDetails, SharedCause},
    service_status::ServiceStatus,
};
use std::time::Duration;

/// A new agent has run each check of the recipes by then.
const FIRST_RESULTS_WITHIN: Duration = Duration::from_secs(90);

#[derive(Debug, Clone, Copy)]
pub(crate) struct ChangeEvidence {
    pub(crate) basis: Basis,
    pub(crate) has_differences: bool,
    pub(crate) has_looped: bool,
    /// A step has begun the latest run, and that run has never served.
    pub(crate) was_begun_in_vain: bool,
}

/// Rules out the start of a service that its own change has broken. Returns whether one result is then enough.
pub(crate) fn fit_repair(
    details: &mut CheckDetails,
    ChangeEvidence { basis, has_differences, has_looped, was_begun_in_vain }: ChangeEvidence,
) -> bool {
    let is_own =
        matches!(&details.shared_cause, Some(SharedCause::Service(it)) if *it == details.service);
    let is = |status| details.status == Some(status);
    let loops = is(ServiceStatus::Looping);
    // A database is not started again, so `has_failed_start` says nothing about it.
    let starts_fail = loops
        || details.has_failed_start
        || (is(ServiceStatus::Crashed) && (was_begun_in_vain || has_looped))
        || (is(ServiceStatus::CannotStart) && (was_begun_in_vain || basis == Basis::Proof));
    details.is_broken_by_change =
        starts_fail && is_own && has_differences && basis > Basis::Nothing;
    details.has_failed_start &= !details.is_broken_by_change;
    // A loop can end when a backend returns, but not if the service's own change has caused it.
    loops && details.is_broken_by_change
}

/// Names the service whose restart could end the errors of a check, which has failed for `lasted`.
pub(crate) fn fit_restart(
    details: &mut CheckDetails,
    target: Target,
    found: Option<&RestartFindings>,
    lasted: Duration,
) {
    let is_unhealthy =
        target == Target::Engine && details.status == Some(ServiceStatus::AnswersWrongly);
    let has_only_errors = details.fails_visitors || is_unhealthy || target == Target::Site;
    let found = found.filter(|_| has_only_errors);
    details.is_searching |= lasted < FIRST_RESULTS_WITHIN
        && found.is_some_and(|it| it.reason_to_ask == Some(ReasonToAsk::NotYet));
    // The step looks at a starting backend again.
    let fits =
        found.filter(|it| matches!(it.reason_to_ask, None | Some(ReasonToAsk::StartingBackend(_))));
    details.restart_of = fits.map(|it| it.suspect.id.name.clone()).unwrap_or_default();
}

/// Only the runbook of a site can block a flood.
pub(crate) fn fit_relief(details: &mut CheckDetails, target: Target, plan: Option<&ReliefPlan>) {
    let plan = plan.filter(|it| target == Target::Site || !matches!(it, ReliefPlan::Block(_)));
    details.relief = plan.and_then(ReliefPlan::summary);
    if let Some(ReliefPlan::Restart { service, .. }) = plan {
        service.clone_into(&mut details.restart_of);
    }
}
