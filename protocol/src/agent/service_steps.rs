//! Gives the steps of recipes the approvals and pauses from the ledger, and a way to notify people.

use super::{Agent, WorkOrder, leader::notification_facts::Content};
use crate::{
    internal::LocalStart,
    ledger::incident::{Fact, NotificationKind},
    record::pause::PauseSource,
    service::Circumstances,
    types::{
        id::IncidentId,
        refusal::Refusal,
        time::{Now, Timestamp},
    },
};
use std::time::Duration;

#[doc(hidden)]
impl Agent {
    /// The circumstances that the ledger knows, for a service that has been down for this time.
    pub fn circumstances(&self, now: Now, order: &WorkOrder, down_for: Duration) -> Circumstances {
        let incident = self.incident_of_step(order.incident);
        let step = incident.and_then(|incident| {
            incident.step(incident.attempts.iter().find(|one| one.number == order.attempt)?.step)
        });
        // The ledger keeps the latest pause of each source, also after its end.
        // Without a quorum, it lacks the latest ones.
        let logged = self.ledger().pauses_of(self.info().id, Timestamp::default());
        let mut pauses = logged.chain(self.context.ended_pauses(self.info().id, self.log_now(now)));
        let mut timeline = incident.into_iter().flat_map(|incident| &incident.timeline);
        let was_paused = pauses.any(|(pause, until)| {
            pause.source != PauseSource::Apt && until.plus(down_for) > self.log_now(now)
        }) || timeline
            .any(|line| matches!(line.fact, Fact::Held(Refusal::Maintenance { .. })));
        // With `mode = "ask"`, a person has only approved the careful step. The caller narrows a standing approval.
        let is_approved = step.is_some_and(|step| step.approve.is_some());
        Circumstances { is_approved, down_for, was_paused, ..Circumstances::default() }
    }

    /// Notifies people of a start that has worked, but may have run a job again, or loaded an edit.
    pub fn send_repair_note(&mut self, now: Now, incident: IncidentId, note: &str) {
        let host = &self.context.info.name;
        let (text, explain) = if LocalStart::is_local_id(incident) {
            (format!("{host}: {note}"), "hearten status".to_owned())
        } else {
            (format!("{host}: {note} ({incident})"), format!("hearten incident explain {incident}"))
        };
        let content = Content {
            number: 0,
            news: NotificationKind::Repaired,
            about: "service-started",
            problem: format!("{host}/service-started/{incident}"),
            title: format!("{host}: a crashed service was started"),
            text,
            explain,
        };
        self.notes.add(&self.context, now, note, &content);
    }
}

pub(crate) mod internal {
    use super::{Agent, Content, NotificationKind, Now};

    /// Whether the documents let `revive` and `heal` do more than `start` and `restart`.
    pub fn may_heal(agent: &Agent) -> bool {
        agent.context.signed_settings().is_none_or(|it| !it.ask_before_healing)
    }

    /// A step that has waited asks this again before it acts.
    pub fn is_free_to_act(agent: &Agent, now: Now) -> bool {
        agent.ledger().frozen().is_none() && agent.pauses_of(agent.info().id, now).is_empty()
    }

    /// For crashes that no incident has seen, because the manager was faster. `summary` follows the name of the service.
    pub fn warn_of_crashes(agent: &mut Agent, now: Now, service: &str, summary: &str) {
        let host = &agent.context.info.name;
        let title = format!("{service} crashes again and again on {host}");
        let content = Content {
            number: 0,
            news: NotificationKind::Recurring,
            about: "recurring-crash",
            problem: format!("{host}/recurring-crash/{service}"),
            text: format!(
                "{title}: it {summary}. No further warning follows, so look for the cause."
            ),
            title,
            explain: format!("hearten host show {host}"),
        };
        agent.notes.add(&agent.context, now, &content.problem, &content);
    }
}
