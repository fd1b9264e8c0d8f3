//! `program`: the programs of supervisord, pm2 and lingering users.

use crate::{
    parse::forms::SERVICES,
    schema::{Table, table},
    spec::kind::{Kind, Secrets},
};

table! {
    KEYS = "[[check]]" => ProgramSpec {
        name: String = |check| check.string("program"),
    };
    /// The programs of supervisord, pm2 and lingering users whose name matches, such as `pm2/anna/*`. They must run and work.
    program: SERVICES, example = "*";
}

impl Kind for ProgramSpec {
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
