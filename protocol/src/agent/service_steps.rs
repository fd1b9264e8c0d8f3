//! Gives the steps of recipes the approvals and pauses from the ledger, and a way to notify people.

use super::{Agent, WorkOrder, leader::notification_facts::Content};
use crate::{
    ledger::incident::{Fact, NotificationKind},
    record::pause::PauseSource,
    story::{Lines, short_name},
    types::{
        refusal::Refusal,
        time::{Now, Timestamp},
    },
};
use std::time::Duration;

impl Agent {
    /// Whether this step has waited for an approval. With `mode = "ask"`, a person has only approved the careful step.
    pub fn has_approval(&self, order: &WorkOrder) -> bool {
        let step = self.incident_of_step(order.incident).and_then(|incident| {
            incident.step(incident.attempts.iter().find(|one| one.number == order.attempt)?.step)
        });
        step.is_some_and(|step| step.approve.is_some())
    }

    /// Whether a person has paused the host, or started maintenance, since the end of a service.
    pub fn was_paused(&self, now: Now, order: &WorkOrder, down_for: Duration) -> bool {
        let incident = self.incident_of_step(order.incident);
        // The ledger keeps the latest pause of each source, also after its end.
        // Without a quorum, it lacks the latest ones.
        let logged = self.ledger().pauses_of(self.info().id, Timestamp::default());
        let mut pauses = logged.chain(self.context.ended_pauses(self.info().id, self.log_now(now)));
        let mut timeline = incident.into_iter().flat_map(|incident| &incident.timeline);
        pauses.any(|(pause, until)| {
            pause.source != PauseSource::Apt && until.plus(down_for) > self.log_now(now)
        }) || timeline.any(|line| matches!(line.fact, Fact::Held(Refusal::Maintenance { .. })))
    }
}

/// Whether the documents let `revive` and `heal` do more than `start` and `restart`.
pub fn may_heal(agent: &Agent) -> bool {
    agent.context.signed_settings().is_none_or(|it| !it.ask_before_healing)
}

/// For crashes that no incident has seen, because the manager was faster. `summary` follows the name of the service.
pub fn warn_of_crashes(agent: &mut Agent, now: Now, service: &str, summary: &str) {
    let host = &agent.context.info.name;
    let lines = Lines::of(
        format!("{} crashes again and again on {host}", short_name(service)),
        &format!("It {summary}"),
        "No further warning follows, so look for the cause.".to_owned(),
    );
    let content = Content {
        number: 0,
        news: NotificationKind::Recurring,
        about: "recurring-crash",
        problem: format!("{host}/recurring-crash/{service}"),
        text: lines.text(),
        title: lines.title.clone(),
        lines: Some(lines),
        explain: format!("hearten host show {host}"),
    };
    agent.notes.add(&agent.context, now, &content.problem, &content);
}
