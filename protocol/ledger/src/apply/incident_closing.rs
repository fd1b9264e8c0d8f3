//! Applies records that end incidents: resolved, closed by an operator, or ended with their storm.

use crate::{
    Ledger,
    apply::notification_routing,
    incident::{Fact, Incident, Notice, NotificationKind, Reboot},
    incident_store::{IncidentStore, step_on_peer},
    jobs::{self, Telling},
    outcome::{Context, Effect, Outcome},
    repair_results, storm_brake,
};
use protocol_records::{DeliveryStatus, Trigger};
use protocol_types::feature::Feature;
use protocol_types::{
    id::{IncidentId, Name},
    incident_state::IncidentState,
    time::Timestamp,
};
use std::collections::BTreeSet;

/// The delivery detail of a notification that was not sent before its incident ended.
pub const OVER: &str = "not sent: the incident is over";

/// Likewise if its notifier had refused it. The end of the incident then tells the whole story.
pub const MISSED: &str = "not delivered: the incident is over";

/// A host that is back from an ordered reboot settles only this long. Its services may need a repair.
const SERVICES_START: std::time::Duration = std::time::Duration::from_secs(60);

pub(crate) fn resolve(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    trigger: &str,
) -> Outcome {
    storm_brake::apply::calmed(ledger, id, context.at)?;
    if storm_brake::cut_off::keeps_holding(ledger, id) {
        return Ok(Effect::Done);
    }
    let credits_success = ledger.has(Feature::TimeToStart);
    let is_exact = ledger.has(Feature::Changes);
    let incident = ledger.incidents.still_open(id)?;
    incident.is_idle()?;
    incident.note(context.at, context.by, Fact::Resolved(trigger.to_owned()));
    let in_time = incident.state != IncidentState::HandedOver;
    let succeeded = incident.repaired_by().is_some()
        && !incident.ended_half_way()
        && !incident.has_booted_since_step()
        && ledger.roster.member(incident.peer).is_some();
    // A slow service can recover after the last step. That step must run again next time.
    let has_helped = if credits_success { succeeded } else { in_time };
    let helped = step_on_peer(incident).filter(|_| has_helped);
    let rival = incident.rival_step(context.at).filter(|_| is_exact);
    let rival = rival.zip(helped.clone());
    let rival = rival.map(|(step, (runbook, _, peer))| (runbook, step.name.clone(), peer));
    let is_back = matches!(incident.trigger, Trigger::Operator { .. })
        && incident.last_attempt().is_some_and(|last| matches!(last.reboot, Reboot::Seen(_)));
    let peer = incident.peer;
    let repaired = helped.is_some() && in_time && incident.repaired_by().is_some();
    crate::standing_approvals::rules::record_end(ledger, id);
    let reported = ledger.incidents.all.get(&id).filter(|_| repaired);
    let reported = reported
        .map(|incident| notification_routing::recipients_of_repair(ledger, incident))
        .unwrap_or_default();
    end(ledger, id, context.at, IncidentState::Resolved);
    if is_back && ledger.has(Feature::FleetCommands) {
        let settling = ledger.incidents.settling.entry(peer);
        settling.and_modify(|until| *until = context.at.plus(SERVICES_START).min(*until));
    }
    for notifier in reported {
        if let Some(incident) = ledger.incidents.all.get_mut(&id) {
            incident.give_notice(context.at, notifier, NotificationKind::Repaired);
        }
    }
    if let Some(key) = rival {
        ledger.incidents.memory.helped(&key, id);
    }
    if let Some(key) = helped {
        ledger.incidents.memory.helped(&key, id);
        repair_results::rules::count_helpful(ledger, id, context.at);
    }
    // If the job still has the problem, it has to be reported again. But who removes its host knows why it is missed.
    let trigger = ledger.incidents.all.get(&id).map(|incident| incident.trigger.clone());
    if let Some(trigger) = trigger {
        let is_known = ledger.has(Feature::TrueMessages)
            && jobs::apply::has_lost_own_host(ledger, &trigger, peer);
        let telling = if is_known { Telling::Closed } else { Telling::Anew };
        jobs::apply::notify_of_job(ledger, &trigger, telling);
    }
    Ok(Effect::Done)
}

pub(crate) fn close(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    reason: &str,
) -> Outcome {
    let was_cut_off = ledger.cut_off.take_if(|known| known.storm == id).is_some();
    if was_cut_off || ledger.brake.is_some_and(|brake| brake.incident == Some(id)) {
        // Closing the incident of a storm releases the brake, as `hearten unfreeze` does.
        ledger.brake = None;
        ledger.storm_reset_at = context.at;
        super::ladders::rebuild_lost_ladders(ledger);
    }
    let incident = ledger.incidents.still_open(id)?;
    incident.note(context.at, context.by, Fact::Closed(reason.to_owned()));
    let trigger = incident.trigger.clone();
    end(ledger, id, context.at, IncidentState::Closed);
    jobs::apply::notify_of_job(ledger, &trigger, Telling::Closed);
    // A running attempt continues. Its host counts as under repair until the attempt has ended
    // or can no longer act.
    let incidents = &ledger.incidents.all;
    ledger
        .incidents
        .repairing
        .retain(|id| incidents.get(id).is_some_and(|i| counts_at(i, context.at)));
    Ok(Effect::Done)
}

/// Resolves the incident of a storm because an operator unfroze the mesh.
pub(crate) fn end_storm(ledger: &mut Ledger, context: &Context, id: IncidentId) {
    let Ok(incident) = ledger.incidents.still_open(id) else { return };
    let trigger = "an operator allowed neighbors to act again".to_owned();
    incident.note(context.at, context.by, Fact::Resolved(trigger));
    end(ledger, id, context.at, IncidentState::Resolved);
    ledger.incidents.index_incident(id);
}

/// Ends an incident, and notifies everyone who may have heard of it.
pub(crate) fn end(ledger: &mut Ledger, id: IncidentId, at: Timestamp, state: IncidentState) {
    ledger.incidents.open.remove(&id);
    ledger.incidents.end_rollout(id);
    let Some(incident) = ledger.incidents.all.get(&id) else { return };
    let waits = |notice: &&Notice| {
        notice.done.is_none() && !ledger.documents.may_be_out(notice, incident, at)
    };
    let unsent: BTreeSet<u32> =
        incident.notices.iter().filter(waits).map(|notice| notice.number).collect();
    let silent = ledger.documents.without_recovery();
    let Some(incident) = ledger.incidents.all.get_mut(&id) else { return };
    incident.state = state;
    incident.closed_at = Some(at);
    incident.held = None;
    let mut reported = BTreeSet::new();
    for notice in &mut incident.notices {
        match &notice.done {
            Some((_, delivered, _)) if delivered.may_be() => {
                reported.insert(notice.notifier.clone());
            }
            None if unsent.contains(&notice.number) => {
                notice.done = Some((at, DeliveryStatus::No, OVER.to_owned()));
            }
            // A notification that may already have been sent stays due until a leader records
            // its result.
            Some(_) | None => {}
        }
    }
    for notifier in reported.difference(&silent).cloned() {
        incident.tell_the_end(at, notifier);
    }
    // Closed incidents are most of the ledger.
    incident.attempts.shrink_to_fit();
    incident.notices.shrink_to_fit();
    incident.timeline.shrink_to_fit();
}

impl Incident {
    pub(crate) fn tell_the_end(&mut self, at: Timestamp, notifier: Name) {
        let is_closed = self.state == IncidentState::Closed;
        let news = if is_closed { NotificationKind::Closed } else { NotificationKind::Resolved };
        self.give_notice(at, notifier, news);
    }
}

impl IncidentStore {
    /// The incidents whose targets are under repair. A closed incident counts while its attempt may
    /// still act.
    pub(crate) fn under_repair(&self, at: Timestamp) -> impl Iterator<Item = &Incident> {
        self.repairing
            .iter()
            .filter_map(|id| self.all.get(id))
            .filter(move |incident| counts_at(incident, at))
    }
}

fn counts_at(incident: &Incident, at: Timestamp) -> bool {
    if incident.state.is_over() {
        incident.in_flight().is_some_and(|attempt| attempt.until > at)
    } else {
        incident.is_under_repair()
    }
}
