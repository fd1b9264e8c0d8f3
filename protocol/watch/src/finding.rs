//! The result of a check, with the state of its service.

use crate::{
    health::{Effect, Health},
    life::{Phase, Sample, ServiceState},
};
use protocol_types::{
    health_report::Observation, numbered::is_default, report::CheckDetails,
    service_status::ServiceStatus, verdict::Verdict,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub verdict: Verdict,
    #[serde(default)]
    pub summary: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub observation: Option<Observation>,
    pub details: CheckDetails,
    /// Its service has failed, but counts as starting, because a repair or a restart is expected.
    #[serde(default, skip_serializing_if = "is_default")]
    pub awaits_restart: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub source: Source,
}

/// Where the verdict of a check about a unit comes from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    #[default]
    Probe,
    Sockets,
    /// Connections wait. That only counts if the processes turn out to be frozen.
    Queue,
    /// A port is gone, so it doesn't matter whether the processes work.
    LostPort,
}

impl Finding {
    pub fn new(verdict: Verdict, summary: impl Into<String>) -> Self {
        let (summary, (observation, details, awaits_restart, source)) =
            (summary.into(), Default::default());
        Self { verdict, summary, observation, details, awaits_restart, source }
    }

    pub(crate) fn starting(why: String) -> Self {
        Self { observation: Some(Observation::Starting), ..Self::new(Verdict::Unknown, why) }
    }

    /// A pass although nothing serves.
    pub fn absent(summary: String, service: &str) -> Self {
        let mut finding = Self::new(Verdict::Pass, summary).about(service, None);
        finding.details.is_absent = true;
        finding
    }

    pub fn about(self, service: &str, status: Option<ServiceStatus>) -> Self {
        let details = CheckDetails { status, service: service.to_owned(), ..Default::default() };
        Self { details, ..self }
    }

    /// `subject` is the service, or a site of it.
    pub fn of_health(health: &Health, subject: &str, service: &str) -> Self {
        let summary = format!("{subject} {}", health.text());
        let mut finding = Self::new(health.verdict(), summary).about(service, health.status());
        finding.observation = health.waits().then_some(Observation::Starting);
        finding.details.is_absent = matches!(health, Health::Absent(_));
        finding.details.is_confirming = matches!(health, Health::Confirming(_));
        finding
    }

    /// Any failure of a service or a URL counts from its first probe. The agent clears that flag once it reports the failure.
    pub fn details_to_report(self, is_of_url: bool) -> CheckDetails {
        let is_of_service = is_of_url || !self.details.service.is_empty();
        let has_failed = self.verdict == Verdict::Fail || self.awaits_restart;
        CheckDetails {
            is_starting: self.observation == Some(Observation::Starting),
            is_confirming: self.details.is_confirming || (is_of_service && has_failed),
            ..self.details
        }
    }

    pub(crate) fn with_effect(mut self, effect: Option<Effect>) -> Self {
        self.details.fails_visitors = effect.is_some_and(|it| !it.is_of_processes());
        self.details.hangs = effect.is_some_and(Effect::hangs);
        self
    }

    /// `sample` decides the verdict, and its state replaces or explains the summary.
    pub(crate) fn in_state(self, name: &str, sample: Sample) -> Self {
        use ServiceStatus::{AnswersWrongly, Busy, Crashed, Frozen, Starting, Stopped};
        let ((verdict, status), state) = (sample.judge(), sample.state);
        let is_blocked = state == ServiceState::Blocked;
        let summary = match status {
            None | Some(Stopped) if verdict != Verdict::Fail && sample.uptime.is_none() => {
                format!("{name} {state}")
            }
            Some(Stopped | Frozen | Busy) => format!("{name} {state}: {}", self.summary),
            Some(AnswersWrongly) if is_blocked => format!("{name} {state}: {}", self.summary),
            Some(_) if state == ServiceState::LacksDependency => format!("{name} {state}"),
            Some(_) | None => self.summary,
        };
        let mut finding = Self::new(verdict, summary).about(name, status);
        finding.observation = match status {
            Some(Starting) => Some(Observation::Starting),
            Some(Crashed) => Some(Observation::Crash),
            Some(_) | None => self.observation.filter(|_| verdict == self.verdict),
        };
        finding.details.is_absent = verdict == Verdict::Pass && status.is_none();
        finding.details.is_blocked = is_blocked;
        finding
    }

    pub(crate) fn in_phase(mut self, phase: &Phase) -> Self {
        let (status, has_ended) = (self.details.status, matches!(phase, Phase::Ended(_)));
        self.awaits_restart =
            status == Some(ServiceStatus::Starting) && (has_ended || *phase == Phase::Retrying);
        self.details.is_given_up = status == Some(ServiceStatus::Looping) && has_ended;
        self
    }
}
