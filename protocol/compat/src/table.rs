//! The words in files that have changed since the first release.

use Place::{DroppedKey, Key, Placeholder, RemovedCheck, TableKey, Value};

/// Where a word stands. Paths have today's names. `|` separates alternatives.
///
/// A path names keys from the top of a file, without list positions. `*` is any key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// A key in the table with this path.
    Key(&'static str),
    /// The same, but only if its value is a table.
    TableKey(&'static str),
    /// A key in this table that has no effect any more.
    DroppedKey(&'static str),
    /// The value of the key with this path.
    Value(&'static str),
    /// A value that selects a check which no longer exists. The new word replaces key and value, and
    /// the named keys beside it are dropped.
    RemovedCheck(&'static str, &'static str),
    /// A part of the text with this path.
    Placeholder(&'static str),
}

const TEST_ITEMS: &str = "test.given|test.steps|test.expect|test.expect_no|test.finally";
const STATES: &str = "test.given.is|runbook.on.host";
const OUTCOMES: &str = "test.steps.ends|test.expect.ends|test.expect_no.ends";
const INCIDENTS: &str = "test.expect.incident|test.expect_no.incident|test.finally.incident";
const RULES: &str = "test.expect.held|test.expect_no.held|test.finally.held";
const WORKERS: &str = "runbook.step.by|test.expect.worker|test.expect_no.worker";
const TEMPLATES: &str = "notifier.title|notifier.text|notifier.body";

/// The place, the old word and the new word. The first row that matches counts.
pub(crate) const TABLE: &[(Place, &str, &str)] = &[
    // Documents
    (Key(""), "guest", "agentless"),
    (Key("check"), "heartbeat", "job"),
    (Key("runbook"), "rung", "step"),
    (Key("runbook.on"), "peer", "host"),
    (Key("test"), "peers", "hosts"),
    (Key("test"), "rungs", "steps"),
    (Key(TEST_ITEMS), "peer", "host"),
    (Key(TEST_ITEMS), "rung", "step"),
    (Key(TEST_ITEMS), "notice", "notified"),
    (Value(STATES), "crashed", "agent-down"),
    (Value(STATES), "dark", "unreachable"),
    (Value(WORKERS), "neighbour", "neighbor"),
    (Value(OUTCOMES), "timed out", "timed-out"),
    (Value(INCIDENTS), "escalated", "handed-over"),
    (Value(RULES), "cool-down", "cooldown"),
    (Value(RULES), "unknown-peer", "unknown-host"),
    (Value(RULES), "peer-not-running", "host-not-running"),
    (Value(RULES), "is-guest", "is-agentless"),
    (Value("test.given.operator"), "thaw", "unfreeze"),
    (Value("ladder.level.scope"), "peer", "host"),
    (Value("remove.kind"), "guest", "agentless"),
    (Value("runbook.params.*.from"), "signal:check", "trigger:check"),
    (Value("runbook.params.*.from"), "signal:verdict", "trigger:verdict"),
    (Value("runbook.params.*.from"), "signal:summary", "trigger:summary"),
    // Hosts no longer have certificates that can expire.
    (RemovedCheck("check.mesh", "warn|fail"), "certificate", "command = \"true\""),
    (Placeholder(TEMPLATES), "{rung}", "{step}"),
    (Placeholder(TEMPLATES), "{news}", "{event}"),
    // Settings and secrets
    (DroppedKey("settings"), "seeds", ""),
    (TableKey("secrets"), "peer", "host"),
];

pub(crate) fn is_path(alternatives: &str, path: &[String]) -> bool {
    alternatives.split('|').any(|one| {
        keys(one).count() == path.len()
            && keys(one).zip(path).all(|(key, found)| key == "*" || key == found)
    })
}

fn keys(path: &str) -> impl Iterator<Item = &str> {
    path.split('.').filter(|key| !key.is_empty())
}
