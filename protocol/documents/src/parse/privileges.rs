//! The keys of a step that restrict its commands or give them secrets.

use super::{
    forms::{SIZE, parse_size},
    reader::Reader,
};
use crate::{
    privileges::{Privileges, Resources, StepSecrets},
    problem::quoted,
    schema::{DURATION_MAX, Form, Value, table},
};
use protocol_types::id::Name;
use std::{collections::BTreeMap, time::Duration};

const KEYS: [&str; 6] = ["user", "group", "no_new_privs", "resources", "secrets", "secret_files"];

pub(super) const STEP_SECRET: Value = Value::Text(&Form::secret("the name of a secret", |text| {
    let reason = "write \"secret:NAME\", and NAME = \"…\" in the secrets file of the worker";
    parse_secret(text).map(drop).ok_or_else(|| reason.to_owned())
}));

table! {
    /// Resource limits for the commands of a step.
    RESOURCES = "resources";
    /// The memory of all processes together. Without a cgroup, the limit applies to each process.
    memory: SIZE, example = "256MiB";
    /// The number of processes and threads. Without a cgroup, all processes of the `user` count.
    processes: Value::Number { min: 1, max: 1_000_000 }, example = "64";
    /// The processor time of each process, in whole seconds.
    cpu_time: Value::Duration { min: Duration::from_secs(1), max: DURATION_MAX }, example = "30s";
    /// The open files of each process.
    open_files: Value::Number { min: 16, max: 1_000_000 }, example = "256";
    /// The largest file that a process can write.
    file_size: SIZE, example = "1GiB";
}

/// Reports these keys in a step whose action would ignore them.
pub(super) fn forbid(step: &mut Reader<'_, '_>) {
    for key in KEYS {
        if step.has(key) {
            step.complain(key, &format!("\"{key}\" only works with \"run\" and \"ssh\""), None);
        }
    }
}

pub(super) fn privileges(step: &mut Reader<'_, '_>) -> Privileges {
    let user = step.string("user");
    let no_new_privs =
        if step.has("no_new_privs") { step.boolean("no_new_privs") } else { user.is_some() };
    let resources = step.table("resources").map_or_else(Resources::default, |table| Resources {
        memory_bytes: table.text("memory").and_then(parse_size),
        processes: table.number("processes"),
        cpu_time: table.duration("cpu_time"),
        open_files: table.number("open_files"),
        file_size_bytes: table.text("file_size").and_then(parse_size),
    });
    Privileges { user, group: step.string("group"), no_new_privs, resources }
}

pub(super) fn secrets(step: &mut Reader<'_, '_>) -> StepSecrets {
    let (variables, files) = (by_variable(step, "secrets"), by_variable(step, "secret_files"));
    if let Some(twice) = files.keys().find(|name| variables.contains_key(*name)) {
        let message = format!("the variable {} is also set in \"secrets\"", quoted(twice));
        step.complain("secret_files", &message, None);
    }
    StepSecrets { variables, files }
}

fn by_variable(step: &mut Reader<'_, '_>, key: &str) -> BTreeMap<String, Name> {
    let written = step.strings(key);
    if let Some(wrong) = written.keys().find(|name| !is_variable(name)) {
        let hint =
            "use capital letters, digits and \"_\", and don't begin with a digit or HEARTEN_";
        step.complain(key, &format!("{} cannot name a variable", quoted(wrong)), Some(hint));
    }
    written.into_iter().filter_map(|(name, text)| Some((name, parse_secret(&text)?))).collect()
}

/// The name is used in scripts and as a file name. `HEARTEN_…` variables can become arguments, which
/// all users of a host can see.
fn is_variable(name: &str) -> bool {
    name.len() <= 64
        && name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'))
        && !name.starts_with("HEARTEN_")
}

fn parse_secret(text: &str) -> Option<Name> {
    Name::parse(text.strip_prefix("secret:")?).ok()
}
