//! The layouts of earlier releases. This crate reads them into today's types, and writes them for hosts that need them.
//!
//! It lies below the ledger, which needs these layouts to replay an old log. Nothing in here may change its bytes. A type
//! of today is used as it is while it has its released layout: copy it to here before you change it.
//!
//! - [`documents`]: the stored form of documents, and of the plan of an incident.
//! - [`report`]: signed health reports, whose details were a fact.
//! - [`orders`]: approvals and holds, which had no actions of their own.
//! - [`attempts`]: declined steps, which had no outcome of their own.
//! - [`ignored`]: ignored services, which were labels.
//! - [`cover`]: the backups that hid a ledger in another one.

pub mod attempts;
pub mod cover;
pub mod documents;
pub mod ignored;
pub mod orders;
pub mod report;

use protocol_records::{Record, operator_command::Action, proposal::Proposal};
use protocol_types::outcome::Outcome;

/// Whether the record has a variant that format 9 lacks.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these records have an order or a report")]
pub fn needs_real_types(record: &Record) -> bool {
    let is_new = |action: &Action| {
        matches!(
            action,
            Action::ApproveStep(_) | Action::ExtendHold { .. } | Action::LiftHold { .. }
        )
    };
    let reports = match record {
        Record::Ordered { order } => return is_new(&order.order.action),
        Record::Proposed { proposal } => {
            return matches!(&**proposal, Proposal::Order(it) if is_new(&it.order.action));
        }
        Record::Reported { report, .. } | Record::Operated { report, .. } => {
            std::slice::from_ref(report)
        }
        Record::BudgetReturned { journal: Some(journal), .. } => &journal.reports,
        Record::StartedLocally(start) => start.report.as_slice(),
        _ => &[],
    };
    reports.iter().any(|it| it.outcome == Outcome::Declined)
}
