//! Chooses the lines of a log that can explain a failure.
//!
//! The usual errors of the good state don't apply here. A refused connection to a backend is harmless during each
//! deploy, and is still the best lead in an outage. So only the lines from right before the failure count as usual.

use protocol_changes::{Failure, Service, earlier, log_lines};
use protocol_documents::error_lines;
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The errors of a running service count from this long before the last pass of the check.
const ERRORS_WITHIN: Duration = Duration::from_secs(30);

/// Lines from this time before the failure, or from right after a good start, are usual.
const USUAL_WITHIN: Duration = Duration::from_secs(600);
const STARTS_WITHIN: Duration = Duration::from_secs(10);
/// A manager notes a start a moment after its first lines.
const NOTED_WITHIN: Duration = Duration::from_secs(2);

/// The times in the log of one service.
#[derive(Debug, Clone, Copy)]
pub struct LogTimes {
    /// The lines of an earlier outage are not usual.
    pub well_since: Timestamp,
    /// From here on, lines belong to the failure. The lines of a good start are left out.
    pub recent_since: Timestamp,
    good_load: Option<Timestamp>,
}

impl LogTimes {
    pub fn of(
        service: &Service,
        is_down: bool,
        well_since: Timestamp,
        passed_at: Timestamp,
    ) -> Self {
        let began_at =
            if is_down { Failure::began_at(passed_at) } else { earlier(passed_at, ERRORS_WITHIN) };
        let good_load = service.good_load(passed_at);
        let started_at = good_load.map(|at| at.plus(STARTS_WITHIN)).unwrap_or_default();
        Self { well_since, recent_since: began_at.max(started_at), good_load }
    }

    /// The time before the failure, and that of its good start. `None` if it has had no good start.
    pub fn usual_spans(&self) -> Option<[(Timestamp, Timestamp); 2]> {
        let (load, since) = (self.good_load?, self.recent_since);
        let from = earlier(since, USUAL_WITHIN).max(load).max(self.well_since).min(since);
        // If this load has ended an outage, the lines before it are those of the outage.
        let began = if load < self.well_since { load } else { earlier(load, NOTED_WITHIN) };
        Some([(from, since), (began, load.plus(STARTS_WITHIN))])
    }
}

/// The log of a service since a failure began, and before that. The corpus has it as JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LogText {
    pub recent: String,
    pub usual: String,
}

impl LogText {
    /// For a log whose lines have their times.
    pub fn add(&mut self, times: &LogTimes, at: Timestamp, line: &str) {
        if at >= times.recent_since {
            self.recent += &format!("{line}\n");
        } else if times.recent_since.since(at) < USUAL_WITHIN && at >= times.well_since {
            self.usual += &format!("{line}\n");
        }
    }

    /// The new lines that can matter, and those of them that say most. Any last words of a service matter.
    pub fn new_lines(&self, summary: &str, is_down: bool) -> (Vec<String>, Option<String>) {
        // systemd's lines are known by the name of the unit, which cleaning removes.
        let recent: Vec<&str> =
            without_help(&self.recent).filter(|line| !error_lines::is_generic(line)).collect();
        let mut lines = log_lines::new_lines(&recent.join("\n"), &self.usual, summary);
        lines.retain(|line| is_down || error_lines::is_error(line));
        // The place of an error is often in the line before it.
        let is_place = |line: &str| {
            line.starts_with(">>>") || (line.contains(" line ") && !line.starts_with("File "))
        };
        let own = lines
            .iter()
            .map(String::as_str)
            .filter(|line| error_lines::is_error(line) || is_place(line));
        let mut own: Vec<&str> = own.filter(|line| !log_lines::is_of_visitor(line)).collect();
        // A server repeats its advice at each start.
        own.retain(|line| is_down || !line.starts_with("WARNING "));
        // A running service logs one error for each request, so its earlier lines are no context.
        own.drain(..if is_down { 0 } else { own.len().saturating_sub(1) });
        let quote = error_lines::excerpt(&own.join("\n"));
        (lines, quote)
    }
}

/// Many programs print their help after an error. Its indented text has words such as "invalid" too.
fn without_help(log: &str) -> impl Iterator<Item = &str> {
    let mut has_help = false;
    log.lines().filter(move |line| {
        has_help |= line.get(..6).is_some_and(|it| it.eq_ignore_ascii_case("usage:"));
        !(has_help && line.starts_with([' ', '\t']))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_after_an_error_is_not_quoted_but_other_indented_lines_are() {
        let error = "Error: cannot import the application";
        let detail = "    Requests for an invalid name are an error";
        for (between, expected) in [("Usage:", error), ("Reasons:", detail.trim())] {
            let recent = [error, between, detail].join("\n");
            let (_, quote) = LogText { recent, usual: String::new() }.new_lines("", true);
            assert!(quote.as_ref().is_some_and(|it| it.ends_with(expected)), "{quote:?}");
        }
    }
}
