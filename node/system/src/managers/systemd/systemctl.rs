//! Asks the program in [`Places`] if systemd has no socket there, or if only that program understands a name.
//!
//! Its text has the same properties as the bus, but loses the quotes of commands. The corpus has such texts too.

use super::{error::SystemdError, unit::UnitState};
use crate::{
    environment::Environment,
    facts::places::Places,
    process::{self, RunOptions},
};
use protocol::document::command::Command;
use serde_json::{Map, Value, json};
use std::{sync::LazyLock, time::Duration};
use tokio_util::sync::CancellationToken;

/// Enough for several thousand units.
const OUTPUT_BYTES_MAX: usize = 16 << 20;

/// The default of each property, which also shows its type.
static DEFAULTS: LazyLock<Map<String, Value>> =
    LazyLock::new(|| json!(UnitState::default()).as_object().cloned().unwrap_or_default());

pub(super) async fn run(
    places: &Places,
    arguments: &[&str],
    within: Duration,
) -> Result<String, SystemdError> {
    let words = [&[places.systemctl.as_str()], arguments].concat();
    let command = Command::Argv(words.into_iter().map(str::to_owned).collect());
    let options =
        RunOptions { output_max_bytes: OUTPUT_BYTES_MAX, apart: true, ..RunOptions::new(within) };
    let ran =
        process::run(&command, &Environment::default(), options, &CancellationToken::new()).await;
    if ran.end.is_success() {
        return Ok(ran.output);
    }
    let message = ran.errors.lines().next().map(|line| line.trim().to_owned());
    Err(SystemdError::Refused(message.unwrap_or_else(|| format!("systemctl: {}", ran.end))))
}

pub(super) async fn show(
    places: &Places,
    pattern: &str,
    within: Duration,
) -> Result<Vec<UnitState>, SystemdError> {
    let properties = format!("--property={}", Vec::from_iter(DEFAULTS.keys().cloned()).join(","));
    let text = run(places, &["show", "--no-pager", &properties, "--", pattern], within).await?;
    let mut all = text.split("\n\n").map(parse).collect::<Result<Vec<_>, _>>()?;
    all.retain(|state| !state.name.is_empty());
    Ok(all)
}

/// Reads lines of `Property=value`.
pub fn parse(text: &str) -> Result<UnitState, SystemdError> {
    let mut all = DEFAULTS.clone();
    for (key, text) in text.lines().filter_map(|line| line.split_once('=')) {
        let Some(value) = all.get_mut(key).filter(|_| !text.is_empty()) else { continue };
        let number = text.parse::<u64>().unwrap_or(if text == "infinity" { u64::MAX } else { 0 });
        let (first, remark) = text.trim_end_matches(')').rsplit_once(" (").unwrap_or((text, ""));
        let part =
            |name: &str| text.split_once(name).and_then(|(_, rest)| rest.split(" ; ").next());
        match (key, value) {
            ("Job", value) => *value = json!([number, ""]),
            ("InvocationID", value) => {
                *value = json!(
                    data_encoding::HEXLOWER.decode(text.as_bytes()).unwrap_or_else(|_| text.into())
                );
            }
            ("RestartPreventExitStatus" | "SuccessExitStatus", value) => {
                value[0] = text.split(' ').filter_map(|code| code.parse::<i32>().ok()).collect();
            }
            ("Listen", Value::Array(items)) => items.push(json!([remark, first])),
            ("EnvironmentFiles", Value::Array(items)) => {
                items.push(json!([first, remark.ends_with("yes")]))
            }
            (_, Value::Array(items)) if key.starts_with("Exec") => {
                let [program, words] = ["path=", "argv[]="].map(|name| part(name).unwrap_or(""));
                items.push(json!([program, Vec::from_iter(words.split(' '))]));
            }
            (_, Value::Array(items)) => items.extend(shlex::Shlex::new(text).map(Value::from)),
            (_, Value::Bool(flag)) => *flag = text == "yes",
            (_, Value::String(word)) => text.trim().clone_into(word),
            (_, value) => *value = number.into(),
        }
    }
    Ok(serde_json::from_value(all.into())?)
}
