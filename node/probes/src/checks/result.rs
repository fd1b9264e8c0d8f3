//! The result of a check.

use crate::plugins::output::Finding;
use node_system::{
    connection::{ConnectError, Obstacle},
    process::ExitReason,
};
use protocol::{
    document::Thresholds,
    types::{
        perfdata::{Datum, Range},
        time::format_span,
        verdict::Verdict,
    },
};
use std::{error::Error, io, time::Duration};

#[derive(Debug, Clone, PartialEq)]
pub struct CheckRun {
    pub verdict: Verdict,
    /// The first line of the output, or how the command ended. One printable line of at most 200
    /// bytes.
    pub summary: String,
    /// At most 4 KiB.
    pub output: String,
    /// Standard error, at most 4 KiB.
    pub errors: String,
    /// The lines after the first, without performance data.
    pub long: String,
    pub data: Vec<Datum>,
    pub findings: Vec<Finding>,
    /// The program and its arguments, if the check ran one.
    pub command: Vec<String>,
    pub end: Option<ExitReason>,
    pub took: Duration,
}

impl CheckRun {
    pub fn new(verdict: Verdict, summary: impl Into<String>) -> Self {
        Self {
            verdict,
            summary: summary.into(),
            output: String::new(),
            errors: String::new(),
            long: String::new(),
            data: Vec::new(),
            findings: Vec::new(),
            command: Vec::new(),
            end: None,
            took: Duration::ZERO,
        }
    }

    /// Adds another finding. The worse verdict counts.
    pub(super) fn and(mut self, finding: Option<(Verdict, String)>) -> Self {
        if let Some((verdict, text)) = finding {
            self.verdict = self.verdict.worse(verdict);
            self.summary = format!("{}, {text}", self.summary);
        }
        self
    }

    /// Judges a number by its thresholds, and adds it as a metric. The summary has `text` if that is bad.
    pub(super) fn limited(
        self,
        (label, value, unit): (&str, u32, &str),
        limits: Thresholds,
        text: String,
    ) -> Self {
        let verdict = limits.judge(value);
        self.and((verdict != Verdict::Pass).then_some((verdict, text))).with(
            label,
            f64::from(value),
            unit,
            limits_of(limits),
        )
    }

    /// Adds the response time.
    pub(super) fn timed(self, took: Duration, millis: Thresholds) -> Self {
        let whole = u32::try_from(took.as_millis()).unwrap_or(u32::MAX);
        let verdict = millis.judge(whole);
        let slow = (verdict != Verdict::Pass).then(|| (verdict, format!("but took {whole} ms")));
        let seconds = limits_of(millis).map(|limit| limit.map(|millis| millis / 1_000.0));
        self.and(slow).with("time", (took.as_secs_f64() * 1e6).round() / 1e6, "s", seconds)
    }

    /// Adds a metric with its thresholds for `warn` and `fail`.
    pub fn with(mut self, label: &str, value: f64, unit: &str, limits: [Option<f64>; 2]) -> Self {
        let [warn, crit] = limits
            .map(|limit| limit.map(|to| Range { from: Some(0.0), to: Some(to), inside: false }));
        let (label, unit) = (label.to_owned(), unit.to_owned());
        let (value, min) = (Some(value), Some(0.0));
        self.data.push(Datum { label, value, unit, warn, crit, min, max: None });
        self
    }
}

/// Why a check has no answer from its server.
pub(super) struct Unanswered {
    pub(super) verdict: Verdict,
    pub(super) why: String,
    /// The connection was refused, so nothing listens there.
    pub(super) is_refused: bool,
}

impl From<(Verdict, String)> for Unanswered {
    fn from((verdict, why): (Verdict, String)) -> Self {
        Self { verdict, why, is_refused: false }
    }
}

impl From<ConnectError> for Unanswered {
    fn from(ConnectError { kind, why }: ConnectError) -> Self {
        let verdict = if kind == Obstacle::OwnSide { Verdict::Unknown } else { Verdict::Fail };
        Self { verdict, why, is_refused: kind == Obstacle::Refused }
    }
}

/// Whether a refused connection has caused this error.
pub(super) fn is_refusal(error: &(dyn Error + 'static)) -> bool {
    error.downcast_ref().map(io::Error::kind) == Some(io::ErrorKind::ConnectionRefused)
        || error.source().is_some_and(is_refusal)
}

pub(super) fn limits_of(thresholds: Thresholds) -> [Option<f64>; 2] {
    [thresholds.warn, thresholds.fail].map(|limit| limit.map(f64::from))
}

pub(crate) fn timed_out(timeout: Duration) -> String {
    format!("timed out after {}", format_span(timeout))
}

/// Limit for the stored output of a check.
pub(super) const OUTPUT_MAX_BYTES: usize = 4096;
