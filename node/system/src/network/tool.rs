//! Runs the programs that show and change the network.

use crate::{
    environment::Environment,
    process::{self, RunOptions},
};
use protocol::document::command::Command;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const WITHIN: Duration = Duration::from_secs(20);
const OUTPUT_BYTES_MAX: usize = 4 << 20;

/// The `line` is split at its spaces. Half of an output would be a wrong firewall, so a long one is an error.
pub async fn run(line: &str, input: &str) -> Result<String, String> {
    let command = Command::Argv(line.split_whitespace().map(str::to_owned).collect());
    let options = RunOptions {
        output_max_bytes: 2 * OUTPUT_BYTES_MAX,
        apart: true,
        input: input.into(),
        ..RunOptions::new(WITHIN)
    };
    let ran =
        process::run(&command, &Environment::default(), options, &CancellationToken::new()).await;
    if !ran.end.is_success() {
        Err(format!("`{line}` {}: {}", ran.end, ran.errors.lines().next().unwrap_or_default()))
    } else if ran.output.len() >= OUTPUT_BYTES_MAX {
        Err(format!("`{line}` prints more than 4 MiB"))
    } else {
        Ok(ran.output)
    }
}
