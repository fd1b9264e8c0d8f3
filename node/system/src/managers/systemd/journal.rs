//! Reads what a unit has logged, and what systemd has logged about it.

use crate::{
    environment::Environment,
    process::{self, RunOptions},
};
use protocol::{document::command::Command, types::time::Timestamp};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const OUTPUT_BYTES_MAX: usize = 512 << 10;
const READ_WITHIN: Duration = Duration::from_secs(3);

/// Longer than the limit of a whole search. A slow journal must not look like an empty one.
const SEARCH_WITHIN: Duration = Duration::from_secs(600);

/// The IDs of the messages about the result of a run, from the catalog of systemd.
const SUCCEEDED: &str = "7ad2d189f7e94e70a38c781354912448";
const FAILED: &str = "d9b373ed55a64feb8242e02dbe79a49c";

/// Those about its jobs. A restart after a crash has no stop.
const STARTED: &str = "39f53479d3a045ac8e11786248231fbf";
const STOPPING: &str = "de5b426a63be47a7b6ac3eaac82e2f6f";
const RELOADING: &str = "d34d037fff1847e6ae669a370e694725";

/// How many of the latest runs of a unit have succeeded.
pub(super) async fn clean_exits(unit: &str, runs: u32) -> u32 {
    let ids = read(
        READ_WITHIN,
        &[
            &format!("--lines={runs}"),
            "--output=export",
            "--output-fields=MESSAGE_ID",
            "_PID=1",
            &format!("UNIT={unit}"),
            &format!("MESSAGE_ID={SUCCEEDED}"),
            &format!("MESSAGE_ID={FAILED}"),
        ],
    )
    .await;
    ids.matches(SUCCEEDED).count().try_into().unwrap_or(runs)
}

/// The last lines of the unit's own processes within this time.
pub(super) async fn last_lines(unit: &str, within: Duration) -> String {
    let since = format!("--since=-{}s", within.as_secs() + 1);
    // With --since, --lines only takes the newest ones in reverse order.
    let text = read(
        READ_WITHIN,
        &["--output=cat", "--reverse", "--lines=10", &since, &format!("_SYSTEMD_UNIT={unit}")],
    )
    .await;
    text.lines().rev().collect::<Vec<_>>().join("\n")
}

/// When a unit has started within this time, and when someone has stopped, restarted or reloaded it. Oldest first.
pub async fn starts_and_orders(unit: &str, within: Duration) -> [Vec<Timestamp>; 2] {
    #[derive(serde::Deserialize)]
    struct Entry {
        #[serde(rename = "MESSAGE_ID")]
        id: String,
        #[serde(rename = "__REALTIME_TIMESTAMP")]
        micros: String,
    }
    let [started, stopping, reloading] =
        [STARTED, STOPPING, RELOADING].map(|id| format!("MESSAGE_ID={id}"));
    let matches = [
        "--output-fields=MESSAGE_ID",
        "_PID=1",
        &format!("UNIT={unit}"),
        &started,
        &stopping,
        &reloading,
    ];
    let all: Vec<Entry> = entries(&matches, within).await;
    [true, false].map(|is_start| {
        let own = all.iter().rev().filter(|it| (it.id == STARTED) == is_start);
        own.filter_map(|it| Some(Timestamp::from_millis(it.micros.parse::<u64>().ok()? / 1_000)))
            .collect()
    })
}

/// The last lines in this time that fit a match of `journalctl`, such as `--unit=shop.service`.
pub async fn between(source: &str, since: Timestamp, until: Option<Timestamp>) -> String {
    let time = |at: Timestamp| format!("@{}.{:03}", at.millis() / 1_000, at.millis() % 1_000);
    let since = format!("--since={}", time(since));
    let until = until.map(|at| format!("--until={}", time(at)));
    let all = ["--output=cat", "--reverse", "--lines=200", source, &since]
        .into_iter()
        .chain(until.as_deref());
    read(SEARCH_WITHIN, &Vec::from_iter(all)).await.lines().rev().collect::<Vec<_>>().join("\n")
}

/// The last lines that fit a match of `journalctl`, with their times.
pub async fn end(source: &str, lines: u32) -> String {
    read(READ_WITHIN, &["--no-hostname", &format!("--lines={lines}"), source]).await
}

/// The latest entries within this time that fit the matches of `journalctl`.
pub async fn entries<T: serde::de::DeserializeOwned>(matches: &[&str], within: Duration) -> Vec<T> {
    let since = format!("--since=-{}ms", within.as_millis());
    let text = read(
        SEARCH_WITHIN,
        &[&["--output=json", "--all", "--reverse", "--lines=200", &since], matches].concat(),
    )
    .await;
    text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

async fn read(within: Duration, arguments: &[&str]) -> String {
    let words = ["journalctl", "--quiet", "--no-pager"].iter().chain(arguments);
    let command = Command::Argv(words.map(|word| (*word).to_owned()).collect());
    let options =
        RunOptions { apart: true, output_max_bytes: OUTPUT_BYTES_MAX, ..RunOptions::new(within) };
    let ran =
        process::run(&command, &Environment::default(), options, &CancellationToken::new()).await;
    if !ran.end.is_success() {
        tracing::info!(end = %ran.end, errors = ran.errors, "the journal can't be read");
    }
    ran.output
}
