//! A program of supervisord, pm2 or a lingering user must run, and do its work.

use super::Asker;
use crate::{
    Finding, Health, Unlisted, Watch,
    absence::ProgramFinding,
    life::{ANSWERS_WITHIN, CrashLoop, Phase, Sample, ServiceFacts, ServiceState},
};
use protocol_types::{service_status::ServiceStatus, verdict::Verdict};

impl Watch {
    pub(super) fn program(
        &mut self,
        asker: Asker<'_>,
        facts: &ServiceFacts,
        is_sampled: bool,
    ) -> Finding {
        let (Asker { check, id, now }, name) = (asker, &asker.id.name);
        let (history, latest) = (self.history(id), self.latest_of(check, now));
        latest.unlisted_since = None;
        let fault = match latest.sampled.clone().filter(|_| is_sampled) {
            None | Some((Health::Works(_), _)) => None,
            Some((Health::Fails(fault), _)) => Some(fault),
            Some((_, open)) => return open,
        };
        let is_on_trial = history.crash_loop(now.mono) == Some(CrashLoop::OnTrial);
        let state = Some(facts.state(&history, now.mono))
            .filter(|it| *it != ServiceState::Serving || !is_on_trial)
            .unwrap_or(ServiceState::Starting);
        let (is_well, runs) = (
            state == ServiceState::Serving && fault.is_none(),
            matches!(facts.phase, Phase::Running(_)),
        );
        let sample = Sample {
            result: if is_well { Verdict::Pass } else { Verdict::Fail },
            state,
            should_run: history.expected.should_run,
            // The sample of its work has already waited for a slow start.
            uptime: runs.then_some(ANSWERS_WITHIN),
        };
        let effect = fault.as_ref().map(|it| it.effect);
        let mut finding =
            Finding::new(sample.result, "").in_state(name, sample).with_effect(effect);
        finding.summary =
            format!("{name} {}", fault.map_or_else(|| state.to_string(), |it| it.text));
        // supervisord and pm2 give up within seconds if a program doesn't come up.
        finding.details.is_given_up =
            state == ServiceState::Looping && !runs && !name.starts_with("systemd/");
        finding
    }

    pub(super) fn unlisted(
        &mut self,
        Asker { check, id, now }: Asker<'_>,
        why: Unlisted,
        summary: String,
    ) -> Finding {
        let since = *self.latest_of(check, now).unlisted_since.get_or_insert(now.mono);
        let found = why.judge(self.history(id).expected.should_run, now.mono.saturating_sub(since));
        if why == Unlisted::Removed {
            self.uninstall(id, now);
        }
        match found {
            ProgramFinding::NotMissed => Finding::absent(summary, &id.name),
            ProgramFinding::Awaited => {
                Finding::starting(summary).about(&id.name, Some(ServiceStatus::Starting))
            }
            ProgramFinding::Lost => {
                let mut finding = Finding::new(Verdict::Fail, summary)
                    .about(&id.name, Some(ServiceStatus::CannotStart));
                finding.details.lacks_manager = true;
                finding
            }
            ProgramFinding::Unclear => {
                Finding::new(Verdict::Unknown, summary).about(&id.name, None)
            }
        }
    }
}
