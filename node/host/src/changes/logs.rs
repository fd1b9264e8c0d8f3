//! Reads what a service has logged since a failure began, and what it logged before while it was well.

use crate::{containers::Container, evidence::safe_open, managers::systemd::journal};
use protocol::{explain::cause, types::time::Timestamp};
use protocol_changes::{Service, Services, internal::earlier, log_lines};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, VecDeque},
    fs,
    io::{self, Read, Seek},
    path::Path,
    time::Duration,
};

/// One for each scan.
const SIZES_MAX: usize = 32;
const READ_BYTES_MAX: u64 = 32 << 10;
const LAST_ENTRY_BYTES: u64 = 2 << 10;

/// Lines from this time before the failure, or from right after a good start, are usual.
const USUAL_WITHIN: Duration = Duration::from_secs(600);
const STARTS_WITHIN: Duration = Duration::from_secs(10);

/// How long each log file was at the latest scans. Its lines needn't have a time that we can read.
#[derive(Debug, Clone, Default)]
pub(super) struct LogSizes(BTreeMap<String, VecDeque<(Timestamp, u64)>>);

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Logged {
    recent: String,
    usual: String,
}

impl LogSizes {
    pub(super) fn record(&mut self, services: &Services, now: Timestamp) {
        self.0.retain(|path, _| services.values().any(|service| service.logs.contains(path)));
        for path in services.values().flat_map(|service| &service.logs) {
            let (size, sizes) = (
                fs::metadata(path).map_or(0, |it| it.len()),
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
        logged: &mut Logged,
        service: &Service,
        [well_since, since]: [Timestamp; 2],
    ) {
        for path in &service.logs {
            let Ok(file) = fs::metadata(path) else { continue };
            let sizes = self.0.get(path).into_iter().flatten();
            let known = sizes.clone().rfind(|(at, _)| *at <= since).map(|(_, size)| *size);
            // An application can open its log only for an error, which is how we learn of it.
            let is_new = file.created().is_ok_and(|at| super::scan::time_of(at) >= since);
            let first = sizes
                .filter(|(at, _)| *at >= well_since)
                .map(|(_, size)| *size)
                .next()
                .unwrap_or(file.len());
            let first = match known {
                None if is_new => 0,
                None if service.written.contains(path)
                    && file.modified().is_ok_and(|at| super::scan::time_of(at) >= since) =>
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
fn part(path: &str, from: u64, to: Option<u64>) -> io::Result<String> {
    let mut file = safe_open::open(Path::new(path), &[])?;
    let length = file.metadata()?.len();
    let (from, to) = (if from > length { 0 } else { from }, to.unwrap_or(length));
    let (start, mut bytes) = (from.max(to.saturating_sub(READ_BYTES_MAX)), Vec::new());
    file.seek(io::SeekFrom::Start(start))?;
    file.take(to.saturating_sub(start)).read_to_end(&mut bytes)?;
    // A database calls some of its data a log.
    let text = String::from_utf8_lossy(if bytes.contains(&0) { &[] } else { &bytes });
    Ok(if start > from { text.split_once('\n').unwrap_or_default().1 } else { &text }.to_owned())
}

/// From when lines are recent. Those of a good start never are.
pub(super) fn recent_since(began_at: Timestamp, good_load: Option<Timestamp>) -> Timestamp {
    began_at.max(good_load.map(|at| at.plus(STARTS_WITHIN)).unwrap_or_default())
}

impl Logged {
    pub(super) async fn of_journal(
        source: &str,
        [well_since, since]: [Timestamp; 2],
        good_load: Option<Timestamp>,
    ) -> Self {
        let recent = journal::between(source, since, None).await;
        let mut usual = String::new();
        if let Some(load) = good_load.filter(|_| !recent.trim().is_empty()) {
            let from = earlier(since, USUAL_WITHIN).max(load).max(well_since).min(since);
            usual = journal::between(source, from, Some(since)).await;
            // If this load has ended an outage, the lines before it are those of the outage.
            let began =
                if load < well_since { load } else { earlier(load, Duration::from_secs(2)) };
            let start = journal::between(source, began, Some(load.plus(STARTS_WITHIN)));
            usual += &format!("\n{}", start.await);
        }
        Self { recent, usual }
    }

    pub(super) async fn of_container(
        container: &Container,
        [well_since, since]: [Timestamp; 2],
    ) -> Self {
        let log = container.log(200).await.inspect_err(|error| tracing::debug!(%error, "no log"));
        let mut logged = Self::default();
        for (time, line) in log.unwrap_or_default().lines().filter_map(|line| line.split_once(' '))
        {
            let Ok(at) = Timestamp::from_rfc3339(time) else { continue };
            if at >= since {
                logged.recent += &format!("{line}\n");
            } else if since.since(at) < USUAL_WITHIN && at >= well_since {
                logged.usual += &format!("{line}\n");
            }
        }
        logged
    }

    /// The new lines that can matter, and those of them that say most. Any last words of a service matter.
    pub(super) fn new_lines(&self, summary: &str, is_down: bool) -> (Vec<String>, Option<String>) {
        // systemd's lines are known by the name of the unit, which cleaning removes.
        let recent: Vec<&str> =
            self.recent.lines().filter(|line| !cause::is_generic(line)).collect();
        let mut lines = log_lines::new_lines(&recent.join("\n"), &self.usual, summary);
        lines.retain(|line| is_down || cause::is_error(line));
        // The place of an error is often in the line before it.
        let is_place = |line: &str| {
            line.starts_with(">>>") || (line.contains(" line ") && !line.starts_with("File "))
        };
        let own =
            lines.iter().map(String::as_str).filter(|line| cause::is_error(line) || is_place(line));
        let mut own: Vec<&str> = own.filter(|line| !log_lines::is_of_visitor(line)).collect();
        // A server repeats its advice at each start.
        own.retain(|line| is_down || !line.starts_with("WARNING "));
        // A running service logs one error for each request, so its earlier lines are no context.
        own.drain(..if is_down { 0 } else { own.len().saturating_sub(1) });
        let quote = cause::excerpt(&own.join("\n"));
        (lines, quote)
    }
}
