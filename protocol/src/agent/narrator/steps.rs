//! What was tried, and what comes next.

use super::Narrator;
use crate::{
    agent::standing_approvals::repair_claim,
    document::{
        Probe, Step, error_lines,
        repair::{RepairAction, RepairCommand, Scope, is_for_backend, moves_leftover},
    },
    explain::{self, cause},
    ledger::{
        incident::{Attempt, Fact, Incident, NotificationKind},
        shared_check::spec_of_others,
        standing_approvals::rules::{standing_approvals_of, usage_of},
    },
    record::Trigger,
    story::{
        Advice, HostCondition, Next, Problem, Question, SharedQuestion, StandingApprovalNote,
        StepName, Tried, TriedResult,
    },
    types::{
        clock_times::on_clock,
        healing::{Cure, RepairKind},
        incident_state::IncidentState,
        outcome::{Outcome, Part},
        refusal::Refusal,
        service_status::ServiceStatus,
        text::printable,
        verdict::Verdict,
    },
};
use std::collections::BTreeSet;

const TRIED_MAX: usize = 3;

/// Only a runbook with nothing but built-in repairs can be that of a recipe.
pub(super) fn step_name(incident: &Incident, step: &Step) -> StepName {
    let is_of_recipe = incident.plan.iter().flat_map(|it| &it.steps).all(Step::is_built_in_repair);
    let has_own_words = is_of_recipe || (step.names_offer() && !step.is_undo());
    match step.repair().filter(|_| has_own_words).map(|it| it.action) {
        Some(RepairAction::Cleanup) if step.approve.is_none() => StepName::Caches,
        Some(RepairAction::Cleanup) => StepName::Cleanup,
        Some(RepairAction::Block) => StepName::Block,
        Some(RepairAction::Start) => StepName::Start,
        Some(RepairAction::Restart) => StepName::Restart,
        Some(RepairAction::Undo) => StepName::Undo,
        None => StepName::Own(step.name.clone()),
    }
}

impl Narrator<'_> {
    /// The latest steps that have done something, or that a person has expected to.
    pub(super) fn tried(self) -> Vec<Tried> {
        let incident = self.incident;
        let all = Vec::from_iter(incident.timeline.iter().filter_map(|line| {
            if let Fact::Reported(number) | Fact::Lost(number, _) = &line.fact {
                self.attempt(incident.attempts.iter().find(|it| it.number == *number)?)
            } else if let Fact::Skipped(place, refusal) = &line.fact {
                let step = incident.step(*place)?;
                // The host knows that this repair is for another fault.
                let is_needless = step.is_undo()
                    || (step.is_built_in_repair()
                        && matches!(refusal, Refusal::LocalPolicy { .. }));
                let result = TriedResult::Skipped(self.on_clock(refusal));
                (!is_needless).then(|| Tried {
                    step: step_name(incident, step),
                    worker: None,
                    result,
                    times: 1,
                })
            } else {
                None
            }
        }));
        let same = all.chunk_by(|a, b| a == b).map(|it| Tried { times: it.len(), ..it[0].clone() });
        let mut all = Vec::from_iter(same);
        all.split_off(all.len().saturating_sub(TRIED_MAX))
    }

    fn attempt(self, attempt: &Attempt) -> Option<Tried> {
        let incident = self.incident;
        let step = incident.step(attempt.step).filter(|_| attempt.part == Part::Act)?;
        let (name, report) = (step_name(incident, step), attempt.report.as_ref());
        let output = cause::redacted(incident, report.map_or("", |it| &it.output));
        let quote = |text: &str| if self.quotes { self.quoted(text) } else { String::new() };
        let result = if let Some(why) = report.and_then(cause::why_declined) {
            // The steps of a recipe look at each failure, and most are for another one.
            let is_own = matches!(name, StepName::Own(_))
                && incident.trigger.check().is_none_or(|it| it.item().is_none());
            (is_own || step.approve.is_some())
                .then(|| TriedResult::Declined(self.unless_said(why).unwrap_or_default()))?
        } else {
            match attempt.outcome()? {
                Outcome::Succeeded if incident.is_staged() => TriedResult::Succeeded,
                Outcome::Succeeded => TriedResult::DidNotHelp,
                // The cause quotes the same log.
                Outcome::Failed if matches!(name, StepName::Start | StepName::Restart) => {
                    TriedResult::Failed(String::new())
                }
                Outcome::Failed if step.is_undo() => TriedResult::Failed(quote(&output)),
                Outcome::Failed | Outcome::Declined => {
                    let lines = error_lines::lines(&output).filter(|_| self.quotes);
                    TriedResult::Failed(lines.unwrap_or_else(|| quote(&output)))
                }
                Outcome::TimedOut => TriedResult::TimedOut(step.timeout),
                Outcome::Refused => TriedResult::Refused(self.quoted(&output)),
                Outcome::Unknown => TriedResult::Unknown,
            }
        };
        let is_elsewhere = attempt.worker != incident.target_of(step);
        let worker = is_elsewhere.then(|| self.context.ledger.roster().name(attempt.worker));
        Some(Tried { step: name, worker, result, times: 1 })
    }

    pub(super) fn next(self, problem: &Problem) -> Next {
        let Self { context, incident, .. } = self;
        if let Some(step) = incident.next_step().filter(|_| self.news == NotificationKind::Asked) {
            return Next::Question(self.question(step).into());
        } else if incident.plan.is_none() {
            return self.advice_without_runbook(problem).map_or(Next::Nothing, Next::Person);
        }
        let mut facts = incident.timeline.iter().rev().map(|line| &line.fact);
        let handed_over = facts.find_map(|fact| {
            if let Fact::HandedOver(reason) = fact { Some(reason.clone()) } else { None }
        });
        if let Some(reason) = handed_over.clone()
            && !context.persists(incident)
            && incident.is_in_rollout()
        {
            Next::RolloutStopped(reason)
        } else if let Some(reason) = self.reason_of_hold() {
            Next::OnHold(reason)
        } else if let Some(
            refusal @ (Refusal::UnknownOutcome { .. } | Refusal::UndoFailed { .. }),
        ) = &incident.held
        {
            Next::Stopped(refusal.to_string())
        } else {
            match incident.next_step() {
                Some(step) if incident.state != IncidentState::HandedOver => {
                    Next::Continues(step_name(incident, step))
                }
                // Someone refused to approve the next step, or no one answered.
                Some(_) => handed_over.map_or(Next::Nothing, Next::Stopped),
                None if incident.ended_half_way() => Next::EndedHalfWay,
                None if self.details().has_failed_start
                    && context.ledger.next_start_at(incident, false).is_some() =>
                {
                    Next::StartIsRetried
                }
                None if incident.has_only_skipped_undo() => {
                    Next::Person(self.advice(problem).unwrap_or(Advice::NoRepair))
                }
                None => Next::Person(self.advice(problem).unwrap_or(Advice::NoStepLeft)),
            }
        }
    }

    pub(in crate::agent) fn reason_of_hold(self) -> Option<String> {
        let Self { context, incident, at, .. } = self;
        let waiting = || explain::waiting(&context.ledger, incident, Some(context.info.id), at);
        let waiting = incident.is_on_hold().then(|| on_clock(at, context.time_zone(), waiting))?;
        Some(waiting.map(|it| it.text).unwrap_or_default())
    }

    /// The best that a person can do about such a problem.
    fn advice(self, problem: &Problem) -> Option<Advice> {
        match problem {
            Problem::Job { name, .. } => Some(Advice::Job(name.clone())),
            Problem::Host(HostCondition::Unreachable) => Some(Advice::Machine),
            Problem::Host(HostCondition::AgentDown) => Some(Advice::Agent),
            _ if self.details().is_flooded => Some(Advice::Flood),
            _ if self.details().lacks_manager => Some(Advice::Manager(self.details().service)),
            _ if matches!(self.probe(), Some(Probe::Disk(_))) => Some(Advice::FreeSpace),
            Problem::Address(_) | Problem::Check { .. }
                if self.service().is_none() && self.incident.plan.is_none() =>
            {
                Some(Advice::Check(self.incident.trigger.check()?.to_string()))
            }
            Problem::Other(_)
            | Problem::Service { .. }
            | Problem::Statement { .. }
            | Problem::Part(_)
            | Problem::Address(_)
            | Problem::Check { .. }
            | Problem::Host(_) => self.service().map(|(name, _)| Advice::Service(name)),
        }
    }

    /// `None` if its cause says what to do.
    fn advice_without_runbook(self, problem: &Problem) -> Option<Advice> {
        let (ledger, incident) = (&self.context.ledger, self.incident);
        let labels = ledger.roster().labels_of(incident);
        Some(match &incident.trigger {
            Trigger::Storm { silent, .. } => {
                let waits_for_person = ledger.waits_for_silent_places()
                    && !ledger.in_silent_places(&silent.iter().copied().collect()).is_empty();
                Advice::Storm((!waits_for_person).then_some(ledger.settings().storm_calm))
            }
            Trigger::NotifierFailed { notifier, .. } => Advice::Notifier(notifier.to_string()),
            Trigger::VoterLost { store_failed: true, .. } => Advice::CheckDisk,
            Trigger::VoterLost { .. } => Advice::Promote,
            Trigger::Unhandled { .. } => return None,
            Trigger::Check { verdict: Verdict::Unknown, .. } => Advice::Unclear,
            Trigger::Check { verdict: Verdict::Fail, check, .. }
                if let Some(ladder) = ledger.documents().ladder_for(check, &labels) =>
            {
                Advice::Ladder(ladder.name.to_string())
            }
            _ if ledger.is_recurring_gap(incident) => Advice::ShortGaps,
            Trigger::Job { .. }
                if spec_of_others(ledger, incident).is_none()
                    && ledger.incidents.is_silent(incident.peer) =>
            {
                Advice::SilentHost
            }
            trigger if trigger.is_shutdown() => Advice::ShutDown,
            Trigger::Check { .. }
            | Trigger::Silent { .. }
            | Trigger::Ladder { .. }
            | Trigger::Operator { .. }
            | Trigger::Job { .. } => self.advice(problem).unwrap_or(Advice::NoRepair),
        })
    }

    fn question(self, step: &Step) -> Question {
        let (Self { context, incident, .. }, details) = (self, self.details());
        let is_named = step.repair().is_some_and(|it| it.scope == Scope::Named);
        let command = step.action.command().and_then(RepairCommand::of).filter(|_| is_named);
        let named = command.and_then(|it| it.arguments.first()).filter(|it| !it.contains('$'));
        let is_for_backend = is_for_backend(step) && !details.restart_of.is_empty();
        let service =
            if is_for_backend { &details.restart_of } else { named.unwrap_or(&details.service) };
        let has_leftover = moves_leftover(step) && !details.leftover.is_empty();
        let shared =
            context.ledger.undo_up_to(incident.id, self.at).filter(|it| !it.earlier.is_empty());
        let shared = shared.map(|all| SharedQuestion {
            edit: all.edit,
            hosts: Vec::from_iter(BTreeSet::from_iter(
                all.incidents().map(|it| context.ledger.roster().name(it.peer)),
            )),
        });
        // The step that starts a container or a program restarts it if it runs.
        let runs = matches!(self.probe(), Some(Probe::Container(_) | Probe::Program(_)))
            && details.status.is_some_and(ServiceStatus::fails_while_it_runs);
        let name = Some(step_name(incident, step)).filter(|it| !(runs && *it == StepName::Start));
        Question {
            request: incident.open_request().map(|it| (it.step, it.until)),
            step: name.unwrap_or(StepName::Restart),
            is_undo: step.is_undo(),
            service: printable(service).into_owned(),
            is_for_backend,
            leftover: has_leftover.then(|| printable(&details.leftover).into_owned()),
            reason: self.reason_to_ask(step),
            change: String::new(),
            shared,
            others: Vec::new(),
            standing_approval: self.standing_approval_note(),
        }
    }

    /// Why the step before has left this start or restart to a person. That is the risk of an approval.
    fn reason_to_ask(self, step: &Step) -> Option<String> {
        let incident = self.incident;
        let mut acts = incident.attempts.iter().rev().filter(|it| it.part == Part::Act);
        let why = acts.find_map(|attempt| {
            let earlier = incident.step(attempt.step)?;
            let is_unasked = earlier.is_built_in_repair() && earlier.approve.is_none();
            cause::why_declined(attempt.report.as_ref()?).filter(|_| is_unasked)
        });
        self.unless_said(why.filter(|_| !step.names_offer())?)
    }

    /// `None` if the reason of a step only repeats the result of the check.
    fn unless_said(self, why: &str) -> Option<String> {
        let why = self.quoted(why);
        let is_result = matches!(&self.incident.trigger, Trigger::Check { summary, .. } if self.quoted(summary) == why);
        (self.quotes && !is_result).then_some(why)
    }

    /// Why a standing approval has not spared the question, or that one could.
    fn standing_approval_note(self) -> Option<StandingApprovalNote> {
        let (ledger, peer) = (&self.context.ledger, self.incident.peer);
        let claim = repair_claim(self.context, self.incident)?;
        if let Some(approval) = standing_approvals_of(ledger, peer).find(|it| it.covers(&claim)) {
            let suspension = usage_of(ledger, peer, approval, self.at).1;
            let suspension =
                suspension.map(|it| StandingApprovalNote::Suspended(self.on_clock(it)));
            return suspension.or(approval.if_unanswered.map(StandingApprovalNote::RunsAfter));
        }
        let has_cured = match self.details().earlier?.cure? {
            Cure::Undo => claim.repair == RepairKind::Undo,
            Cure::Restart(service) | Cure::Reload(service) => {
                claim.repair == RepairKind::Restart && service == claim.service
            }
        };
        has_cured.then_some(StandingApprovalNote::WouldSpare)
    }
}
