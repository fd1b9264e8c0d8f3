//! `[[ladder]]` with its levels.

use super::{
    forms::{NAME, no_reason},
    reader::Reader,
};
use crate::{
    Ladder, LadderLevel, Scope,
    schema::{DURATION_OR_ZERO, Form, Value, table, words},
};
use protocol_types::{id::Name, silence::Silence};
use std::collections::{BTreeMap, BTreeSet};

const SCOPE: Value =
    Value::Text(&Form::new("\"mesh\", \"zone\", \"group:LABEL\" or \"host\"", |text| {
        no_reason(parse_scope(text).is_some())
    }));

table! {
    /// A ladder restores a whole environment. It runs the highest level that a failing check needs, and then
    /// all levels below it.
    LADDER = "[[ladder]]" => Ladder = ladder;
    /// The name of the ladder.
    name: NAME, required = true, example = "shop";
    /// The hosts of the environment. Default: all hosts.
    where: Value::Selector, example = "{ env = \"shop\" }";
    /// After the first failing check, nothing is done for this long, because others may follow.
    quiesce: DURATION_OR_ZERO, default = "30s";
    /// How often the whole ladder is tried.
    tries: Value::Number { min: 1, max: 10 }, default = "1";
    /// The levels.
    level: Value::Tables(&LEVEL, 32), required = true;
}

table! {
    /// One level of a ladder.
    LEVEL = "[[ladder.level]]";
    /// 1 is the widest level. There are no gaps.
    number: Value::Number { min: 1, max: 32 }, required = true, example = "1";
    /// The name of the level.
    name: NAME, required = true, example = "account";
    /// How often the runbook runs: once for the `mesh`, for each `zone`, for each value of a label
    /// (`group:tier`), or for each `host`.
    scope: SCOPE, required = true, example = "host";
    /// The runbook that restores the level. Its trigger is `on = { ladder = "…" }`.
    runbook: NAME, required = true, example = "shop-account";
    /// Checks that need this level when they fail.
    checks: Value::List(&NAME, 256), example = "[\"provider-online\"]";
    /// A host that doesn't respond needs this level: `agent-down` (only its agent is gone), `unreachable`
    /// (nothing on the host answers), or `silent` for both.
    host: Value::Choice(&words(&Silence::WORDS)), example = "unreachable";
}

fn ladder(reader: &mut Reader<'_, '_>) -> Option<Ladder> {
    let levels: Option<Vec<(u32, LadderLevel)>> =
        reader.each("level", |_, table| level(table)).into_iter().collect();
    let mut levels = levels?;
    levels.sort_by_key(|(number, _)| *number);
    if (1_u32..).zip(&levels).any(|(expected, (number, _))| expected != *number) {
        let message = "the levels must be numbered 1, 2, 3 and so on, without gaps";
        reader.complain("level", message, None);
    }
    let mut runbooks = BTreeSet::new();
    let mut checks: BTreeMap<&Name, u32> = BTreeMap::new();
    let mut silences: BTreeMap<Silence, u32> = BTreeMap::new();
    for (number, level) in &levels {
        if !runbooks.insert(&level.runbook) {
            let message = format!("runbook \"{}\" belongs to two levels", level.runbook);
            reader.complain("level", &message, None);
        }
        for check in &level.checks {
            if let Some(other) = checks.insert(check, *number) {
                let message = format!("check \"{check}\" belongs to levels {other} and {number}");
                reader.complain("level", &message, Some("a check needs one level"));
            }
        }
        if let Some(silence) = level.host
            && let Some(other) = silences.insert(silence, *number)
        {
            let silence = silence.as_str();
            let message = format!("host = \"{silence}\" belongs to levels {other} and {number}");
            reader.complain("level", &message, Some("write it in one level"));
        }
    }
    Some(Ladder {
        name: reader.name("name")?,
        selector: reader.selector("where"),
        quiesce: reader.duration("quiesce")?,
        tries: reader.number("tries")?,
        levels: levels.into_iter().map(|(_, level)| level).collect(),
    })
}

fn level(table: &Reader<'_, '_>) -> Option<(u32, LadderLevel)> {
    let level = LadderLevel {
        name: table.name("name")?,
        scope: parse_scope(table.text("scope")?)?,
        runbook: table.name("runbook")?,
        checks: table.names("checks"),
        host: table.choice("host", &Silence::WORDS),
    };
    Some((table.number("number")?, level))
}

fn parse_scope(text: &str) -> Option<Scope> {
    match text.split_once(':') {
        None if text == "mesh" => Some(Scope::Mesh),
        None if text == "host" => Some(Scope::Peer),
        None if text == "zone" => Some(Scope::Group("zone".to_owned())),
        Some(("group", label)) if !label.is_empty() => Some(Scope::Group(label.to_owned())),
        Some(_) | None => None,
    }
}
