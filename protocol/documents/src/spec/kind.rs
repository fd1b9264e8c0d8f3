//! What each kind of check has to state.

use crate::{parse::reader::Reader, schema::Table, spec::field::FromTable};
use protocol_types::id::Name;

pub(crate) trait Kind: FromTable {
    /// Its keys in `[[check]]`. The first one names the kind. If that has a table, the spec is read from there.
    const KEYS: Table;
    /// The first format that has this kind.
    const SINCE: u32;
    /// Whether its results contain numbers that a host can learn.
    const HAS_METRICS: bool;
    /// Whether a failure soon after a boot can get better by waiting.
    const HAS_BOOT_DELAY: bool;

    fn secrets(&self) -> Secrets<'_>;

    /// Reports the problems that depend on several keys.
    fn validate(_table: &mut Reader<'_, '_>) {}

    /// Counts the thresholds whose defaults apply only if neither of a pair is written.
    fn threshold_count(&self) -> usize {
        0
    }

    /// The name of the thing to check, if `*` can make it a pattern.
    fn item(&self) -> Option<&str> {
        None
    }

    fn set_item(&mut self, _item: &str) {}

    /// A kind with a table replaces this if it also depends on the keys around that table.
    fn read(check: &mut Reader<'_, '_>) -> Option<Self> {
        Self::read_keys(check)
    }

    fn read_keys(check: &mut Reader<'_, '_>) -> Option<Self> {
        let read = |table: &mut Reader<'_, '_>| {
            Self::validate(table);
            Self::from_table(table)
        };
        let first = Self::KEYS.keys.first()?;
        if first.value.table().is_some() { check.long_form(first.name, read) } else { read(check) }
    }
}

/// What a check has to do with the secrets of its host.
#[derive(Debug)]
pub struct Secrets<'a> {
    /// Its result can contain text from another program or a server, and must be masked.
    pub may_be_quoted: bool,
    /// The texts in which `${secret:NAME}` is replaced.
    pub texts: Vec<&'a String>,
    pub names: Vec<&'a Name>,
}

impl Secrets<'_> {
    pub(crate) const NONE: Self =
        Self { may_be_quoted: false, texts: Vec::new(), names: Vec::new() };
    pub(crate) const QUOTED: Self =
        Self { may_be_quoted: true, texts: Vec::new(), names: Vec::new() };
}
