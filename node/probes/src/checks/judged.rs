//! A run of a check, together with the finding of the watcher.

use super::CheckRun;
use protocol::{
    agent::Observation,
    types::{health_report::STARTING, report::CheckDetails, verdict::Verdict},
};
use protocol_watch::{Finding, Source};

pub(super) type Probed = (CheckRun, Option<Observation>);

/// The fields are those of a [`Finding`]. The run has its verdict and its summary.
#[derive(Debug, Clone)]
pub struct Judged {
    pub run: CheckRun,
    pub observation: Option<Observation>,
    pub details: CheckDetails,
    pub awaits_restart: bool,
    pub source: Source,
}

impl From<Probed> for Judged {
    fn from((run, observation): Probed) -> Self {
        let (details, awaits_restart, source) = Default::default();
        Self { run, observation, details, awaits_restart, source }
    }
}

impl From<Finding> for Judged {
    fn from(finding: Finding) -> Self {
        Self::of(CheckRun::new(finding.verdict, ""), finding)
    }
}

impl Judged {
    /// The output and the metrics of the run stay.
    pub fn of(run: CheckRun, finding: Finding) -> Self {
        let Finding { verdict, summary, observation, details, awaits_restart, source } = finding;
        Self {
            run: CheckRun { verdict, summary, ..run },
            observation,
            details,
            awaits_restart,
            source,
        }
    }

    pub fn finding(&self) -> Finding {
        Finding {
            verdict: self.run.verdict,
            summary: self.run.summary.clone(),
            observation: self.observation.clone(),
            details: self.details.clone(),
            awaits_restart: self.awaits_restart,
            source: self.source,
        }
    }

    pub(crate) fn replaced(self, judge: impl FnOnce(Finding) -> Finding) -> Self {
        let finding = judge(self.finding());
        Self::of(self.run, finding)
    }

    /// The result for a person who asks now. A regular run holds back a failure while it expects a restart.
    pub fn without_grace(self) -> Probed {
        if !self.awaits_restart || self.observation != Some(Observation::Starting) {
            return (self.run, self.observation);
        }
        let found = self.run.summary.trim_start_matches(STARTING);
        let summary = format!("{} has failed: {found}", self.details.service);
        (CheckRun { verdict: Verdict::Fail, summary, ..self.run }, None)
    }
}

pub(super) fn probed(finding: Finding) -> Probed {
    (CheckRun::new(finding.verdict, finding.summary), finding.observation)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn person_is_told_of_a_failure_while_a_restart_is_expected() {
        let shown = |awaits_restart| {
            let held = Finding::new(Verdict::Unknown, format!("{STARTING}refused"))
                .about("a.service", None);
            let observation = Some(Observation::Starting);
            let run =
                Judged::from(Finding { awaits_restart, observation, ..held }).without_grace().0;
            (run.verdict, run.summary)
        };
        assert_eq!(shown(true), (Verdict::Fail, "a.service has failed: refused".to_owned()));
        assert_eq!(shown(false), (Verdict::Unknown, "starting: refused".to_owned()));
    }
}
