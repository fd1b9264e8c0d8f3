//! One `up` is one change. This finds the files behind it, and its way back.

use crate::{
    change::Change,
    definition::VARIABLE,
    diagnosis::Undo,
    naming::words,
    offer::UndoPlan,
    plan::PlanOnHost,
    ranked::{Origin, Ranked},
    ranking::Failure,
    record::Record,
    refusal::{Cannot, MustNot, Refusal},
    risk::Risk,
    suspects::{ONE_CHANGE_WITHIN, earlier},
    touch::{Touch, TouchKind},
    version::Subject,
    way_back::Choice,
};
use protocol_types::time::Timestamp;
use std::{collections::BTreeSet, ops::RangeInclusive, time::Duration};

/// Compose waits for each container that another one needs.
const ONE_UP_WITHIN: Duration = Duration::from_secs(120);

fn changed_words(change: &Change) -> BTreeSet<&str> {
    let all = change.removed.iter().chain(&change.added).flat_map(|it| words(it));
    all.flat_map(|it| it.split('/')).filter(|it| !it.is_empty()).collect()
}

fn has_other_variable(change: &Change) -> bool {
    change.removed.iter().chain(&change.added).any(|line| line.starts_with(VARIABLE))
}

impl Record<'_> {
    pub(crate) fn part_of_container(self, one: &Ranked, name: &str) -> Result<UndoPlan, Refusal> {
        let change = &one.change;
        let (Some(service), Some([good, replaced])) =
            (self.services.get(name), change.container_states())
        else {
            return Err(Refusal::of(change.name(), Cannot::OfHost));
        };
        let container = || name.to_owned();
        if service.refuses_older_program() && change.has_other_image() {
            return Err(Refusal::of(container(), MustNot::OlderProgram));
        }
        let [ports, rights] = [change.closed_ports(), change.removed_rights()]
            .map(|all| (!all.is_empty()).then(|| Vec::from_iter(all).join(", ")));
        let risks = [
            change.has_new_credentials().then(|| Risk::Credentials(container())),
            ports.map(|ports| Risk::OpenPorts { container: container(), ports }),
            rights.map(|rights| Risk::Rights { container: container(), rights }),
        ];
        Ok(UndoPlan {
            all: vec![Undo { path: container(), good: Some(good), replaced: Some(replaced) }],
            risks: risks.into_iter().flatten().collect(),
            sources: service.project.as_ref().map(|_| one.parts.iter().map(Change::name).collect()),
            ..UndoPlan::default()
        })
    }
}

impl Failure<'_> {
    /// Adds the edits that an `up` has loaded to its change. Restoring such a file alone would cure nothing.
    pub(crate) fn with_sources(&self, mut all: Vec<Ranked>) -> Vec<Ranked> {
        for one in all.iter_mut().filter(|it| matches!(it.change.subject, Subject::Container(_))) {
            let (own, created_at) = (changed_words(&one.change), one.change.at);
            let paths = self.record().owner(one).into_iter().flat_map(|it| &it.sources);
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
                self.record().known().any(|(_, it)| it.sources.contains(path))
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
        let paths =
            self.record().owner(one).into_iter().flat_map(|it| &it.sources).filter(is_unread);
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
    pub(crate) fn containers_with(
        &self,
        lead: &Ranked,
        suspects: &[&Ranked],
        on_host: PlanOnHost<'_>,
    ) -> Result<Choice, Refusal> {
        let record = self.record();
        let name_if_possible = |one: &Ranked| {
            let plan = record.plan(std::slice::from_ref(one), on_host)?;
            let name = plan.all[0].path.clone();
            match plan.effects.stopped.contains(&name) {
                true => Err(Refusal::of(name, Cannot::Tool("someone has stopped it".to_owned()))),
                false => Ok(name),
            }
        };
        let (lead_name, mut choice) = (name_if_possible(lead)?, Choice::of([lead]));
        let project = self.services.get(&lead_name).and_then(|it| it.project.as_ref());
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
                (change.is_significant() && (is_same || follows))
                    .then(|| record.candidate(change, Origin::Failure))
            };
            let goes_along = |one: &Ranked| {
                let (at, first) = (one.change.at, lead.change.at);
                subject != lead.change.subject
                    && at.since(first).max(first.since(at)) < ONE_UP_WITHIN
                    && name_if_possible(one).is_ok()
            };
            let found = suspect.map(|it| (*it).clone()).or_else(later).filter(goes_along);
            let Some(one) = found else { continue };
            if !one.change.is_part_of(&lead.change)
                && !one.change.shares_new_word_with(&lead.change)
            {
                (choice.first, choice.is_guess) = (Some(lead_name.clone()), true);
            }
            choice.all.push(one);
        }
        Ok(choice)
    }
}
