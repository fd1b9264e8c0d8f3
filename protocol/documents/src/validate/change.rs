//! Validates changed documents against all others: runbooks, their steps, ladders and removals.

use crate::{
    Action, By, Check, Document, Documents, Host, Ladder, On, Runbook, Scope,
    parse::part::{Parsed, Part},
    problem::{PROBLEMS_KEPT, Problem, did_you_mean, shown},
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
    silence::Silence,
};
use std::collections::BTreeMap;

/// Groups runbooks by the check that they handle. Only runbooks of one group are compared, because
/// comparing thousands with each other would take seconds.
pub(crate) type Signal<'a> = Option<&'a Name>;

/// A change in which each document occurs only once.
pub(crate) struct Change<'a> {
    pub(crate) parsed: &'a [Parsed],
    /// Index in `parsed` for each key of the bundle.
    pub(crate) bundle: &'a BTreeMap<DocumentKey, usize>,
    pub(crate) after: &'a Documents,
    /// All runbooks after the change, by the check that they handle.
    pub(crate) answering: &'a BTreeMap<Signal<'a>, Vec<&'a Runbook>>,
    /// All checks after the change whose job has a UUID, by its hash.
    pub(crate) secrets: &'a BTreeMap<[u8; 32], Vec<&'a Check>>,
    /// The checks that depend on themselves after the change, each with its cycle.
    pub(crate) cycles: BTreeMap<&'a Name, String>,
    /// The documents that the bundle doesn't mention.
    pub(crate) unchanged: Vec<(&'a DocumentKey, &'a Document)>,
}

impl Change<'_> {
    pub(crate) fn runbook(
        &self,
        place: usize,
        one: &Parsed,
        runbook: &Runbook,
        problems: &mut Vec<Problem>,
    ) {
        let subject = format!("runbook \"{}\"", runbook.name);
        if let Some(check) = runbook.on.check()
            && !self.has(DocumentKind::Check, check)
        {
            let message = format!("{subject}: there is no check \"{check}\"");
            let hint = near(problems, check.as_str(), self.after, DocumentKind::Check)
                .unwrap_or_else(|| "write a [[check]] of that name".to_owned());
            problems.push(problem(one, Some(Part::On), Some("on"), message, Some(hint)));
        }
        if let On::Ladder(ladder) = &runbook.on {
            self.on_ladder(one, runbook, ladder, problems);
        }
        let silence = self.silence(runbook);
        for (at, step) in runbook.steps.iter().enumerate() {
            let part = Some(Part::Step(at));
            let step_name = shown(&step.name);
            let subject = format!("{subject}, step \"{step_name}\"");
            if let Some(notifier) = step.tells() {
                if !self.has(DocumentKind::Notifier, notifier) {
                    let message = format!("{subject}: there is no notifier \"{notifier}\"");
                    let hint =
                        near(problems, notifier.as_str(), self.after, DocumentKind::Notifier)
                            .unwrap_or_else(|| "write a [[notifier]] of that name".to_owned());
                    problems.push(problem(one, part, Some("notify"), message, Some(hint)));
                }
            } else if let Some(silence) = silence.filter(|_| step.by == By::Affected) {
                let silence = silence.as_str();
                let message =
                    format!("{subject}: a host that is {silence} cannot run a step itself");
                let hint = "write by = \"neighbor\" or by = \"leader\"".to_owned();
                problems.push(problem(one, part, Some("by"), message, Some(hint)));
            } else if matches!(step.action, Action::Heal) && runbook.on.check().is_none() {
                let message = format!(
                    "{subject}: \"heal\" is only possible in a runbook for a plugin's check"
                );
                problems.push(problem(one, part, Some("heal"), message, None));
            }
        }
        for other in self.answering.get(&runbook.on.check()).into_iter().flatten() {
            let key = key_of(other);
            // If both are in this bundle, only the later one is reported.
            let earlier = self.bundle.get(&key).is_none_or(|other| *other < place);
            let is_signal = runbook.on.check().is_some() || matches!(runbook.on, On::Peer(_));
            let clash = is_signal
                && other.on == runbook.on
                && other.priority == runbook.priority
                && other.selector.overlaps(&runbook.selector);
            if other.name == runbook.name || !earlier || !clash {
                continue;
            }
            let signal = match &runbook.on {
                On::Check(check) => format!("check \"{check}\""),
                On::Peer(silence) => format!("hosts that are {}", silence.as_str()),
                On::Ladder(_) | On::Operator => continue,
            };
            let message = format!(
                "{subject}: runbook \"{}\"{} handles {signal} as well, and both match the same hosts",
                other.name,
                self.place_of(&key)
            );
            let hint = "tell them apart by a label in \"where\", or by \"priority\", or remove one"
                .to_owned();
            problems.push(problem(one, Some(Part::On), Some("on"), message, Some(hint)));
        }
    }

    /// How the host is silent that this runbook repairs. `None` if the host responds.
    fn silence(&self, runbook: &Runbook) -> Option<Silence> {
        let name = match &runbook.on {
            On::Peer(silence) => return Some(*silence),
            On::Ladder(ladder) => ladder.clone(),
            On::Check(_) | On::Operator => return None,
        };
        let key = DocumentKey { kind: DocumentKind::Ladder, name };
        let Some(Document::Ladder(ladder)) = self.after.get(&key) else { return None };
        // The leader runs the steps of the other levels.
        let mut levels = ladder.levels.iter().filter(|level| level.scope == Scope::Peer);
        levels.find(|level| level.runbook == runbook.name)?.host
    }

    /// A runbook for a ladder must belong to one of its levels.
    fn on_ladder(
        &self,
        one: &Parsed,
        runbook: &Runbook,
        ladder: &Name,
        problems: &mut Vec<Problem>,
    ) {
        if runbook.selector != crate::Selector::default() {
            let message =
                format!("runbook \"{}\": \"where\" has no effect in a ladder", runbook.name);
            let hint = format!("select the hosts in ladder \"{ladder}\"");
            problems.push(problem(one, None, Some("where"), message, Some(hint)));
        }
        let key = DocumentKey { kind: DocumentKind::Ladder, name: ladder.clone() };
        let message = match self.after.get(&key) {
            Some(Document::Ladder(known))
                if known.levels.iter().any(|level| level.runbook == runbook.name) =>
            {
                return;
            }
            Some(_) => {
                format!("runbook \"{}\": no level of ladder \"{ladder}\" uses it", runbook.name)
            }
            None => format!("runbook \"{}\": there is no ladder \"{ladder}\"", runbook.name),
        };
        let hint = near(problems, ladder.as_str(), self.after, DocumentKind::Ladder);
        problems.push(problem(one, Some(Part::On), Some("on"), message, hint));
    }

    /// The checks of a ladder must exist, and its runbooks must be written for this ladder.
    /// Otherwise, a runbook could also be started by another trigger.
    pub(crate) fn ladder(&self, one: &Parsed, ladder: &Ladder, problems: &mut Vec<Problem>) {
        let subject = format!("ladder \"{}\"", ladder.name);
        for (place, level) in ladder.levels.iter().enumerate() {
            let part = Some(Part::Level(place));
            for check in level.checks.iter().filter(|check| !self.has(DocumentKind::Check, check)) {
                let message =
                    format!("{subject}, level {}: there is no check \"{check}\"", place + 1);
                let hint = near(problems, check.as_str(), self.after, DocumentKind::Check);
                problems.push(problem(one, part, Some("checks"), message, hint));
            }
            let key = DocumentKey { kind: DocumentKind::Runbook, name: level.runbook.clone() };
            let fault = match self.after.get(&key) {
                Some(Document::Runbook(runbook)) => match &runbook.on {
                    On::Ladder(own) if *own == ladder.name => continue,
                    On::Ladder(other) => format!("belongs to ladder \"{other}\""),
                    On::Check(_) | On::Peer(_) | On::Operator => "has another trigger".to_owned(),
                },
                Some(_) | None => "is not there".to_owned(),
            };
            let message =
                format!("{subject}, level {}: runbook \"{}\" {fault}", place + 1, level.runbook);
            let hint = near(problems, level.runbook.as_str(), self.after, DocumentKind::Runbook)
                .unwrap_or_else(|| {
                    format!("write a [[runbook]] with on = {{ ladder = \"{}\" }}", ladder.name)
                });
            problems.push(problem(one, part, Some("runbook"), message, Some(hint)));
        }
    }

    /// An agentless host has only one document, so that its labels are in one place.
    pub(crate) fn host(&self, one: &Parsed, host: &Host, problems: &mut Vec<Problem>) {
        let key = DocumentKey { kind: DocumentKind::AgentlessHost, name: host.name.clone() };
        if self.after.contains_key(&key) {
            let message = format!("{} is an agentless host", title(&one.document.key()));
            let hint = "write its labels and its address into [[agentless]]".to_owned();
            problems.push(problem(one, None, Some("name"), message, Some(hint)));
        }
    }

    /// Reports unchanged documents that still need the removed one. Documents in the bundle are
    /// validated separately.
    pub(crate) fn removal(&self, one: &Parsed, gone: &DocumentKey, problems: &mut Vec<Problem>) {
        for (key, document) in self.unchanged.iter().copied() {
            if let Document::Ladder(ladder) = document
                && ladder.levels.iter().any(|level| {
                    (gone.kind == DocumentKind::Check && level.checks.contains(&gone.name))
                        || (gone.kind == DocumentKind::Runbook && level.runbook == gone.name)
                })
            {
                let message = format!("{} cannot be removed: {} needs it", title(gone), title(key));
                let hint = "remove or change that ladder together with it".to_owned();
                problems.push(problem(one, None, Some("name"), message, Some(hint)));
            }
            if let Document::Check(check) = document
                && let Some(needs) = Self::needs(check, gone)
            {
                let name = &check.name;
                let message =
                    format!("{} cannot be removed: check \"{name}\" {needs}", title(gone));
                let hint = "remove or change that check together with it".to_owned();
                problems.push(problem(one, None, Some("name"), message, Some(hint)));
            }
            if let Some(notifier) = document.as_notifier()
                && gone.kind == DocumentKind::Notifier
                && crate::validate::notifiers::named_in(notifier)
                    .any(|(_, named)| *named == gone.name)
            {
                let name = &notifier.name;
                let message =
                    format!("{} cannot be removed: notifier \"{name}\" uses it", title(gone));
                let hint = "remove or change that notifier together with it".to_owned();
                problems.push(problem(one, None, Some("name"), message, Some(hint)));
            }
            let Document::Runbook(runbook) = document else { continue };
            let answers =
                gone.kind == DocumentKind::Check && runbook.on.check() == Some(&gone.name);
            let notifies = gone.kind == DocumentKind::Notifier
                && runbook.steps.iter().any(|step| step.tells() == Some(&gone.name));
            let of_ladder = gone.kind == DocumentKind::Ladder
                && matches!(&runbook.on, On::Ladder(ladder) if *ladder == gone.name);
            let needs = match (answers || of_ladder, notifies) {
                (true, _) => "answers it",
                (false, true) => "notifies it",
                (false, false) => continue,
            };
            let message =
                format!("{} cannot be removed: runbook \"{}\" {needs}", title(gone), runbook.name);
            let hint = "remove or change that runbook together with it".to_owned();
            problems.push(problem(one, None, Some("name"), message, Some(hint)));
        }
    }

    fn has(&self, kind: DocumentKind, name: &Name) -> bool {
        self.after.contains_key(&DocumentKey { kind, name: name.clone() })
    }

    /// Returns ` (file.toml:12)` for a document in this bundle, otherwise an empty text.
    pub(crate) fn place_of(&self, key: &DocumentKey) -> String {
        match self.bundle.get(key).and_then(|place| self.parsed.get(*place)) {
            Some(one) => format!(" ({}:{})", one.file, one.line),
            None => String::new(),
        }
    }
}

pub(crate) fn key_of(runbook: &Runbook) -> DocumentKey {
    DocumentKey { kind: DocumentKind::Runbook, name: runbook.name.clone() }
}

/// Returns `check "web-alive"`, or only `limits` or `mesh`, which have no name.
pub(crate) fn title(key: &DocumentKey) -> String {
    let kind = key.kind.as_str();
    if key.kind.is_single() { kind.to_owned() } else { format!("{kind} \"{}\"", key.name) }
}

pub fn problem(
    one: &Parsed,
    part: Option<Part>,
    key: Option<&str>,
    message: String,
    hint: Option<String>,
) -> Problem {
    let (line, column) = part.map_or((one.line, one.column), |part| one.place_of(part));
    let key = key.map(str::to_owned);
    Problem { file: one.file.to_string(), line, column, key, message, hint }
}

/// Suggests the most similar name of an existing document. This is skipped for problems that are
/// only counted, because searching thousands of names is slow.
pub(crate) fn near(
    problems: &[Problem],
    name: &str,
    documents: &Documents,
    kind: DocumentKind,
) -> Option<String> {
    if problems.len() >= PROBLEMS_KEPT {
        return None;
    }
    let known = documents.keys().filter(|key| key.kind == kind).map(|key| key.name.as_str());
    did_you_mean(name, known)
}
