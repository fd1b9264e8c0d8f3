//! Chooses the lines of a log that can explain a failure.
//!
//! The usual errors of the good state don't apply here. A refused connection to a backend is harmless during each
//! deploy, and is still the best lead in an outage. So only the lines from right before the failure count as usual.

use protocol_changes::{Failure, Service, earlier, log_lines, log_quote};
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

    /// The new lines that can matter, and the one that says most. Any last words of a service matter.
    pub fn new_lines(&self, summary: &str, is_down: bool) -> (Vec<String>, Option<String>) {
        // systemd's lines are known by the name of the unit, which cleaning removes.
        let recent: Vec<&str> =
            without_help(&self.recent).filter(|line| !error_lines::is_generic(line)).collect();
        let mut lines = log_lines::new_lines(&recent.join("\n"), &self.usual, summary);
        lines.retain(|line| is_down || error_lines::is_error(line));
        let quote =
            log_quote::quote(&self.recent, is_down, &log_lines::is_new(&self.usual, summary));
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
    use std::{collections::BTreeMap, fs};

    #[derive(Deserialize)]
    struct Program {
        good: String,
        failures: Vec<FailedStart>,
    }

    #[derive(Deserialize)]
    struct FailedStart {
        fault: String,
        log: String,
        /// A good quote has one of these.
        right: Vec<String>,
    }

    #[test]
    fn failed_starts_of_real_programs_are_quoted_with_their_errors() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/corpus/failed-starts.json");
        let all: BTreeMap<String, Program> =
            serde_json::from_slice(&fs::read(path).unwrap()).unwrap();
        let mut wrong = Vec::new();
        for (name, Program { good, failures }) in &all {
            for FailedStart { fault, log, right } in failures {
                // Once, in a crash loop, right after a good run, and without any known good run.
                for (recent, usual) in [
                    (log.clone(), &**good),
                    (log.repeat(3), good),
                    (format!("{good}{log}"), good),
                    (log.clone(), ""),
                ] {
                    let (_, quote) =
                        LogText { recent, usual: usual.to_owned() }.new_lines("", true);
                    if !right
                        .iter()
                        .any(|it| quote.as_ref().is_some_and(|quote| quote.contains(it)))
                    {
                        // Their good starts log errors too, which only a comparison reveals.
                        let needs_good_run =
                            ["apache2", "prometheus-node-exporter"].contains(&&**name);
                        if !(usual.is_empty() && needs_good_run) {
                            wrong.push(format!("{name}, {fault}, {}: {quote:?}", usual.is_empty()));
                        }
                    }
                }
            }
        }
        assert!(all.len() >= 15 && wrong.is_empty(), "{wrong:#?}");
    }

    #[test]
    fn help_after_an_error_is_not_quoted() {
        let error = "Error: cannot import the application";
        let recent = [error, "Usage:", "\tRequests for an invalid name are an error"].join("\n");
        let (_, quote) = LogText { recent, usual: String::new() }.new_lines("", false);
        assert_eq!(quote.as_deref(), Some(error));
    }

    #[test]
    fn error_of_a_good_start_is_not_new_because_of_its_id() {
        let line = |id| format!("ERROR no cache for session {id}\n");
        let recent = line("9f3c2ab41d7e") + "ERROR unknown key: prot\n";
        let (_, quote) = LogText { recent, usual: line("c41be07a9d22") }.new_lines("", true);
        assert_eq!(quote.as_deref(), Some("ERROR unknown key: prot"));
    }
}
