//! `listener`: the ports of a service, watched without a connection.

use crate::{
    parse::forms::UNIT,
    schema::{Table, table},
    spec::kind::{Kind, Secrets},
};

table! {
    KEYS = "[[check]]" => ListenerSpec {
        name: String = |check| check.string("listener"),
    };
    /// A unit that must keep its ports, and accept connections. Nothing is sent to it. With `*`, all that match.
    listener: UNIT, example = "shop.service";
}

impl Kind for ListenerSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 7;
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
