//! `depends on`: which check another one waits for, and which services are restarted with one.

use super::services::Service;
use crate::output::{NoteKind, Output};
use std::collections::{BTreeMap, BTreeSet};

/// A restart takes no more services along, because its step lists them all.
const DEPENDENTS_MAX: usize = 16;

pub(super) struct Dependencies {
    /// The own check of each service that has one.
    checks: BTreeMap<String, String>,
    /// The checks that depend on each one.
    children: BTreeMap<String, Vec<String>>,
}

impl Dependencies {
    pub(super) const fn new(checks: BTreeMap<String, String>) -> Self {
        Self { checks, children: BTreeMap::new() }
    }

    /// Records what a service depends on, and returns the names of those checks.
    pub(super) fn add(&mut self, service: &Service, own: &str, out: &mut Output) -> Vec<String> {
        if service.depends_on.is_empty() {
            return Vec::new();
        }
        let below = BTreeSet::from_iter(
            self.below(own, usize::MAX).unwrap_or_default().into_iter().map(str::to_owned),
        );
        let mut all = Vec::new();
        for (at, name) in &service.depends_on {
            match self.checks.get(name) {
                Some(check) if check == own || below.contains(check) => {
                    out.note(
                        at,
                        NoteKind::Mistake,
                        format!("{name} and {} depend on each other", service.name),
                    );
                }
                Some(check) => {
                    self.children.entry(check.clone()).or_default().push(own.to_owned());
                    all.push(check.clone());
                }
                None => out.note(
                    at,
                    NoteKind::Skipped,
                    format!("{name} is no process, file or file system in these files"),
                ),
            }
        }
        all
    }

    /// The services that depend on one, in the order of their starts. `None` if they are too many.
    pub(super) fn dependents(&self, own: &str) -> Option<Vec<&str>> {
        self.below(own, DEPENDENTS_MAX)
    }

    fn below(&self, own: &str, most: usize) -> Option<Vec<&str>> {
        let children = |name: &str| self.children.get(name).into_iter().flatten();
        let (mut seen, mut finished) = (BTreeSet::new(), Vec::new());
        let mut way = vec![(None, children(own))];
        while let Some((name, rest)) = way.last_mut() {
            match rest.next() {
                Some(child) if seen.insert(child) => {
                    way.push((Some(child.as_str()), children(child)))
                }
                Some(_) => {}
                None => {
                    finished.extend(*name);
                    way.pop();
                }
            }
            if seen.len() > most {
                return None;
            }
        }
        finished.reverse();
        Some(finished)
    }
}
