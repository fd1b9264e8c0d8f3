//! Decides which hosts an approval covers, and lets one of them go first.

use super::Question;
use crate::{
    Ledger,
    incident::{Attempt, Incident},
    outcome::Context,
};
use protocol_formats::attempts::Declined;
use protocol_types::{
    id::IncidentId,
    incident_state::IncidentState,
    outcome::{Outcome, Part},
    refusal::Refusal,
    shared_change::EditId,
    time::Timestamp,
};
use std::collections::BTreeSet;

/// The open questions about one change.
#[derive(Debug, Clone)]
pub struct SharedUndo<'a> {
    pub edit: EditId,
    /// One for each other host, oldest question first.
    pub earlier: Vec<&'a Incident>,
    /// The approval names this one.
    pub last: &'a Incident,
}

impl<'a> SharedUndo<'a> {
    pub fn incidents(&self) -> impl Iterator<Item = &'a Incident> {
        self.earlier.iter().copied().chain([self.last])
    }
}

#[derive(Clone, Copy)]
struct Asked<'a> {
    incident: &'a Incident,
    question: Question,
}

impl<'a> Asked<'a> {
    fn is_open(self, at: Timestamp) -> bool {
        let asked = self.incident.asked.filter(|_| !self.incident.state.is_over());
        asked.is_some_and(|it| it.step == self.question.step && at <= it.until)
    }

    /// The nonce of its order.
    fn approval(self) -> Option<u64> {
        self.incident.approved.get(&self.question.step).map(|it| it.order.nonce)
    }

    fn attempt(self) -> Option<&'a Attempt> {
        let mut all = self.incident.attempts.iter();
        all.rfind(|it| it.step == self.question.step && it.part == Part::Act)
    }

    /// `None` if nothing is known yet, or if the host has declined.
    fn has_helped(self) -> Option<bool> {
        let attempt = self.attempt()?;
        let has_declined = attempt.report.as_ref().and_then(Declined::of).is_some();
        let outcome = attempt.outcome().filter(|it| *it != Outcome::Refused && !has_declined);
        outcome.map(|it| it == Outcome::Succeeded)
    }
}

fn asked(ledger: &Ledger, id: IncidentId) -> Option<Asked<'_>> {
    let question = *ledger.undo_questions.get(&id)?;
    Some(Asked { incident: ledger.incidents.all.get(&id)?, question })
}

/// All incidents with the change of this one, including itself.
fn with_same_edit(ledger: &Ledger, id: IncidentId) -> impl Iterator<Item = Asked<'_>> {
    asked(ledger, id).into_iter().flat_map(move |own| {
        let all = ledger.undo_questions.iter();
        all.filter(move |(_, it)| it.edit == own.question.edit)
            .filter_map(|(id, _)| asked(ledger, *id))
            .filter(move |it| it.incident.owner == own.incident.owner)
    })
}

fn with_same_approval(ledger: &Ledger, id: IncidentId) -> impl Iterator<Item = Asked<'_>> {
    let approval = asked(ledger, id).and_then(Asked::approval).into_iter();
    approval.flat_map(move |own| {
        with_same_edit(ledger, id).filter(move |it| it.approval() == Some(own))
    })
}

/// The first open question of each host, oldest first. A host with an answer needs no second one.
fn open_questions(ledger: &Ledger, id: IncidentId, at: Timestamp) -> Vec<Asked<'_>> {
    let all = with_same_edit(ledger, id).filter(|it| !it.incident.state.is_over());
    let (mut open, answered): (Vec<_>, Vec<_>) = all.partition(|it| it.is_open(at));
    let answered = answered
        .iter()
        .filter(|it| it.approval().is_some() || it.incident.state == IncidentState::HandedOver);
    let mut hosts = BTreeSet::from_iter(answered.map(|it| it.incident.peer));
    open.sort_by_key(|it| it.question.index);
    open.retain(|it| hosts.insert(it.incident.peer));
    open
}

impl Ledger {
    /// The place in the log of an incident's latest question about an undo, and its change.
    pub fn undo_question(&self, id: IncidentId) -> Option<(u64, EditId)> {
        self.undo_questions.get(&id).map(|it| (it.index, it.edit))
    }

    /// The questions that an approval of this incident's change covers.
    pub fn undo_up_to(&self, id: IncidentId, at: Timestamp) -> Option<SharedUndo<'_>> {
        let Asked { incident: last, question } = asked(self, id).filter(|it| it.is_open(at))?;
        let mut earlier = open_questions(self, id, at);
        earlier.retain(|it| it.question.index < question.index && it.incident.peer != last.peer);
        let earlier = earlier.iter().map(|it| it.incident).collect();
        Some(SharedUndo { edit: question.edit, earlier, last })
    }

    /// Likewise, up to the latest question about that change. The person must have been `shown` it.
    pub fn undo_everywhere(
        &self,
        id: IncidentId,
        shown: Option<EditId>,
        at: Timestamp,
    ) -> Option<SharedUndo<'_>> {
        asked(self, id).filter(|it| it.is_open(at) && Some(it.question.edit) == shown)?;
        self.undo_up_to(open_questions(self, id, at).last()?.incident.id, at)
    }

    /// The open incidents in which undoing the change of this one has not helped.
    pub fn useless_undos(&self, id: IncidentId) -> impl Iterator<Item = &Incident> {
        let useless = with_same_edit(self, id).filter(|it| it.has_helped() == Some(false));
        useless.map(|it| it.incident).filter(|it| !it.state.is_over())
    }

    /// Whether an approved undo of this incident's change is still to end another incident.
    pub fn is_undo_spreading(&self, id: IncidentId) -> bool {
        with_same_edit(self, id).any(|it| {
            let has_ended = it.attempt().and_then(Attempt::outcome).is_some();
            it.approval().is_some()
                && !it.incident.state.is_over()
                && (!has_ended || it.has_helped() == Some(true))
        })
    }
}

/// Call it after a new question. Without a change, it only forgets the earlier question about that step.
pub(crate) fn record_question(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    edit: Option<EditId>,
) {
    let (incidents, questions) = (&ledger.incidents.all, &mut ledger.undo_questions);
    let incident = incidents.get(&id).filter(|it| it.asks_for_undo());
    let Some(step) = incident.and_then(|it| Some(it.asked?.step)) else { return };
    questions.remove(&id);
    // Thousands of hosts can ask at once.
    if questions.len().is_power_of_two() {
        let is_open = |id| incidents.get(id).is_some_and(|it| !it.state.is_over());
        let open = BTreeSet::from_iter(
            questions.iter().filter(|(id, _)| is_open(*id)).map(|(_, it)| it.edit),
        );
        questions.retain(|id, it| open.contains(&it.edit) && incidents.contains_key(id));
    }
    questions.extend(edit.map(|edit| (id, Question { index: context.position.index, edit, step })));
}

/// After a denial, no approval for other hosts may reach this one through another of its incidents.
pub(crate) fn leave_host_out(ledger: &mut Ledger, id: IncidentId) {
    let peer = asked(ledger, id).map(|it| it.incident.peer);
    let own = with_same_edit(ledger, id)
        .filter(|it| Some(it.incident.peer) == peer && it.approval().is_none());
    for other in Vec::from_iter(own.map(|it| it.incident.id).filter(|other| *other != id)) {
        ledger.undo_questions.remove(&other);
    }
}

/// Until the undo has helped on one host, only one host tries it.
pub(crate) fn check_first_host(
    ledger: &Ledger,
    incident: &Incident,
    at: Timestamp,
) -> Result<(), Refusal> {
    let all = || with_same_approval(ledger, incident.id);
    if !incident.next_step().is_some_and(|it| it.is_undo())
        || all().any(|it| it.has_helped() == Some(true))
    {
        return Ok(());
    }
    let first = all().find_map(|it| {
        // No one gives up the attempt of a closed incident.
        let may_act = |one: &&Attempt| {
            one.outcome().is_none() && (at <= one.until || !it.incident.state.is_over())
        };
        Some((it.incident.id, it.attempt().filter(may_act)?))
    });
    first.map_or(Ok(()), |(incident, one)| {
        Err(Refusal::AttemptUnderWay { incident, attempt: one.number, until: one.until })
    })
}

/// Call it after the end of an attempt. If the undo has not helped, the hosts that have not begun ask again.
pub(crate) fn stop_if_useless(ledger: &mut Ledger, id: IncidentId) {
    if asked(ledger, id).and_then(Asked::has_helped) != Some(false) {
        return;
    }
    let waiting = with_same_approval(ledger, id)
        .filter(|it| it.attempt().is_none_or(|it| it.outcome() == Some(Outcome::Refused)));
    for (id, step) in Vec::from_iter(waiting.map(|it| (it.incident.id, it.question.step))) {
        if let Ok(incident) = ledger.incidents.still_open(id) {
            incident.approved.remove(&step);
        }
    }
}
