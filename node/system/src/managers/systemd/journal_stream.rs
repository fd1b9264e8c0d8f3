//! Follows the journal with one `journalctl`, and keeps the new lines of the services that ask for them.
//! That process ends while the journal is quiet.

use super::journal_writes::{FOLDERS, JournalWrites};
use crate::{
    environment::inherited,
    facts::service_memory::{uptime, wall_clock},
    process::priority::with_usual_priority,
};
use futures::StreamExt;
use parking_lot::Mutex;
use process_wrap::tokio::CommandWrap;
use serde::Deserialize;
use std::{collections::BTreeMap, process::Stdio, sync::Arc, time::Duration};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, sleep_until, timeout_at},
};
use tokio_util::codec::{FramedRead, LinesCodec, LinesCodecError};

/// After so many entries, it skips the rest of a period. So a fast journal is sampled.
const ENTRIES_MAX: usize = 1_000;
const PERIOD: Duration = Duration::from_secs(15);

/// Lines gather in the pipe for this long, so that not each one wakes the agent.
const GATHERS_FOR: Duration = Duration::from_millis(500);
const LINE_BYTES_MAX: usize = 2 << 10;
const ENTRY_BYTES_MAX: usize = 1 << 20;
const WANTED_FOR: Duration = Duration::from_secs(90);
/// Each start of `journalctl` opens all files of the journal, so it stays for so many periods without an entry.
const QUIET_PERIODS: u32 = 4;
const AFTER_FAILURE: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    Cgroup(String),
    Container(String),
}

#[derive(Debug)]
pub struct Line {
    pub text: String,
    /// As in syslog.
    pub priority: Option<u8>,
    pub at: Duration,
}

#[derive(Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
struct Entry {
    message: Text,
    priority: Option<String>,
    container_name: Option<String>,
    #[serde(rename = "_SYSTEMD_CGROUP")]
    cgroup: Option<String>,
    #[serde(rename = "_UID")]
    uid: Option<String>,
    #[serde(rename = "__MONOTONIC_TIMESTAMP")]
    micros: String,
}

/// A text with colors comes as bytes.
#[derive(Deserialize)]
#[serde(untagged)]
enum Text {
    Plain(String),
    Bytes(Vec<u8>),
}

/// Why a `journalctl` was ended.
enum End {
    Unwanted,
    /// With the end of the period that has too many entries.
    Flooded(Instant),
    /// No entry has come since this time.
    Quiet(Duration, JournalWrites),
}

#[derive(Default)]
pub struct JournalStream {
    task: Mutex<Option<JoinHandle<()>>>,
    /// Each with the time of the latest request.
    unread: Mutex<BTreeMap<Source, (Duration, Vec<Line>)>>,
    problem: Mutex<Option<String>>,
}

impl JournalStream {
    /// The lines since the last call.
    pub fn take(self: Arc<Self>, source: &Source) -> Vec<Line> {
        let earlier = self.unread.lock().insert(source.clone(), (uptime(), Vec::new()));
        let mut task = self.task.lock();
        if task.as_ref().is_none_or(JoinHandle::is_finished) {
            *task = Some(tokio::spawn(Arc::clone(&self).run()));
        }
        earlier.unwrap_or_default().1
    }

    /// Why the journal is not read in full.
    pub fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    async fn run(self: Arc<Self>) {
        let mut quiet = None;
        while self.is_wanted() {
            let (problem, next) = match self.follow(quiet.take()).await {
                Ok(End::Unwanted) => return,
                Ok(End::Quiet(since, writes)) => {
                    quiet = Some((since, writes));
                    continue;
                }
                Ok(End::Flooded(end)) => {
                    ("a part of the journal, because it grows too fast".to_owned(), end)
                }
                Err(error) => (format!("the journal: {error}"), Instant::now() + AFTER_FAILURE),
            };
            *self.problem.lock() = Some(problem);
            sleep_until(next).await;
        }
    }

    fn is_wanted(&self) -> bool {
        let mut unread = self.unread.lock();
        unread.retain(|_, (at, _)| uptime() < *at + WANTED_FOR);
        !unread.is_empty()
    }

    /// After a quiet time, it waits for the next entry, and begins with that.
    async fn follow(&self, quiet: Option<(Duration, JournalWrites)>) -> anyhow::Result<End> {
        let (mut start, mut read_until) = (vec!["--lines=0".to_owned()], Duration::ZERO);
        if let Some((since, writes)) = quiet {
            writes.first().await?;
            // The wall clock may have jumped, so the other clock sorts out the old entries.
            let first = wall_clock().millis() / 1_000;
            let first = first.saturating_sub(uptime().saturating_sub(since).as_secs());
            start = vec!["--boot".to_owned(), "--no-tail".to_owned(), format!("--since=@{first}")];
            read_until = since;
        }
        let mut command = CommandWrap::with_new("journalctl", |command| {
            command
                .args(&start)
                .args(["--follow", "--quiet", "--all", "--output=json"])
                .arg("--output-fields=MESSAGE,PRIORITY,CONTAINER_NAME,_SYSTEMD_CGROUP,_UID")
                .env_clear()
                .envs(inherited())
                .stdin(Stdio::null())
                .stdout(Stdio::piped())
                .kill_on_drop(true);
        });
        let mut child = with_usual_priority(|| command.spawn())?;
        let has_ended = || anyhow::anyhow!("journalctl has ended");
        let output = child.stdout().take().ok_or_else(has_ended)?;
        let mut entries = FramedRead::new(output, LinesCodec::new_with_max_length(ENTRY_BYTES_MAX));
        let (mut quiet_since, mut quiet_periods) = (uptime(), 0);
        while self.is_wanted() {
            let (end, mut count) = (Instant::now() + PERIOD, 0);
            // It watches beside `journalctl` for one period, so that no entry falls between the two.
            let writes = (quiet_periods >= QUIET_PERIODS).then(|| JournalWrites::below(&FOLDERS));
            while let Ok(entry) = timeout_at(end, entries.next()).await {
                if let Some(Err(LinesCodecError::MaxLineLengthExceeded)) = entry {
                    return Ok(End::Flooded(end));
                }
                if let Some((source, line)) = parse(&entry.ok_or_else(has_ended)??)
                    && line.at >= read_until
                    && let Some((_, lines)) = self.unread.lock().get_mut(&source)
                {
                    lines.push(line);
                }
                count += 1;
                if count >= ENTRIES_MAX {
                    return Ok(End::Flooded(end));
                } else if Instant::now() >= end {
                    break;
                } else if entries.read_buffer().is_empty() {
                    sleep(GATHERS_FOR).await;
                }
            }
            *self.problem.lock() = None;
            quiet_periods += 1;
            match writes {
                _ if count > 0 => (quiet_since, quiet_periods) = (uptime(), 0),
                Some(Ok(writes)) if !writes.has_any() => {
                    return Ok(End::Quiet(quiet_since, writes));
                }
                Some(Err(error)) => {
                    tracing::debug!(%error, "journalctl stays, because its files can't be watched")
                }
                Some(Ok(_)) | None => {}
            }
        }
        Ok(End::Unwanted)
    }
}

fn parse(json: &str) -> Option<(Source, Line)> {
    let entry: Entry = serde_json::from_str(json).ok()?;
    let text = match entry.message {
        Text::Plain(text) => text,
        Text::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
    };
    // Any user can name a container. Its engine calls all of its standard error an error.
    let (source, priority) = match entry.container_name {
        Some(name) if entry.uid.as_deref() == Some("0") => (Source::Container(name), None),
        Some(_) => (Source::Cgroup(entry.cgroup?), None),
        None => (Source::Cgroup(entry.cgroup?), entry.priority.and_then(|it| it.parse().ok())),
    };
    let text = text[..text.floor_char_boundary(LINE_BYTES_MAX)].to_owned();
    Some((source, Line { text, priority, at: Duration::from_micros(entry.micros.parse().ok()?) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_root_can_speak_for_a_container() {
        let found = ["0", "1000"].map(|uid| {
            let entry = serde_json::json!({ "MESSAGE": b"up", "PRIORITY": "3", "CONTAINER_NAME": "db",
                "_SYSTEMD_CGROUP": "/a", "_UID": uid, "__MONOTONIC_TIMESTAMP": "5" });
            let (source, line) = parse(&entry.to_string()).unwrap();
            assert_eq!((line.text.as_str(), line.priority), ("up", None));
            source
        });
        assert_eq!(found, [Source::Container("db".to_owned()), Source::Cgroup("/a".to_owned())]);
    }
}
