//! The blast radius: limits how many repairs may run at once, per hour and per zone, and how many
//! peers must stay healthy.
//!
//! Peers are counted in the ledger's roster and never in gossip, so that a partition does not make
//! the mesh look smaller.

use crate::{
    Ledger, default_limits,
    incident::Incident,
    recent_repairs::{Begun, HOUR},
    shared_check::spec_of_others,
};
use protocol_documents::{Bounds, GROUP_MIN, Probe, Rollout, Runbook, Selector};
use protocol_records::Trigger;
use protocol_types::{
    id::{Name, PeerId},
    refusal::Refusal,
    time::Timestamp,
    verdict::Verdict,
};
use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
};

/// The repairs and peers that a limit counts.
struct Counted<'a> {
    /// For messages: `in the mesh`.
    whole: String,
    /// For messages: `that this runbook is for`.
    peers_in_words: String,
    others: Vec<&'a Incident>,
    begun: Vec<&'a Begun>,
    /// The repairs that may run without a quorum. Their hosts don't count as healthy.
    reserved: &'a [&'a Incident],
    /// Computed only if a limit needs it, because it visits thousands of peers.
    peers: &'a dyn Fn() -> &'a BTreeSet<PeerId>,
}

impl Ledger {
    /// The other hosts of its runbook that keep the minimum of healthy hosts from being reached.
    pub fn unhealthy_siblings(&self, incident: &Incident) -> BTreeSet<PeerId> {
        let Some(plan) = &incident.plan else { return BTreeSet::new() };
        let group = peers_in_scope(self, plan);
        let mut unhealthy = default_limits::unhealthy(self, incident, &group);
        if !self.has_default_limits() || plan.bounds.min_healthy_percent.is_some() {
            let ill = self.open_incidents().flat_map(|other| ill_peers(self, other));
            unhealthy.extend(ill.filter(|peer| group.contains(peer)));
        }
        unhealthy.remove(&incident.peer);
        unhealthy
    }

    /// The other repairs that count toward the limits.
    pub fn competing_repairs(&self, incident: &Incident, at: Timestamp) -> Vec<&Incident> {
        let counts = |other: &&Incident| {
            !self.has_default_limits() || default_limits::competes(incident, other)
        };
        self.incidents
            .under_repair(at)
            .filter(|other| other.id != incident.id)
            .filter(counts)
            .collect()
    }
}

/// Checks whether one more repair stays within the limits of the mesh, of the runbook and of each
/// label.
pub(super) fn within_bounds(
    ledger: &Ledger,
    incident: &Incident,
    at: Timestamp,
) -> Result<(), Refusal> {
    within_bounds_with(ledger, incident, at, &[])
}

/// Like [`within_bounds`], as if the `reserved` repairs had just started.
pub(super) fn within_bounds_with(
    ledger: &Ledger,
    incident: &Incident,
    at: Timestamp,
    reserved: &[&Incident],
) -> Result<(), Refusal> {
    let Some(plan) = &incident.plan else { return Ok(()) };
    let limits = ledger.documents().limits();
    let running = ledger.incidents.under_repair(at).filter(|other| other.id != incident.id);
    let others: Vec<&Incident> = running.chain(reserved.iter().copied()).collect();
    let may_begin: Vec<Begun> = reserved
        .iter()
        .filter_map(|one| {
            Some(Begun { at, runbook: one.plan.as_ref()?.name.clone(), peer: one.peer })
        })
        .collect();
    let mut all = [&limits.mesh, &plan.bounds].into_iter().chain(limits.per_label.values());
    let first = incident.attempts.is_empty() && all.any(|bounds| bounds.per_hour.is_some());
    let begun: Vec<&Begun> =
        if first { ledger.memory().begun(at).chain(&may_begin).collect() } else { Vec::new() };
    let counted = OnceCell::new();
    let scope = || counted.get_or_init(|| peers_in_scope(ledger, plan));
    let for_this = || "that this runbook is for".to_owned();
    let is_free = ledger.has_default_limits() && ledger.is_start_next(incident);
    // Budgets keep the strict minimum. They are returned when a repair needs their place.
    if ledger.has_default_limits() && reserved.is_empty() && !is_free {
        let others =
            others.iter().copied().filter(|other| default_limits::competes(incident, other));
        let mesh = Counted {
            whole: "in the mesh".to_owned(),
            peers_in_words: for_this(),
            others: others.collect(),
            begun: Vec::new(),
            reserved,
            peers: &scope,
        };
        within_share(&limits.mesh, incident.next_target(), &mesh)?;
        within_the_shares_of_others(ledger, &limits.mesh, incident, &mesh.others)?;
        if !needs_no_minimum(ledger, incident, scope()) {
            default_limits::permit(ledger, incident, scope(), &mesh.others, at)?;
        }
    } else if limits.mesh != Bounds::NONE && !is_free {
        let mesh = Counted {
            whole: "in the mesh".to_owned(),
            peers_in_words: for_this(),
            others: others.clone(),
            begun: begun.clone(),
            reserved,
            peers: &scope,
        };
        permitted(ledger, &limits.mesh, incident, &mesh)?;
        within_the_shares_of_others(ledger, &limits.mesh, incident, &others)?;
    }
    if plan.bounds != Bounds::NONE {
        let of_this =
            |other: &&&Incident| other.plan.as_ref().is_some_and(|other| other.name == plan.name);
        let own = Counted {
            whole: format!("of runbook \"{}\"", plan.name),
            peers_in_words: for_this(),
            others: others.iter().filter(of_this).copied().collect(),
            begun: begun.iter().copied().filter(|begun| begun.runbook == plan.name).collect(),
            reserved,
            peers: &scope,
        };
        permitted(ledger, &plan.bounds, incident, &own)?;
    }
    let Some(member) = ledger.roster().current_or_former(incident.peer) else { return Ok(()) };
    for (label, bounds) in &limits.per_label {
        let Some(value) = member.labels.get(label) else { continue };
        let counted = OnceCell::new();
        let of_group = || counted.get_or_init(|| peers_with(ledger, label, value));
        let group = Counted {
            whole: format!("with {label}={value}"),
            peers_in_words: format!("with {label}={value}"),
            others: others.iter().copied().filter(|o| of_group().contains(&o.peer)).collect(),
            begun: begun.iter().copied().filter(|b| of_group().contains(&b.peer)).collect(),
            reserved,
            peers: &of_group,
        };
        permitted(ledger, bounds, incident, &group)?;
    }
    Ok(())
}

/// Checks the shares of other runbooks that also cover this peer. A group must not lose too many
/// hosts at once, whichever runbooks repair them.
fn within_the_shares_of_others(
    ledger: &Ledger,
    bounds: &Bounds,
    incident: &Incident,
    others: &[&Incident],
) -> Result<(), Refusal> {
    if bounds.share_percent.is_none() {
        return Ok(());
    }
    let own = incident.plan.as_ref().map(|plan| &plan.name);
    let plans = others.iter().filter_map(|other| other.plan.as_ref());
    let plans: BTreeMap<&Name, &Runbook> = plans.map(|plan| (&plan.name, plan)).collect();
    for (name, plan) in plans.into_iter().filter(|(name, _)| Some(*name) != own) {
        let peers = peers_in_scope(ledger, plan);
        if !peers.contains(&incident.next_target()) {
            continue;
        }
        let theirs = Counted {
            whole: "in the mesh".to_owned(),
            peers_in_words: format!("that runbook \"{name}\" is for"),
            others: others.to_vec(),
            begun: Vec::new(),
            reserved: &[],
            peers: &|| &peers,
        };
        within_share(bounds, incident.next_target(), &theirs)?;
    }
    Ok(())
}

fn peers_with(ledger: &Ledger, label: &str, value: &str) -> BTreeSet<PeerId> {
    let hosts = ledger.roster().hosts();
    let fits = hosts.filter(|(_, m)| m.labels.get(label).is_some_and(|own| own == value));
    fits.map(|(peer, _)| peer).collect()
}

fn permitted(
    ledger: &Ledger,
    bounds: &Bounds,
    incident: &Incident,
    counted: &Counted<'_>,
) -> Result<(), Refusal> {
    let in_flight = number(counted.others.len());
    if let Some(limit) = bounds.at_once.filter(|limit| in_flight >= *limit) {
        return Err(Refusal::BlastRadius { scope: counted.whole.clone(), limit, in_flight });
    }
    let begun = number(counted.begun.len());
    if let Some(limit) = bounds.per_hour.filter(|limit| begun >= *limit) {
        let oldest = counted.begun.first().map_or(Timestamp::default(), |begun| begun.at);
        let (scope, until) = (counted.whole.clone(), oldest.plus(HOUR));
        return Err(Refusal::PerHour { scope, limit, begun, until });
    }
    within_share(bounds, incident.next_target(), counted)?;
    well_enough(ledger, bounds, incident, counted)?;
    within_zone(ledger, bounds, incident.next_target(), counted)
}

/// Checks the share of peers that are under repair. Several repairs of one peer count once.
fn within_share(bounds: &Bounds, target: PeerId, counted: &Counted<'_>) -> Result<(), Refusal> {
    let Some(share_percent) = bounds.share_percent else { return Ok(()) };
    let targets: BTreeSet<PeerId> = counted
        .others
        .iter()
        .map(|other| other.latest_target())
        .filter(|peer| *peer != target && (counted.peers)().contains(peer))
        .collect();
    // One repair is always allowed. Otherwise, the share of a small group would forbid every
    // repair.
    if targets.is_empty() {
        return Ok(());
    }
    let of = number((counted.peers)().len());
    let in_flight = number(targets.len());
    let limit = (of.saturating_mul(share_percent) / 100).max(1);
    if in_flight >= limit {
        let scope = counted.peers_in_words.clone();
        return Err(Refusal::Share { scope, limit, share_percent, in_flight, of });
    }
    Ok(())
}

/// Checks whether enough peers are healthy. A healthy peer runs, or is an agentless host, and no
/// incident says that it does not work. The target itself never counts as healthy. So the last
/// unhealthy peer can always be repaired if the others are enough.
fn well_enough(
    ledger: &Ledger,
    bounds: &Bounds,
    incident: &Incident,
    counted: &Counted<'_>,
) -> Result<(), Refusal> {
    let Some(min_percent) = bounds.min_healthy_percent else { return Ok(()) };
    let target = incident.peer;
    if *bounds == Bounds::DEFAULT && needs_no_minimum(ledger, incident, (counted.peers)()) {
        return Ok(());
    }
    let ill = ledger.open_incidents().flat_map(|incident| ill_peers(ledger, incident));
    let mut ill: BTreeSet<PeerId> =
        ill.chain(counted.reserved.iter().map(|one| one.peer)).collect();
    ill.extend(ledger.roster().topology().stopped.iter().chain([&target]));
    let peers = (counted.peers)();
    let healthy = peers.len() - peers.intersection(&ill).count();
    let (healthy, of) = (number(healthy), number(peers.len()));
    if u64::from(healthy) * 100 < u64::from(of) * u64::from(min_percent) {
        let scope = counted.peers_in_words.clone();
        return Err(Refusal::MinHealthy { scope, healthy, of, min_percent });
    }
    Ok(())
}

/// Whether the default limits let this repair run however few peers of its group are healthy.
fn needs_no_minimum(ledger: &Ledger, incident: &Incident, group: &BTreeSet<PeerId>) -> bool {
    // An operator who starts a runbook has looked at the hosts.
    let is_wanted = matches!(incident.trigger, Trigger::Operator { .. });
    let is_small = number(group.len()) < GROUP_MIN;
    // A drained host must not stay out of service because another one fails meanwhile.
    let has_begun = !incident.attempts.is_empty();
    // A ladder and the runbook of an aggregate check exist for the case that too few hosts are healthy.
    let check = incident.trigger.check().and_then(|check| ledger.documents().check(check));
    let is_for_group = incident.ladder().is_some()
        || check.is_some_and(|check| matches!(check.probe, Probe::Aggregate { .. }));
    let has_own = incident.plan.as_ref().is_some_and(|plan| {
        plan.bounds.min_healthy_percent.is_some() && plan.bounds != Bounds::DEFAULT
    });
    // A canary rollout exists for the case that most hosts have the same fault.
    let is_canary = incident.plan.as_ref().is_some_and(|plan| plan.rollout == Rollout::Canary);
    is_small || is_wanted || has_begun || is_for_group || has_own || is_canary
}

/// The peers that do not work according to an incident. A warning, a job that runs elsewhere, a
/// check of a group and a problem of the mesh itself say nothing about the peer.
fn ill_peers(ledger: &Ledger, incident: &Incident) -> Vec<PeerId> {
    let is_ill = match &incident.trigger {
        Trigger::Check { verdict, .. } => {
            *verdict == Verdict::Fail && spec_of_others(ledger, incident).is_none()
        }
        Trigger::Ladder { failing, .. } => return failing.iter().map(|one| one.peer).collect(),
        Trigger::Silent { .. } => true,
        Trigger::Operator { .. }
        | Trigger::Storm { .. }
        | Trigger::NotifierFailed { .. }
        | Trigger::VoterLost { .. }
        | Trigger::Unhandled { .. }
        | Trigger::Job { .. } => false,
    };
    if is_ill || incident.is_under_repair() { vec![incident.peer] } else { Vec::new() }
}

fn within_zone(
    ledger: &Ledger,
    bounds: &Bounds,
    target: PeerId,
    counted: &Counted<'_>,
) -> Result<(), Refusal> {
    let Some(limit) = bounds.at_once_per_zone else { return Ok(()) };
    let zone_of =
        |peer: PeerId| ledger.roster().current_or_former(peer).map_or("", |member| member.zone());
    let zone = zone_of(target);
    let in_flight = number(
        counted.others.iter().filter(|other| zone_of(other.latest_target()) == zone).count(),
    );
    if in_flight >= limit {
        return Err(Refusal::Zone { zone: zone.to_owned(), limit, in_flight });
    }
    Ok(())
}

/// The peers that a runbook is for: its own selector and that of its check both match.
fn peers_in_scope(ledger: &Ledger, plan: &Runbook) -> BTreeSet<PeerId> {
    let everyone = Selector::default();
    let check = plan.on.check().and_then(|check| ledger.documents().check(check));
    let signal = check.map_or(&everyone, |check| &check.selector);
    ledger
        .roster()
        .hosts()
        .filter(|(_, member)| plan.selector.fits(&member.labels))
        .filter(|(_, member)| match check.and_then(|check| check.subject()) {
            Some(host) => member.info().name == *host,
            None => signal.fits(&member.labels),
        })
        .map(|(peer, _)| peer)
        .collect()
}

fn number(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
