//! An incident: one problem, and everything that was done about it.

mod sequence;
mod timeline;

use protocol_documents::{By, OnUnknown, Runbook, Severity, Step};
pub use protocol_records::trigger::Subject;
use protocol_records::{Trigger, attempt_report::EvidenceSummary, operator_command::SignedOrder};
use protocol_types::{
    id::{IncidentId, Labels, Name, PeerId},
    incident_state::IncidentState,
    outcome::{Outcome, Part},
    refusal::Refusal,
    silence::Silence,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};
pub use timeline::{
    ApprovalRequest, Attempt, Fact, Notice, NotificationKind, Reboot, TimelineEntry,
};

/// How many refused or lost attempts a step may have before the next step follows. Three: one for a
/// temporary cause, and one to be sure.
pub const ATTEMPTS_PER_STEP_MAX: u32 = 3;

/// Extra time for collecting evidence, on top of the time limits of its steps.
pub const EVIDENCE_MARGIN: Duration = Duration::from_secs(5);

/// The analysis of a plugin can take as long as its check, but not longer than this.
pub const ANALYSIS_MAX: Duration = Duration::from_secs(60);

/// The runbook, the target, and the kind of silence. A runbook for silent hosts handles different
/// failures: after it has restarted an agent, an unplugged cable must not wait.
pub type CooldownKey = (Name, PeerId, Option<Silence>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub id: IncidentId,
    pub peer: PeerId,
    pub trigger: Trigger,
    pub severity: Severity,
    /// The owner of its runbook or check when the incident was opened.
    pub owner: Option<String>,
    /// The labels of its job, or those that all its alerts shared when the incident was opened.
    pub source_labels: Labels,
    pub opened_by: PeerId,
    pub opened_at: Timestamp,
    pub closed_at: Option<Timestamp>,
    pub state: IncidentState,
    /// A copy of the runbook from when the incident was opened. Later changes of the documents do
    /// not affect a repair in progress.
    #[serde(with = "protocol_formats::documents::plan")]
    pub plan: Option<Runbook>,
    /// The revision of the documents that `plan` comes from.
    pub revision: u64,
    pub evidence: Option<EvidenceSummary>,
    /// Whether the check is a plugin. Its analysis is evidence, whatever the runbook collects.
    pub has_analysis: bool,
    /// The first step waits for evidence until this time.
    pub evidence_until: Timestamp,
    /// Index of the next step. All earlier steps are done or skipped.
    pub next_step_index: u32,
    pub attempts: Vec<Attempt>,
    /// The rule that holds the incident back.
    pub held: Option<Refusal>,
    pub notices: Vec<Notice>,
    pub timeline: Vec<TimelineEntry>,
    /// The part of the next step that runs next.
    pub next_part: Part,
    /// The earliest time for the next attempt, after a failed one.
    pub not_before: Option<Timestamp>,
    /// Whether all steps have run that must run before the trigger is checked again.
    pub all_steps_done: bool,
    /// How often the ladder was started again.
    pub restarts: u32,
    /// The approvals by the indexes of their steps. Workers verify them.
    pub approved: BTreeMap<u32, SignedOrder>,
    pub asked: Option<ApprovalRequest>,
}

impl Incident {
    /// The plan of a ladder has the steps of several runbooks.
    pub fn runbook_of<'a>(&'a self, step: &'a Step) -> Option<&'a Name> {
        Some(step.level.as_ref().map_or(&self.plan.as_ref()?.name, |level| &level.runbook))
    }

    /// The `notify` addresses that the job had when the incident was opened. Empty for other
    /// incidents.
    pub fn job_addresses(&self) -> &str {
        let label = self.source_labels.get("notify").filter(|_| self.trigger.job().is_some());
        label.map_or("", String::as_str)
    }

    pub fn in_flight(&self) -> Option<&Attempt> {
        self.attempts.last().filter(|attempt| attempt.ended_at.is_none())
    }

    /// Refuses if an attempt may still act.
    pub(super) fn is_idle(&self) -> Result<(), Refusal> {
        self.in_flight().map_or(Ok(()), |attempt| {
            let (attempt, until) = (attempt.number, attempt.until);
            Err(Refusal::AttemptUnderWay { incident: self.id, attempt, until })
        })
    }

    pub fn last_attempt(&self) -> Option<&Attempt> {
        self.attempts.last()
    }

    pub fn next_step(&self) -> Option<&Step> {
        self.step(self.next_step_index)
    }

    pub fn step(&self, place: u32) -> Option<&Step> {
        self.plan.as_ref()?.steps.get(usize::try_from(place).ok()?)
    }

    /// The peer that a step repairs. A step of a ladder can repair another peer than the one of the
    /// incident.
    pub fn target_of(&self, step: &Step) -> PeerId {
        step.level.as_ref().and_then(|level| level.target).unwrap_or(self.peer)
    }

    /// The host that the latest step repairs.
    pub fn latest_target(&self) -> PeerId {
        let step = self.last_attempt().and_then(|attempt| self.step(attempt.step));
        step.map_or(self.peer, |step| self.target_of(step))
    }

    /// The host that the next step repairs.
    pub fn next_target(&self) -> PeerId {
        self.next_step().map_or(self.peer, |step| self.target_of(step))
    }

    /// `None` without a runbook.
    pub fn cooldown_key(&self) -> Option<CooldownKey> {
        Some((self.runbook_and_item()?, self.peer, self.trigger.silence()))
    }

    /// The name under which its repairs are remembered. Each item of a check has its own.
    pub(crate) fn runbook_and_item(&self) -> Option<Name> {
        let runbook = &self.plan.as_ref()?.name;
        let item = self.trigger.check().and_then(Name::item);
        Some(item.and_then(|item| runbook.with_item(item)).unwrap_or_else(|| runbook.clone()))
    }

    /// The ladder that its steps come from, and the highest level among them. `None` if its steps
    /// come from a single runbook.
    pub fn ladder(&self) -> Option<(&Name, u32)> {
        let plan = self.plan.as_ref()?;
        let level = plan.steps.first()?.level.as_ref()?;
        Some((&plan.name, level.number))
    }

    /// Whether this step runs on the silent host itself, after an earlier step has brought it back.
    pub fn needs_the_host_back(&self, step: &Step) -> bool {
        self.trigger.is_silence() && step.by == By::Affected
    }

    /// Whether a repair of the target is in progress: an attempt, the check of its effect, or a
    /// sequence of steps that is not finished, even if it waits. For example, a drained host is
    /// still out of service while the next step waits for approval.
    pub fn is_under_repair(&self) -> bool {
        match self.state {
            IncidentState::Acting | IncidentState::Verifying => true,
            IncidentState::Open | IncidentState::Waiting => {
                self.is_half_way() || self.waits_for_start()
            }
            IncidentState::Resolved | IncidentState::HandedOver | IncidentState::Closed => false,
        }
    }

    /// Whether a step has run, and what it started is not ready yet.
    pub(crate) const fn waits_for_start(&self) -> bool {
        !self.attempts.is_empty()
            && matches!(
                self.held,
                Some(Refusal::StillStarting { .. } | Refusal::AwaitingHost { .. })
            )
    }

    /// Whether a step must still be verified or undone, or more steps must follow.
    fn is_half_way(&self) -> bool {
        let staged = self.is_staged() && !self.attempts.is_empty() && !self.all_steps_done;
        self.next_part != Part::Act || staged
    }

    /// Whether its steps run in sequence: a workflow or a ladder.
    pub fn is_staged(&self) -> bool {
        self.plan.as_ref().is_some_and(|plan| {
            plan.sequence || plan.steps.first().is_some_and(|step| step.level.is_some())
        })
    }

    /// Nothing else acts on the target until this time, because its last step settles. A failed
    /// step for a silent host does not settle, so that the next step can start at once.
    pub fn settles_until(&self) -> Option<Timestamp> {
        let attempt = self.last_attempt().filter(|attempt| attempt.part == Part::Act)?;
        let silent = self.trigger.is_silence();
        let failed = matches!(attempt.outcome(), Some(Outcome::Failed | Outcome::TimedOut));
        if silent && failed && attempt.reboot == Reboot::NotMeant {
            return None;
        }
        Some(attempt.ended_at?.plus(self.step(attempt.step)?.settle.unwrap_or_default()))
    }

    /// The reason why a person has to look before anything else is done: an attempt with an unknown
    /// outcome, or a failed undo.
    pub fn stuck(&self) -> Option<Refusal> {
        let attempt = self.last_attempt()?;
        let (incident, attempt_number) = (self.id, attempt.number);
        let outcome = attempt.outcome()?;
        match attempt.part {
            // A reboot step needs no person, because the boot id shows its outcome.
            Part::Act if outcome == Outcome::Unknown && attempt.reboot == Reboot::NotMeant => {
                let plan = self.plan.as_ref()?;
                let rule = self.step(attempt.step)?.on_unknown(plan.on_unknown);
                (rule == OnUnknown::Ask)
                    .then_some(Refusal::UnknownOutcome { incident, attempt: attempt_number })
            }
            Part::Undo if !matches!(outcome, Outcome::Succeeded | Outcome::Refused) => {
                Some(Refusal::UndoFailed { incident, attempt: attempt_number })
            }
            Part::Act | Part::Verify | Part::Undo => None,
        }
    }

    /// The attempt that solved the problem, if one did.
    pub fn repaired_by(&self) -> Option<&Attempt> {
        let last = self.attempts.iter().rev().find(|attempt| attempt.part == Part::Act)?;
        Some(last).filter(|last| self.succeeded(last))
    }

    /// Whether an attempt achieved the purpose of its step, including reboot and verification.
    pub fn succeeded(&self, attempt: &Attempt) -> bool {
        let acted = match &attempt.reboot {
            Reboot::NotMeant => attempt.outcome() == Some(Outcome::Succeeded),
            Reboot::Seen(_) => true,
            Reboot::Awaited | Reboot::Missed => false,
        };
        let is_verified = |step: &Step| {
            step.verify.is_none()
                || self.attempts.iter().any(|verified| {
                    verified.number > attempt.number
                        && verified.step == attempt.step
                        && verified.part == Part::Verify
                        && verified.outcome() == Some(Outcome::Succeeded)
                })
        };
        acted && self.step(attempt.step).is_none_or(is_verified)
    }

    /// Whether the step at this index was started before, whatever its outcome.
    pub fn was_started(&self, place: u32) -> bool {
        self.attempts.iter().any(|attempt| {
            attempt.step == place
                && attempt.part == Part::Act
                && attempt.outcome() != Some(Outcome::Refused)
        })
    }

    /// Whether this is a problem that no runbook covers. People are notified of it at once.
    pub const fn is_uncovered(&self) -> bool {
        self.plan.is_none() && self.trigger.properties().needs_runbook
    }

    /// Whether a step of the runbook notifies a person.
    pub fn calls_by_itself(&self) -> bool {
        self.plan.as_ref().is_some_and(|plan| plan.steps.iter().any(|step| step.tells().is_some()))
    }

    /// Whether the incident may be resolved when its check passes. Not while a workflow or a ladder
    /// is in progress, and not while a step must still be verified or undone.
    pub fn may_clear(&self) -> bool {
        // A check that passes before the host goes down says nothing about the time after the
        // reboot.
        let reboots = self.awaits_reboot() && !self.trigger.is_silence();
        self.next_part == Part::Act
            && !reboots
            && (!self.is_staged() || self.attempts.is_empty() || self.all_steps_done)
    }

    /// Returns the index of the step that follows, and whether the trigger is checked before that
    /// step runs.
    ///
    /// - By default, steps are alternatives, from gentle to drastic. The trigger is checked after
    ///   each one.
    /// - In a workflow, all steps run in sequence. If one fails, the next step that notifies a
    ///   person follows.
    /// - In a ladder, the steps of one level and target are alternatives, and one of them must
    ///   succeed. For the last level and target, further alternatives are tried while the problem
    ///   persists.
    pub fn place_after(&self, place: u32, succeeded: bool) -> (u32, bool) {
        let next = place.saturating_add(1);
        let Some(plan) = &self.plan else { return (next, true) };
        let end = u32::try_from(plan.steps.len()).unwrap_or(u32::MAX);
        let at = |place: u32| usize::try_from(place).ok().and_then(|place| plan.steps.get(place));
        let person = |from: u32| (from..end).find(|p| at(*p).is_some_and(|r| r.tells().is_some()));
        if plan.sequence {
            let ends = at(next).is_none_or(|step| step.tells().is_some());
            return if succeeded { (next, ends) } else { (person(next).unwrap_or(end), true) };
        }
        let Some(level) = at(place).and_then(|step| step.level.as_ref()) else {
            return (next, true);
        };
        let same = |place: u32| at(place).and_then(|step| step.level.as_ref()) == Some(level);
        let after = (next..end).find(|place| !same(*place)).unwrap_or(end);
        match succeeded {
            true if after < end => (after, false),
            // The host was built again with everything on it. If it is still silent, an alternative
            // for the last level, such as an older version of the application, cannot help.
            true if self.trigger.is_silence()
                && self.ladder().is_some_and(|(_, highest)| level.number > highest) =>
            {
                (person(next).unwrap_or(end), true)
            }
            true => (next, true),
            false if next < end && same(next) => (next, false),
            // If a level could not be repaired, the levels that depend on it are not tried.
            false => (end, true),
        }
    }

    /// The request for approval that a person can answer now.
    pub fn open_request(&self) -> Option<ApprovalRequest> {
        self.asked
            .filter(|it| self.state == IncidentState::Waiting && it.step == self.next_step_index)
    }

    /// Notifications that have no result yet.
    pub fn notices_due(&self) -> impl Iterator<Item = &Notice> {
        self.notices.iter().filter(|notice| notice.done.is_none())
    }

    pub fn wants_evidence(&self) -> bool {
        self.has_analysis || self.plan.as_ref().is_some_and(|plan| !plan.evidence.is_empty())
    }

    /// The peer that collects the evidence: the affected peer, or the leader that opened the
    /// incident if the affected peer is silent.
    pub const fn evidence_taker(&self) -> PeerId {
        if self.trigger.properties().evidence_on_host { self.peer } else { self.opened_by }
    }

    pub(super) fn note(&mut self, at: Timestamp, by: PeerId, fact: Fact) {
        self.timeline.push(TimelineEntry { at, by, fact });
    }

    pub(super) fn give_notice(&mut self, at: Timestamp, notifier: Name, news: NotificationKind) {
        let number = u32::try_from(self.notices.len()).unwrap_or(u32::MAX).saturating_add(1);
        self.notices.push(Notice { number, notifier, news, due_at: at, done: None });
    }
}

/// The maximum number of hosts that are named to keep evidence. The spare ones stand in for hosts
/// that do not answer.
pub const CANDIDATES_MAX: usize = 6;

/// Extra time after the time limit of a step: SIGTERM, SIGKILL half a second later, and a check for
/// remaining processes.
pub const ATTEMPT_MARGIN: Duration = Duration::from_secs(10);
