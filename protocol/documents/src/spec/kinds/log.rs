//! `log`: new lines in a file or in the journal.

use crate::{
    Pattern,
    host_probes::LogSource,
    parse::forms::{JOURNAL_UNIT, PATH, PATTERN},
    schema::{DURATION, Table, Value, table},
    spec::kind::{Kind, Secrets},
};
use std::time::Duration;

table! {
    KEYS = "[[check]]";
    /// A pattern that must not appear in the new lines of a log.
    log: Value::Table(&LOG), example = "{ path = \"/var/log/app.log\", matches = \"FATAL\" }";
}

table! {
    /// New lines in a log that mean trouble.
    LOG = "log", one_of = &["path", "unit", "journal"] => LogSpec {
        source: LogSource = |table| Some(table.string("path").map_or(LogSource::Journal(table.string("unit")), LogSource::File)),
    };
    /// A log file, or several with wildcards. It is followed through rotations.
    path: PATH, example = "/var/log/nginx/error.log";
    /// The journal of a systemd unit.
    unit: JOURNAL_UNIT, example = "nginx";
    /// The whole journal, with the messages of the kernel.
    journal: Value::True, example = "true";
    /// The lines that count. With `\n`, it matches several lines.
    matches -> Pattern: PATTERN, required = true, example = "ERROR|FATAL";
    /// Lines that don't count, even if they match.
    ignore -> Option<Pattern>: PATTERN, example = "favicon";
    /// So many lines make the check fail.
    count -> u32: Value::Number { min: 1, max: 10_000 }, default = "1";
    /// How long a line counts. After a repair step, only later lines count.
    within -> Duration: DURATION, default = "5m";
}

impl Kind for LogSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 6;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = false;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }
}
