//! The types that a row of `table!` can have, and how each is read.

use crate::{
    Pattern, Severity,
    command::Command,
    host_probes::{CpuTime, ExitCodes},
    parse::{forms::parse_size, reader::Reader},
};
use protocol_types::{id::Name, service_status::ServiceStatus};
use std::{collections::BTreeSet, time::Duration};

/// A struct that `table!` has declared.
pub(crate) trait FromTable: Sized {
    /// `None` if a value is not valid, which has been reported.
    fn from_table(table: &mut Reader<'_, '_>) -> Option<Self>;
}

pub(crate) trait Field: Sized {
    /// The written value, or else the default of the row.
    fn read(table: &mut Reader<'_, '_>, key: &str) -> Option<Self>;
}

/// Says whether the key is written, so the default of the row doesn't apply.
impl<T: Field> Field for Option<T> {
    fn read(table: &mut Reader<'_, '_>, key: &str) -> Option<Self> {
        Some(if table.has(key) { T::read(table, key) } else { None })
    }
}

impl<T: FromTable> Field for T {
    fn read(table: &mut Reader<'_, '_>, key: &str) -> Option<Self> {
        table.long_form(key, T::from_table)
    }
}

/// In bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size(pub u64);

/// The permissions of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Octal(pub u32);

impl Octal {
    /// Shells print a leading zero.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let is_octal =
            (3..=4).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
        u32::from_str_radix(text, 8).ok().filter(|_| is_octal).map(Self)
    }
}

macro_rules! fields {
    (|$table:ident, $key:ident| $($type:ty = $read:expr;)+) => {$(
        impl Field for $type {
            fn read($table: &mut Reader<'_, '_>, $key: &str) -> Option<Self> {
                $read
            }
        }
    )+};
}

fields! { |table, key|
    bool = Some(table.boolean(key));
    u32 = table.number(key);
    [u8; 32] = table.sha256(key);
    String = table.string(key);
    Vec<String> = Some(table.texts(key).into_iter().map(str::to_owned).collect());
    Duration = table.duration(key);
    Name = table.name(key);
    BTreeSet<Name> = Some(table.names(key));
    Pattern = table.pattern(key);
    Command = table.command(key);
    Size = parse_size(table.text(key)?).map(Self);
    Octal = Self::parse(table.text(key)?);
    CpuTime = table.choice(key, &Self::WORDS);
    ExitCodes = table.choice(key, &Self::WORDS);
    ServiceStatus = table.choice(key, &Self::WORDS);
    Severity = table.choice(key, &Self::WORDS);
}
