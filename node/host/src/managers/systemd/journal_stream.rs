//! Follows the journal with one lasting `journalctl`, and keeps the new lines of the services that ask for them.

use crate::{
    environment::inherited, process::priority::with_usual_priority, system::service_memory::uptime,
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
const AFTER_FAILURE: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Cgroup(String),
    Container(String),
}

#[derive(Debug)]
pub(crate) struct Line {
    pub(crate) text: String,
    /// As in syslog.
    pub(crate) priority: Option<u8>,
    pub(crate) at: Duration,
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

#[derive(Default)]
pub(crate) struct JournalStream {
    task: Mutex<Option<JoinHandle<()>>>,
    /// Each with the time of the latest request.
    unread: Mutex<BTreeMap<Source, (Duration, Vec<Line>)>>,
    problem: Mutex<Option<String>>,
}

impl JournalStream {
    /// The lines since the last call.
    pub(crate) fn take(self: Arc<Self>, source: &Source) -> Vec<Line> {
        let earlier = self.unread.lock().insert(source.clone(), (uptime(), Vec::new()));
        let mut task = self.task.lock();
        if task.as_ref().is_none_or(JoinHandle::is_finished) {
            *task = Some(tokio::spawn(Arc::clone(&self).run()));
        }
        earlier.unwrap_or_default().1
    }

    /// Why the journal is not read in full.
    pub(crate) fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    async fn run(self: Arc<Self>) {
        while self.is_wanted() {
            let (problem, next) = match self.follow().await {
                Ok(None) => return,
                Ok(Some(end)) => {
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

    /// Returns the end of the period that has too many entries, or `None` if no one wants any.
    async fn follow(&self) -> anyhow::Result<Option<Instant>> {
        let mut command = CommandWrap::with_new("journalctl", |command| {
            command
                .args(["--follow", "--lines=0", "--quiet", "--all", "--output=json"])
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
        while self.is_wanted() {
            let (end, mut count) = (Instant::now() + PERIOD, 0);
            while let Ok(entry) = timeout_at(end, entries.next()).await {
                if let Some(Err(LinesCodecError::MaxLineLengthExceeded)) = entry {
                    return Ok(Some(end));
                }
                if let Some((source, line)) = parse(&entry.ok_or_else(has_ended)??)
                    && let Some((_, lines)) = self.unread.lock().get_mut(&source)
                {
                    lines.push(line);
                }
                count += 1;
                if count >= ENTRIES_MAX {
                    return Ok(Some(end));
                } else if Instant::now() >= end {
                    break;
                } else if entries.read_buffer().is_empty() {
                    sleep(GATHERS_FOR).await;
                }
            }
            *self.problem.lock() = None;
        }
        Ok(None)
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
