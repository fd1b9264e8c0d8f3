//! A simulated external system that sends alerts. Like real ones, it repeats an alert until it gets
//! an answer.

use super::{event_queue::Event, execution::Execution, host::EPOCH, state::World};
use crate::scenario::{HostAction, ScenarioAction};
use protocol::{
    document::Probe,
    record::Record,
    types::{
        alert::{Alert, AlertEvent, AlertId},
        id::{Labels, Name, PeerId},
    },
};
use std::{collections::BTreeSet, time::Duration};

/// The pause before an alert that was not accepted is sent again.
const SENDS_AGAIN: Duration = Duration::from_secs(1);

/// How long the system waits before it checks whether an alert has reached the log.
const HEARD_WITHIN: Duration = Duration::from_secs(5);

/// How long the system needs to notice that a problem is solved.
const SEES_AFTER: Duration = Duration::from_secs(2);

impl World<'_> {
    /// Sends an alert about a host, or its end.
    pub(super) fn alert(&mut self, peer: PeerId, labels: &Labels, fires: bool) {
        let mut labels = labels.clone();
        if self.hosts.contains_key(&peer) {
            labels.insert("instance".to_owned(), format!("{}:9100", self.name(peer)));
        } else {
            // Agentless hosts have no scraped `instance`, so the alert names the host in a label.
            labels.insert("host".to_owned(), self.name(peer));
        }
        let now = EPOCH.plus(self.time);
        let Ok(mut alert) = Alert::new(labels.clone(), "a story says so", now, None) else {
            return;
        };
        let id = alert.id();
        // A repeated alert keeps its original start time.
        alert.starts_at = self.firing.get(&id).map_or(now, |(_, _, since)| *since);
        let word = if fires {
            self.firing.entry(id).or_insert((peer, labels, now));
            AlertEvent::Fires(alert)
        } else {
            let Some((_, _, starts_at)) = self.firing.get(&id) else { return };
            AlertEvent::Ended { alert: id, starts_at: Some(*starts_at), at: now }
        };
        if self.working_leader().is_none() {
            let Some(who) = self.whom(peer) else { return };
            let mut labels = self.firing.get(&id).map_or_else(Labels::new, |known| known.1.clone());
            labels.remove("instance");
            let again = ScenarioAction::Host(who, HostAction::Alert(labels, fires));
            return self.after(SENDS_AGAIN, Event::Action(Box::new(again)));
        }
        if !fires {
            self.firing.remove(&id);
        }
        self.tell_leader(id, word);
        let what = if fires { "an external system sends an alert" } else { "an alert has ended" };
        self.tell(&self.name(peer), what);
    }

    fn tell_leader(&mut self, id: AlertId, word: AlertEvent) {
        let sent = self.submit(Record::AlertEventsReceived { words: vec![word.clone()] });
        let again = if sent { HEARD_WITHIN } else { SENDS_AGAIN };
        self.after(again, Event::AlertSent(id, Box::new(word)));
    }

    /// Sends an event again if it was lost together with the leader that had accepted it.
    pub(super) fn alert_sent(&mut self, id: AlertId, word: AlertEvent) {
        let fires = matches!(word, AlertEvent::Fires(_));
        let known = self.raft.truth.alerts().fires(id, EPOCH.plus(self.time));
        if self.firing.contains_key(&id) == fires && known != fires {
            self.tell_leader(id, word);
        }
    }

    /// Returns the checks that should fail on each host, because a service is broken or an alert is
    /// active.
    pub(crate) fn failing_in_the_scenario(&self) -> BTreeSet<(PeerId, Name)> {
        let documents = self.raft.truth.documents();
        let runs_there = |(peer, check): &&(PeerId, Name)| {
            let host = self.hosts.get(peer).zip(documents.check(check));
            host.is_some_and(|(host, check)| check.selector.fits(&documents.labels_of(&host.info)))
        };
        let mut ailing: BTreeSet<(PeerId, Name)> =
            self.broken.keys().filter(runs_there).cloned().collect();
        let now = EPOCH.plus(self.time);
        for (_, labels, _) in self.firing.values() {
            let Ok(alert) = Alert::new(labels.clone(), "", now, None) else { continue };
            for check in self.raft.truth.documents().checks() {
                let Probe::Alert(probe) = &check.probe else { continue };
                let hosts = self.raft.truth.roster().hosts();
                let about = hosts.filter(|(_, member)| {
                    check.selector.fits(&member.labels)
                        && self.raft.truth.alert_fits(probe, &alert, member)
                });
                ailing.extend(about.map(|(peer, _)| (peer, check.name.clone())));
            }
        }
        ailing
    }

    /// Whether the check of this execution watches alerts. If so, the external system ends its
    /// alerts after a while.
    pub(super) fn alert_is_mended(&mut self, execution: &Execution) -> bool {
        let check = execution.check.as_ref().and_then(|c| self.raft.truth.documents().check(c));
        let Some(Probe::Alert(probe)) = check.map(|check| check.probe.clone()) else {
            return false;
        };
        let Some(member) = self.raft.truth.roster().member(execution.target).cloned() else {
            return false;
        };
        let now = EPOCH.plus(self.time);
        let fits = |labels: &Labels| {
            Alert::new(labels.clone(), "", now, None).is_ok_and(|alert| probe.fits(&alert, &member))
        };
        let ended: Vec<(PeerId, Labels)> = self
            .firing
            .values()
            .filter(|(_, labels, _)| fits(labels))
            .map(|(peer, labels, _)| (*peer, labels.clone()))
            .collect();
        for (peer, mut labels) in ended {
            labels.remove("instance");
            if let Some(who) = self.whom(peer) {
                let action = ScenarioAction::Host(who, HostAction::Alert(labels, false));
                self.after(SEES_AFTER, Event::Action(Box::new(action)));
            }
        }
        true
    }
}
