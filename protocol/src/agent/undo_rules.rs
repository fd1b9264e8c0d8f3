//! When a step is skipped as useless, and which change an approval names.

use super::{Agent, WorkOrder, context::AgentContext, leader::notification_facts::Content};
use crate::{
    agent::standing_approvals::repair_claim,
    document::{
        Probe,
        repair::{RepairAction, is_for_backend},
    },
    formats::{orders, records::limited_to},
    ledger::{
        incident::{Incident, NotificationKind},
        repair_rules,
    },
    record::{Record, operator_command::Approval},
    story::Lines,
    types::{
        healing::Relief,
        id::{Labels, Name, PeerId},
        refusal::Refusal,
        report::Server,
        time::{Now, Timestamp},
    },
};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const NOTHING_TO_UNDO: &str = "no change was found that could be undone";
const SEARCHING: &str = "the host is busy, and still looks for a change that could be undone";
const SURVEYING: &str = "the host still looks for what fills the disk";
const NOTHING_TO_CLEAN: &str = "no logs or unused images would make enough room";
const NOTHING_TO_BLOCK: &str = "no few addresses flood it";
const LACKS_ROOM: &str = "its disk is full";

impl AgentContext {
    /// Goes back to an undo that was skipped or declined, if the host has found another change since.
    pub(super) fn offer_late_undo(&self, incident: &Incident) -> Option<Record> {
        let has_other_edit = || {
            let asked = self.ledger.undo_question(incident.id).map(|(_, edit)| edit);
            asked.zip(self.details_of(incident).edit).is_some_and(|(old, new)| old != new)
        };
        let is_due = (self.ledger.skipped_undo(incident).is_some()
            || (self.ledger.declined_undo(incident).is_some() && has_other_edit()))
            && self.details_of(incident).can_undo;
        let restart = Record::Restarted { incident: incident.id, is_for_undo: true };
        is_due.then(|| limited_to(restart, self.ledger.format()))
    }

    /// Adds its change to a question about an undo, and its claim to a step that no person has approved.
    pub(super) fn with_edit(&self, incident: &Incident, mut record: Record) -> Record {
        if let Record::Held { refusal: Refusal::AwaitingApproval { .. }, edit, .. } = &mut record
            && incident.next_step().is_some_and(|it| it.is_undo() && it.approve.is_some())
        {
            *edit = self.details_of(incident).edit;
        } else if let Record::Assigned { claim, .. } = &mut record {
            *claim = repair_claim(self, incident);
        }
        limited_to(record, self.ledger.format())
    }

    /// Skips a step that the host knows to be useless, so that no one is asked for it.
    pub(super) fn skip_useless(
        &self,
        incident: &Incident,
        at: Timestamp,
    ) -> Option<Result<Record, Refusal>> {
        let step = incident.next_step_index;
        let was_asked = incident.asked.is_some_and(|it| it.step == step)
            || incident.approved.contains_key(&step);
        let (next, details) =
            (incident.next_step().filter(|_| !was_asked)?, self.details_of(incident));
        let lacks_undo = next.is_undo() && !details.can_undo;
        let needs_target = is_for_backend(next) || (next.is_restart() && details.fails_visitors);
        // A new agent can report its lost step before the first result of the check.
        let lacks_result = is_for_backend(next)
            && incident
                .trigger
                .check()
                .is_some_and(|it| self.view.check(incident.peer, it).is_none());
        if (details.is_searching || lacks_result)
            && (lacks_undo || (needs_target && details.restart_of.is_empty()))
        {
            return Some(Err(Refusal::LocalPolicy { why: SEARCHING.to_owned() }));
        }
        let why = match (next.repair().map(|it| it.action), details.relief) {
            _ if lacks_undo => NOTHING_TO_UNDO.to_owned(),
            (Some(RepairAction::Cleanup), Some(Relief::Cleanup { .. }))
            | (Some(RepairAction::Block), Some(Relief::Block)) => return None,
            (Some(RepairAction::Cleanup | RepairAction::Block), _) if next.approve.is_none() => {
                return None;
            }
            (Some(RepairAction::Cleanup), _) if details.is_searching => {
                return Some(Err(Refusal::LocalPolicy { why: SURVEYING.to_owned() }));
            }
            (Some(RepairAction::Cleanup), _) => NOTHING_TO_CLEAN.to_owned(),
            (Some(RepairAction::Block), _) => NOTHING_TO_BLOCK.to_owned(),
            (Some(RepairAction::Start | RepairAction::Restart), _)
                if next.approve.is_some() && self.waits_for_room(incident, at) =>
            {
                return Some(Err(Refusal::LocalPolicy { why: LACKS_ROOM.to_owned() }));
            }
            _ => self.why_no_restart(incident, next, &details, at)?,
        };
        // Without a further step, people would be notified now.
        if let Err(refusal @ Refusal::Maintenance { .. }) =
            repair_rules::may_notify(&self.ledger, incident, at)
        {
            return Some(Err(refusal));
        }
        let refusal = Refusal::LocalPolicy { why };
        Some(Ok(Record::Skipped { incident: incident.id, step, refusal }))
    }
}

impl Agent {
    /// The digest in the approval of this very step. The leader can't choose it, because it is signed.
    pub fn approved_change(&self, order: &WorkOrder) -> Option<String> {
        let (context, incident) = (&self.context, self.incident_of_step(order.incident)?);
        let place = incident.attempts.iter().find(|one| one.number == order.attempt)?.step;
        let (rule, signed) =
            (incident.step(place)?.approve.as_ref()?, incident.approved.get(&place)?);
        let Approval { incident: id, host, step, change, .. } =
            orders::approval(&signed.order.action)?;
        let none = BTreeMap::new();
        let browsers = if rule.command_line { &none } else { &context.browsers };
        let is_own = (id, step, host.as_str()) == (incident.id, place, context.info.name.as_str());
        let is_valid = (is_own || context.is_shared_approval(incident, place, signed))
            && (signed.has_approvers(&context.trust, browsers)
                || context.is_chat_approval(signed, incident.step(place)));
        change.filter(|_| is_valid)
    }

    /// A host to compare with: it is up, and its service passes this check.
    pub fn healthy_peer(&self, check: &Name) -> Option<PeerId> {
        let (labels, running) = (self.context.labels(), self.ledger().roster().running());
        let healthy = running
            .filter(|(peer, _)| *peer != self.info().id && self.context.is_proven(*peer, check));
        let likeness =
            |other: &Labels| other.iter().filter(|(key, it)| labels.get(*key) == Some(it)).count();
        healthy.max_by_key(|(_, member)| likeness(&member.labels)).map(|(peer, _)| peer)
    }

    /// Whether the host of this incident may know its cause: it is about a service, a disk or the memory, and that host is up.
    pub fn may_have_diagnosis(&self, incident: &Incident) -> bool {
        let ledger = self.ledger();
        let check = incident.trigger.check().and_then(|name| ledger.check_for(incident.peer, name));
        let is_local = check.is_some_and(|check| {
            let is_about_host = matches!(check.probe, Probe::Disk(_) | Probe::Memory(_))
                || check.probe.is_learned();
            check.from.is_none() && (is_about_host || check.service.is_some())
        });
        is_local
            && !ledger.roster().is_agentless(incident.peer)
            && (incident.peer == self.info().id
                || self.view().is_alive(incident.peer) != Some(false))
    }

    /// The other host of the mesh that runs this server, with its name, if it is up.
    pub fn host_of_server(&self, server: &Server) -> Option<(PeerId, String)> {
        let mut others =
            self.ledger().roster().running().filter(|(peer, _)| *peer != self.info().id);
        let (peer, member) = others.find(|(peer, _)| self.context.is_host(*peer, &server.host))?;
        (self.view().is_alive(peer) != Some(false)).then(|| (peer, member.info().name.to_string()))
    }

    /// Tells those who already know of this incident, unless their notifier wants no quotes.
    pub fn tell_late_cause(&mut self, now: Now, incident: &Incident, cause: &str) {
        let (context, id, at) = (&self.context, incident.id, self.log_now(now));
        let calls = incident.notices.iter().filter(|it| {
            it.news.is_call()
                && it.done.as_ref().is_some_and(|(_, delivered, _)| delivered.may_be())
        });
        let mut told = BTreeSet::from_iter(calls.map(|it| it.notifier.clone()));
        told.retain(|notifier| context.ledger.documents().quotes(notifier));
        if told.is_empty() || repair_rules::may_notify(&context.ledger, incident, at).is_err() {
            return;
        }
        let host = &context.info.name;
        let lines = Lines::of(format!("{host}: a cause of {id} was found"), cause, String::new());
        let content = Content {
            number: 0,
            news: NotificationKind::Recurring,
            about: "late-cause",
            problem: format!("{host}/cause-of-{id}"),
            title: lines.title.clone(),
            text: lines.text(),
            lines: Some(lines),
            explain: format!("hearten incident explain {id}"),
        };
        self.notes.add_for(told, context, now, &content.problem, &content);
    }
}
