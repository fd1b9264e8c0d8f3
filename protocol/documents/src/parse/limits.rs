//! `[limits]`, and `limits = { … }` of a runbook.

use super::reader::Reader;
use crate::{
    Bounds, Limits,
    schema::{Value, table},
};

const COUNT: Value = Value::Number { min: 1, max: 100_000 };
const PERCENT: Value = Value::Number { min: 1, max: 100 };

table! {
    /// Limits for repairs in the whole mesh. If several limits apply, the strictest one counts.
    LIMITS = "[limits]" => Limits = limits;
    /// The number of hosts that are repaired at the same time.
    at_once: COUNT, example = "2";
    /// The number of repairs that start within an hour.
    per_hour: COUNT, example = "20";
    /// The share of hosts that are repaired at the same time, of those that the runbook applies to. One host
    /// is always allowed.
    share_percent: PERCENT, example = "30";
    /// The share of hosts that have to be healthy while another one is repaired.
    min_healthy_percent: PERCENT, example = "51";
    /// The number of hosts in one zone that are repaired at the same time.
    at_once_per_zone: COUNT, example = "1";
    /// Separate limits for the hosts of each value of a label.
    per_label: Value::Map(&Value::Table(&BOUNDS)), example = "{ role = { at_once = 1 } }";
    /// A host without a quorum still starts its own crashed services. These limits don't hold such starts back.
    starts_without_quorum: Value::Boolean, since = 8, default = "false", example = "true";
}

table! {
    /// Limits for the repairs of one runbook, or of the hosts with the same label.
    BOUNDS = "limits";
    /// The number of hosts that are repaired at the same time.
    at_once: COUNT, example = "2";
    /// The number of repairs that start within an hour.
    per_hour: COUNT, example = "20";
    /// The share of hosts that are repaired at the same time. One host is always allowed.
    share_percent: PERCENT, example = "30";
    /// The share of hosts that have to be healthy while another one is repaired.
    min_healthy_percent: PERCENT, example = "51";
    /// The number of hosts in one zone that are repaired at the same time.
    at_once_per_zone: COUNT, example = "1";
}

fn limits(reader: &mut Reader<'_, '_>) -> Option<Limits> {
    let per_label = reader.each("per_label", |label, table| (label.to_owned(), bounds(table)));
    Some(Limits {
        mesh: bounds(reader),
        per_label: per_label.into_iter().collect(),
        starts_without_quorum: reader.boolean("starts_without_quorum"),
    })
}

pub(super) fn bounds(table: &Reader<'_, '_>) -> Bounds {
    Bounds {
        at_once: table.number("at_once"),
        per_hour: table.number("per_hour"),
        share_percent: table.number("share_percent"),
        min_healthy_percent: table.number("min_healthy_percent"),
        at_once_per_zone: table.number("at_once_per_zone"),
    }
}
