//! The `log` check: counts the new lines of a file or the journal that match a pattern.

use super::{log_file::LogFile, masking::UNMASKED_BYTES_MAX};
use crate::checks::result::CheckRun;
use node_net::identity::token;
use node_system::{
    HostError, HostResult,
    environment::Environment,
    facts::Facts,
    process::{self, RunOptions, bounded_output::beginning},
};
use protocol::{
    agent::environment::LAST_REPAIR,
    document::{Check, command::Command, host_probes::LogSource, spec::LogSpec},
    types::{time::format_span, verdict::Verdict},
};
use serde_json::Value;
use std::{
    collections::VecDeque,
    path::Path,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

const JOURNAL_BYTES_MAX: usize = 16 << 20;

/// A program may create its log only with its next line. This time begins when no line counts anymore.
const RECREATED_WITHIN: Duration = Duration::from_secs(300);

#[derive(Default)]
struct Followed {
    file: LogFile,
    cursor: Option<String>,
    /// When lines have matched, and how many.
    matches: VecDeque<(Instant, u32)>,
    last_line: String,
    /// The latest lines, for a pattern with line ends.
    recent: VecDeque<String>,
    /// Whether the unit is known to exist.
    has_unit: bool,
    last_repair: Option<String>,
}

pub(super) async fn probe(
    facts: &Facts,
    check: &Check,
    probe: &LogSpec,
    environment: &Environment,
) -> HostResult<CheckRun> {
    let mut journal = (Vec::new(), false);
    if let LogSource::Journal(unit) = &probe.source {
        let mut followed = facts.run_memory().lock::<Followed>(check).await;
        journal = read_journal(&mut followed.cursor, unit.as_deref(), check).await?;
        if let Some(unit) = unit.as_ref().filter(|_| !followed.has_unit) {
            if is_unknown(facts, unit, check).await {
                return Err(format!(
                    "there is no unit {unit}, and the journal has no line of it: correct its name"
                )
                .into());
            }
            followed.has_unit = true;
        }
    }
    let (probe, repair) = (probe.clone(), environment.get(LAST_REPAIR).map(str::to_owned));
    let judged = facts.run_memory().blocking(check, move |followed: &mut Followed| {
        let (mut count, last_line, recent) = (0_u32, &mut followed.last_line, &mut followed.recent);
        let mut take = |line: &str| {
            let found = counted(&probe, recent, line);
            if let Some(text) = &found {
                count = count.saturating_add(1);
                beginning(text, UNMASKED_BYTES_MAX).clone_into(last_line);
            }
            found.is_some()
        };
        let (lines, has_skipped) = journal;
        for line in &lines {
            take(line);
        }
        let has_skipped = match &probe.source {
            LogSource::File(path) => followed
                .file
                .read(path, &mut take)
                .map_err(|error| HostError::of_file(Path::new(path), error)),
            LogSource::Journal(_) => Ok(has_skipped),
        };
        followed.matches.extend((count > 0).then(|| (Instant::now(), count)));
        // Lines from before a repair don't say whether it has helped.
        if repair.is_some() && repair != followed.last_repair {
            followed.matches.clear();
            followed.last_repair = repair;
        }
        followed.matches.retain(|(at, _)| at.elapsed() <= probe.within);
        let skipped = has_skipped?.then(|| {
            (Verdict::Pass, "and the log grows or rotates too fast to read all lines".to_owned())
        });
        let deleted = followed.file.deleted_for().map(|span| judge_deletion(span, probe.within));
        Ok(judge(&probe, followed).and(skipped).and(deleted))
    });
    judged.await
}

/// The text that counts, if this line matches alone, or ends a match of several lines.
fn counted(probe: &LogSpec, recent: &mut VecDeque<String>, line: &str) -> Option<String> {
    let pattern = probe.matches.as_str();
    let line_ends = pattern.matches("\\n").count() + pattern.matches('\n').count();
    let mut found = probe.matches.fits(line).then(|| line.to_owned());
    if line_ends > 0 {
        recent.push_back(format!("{line}\n"));
        recent.drain(..recent.len().saturating_sub(line_ends + 1));
        let mut texts =
            (0..recent.len()).rev().map(|first| String::from_iter(recent.range(first..).cloned()));
        found = found.or_else(|| texts.find(|text| probe.matches.fits(text)));
        if found.is_some() {
            recent.clear();
        }
    }
    let found = found.filter(|text| !probe.ignore.as_ref().is_some_and(|ignore| ignore.fits(text)));
    found.map(|text| text.trim_end_matches('\n').replace('\n', " "))
}

/// `journalctl` accepts any name. A transient unit is unknown to systemd between its runs, but has lines.
async fn is_unknown(facts: &Facts, unit: &str, check: &Check) -> bool {
    let argv = ["journalctl", "--no-pager", "--quiet", "--lines=1", &format!("--unit={unit}")];
    let (command, options) =
        (Command::Argv(argv.map(str::to_owned).into()), RunOptions::new(check.timeout));
    facts.systemd().unit(unit).await.is_ok_and(|state| state.is_missing())
        && process::run(&command, &Environment::default(), options, &CancellationToken::new())
            .await
            .output
            .is_empty()
}

fn judge_deletion(deleted_for: Duration, within: Duration) -> (Verdict, String) {
    let is_overdue = deleted_for.saturating_sub(within) > RECREATED_WITHIN;
    let verdict = if is_overdue { Verdict::Unknown } else { Verdict::Pass };
    (verdict, "but the file was deleted: let its program open a new one".to_owned())
}

fn judge(probe: &LogSpec, followed: &Followed) -> CheckRun {
    let count = followed.matches.iter().fold(0_u32, |sum, (_, count)| sum.saturating_add(*count));
    let (within, last) = (format_span(probe.within), token::redacted(&followed.last_line));
    let summary = match count {
        0 => format!("no line matches within {within}"),
        1 => format!("1 line matches within {within}: {last}"),
        _ => format!("{count} lines match within {within}; the last: {last}"),
    };
    let verdict = if count >= probe.count { Verdict::Fail } else { Verdict::Pass };
    CheckRun::new(verdict, summary).with(
        "lines",
        f64::from(count),
        "",
        [None, Some(f64::from(probe.count))],
    )
}

/// The messages after the cursor, and whether some were skipped. The first call only finds the end.
async fn read_journal(
    cursor: &mut Option<String>,
    unit: Option<&str>,
    check: &Check,
) -> HostResult<(Vec<String>, bool)> {
    let mut argv: Vec<String> = [
        "journalctl",
        "--no-pager",
        "--quiet",
        "--all",
        "--output=json",
        "--output-fields=MESSAGE,_COMM",
    ]
    .map(str::to_owned)
    .into();
    match cursor.as_ref() {
        // With a filter, `--after-cursor` of systemd 252 skips the first match.
        Some(cursor) => argv.extend(
            [format!("--cursor={cursor}")]
                .into_iter()
                .chain(unit.map(|unit| format!("--unit={unit}"))),
        ),
        None => argv.push("--lines=1".to_owned()),
    }
    let options = RunOptions {
        output_max_bytes: JOURNAL_BYTES_MAX,
        apart: true,
        ..RunOptions::new(check.timeout)
    };
    let ran = process::run(
        &Command::Argv(argv),
        &Environment::default(),
        options,
        &CancellationToken::new(),
    )
    .await;
    if !ran.end.is_success() {
        return Err(format!("journalctl: {} {}", ran.end, ran.errors.trim()).into());
    }
    let before = cursor.clone();
    let parsed = node_disk::blocking::run_blocking(move || entries(&ran.output, before)).await;
    let (messages, has_skipped, last) = parsed?;
    *cursor = Some(last.ok_or("the journal is empty, or the agent may not read it".to_owned())?);
    Ok((messages, has_skipped))
}

fn entries(output: &str, before: Option<String>) -> (Vec<String>, bool, Option<String>) {
    let (mut messages, mut has_skipped, mut last) = (Vec::new(), false, before.clone());
    for line in output.lines() {
        let Ok(entry) = serde_json::from_str::<Value>(line) else {
            has_skipped = true;
            continue;
        };
        last = entry["__CURSOR"].as_str().map(str::to_owned).or(last);
        // The agent logs the lines that it has found, which would match again.
        if before.is_some() && last != before && entry["_COMM"] != "hearten" {
            // A message that is not printable comes as a list of bytes.
            let bytes =
                || serde_json::from_value::<Vec<u8>>(entry["MESSAGE"].clone()).unwrap_or_default();
            messages.push(
                entry["MESSAGE"]
                    .as_str()
                    .map_or_else(|| String::from_utf8_lossy(&bytes()).into_owned(), str::to_owned),
            );
        }
    }
    (messages, has_skipped, last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deleted_log_that_never_returns_is_unknown() {
        let within = Duration::from_secs(60);
        assert_eq!(judge_deletion(6 * within, within).0, Verdict::Pass);
        assert_eq!(judge_deletion(7 * within, within).0, Verdict::Unknown);
    }
}
