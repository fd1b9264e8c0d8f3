//! Checks of files and of logs.

use super::{
    forms::{JOURNAL_UNIT, PATH, PATTERN, SHA256, SHORT_TEXT, SIZE, no_reason, parse_size},
    network_checks::{TEXT_OR_PATTERN, text_match},
    reader::Reader,
};
use crate::{
    FileProbe, Probe,
    host_probes::{FileOptions, LogProbe, LogSource},
    schema::{DURATION, Form, Value, table},
};

const MODE: Value = Value::Text(&Form::new("octal digits, such as \"0644\"", |text| {
    no_reason(mode(text).is_some())
}));

table! {
    /// A file that must exist.
    FILE = "file";
    /// The file. With wildcards, `max_age` and `min_bytes` apply to the newest match, and all other keys to each one.
    path: PATH, required = true, example = "/var/backups/last";
    /// The check fails if the file was changed longer ago.
    max_age: DURATION, example = "26h";
    /// The check fails if the file is smaller.
    min_bytes: Value::Number { min: 0, max: u32::MAX }, default = "0";
    /// The check fails if the file is larger.
    max_size: SIZE, example = "100MiB";
    /// A text or a pattern that one of its lines must contain.
    contains: TEXT_OR_PATTERN, example = "Dump completed";
    /// A text or a pattern that none of its lines may contain.
    not_contains: TEXT_OR_PATTERN, example = "ERROR";
    /// The user that must own it, by name or number.
    owner: SHORT_TEXT, example = "root";
    /// The group that it must have, by name or number.
    group: SHORT_TEXT, example = "adm";
    /// The permissions that it must have.
    mode: MODE, example = "0640";
    /// The SHA-256 that its content must have.
    sha256: SHA256;
}

table! {
    /// New lines in a log that mean trouble.
    LOG = "log", one_of = &["path", "unit", "journal"];
    /// A log file. It is followed through rotations.
    path: PATH, example = "/var/log/nginx/error.log";
    /// The journal of a systemd unit.
    unit: JOURNAL_UNIT, example = "nginx";
    /// The whole journal, with the messages of the kernel.
    journal: Value::True, example = "true";
    /// The lines that count.
    matches: PATTERN, required = true, example = "ERROR|FATAL";
    /// Lines that don't count, even if they match.
    ignore: PATTERN, example = "favicon";
    /// So many lines make the check fail.
    count: Value::Number { min: 1, max: 10_000 }, default = "1";
    /// How long a line counts. After a repair step, only later lines count.
    within: DURATION, default = "5m";
}

fn mode(text: &str) -> Option<u32> {
    let is_octal = (3..=4).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    u32::from_str_radix(text, 8).ok().filter(|_| is_octal)
}

pub(super) fn file(reader: &mut Reader<'_, '_>) -> Option<Probe> {
    let Some(mut table) = reader.table("file") else {
        return Some(Probe::File(FileProbe {
            path: reader.string("file")?,
            max_age: None,
            min_bytes: 0,
        }));
    };
    let (max_age, min_bytes) = (table.duration("max_age"), table.number("min_bytes")?);
    let probe = FileProbe { path: table.string("path")?, max_age, min_bytes };
    if !table.has_newer(&[
        "max_size",
        "contains",
        "not_contains",
        "owner",
        "group",
        "mode",
        "sha256",
    ]) {
        return Some(Probe::File(probe));
    }
    let options = FileOptions {
        max_bytes: table.text("max_size").and_then(parse_size),
        contains: text_match(&mut table, "contains"),
        not_contains: text_match(&mut table, "not_contains"),
        owner: table.string("owner"),
        group: table.string("group"),
        mode: table.text("mode").and_then(mode),
        sha256: table.sha256("sha256"),
    };
    if options.max_bytes.is_some_and(|most| most < u64::from(min_bytes)) {
        table.complain("max_size", "\"max_size\" must not be less than \"min_bytes\"", None);
    }
    Some(Probe::FileWith(probe, Box::new(options)))
}

pub(super) fn log(reader: &mut Reader<'_, '_>) -> Option<LogProbe> {
    let table = reader.table("log")?;
    Some(LogProbe {
        source: table
            .string("path")
            .map_or_else(|| LogSource::Journal(table.string("unit")), LogSource::File),
        matches: table.pattern("matches")?,
        ignore: table.pattern("ignore"),
        count: table.number("count")?,
        within: table.duration("within")?,
    })
}
