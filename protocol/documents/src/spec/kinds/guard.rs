//! `guard`: lets a host defend itself against one kind of bad change. Signing the check switches that on.

use crate::{
    schema::{Table, Value, table, words},
    spec::kind::{Kind, Secrets},
};

protocol_types::word_enum! {
    pub enum Guard {
        Updates = "updates",
        Lockout = "lockout",
    }
}

table! {
    KEYS = "[[check]]" => GuardSpec {
        guard: Guard = |check| check.choice("guard", &Guard::WORDS),
    };
    /// With `updates`, automatic updates take turns, and leave out a version that has broken a similar host. With
    /// `lockout`, the host takes back a change of its network that cuts it off, without asking.
    guard: Value::Choice(&words(&Guard::WORDS)), example = "updates";
}

impl Kind for GuardSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 8;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = false;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }
}
