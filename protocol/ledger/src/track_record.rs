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

/// Within these times after a repair, its problem counts as a relapse, and another one as its effect.
const COMES_BACK_WITHIN: Duration = Duration::from_secs(600);
const BREAKS_WITHIN: Duration = Duration::from_secs(60);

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
pub struct StepRecord {
    pub name: String,
    /// Of the incidents in which it ran with its present command, if it is known which step helped.
    pub helped: Count,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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

/// The reasons to distrust repairs that seem to have worked.
#[derive(Debug, Clone, Copy, Default)]
struct Objections {
    broke_another: Count,
    came_back: Count,
    unproven: Count,
    unknown_credit: Count,
}

impl Objections {
    fn count(&mut self, ledger: &Ledger, incident: &Incident) {
        let Some((first, end)) = incident.attempts.first().zip(incident.closed_at) else { return };
        let later = ledger.incidents().range(incident.id..).map(|(_, other)| other).skip(1);
        let later = later
            .take_while(|other| other.opened_at.since(end) <= COMES_BACK_WITHIN)
            .filter(|other| other.peer == incident.peer && other.trigger.check().is_some())
            .filter(|other| !matches!(other.trigger, Trigger::Operator { .. }));
        let (same, others): (Vec<_>, Vec<_>) =
            later.partition(|other| other.trigger.check() == incident.trigger.check());
        let is_effect = |other: &&Incident| {
            (first.assigned_at..=end.plus(BREAKS_WITHIN)).contains(&other.trigger.since())
        };
        self.broke_another.add(others.iter().any(is_effect));
        self.came_back.add(!same.is_empty());
        self.unproven.add(!incident.proves_repair());
        self.unknown_credit.add(incident.has_unknown_credit());
    }

    fn text(self) -> Option<String> {
        let Self { broke_another, came_back, unproven, .. } = self;
        let all = [
            (
                broke_another,
                20,
                format!("another check of the host failed after {broke_another} repairs"),
            ),
            (
                came_back,
                20,
                format!("the problem came back within ten minutes after {came_back} repairs"),
            ),
            (unproven, 50, format!("in {unproven} repairs, the problem may have ended by itself")),
        ];
        let holding = all
            .into_iter()
            .filter(|(count, percent, _)| count.times > 0 && count.reaches(*percent));
        holding.map(|(.., text)| text).reduce(|all, next| format!("{all}; {next}"))
    }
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
        let mut objections = Objections::default();
        for incident in own {
            if record.count(incident, &prints, now) {
                objections.count(ledger, incident);
            }
        }
        record.advise(runbook, objections);
        record
    }

    /// Returns whether the present steps have repaired it.
    fn count(&mut self, incident: &Incident, prints: &[String], now: Timestamp) -> bool {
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
            return false;
        }
        let ran: Vec<(String, bool)> = runs(incident)
            .map(|(attempt, step)| (fingerprint(step), has_helped(incident, attempt)))
            .collect();
        let is_present = !ran.is_empty() && ran.iter().all(|(print, _)| prints.contains(print));
        if is_present {
            self.repaired.add(incident.was_repaired());
        }
        let is_known = !(incident.was_repaired() && incident.has_unknown_credit());
        for (step, print) in self.steps.iter_mut().zip(prints).filter(|_| is_known) {
            let own = ran.iter().filter(|(other, _)| other == print);
            own.map(|(_, helped)| *helped)
                .max()
                .into_iter()
                .for_each(|helped| step.helped.add(helped));
        }
        is_present && incident.was_repaired()
    }

    fn advise(&mut self, runbook: &Runbook, objections: Objections) {
        let objection = objections.text();
        let Self { repaired, ended_by_itself: itself, denied, .. } = *self;
        let too_few = |what: &str, count: Count| {
            format!("too few cases to judge: {} of the {CASES_MIN} {what}", count.of)
        };
        let is_self_healing = itself.is_enough() && itself.reaches(75);
        let (mode, why) = match runbook.mode {
            _ if is_self_healing => (
                None,
                format!(
                    "the problem ended without a step {itself} times: unless a person repaired it, raise `fail_after` of its check first"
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
            Mode::Ask => match objection {
                Some(objection) => (None, format!("keep `ask`: {objection}")),
                None => {
                    (Some(Mode::Auto), format!("{repaired} repairs worked, and no one denied any"))
                }
            },
            Mode::Auto if !repaired.is_enough() => {
                (None, too_few("repairs that a recommendation needs", repaired))
            }
            Mode::Auto => {
                let but = objection.map(|objection| format!(", but {objection}"));
                (None, format!("{repaired} repairs worked{}", but.unwrap_or_default()))
            }
        };
        self.recommended_mode = mode.map(|mode| mode.as_str().to_owned());
        self.advice.push(match mode {
            Some(mode) => format!("promote it to `{}`: {why}", mode.as_str()),
            None => why,
        });
        if objections.unknown_credit.times > 0 {
            self.advice.push(format!(
                "in {} repairs, either of two steps may have helped: raise `settle` of the earlier one to find out",
                objections.unknown_credit
            ));
        }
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
