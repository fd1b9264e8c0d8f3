//! Decides whether a start can help, once the cause of a failure is known. `protocol::service` has the guards of each step.

use protocol::internal::{CheckDetails, ServiceStatus, SharedCause};
use protocol_changes::internal::Basis;

#[derive(Debug, Clone, Copy)]
pub struct Evidence {
    pub basis: Basis,
    pub has_differences: bool,
    /// A step has begun the latest run, and that run has never served.
    pub was_begun_in_vain: bool,
}

/// Rules out the start of a service that its own change has broken. Returns whether one result is then enough.
pub fn fit_repair(
    details: &mut CheckDetails,
    Evidence { basis, has_differences, was_begun_in_vain }: Evidence,
) -> bool {
    let is_own =
        matches!(&details.shared_cause, Some(SharedCause::Service(it)) if *it == details.service);
    let is = |status| details.status == Some(status);
    let loops = is(ServiceStatus::Looping);
    // A database is not started again, so `has_failed_start` says nothing about it.
    let starts_fail = loops
        || details.has_failed_start
        || (is(ServiceStatus::Crashed) && was_begun_in_vain)
        || (is(ServiceStatus::CannotStart) && (was_begun_in_vain || basis == Basis::Proof));
    details.is_broken_by_change =
        starts_fail && is_own && has_differences && basis > Basis::Nothing;
    // A loop can end when a backend returns, but not if the service's own change has caused it.
    loops && details.is_broken_by_change
}
