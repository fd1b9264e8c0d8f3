//! Validates how checks refer to each other: dependencies, aggregates, and the UUIDs of their jobs.

use crate::{
    Check, Document, Documents, Jobs, Probe,
    parse::part::{Parsed, Part},
    problem::Problem,
    validate::change::{Change, near, problem},
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
};
use std::collections::BTreeMap;

/// Returns the UUID hash and the name of the job that a check declares.
fn secret(check: &Check) -> Option<([u8; 32], &str)> {
    let Probe::Job(probe) = &check.probe else { return None };
    match &probe.jobs {
        Jobs::Job(reservation) => Some((probe.uuid_sha256?, &reservation.name)),
        Jobs::Those(_) => None,
    }
}

/// All checks whose job has a UUID, by its hash.
pub(super) fn secrets(documents: &Documents) -> BTreeMap<[u8; 32], Vec<&Check>> {
    let mut secrets: BTreeMap<[u8; 32], Vec<&Check>> = BTreeMap::new();
    for document in documents.values() {
        if let Document::Check(check) = document
            && let Some((hash, _)) = secret(check)
        {
            secrets.entry(hash).or_default().push(check);
        }
    }
    secrets
}

impl Change<'_> {
    pub(super) fn check(
        &self,
        place: usize,
        one: &Parsed,
        check: &Check,
        problems: &mut Vec<Problem>,
    ) {
        let subject = format!("check \"{}\"", check.name);
        if let Some(other) = self.of_same_secret(place, check) {
            let key = DocumentKey { kind: DocumentKind::Check, name: other.name.clone() };
            let message = format!(
                "{subject}: check \"{}\"{} has the same UUID for another job",
                other.name,
                self.place_of(&key)
            );
            let hint = "give each job its own UUID, because a ping identifies its job by the UUID";
            let (part, key) = (Some(Part::Uuid), Some("uuid_sha256"));
            problems.push(problem(one, part, key, message, Some(hint.to_owned())));
        }
        for parent in &check.depends_on {
            let message = match self.check_named(parent) {
                None => format!("{subject} depends on check \"{parent}\", which does not exist"),
                Some(Check { probe: probe @ (Probe::Aggregate(_) | Probe::Job(_)), .. }) => {
                    let kind = probe.kind();
                    format!(
                        "{subject} depends on \"{parent}\", but no host runs a check with \"{kind}\""
                    )
                }
                Some(_) => continue,
            };
            let hint = near(problems, parent.as_str(), self.after, DocumentKind::Check)
                .filter(|_| self.check_named(parent).is_none());
            problems.push(problem(one, Some(Part::DependsOn), Some("depends_on"), message, hint));
        }
        if let Some(cycle) = self.cycles.get(&check.name) {
            let message = format!("{subject} depends on itself: {cycle}");
            let part = Some(Part::DependsOn);
            problems.push(problem(one, part, Some("depends_on"), message, None));
        }
        if let Probe::Aggregate(aggregate) = &check.probe {
            let message = match self.check_named(&aggregate.check) {
                None => {
                    format!("{subject} counts check \"{}\", which does not exist", aggregate.check)
                }
                Some(Check { probe: Probe::Aggregate(_), .. }) => {
                    format!(
                        "{subject} counts \"{}\", which is an aggregate itself",
                        aggregate.check
                    )
                }
                Some(_) => return,
            };
            let hint = near(problems, aggregate.check.as_str(), self.after, DocumentKind::Check)
                .filter(|_| self.check_named(&aggregate.check).is_none());
            problems.push(problem(one, Some(Part::Aggregate), Some("aggregate"), message, hint));
        }
    }

    /// Returns another check whose job has the same UUID. If both are in this bundle, only the
    /// later one is reported.
    fn of_same_secret(&self, place: usize, check: &Check) -> Option<&Check> {
        let (hash, job) = secret(check)?;
        let earlier = |other: &Check| {
            let key = DocumentKey { kind: DocumentKind::Check, name: other.name.clone() };
            self.bundle.get(&key).is_none_or(|other| *other < place)
        };
        let others = self.secrets.get(&hash)?.iter().copied();
        others.filter(|other| earlier(other)).find(|other| {
            let another = secret(other).is_some_and(|(_, theirs)| theirs != job);
            other.name != check.name && another
        })
    }

    /// Returns why an unchanged check still needs the removed document, or `None` if it doesn't.
    pub(super) fn needs(check: &Check, gone: &DocumentKey) -> Option<&'static str> {
        if gone.kind != DocumentKind::Check {
            return None;
        }
        let counts = matches!(&check.probe, Probe::Aggregate(one) if one.check == gone.name);
        match (check.depends_on.contains(&gone.name), counts) {
            (true, _) => Some("depends on it"),
            (false, true) => Some("counts it"),
            (false, false) => None,
        }
    }

    pub(super) fn check_named(&self, name: &Name) -> Option<&Check> {
        let key = DocumentKey { kind: DocumentKind::Check, name: name.clone() };
        match self.after.get(&key) {
            Some(Document::Check(check)) => Some(check),
            Some(_) | None => None,
        }
    }
}
