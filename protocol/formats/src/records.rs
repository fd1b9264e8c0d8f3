//! Which format can hold a record.

use protocol_records::{Record, operator_command::Action, proposal::Proposal};
use protocol_types::{
    feature::Feature,
    format::Format,
    numbered::Numbered,
    outcome::Outcome,
    refusal::{Prohibition, Refusal},
};

/// Resets the fields that this format lacks.
pub fn limited_to(record: Record, format: Format) -> Record {
    let extension = record.extension().limited_to(format);
    record.extended(extension)
}

/// Refuses a record of format 7 or later that some host of a mesh with this format could not read.
pub fn check_format(record: &Record, format: Format) -> Result<(), Refusal> {
    if since(record).is_some_and(|first| format < first) {
        return Err(Refusal::Forbidden { why: Prohibition::OldFormat { format } });
    }
    Ok(())
}

fn since(record: &Record) -> Option<Format> {
    let first = if needs_real_types(record) {
        Feature::RealTypes.since()
    } else if let Record::StartedLocally(start) = record {
        start.since()
    } else if let Record::PackagesHeld(_) = record {
        Feature::SharedChanges.since()
    } else if let Record::UpdateProgressed(_) = record {
        Feature::LastingGuards.since()
    } else if let Record::Announced(_) = record {
        Feature::Risks.since()
    } else if let Record::Narrated(_) | Record::Rated { .. } | Record::Answered(_) = record {
        Feature::Stories.since()
    } else {
        record.is_escaped().then(|| record.extension().since())?
    };
    Some(first.max(Feature::Escapes.since()))
}

/// Whether the record has a variant that format 9 lacks.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these records have an order or a report")]
fn needs_real_types(record: &Record) -> bool {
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
