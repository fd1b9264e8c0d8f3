//! Plans which levels of a ladder an incident runs: from the widest level that a failing check
//! needs, for which peers, and when.

use crate::{
    Ledger, documents::DocumentStore, incident::Incident, incident_store::IncidentStore,
    members::Roster,
};
use protocol_documents::{By, Ladder, Runbook, Scope, ladder::PLAN_STEPS_MAX};
use protocol_records::{Failing, Trigger};
use protocol_types::feature::Feature;
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::{IncidentId, Labels, Name, PeerId},
    outcome::Part,
    refusal::Refusal,
    time::Timestamp,
};
use std::collections::{BTreeMap, BTreeSet};

impl IncidentStore {
    /// The open incident of a ladder, on any peer. There is at most one.
    pub fn open_on_ladder(&self, ladder: &Name) -> Option<&Incident> {
        self.open_incidents().find(|incident| {
            matches!(&incident.trigger, Trigger::Ladder { ladder: other, .. } if other == ladder)
        })
    }
}

/// Checks whether a ladder may start now for these failing checks.
pub(crate) fn ladder_is_due(
    ledger: &Ledger,
    peer: PeerId,
    trigger: &Trigger,
    at: Timestamp,
) -> Result<(), Refusal> {
    let Trigger::Ladder { ladder: name, level, failing, since } = trigger else {
        return Ok(());
    };
    let misassigned = |why: String| Err(Refusal::Misassigned { why });
    let ladder = ledger.documents.known_ladder(name)?;
    if let Some(open) = ledger.incidents.open_on_ladder(name) {
        return Err(Refusal::AlreadyOpen { incident: open.id });
    }
    let until = since.plus(ladder.quiesce);
    if at < until {
        return Err(Refusal::Quiescing { ladder: name.clone(), until });
    }
    for Failing { peer: failing, check, .. } in failing {
        let member = ledger.roster.member(*failing);
        let runs = member.is_some_and(|member| {
            let labels = &member.labels;
            let known = ledger.documents.check(check);
            ladder.selector.fits(labels) && known.is_some_and(|c| c.selector.fits(labels))
        });
        if !runs || ladder.level_of(check).is_none() {
            return misassigned(format!("check \"{check}\" is not for this host and ladder"));
        }
    }
    let widest = failing.iter().filter_map(|one| ladder.level_of(&one.check)).min();
    if widest != Some(*level) || !failing.iter().any(|one| one.peer == peer) {
        return misassigned(format!("level {level} is not the widest that is needed"));
    }
    Ok(())
}

/// Builds the steps from the widest level needed down to the last level.
///
/// # Errors
/// [`Refusal::UnknownDocument`], or [`Refusal::TooLarge`] if there are too many peers.
pub(crate) fn ladder_plan(ledger: &Ledger, trigger: &Trigger) -> Result<Runbook, Refusal> {
    let Trigger::Ladder { ladder, level, failing, .. } = trigger else {
        return Err(Refusal::NoRunbook);
    };
    let ladder = ledger.documents.known_ladder(ladder)?;
    let mut ill: BTreeMap<PeerId, u32> = BTreeMap::new();
    for one in failing {
        let needed = ladder.level_of(&one.check).unwrap_or(u32::MAX);
        ill.entry(one.peer).and_modify(|level| *level = needed.min(*level)).or_insert(needed);
    }
    steps_from(ledger, ladder, *level, &ill).ok_or_else(|| {
        let what = format!("the plan of ladder \"{}\", counted in steps,", ladder.name);
        Refusal::too_large(&what, PLAN_STEPS_MAX)
    })
}

/// Builds the steps for a silent host. `None` if no ladder repairs such a host.
pub(crate) fn ladder_plan_for_silence(
    ledger: &Ledger,
    peer: PeerId,
    trigger: &Trigger,
) -> Option<Runbook> {
    let Trigger::Silent { kind, .. } = trigger else { return None };
    let labels = &ledger.roster.member(peer)?.labels;
    let mut ladders = ledger.documents.ladders().filter(|ladder| ladder.selector.fits(labels));
    let (ladder, level) =
        ladders.find_map(|ladder| Some((ladder, ladder.level_of_silence(*kind)?)))?;
    steps_from(ledger, ladder, level, &BTreeMap::from([(peer, level)]))
}

/// If all hosts of a ladder are silent, no check says that its higher levels work. So once a person lets neighbors act,
/// the first of their incidents starts at level 1. The others wait for it.
pub(crate) fn rebuild_lost_ladders(ledger: &mut Ledger) {
    if !ledger.has(Feature::Protection) {
        return;
    }
    let plans = ledger.documents.ladders().filter_map(|ladder| plan_for_loss(ledger, ladder));
    for (id, plan) in Vec::from_iter(plans) {
        ledger.incidents.all.entry(id).and_modify(|incident| incident.plan = Some(plan));
    }
}

fn plan_for_loss(ledger: &Ledger, ladder: &Ladder) -> Option<(IncidentId, Runbook)> {
    let hosts = ledger.roster.selected(&ladder.selector).map(|(peer, _)| peer);
    let silences = hosts.filter(|peer| ledger.roster.is_running(*peer)).map(|peer| {
        let silence = ledger.incidents.silence_of(peer).filter(|one| one.attempts.is_empty())?;
        let (_, level) = silence.ladder().filter(|(name, _)| **name == ladder.name)?;
        Some((level, silence.id, peer))
    });
    let silences: BTreeSet<_> = silences.collect::<Option<_>>()?;
    let &(level, id, peer) = silences.first().filter(|(level, ..)| *level > 1)?;
    let all = silences.iter().map(|(.., peer)| (*peer, 1)).collect();
    let mut targets = ledger.roster.targets(ladder, 1, &all);
    // A silent host can't run a step.
    targets.retain(|number, _| {
        let of_host = ladder.level(*number).filter(|level| level.scope == Scope::Peer);
        let runbook = of_host.and_then(|level| ledger.documents.runbook(&level.runbook));
        runbook.is_none_or(|runbook| runbook.steps.iter().all(|step| step.by != By::Affected))
    });
    targets.extend(ledger.roster.targets(ladder, level, &BTreeMap::from([(peer, level)])));
    Some((
        id,
        ladder.plan(1, &targets, |name| ledger.documents.runbook(name).map(Runbook::to_plan))?,
    ))
}

fn steps_from(
    ledger: &Ledger,
    ladder: &Ladder,
    level: u32,
    ill: &BTreeMap<PeerId, u32>,
) -> Option<Runbook> {
    let targets = ledger.roster.targets(ladder, level, ill);
    ladder.plan(level, &targets, |name| ledger.documents.runbook(name).map(Runbook::to_plan))
}

impl DocumentStore {
    /// The ladder that handles failures of this check on hosts with these labels.
    pub fn ladder_for(&self, check: &Name, labels: &Labels) -> Option<&Ladder> {
        self.ladders()
            .find(|ladder| ladder.level_of(check).is_some() && ladder.selector.fits(labels))
    }

    fn known_ladder(&self, name: &Name) -> Result<&Ladder, Refusal> {
        let key = DocumentKey { kind: DocumentKind::Ladder, name: name.clone() };
        self.ladder(name).ok_or(Refusal::UnknownDocument { key })
    }

    /// Whether a ladder may be started again: all steps were tried, and the ladder allows another
    /// try.
    pub fn may_restart(&self, incident: &Incident) -> bool {
        let Some((ladder, _)) = incident.ladder() else { return false };
        // A machine that was built again must not be built a second time without a person.
        if incident.trigger.is_silence()
            && incident.attempts.iter().any(|attempt| incident.succeeded(attempt))
        {
            return false;
        }
        let tries = self.ladder(ladder).map_or(1, |ladder| ladder.tries);
        let at_the_end = incident.next_step().is_none_or(|step| step.tells().is_some());
        at_the_end
            && incident.next_part == Part::Act
            && incident.in_flight().is_none()
            && !incident.state.is_over()
            && incident.restarts.saturating_add(1) < tries
    }
}

impl Roster {
    /// The peers that each level repairs: all that depend on the widest level needed. `ill` holds
    /// the peers with a problem, and the widest level that each of them needs.
    fn targets(
        &self,
        ladder: &Ladder,
        from: u32,
        ill: &BTreeMap<PeerId, u32>,
    ) -> BTreeMap<u32, Vec<PeerId>> {
        let label = |peer: PeerId, key: &str| {
            self.member(peer).and_then(|member| member.labels.get(key).cloned())
        };
        let everyone: BTreeSet<PeerId> =
            self.selected(&ladder.selector).map(|(peer, _)| peer).collect();
        let base: BTreeSet<PeerId> = match ladder.level(from).map(|level| &level.scope) {
            Some(Scope::Mesh) => everyone,
            Some(Scope::Group(key)) => {
                let values: BTreeSet<_> = ill
                    .iter()
                    .filter(|(_, level)| **level == from)
                    .filter_map(|(peer, _)| label(*peer, key))
                    .collect();
                let of_group =
                    |peer: &PeerId| label(*peer, key).is_some_and(|v| values.contains(&v));
                let is_meant = |peer: &PeerId| of_group(peer) || ill.contains_key(peer);
                everyone.into_iter().filter(is_meant).collect()
            }
            Some(Scope::Peer) | None => ill.keys().copied().collect(),
        };
        let mut by_name: Vec<PeerId> = base.into_iter().collect();
        by_name.sort_by_cached_key(|peer| self.name(*peer));
        let mut targets = BTreeMap::new();
        for (number, level) in (1_u32..).zip(&ladder.levels).filter(|(number, _)| *number >= from) {
            let of_level: Vec<PeerId> = match &level.scope {
                // One peer represents the whole mesh: a failing one, if there is one.
                Scope::Mesh => {
                    let ill = by_name.iter().find(|peer| ill.contains_key(peer));
                    ill.or(by_name.first()).copied().into_iter().collect()
                }
                Scope::Group(key) => {
                    let mut groups: BTreeMap<String, PeerId> = BTreeMap::new();
                    for peer in &by_name {
                        if let Some(value) = label(*peer, key) {
                            groups.entry(value).or_insert(*peer);
                        }
                    }
                    groups.into_values().collect()
                }
                Scope::Peer => by_name.clone(),
            };
            targets.insert(number, of_level);
        }
        targets
    }
}
