//! Finds the steps that can never run. Logs have such steps, so the ledger accepts them, and only the tools that
//! read a user's files refuse them.

use super::change::problem;
use crate::{
    Action, Document, Probe, Runbook,
    bundle::Source,
    parse::{
        parse,
        part::{Parsed, Part},
    },
    problem::{Problem, shown},
    repair::RepairCommand,
};
use protocol_types::document_key::{DocumentKey, DocumentKind};
use std::collections::BTreeMap;

/// A check that the files lack is taken from `known`. Other mistakes are left to the usual validation.
pub fn impossible_steps(
    sources: &[Source],
    known: &BTreeMap<DocumentKey, Document>,
) -> Vec<Problem> {
    let parsed: Vec<Parsed> =
        sources.iter().filter_map(|source| parse(source).ok()).flatten().collect();
    let written = BTreeMap::from_iter(parsed.iter().map(|one| (one.document.key(), &one.document)));
    let check_without_plugin = |runbook: &Runbook| {
        let key = DocumentKey { kind: DocumentKind::Check, name: runbook.on.check()?.clone() };
        let Document::Check(check) = written.get(&key).copied().or(known.get(&key))? else {
            return None;
        };
        (!matches!(check.probe, Probe::Plugin(_))).then_some(key.name)
    };
    let mut problems = Vec::new();
    for one in &parsed {
        let Document::Runbook(runbook) = &one.document else { continue };
        for (at, step) in runbook.steps.iter().enumerate() {
            let repair = step.action.command().and_then(RepairCommand::of);
            let (key, why, hint) = if let Some(error) = repair.and_then(RepairCommand::mistake) {
                ("run", error.to_string(), error.hint())
            } else if matches!(step.action, Action::Heal)
                && let Some(check) = check_without_plugin(runbook)
            {
                let why = format!("\"heal\" calls a plugin, but check \"{check}\" has none");
                ("heal", why, "name the command with \"run\" instead".to_owned())
            } else {
                continue;
            };
            let message =
                format!("runbook \"{}\", step \"{}\": {why}", runbook.name, shown(&step.name));
            problems.push(problem(one, Some(Part::Step(at)), Some(key), message, Some(hint)));
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{bundle::Bundle, validate::read_bundle};

    /// Also asserts that a stored revision with this step loads.
    fn found(probe: &str, step: &str) -> String {
        let sources = [
            format!("[[check]]\nname = 'web'\n{probe}"),
            format!(
                "[[runbook]]\nname = 'web'\non.check = 'web'\n[[runbook.step]]\nname = 'a'\n{step}"
            ),
        ]
        .map(|text| Source { file: "f.toml".to_owned(), text });
        let stored =
            read_bundle(&Bundle::new([0; 32], 1, sources.to_vec()), &BTreeMap::new()).unwrap();
        let problems = impossible_steps(&sources, &BTreeMap::new());
        assert_eq!(impossible_steps(&sources[1..], &stored), problems);
        problems.iter().map(ToString::to_string).collect()
    }

    fn of_repair(words: &str) -> String {
        let words =
            Vec::from_iter(["hearten", "repair"].into_iter().chain(words.split_whitespace()));
        found("unit = 'nginx'", &format!("run = {words:?}"))
    }

    #[test]
    fn wrong_repair_is_named_with_its_line() {
        for (words, hint) in [
            ("strat nginx", "did you mean \"start\"?"),
            ("", "write one of start, restart"),
            ("start", "name one unit"),
            ("restart nginx shop", "name one unit"),
            ("start php*", "name one unit"),
            ("undo nginx", "it takes none"),
            ("start-container shop", "it takes none"),
            ("start-with", "name the program"),
            ("revive", "name one unit"),
        ] {
            let found = of_repair(words);
            assert!(found.starts_with("f.toml:4:") && found.contains(hint), "{words}: {found}");
        }
    }

    #[test]
    fn repair_that_can_run_is_accepted() {
        for words in [
            "start nginx /etc/nginx/*.conf",
            "restart $HEARTEN_ITEM $HEARTEN_LABEL_FOLDER",
            "$HEARTEN_LABEL_ACTION nginx",
            "start-with shop --daemon",
            "start-container",
            "undo",
            "heal",
            "heal nginx /etc/nginx",
        ] {
            assert_eq!(of_repair(words), "", "{words}");
        }
    }

    #[test]
    fn heal_needs_a_plugin() {
        assert_eq!(found("plugin = '/p'", "heal = true"), "");
        let found = found("alert.alertname = 'Down'", "heal = true");
        assert!(found.starts_with("f.toml:4:") && found.contains("has none"), "{found}");
    }
}
