//! A host with the service `app`, which is sampled every ten seconds.

use crate::{
    life::{Landing, ServiceRun, SiteAnswer},
    results::Cause,
    *,
};
use protocol_changes::Diagnosis;
use protocol_types::{
    health_report::Observation,
    id::Name,
    report::SharedCause,
    service_status::ServiceStatus,
    time::{Now, Timestamp},
    verdict::Verdict,
};
use std::time::Duration;

pub(super) struct Host {
    pub(super) watch: Watch,
    pub(super) now: Now,
    pub(super) sample: WorkSample,
    pub(super) has_no_port: bool,
    /// The opening of the incident that each check has.
    pub(super) incident: Option<Timestamp>,
    /// The time that a request to a site takes.
    pub(super) latency: Duration,
    /// The outputs for the latest input.
    pub(super) outputs: Vec<Output>,
    stored: String,
}

pub(super) fn name(text: &str) -> Name {
    Name::parse_derived(text).unwrap()
}

impl Host {
    pub(super) fn new() -> Self {
        let now = Now {
            wall: Timestamp::from_millis(1_800_000_000_000),
            mono: Duration::from_secs(9_000),
        };
        let sample = WorkSample { has_served: true, ..WorkSample::default() };
        let (latency, stored) = (Duration::ZERO, "{}".to_owned());
        Self {
            watch: Watch::default(),
            now,
            sample,
            has_no_port: false,
            incident: None,
            latency,
            outputs: Vec::new(),
            stored,
        }
    }

    /// Returns the health that a sample shows, or the one that replaces the result of a check.
    pub(super) fn tell(&mut self, input: &Input) -> Option<Health> {
        self.outputs = self.watch.handle(self.now, input.clone());
        if self.outputs.contains(&Output::Store) {
            self.stored = serde_json::to_string(&self.watch).unwrap();
        }
        if let Input::Sampled { check, .. } = input {
            return Some(self.watch.checks.0[check].latest.sampled.clone()?.0);
        }
        let Input::Checked { check, result } = input else { return None };
        let pending = self.watch.checks.0[check].latest.pending.as_ref();
        let found = self.finding().or(pending.map(|it| &it.finding))?;
        let text = found.summary.clone();
        (found.verdict != result.finding.verdict).then(|| match found.verdict {
            Verdict::Fail => Health::Fails(Fault { text, effect: Effect::Loss }),
            _ if found.observation == Some(Observation::Starting) => Health::Waits(text),
            Verdict::Pass | Verdict::Warn | Verdict::Unknown => Health::Unclear(text),
        })
    }

    pub(super) fn finding(&self) -> Option<&Finding> {
        self.outputs
            .iter()
            .find_map(|it| if let Output::Finding(it) = it { Some(&**it) } else { None })
    }

    pub(super) fn explain(&mut self, check: &str, cause: Cause) {
        let found = Box::new(Explanation {
            involved: [String::new()].into_iter().chain(cause.backends).collect(),
            shared_cause: cause.service.map(SharedCause::Service),
            diagnosis: Diagnosis {
                change: cause.change.unwrap_or_default(),
                ..Diagnosis::default()
            },
            hidden_at: cause.hidden_at,
            ..Explanation::default()
        });
        self.tell(&Input::Searched {
            check: name(check),
            outcome: Searched::Found { found, was_slow: false },
        });
    }

    pub(super) fn pass(&mut self, seconds: u64) {
        let time = Duration::from_secs(seconds);
        self.now = Now { wall: self.now.wall.plus(time), mono: self.now.mono + time };
    }

    /// The agent is killed, and the next one finds what it has asked to store.
    pub(super) fn restart(&mut self, has_booted: bool) {
        if has_booted {
            self.now.mono = Duration::from_secs(5);
            self.load();
        }
        self.watch = serde_json::from_str(&self.stored).unwrap();
        self.tell(&Input::Started { has_booted });
    }

    pub(super) fn load(&mut self) {
        let (WorkSample { run, loads, .. }, now) = (&mut self.sample, self.now.mono);
        (run.load, run.started, run.loaded) = (self.now.wall.to_string(), now, now);
        *loads = Loads { started: now, changed: now };
    }

    pub(super) fn judge(&mut self, sample: Sample) -> Health {
        self.pass(10);
        self.tell(&Input::Sampled { check: name("work:app"), id: "app".into(), sample }).unwrap()
    }

    /// The lines are separated by `;`. One such as `/cart=500` is a request.
    pub(super) fn log(&mut self, lines: &str) -> Health {
        let mut sample = self.sample.clone();
        for line in lines.split_terminator(';') {
            let request = line
                .split_once('=')
                .map(|(path, status)| format!("a - - [] \"GET {path} HTTP/1.1\" {status} 9"));
            sample.logged.add(request.as_deref().unwrap_or(line), None);
        }
        self.judge(Sample::Work(Box::new(sample)))
    }

    /// Logs these lines at an interval for so many seconds. Returns the health in each sample.
    pub(super) fn repeat(&mut self, lines: &str, every: usize, seconds: usize) -> Vec<Health> {
        (10..=seconds)
            .step_by(10)
            .map(|at| self.log(if at % every == 0 { lines } else { "" }))
            .collect()
    }

    pub(super) fn visit(&mut self, title: &str, files: &[&str]) -> Health {
        let files = files.iter().copied().map(str::to_owned).collect();
        let landing = Some(Landing {
            path: "/".to_owned(),
            title: title.to_owned(),
            files,
            ..Landing::default()
        });
        let visit = Some(Visit {
            answer: SiteAnswer::Status(200),
            is_whole: true,
            landing,
            ..Visit::default()
        });
        self.judge(Sample::Site(Box::new(SiteSample { visit, ..SiteSample::default() })))
    }

    pub(super) fn check(
        &mut self,
        (check, kind, service): (&str, CheckKind, &str),
        status: ServiceStatus,
    ) -> Option<Health> {
        self.check_with((check, kind, service), status.verdict(), status)
    }

    pub(super) fn check_with(
        &mut self,
        (check, kind, service): (&str, CheckKind, &str),
        verdict: Verdict,
        status: ServiceStatus,
    ) -> Option<Health> {
        let started = self.sample.run.started;
        let run = ServiceRun { id: format!("{started:?}"), started, restarts: 0 };
        self.watch.change_history(&service.into(), self.now, |it| it.record(run, 0, started));
        let mut finding = Finding::new(verdict, "").about(service, Some(status));
        finding.details.is_starting = status == ServiceStatus::Starting;
        let mesh = MeshFacts { failure_opened_at: self.incident, ..MeshFacts::default() };
        let result = CheckResult {
            kind,
            finding,
            has_no_port: self.has_no_port,
            target: Target::Other,
            mesh,
        };
        self.tell(&Input::Checked { check: name(check), result: result.into() })
    }
}

pub(super) const fn fails(health: &Health) -> bool {
    health.effect().is_some()
}
