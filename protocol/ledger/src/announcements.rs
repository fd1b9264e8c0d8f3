//! The risks that were announced, and the time of the weekly letter.

use crate::{
    Ledger,
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::Severity;
use protocol_records::announcement::Announcement;
use protocol_types::{
    id::{Labels, Name, PeerId},
    refusal::{Refusal, Violation},
    risk::RiskId,
    time::Timestamp,
};
use std::collections::{BTreeMap, BTreeSet};

pub const SAID_RISKS_MAX: usize = 50_000;

/// Each with whether it was near.
pub const fn said_risks(ledger: &Ledger) -> &BTreeMap<(PeerId, RiskId), bool> {
    &ledger.said_risks
}

pub const fn week_began_at(ledger: &Ledger) -> Option<Timestamp> {
    ledger.week_began_at
}

/// The notifiers for a message without a runbook, about a host with these labels.
pub fn notifiers_for(ledger: &Ledger, labels: &Labels, severity: Severity) -> BTreeSet<Name> {
    let documents = ledger.documents();
    let names = documents.for_all_problems().into_iter();
    names.flat_map(|name| documents.routed(name, labels, severity, None)).collect()
}

pub(crate) fn record(ledger: &mut Ledger, context: &Context, told: &Announcement) -> Outcome {
    let said = &mut ledger.said_risks;
    let new = told.said.iter().filter(|(peer, id, _)| !said.contains_key(&(*peer, *id)));
    if said.len() + new.count() > SAID_RISKS_MAX {
        let why = Violation::TooManyRisks;
        return Err(Refusal::NotAllowed { by: context.by, why });
    }
    for key in &told.gone {
        said.remove(key);
    }
    said.extend(told.said.iter().map(|(peer, id, is_near)| ((*peer, *id), *is_near)));
    if told.begins_week {
        ledger.week_began_at = Some(context.at);
    }
    Ok(Effect::Done)
}
