//! Gives an outage one incident, one question and one end.
//!
//! The host says which of its failing checks belong together. A further check only gets an incident if it has a better
//! repair, or concerns other people. Checks with runbooks of users are left out of all this.

use crate::{
    agent::context::AgentContext,
    document::{
        Severity, Step,
        repair::{heals_unasked, is_for_backend},
    },
    ledger::{
        apply::incident_lifecycle::reaches_people_of,
        first_restart::has_restarted_unasked,
        incident::{Incident, Notice, NotificationKind, Subject},
    },
    record::Trigger,
    types::{
        healing::Relief,
        id::{IncidentId, Name, PeerId},
        incident_state::IncidentState,
        refusal::Refusal,
        report::{OutagePart, SharedCause},
        service_status::ServiceStatus,
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::time::Duration;

/// No message goes out for this long while an automatic repair is due or under way.
const REPAIRED_WITHIN: Duration = Duration::from_secs(120);
/// After the search for signs of work, systemd can take 90 seconds to stop a deadlocked server.
const HEALED_WITHIN: Duration = Duration::from_secs(200);
/// The check of a backend finds it frozen within this time.
const FROZEN_WITHIN: Duration = Duration::from_secs(20);
/// The client of a backend that hangs often fails first. The checks of that backend follow within this time.
const CAUSE_REPORTED_WITHIN: Duration = Duration::from_secs(60);
/// A quiet message can wait so long for a site that would make it a loud one.
const GROWS_WITHIN: Duration = Duration::from_secs(10);
/// The rest of an outage has this time to recover after one of its incidents is resolved.
const FOLLOWS_WITHIN: Duration = Duration::from_secs(60);

/// An agent runs each check within this time after its start.
const REPORTED_WITHIN: Duration = Duration::from_secs(20);

/// What an incident can do about its outage, the least first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Offer {
    Nothing,
    /// The cause lies in another service.
    RestartOfUser,
    RestartOfCause,
    /// Or the block of a flood. Both remove the cause.
    Undo,
    /// A step runs, or has just helped.
    Repair,
}

/// The incidents of one host that can speak for their outages, each with the number of its outage.
pub(crate) type Speakers<'a> = Vec<(u64, &'a Incident)>;

impl AgentContext {
    /// `None` unless the check and its runbook have the form of a recipe.
    pub(crate) fn outage_of(&self, peer: PeerId, check: &Name) -> Option<OutagePart> {
        let part = check.item().and_then(|_| self.view.details(peer, check).outage)?;
        self.has_form_of_recipe(peer, check).then_some(part)
    }

    pub(super) fn has_form_of_recipe(&self, peer: PeerId, check: &Name) -> bool {
        let host = self.ledger.roster().member(peer).filter(|_| check.item().is_some());
        let documents = self.ledger.documents_for(peer);
        let runbook = host.and_then(|it| documents.runbook_for(&failure_of(check), &it.labels));
        runbook.is_some_and(|it| it.acts() && it.steps.iter().all(Step::is_built_in_repair))
    }

    fn outage_of_incident(&self, incident: &Incident) -> Option<u64> {
        let Trigger::Check { check, verdict: Verdict::Fail, .. } = &incident.trigger else {
            return None;
        };
        Some(self.outage_of(incident.peer, check)?.number)
    }

    pub(super) fn is_one_outage(&self, one: &Incident, other: &Incident) -> bool {
        one.peer == other.peer
            && self
                .outage_of_incident(one)
                .is_some_and(|it| self.outage_of_incident(other) == Some(it))
    }

    pub(crate) fn speakers_on(&self, peer: PeerId, at: Timestamp) -> Speakers<'_> {
        let checks = self.view.all_details(peer).filter(|(_, it)| it.outage.is_some());
        let latest = checks.filter_map(|(check, _)| {
            self.ledger.incidents.latest_about(peer, Subject::Check(check.clone()))
        });
        let speaking = latest.filter(|incident| match incident.closed_at {
            Some(end) => at.since(end) < FOLLOWS_WITHIN && self.has_recovered(incident),
            None => has_call(incident) || is_about_to_repair(incident, at),
        });
        speaking.filter_map(|it| Some((self.outage_of_incident(it)?, it))).collect()
    }

    /// The incident that makes one for this trigger needless.
    pub(crate) fn speaker_for<'a>(
        &self,
        peer: PeerId,
        trigger: &Trigger,
        speakers: &Speakers<'a>,
        at: Timestamp,
    ) -> Option<&'a Incident> {
        let check = trigger.check().filter(|it| !self.needs_no_approval(peer, it))?;
        let number = self.outage_of(peer, check)?.number;
        let mut own = speakers.iter().filter(|(outage, _)| *outage == number).map(|(_, it)| *it);
        own.find(|it| {
            may_speak(it, trigger, at)
                && self.offer_in(it) >= self.offer_of(peer, check)
                && reaches_people_of(&self.ledger, it, trigger)
        })
    }

    /// Whether the incident for this trigger can wait for the results of a backend.
    pub(crate) fn awaits_backend(&self, peer: PeerId, trigger: &Trigger, at: Timestamp) -> bool {
        trigger.check().is_some_and(|check| {
            let has_restart = !self.view.details(peer, check).restart_of.is_empty()
                && self.restarts_backend(peer, check);
            self.outage_of(peer, check).is_some_and(|it| it.awaits_backend)
                && at.since(trigger.since())
                    < if has_restart { FROZEN_WITHIN } else { REPAIRED_WITHIN }
                && !self.needs_no_approval(peer, check)
        })
    }

    /// After the start of an agent, its checks report one by one. The one with the incident of this outage may come later.
    pub(crate) fn awaits_speaker(&self, peer: PeerId, trigger: &Trigger, at: Timestamp) -> bool {
        let is_unreported = |it: &Incident| {
            let check = it.trigger.check().filter(|check| check.item().is_some());
            it.peer == peer && check.is_some_and(|check| self.view.check(peer, check).is_none())
        };
        at.since(trigger.since()) < REPORTED_WITHIN
            && trigger.check().is_some_and(|check| self.outage_of(peer, check).is_some())
            && self.ledger.open_incidents().any(is_unreported)
    }

    /// An alarm waits while another incident speaks for its outage. An all-clear waits for the end of the outage.
    pub(super) fn waits_for_outage(
        &self,
        incident: &Incident,
        notice: &Notice,
        at: Timestamp,
    ) -> bool {
        let (Some(number), peer) = (self.outage_of_incident(incident), incident.peer) else {
            return false;
        };
        let mut parts = self.view.all_details(peer).filter(|(check, it)| {
            it.outage.is_some_and(|it| it.number == number) && self.outage_of(peer, check).is_some()
        });
        match notice.news {
            NotificationKind::Resolved | NotificationKind::Repaired => parts.any(|(check, it)| {
                let latest =
                    self.ledger.incidents.latest_about(peer, Subject::Check(check.clone()));
                let is_closed = latest.is_some_and(|it| {
                    it.state == IncidentState::Closed && it.closed_at >= Some(incident.opened_at)
                });
                (it.is_starting || self.verdict_of(peer, check) == Some(Verdict::Fail))
                    && !is_closed
                    && reaches_people_of(&self.ledger, incident, &failure_of(check))
            }),
            NotificationKind::Called | NotificationKind::Asked => {
                let may_improve = self.offer_in(incident) < Offer::Undo
                    && at.since(incident.opened_at) < REPAIRED_WITHIN
                    && parts.any(|(check, it)| {
                        it.outage.is_some_and(|it| it.awaits_backend)
                            || self.is_about_to_offer_more(incident, check, at)
                    });
                let covers = |(outage, other): &(u64, &Incident)| {
                    *outage == number
                        && other.id != incident.id
                        && may_speak(other, &incident.trigger, at)
                        && self.covers(other, incident, notice)
                };
                !incident.has_notified()
                    && !incident.state.is_over()
                    && (may_improve
                        || (incident.severity == Severity::Info
                            && at.since(incident.opened_at) < GROWS_WITHIN)
                        || self.awaits_cause(incident, at)
                        || self.speakers_on(peer, at).iter().any(covers))
            }
            NotificationKind::Recurring | NotificationKind::Closed => false,
        }
    }

    /// Whether another check of its outage has a better repair, and its incident is not in the log yet.
    fn is_about_to_offer_more(&self, incident: &Incident, check: &Name, at: Timestamp) -> bool {
        let (peer, subject) = (incident.peer, Subject::Check(check.clone()));
        let latest = self.ledger.incidents.latest_about(peer, subject);
        at.since(incident.opened_at) < FROZEN_WITHIN
            && self.verdict_of(peer, check) == Some(Verdict::Fail)
            && latest.is_none_or(|it| it.closed_at.is_some_and(|end| end < incident.opened_at))
            && self.offer_of(peer, check) > self.offer_in(incident)
    }

    /// Whether it would offer the restart of a client, and the backend on the same host has no incident yet.
    fn awaits_cause(&self, incident: &Incident, at: Timestamp) -> bool {
        let Some(SharedCause::Service(cause)) = self.details_of(incident).shared_cause else {
            return false;
        };
        let is_reported = |(check, _): &(&Name, _)| {
            let latest =
                self.ledger.incidents.latest_about(incident.peer, Subject::Check((*check).clone()));
            latest.is_some_and(|it| it.closed_at.is_none_or(|end| end > incident.opened_at))
        };
        let checks = self.view.all_details(incident.peer).filter(|(_, it)| it.service == cause);
        let checks = Vec::from_iter(checks);
        self.offer_in(incident) == Offer::RestartOfUser
            && at.since(incident.opened_at) < CAUSE_REPORTED_WITHIN
            && !checks.is_empty()
            && !checks.iter().any(|it| is_reported(it) || it.1.is_stopped())
    }

    fn covers(&self, speaker: &Incident, incident: &Incident, notice: &Notice) -> bool {
        let reaches = |it: &Notice| {
            it.news.is_call()
                && it.notifier == notice.notifier
                && it.done.as_ref().is_none_or(|(_, delivered, _)| delivered.may_be())
        };
        speaker.state.is_over()
            || !has_call(speaker)
            || (speaker.notices.iter().any(reaches)
                && (speaker.severity, &speaker.owner) == (incident.severity, &incident.owner)
                && self.rank_of(speaker) > self.rank_of(incident))
    }

    /// No two incidents have the same rank, so they never wait for each other.
    fn rank_of(&self, incident: &Incident) -> impl Ord + use<> {
        (self.offer_in(incident), incident.has_notified(), std::cmp::Reverse(incident.id))
    }

    fn verdict_of(&self, peer: PeerId, check: &Name) -> Option<Verdict> {
        Some(self.view.check(peer, check)?.verdict)
    }

    fn has_recovered(&self, incident: &Incident) -> bool {
        incident.trigger.check().and_then(|it| self.verdict_of(incident.peer, it))
            == Some(Verdict::Pass)
    }

    /// Whether its runbook has a repair, and whether it has an undo.
    fn remedies_of(&self, peer: PeerId, check: &Name) -> [bool; 2] {
        let (host, documents) =
            (self.ledger.roster().member(peer), self.ledger.documents_for(peer));
        host.map(|it| {
            [documents.has_repair(check, &it.labels), documents.has_undo(check, &it.labels)]
        })
        .unwrap_or_default()
    }

    fn restarts_backend(&self, peer: PeerId, check: &Name) -> bool {
        let labels = self.ledger.roster().member(peer).map(|it| &it.labels);
        let runbook = labels
            .and_then(|it| self.ledger.documents_for(peer).runbook_for(&failure_of(check), it));
        runbook.is_some_and(|it| it.steps.iter().any(is_for_backend))
    }

    fn needs_no_approval(&self, peer: PeerId, check: &Name) -> bool {
        matches!(
            self.view.details(peer, check).status,
            Some(ServiceStatus::Crashed | ServiceStatus::Frozen)
        ) && self.remedies_of(peer, check)[0]
    }

    fn offer_of(&self, peer: PeerId, check: &Name) -> Offer {
        let (details, [has_repair, has_undo]) =
            (self.view.details(peer, check), self.remedies_of(peer, check));
        let loops = details.status == Some(ServiceStatus::Looping) && !details.is_given_up;
        if (has_undo && details.can_undo) || details.relief == Some(Relief::Block) {
            Offer::Undo
        } else if details.is_flooded {
            Offer::Nothing
        } else if !details.restart_of.is_empty()
            && (has_repair || self.restarts_backend(peer, check))
        {
            Offer::RestartOfCause
        } else if !has_repair
            || loops
            || details.fails_visitors
            || details.is_blocked
            || details.is_broken_by_change
        {
            Offer::Nothing
        } else if details.shared_cause.is_none_or(|it| it == SharedCause::Service(details.service))
        {
            Offer::RestartOfCause
        } else {
            Offer::RestartOfUser
        }
    }

    fn offer_in(&self, incident: &Incident) -> Offer {
        let offer =
            incident.trigger.check().map_or(Offer::Nothing, |it| self.offer_of(incident.peer, it));
        if matches!(incident.state, IncidentState::Acting | IncidentState::Verifying)
            || self.has_recovered(incident)
        {
            Offer::Repair
        } else if offer == Offer::Undo || incident.asks_for_undo() || incident.has_approved_undo() {
            Offer::Undo
        } else if incident.state == IncidentState::HandedOver {
            Offer::Nothing
        } else {
            offer
        }
    }
}

fn failure_of(check: &Name) -> Trigger {
    let (since, summary) = Default::default();
    Trigger::Check { check: check.clone(), verdict: Verdict::Fail, since, summary }
}

fn has_call(incident: &Incident) -> bool {
    incident.notices.iter().any(|it| it.news.is_call())
}

/// Repairs that no one has heard of can follow each other. Together, they have the time of one.
fn may_speak(speaker: &Incident, trigger: &Trigger, at: Timestamp) -> bool {
    has_call(speaker) || at.since(trigger.since()) < time_for_repair(speaker)
}

/// A freeze or a pause must not delay the message.
fn is_about_to_repair(incident: &Incident, at: Timestamp) -> bool {
    let is_stopped = matches!(
        incident.held,
        Some(Refusal::Frozen { .. } | Refusal::Paused { .. } | Refusal::Maintenance { .. })
    );
    at.since(incident.opened_at) < time_for_repair(incident) && !is_stopped
}

fn time_for_repair(incident: &Incident) -> Duration {
    let step = incident.in_flight().and_then(|it| incident.step(it.step));
    let heals = step.is_some_and(heals_unasked) || has_restarted_unasked(incident);
    if heals { HEALED_WITHIN } else { REPAIRED_WITHIN }
}

/// The other open incident that stands for the outage of this one.
pub fn leading_incident(context: &AgentContext, incident: &Incident) -> Option<IncidentId> {
    context.outage_of_incident(incident).filter(|_| !incident.state.is_over())?;
    let all = context.ledger.open_incidents().filter(|it| context.is_one_outage(it, incident));
    let best = all.max_by_key(|it| context.rank_of(it))?;
    Some(best.id).filter(|id| *id != incident.id)
}
