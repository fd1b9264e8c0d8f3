//! `unit`: the state of systemd units.

use crate::{
    parse::{
        forms::{self, is_full_unit},
        reader::Reader,
    },
    schema::{Table, Value, table},
    spec::kind::{Kind, Secrets},
};

table! {
    KEYS = "[[check]]";
    /// A systemd unit that must be active. With `*`, no unit that matches may have failed.
    unit: Value::Either(&forms::UNIT, &Value::Table(&UNIT)), example = "nginx.service";
}

table! {
    /// A systemd unit, or all that match a pattern.
    UNIT = "unit" => UnitSpec {
        only_failed: bool = |table| Some(table.boolean("only_failed") || table.text("name")?.contains('*')),
    };
    /// The unit. `*` stands for any text.
    name -> String: forms::UNIT, required = true, example = "nginx.service";
    /// Only the state `failed` is a failure, so a unit that was stopped passes. A pattern always has this rule.
    only_failed: Value::Boolean, default = "false";
}

impl Kind for UnitSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }

    fn item(&self) -> Option<&str> {
        Some(&self.name)
    }

    fn set_item(&mut self, item: &str) {
        item.clone_into(&mut self.name);
    }

    fn read(check: &mut Reader<'_, '_>) -> Option<Self> {
        if !check.text("unit").is_some_and(is_full_unit) {
            check.needs_format(6, "unit");
        }
        Self::read_keys(check)
    }
}
