//! Reads what a service has logged since a failure began, and what it logged before while it was well.

use node_disk::file_names::path_of;
use node_system::{
    facts::service_memory::wall_clock,
    managers::{engines::Container, systemd::journal},
    safe_open,
};
use protocol::types::time::Timestamp;
use protocol_changes::{Service, Services};
use protocol_watch::{LogText, LogTimes};
use std::{
    collections::{BTreeMap, VecDeque},
    fs,
    io::{self, Read, Seek},
};

/// One for each scan.
const SIZES_MAX: usize = 32;
const READ_BYTES_MAX: u64 = 32 << 10;
const LAST_ENTRY_BYTES: u64 = 2 << 10;

/// How long each log file was at the latest scans. Its lines needn't have a time that we can read.
#[derive(Debug, Clone, Default)]
pub(super) struct LogSizes(BTreeMap<String, VecDeque<(Timestamp, u64)>>);

impl LogSizes {
    pub(super) fn record(&mut self, services: &Services, now: Timestamp) {
        self.0.retain(|path, _| services.values().any(|service| service.logs.contains(path)));
        for path in services.values().flat_map(|service| &service.logs) {
            let (size, sizes) = (
                fs::metadata(path_of(path)).map_or(0, |it| it.len()),
                self.0.entry(path.clone()).or_default(),
            );
            // After a rotation, all lines are new.
            sizes
                .iter_mut()
                .filter(|(_, earlier)| *earlier > size)
                .for_each(|(_, earlier)| *earlier = 0);
            sizes.push_back((now, size));
            sizes.drain(..sizes.len().saturating_sub(SIZES_MAX));
        }
    }

    /// This call blocks.
    pub(super) fn add_to(
        &self,
        logged: &mut LogText,
        service: &Service,
        LogTimes { well_since, recent_since: since, .. }: LogTimes,
    ) {
        for path in &service.logs {
            let Ok(file) = fs::metadata(path_of(path)) else { continue };
            let sizes = self.0.get(path).into_iter().flatten();
            let known = sizes.clone().rfind(|(at, _)| *at <= since).map(|(_, size)| *size);
            // An application can open its log only for an error, which is how we learn of it.
            let is_new = file.created().is_ok_and(|at| crate::scan::time_of(at) >= since);
            let first = sizes
                .filter(|(at, _)| *at >= well_since)
                .map(|(_, size)| *size)
                .next()
                .unwrap_or(file.len());
            let first = match known {
                None if is_new => 0,
                None if service.written.contains(path)
                    && file.modified().is_ok_and(|at| crate::scan::time_of(at) >= since) =>
                {
                    first.saturating_sub(LAST_ENTRY_BYTES)
                }
                Some(_) | None => first,
            };
            let middle = known.unwrap_or(first);
            match part(path, first, Some(middle))
                .and_then(|usual| Ok((usual, part(path, middle, None)?)))
            {
                Ok((usual, recent)) => {
                    logged.usual += &format!("\n{usual}");
                    logged.recent += &format!("\n{recent}");
                }
                Err(error) => tracing::debug!(path, %error, "a log can't be read"),
            }
        }
    }
}

/// The last whole lines between two offsets.
pub(super) fn part(path: &str, from: u64, to: Option<u64>) -> io::Result<String> {
    let mut file = safe_open::open(&path_of(path), &[])?;
    let length = file.metadata()?.len();
    let (from, to) = (if from > length { 0 } else { from }, to.unwrap_or(length));
    let (start, mut bytes) = (from.max(to.saturating_sub(READ_BYTES_MAX)), Vec::new());
    file.seek(io::SeekFrom::Start(start))?;
    file.take(to.saturating_sub(start)).read_to_end(&mut bytes)?;
    // A database calls some of its data a log.
    let text = String::from_utf8_lossy(if bytes.contains(&0) { &[] } else { &bytes });
    Ok(if start > from { text.split_once('\n').unwrap_or_default().1 } else { &text }.to_owned())
}

pub(super) async fn of_journal(source: &str, times: LogTimes) -> LogText {
    let recent = journal::between(source, times.recent_since, None).await;
    let mut usual = Vec::new();
    for (from, to) in
        times.usual_spans().filter(|_| !recent.trim().is_empty()).into_iter().flatten()
    {
        usual.push(journal::between(source, from, Some(to)).await);
    }
    LogText { recent, usual: usual.join("\n") }
}

pub(super) async fn of_container(container: &Container, times: LogTimes) -> LogText {
    let log = container.log(200).await.inspect_err(|error| tracing::debug!(%error, "no log"));
    let mut text = LogText::default();
    for (time, line) in log.unwrap_or_default().lines().filter_map(|line| line.split_once(' ')) {
        if let Ok(at) = Timestamp::from_rfc3339(time) {
            text.add(&times, at, line);
        }
    }
    if let Some(error) =
        container.details.state.start_error().filter(|_| container.details.has_failed_start())
    {
        text.add(&times, wall_clock(), &format!("error: {error}"));
    }
    text
}
