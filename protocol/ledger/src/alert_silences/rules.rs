//! Decides which incidents a silence covers.

use crate::{
    Ledger,
    incident::{Incident, Subject},
    shared_check::spec_of_others,
};
use protocol_documents::Probe;
use protocol_records::{Trigger, alert_silence::AlertSilence};
use protocol_types::{
    alert::Alert,
    id::{Labels, Name},
    member::Member,
    outcome::Part,
    refusal::Refusal,
    time::Timestamp,
};
use std::collections::BTreeSet;

/// Limits the matching for one incident or alert, because the leader repeats it at every tick. See
/// `AlertSilence::matches`.
const MATCHING_BUDGET: usize = 16 << 10;

impl Ledger {
    /// The maintenance window of a silence that covers this incident.
    pub(crate) fn silenced(&self, incident: &Incident, at: Timestamp) -> Option<Refusal> {
        // A step that has run is still verified or undone.
        active_silences(self, at).next().filter(|_| incident.next_part == Part::Act)?;
        let labels = labels_for_silences(self, incident)?;
        let mut budget = MATCHING_BUDGET;
        let mut matching = |sets: Vec<Labels>| {
            active_silences(self, at)
                .find(|one| sets.iter().any(|set| one.matches(set, &mut budget)))
        };
        let check =
            incident.trigger.check().and_then(|name| self.documents_for(incident.peer).check(name));
        let silence = if let Some(check) = check
            && let Probe::Alert(probe) = &check.probe
        {
            let host = self.roster.current_or_former(incident.peer)?;
            let mut found = None;
            // One alert without a silence is enough for a repair.
            for (_, firing) in
                self.alerts.firing(at).filter(|(_, one)| self.alert_fits(probe, &one.alert, host))
            {
                found = Some(matching(alert_labels(&firing.alert, &check.name, host))?);
            }
            // The alerts have ended. The repair must not start in the moment until the check passes.
            let is_holding = |one: &&AlertSilence| matches!(&incident.held, Some(Refusal::Maintenance { name, .. }) if *name == one.id);
            found
                .or_else(|| active_silences(self, at).find(is_holding))
                .or_else(|| matching(labels))
        } else {
            matching(labels)
        }?;
        let (name, until) = (silence.id.clone(), silence.ends_at);
        Some(Refusal::Maintenance { name, until, reason: silence.reason() })
    }

    /// The silences that cover an alert. There are none if it can still start a repair on some host.
    pub fn silences_of(&self, alert: &Alert, at: Timestamp) -> BTreeSet<&Name> {
        let mut found = BTreeSet::new();
        let policy =
            active_silences(self, at).next().and_then(|_| self.settings().silences.as_ref());
        let Some(policy) = policy else { return found };
        let matching = |sets: &[Labels]| -> BTreeSet<&Name> {
            let mut budget = MATCHING_BUDGET;
            active_silences(self, at)
                .filter(|one| sets.iter().any(|set| one.matches(set, &mut budget)))
                .map(|one| &one.id)
                .collect()
        };
        for check in self.documents.checks() {
            let Probe::Alert(probe) = &check.probe else { continue };
            if !probe.labels.fits(&alert.labels) {
                continue;
            }
            let is_affected = |host: &&Member| {
                check.selector.fits(&host.labels) && self.alert_fits(probe, alert, host)
            };
            for host in self.roster.hosts().map(|(_, host)| host).filter(is_affected) {
                let ids = matching(&alert_labels(alert, &check.name, host));
                if ids.is_empty() || !policy.selector.fits(&host.labels) {
                    return BTreeSet::new();
                }
                found.extend(ids);
            }
        }
        if found.is_empty() { matching(std::slice::from_ref(&alert.labels)) } else { found }
    }
}

fn active_silences(ledger: &Ledger, at: Timestamp) -> impl Iterator<Item = &AlertSilence> {
    ledger.silences.values().map(|stored| &stored.silence).filter(move |one| one.is_active(at))
}

/// The labels that matchers see. `None` if the incident cannot be silenced.
fn labels_for_silences(ledger: &Ledger, incident: &Incident) -> Option<Vec<Labels>> {
    let subject = Subject::of(&incident.trigger);
    let name = match incident.trigger {
        Trigger::Check { .. } | Trigger::Job { .. } | Trigger::Ladder { .. } => subject.name(),
        Trigger::Silent { .. } => "HostSilent",
        Trigger::Operator { .. }
        | Trigger::Storm { .. }
        | Trigger::NotifierFailed { .. }
        | Trigger::VoterLost { .. }
        | Trigger::Unhandled { .. } => return None,
    };
    let allowed = &ledger.settings().silences.as_ref()?.selector;
    let host = ledger.roster.current_or_former(incident.peer)?;
    let group = spec_of_others(ledger, incident);
    let members = group.into_iter().flat_map(|check| {
        ledger.roster.hosts().filter(|(_, one)| check.selector.fits(&one.labels))
    });
    let failing = incident.trigger.failing();
    let others = failing.iter().filter_map(|one| ledger.roster.current_or_former(one.peer));
    let mut concerned = members.map(|(_, one)| one).chain(others).chain([host]);
    if !concerned.all(|one| allowed.fits(&one.labels)) {
        return None;
    }
    // A silence for one host must not cover the others for which it stands.
    let is_own = group.is_none() && failing.iter().all(|one| one.peer == incident.peer);
    let mut labels = if is_own { host_labels(host) } else { Labels::new() };
    labels.insert("alertname".to_owned(), name.to_owned());
    labels.insert("severity".to_owned(), incident.severity.as_str().to_owned());
    labels.extend(incident.trigger.check().map(|check| ("check".to_owned(), check.to_string())));
    Some(label_sets(labels, &incident.source_labels))
}

fn host_labels(host: &Member) -> Labels {
    let mut labels = host.labels.clone();
    labels.insert("host".to_owned(), host.info().name.to_string());
    labels
}

fn alert_labels(alert: &Alert, check: &Name, host: &Member) -> Vec<Labels> {
    let mut labels = host_labels(host);
    labels.insert("check".to_owned(), check.to_string());
    label_sets(labels, &alert.labels)
}

/// If the mesh and a sender disagree about labels, a silence can use the values of either. For
/// example, the host `web-2` can be `web-2.example.com` in an alert.
fn label_sets(of_mesh: Labels, of_sender: &Labels) -> Vec<Labels> {
    let merged =
        |weak: &Labels, strong: &Labels| weak.clone().into_iter().chain(strong.clone()).collect();
    let mut sets: Vec<Labels> = vec![merged(&of_mesh, of_sender), merged(of_sender, &of_mesh)];
    sets.dedup();
    sets
}
