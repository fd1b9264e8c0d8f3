//! `aggregate`: the results of another check on a group of hosts. The leader evaluates it.

use crate::{
    Quorum,
    parse::{forms::NAME, reader::Reader},
    schema::{Table, Value, table},
    spec::kind::{Kind, Secrets},
};
use protocol_types::id::Name;

table! {
    KEYS = "[[check]]";
    /// Counts the hosts on which another check passes. The leader evaluates it.
    aggregate: Value::Table(&AGGREGATE), example = "{ check = \"web-alive\", at_least = 2 }";
}

table! {
    /// On how many hosts another check has to pass.
    AGGREGATE = "aggregate" => AggregateSpec {
        quorum: Quorum = quorum,
    };
    /// The other check.
    check -> Name: NAME, required = true, example = "web-alive";
    /// The number of hosts.
    at_least: Value::Number { min: 1, max: 100_000 }, example = "2";
    /// The share of the hosts.
    at_least_percent: Value::Number { min: 1, max: 100 }, example = "51";
}

impl Kind for AggregateSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }
}

fn quorum(table: &mut Reader<'_, '_>) -> Option<Quorum> {
    Some(match (table.number("at_least"), table.number("at_least_percent")) {
        (Some(count), None) => Quorum::AtLeast(count),
        (None, Some(share)) => Quorum::AtLeastPercent(share),
        (Some(_), Some(_)) => {
            let message = "\"at_least\" and \"at_least_percent\" cannot be combined";
            table.complain("at_least_percent", message, None);
            return None;
        }
        (None, None) => {
            if !table.has("at_least") && !table.has("at_least_percent") {
                table.complain("at_least", "\"at_least\" is missing", Some("write at_least = 2"));
            }
            return None;
        }
    })
}
