//! Warnings about a change that would undo stops, repair a service twice, or end checks.

use protocol::{
    document::{
        Check, Document, Documents, HostFacts, Probe, Runbook, bundle::Source, parse::parse,
        spec::ServiceName,
    },
    ledger::{Ledger, documents::texts::Draft},
    trigger::description::shortened,
    types::document_key::{DocumentKey, DocumentKind},
};
use std::collections::BTreeSet;

pub(super) const HELD_STARTS: &str = "with [limits], hosts start no crashed service without a quorum: add starts_without_quorum = true there to allow that";

/// Whether there are starts that `[limits]` holds back without a quorum.
pub(super) fn holds_starts(documents: &Documents) -> bool {
    documents.values().filter_map(Document::as_limits).any(|limits| !limits.starts_without_quorum)
        && documents.values().filter_map(Document::as_runbook).any(|it| it.starts_after_a_crash())
}

pub(super) fn warnings(ledger: &Ledger, sources: &[Source], after: &Draft) -> Vec<String> {
    let mut warnings = Vec::from_iter(stopping_checks(ledger, after));
    let starts = |one: &Document| matches!(one, Document::Runbook(it) if it.starts_after_a_crash());
    if holds_starts(&after.documents) && !holds_starts(ledger.documents().documents()) {
        warnings.push(HELD_STARTS.to_owned());
    }
    for parsed in sources.iter().filter_map(|source| parse(source).ok()).flatten() {
        let Document::Runbook(runbook) = &parsed.document else { continue };
        let place = format!("{}:{}: runbook \"{}\"", parsed.file, parsed.line, runbook.name);
        if Ledger::may_take_over_in(runbook, ledger.format())
            && after.documents.values().any(starts)
        {
            warnings.push(format!(
                "{place} lets others act on a host that is cut off, so its hosts no longer start crashed services without a quorum: narrow its `where` if you need that"
            ));
        }
        let Some(check) = check_of(runbook, after) else { continue };
        for unit in started_units(runbook) {
            if check.service.is_none() {
                let value =
                    if check.items().is_some() { "true".to_owned() } else { format!("\"{unit}\"") };
                warnings.push(format!(
                    "{place} would start {unit} after you have stopped it: add service = {value} to check \"{}\"",
                    check.name
                ));
            }
            // With `service`, the check of the unit goes first, and mutes this one.
            let is_muted = check.service.is_some() && !matches!(check.probe, Probe::Unit(_));
            if !is_muted
                && let Some((other, _)) = rivals(runbook, &unit, after).find(|(other, theirs)| {
                    other.selector.overlaps(&runbook.selector)
                        && theirs.selector.overlaps(&check.selector)
                })
            {
                warnings.push(format!(
                    "{place} and runbook \"{}\" both repair {unit}: keep one, see `hearten help services`",
                    other.name
                ));
            }
        }
    }
    warnings
}

fn check_of<'a>(runbook: &Runbook, after: &'a Draft) -> Option<&'a Check> {
    let key = DocumentKey { kind: DocumentKind::Check, name: runbook.on.check()?.clone() };
    after.documents.get(&key).and_then(Document::as_check)
}

/// The units that its steps start with `systemctl`, without asking.
fn started_units(runbook: &Runbook) -> BTreeSet<String> {
    let careless = runbook.steps.iter().filter(|step| !runbook.is_careful(step));
    let commands = careless.filter_map(|step| step.action.command());
    let units = commands.flat_map(|command| {
        let words = command.texts().flat_map(|text| text.split_whitespace());
        let words: Vec<&str> = words.filter(|word| !word.starts_with('-')).collect();
        let starts = words.windows(3).filter(|words| {
            words[0].rsplit('/').next() == Some("systemctl")
                && ["start", "restart", "reload-or-restart"].contains(&words[1])
        });
        let names = starts.map(|words| words[2].trim_matches([';', '"', '\'']));
        Vec::from_iter(names.filter(|name| !name.contains('$')).map(ServiceName::unit))
    });
    units.map(|unit| unit.as_str().to_owned()).collect()
}

/// The runbooks for other checks that start this unit too.
fn rivals<'a>(
    runbook: &'a Runbook,
    unit: &'a str,
    after: &'a Draft,
) -> impl Iterator<Item = (&'a Runbook, &'a Check)> {
    after.documents.values().filter_map(move |document| {
        let Document::Runbook(other) = document else { return None };
        let check = check_of(other, after).filter(|_| other.on.check() != runbook.on.check())?;
        let Probe::Unit(probe) = &check.probe else { return None };
        let covers = check.items().map_or_else(
            || ServiceName::unit(&probe.name).as_str() == unit,
            |items| items.covers(unit),
        );
        (covers && other.steps.iter().any(|step| step.is_built_in_repair()))
            .then_some((other, check))
    })
}

/// A check that stays can still lose hosts, most often because a `[[host]]` document lacks a label.
fn stopping_checks(ledger: &Ledger, after: &Draft) -> Option<String> {
    let mut lost = Vec::new();
    for (_, member) in ledger.roster().members() {
        let (name, mut labels) = (&member.info().name, member.labels.clone());
        let (old, new) = (ledger.documents().documents(), &after.documents);
        labels.retain(|key, _| !HostFacts::signed(old, name).labels.contains_key(key));
        labels.extend(HostFacts::signed(new, name).labels.clone());
        if labels == member.labels {
            continue;
        }
        let checks = after.documents.values().filter_map(Document::as_check);
        let stopping =
            checks.filter(|it| it.selector.fits(&member.labels) && !it.selector.fits(&labels));
        lost.extend(stopping.map(|check| format!("{} on {name}", check.name)));
    }
    (!lost.is_empty()).then(|| {
        format!("these checks would stop, because labels change: {}", shortened(lost.into_iter()))
    })
}

#[cfg(test)]
mod tests {
    use super::{
        super::{PreviewView, test_fixtures::Sample},
        *,
    };

    const OWN: &str = "[[check]]\nname = 'shop'\ntcp = 'a:1'\n[[runbook]]\nname = 'own'\n\
        on = { check = 'shop' }\nstep = [{ name = 'a', run = 'systemctl --quiet restart shop' }]\n";

    fn warned(text: &str) -> String {
        let source = Source { file: "f.toml".to_owned(), text: text.to_owned() };
        let preview = PreviewView::of(&Sample::quiet().upgraded().agent, &[source]);
        assert!(preview.problems.is_empty(), "{:?}", preview.problems);
        preview.warnings.join("\n")
    }

    #[test]
    fn runbook_that_would_undo_a_stop_gets_the_key_that_prevents_it() {
        let warning = warned(OWN);
        assert!(warning.contains("add service = \"shop.service\" to check \"shop\""), "{warning}");
        assert_eq!(warned(&OWN.replace("tcp =", "service = 'shop'\ntcp =")), "");
        assert_eq!(warned(&OWN.replace("shop' }]", "shop', approve = true }]")), "");
        assert_eq!(warned(&OWN.replace("restart", "reload")), "");
    }

    #[test]
    fn second_runbook_for_a_unit_is_named() {
        let recipe = "[[check]]\nname = 'all'\nunit = '*'\n[[runbook]]\nname = 'all'\non = { check = 'all' }\n\
            step = [{ name = 'a', run = ['hearten', 'repair', 'start', '$HEARTEN_ITEM'] }]\n";
        let both = format!("{}{recipe}", OWN.replace("tcp =", "service = 'shop'\ntcp ="));
        assert!(!warned(&both).contains("both repair"), "it adds to the recipe");
        let both = both.replace("tcp = 'a:1'", "unit = 'shop.service'");
        assert!(warned(&both).contains("runbook \"all\" both repair shop.service"));
        // The sample has limits.
        let rest = warned(&both.replace("unit = '*'", "unit = '*'\nexcept = 'shop'"));
        assert!(
            rest.starts_with("with [limits], hosts start no crashed") && !rest.contains('\n'),
            "{rest}"
        );
        assert!(
            !warned(&format!("{recipe}[limits]\nstarts_without_quorum = true")).contains("quorum")
        );
    }

    #[test]
    fn takeover_that_ends_the_starts_without_a_quorum_is_named() {
        let text = "[[check]]\nname = 'all'\nunit = '*'\n[[runbook]]\nname = 'all'\non = { check = 'all' }\n\
            step = [{ name = 'a', run = ['hearten', 'repair', 'start', '$HEARTEN_ITEM'] }]\n\
            [[runbook]]\nname = 'lost'\non = { host = 'unreachable' }\nstep = [{ name = 'a', run = 'take', by = 'neighbor' }]\n";
        assert!(warned(text).contains("no longer start crashed services"), "{}", warned(text));
        assert!(!warned(&text.replace("unreachable", "agent-down")).contains("no longer start"));
    }

    #[test]
    fn checks_that_lose_a_host_are_named() {
        let host = |labels| warned(&format!("[[host]]\nname = 'web-1'\nlabels = {labels}\n"));
        assert!(
            host("{ role = 'db' }")
                .contains("would stop, because labels change: web-alive on web-1")
        );
        assert_eq!(host("{ rack = '7' }"), "");
    }
}
