//! `work`: whether a running unit or container does its work.

use crate::{
    parse::forms::SERVICES,
    schema::{Table, table},
    spec::kind::{Kind, Secrets},
};

table! {
    KEYS = "[[check]]" => WorkSpec {
        name: String = |check| check.string("work"),
    };
    /// The units and containers that match must keep their processes, and serve their visitors. A container is `container:NAME`.
    work: SERVICES, example = "*";
}

impl Kind for WorkSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 8;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }

    fn item(&self) -> Option<&str> {
        Some(&self.name)
    }

    fn set_item(&mut self, item: &str) {
        item.clone_into(&mut self.name);
    }
}
