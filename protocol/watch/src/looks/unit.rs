//! Adds the state of a unit to the result of any check about it.

use super::Asker;
use crate::{
    Effect, Finding, Health, Source, Watch,
    absence::{UnitFinding, UnitLook},
    left_down::{DownFacts, awaits_boot},
    life::{Phase, Purpose, ServiceFacts, ServiceState},
};
use protocol_types::{
    healing::LeftDown, health_report::Observation, service_status::ServiceStatus, verdict::Verdict,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A unit that is not active, or whose check has not passed.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct UnitFacts {
    /// As the check has it.
    pub name: String,
    pub facts: ServiceFacts,
    /// `None` if it has not run since the boot.
    pub started: Option<Duration>,
    /// Its unit file or its program no longer exists.
    pub is_gone: bool,
    /// The check asks the manager, and not the service.
    pub asks_manager: bool,
    /// That check has `each`.
    pub is_of_rule: bool,
    pub booting_for: Option<Duration>,
    pub down: Option<DownFacts>,
    /// Another instance of the same template that runs.
    pub sibling: Option<String>,
    /// The words about a job that has stopped it, and still runs.
    pub stopping_job: Option<String>,
}

/// The finding of a sample of ports.
pub(crate) fn of_ports(health: &Health, name: &str, has_port: bool) -> Finding {
    let plain = Finding::new(health.verdict(), format!("{name} {}", health.text()));
    match health.effect() {
        Some(Effect::Loss) => Finding { source: Source::LostPort, ..plain },
        Some(Effect::Stuck) => {
            let state = if has_port { health.text() } else { "is suspended" };
            Finding { source: Source::Queue, summary: format!("it {state}"), ..plain }
        }
        Some(_) | None => Finding { source: Source::Sockets, ..plain },
    }
}

impl Watch {
    /// A probe may not fit the service, so it counts only after it has passed on its address.
    pub(super) fn bound(
        &mut self,
        Asker { check, id, now }: Asker<'_>,
        has_peers: bool,
        probe: Option<(String, Finding)>,
    ) -> Finding {
        let Some((health, mut passive)) = self.latest_of(check, now).sampled.clone() else {
            return Finding::new(Verdict::Unknown, format!("the ports of {} are unknown", id.name));
        };
        // Its clients or servers may have woken it up so far.
        if has_peers && health.effect() == Some(Effect::Asleep) {
            passive = of_ports(&Health::Works("runs".to_owned()), &id.name, false);
        }
        let Some((address, probed)) = probe else { return passive };
        let key = format!("{} {address}", check.base());
        if probed.verdict == Verdict::Pass {
            self.change_history(id, now, |it| it.expected.record_pass(&key));
        }
        passive.summary +=
            &format!("; its probe has never passed, and doesn't count: {}", probed.summary);
        if self.history(id).expected.has_passed(&key) { probed } else { passive }
    }

    pub(super) fn unit_serves(
        &self,
        asker: Asker<'_>,
        probed: Finding,
        asks_manager: bool,
    ) -> Finding {
        let expected = self.history(asker.id).expected;
        let matters = !asks_manager || asker.is_written() || expected.should_run;
        let mut finding = probed.about(&asker.id.name, matters.then_some(ServiceStatus::Serving));
        finding.details.is_system = matters && !asker.is_written() && expected.is_system;
        finding
    }

    pub(super) fn unit(
        &mut self,
        asker: Asker<'_>,
        mut probed: Finding,
        unit: &UnitFacts,
    ) -> Finding {
        let (Asker { id, now, .. }, UnitFacts { name, facts, .. }) = (asker, unit);
        let history = self.history(id);
        if unit.is_of_rule && !unit.is_gone {
            let left_down =
                unit.down.as_ref().and_then(|it| Some((it, it.judge(facts, &history, now.mono)?)));
            if history.expected.has_failed_job && unit.started.is_none() {
                let summary = format!("{name} has failed before the boot, and has not run since");
                return Finding::new(Verdict::Fail, summary)
                    .about(name, Some(ServiceStatus::NotOurs));
            } else if probed.verdict == Verdict::Fail && awaits_boot(&history, unit.booting_for) {
                let why = "has failed to start, and the boot is not complete".to_owned();
                return Finding::of_health(&Health::Waits(why), name, name);
            } else if let Some((down, reason)) = left_down {
                return of_left_down(unit, down, reason);
            }
        }
        let look = UnitLook {
            facts,
            history: &history,
            started: unit.started.unwrap_or_default(),
            is_gone: unit.is_gone,
            has_sibling: unit.sibling.is_some(),
            result: probed.verdict,
            is_written: asker.is_written(),
            asks_manager: unit.asks_manager,
            is_suspicion: probed.source == Source::Queue,
        };
        let sample = match look.judge(now.mono) {
            UnitFinding::Uninstalled => {
                self.uninstall(id, now);
                return Finding::absent(format!("{name} was uninstalled"), name);
            }
            UnitFinding::Retired => {
                self.forget(id, None, now);
                let other = unit.sibling.as_deref().unwrap_or_default();
                return Finding::absent(format!("{name} was stopped, and {other} runs"), name);
            }
            UnitFinding::NotFrozen(sample) => {
                probed.summary = format!("connections wait for {name}, but it is not frozen");
                sample
            }
            UnitFinding::Known(sample) => sample,
        };
        probed.verdict = sample.result;
        let mut finding = probed.in_state(name, sample).in_phase(&facts.phase);
        if let Some(job) = &unit.stopping_job
            && (sample.state, finding.verdict) == (ServiceState::Stopped, Verdict::Warn)
        {
            finding.summary = format!("{name} was stopped, {job}");
        }
        // A job that has ended well has done its work.
        finding.details.is_absent &= facts.purpose != Purpose::Job || unit.is_gone;
        finding.details.has_failed_start =
            sample.state == ServiceState::Crashed && history.awaits_start();
        finding
    }
}

/// It counts as stopped, so that only careful runbooks act.
fn of_left_down(
    UnitFacts { name, facts, .. }: &UnitFacts,
    down: &DownFacts,
    reason: LeftDown,
) -> Finding {
    let words = match reason {
        LeftDown::Update => {
            let updated = down.updated.as_deref().unwrap_or_default();
            format!("was stopped by the update of {updated}, and was not started again")
        }
        LeftDown::Boot => "has run before the boot, and has not come up since".to_owned(),
        LeftDown::NotEnabled if down.is_static => format!(
            "has run before the boot, but nothing starts it: run `systemctl add-wants multi-user.target {name}`"
        ),
        LeftDown::NotEnabled => {
            format!("has run before the boot, but is not enabled: run `systemctl enable {name}`")
        }
        LeftDown::Exit => {
            "has exited with 0, although no one has stopped it with systemctl".to_owned()
        }
    };
    let has_failed = matches!(facts.phase, Phase::Ended(end) if !end.is_intended());
    let status = if has_failed { ServiceStatus::CannotStart } else { ServiceStatus::Stopped };
    let mut finding =
        Finding::new(Verdict::Fail, format!("{name} {words}")).about(name, Some(status));
    (finding.observation, finding.details.left_down) = (Some(Observation::Crash), Some(reason));
    finding.details.has_failed_start = reason == LeftDown::Boot;
    finding
}
