//! Moves the times in the ledger back.

use crate::{
    Ledger, change_description,
    changes::ChangeKind,
    clock_correction::Correction,
    outcome::{Context, Effect, Outcome},
};
use protocol_records::{Position, operator_command::Order};
use protocol_types::time::{Timestamp, format_span};
use std::time::Duration;

/// A leader learns within this time that its correction is committed.
const LEARNED_WITHIN: Duration = Duration::from_secs(5);

impl Ledger {
    pub const fn correction(&self) -> Option<Correction> {
        self.correction
    }
}

/// Documents, signed orders and the audit log keep their times.
pub(crate) fn correct_clock(ledger: &mut Ledger, context: &Context, by: Duration) -> Outcome {
    ledger.open_incidents().try_for_each(|incident| incident.is_idle())?;
    let to = context.at.moved_back(Timestamp::default(), by);
    let correction = Correction { by, to, term: context.position.term };
    let mut moved = ledger.clone();
    macro_rules! correct {
            ($($part:ident)+) => { $(moved.$part = correction.of(&ledger.$part)?;)+ };
        }
    correct!(roster incidents frozen windows silences brake storm_reset_at alerts job_store);
    correct!(streams agentless_hosts budgets repair_results pauses replacements history_growth);
    correct!(renames trials paused_at hold_store);
    for (incident, before) in moved.incidents.all.values_mut().zip(ledger.incidents.all.values()) {
        incident.approved.clone_from(&before.approved);
    }
    for token in moved.tokens.values_mut() {
        token.grant.expires = token.grant.expires.moved_back(to, by);
    }
    (moved.last_at, moved.correction) = (to, Some(correction));
    *ledger = moved;
    let detail = format!("it was {} ahead", format_span(Duration::from_secs(by.as_secs())));
    change_description::audit(
        ledger,
        &Context { at: to, ..*context },
        (ChangeKind::CorrectClock, String::new(), ""),
        detail,
    );
    Ok(Effect::Done)
}

/// Whether this entry still has the wrong time, because it was on its way during the correction.
pub(crate) fn is_from_before_correction(
    ledger: &Ledger,
    position: Position,
    at: Timestamp,
) -> bool {
    ledger.correction.is_some_and(|Correction { by, to, term }| {
        let wrong = to.plus(by);
        term == position.term
            && ledger.last_at.since(to) < LEARNED_WITHIN
            && wrong.since(at).max(at.since(wrong)) < LEARNED_WITHIN
    })
}

/// An order that had expired can be valid again after a correction. The audit log still knows it.
pub(crate) fn was_spent_before_correction(ledger: &Ledger, order: &Order) -> bool {
    ledger.correction.is_some() && {
        let signed = order.signed_bytes();
        let mut done = ledger.changes.newest_first().filter(|one| one.kind != ChangeKind::Propose);
        done.any(|change| change.signed.0 == signed)
    }
}
