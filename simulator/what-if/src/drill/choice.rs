//! Chooses the faults of a drill. Of those that the documents can't tell apart, it takes one.

use super::fault::{Fault, Part, Place, Repair, Stage, job_of};
use crate::{
    catalog::host_of_job,
    catalog::{Slice, words},
    mesh::{Host, Vote},
};
use protocol::{
    document::{Action, Check, Document, On, Probe, Runbook, spec::LinkSpec},
    types::{document_key::DocumentKind, id::Name},
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct Choice {
    pub(super) faults: Vec<Fault>,
    /// The other checks for which a check stands.
    pub(super) alike: BTreeMap<Name, Vec<Name>>,
    /// How many faults are left out because one of `faults` stands for them.
    pub(super) equivalent: usize,
    /// The checks that can't fail in the simulator.
    pub(super) unplayable: Vec<Name>,
}

impl Choice {
    pub(super) fn of(stage: &Stage<'_>) -> Self {
        let mut choice = Self::default();
        if stage.mesh.hosts.len() > 1 {
            choice.add_losses(stage);
        }
        let mut shapes: BTreeMap<String, (&Name, usize)> = BTreeMap::new();
        for check in stage.catalog.checks() {
            let (Some(name), hosts) = (failing_name(check), hosts_of(stage, check)) else {
                // The faults of the check below it make an aggregate fail.
                choice.unplayable.extend(
                    (!matches!(check.probe, Probe::Aggregate(_))).then(|| check.name.clone()),
                );
                continue;
            };
            let slice = stage.catalog.slice(&[&check.name], &[], false);
            let shape = shape(check, &slice, &hosts);
            if let Some((first, count)) = shapes.get(&shape) {
                choice.alike.entry((*first).clone()).or_default().push(check.name.clone());
                choice.equivalent += count;
                continue;
            }
            let before = choice.faults.len() + choice.equivalent;
            choice.add_check(stage, (check, &name), &slice, &hosts);
            shapes.insert(shape, (&check.name, choice.faults.len() + choice.equivalent - before));
        }
        choice
    }

    /// Adds the faults of the first case of each kind.
    fn add<K: Ord>(&mut self, cases: impl IntoIterator<Item = (K, Vec<Part>)>) {
        let mut kinds = BTreeSet::new();
        for (kind, parts) in cases {
            if kinds.insert(kind) {
                self.faults.extend(parts.into_iter().map(|part| Fault(vec![part])));
            } else {
                self.equivalent += parts.len();
            }
        }
    }

    fn add_losses(&mut self, stage: &Stage<'_>) {
        let slice = stage.catalog.slice(&[], &[], true);
        let (class, is_repairable) =
            (classes(stage, &slice), slice.runbooks().any(|it| matches!(it.on, On::Peer(_))));
        let up: Vec<&Host> = stage.mesh.hosts.iter().filter(|host| host.is_up).collect();
        self.add(up.iter().map(|host| {
            let repairs =
                [Repair::Helps, Repair::Fails, Repair::Hangs].into_iter().filter(|_| is_repairable);
            let agents = repairs.map(|repair| Part::AgentDown { host: host.name.clone(), repair });
            let lost = Part::Lost { hosts: vec![host.name.clone()], place: Place::Hosts };
            ((class(host), host.vote), std::iter::once(lost).chain(agents).collect())
        }));
        self.add(by_zone(stage, &up).map(|(zone, hosts)| {
            let kind = sorted(hosts.iter().map(|host| (class(host), host.vote)));
            (kind, vec![Part::Lost { hosts: names(&hosts), place: Place::Zone(zone.to_owned()) }])
        }));
        let mut sites: BTreeMap<&String, Vec<&Host>> = BTreeMap::new();
        for (site, host) in up.iter().filter_map(|host| Some((host.labels.get("site")?, *host))) {
            sites.entry(site).or_default().push(host);
        }
        let sites = sites.into_iter().filter(|(_, hosts)| (2..up.len()).contains(&hosts.len()));
        self.add(sites.map(|(site, hosts)| {
            let kind = sorted(hosts.iter().map(|host| (class(host), host.vote)));
            (kind, vec![Part::Lost { hosts: names(&hosts), place: Place::Site(site.clone()) }])
        }));
    }

    fn add_check(
        &mut self,
        stage: &Stage<'_>,
        (check, name): (&Check, &Name),
        slice: &Slice<'_>,
        hosts: &[&Host],
    ) {
        let class = classes(stage, slice);
        let all = [Repair::Helps, Repair::Fails, Repair::IsUseless, Repair::Hangs];
        let repairs = if slice.runbooks().next().is_some() { &all[..] } else { &all[..1] };
        let fails = |hosts: &[&Host], place: Place, repairs: &[Repair]| {
            let part = |repair: &Repair| Part::Check {
                check: name.clone(),
                hosts: names(hosts),
                place: place.clone(),
                repair: *repair,
            };
            repairs.iter().map(part).collect::<Vec<_>>()
        };
        if check.from.is_some() {
            return self.add([((), fails(hosts, Place::Everywhere, repairs))]);
        }
        // A voter has to be in the simulation anyway.
        let mut voters_first = hosts.to_vec();
        voters_first.sort_by_key(|host| (host.vote != Vote::Voter, host.vote));
        self.add(
            voters_first.iter().map(|host| (class(host), fails(&[host], Place::Hosts, repairs))),
        );
        self.add(by_zone(stage, hosts).filter(|(_, some)| some.len() < hosts.len()).map(
            |(zone, some)| {
                (
                    sorted(some.iter().map(|host| class(host))),
                    fails(&some, Place::Zone(zone.to_owned()), &all[..1]),
                )
            },
        ));
        self.add((hosts.len() > 1).then(|| ((), fails(hosts, Place::Everywhere, &all[..1]))));
    }
}

fn names(hosts: &[&Host]) -> Vec<Name> {
    hosts.iter().map(|host| host.name.clone()).collect()
}

fn sorted<T: Ord>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut all: Vec<T> = all.collect();
    all.sort();
    all
}

/// The zones with more than one of these hosts. A mesh in one zone has none.
fn by_zone<'a>(
    stage: &Stage<'a>,
    hosts: &[&'a Host],
) -> impl Iterator<Item = (&'a str, Vec<&'a Host>)> {
    let has_others = |zone: &&str| stage.mesh.hosts.iter().any(|host| host.zone() != *zone);
    let zones = stage.mesh.zones().into_iter().filter(has_others);
    let all: Vec<_> = zones
        .map(|zone| {
            (zone, hosts.iter().copied().filter(|host| host.zone() == zone).collect::<Vec<_>>())
        })
        .collect();
    all.into_iter().filter(|(_, hosts)| hosts.len() > 1)
}

/// The name under which a check fails. `None` if it takes an alert, a stream or an unknown job for that.
pub(super) fn failing_name(check: &Check) -> Option<Name> {
    if let Some(items) = check.items() {
        return Some(check.for_item(&items.pattern.replace('*', "example"))?.name);
    }
    let is_outside = matches!(check.probe, Probe::Alert(_) | Probe::Aggregate(_) | Probe::Job(_));
    (!is_outside || job_of(check).is_some()).then(|| check.name.clone())
}

/// Any host stands for a job that names none of the mesh.
pub(super) fn hosts_of<'a>(stage: &Stage<'a>, check: &Check) -> Vec<&'a Host> {
    let is_named = |host: &&Host| host.is_up && host_of_job(check) == Some(host.name.as_str());
    if let Some(host) = stage.mesh.hosts.iter().find(is_named) {
        return vec![host];
    }
    let hosts =
        stage.mesh.hosts.iter().filter(|host| host.is_up && check.selector.fits(&host.labels));
    hosts.take(if job_of(check).is_some() { 1 } else { usize::MAX }).collect()
}

/// What these documents can know about a host: the labels that they name, and what an operator has signed.
fn classes<'a>(stage: &Stage<'a>, slice: &Slice<'a>) -> impl Fn(&Host) -> String + use<'a> {
    let (words, stage) = (slice.words(), *stage);
    move |host| {
        let is_named = |text: &str| self::words(text).all(|word| words.contains(word));
        let labels = host.labels.iter().filter(|(key, _)| is_named(key));
        let signed = stage.catalog.get(DocumentKind::Host, &host.name).and_then(|it| {
            if let Document::Host(facts) = it {
                Some((
                    facts.address.is_some(),
                    Vec::from_iter(facts.labels.keys().filter(|key| is_named(key))),
                ))
            } else {
                None
            }
        });
        // A pattern can select values that no document spells out.
        let selectors = stage
            .catalog
            .runbooks()
            .map(|it| &it.selector)
            .chain(stage.catalog.checks().flat_map(|it| &it.overrides).map(|it| &it.selector));
        let fits: Vec<bool> = selectors
            .filter(|it| it.0.keys().all(|key| is_named(key)))
            .map(|it| it.fits(&host.labels))
            .collect();
        let labels: Vec<_> =
            labels.map(|(key, value)| (key, is_named(value).then_some(value))).collect();
        format!("{:?}", (labels, signed, fits, is_named(host.name.as_str()).then_some(&host.name)))
    }
}

/// All that decisions about a check depend on. Its name and its commands are not among that.
fn shape(check: &Check, slice: &Slice<'_>, hosts: &[&Host]) -> String {
    let blank = || Name::parse("x").unwrap_or_else(|_| unreachable!("it is a name"));
    let own: Vec<&str> =
        slice.runbooks().map(|it| it.name.as_str()).chain([check.name.as_str()]).collect();
    let mut shape = format!("{:?}", names(hosts));
    for one in &slice.documents {
        shape += &if let Some(other) = one.document.as_check() {
            let kind = (other.items().is_some(), matches!(other.probe, Probe::Log(_)));
            let is_plain = other == check
                && other.from.is_none()
                && !matches!(other.probe, Probe::Job(_) | Probe::Plugin(_));
            let plain = Check {
                name: blank(),
                probe: Probe::Link(LinkSpec { link: String::new() }),
                except: Vec::new(),
                max_items: None,
                ..other.clone()
            };
            format!("{kind:?}{:?}", if is_plain { &plain } else { other })
        } else if let Document::Runbook(runbook) = &one.document {
            let on =
                if let On::Check(_) = runbook.on { On::Check(blank()) } else { runbook.on.clone() };
            let mut plain = Runbook { name: blank(), on, evidence: Vec::new(), ..runbook.clone() };
            let is_needed = plain.steps.iter().any(|step| step.needs.is_some());
            for step in plain
                .steps
                .iter_mut()
                .filter(|step| !is_needed && matches!(step.action, Action::Run(_)))
            {
                (step.name, step.action) = (String::new(), Action::Heal);
            }
            format!("{plain:?}")
        } else {
            // For example, a route for this check.
            words(&one.text)
                .filter(|word| own.contains(word) || one.text.contains('*') && *word == "check")
                .map(|_| check.name.as_str())
                .collect()
        };
    }
    shape
}
