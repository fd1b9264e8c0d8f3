//! `process`: how many processes run, and what they use.

use crate::{
    Pattern, Thresholds,
    parse::{
        forms::{PATH, PATTERN, SHORT_TEXT, SIZE, is_printable, no_reason, parse_size},
        reader::Reader,
    },
    schema::{Form, Table, Value, table},
    spec::{
        kind::{Kind, Secrets},
        thresholds::{POSITIVE, ordered},
    },
};

const PROCESS_NAME: Value = Value::Text(&Form::new("the name of a process", |text| {
    no_reason(!text.is_empty() && is_printable(text))
}));

const COUNT: Value = Value::Number { min: 0, max: 1_000_000 };

table! {
    KEYS = "[[check]]";
    /// The number of processes with this name.
    process: Value::Either(&PROCESS_NAME, &Value::Table(&PROCESS)), example = "nginx";
}

table! {
    /// How many processes of a kind must run.
    PROCESS = "process" => ProcessSpec {
        min: u32 = |table| Some(table.number("min").unwrap_or(table.number("max").map_or(1, |max| max.min(1)))),
        cpu_percent: Thresholds = |table| Some(ordered(table, "cpu_warn", "cpu_fail", Reader::number)),
        memory_kib: Thresholds = |table| Some(ordered(table, "memory_warn", "memory_fail", kib)),
    };
    /// The name of the program.
    name -> Option<String>: PROCESS_NAME, example = "nginx";
    /// A pattern for the whole command line.
    pattern -> Option<Pattern>: PATTERN, example = "java .*catalina";
    /// The user that runs the processes.
    user -> Option<String>: SHORT_TEXT, example = "www-data";
    /// The lowest number of processes. Default: 1.
    min: COUNT, example = "1";
    /// The highest number of processes. Default: no limit.
    max -> Option<u32>: COUNT, example = "20";
    /// A file with the ID of the process.
    pidfile -> Option<String>: PATH, since = 6, example = "/run/nginx.pid";
    /// Processes in containers don't count.
    host_only -> bool: Value::Boolean, since = 6, default = "false";
    /// Only the oldest of these processes counts.
    oldest -> bool: Value::Boolean, since = 7, default = "false";
    /// All descendants count too, for the number and for the limits.
    children -> bool: Value::Boolean, since = 6, default = "false";
    /// The processor use since the last run that leads to a warning, in percent of one core.
    cpu_warn: POSITIVE, since = 6, example = "80";
    /// The processor use that leads to a failure.
    cpu_fail: POSITIVE, since = 6, example = "200";
    /// The resident memory of all these processes that leads to a warning.
    memory_warn: SIZE, since = 6, example = "512MiB";
    /// The resident memory that leads to a failure.
    memory_fail: SIZE, since = 6, example = "2GiB";
}

impl Kind for ProcessSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }

    fn validate(table: &mut Reader<'_, '_>) {
        if !table.has("name") && !table.has("pattern") && !table.has("pidfile") {
            let hint = Some("write name = \"nginx\"");
            table.complain("name", "\"name\", \"pattern\" or \"pidfile\" is missing", hint);
        }
        if table.number("max").is_some_and(|max| Some(max) < table.number("min")) {
            table.complain("max", "\"max\" must not be less than \"min\"", None);
        }
    }
}

impl ProcessSpec {
    pub fn allows(&self, count: u32) -> bool {
        (self.min..=self.max.unwrap_or(u32::MAX)).contains(&count)
    }
}

fn kib(table: &Reader<'_, '_>, key: &str) -> Option<u32> {
    Some(u32::try_from(parse_size(table.text(key)?)? >> 10).unwrap_or(u32::MAX))
}
