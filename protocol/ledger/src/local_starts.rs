//! When a host may start a crashed service without a quorum, and how the log learns of that.
//!
//! Such a start takes no capacity away, and the step itself makes sure that the service has crashed. So the
//! signature of its runbook is enough, unless a document sets a limit that only a majority can keep.

use crate::{
    Ledger,
    apply::incident_lifecycle::draft_beside_others,
    budgets::apply::merge,
    incident::{Fact, Incident},
    outcome::{Context, Outcome},
    record_limits::check_local_start,
    repair_results::RECURRING_AT,
    repair_rules,
};
use protocol_documents::{Bounds, By, Document, Mode, On, Rollout, Runbook, Step};
use protocol_formats::documents::marked_repeat;
use protocol_records::{Position, Trigger, budget::Journal, local_start::LocalStart};
use protocol_types::{feature::Feature, refusal::Violation};
use protocol_types::{
    format::Format,
    id::{IncidentId, Labels, PeerId},
    incident_state::IncidentState,
    refusal::Refusal,
    silence::Silence,
    time::Timestamp,
    verdict::Verdict,
};
use std::time::Duration;

/// These depend on what the other hosts do.
const RULES_OF_THE_MAJORITY: [&str; 2] = ["blast radius", "budgets"];

fn refused<T>(why: impl Into<String>) -> Result<T, Refusal> {
    Err(Refusal::LocalPolicy { why: why.into() })
}

fn has_limits(plan: &Runbook) -> bool {
    plan.bounds != Bounds::default()
        || plan.lock.is_some()
        || plan.breaker.is_some()
        || plan.rollout != Rollout::Parallel
}

impl Ledger {
    /// The same, as an agent sees it that supports at most this format.
    pub fn may_take_over_in(runbook: &Runbook, format: Format) -> bool {
        let is_harmless = |step: &Step| format.has(Feature::Paths) && step.only_boots_host();
        let mut of_others = runbook.steps.iter().filter(|step| step.by != By::Affected);
        let acts = of_others.any(|step| step.tells().is_none() && !is_harmless(step));
        let is_about_loss =
            matches!(&runbook.on, On::Peer(silence) if *silence != Silence::AgentDown);
        acts && is_about_loss && runbook.mode != Mode::Shadow
    }

    /// The document with which the others may replace a host while it is cut off.
    fn takeover(&self, peer: PeerId, labels: &Labels) -> Option<String> {
        let documents = self.documents_for(peer);
        let format = self.roster.member(peer)?.info().run.format;
        let is_remote = |runbook: &Runbook| {
            let check = runbook.on.check().and_then(|name| documents.check(name));
            check.is_some_and(|check| check.from.is_some() || check.is_judged_by_leader())
                && runbook
                    .steps
                    .iter()
                    .any(|step| step.by != By::Affected && step.tells().is_none())
        };
        let mut all = documents.documents().iter();
        let found = all.find(|(_, spec)| {
            matches!(spec, Document::Ladder(_))
                || matches!(spec, Document::Runbook(runbook)
                    if is_remote(runbook) || (Self::may_take_over_in(runbook, format) && runbook.selector.fits(labels)))
        });
        found.map(|(key, _)| key.to_string())
    }

    /// Whether the documents let this host run the start of this runbook without a quorum.
    pub fn may_start_alone(&self, peer: PeerId, plan: &Runbook) -> Result<(), Refusal> {
        let limited = "a written limit applies to the start, and only a majority can keep it";
        if !self.has(Feature::LocalStarts) {
            return refused("an agent of the mesh is too old for starts without a quorum");
        }
        if has_limits(plan) {
            return refused(limited);
        }
        if self.documents_for(peer).limits_hold_starts() {
            return refused(format!("{limited}, unless [limits] has starts_without_quorum = true"));
        }
        self.takeover(peer, &self.roster.known(peer)?.labels).map_or(Ok(()), |document| {
            refused(format!("other hosts may take its services over, with {document}"))
        })
    }

    /// The incident in which a host may start its service now. `None` if its runbook has no such start.
    pub fn local_start(
        &self,
        id: IncidentId,
        peer: PeerId,
        trigger: &Trigger,
        at: Timestamp,
    ) -> Result<Option<Incident>, Refusal> {
        let context = Context { position: Position { index: id.0, ..self.position }, at, by: peer };
        let incident = draft_beside_others(self, &context, peer, trigger)?;
        let plan = incident.plan.as_ref().filter(|plan| plan.starts_after_a_crash());
        let Some(plan) = plan.filter(|_| self.has(Feature::LocalStarts)) else {
            return Ok(None);
        };
        self.may_start_alone(peer, plan)?;
        match self.incidents.can_open(peer, trigger) {
            // The leader has opened it, and was lost before the repair.
            Err(Refusal::AlreadyOpen { incident: open }) if !self.is_with_a_person(open) => {}
            other => other?,
        }
        let mut rules =
            repair_rules::RULES.iter().filter(|rule| !RULES_OF_THE_MAJORITY.contains(&rule.name));
        rules.try_for_each(|rule| rule.permits(self, &incident, at))?;
        Ok(Some(incident))
    }

    /// Whether the next step starts a crashed service. That waits neither for evidence nor for the default limits.
    pub fn is_start_next(&self, incident: &Incident) -> bool {
        self.has(Feature::LocalStarts)
            && incident.next_step_index == 0
            && incident.ladder().is_none()
            && matches!(incident.trigger, Trigger::Check { verdict: Verdict::Fail, .. })
            && incident.plan.as_ref().is_some_and(Runbook::starts_after_a_crash)
    }

    /// The time from one repair to the next. For starts, it doubles once they recur, up to the cooldown.
    /// `unlogged` counts the recent starts that the log lacks.
    pub fn cooldown(&self, incident: &Incident, unlogged: u32, at: Timestamp) -> Duration {
        let Some(plan) = &incident.plan else { return Duration::ZERO };
        if !self.is_start_next(incident) || !plan.has_growing_cooldown() {
            return plan.cooldown;
        }
        let series = self.series_of(incident).unwrap_or_else(|| plan.name.clone());
        let starts =
            self.repair_results.recurring(&series, incident.peer, at).saturating_add(unlogged);
        let doublings = starts.saturating_sub(RECURRING_AT - 1).min(16);
        Duration::from_secs(1 << doublings).min(plan.cooldown)
    }

    /// The logged starts that count toward the `repeat` of the runbook.
    pub fn repeated_starts(&self, incident: &Incident, at: Timestamp) -> usize {
        let (Some(plan), Some(runbook), Some(step)) =
            (&incident.plan, incident.runbook_and_item(), incident.step(0))
        else {
            return 0;
        };
        self.memory()
            .on_peer(
                at,
                &(runbook, step.name.clone(), incident.peer),
                marked_repeat(plan).within,
                incident.id,
            )
            .count()
    }

    fn is_with_a_person(&self, id: IncidentId) -> bool {
        self.incidents().get(&id).is_some_and(|one| {
            let was_held = |fact: &Fact| matches!(fact, Fact::Held(Refusal::Maintenance { .. }));
            one.state == IncidentState::HandedOver
                || one.timeline.iter().any(|line| was_held(&line.fact))
        })
    }
}

/// Stores a start as an incident that is over. A host sends its starts in order, so a copy is refused.
pub(crate) fn log(ledger: &mut Ledger, context: &Context, start: &LocalStart) -> Outcome {
    let by = context.by;
    let invalid = |why| Refusal::NotAllowed { by, why };
    check_local_start(start).map_err(|error| invalid(Violation::of(error)))?;
    if ledger.local_starts.get(&by).is_some_and(|latest| *latest >= start.number) {
        return Err(invalid(Violation::KnownStart));
    }
    let (Some(check), Some(report)) = (start.check.clone(), start.report.clone()) else {
        return Err(invalid(Violation::IncompleteStart));
    };
    let (verdict, since, summary) =
        (Verdict::Fail, start.since.min(context.at), start.summary.clone());
    let trigger = Trigger::Check { check, verdict, since, summary: summary.clone() };
    let draft = draft_beside_others(ledger, context, by, &trigger)?;
    if !draft.plan.as_ref().is_some_and(Runbook::starts_after_a_crash) {
        return Err(invalid(Violation::NoStart));
    }
    let (key, ended_at) = (draft.cooldown_key(), report.finished_at.min(context.at));
    let earlier = key.as_ref().and_then(|key| ledger.incidents.last_repair_at.get(key).copied());
    let id = ledger.incident_at(context.position.index);
    let incident = Incident { id, opened_at: since, timeline: Vec::new(), ..draft };
    let (reports, is_solved) = (vec![report], start.is_solved);
    let journal = Journal { verdict, since, summary, evidence: None, reports, is_solved };
    let effect = merge(ledger, context, incident, &journal)?;
    ledger.use_number(id);
    // The cooldown has begun with the start, and not with its record.
    let last_repair_at = earlier.map_or(ended_at, |earlier| earlier.max(ended_at));
    ledger.incidents.last_repair_at.extend(key.map(|key| (key, last_repair_at)));
    ledger.local_starts.retain(|peer, _| ledger.roster.member(*peer).is_some());
    ledger.local_starts.insert(by, start.number);
    Ok(effect)
}
