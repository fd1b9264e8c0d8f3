//! The text that people get about a job.

use super::{Job, Learned, TroubleKind};
use protocol_types::{
    clock_times::on_clock,
    job::Schedule,
    time::{Timestamp, format_span},
};
use std::time::Duration;

impl Job {
    /// The message about the job's problem: its own text with GoTel's placeholders filled in, or a
    /// default text. `server` is the address of the host that sends the message, and `zone` is its time zone.
    pub fn notification_text(&self, at: Timestamp, server: &str, zone: &str) -> String {
        if self.text.is_empty() || self.has_no_next_run() {
            return on_clock(at, zone, || self.in_words(at));
        }
        let mut facts = self.facts(at);
        facts.push(("srv", server.to_owned()));
        let facts = facts.into_iter().map(|(name, value)| (format!("{{{name}}}"), value));
        let values: Vec<(String, String)> = facts.collect();
        filled(&self.text, &values)
    }

    /// The values of GoTel's placeholders, by name.
    pub fn facts(&self, at: Timestamp) -> Vec<(&'static str, String)> {
        let label = |key: &str| self.labels.get(key).cloned().unwrap_or_default();
        let frequency = match &self.pace.schedule {
            Schedule::Every { period } => format_span(*period),
            Schedule::Cron { expression, .. } | Schedule::Calendar { expression, .. } => {
                expression.clone()
            }
            Schedule::Learned { .. } => {
                let pace = self.learned.as_ref().and_then(Learned::pace);
                pace.map_or_else(
                    || "as learned".to_owned(),
                    |pace| format_span(whole_seconds(pace)),
                )
            }
        };
        let last = self.last.map_or_else(|| "never".to_owned(), |last| last.to_string());
        let since = self.last.unwrap_or(self.made_at);
        vec![
            ("jobid", self.id.to_string()),
            ("app", label("app")),
            ("component", label("component")),
            ("owner", label("owner")),
            ("notify", label("notify")),
            ("frequency", frequency),
            ("last", last),
            ("since", format!("{} ago", format_span(whole_seconds(at.since(since))))),
            ("checkins", self.checkins.to_string()),
        ]
    }

    /// The learned range of intervals between regular check-ins, such as `47s to 1m15s`.
    pub fn usual_interval(&self) -> Option<String> {
        let usual = self.rhythm.usual()?;
        Some(format!("{} to {}", rounded(*usual.start()), rounded(*usual.end())))
    }

    /// Describes the job's problem in one line.
    /// Without a current time, the text does not change as time passes.
    pub fn in_words(&self, at: impl Into<Option<Timestamp>>) -> String {
        let Some(trouble) = &self.trouble else { return format!("job \"{}\" is well", self.name) };
        let last = match (self.last, at.into()) {
            (None, _) => "it has never checked in".to_owned(),
            (Some(last), None) => format!("its last check-in was at {last}"),
            (Some(last), Some(at)) => {
                format!("its last check-in was {} ago", format_span(whole_seconds(at.since(last))))
            }
        };
        let what = match trouble.kind {
            TroubleKind::Missed { .. } if self.has_no_next_run() => {
                format!("has no next run in its schedule: change or remove the job; {last}")
            }
            TroubleKind::Missed { deadline } => format!("did not check in by {deadline}; {last}"),
            TroubleKind::Overran { deadline } => {
                let limit = format_span(self.run_limit());
                format!("began and did not end by {deadline}; it may run for {limit}; {last}")
            }
            TroubleKind::Failed(Some(code)) => format!("failed with exit code {code}"),
            TroubleKind::Failed(None) => "failed".to_owned(),
            TroubleKind::Irregular => {
                let recent: Vec<String> = self.rhythm.recent().map(rounded).collect();
                let details = self.usual_interval().map(|usual| {
                    format!(
                        ": the latest intervals are {}, but {usual} is usual",
                        recent.join(", ")
                    )
                });
                format!("checks in irregularly{}", details.unwrap_or_default())
            }
        };
        let message = self.failed_with.lines().next().filter(|_| trouble.kind.is_failure());
        let message = message.map(|line| format!(": {}", line.trim())).unwrap_or_default();
        format!("job \"{}\" {what}{message}", self.name)
    }
}

/// Fills in the placeholders of a text once. Placeholders inside a value are not replaced.
fn filled(text: &str, values: &[(String, String)]) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some(place) = rest.find('{') {
        out.push_str(&rest[..place]);
        rest = &rest[place..];
        match values.iter().find(|(key, _)| rest.starts_with(key.as_str())) {
            Some((key, value)) => {
                out.push_str(value);
                rest = &rest[key.len()..];
            }
            None => {
                out.push('{');
                rest = &rest[1..];
            }
        }
    }
    out.push_str(rest);
    out
}

/// Shows milliseconds only for short intervals.
fn rounded(span: Duration) -> String {
    format_span(if span.as_secs() < 10 { span } else { whole_seconds(span) })
}

/// Drops the milliseconds, which are of no use to a person.
const fn whole_seconds(span: Duration) -> Duration {
    Duration::from_secs(span.as_secs())
}
