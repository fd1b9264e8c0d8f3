//! Checks that tests match their documents. For example, a check must run on the host, a runbook
//! must have the step, and a notifier must exist.

use super::{About, Expected, Happens, Place, Test, What};
use crate::{
    Check, Document, Jobs, Probe, Runbook, Step,
    bundle::Source,
    parse::parse_tests,
    problem::{Problem, Problems, did_you_mean, quoted},
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
};
use std::collections::BTreeMap;

/// Parses the tests of all files and checks what they refer to.
///
/// `documents` is the complete set from these files, as returned by `read_bundle`.
pub fn read_tests(
    sources: &[Source],
    documents: &BTreeMap<DocumentKey, Document>,
) -> Result<Vec<Test>, Problems> {
    let mut tests = Vec::new();
    for source in sources {
        tests.extend(parse_tests(source)?);
    }
    let mut found = Vec::new();
    let mut names: BTreeMap<&str, &Test> = BTreeMap::new();
    for test in &tests {
        let mut reference = Reference { test, documents, found: &mut found };
        if let Some(first) = names.insert(&test.name, test) {
            let message = format!("there is another test of this name at {}", at(first));
            reference.complain(test.place, "name", &message, None);
        }
        reference.look_up();
    }
    Problems::of(found).map_or(Ok(tests), Err)
}

fn at(test: &Test) -> String {
    format!("{}:{}", test.file, test.place.line)
}

fn runbook_in(document: &Document) -> Option<&Runbook> {
    if let Document::Runbook(runbook) = document { Some(runbook) } else { None }
}

struct Reference<'a> {
    test: &'a Test,
    documents: &'a BTreeMap<DocumentKey, Document>,
    found: &'a mut Vec<Problem>,
}

impl<'a> Reference<'a> {
    fn look_up(&mut self) {
        let test = self.test;
        for given in &test.given {
            if let Happens::Job { job, .. } = &given.what {
                self.job(given.place, job);
            }
            if let Happens::Notifier { notifier, .. } = &given.what {
                self.has(given.place, "notifier", DocumentKind::Notifier, notifier);
            }
            if let Happens::Run { runbook } = &given.what {
                self.runbook(given.place, runbook);
            }
            if let Happens::Check { check, .. } = &given.what
                && let Some(known) = self.check(given.place, "check", check)
            {
                if let Some(item) = check
                    .item()
                    .filter(|item| known.variants().all(|one| one.for_item(item).is_none()))
                {
                    let message = format!(
                        "check \"{}\" does not cover the item {}",
                        known.name,
                        quoted(item)
                    );
                    self.complain(given.place, "item", &message, None);
                }
                for peer in &given.peers {
                    self.runs_on(given.place, known, peer);
                }
            }
        }
        for played in &test.steps {
            self.step(played.place, played.runbook.as_ref(), &played.step);
        }
        for expected in test.expect.iter().chain(&test.expect_no) {
            self.expected(expected);
        }
        for ending in &test.finally {
            self.about(ending.place, ending.about.as_ref());
        }
    }

    fn expected(&mut self, expected: &Expected) {
        match &expected.what {
            What::Step { step: Some(step), runbook, .. } => {
                self.step(expected.place, runbook.as_ref(), step);
            }
            What::Step { step: None, runbook: Some(runbook), .. } => {
                self.runbook(expected.place, runbook);
            }
            What::Step { step: None, runbook: None, .. } | What::Held(_) | What::Notice(None) => {}
            What::Incident { about, .. } => self.about(expected.place, about.as_ref()),
            What::Notice(Some(notifier)) => {
                self.has(expected.place, "notice", DocumentKind::Notifier, notifier);
            }
        }
    }

    fn about(&mut self, place: Place, about: Option<&About>) {
        match about {
            Some(About::Check(check)) => {
                self.has(place, "about", DocumentKind::Check, check);
            }
            Some(About::Ladder(ladder)) => {
                self.has(place, "about", DocumentKind::Ladder, ladder);
            }
            Some(About::Runbook(runbook)) => {
                self.runbook(place, runbook);
            }
            Some(
                About::Silence | About::Storm | About::Notifier(_) | About::Vote | About::Unhandled,
            )
            | None => {}
        }
    }

    fn check(&mut self, place: Place, key: &str, name: &Name) -> Option<&'a Check> {
        let found = self.has(place, key, DocumentKind::Check, name)?;
        if let Document::Check(check) = found { Some(check) } else { None }
    }

    fn job(&mut self, place: Place, name: &str) {
        let declared = self.documents.values().filter_map(|document| {
            let Document::Check(Check { probe: Probe::Job(probe), .. }) = document else {
                return None;
            };
            if let Jobs::Job(job) = &probe.jobs { Some(job.name.as_str()) } else { None }
        });
        if !declared.clone().any(|job| job == name) {
            let message = format!("no check declares the job {}", quoted(name));
            self.complain(place, "job", &message, did_you_mean(name, declared));
        }
        if self.test.peers.is_empty() {
            let hint = "write hosts = { web-1 = {} }".to_owned();
            self.complain(place, "job", "the job has no host to call", Some(hint));
        }
    }

    fn runs_on(&mut self, place: Place, check: &Check, peer: &Name) {
        let fits = self.test.peers.get(peer).is_some_and(|labels| {
            let name = (crate::selector::HOST_LABEL.to_owned(), peer.to_string());
            check.selector.fits(labels)
                || check.selector.fits(&[name].into_iter().chain(labels.clone()).collect())
        });
        if !fits {
            let message = format!(
                "check \"{}\" does not run on \"{peer}\": the host's labels do not match the check's \"where\"",
                check.name
            );
            let hint = "add the missing labels to the host in the test's \"hosts\"".to_owned();
            self.complain(place, "host", &message, Some(hint));
        }
    }

    fn runbook(&mut self, place: Place, name: &Name) -> Option<&'a Runbook> {
        runbook_in(self.has(place, "runbook", DocumentKind::Runbook, name)?)
    }

    /// The named runbook must have a step of this name that runs something. If no runbook is named,
    /// any one can have it.
    fn step(&mut self, place: Place, runbook: Option<&Name>, step: &str) {
        let runbooks: Vec<&Runbook> = match runbook {
            Some(name) => match self.runbook(place, name) {
                Some(runbook) => vec![runbook],
                None => return,
            },
            None => self.documents.values().filter_map(runbook_in).collect(),
        };
        let steps = || runbooks.iter().flat_map(|runbook| &runbook.steps);
        if steps().any(|known| known.name == step && known.tells().is_none()) {
            return;
        }
        let whose = match runbook {
            Some(name) => format!("runbook \"{name}\" has"),
            None => "no runbook has".to_owned(),
        };
        let reported = steps().find(|known| known.name == step).and_then(Step::tells);
        let (message, hint) = match reported {
            Some(notifier) => (
                format!("step {} only notifies a person and runs nothing", quoted(step)),
                Some(format!("write notified = \"{notifier}\" in \"expect\"")),
            ),
            None => {
                let no = if runbook.is_some() { "no step" } else { "a step" };
                let hint = did_you_mean(step, steps().map(|known| known.name.as_str()));
                (format!("{whose} {no} {}", quoted(step)), hint)
            }
        };
        self.complain(place, "step", &message, hint);
    }

    /// Returns the document with this name, or reports that it is missing.
    fn has(
        &mut self,
        place: Place,
        key: &str,
        kind: DocumentKind,
        name: &Name,
    ) -> Option<&'a Document> {
        let name = &name.base();
        let found = self.documents.get(&DocumentKey { kind, name: name.clone() });
        if found.is_none() {
            let known = self.documents.keys().filter(|key| key.kind == kind);
            let hint = did_you_mean(name.as_str(), known.map(|key| key.name.as_str()))
                .unwrap_or_else(|| "also name the file that contains it".to_owned());
            let message = format!("there is no {} \"{name}\"", kind.as_str());
            self.complain(place, key, &message, Some(hint));
        }
        found
    }

    fn complain(&mut self, place: Place, key: &str, message: &str, hint: Option<String>) {
        self.found.push(Problem {
            file: self.test.file.to_string(),
            line: place.line,
            column: place.column,
            key: Some(key.to_owned()),
            message: format!("test {}: {message}", quoted(&self.test.name)),
            hint,
        });
    }
}
