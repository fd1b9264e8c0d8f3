//! `approve_always` in `[[host]]` and `[mesh]`: a repair that needs no further approval.

use super::{
    forms::{SHORT_TEXT, TIME, no_reason},
    reader::Reader,
};
use crate::{
    schema::{DURATION, Form, Value, table, words},
    spec::field::FromTable,
};
use protocol_types::{
    healing::{RepairClaim, RepairKind},
    shared_change::EditId,
};
use std::time::Duration;

const CHANGE: Value = Value::Text(&Form::new("the 12 digits of a difference", |text| {
    no_reason(EditId::parse(text).is_some())
}));

table! {
    /// A standing approval. `hearten approve --always` writes it.
    APPROVE_ALWAYS = "approve_always" => StandingApproval {
        repair: RepairKind = repair,
        change: Option<EditId> = change,
    };
    /// The unit, container or program, as `hearten status` names it. For a `cleanup`, the mount point. A `cleanup` or a `leak` can have `*`.
    service -> String: SHORT_TEXT, required = true, example = "shop.service";
    /// The repair that it allows.
    repair: Value::Choice(&words(&RepairKind::WORDS)), required = true, example = "undo";
    /// The only difference that an undo may take back. Default: an edit after which the service can't start.
    change: CHANGE, example = "3f2a9c01b7de";
    /// How often it may be used.
    times -> u32: Value::Number { min: 1, max: 100 }, default = "10";
    /// The time within which the uses are counted.
    within -> Duration: Value::Duration { min: Duration::from_secs(60), max: StandingApproval::WITHIN_MAX }, default = "1d";
    /// People are asked first. It only applies if no one has answered or acknowledged for this long.
    if_unanswered -> Option<Duration>: DURATION, example = "10m";
    /// When it was given. Another value ends its suspension, and renews its budget.
    given -> Option<String>: TIME, example = "2027-01-03T09:00:00Z";
}

impl StandingApproval {
    pub const WITHIN_MAX: Duration = Duration::from_secs(30 * 86_400);
    /// As the service, it stands for all of them.
    pub const ANY: &str = "*";

    pub fn covers(&self, claim: &RepairClaim) -> bool {
        let has_change = self.change.map_or(claim.prevents_start, |it| claim.edit == Some(it));
        let is_for_all = self.service == Self::ANY && self.repair.is_for_shortage();
        (self.service == claim.service || is_for_all)
            && [claim.repair, claim.repair.of_step()].contains(&self.repair)
            && (self.repair != RepairKind::Undo || has_change)
    }

    pub(super) fn all_in(reader: &mut Reader<'_, '_>) -> Option<Vec<Self>> {
        reader.each("approve_always", |_, one| Self::from_table(one)).into_iter().collect()
    }
}

fn repair(table: &mut Reader<'_, '_>) -> Option<RepairKind> {
    let repair = table.choice("repair", &RepairKind::WORDS)?;
    if repair.is_for_shortage() {
        table.needs_format(10, "repair");
    }
    Some(repair)
}

fn change(table: &mut Reader<'_, '_>) -> Option<Option<EditId>> {
    if let Some(other) = table.text("repair").filter(|it| table.has("change") && *it != "undo") {
        let problem = format!("\"change\" has no effect with a {other}");
        table.complain("change", &problem, Some("remove it"));
    }
    Some(table.text("change").and_then(EditId::parse))
}
