//! Applies records that change incidents: opened, on hold, notified, handed over to a person, or a
//! step skipped.

use crate::{
    Ledger,
    apply::{
        approvals, ladders,
        notification_routing::{self, notify_people, recipients_of},
        notifier_failures, severity,
    },
    incident::{
        ANALYSIS_MAX, CANDIDATES_MAX, EVIDENCE_MARGIN, Fact, Incident, NotificationKind, Subject,
    },
    incident_store::IncidentStore,
    jobs::{self, Telling},
    outcome::{Context, Effect, Outcome},
    repair_results, repair_rules, storm_brake,
};
use protocol_documents::{Probe, Runbook, Step};
use protocol_records::{Trigger, attempt_report::EvidenceSummary};
use protocol_types::{feature::Feature, refusal::Violation};
use protocol_types::{
    id::{IncidentId, PeerId},
    incident_state::IncidentState,
    member::MemberStatus,
    outcome::Part,
    refusal::Refusal,
    time::Timestamp,
    verdict::Verdict,
};
use std::time::Duration;

impl IncidentStore {
    /// The latest incident about a subject, whether it is open or not.
    pub fn latest_about(&self, peer: PeerId, subject: Subject) -> Option<&Incident> {
        self.latest.get(&(peer, subject)).and_then(|id| self.all.get(id))
    }

    /// Checks whether a trigger may open an incident. No incident about the same subject may be
    /// open, and the last one must not be about this same failure. So after an operator has closed
    /// an incident, the check has to pass once before a new one is opened.
    pub fn can_open(&self, peer: PeerId, trigger: &Trigger) -> Result<(), Refusal> {
        match self.latest_about(peer, Subject::of(trigger)) {
            Some(same) if !same.state.is_over() => Err(Refusal::AlreadyOpen { incident: same.id }),
            // That incident only reported an unclear result. The failure itself still needs a repair.
            Some(Incident {
                state: IncidentState::Resolved,
                trigger: Trigger::Check { verdict: Verdict::Unknown, .. },
                ..
            }) => Ok(()),
            Some(same) if same.trigger.since() == trigger.since() => {
                Err(Refusal::IncidentOver { incident: same.id })
            }
            Some(_) | None => Ok(()),
        }
    }

    pub fn take_evidence(
        &mut self,
        context: &Context,
        id: IncidentId,
        evidence: &EvidenceSummary,
    ) -> Outcome {
        let incident = self.known_mut(id)?;
        // A short problem can be over before its evidence is complete.
        let is_awaited = incident.wants_evidence() && incident.evidence.is_none();
        if incident.state.is_over() && !is_awaited {
            return Err(Refusal::IncidentOver { incident: id });
        }
        if context.by != incident.evidence_taker() || evidence.taken_by != context.by {
            let why = Violation::NotEvidenceTaker;
            return Err(Refusal::NotAllowed { by: context.by, why });
        }
        if evidence.keepers.len() > CANDIDATES_MAX {
            let why = Violation::TooManyKeepers { most: CANDIDATES_MAX };
            return Err(Refusal::NotAllowed { by: context.by, why });
        }
        if incident.evidence.is_some() {
            let why = "its evidence was taken already".to_owned();
            return Err(Refusal::WrongState { incident: id, why });
        }
        incident.evidence = Some(evidence.clone());
        incident.note(context.at, context.by, Fact::EvidenceTaken);
        Ok(Effect::Done)
    }

    pub(crate) fn forget_old_incidents(&mut self, keep: u32, at: Timestamp) {
        let keep = usize::try_from(keep).unwrap_or(usize::MAX);
        while self.all.len() > keep && self.forget_oldest(at).is_some() {}
    }

    /// Drops the oldest incident that nothing depends on any more.
    pub(crate) fn forget_oldest(&mut self, at: Timestamp) -> Option<Incident> {
        let over = self.all.values().find(|incident| {
            // An attempt that may still act counts for the limits.
            let acts = incident.in_flight().is_some_and(|attempt| attempt.until > at);
            incident.state.is_over() && !acts && incident.notices_due().next().is_none()
        });
        let id = over?.id;
        self.repairing.remove(&id);
        let gone = self.all.remove(&id)?;
        let about = (gone.peer, Subject::of(&gone.trigger));
        if self.latest.get(&about) == Some(&id) {
            self.latest.remove(&about);
        }
        Some(gone)
    }

    pub(crate) fn still_open(&mut self, id: IncidentId) -> Result<&mut Incident, Refusal> {
        let incident = self.known_mut(id)?;
        if incident.state.is_over() {
            return Err(Refusal::IncidentOver { incident: id });
        }
        Ok(incident)
    }
}

/// The incident that this trigger would open.
pub(crate) fn draft(
    ledger: &Ledger,
    context: &Context,
    peer: PeerId,
    trigger: &Trigger,
) -> Result<Incident, Refusal> {
    ledger.roster.known(peer)?;
    ledger.incidents.can_open(peer, trigger)?;
    draft_beside_others(ledger, context, peer, trigger)
}

/// Like [`draft`], also if the problem has an incident already.
pub(crate) fn draft_beside_others(
    ledger: &Ledger,
    context: &Context,
    peer: PeerId,
    trigger: &Trigger,
) -> Result<Incident, Refusal> {
    let member = ledger.roster.known(peer)?;
    let job_check = trigger.check().filter(|_| trigger.is_about_job());
    let has_no_host =
        job_check.and_then(|check| ledger.documents.check(check)).is_some_and(|check| {
            !check.selector.fits(&member.labels)
                && !ledger.roster.members().any(|(_, other)| check.selector.fits(&other.labels))
        });
    match trigger {
        Trigger::Job { .. } if has_no_host => jobs::apply::job_is_due(ledger, trigger)?,
        Trigger::Check { check, .. } | Trigger::Job { check, .. } => {
            let known = ledger.documents_for(peer).check(check);
            if known.is_none_or(|check| !check.is_about(&member.info().name, &member.labels)) {
                return Err(Refusal::Misassigned {
                    why: format!("check \"{check}\" is not for this host"),
                });
            }
            jobs::apply::job_is_due(ledger, trigger)?;
        }
        Trigger::Silent { since, witnesses, .. } => {
            let is_overdue =
                trigger.is_shutdown() && member.since == *since && member.is_overdue(context.at);
            if member.status() != MemberStatus::Running && !is_overdue {
                return Err(Refusal::PeerNotRunning);
            }
            if let Some(refusal) = ledger.maintenance((peer, &member.labels), context.at) {
                return Err(refusal);
            }
            ledger.check_not_replaced(peer, context.at)?;
            if !is_overdue {
                ledger.attested(peer, context.by, witnesses)?;
            }
        }
        Trigger::Ladder { .. } => ladders::ladder_is_due(ledger, peer, trigger, context.at)?,
        Trigger::Operator { .. } | Trigger::VoterLost { .. } | Trigger::Unhandled { .. } => {}
        Trigger::Storm { silent, .. } => {
            storm_brake::apply::storm_is_due(ledger, context, peer, silent)?
        }
        Trigger::NotifierFailed { notifier, .. } => ledger.incidents.is_first_failure(notifier)?,
    }
    let plan = match trigger {
        // A neighbor must not switch on a host that someone works on. A person has to look.
        Trigger::Silent { .. } if trigger.is_shutdown() => None,
        Trigger::Job { .. } if has_no_host => None,
        Trigger::Check { .. } | Trigger::Silent { .. } | Trigger::Job { .. } => {
            ladders::ladder_plan_for_silence(ledger, peer, trigger).or_else(|| {
                ledger.documents_for(peer).runbook_for(trigger, &member.labels).cloned()
            })
        }
        Trigger::Ladder { .. } => Some(ladders::ladder_plan(ledger, trigger)?),
        // The problem is not a single host. People have to look, and neighbors wait.
        Trigger::Storm { .. }
        | Trigger::NotifierFailed { .. }
        | Trigger::VoterLost { .. }
        | Trigger::Unhandled { .. } => None,
        Trigger::Operator { runbook, .. } => {
            let known = ledger.documents_for(peer).runbook(runbook);
            let fits = known.filter(|known| known.selector.fits(&member.labels));
            let why = format!("runbook \"{runbook}\" is not for this host");
            Some(fits.cloned().ok_or(Refusal::Misassigned { why })?)
        }
    };
    let (severity, source_labels) = severity::severity_of(ledger, member, trigger, context.at);
    let check = trigger.check().and_then(|check| ledger.check_for(peer, check));
    let plugin = check.filter(|check| matches!(check.probe, Probe::Plugin(_)));
    let analysis = plugin.map(|check| check.timeout.min(ANALYSIS_MAX));
    let steps: Duration = plan
        .iter()
        .flat_map(|plan| &plan.evidence)
        .map(|step| step.timeout)
        .fold(analysis.unwrap_or_default(), Duration::saturating_add);
    let id = IncidentId(context.position.index);
    let mut incident = Incident {
        id,
        peer,
        trigger: trigger.clone(),
        severity: severity::declared_severity(ledger, peer, trigger, plan.as_ref())
            .unwrap_or(severity),
        owner: severity::declared_owner(ledger, peer, trigger, plan.as_ref()),
        source_labels,
        opened_by: context.by,
        opened_at: context.at,
        closed_at: None,
        state: IncidentState::Open,
        plan: plan.as_ref().map(Runbook::to_plan),
        revision: ledger.revision_for(peer),
        evidence: None,
        has_analysis: analysis.is_some(),
        evidence_until: if ledger.roster.is_agentless(peer) {
            // A surgeon does not collect evidence.
            context.at
        } else {
            context.at.plus(steps.saturating_add(EVIDENCE_MARGIN))
        },
        next_step_index: 0,
        attempts: Vec::new(),
        held: None,
        notices: Vec::new(),
        timeline: Vec::new(),
        next_part: Part::Act,
        not_before: None,
        all_steps_done: false,
        restarts: 0,
        approved: Default::default(),
        asked: None,
    };
    incident.note(context.at, context.by, Fact::Opened);
    Ok(incident)
}

pub(crate) fn open(
    ledger: &mut Ledger,
    context: &Context,
    peer: PeerId,
    trigger: &Trigger,
) -> Outcome {
    let incident = if trigger.is_storm() && ledger.cut_off().is_some() {
        let incident = draft_beside_others(ledger, context, peer, trigger)?;
        storm_brake::cut_off::make_way(ledger, context);
        incident
    } else {
        draft(ledger, context, peer, trigger)?
    };
    let id = ledger.incident_at(context.position.index);
    ledger.use_number(id);
    ledger.incidents.all.insert(id, Incident { id, ..incident });
    ledger.incidents.open.insert(id);
    ledger.incidents.forget_old_incidents(ledger.documents.settings().keep_incidents, context.at);
    ledger.incidents.latest.insert((peer, Subject::of(trigger)), id);
    match trigger {
        Trigger::Silent { .. } if !trigger.is_shutdown() => {
            storm_brake::apply::count_silence(ledger, context.at)
        }
        Trigger::Storm { .. } => storm_brake::apply::engage(ledger, context, id),
        Trigger::NotifierFailed { notifier, .. } => {
            notifier_failures::notify_through_others(ledger, context, id, notifier)
        }
        Trigger::Job { .. } => jobs::apply::notify_of_job(ledger, trigger, Telling::Told),
        Trigger::Unhandled { problem: protocol_records::Unhandled::Job(job), .. } => {
            jobs::apply::allow_votes(ledger, job)
        }
        Trigger::Silent { .. }
        | Trigger::Check { .. }
        | Trigger::Ladder { .. }
        | Trigger::Operator { .. }
        | Trigger::VoterLost { .. }
        | Trigger::Unhandled { .. } => {}
    }
    Ok(Effect::Opened(id))
}

pub(crate) fn hold(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    refusal: &Refusal,
) -> Outcome {
    let told = notification_routing::recipients(ledger, id);
    let incident = ledger.incidents.still_open(id)?;
    incident.is_idle()?;
    let asks = matches!(
        refusal,
        Refusal::AwaitingApproval { .. }
            | Refusal::UnknownOutcome { .. }
            | Refusal::UndoFailed { .. }
    );
    if asks {
        unbraked_by_id(ledger, id)?;
    }
    let incident = ledger.incidents.still_open(id)?;
    if incident.held.as_ref() == Some(refusal) {
        let why = "it is held back by this rule already".to_owned();
        return Err(Refusal::WrongState { incident: id, why });
    }
    if matches!(refusal, Refusal::AwaitingApproval { .. }) && !incident.has_earlier_question() {
        approvals::ask(ledger, context, id)?;
    }
    let incident = ledger.incidents.still_open(id)?;
    incident.state = IncidentState::Waiting;
    incident.held = Some(refusal.clone());
    incident.note(context.at, context.by, Fact::Held(refusal.clone()));
    let slows_down = matches!(refusal, Refusal::SlowedDown { .. }) && incident.notices.is_empty();
    if slows_down || matches!(refusal, Refusal::UnknownOutcome { .. } | Refusal::UndoFailed { .. })
    {
        notify_people(incident, context, &told, NotificationKind::Called);
    }
    Ok(Effect::Done)
}

pub(crate) fn call(ledger: &mut Ledger, context: &Context, id: IncidentId, step: u32) -> Outcome {
    unbraked_by_id(ledger, id)?;
    let incident = ledger.incidents.still_open(id)?;
    let notifier = match incident.next_step().and_then(Step::tells) {
        Some(notifier) if step == incident.next_step_index => notifier.clone(),
        Some(_) | None => {
            let why =
                format!("step {} is not a notification that is due now", step.saturating_add(1));
            return Err(Refusal::WrongState { incident: id, why });
        }
    };
    let told = ledger.incidents.all.get(&id).map(|incident| ledger.routed(&notifier, incident));
    let incident = ledger.incidents.still_open(id)?;
    incident.next_step_index += 1;
    notify_people(incident, context, &told.unwrap_or_default(), NotificationKind::Called);
    if incident.next_step().is_none() {
        incident.state = IncidentState::HandedOver;
        incident.held = None;
        let reason = "every step was tried; a person is notified".to_owned();
        incident.note(context.at, context.by, Fact::HandedOver(reason));
        repair_results::rules::count_useless(ledger, id, context.at);
    }
    Ok(Effect::Done)
}

pub(crate) fn hand_over(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    reason: &str,
) -> Outcome {
    unbraked_by_id(ledger, id)?;
    let told = notification_routing::recipients(ledger, id);
    // People are only told after the first and the last try of a start.
    let is_repeated = ledger.incidents.all.get(&id).is_some_and(|it| {
        (1..super::failed_starts::TRIES_MAX).contains(&it.restarts)
            && it.handed_over_at().is_some()
            && ledger.has_skipped_start(it)
    });
    let incident = ledger.incidents.still_open(id)?;
    incident.is_idle()?;
    if incident.state == IncidentState::HandedOver {
        let why = "a person was notified already".to_owned();
        return Err(Refusal::WrongState { incident: id, why });
    }
    incident.state = IncidentState::HandedOver;
    incident.held = None;
    incident.note(context.at, context.by, Fact::HandedOver(reason.to_owned()));
    if is_repeated {
        return Ok(Effect::Done);
    }
    // People must learn of every step that has run since they were last notified.
    let facts = incident.timeline.iter().rev().map(|line| &line.fact);
    let mut since_last_step = facts.take_while(|fact| !matches!(fact, Fact::Assigned(_)));
    let is_known = since_last_step.any(|fact| matches!(fact, Fact::Called(_)));
    if !(is_known && incident.calls_by_itself()) {
        notify_people(incident, context, &told, NotificationKind::Called);
    }
    repair_results::rules::count_useless(ledger, id, context.at);
    Ok(Effect::Done)
}

fn unbraked_by_id(ledger: &Ledger, id: IncidentId) -> Result<(), Refusal> {
    ledger.incidents.all.get(&id).map_or(Ok(()), |incident| ledger.check_brake(incident))
}

pub(crate) fn skip_step(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    step: u32,
    refusal: &Refusal,
) -> Outcome {
    let incident = ledger.incidents.known(id)?;
    let wrong = |why: &str| Refusal::WrongState { incident: id, why: why.to_owned() };
    let due = incident.next_step_index == step && incident.next_part == Part::Act;
    // Only the leader knows which hosts it hears.
    let nobody = matches!(refusal, Refusal::NoWorker { .. })
        && incident
            .next_step()
            .is_some_and(|step| step.is_for_some_neighbors() || incident.needs_the_host_back(step));
    let returning = matches!(refusal, Refusal::Returning { .. }) && incident.trigger.is_silence();
    // Only the affected host knows whether it has something to undo, and whether a restart could help.
    let is_needless = incident.next_step().is_some_and(|step| {
        (ledger.has(Feature::Changes) && step.is_undo())
            || (ledger.has(Feature::Serving) && step.is_restart())
            || ledger.may_skip_start(step)
    });
    let seen = nobody || returning || is_needless;
    if !due || (!seen && repair_rules::passed_over(ledger, incident, context.at).is_ok()) {
        return Err(wrong("no rule allows this step to be skipped"));
    }
    let incident = ledger.incidents.still_open(id)?;
    if incident.in_flight().is_some() {
        return Err(wrong("an attempt is under way"));
    }
    (incident.next_step_index, incident.all_steps_done) = incident.place_after(step, false);
    incident.held = None;
    incident.note(context.at, context.by, Fact::Skipped(step, refusal.clone()));
    Ok(Effect::Done)
}

/// Goes back to the first step: as often as a ladder allows, or to try a failed start again.
pub(crate) fn restart(ledger: &mut Ledger, context: &Context, id: IncidentId) -> Outcome {
    let wrong = |why: &str| Refusal::WrongState { incident: id, why: why.to_owned() };
    let incident = ledger.incidents.known(id)?;
    // Only the leader sees whether something has recovered.
    let is_due = ledger.next_start_at(incident, true).is_some_and(|due| due <= context.at);
    if !is_due && !ledger.documents.may_restart(incident) {
        return Err(wrong("the ladder may not be started again now"));
    }
    let incident = ledger.incidents.still_open(id)?;
    if is_due && incident.state == IncidentState::HandedOver {
        (incident.state, incident.asked) = (IncidentState::Open, None);
    }
    incident.restarts += 1;
    incident.next_step_index = 0;
    incident.all_steps_done = false;
    incident.held = None;
    incident.note(context.at, context.by, Fact::Restarted);
    Ok(Effect::Done)
}

/// Whether an incident reaches all people whom a further trigger on its host would reach, with the same urgency.
pub fn reaches_people_of(ledger: &Ledger, incident: &Incident, trigger: &Trigger) -> bool {
    let context =
        Context { position: ledger.position(), at: ledger.last_at(), by: incident.opened_by };
    draft_beside_others(ledger, &context, incident.peer, trigger).is_ok_and(|other| {
        (other.severity, &other.owner) == (incident.severity, &incident.owner)
            && recipients_of(ledger, &other).is_subset(&recipients_of(ledger, incident))
    })
}
