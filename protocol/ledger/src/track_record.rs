//! How often the steps of a runbook helped, and how often its problem ended without them.

use crate::{
    Ledger,
    incident::{Fact, Incident},
    past::{fingerprint, has_helped, runs},
};
use protocol_documents::{Mode, Runbook};
use protocol_records::Trigger;
use protocol_types::{id::Name, incident_state::IncidentState, time::Timestamp};
use serde::{Deserialize, Serialize};
use std::{fmt, time::Duration};

pub const DAYS: u32 = 90;

/// Fewer cases are too few to judge.
pub const CASES_MIN: u32 = 10;

/// A problem that ends later has probably been solved by a person.
pub const BY_ITSELF_WITHIN: Duration = Duration::from_secs(600);

/// So many of so many.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count {
    pub times: u32,
    pub of: u32,
}

impl Count {
    fn add(&mut self, is_so: bool) {
        self.times += u32::from(is_so);
        self.of += 1;
    }

    pub const fn is_enough(self) -> bool {
        self.of >= CASES_MIN
    }

    const fn reaches(self, percent: u32) -> bool {
        self.times * 100 >= self.of * percent
    }
}

impl fmt::Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.times, self.of)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StepRecord {
    pub name: String,
    /// Of the incidents in which it ran with its present command.
    pub helped: Count,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TrackRecord {
    pub runbook: Name,
    pub mode: String,
    pub days: u32,
    pub steps: Vec<StepRecord>,
    /// Of the incidents in which only present steps ran.
    pub repaired: Count,
    /// Of the incidents that waited without a step: in shadow mode, for an approval, or for a limit.
    pub ended_by_itself: Count,
    /// Of the requests for approval that a person answered.
    pub denied: Count,
    /// The mode that the runbook has earned.
    pub recommended_mode: Option<String>,
    /// The steps that never help.
    pub useless_steps: Vec<String>,
    /// The recommendations, or why there are none, as sentences.
    pub advice: Vec<String>,
}

impl TrackRecord {
    pub fn of(ledger: &Ledger, runbook: &Runbook, now: Timestamp) -> Self {
        let recent = ledger.incidents().values().rev();
        let recent = recent.take_while(|one| {
            now.since(one.opened_at) <= Duration::from_secs(u64::from(DAYS) * 86_400)
        });
        // An order says nothing about a problem.
        let own = recent.filter(|one| {
            one.plan.as_ref().is_some_and(|plan| plan.name == runbook.name)
                && !matches!(one.trigger, Trigger::Operator { .. })
        });
        let acting = || runbook.steps.iter().filter(|step| step.tells().is_none());
        let mut record = Self {
            runbook: runbook.name.clone(),
            mode: runbook.mode.as_str().to_owned(),
            days: DAYS,
            steps: acting()
                .map(|step| StepRecord { name: step.name.clone(), helped: Count::default() })
                .collect(),
            repaired: Count::default(),
            ended_by_itself: Count::default(),
            denied: Count::default(),
            recommended_mode: None,
            useless_steps: Vec::new(),
            advice: Vec::new(),
        };
        let prints: Vec<String> = acting().map(fingerprint).collect();
        own.for_each(|incident| record.count(incident, &prints, now));
        record.advise(runbook);
        record
    }

    fn count(&mut self, incident: &Incident, prints: &[String], now: Timestamp) {
        let facts = || incident.timeline.iter().map(|line| &line.fact);
        for fact in facts().filter(|fact| matches!(fact, Fact::Approved(..) | Fact::Denied(..))) {
            self.denied.add(matches!(fact, Fact::Denied(..)));
        }
        let first_step = incident.attempts.first().map(|attempt| attempt.assigned_at);
        let waited = first_step.or(incident.closed_at).unwrap_or(now).since(incident.opened_at);
        let has_ended = first_step.is_none() && incident.state == IncidentState::Resolved;
        if (has_ended || waited > BY_ITSELF_WITHIN)
            && facts().any(|fact| matches!(fact, Fact::Held(_)))
        {
            self.ended_by_itself.add(waited <= BY_ITSELF_WITHIN);
        }
        if !incident.state.is_over() && incident.state != IncidentState::HandedOver {
            return;
        }
        let ran: Vec<(String, bool)> = runs(incident)
            .map(|(attempt, step)| (fingerprint(step), has_helped(incident, attempt)))
            .collect();
        if !ran.is_empty() && ran.iter().all(|(print, _)| prints.contains(print)) {
            self.repaired.add(incident.was_repaired());
        }
        for (step, print) in self.steps.iter_mut().zip(prints) {
            let own = ran.iter().filter(|(other, _)| other == print);
            own.map(|(_, helped)| *helped)
                .max()
                .into_iter()
                .for_each(|helped| step.helped.add(helped));
        }
    }

    fn advise(&mut self, runbook: &Runbook) {
        let Self { repaired, ended_by_itself: itself, denied, .. } = *self;
        let too_few = |what: &str, count: Count| {
            format!("too few cases to judge: {} of the {CASES_MIN} {what}", count.of)
        };
        let is_self_healing = itself.is_enough() && itself.reaches(75);
        let (mode, why) = match runbook.mode {
            _ if is_self_healing => (
                None,
                format!(
                    "the problem ended by itself {itself} times: raise `fail_after` of its check first"
                ),
            ),
            Mode::Shadow if !itself.is_enough() => {
                (None, too_few("incidents in shadow mode that `ask` needs", itself))
            }
            Mode::Shadow => {
                (Some(Mode::Ask), format!("the problem ended by itself only {itself} times"))
            }
            Mode::Ask if !repaired.is_enough() => {
                (None, too_few("approved repairs that `auto` needs", repaired))
            }
            Mode::Ask if denied.times > 0 => {
                (None, format!("keep `ask`: people denied {denied} requests"))
            }
            Mode::Ask if !repaired.reaches(90) => {
                (None, format!("keep `ask`: only {repaired} repairs worked"))
            }
            Mode::Ask => {
                (Some(Mode::Auto), format!("{repaired} repairs worked, and no one denied any"))
            }
            Mode::Auto if !repaired.is_enough() => {
                (None, too_few("repairs that a recommendation needs", repaired))
            }
            Mode::Auto => (None, format!("{repaired} repairs worked")),
        };
        self.recommended_mode = mode.map(|mode| mode.as_str().to_owned());
        self.advice.push(match mode {
            Some(mode) => format!("promote it to `{}`: {why}", mode.as_str()),
            None => why,
        });
        // In a sequence, only the last step can count as the one that helped.
        let is_needed = |name: &String| {
            runbook.sequence || runbook.steps.iter().any(|step| step.needs.as_ref() == Some(name))
        };
        for StepRecord { name, helped } in &self.steps {
            if helped.is_enough() && helped.times == 0 && !is_needed(name) {
                self.useless_steps.push(name.clone());
                self.advice.push(format!(
                    "drop step \"{name}\", unless it prepares a later one: it helped {helped} times"
                ));
            }
        }
    }
}
