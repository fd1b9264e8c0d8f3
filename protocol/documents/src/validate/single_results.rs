//! Some features need one result of a check on each host. A check with a pattern has one for each
//! item, and a check with `from` has one for the whole mesh.

use super::change::{Change, problem};
use crate::{
    Action, Check, Collect, Document, Probe, Runbook, parse::part::Parsed, problem::Problem,
};
use protocol_types::{document_key::DocumentKey, id::Name};

impl Change<'_> {
    /// Reports the conflicts that this document is part of, on either side.
    pub(crate) fn single_results(&self, one: &Parsed, problems: &mut Vec<Problem>) {
        if let Document::Check(check) = &one.document
            && why_not_single(check).is_some()
        {
            for other in &self.unchanged {
                self.report_uses(one, *other, |name| *name == check.name, problems);
            }
        }
        self.report_uses(one, (&one.document.key(), &one.document), |_| true, problems);
        if let Document::Runbook(runbook) = &one.document
            && means_own_container(runbook)
            && runbook.on.check().is_none_or(|name| {
                self.check_named(name).is_some_and(|check| check.probe.kind() != "container")
            })
        {
            let message = format!(
                "runbook \"{}\": `true` stands for the container of its check, but it has none",
                runbook.name
            );
            problems.push(problem(
                one,
                None,
                None,
                message,
                Some("write the name of the container".to_owned()),
            ));
        }
    }

    fn report_uses(
        &self,
        one: &Parsed,
        (user, spec): (&DocumentKey, &Document),
        is_meant: impl Fn(&Name) -> bool,
        problems: &mut Vec<Problem>,
    ) {
        for (name, key) in uses(spec).into_iter().filter(|(name, _)| is_meant(name)) {
            if let Some(why) = self.check_named(name).and_then(why_not_single) {
                let message =
                    format!("{user}: \"{key}\" does not work with check \"{name}\", because {why}");
                let hint = "write a separate check for this purpose".to_owned();
                problems.push(problem(one, None, Some(key), message, Some(hint)));
            }
        }
    }
}

fn why_not_single(check: &Check) -> Option<&'static str> {
    // Formats 4 and 5 have accepted these uses for a path with `*`.
    let has_pattern = |one: &Check| {
        let is_old = matches!(&one.probe, Probe::Disk(disk) if disk.path != "*" && !disk.mounted && !disk.writable);
        one.items().is_some() && !(is_old && one.except.is_empty() && one.max_items.is_none())
    };
    if check.from.is_some() {
        Some("it runs in several places")
    } else {
        check.variants().any(has_pattern).then_some("it covers many items")
    }
}

/// The checks whose single result a document needs, each with the key that needs it.
fn uses(document: &Document) -> Vec<(&Name, &'static str)> {
    let mut all = Vec::new();
    if let Document::Check(check) = document {
        all.extend(check.depends_on.iter().map(|name| (name, "depends_on")));
        if let Probe::Aggregate(aggregate) = &check.probe {
            all.push((&aggregate.check, "aggregate"));
        }
    } else if let Document::Ladder(ladder) = document {
        all.extend(
            ladder.levels.iter().flat_map(|level| &level.checks).map(|name| (name, "checks")),
        );
    } else if let Document::Runbook(runbook) = document
        && runbook.steps.iter().any(|step| step.without_quorum)
    {
        all.extend(runbook.on.check().map(|name| (name, "without_quorum")));
    }
    all
}

fn means_own_container(runbook: &Runbook) -> bool {
    runbook.steps.iter().any(|step| step.action == Action::RestartContainer(None))
        || runbook
            .evidence
            .iter()
            .any(|item| matches!(item.collect, Collect::Container { name: None, .. }))
}
