//! Says what a step means for its service in the present phase, and takes that to the gate.

use crate::{
    Act, Ask, DownFacts, Output, ServiceId, ServiceKind, Watch,
    gate::{Case, Consent, Evidence, Halt, Intent, Permit, Wish},
    life::{Phase, Purpose, ServiceFacts, ServiceHistory, ServiceState},
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A step of `hearten repair` right before it acts.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Step {
    /// As its words say.
    pub wish: Wish,
    /// The step is `revive` or `heal`.
    pub heals: bool,
    /// Its incident is about a site.
    pub is_for_site: bool,
    pub consent: Consent,
    /// The mesh has `ask_before_healing`.
    pub asks_first: bool,
    /// A person has paused the host, or started maintenance, since the end of the service.
    pub was_paused: bool,
    pub facts: ServiceFacts,
    pub down: Option<DownFacts>,
    /// A boot or a socket starts it.
    pub is_started_by_system: bool,
    /// As with `autorestart=false`.
    pub forbids_restart: bool,
    pub evidence: Evidence,
}

impl Step {
    /// Returns its effect on such a service, and whether that counts as healing.
    fn meaning(&self, kind: &ServiceKind) -> (Wish, bool) {
        let (wish, heals, is_approved) = (self.wish, self.heals, self.consent != Consent::None);
        let runs = matches!(self.facts.phase, Phase::Running(_));
        let restart_if = |holds| if holds { Wish::Restart } else { Wish::Start };
        match kind {
            _ if matches!(wish, Wish::Reload | Wish::LoadUndo | Wish::FreeMemory) => (wish, false),
            ServiceKind::Container(_) if heals && !is_approved => (Wish::Restart, true),
            ServiceKind::Container(_) => (restart_if(runs && is_approved), false),
            // An approved restart also starts a program that is down.
            ServiceKind::Program => {
                (restart_if(runs || (wish == Wish::Restart && !is_approved)), heals)
            }
            // `heal` also starts the backend of a site.
            _ if heals && self.is_for_site && matches!(self.facts.phase, Phase::Ended(_)) => {
                (Wish::Start, true)
            }
            ServiceKind::Unit | ServiceKind::Site | ServiceKind::Launch | ServiceKind::Volume => {
                (wish, heals)
            }
        }
    }
}

impl Watch {
    pub(crate) fn decide(&self, id: &ServiceId, step: Step, now: Duration) -> Output {
        let (history, (wish, heals)) = (self.history(id), step.meaning(&id.kind));
        let mut state = step.facts.state(&history, now);
        // Its engine only knows that it runs. The check of the incident knows that it fails.
        if state == ServiceState::Serving && id.is_container() && wish == Wish::Restart && !heals {
            state = ServiceState::AnswersWrongly;
        }
        let left_down = step.down.as_ref().and_then(|it| it.judge(&step.facts, &history, now));
        let intent = self.intent(id, &step, &history);
        let Step { consent, asks_first, was_paused, facts, evidence, .. } = step;
        let case = Case {
            wish,
            consent,
            heals,
            asks_first,
            was_paused,
            state,
            facts,
            history,
            intent,
            left_down,
            evidence,
        };
        match case.decide() {
            Ok(Permit::Wish) => Output::Act(Act::Repair(wish)),
            Ok(Permit::Continue) => Output::Act(Act::Continue),
            Err(Halt::Ask(reason)) => Output::Act(Act::Decline(reason)),
            Err(Halt::Need(question)) => Output::Ask(Ask::Fact(question)),
        }
    }

    fn intent(&self, id: &ServiceId, step: &Step, history: &ServiceHistory) -> Intent {
        let is_wanted = id.kind == ServiceKind::Program && history.expected.should_run;
        // A job in a container has the ports of its application, as after `compose run`.
        let is_job = id.is_container() && step.facts.purpose == Purpose::Job;
        if step.forbids_restart {
            Intent::NoRestart
        } else if step.is_started_by_system || is_wanted || (self.had_ports(id) && !is_job) {
            Intent::Lasting
        } else {
            Intent::Unstated
        }
    }
}
