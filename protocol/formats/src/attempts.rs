//! A step that has decided to do nothing.
//!
//! Up to format 9, it has failed, and marks in its output say that it has declined. The scripts of signed recipes print
//! the same marks.

use protocol_records::AttemptReport;
use protocol_types::{feature::Feature, format::Format, outcome::Outcome};

const DECLINED: &str = "left alone: ";
const AT_FAILURE: &str = "\nat the failure: ";

/// The most that [`written_for`] adds to an output.
pub const MARKS_BYTES: usize = DECLINED.len() + AT_FAILURE.len();

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Declined<'a> {
    pub reason: &'a str,
    /// The last lines of the failed service.
    pub log: Option<&'a str>,
}

impl<'a> Declined<'a> {
    /// `None` for the report of any other step.
    pub fn of(report: &'a AttemptReport) -> Option<Self> {
        let (text, separator) = match report.outcome {
            Outcome::Declined => (report.output.as_str(), "\n"),
            Outcome::Succeeded
            | Outcome::Failed
            | Outcome::TimedOut
            | Outcome::Refused
            | Outcome::Unknown => (report.output.strip_prefix(DECLINED)?, AT_FAILURE),
        };
        let log = text.split_once(separator).map(|(_, log)| log);
        Some(Self { reason: text.lines().next().unwrap_or_default(), log })
    }

    /// The output of a step with the outcome [`Outcome::Declined`].
    pub fn output(self) -> String {
        let reason = self.reason.replace('\n', " ");
        self.log.map_or_else(|| reason.clone(), |log| format!("{reason}\n{log}"))
    }
}

/// Gives a failed step with the marks its own outcome.
pub fn read(report: AttemptReport) -> AttemptReport {
    let text = report.output.strip_prefix(DECLINED).filter(|_| report.outcome == Outcome::Failed);
    match text.map(|it| it.replacen(AT_FAILURE, "\n", 1)) {
        Some(output) => AttemptReport { outcome: Outcome::Declined, output, ..report },
        None => report,
    }
}

/// The report as all hosts of a mesh with this format can read it.
pub fn written_for(report: AttemptReport, format: Format) -> AttemptReport {
    if report.outcome != Outcome::Declined || format.has(Feature::RealTypes) {
        return report;
    }
    let output = DECLINED.to_owned() + &report.output.replacen('\n', AT_FAILURE, 1);
    AttemptReport { outcome: Outcome::Failed, output, ..report }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(output: &str) -> AttemptReport {
        let (outcome, output) = (Outcome::Failed, output.to_owned());
        AttemptReport {
            outcome,
            exit_code: None,
            started_at: None,
            finished_at: Default::default(),
            output,
        }
    }

    #[test]
    fn declined_step_means_the_same_in_both_formats() {
        for (output, reason, log) in [
            ("left alone: shop was stopped", "shop was stopped", None),
            (
                "left alone: shop loops\nat the failure: no port\nbye",
                "shop loops",
                Some("no port\nbye"),
            ),
        ] {
            let (old, new) = (failed(output), read(failed(output)));
            assert_eq!(
                [Declined::of(&old), Declined::of(&new)],
                [Some(Declined { reason, log }); 2]
            );
            assert_eq!(written_for(new.clone(), Format(9)), old);
            assert_eq!(written_for(new, Format(10)).outcome, Outcome::Declined);
        }
        assert_eq!(
            read(failed("left alone: no room\n/var is full")).output,
            "no room\n/var is full"
        );
        assert_eq!(Declined::of(&read(failed("shop said: left alone: no port"))), None);
    }
}
