//! One `up` is one change. This finds the files behind it, and its way back.

use crate::{
    change::Change,
    definition::{ContainerVersion, VARIABLE},
    diagnosis::Undo,
    naming::words,
    plan::{Obstacle, Plan, Planner},
    ranking::Failure,
    service::Service,
    suspects::{ONE_CHANGE_WITHIN, Ranked, earlier},
    touch::{Touch, TouchKind},
    version::Subject,
    way_back::{Objection, WayBack, other_edit},
};
use protocol_story::UndoOffer;
use protocol_types::time::Timestamp;
use std::{collections::BTreeSet, ops::RangeInclusive, time::Duration};

/// Compose waits for each container that another one needs.
const ONE_UP_WITHIN: Duration = Duration::from_secs(120);

/// The undo of some containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Recreation {
    pub(crate) all: Vec<Undo>,
    pub(crate) plan: Plan,
    /// The container that is tried alone, because the change of another one may have nothing to do with it.
    pub(crate) first: Option<String>,
    /// Such as `open port 8081 of admin to the network again`. Only a person can judge them.
    pub(crate) risks: BTreeSet<String>,
    /// The files that still have the change.
    sources: BTreeSet<String>,
    is_of_compose: bool,
}

impl Recreation {
    pub(crate) fn offer(&self) -> UndoOffer {
        let one = |undo: &Undo| {
            let [good, replaced] =
                [&undo.good, &undo.replaced].map(|it| ContainerVersion::of(it.as_ref()?));
            match good.filter(|good| replaced.is_none_or(|it| it.image_id != good.image_id)) {
                Some(good) => {
                    format!("{} anew from the image {} {}", undo.path, good.image, good.image_id)
                }
                None => format!("{} anew with its earlier settings", undo.path),
            }
        };
        let risks = self.risks.iter().map(|it| format!("That would {it}"));
        let first = self.first.iter().map(|name| format!("It first tries {name} alone"));
        let files = match Vec::from_iter(self.sources.iter().cloned()).join(" and ") {
            files if files.is_empty() => "it first".to_owned(),
            files => files,
        };
        let next_up = format!("The next `up` brings the change back, unless you correct {files}");
        let details = first
            .chain(self.plan.place_sentence())
            .chain(["Volumes and migrations stay as they are".to_owned()])
            .chain(self.is_of_compose.then_some(next_up));
        UndoOffer {
            action: format!("create {}", Vec::from_iter(self.all.iter().map(one)).join(", and ")),
            only: if let [one] = &self.all[..] {
                Some(Subject::Container(one.path.clone()).to_string())
            } else {
                None
            },
            risks: risks.collect(),
            effects: self.plan.effect_sentences(),
            details: details.collect(),
        }
    }
}

fn changed_words(change: &Change) -> BTreeSet<&str> {
    let all = change.removed.iter().chain(&change.added).flat_map(|it| words(it));
    all.flat_map(|it| it.split('/')).filter(|it| !it.is_empty()).collect()
}

fn has_other_variable(change: &Change) -> bool {
    change.removed.iter().chain(&change.added).any(|line| line.starts_with(VARIABLE))
}

/// How the undo of this container would make access wider.
fn risks_of(change: &Change, name: &str) -> impl Iterator<Item = String> {
    let [ports, rights] = [change.closed_ports(), change.removed_rights()]
        .map(|all| (!all.is_empty()).then(|| Vec::from_iter(all).join(", ")));
    let ports = ports.map(|it| format!("open port {it} of {name} to the network again"));
    ports.into_iter().chain(rights.map(|it| format!("give {name} its earlier rights ({it})")))
}

impl Failure<'_> {
    /// Adds the edits that an `up` has loaded to its change. Restoring such a file alone would cure nothing.
    pub(crate) fn with_sources(&self, mut all: Vec<Ranked>) -> Vec<Ranked> {
        for one in all.iter_mut().filter(|it| matches!(it.change.subject, Subject::Container(_))) {
            let (own, created_at) = (changed_words(&one.change), one.change.at);
            let paths = self.owner(one).into_iter().flat_map(|it| &it.sources);
            let since = self.history.begin_of_version(&one.change.subject, one.change.began_at);
            let edits = paths.filter_map(|it| {
                self.history.change_since(&Subject::File(it.clone()), since, self.host)
            });
            let is_loaded = |it: &Change| {
                it.began_at <= created_at.plus(ONE_CHANGE_WITHIN)
                    && !changed_words(it).is_disjoint(&own)
            };
            let mut parts = Vec::from_iter(edits.filter(is_loaded));
            if parts.is_empty() && has_other_variable(&one.change) {
                parts = self.unread_sources(one, since..=created_at.plus(ONE_CHANGE_WITHIN));
            }
            one.parts = parts;
        }
        let is_source = |it: &Ranked| {
            it.change.subject.path().is_some_and(|path| {
                self.known().any(|(_, it)| it.sources.contains(path))
                    && all
                        .iter()
                        .flat_map(|it| &it.parts)
                        .any(|part| part.subject == it.change.subject)
            })
        };
        all.iter().filter(|it| !is_source(it)).cloned().collect()
    }

    /// The files of variables that were written in this time, and that the agent may not read.
    fn unread_sources(&self, one: &Ranked, time: RangeInclusive<Timestamp>) -> Vec<Change> {
        let is_unread = |path: &&String| {
            let state = self.history.current(&Subject::File((*path).clone()));
            self.host.is_environment(path) && state.is_some_and(|it| it.content.is_empty())
        };
        let paths = self.owner(one).into_iter().flat_map(|it| &it.sources).filter(is_unread);
        let edits = paths.filter_map(|path| {
            let touch = self.history.touches.get(path)?;
            let edit = Touch { kind: TouchKind::Written, ..touch.clone() };
            (touch.kind != TouchKind::Access && time.contains(&touch.at))
                .then(|| Change::of_touch(path, &edit, self.host))
        });
        edits.collect()
    }

    /// Another container of the same `up` goes back with the `lead` if the failing service needs it, or if it has got
    /// the same change. Any other one stays.
    pub(crate) fn way_back_of_containers(
        &self,
        lead: &Ranked,
        suspects: &[&Ranked],
        planner: Planner<'_>,
    ) -> WayBack {
        let Some(service) = self.owner(lead) else { return WayBack::None };
        let (undo, plan) = match self.undo_of_container(&lead.change, service, planner) {
            Ok(found) => found,
            Err(instead) => return instead,
        };
        if plan.stopped.contains(&undo.path) {
            let why = Obstacle::Inexact("someone has stopped it".to_owned());
            return WayBack::Left(undo.path, Objection::Declined(why));
        }
        let (project, lead_name) = (service.project.as_ref(), undo.path.clone());
        let files = |one: &Ranked| Vec::from_iter(one.parts.iter().map(Change::name));
        let mut found = Recreation {
            all: vec![undo],
            plan,
            first: None,
            risks: risks_of(&lead.change, &lead_name).collect(),
            sources: files(lead).into_iter().collect(),
            is_of_compose: project.is_some(),
        };
        for (name, service) in self
            .services
            .iter()
            .filter(|(_, it)| project.is_some() && it.project.as_ref() == project)
        {
            let subject = Subject::Container(name.clone());
            let suspect = suspects.iter().find(|it| it.change.subject == subject);
            // The search only follows what a failing service needs. Compose creates its clients after it.
            let later = || {
                let since = earlier(lead.change.began_at, ONE_CHANGE_WITHIN);
                let change = self.history.change_since(&subject, since, self.host)?;
                let follows =
                    service.needs.contains(&lead_name) && change.shares_new_word_with(&lead.change);
                let is_same = change.is_part_of(&lead.change)
                    || (change.has_other_image()
                        && change.added.first() == lead.change.added.first());
                (change.is_significant() && (is_same || follows)).then_some(change)
            };
            let is_of_same_up = |it: &Change| {
                let apart = it.at.since(lead.change.at).max(lead.change.at.since(it.at));
                it.subject != lead.change.subject && apart < ONE_UP_WITHIN
            };
            let change = suspect.map(|it| it.change.clone()).or_else(later).filter(is_of_same_up);
            let Some(change) = change else { continue };
            let Ok((undo, plan)) = self.undo_of_container(&change, service, planner) else {
                continue;
            };
            if plan.stopped.contains(name) {
                continue;
            } else if !change.is_part_of(&lead.change) && !change.shares_new_word_with(&lead.change)
            {
                found.first = Some(lead_name.clone());
            }
            found.all.push(undo);
            found.risks.extend(risks_of(&change, name));
            found.sources.extend(suspect.into_iter().flat_map(|it| files(it)));
            found.plan.merge(plan);
        }
        found.plan.guests.retain(|name| found.all.iter().all(|it| it.path != *name));
        // Each check of the outage must offer the same undo.
        found.all.sort_by(|a, b| a.path.cmp(&b.path));
        match (found.all.len() > 1).then(|| planner(&found.all)) {
            Some(Err(why)) => WayBack::Left(lead.change.name(), Objection::Declined(why)),
            Some(Ok(_)) | None => WayBack::Containers(found.into()),
        }
    }

    /// The error has the advice for a person.
    fn undo_of_container(
        &self,
        change: &Change,
        service: &Service,
        planner: Planner<'_>,
    ) -> Result<(Undo, Plan), WayBack> {
        let (Subject::Container(name), Some([good, replaced])) =
            (&change.subject, change.container_states())
        else {
            return Err(WayBack::None);
        };
        // An older program may damage the files of a newer one.
        if service.keeps_data && change.has_other_image() {
            return Err(WayBack::Left(format!("the files of {name}"), Objection::Data));
        } else if change.has_new_credentials() {
            return Err(WayBack::Left(name.clone(), Objection::Credentials));
        }
        let undo = Undo { path: name.clone(), good: Some(good), replaced: Some(replaced) };
        let all = std::slice::from_ref(&undo);
        let why = match (
            planner(all),
            other_edit((self.history, self.services, self.host), self.involved, all),
        ) {
            (Ok(plan), None) => return Ok((undo, plan)),
            (Ok(_), Some(other)) => Objection::OtherEdit(other),
            (Err(why), _) => Objection::Declined(why),
        };
        let versions = [&undo.good, &undo.replaced].map(|it| ContainerVersion::of(it.as_ref()?));
        // Only an image with its own tag can be pulled again.
        let lacks_image = matches!(why, Objection::Declined(Obstacle::RemovedImage));
        Err(match (versions, &why) {
            (
                [Some(old), Some(new)],
                Objection::OtherEdit(_)
                | Objection::Declined(Obstacle::Inexact(_) | Obstacle::RemovedImage),
            ) if change.has_other_image() && (old.image != new.image || !lacks_image) => {
                let image = if old.image == new.image { old.image_id } else { old.image };
                let recreate = service
                    .recreation
                    .as_ref()
                    .map_or(format!("create {name} anew"), |it| format!("run `{it}`"));
                WayBack::ByHand(format!(
                    "set its image to {image}, and {recreate}. That removes all that it has written outside its volumes. No undo is offered, because {}",
                    why.reason(name)
                ))
            }
            _ => WayBack::Left(name.clone(), why),
        })
    }
}
