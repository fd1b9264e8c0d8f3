//! `file`: the age, size, content and permissions of a file.

use crate::{
    TextMatch,
    parse::{
        forms::{PATH, SHA256, SHORT_TEXT, SIZE, no_reason, parse_size},
        reader::Reader,
    },
    schema::{DURATION, Form, Table, Value, table},
    spec::{
        field::{Octal, Size},
        kind::{Kind, Secrets},
        text_match::TEXT_OR_PATTERN,
    },
};
use std::time::Duration;

const MODE: Value = Value::Text(&Form::new("octal digits, such as \"0644\"", |text| {
    no_reason(Octal::parse(text).is_some())
}));

table! {
    KEYS = "[[check]]";
    /// A file that must exist, and can have to be recent.
    file: Value::Either(&PATH, &Value::Table(&FILE)), example = "/var/backups/last";
}

table! {
    /// A file that must exist.
    FILE = "file" => FileSpec {};
    /// The file. With wildcards, `max_age` and `min_bytes` apply to the newest match, and all other keys to each one.
    path -> String: PATH, required = true, example = "/var/backups/last";
    /// The check fails if such a file exists. With `max_age`, only an older one counts.
    absent -> bool: Value::Boolean, since = 7, default = "false";
    /// The check fails if the file was changed longer ago.
    max_age -> Option<Duration>: DURATION, example = "26h";
    /// The check fails if the file is smaller.
    min_bytes -> u32: Value::Number { min: 0, max: u32::MAX }, default = "0";
    /// The check fails if the file is larger. The size of a folder is that of all files in it.
    max_size -> Option<Size>: SIZE, since = 6, example = "100MiB";
    /// A text or a pattern that one of its lines must contain.
    contains -> Option<TextMatch>: TEXT_OR_PATTERN, since = 6, example = "Dump completed";
    /// A text or a pattern that none of its lines may contain.
    not_contains -> Option<TextMatch>: TEXT_OR_PATTERN, since = 6, example = "ERROR";
    /// The user that must own it, by name or number.
    owner -> Option<String>: SHORT_TEXT, since = 6, example = "root";
    /// The group that it must have, by name or number.
    group -> Option<String>: SHORT_TEXT, since = 6, example = "adm";
    /// The permissions that it must have.
    mode -> Option<Octal>: MODE, since = 6, example = "0640";
    /// The SHA-256 that its content must have.
    sha256 -> Option<[u8; 32]>: SHA256, since = 6;
}

impl Kind for FileSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }

    fn validate(table: &mut Reader<'_, '_>) {
        if table.boolean("absent") {
            let keys = FILE.keys.iter().map(|key| key.name);
            for key in table.written(&Vec::from_iter(keys)) {
                if !["path", "absent", "max_age"].contains(&key) {
                    let message = format!("\"{key}\" has no effect with \"absent\"");
                    table.complain(key, &message, Some("write a second check"));
                }
            }
        }
        let least = table.number("min_bytes").map(u64::from);
        if table.text("max_size").and_then(parse_size).is_some_and(|most| Some(most) < least) {
            table.complain("max_size", "\"max_size\" must not be less than \"min_bytes\"", None);
        }
    }
}
