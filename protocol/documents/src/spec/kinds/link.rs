//! `link`: a network interface that must be up.

use crate::{
    parse::forms::no_reason,
    schema::{Form, Table, Value, table},
    spec::kind::{Kind, Secrets},
};

/// The kernel's rule for the names of interfaces.
const INTERFACE: Value = Value::Text(&Form::new("the name of a network interface", |text| {
    let is_special = |c: char| c.is_whitespace() || c.is_control() || "/:*".contains(c);
    no_reason(
        (1..=15).contains(&text.len())
            && !text.contains(is_special)
            && ![".", ".."].contains(&text),
    )
}));

table! {
    KEYS = "[[check]]" => LinkSpec {};
    /// A network interface that must be up.
    link -> String: INTERFACE, example = "eth0";
}

impl Kind for LinkSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 6;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }
}
