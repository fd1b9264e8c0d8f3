//! `disk`: the used space of file systems.

use crate::{
    Thresholds,
    parse::{forms::PATH_OR_ALL, reader::Reader},
    schema::{Table, Value, table},
    spec::{
        kind::{Kind, Secrets},
        thresholds::{PERCENT, count_of, thresholds},
    },
};

table! {
    KEYS = "[[check]]";
    /// The used space of a file system. With `*`, of all whose mount point matches.
    disk: Value::Either(&PATH_OR_ALL, &Value::Table(&DISK)), example = "/";
}

table! {
    /// The used space of a file system, in percent.
    DISK = "disk" => DiskSpec {
        used: Thresholds = |table| Some(thresholds(table, "warn", "fail", (80, 90))),
        inodes: Thresholds = |table| Some(thresholds(table, "inodes_warn", "inodes_fail", (80, 90))),
    };
    /// Any path on the file system, or its device. With `*`, all mount points that match.
    path -> String: PATH_OR_ALL, required = true, example = "/";
    /// Whether a file can be written there.
    writable -> bool: Value::Boolean, since = 6, default = "false";
    /// Whether the path must be a mount point. Otherwise, a missing mount shows the file system above it.
    mounted -> bool: Value::Boolean, since = 6, default = "false";
    /// The used space that leads to a warning. Default: 80, if `fail` is missing too.
    warn: PERCENT, example = "80";
    /// The used space that leads to a failure. Default: 90, if `warn` is missing too.
    fail: PERCENT, example = "90";
    /// The used inodes that lead to a warning. Default: 80, if `inodes_fail` is missing too.
    inodes_warn: PERCENT, example = "80";
    /// The used inodes that lead to a failure. Default: 90, if `inodes_warn` is missing too.
    inodes_fail: PERCENT, example = "90";
}

impl Kind for DiskSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = false;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }

    fn validate(table: &mut Reader<'_, '_>) {
        if table.text("path") == Some("*") {
            table.needs_format(6, "disk");
        }
    }

    fn item(&self) -> Option<&str> {
        Some(&self.path)
    }

    fn set_item(&mut self, item: &str) {
        item.clone_into(&mut self.path);
    }

    fn threshold_count(&self) -> usize {
        count_of(self.used) + count_of(self.inodes)
    }
}
