//! `[[runbook.evidence]]`: data to collect before a repair destroys it.

use super::{
    forms::{CONTAINER_OR_OWN, JOURNAL_UNIT, PATH},
    reader::Reader,
};
use crate::{
    Collect, EvidenceItem,
    evidence::SNAPSHOT_WITHIN,
    schema::{DURATION, Form, Value, table},
};
use regex::RegexBuilder;

const CONTAINER_LINES: u32 = 200;
const PATTERN_BYTES_MAX: usize = 1_024;
const COMPILED_BYTES_MAX: usize = 256 << 10;

pub(super) const REDACT: Value = Value::List(&PATTERN, 32);

/// The patterns are applied by another engine than those of checks, which knows more of Unicode.
const PATTERN: Value = Value::Text(&Form::new("a regular expression", |pattern| {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(format!("it is longer than {PATTERN_BYTES_MAX} bytes"));
    }
    match RegexBuilder::new(pattern).size_limit(COMPILED_BYTES_MAX).build() {
        Ok(regex) if regex.is_match("") => {
            Err("it matches an empty text, so it would match everywhere".to_owned())
        }
        Ok(_) => Ok(()),
        Err(regex::Error::CompiledTooBig(_)) => Err("it is too large".to_owned()),
        Err(error) => {
            // The last line says what is wrong. Those before it point to the place with an arrow.
            let error = error.to_string();
            Err(error.lines().last().unwrap_or("").trim_start_matches("error: ").to_owned())
        }
    }
}));

table! {
    /// Evidence is collected on the affected host before the first step, and copied to other hosts. The start of a
    /// crashed service doesn't wait for it.
    EVIDENCE = "[[runbook.evidence]]",
        one_of = &["run", "files", "journal", "processes", "sockets", "filesystems", "snapshot", "container"];
    /// The output of a command.
    run: Value::Command, example = "ps aux";
    /// Files. Those of up to 64 MiB are stored completely.
    files: Value::List(&PATH, 64), example = "[\"/var/log/nginx/error.log\"]";
    /// The journal of a systemd unit.
    journal: Value::Table(&JOURNAL), example = "{ unit = \"nginx\" }";
    /// The running processes.
    processes: Value::True, example = "true";
    /// The open network sockets.
    sockets: Value::True, example = "true";
    /// The mounted file systems and their usage.
    filesystems: Value::True, example = "true";
    /// Processes, sockets, file systems, memory, load, kernel log, journal and package versions.
    snapshot: Value::True, example = "true";
    /// The last 200 lines in the log of a container: its name, or `true` for the container of the check.
    container: CONTAINER_OR_OWN, example = "web";
    /// Collecting stops after this time.
    timeout: DURATION, default = "10s";
    /// Text that matches one of these patterns is removed before the evidence is stored.
    redact: REDACT, example = "['password=\\S+']";
}

table! {
    /// The last lines in the journal of a systemd unit.
    JOURNAL = "journal";
    /// The unit.
    unit: JOURNAL_UNIT, required = true, example = "nginx";
    /// The number of lines.
    lines: Value::Number { min: 1, max: 10_000 }, default = "200";
}

/// Reads `evidence` and `redact` of a runbook.
pub(super) fn items(runbook: &mut Reader<'_, '_>) -> Vec<EvidenceItem> {
    let redact: Vec<String> = runbook.texts("redact").into_iter().map(str::to_owned).collect();
    if runbook.text("evidence") == Some("snapshot") {
        return vec![EvidenceItem { collect: Collect::Snapshot, timeout: SNAPSHOT_WITHIN, redact }];
    }
    let items = runbook.each("evidence", |_, item| {
        let own = item.texts("redact").into_iter().map(str::to_owned);
        let redact = redact.iter().cloned().chain(own).collect();
        Some(EvidenceItem { collect: collect(item)?, timeout: item.duration("timeout")?, redact })
    });
    if items.is_empty() && runbook.has("redact") {
        let message = "\"redact\" has no effect without [[runbook.evidence]]";
        runbook.complain("redact", message, None);
    }
    items.into_iter().flatten().collect()
}

fn collect(item: &mut Reader<'_, '_>) -> Option<Collect> {
    if item.has("run") {
        return item.command("run").map(Collect::Run);
    }
    if item.has("files") {
        return Some(Collect::Files(item.texts("files").into_iter().map(str::to_owned).collect()));
    }
    if let Some(journal) = item.table("journal") {
        return Some(Collect::Journal {
            unit: journal.string("unit")?,
            lines: journal.number("lines")?,
        });
    }
    if item.has("container") {
        item.needs_format(6, "container");
        return Some(Collect::Container { name: item.string("container"), lines: CONTAINER_LINES });
    }
    let kinds = [
        ("processes", Collect::Processes),
        ("sockets", Collect::Sockets),
        ("filesystems", Collect::Filesystems),
        ("snapshot", Collect::Snapshot),
    ];
    kinds.into_iter().find(|(key, _)| item.boolean(key)).map(|(_, kind)| kind)
}
