//! A host with the service `app`, which is sampled every ten seconds.

use crate::{
    life::{Landing, SiteAnswer},
    *,
};
use protocol_types::{
    id::Name,
    service_status::ServiceStatus,
    time::{Now, Timestamp},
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
            stored,
        }
    }

    pub(super) fn tell(&mut self, input: &Input) -> Option<Health> {
        let health = self.watch.handle(self.now, input);
        if self.watch.take_unsaved(self.now.mono) {
            self.stored = serde_json::to_string(&self.watch).unwrap();
        }
        health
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
        self.tell(&Input::Sampled { check: name("work:app"), key: "app".to_owned(), sample })
            .unwrap()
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
        let result = CheckResult {
            kind,
            service: service.to_owned(),
            verdict: status.verdict(),
            status: Some(status),
            is_starting: status == ServiceStatus::Starting,
            is_absent: false,
            lacks_container: false,
            is_confirming: false,
            has_no_port: self.has_no_port,
            started: Some(self.sample.run.started),
            incident: self.incident,
        };
        self.tell(&Input::Checked { check: name(check), result })
    }
}

pub(super) const fn fails(health: &Health) -> bool {
    health.effect().is_some()
}
