//! Chooses the documents that a test can reach. With all of them, each test would run every check.
//!
//! A check passes unless its test says otherwise, and its runbooks then do nothing. So both are left out, unless the
//! test or a chosen document has one of their names as a word.

use protocol::{
    document::{
        Document, Probe,
        bundle::Source,
        runbook::Rollout,
        source_text::{Written, written},
        test::Test,
    },
    types::document_key::DocumentKey,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug)]
pub(crate) struct Selection {
    all: Vec<Written>,
    /// The places of the documents that come with a name: the check, its runbooks, and a runbook that is called so.
    by_name: BTreeMap<String, Vec<usize>>,
    /// The documents that matter although no test names them.
    always: Vec<usize>,
}

fn words_in(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c))
}

impl Selection {
    /// `None` if the texts are not exactly these documents.
    pub(crate) fn of(
        sources: &[Source],
        documents: &BTreeMap<DocumentKey, Document>,
    ) -> Option<Self> {
        let all = Vec::from_iter(sources.iter().flat_map(|it| written(it).into_values()));
        let (mut by_name, mut always) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for (place, Written { document, .. }) in all.iter().enumerate() {
            let names = if let Document::Check(check) = document {
                let acts_alone = check.is_judged_by_leader()
                    || matches!(check.probe, Probe::Alert(_) | Probe::Mesh(_) | Probe::Guard(_));
                (!acts_alone).then(|| vec![&check.name])
            } else if let Document::Runbook(runbook) = document {
                runbook.on.check().map(|check| vec![check, &runbook.name])
            } else {
                None
            };
            always.extend(names.is_none().then_some(place));
            for name in names.into_iter().flatten() {
                by_name.entry(name.base().to_string()).or_default().push(place);
            }
        }
        let is_whole = all.len() == documents.len()
            && all.iter().all(|it| documents.contains_key(&it.document.key()));
        is_whole.then_some(Self { all, by_name, always })
    }

    /// `None` if the test needs all documents.
    pub(crate) fn for_test(&self, test: &Test) -> Option<Vec<Source>> {
        let named_in = |text: &str| {
            Vec::from_iter(words_in(text).filter_map(|it| self.by_name.get(it)).flatten().copied())
        };
        let (mut open, mut chosen) = (named_in(&format!("{test:?}")), BTreeSet::new());
        open.extend(&self.always);
        while let Some(place) = open.pop() {
            if chosen.insert(place) {
                open.extend(named_in(&self.all[place].text));
            }
        }
        let chosen = Vec::from_iter(chosen.into_iter().map(|place| &self.all[place]));
        // A canary has to leave all other checks passing.
        let has_canary = |it: &&Written| {
            it.document.as_runbook().is_some_and(|it| it.rollout == Rollout::Canary)
        };
        let is_part = (1..self.all.len()).contains(&chosen.len()) && !chosen.iter().any(has_canary);
        let text = || chosen.iter().map(|it| it.text.as_str()).collect();
        is_part.then(|| vec![Source { file: test.file.to_string(), text: text() }])
    }
}
