//! `hearten discover`. The documents go to standard output, and the summary to standard error.

use super::{
    arguments::DiscoverOptions,
    documents,
    format::{
        self,
        summary::{ROWS_MAX, rest, while_waiting},
        table::{self, cells},
    },
    host_choice, recipes,
    session::Session,
};
use node_api::{
    Failure, Query, Request,
    views::{
        FullMeshView, MeshView, PeerRow, SCHEMA,
        coverage::CoverageRow,
        discovery::{DiscoveryRow, ProtectionView, SAMPLE_MAX, UnwatchedRow},
        documents::RevisionRow,
        envelope::{read, rows},
        full_status::FullStatus,
        past::SourcesView,
        risks::{RiskRow, RisksView},
        unified_diff,
    },
};
use node_recipes::{
    Existing, Host, Plan, Proposal, Recipe, mesh_wide_plan,
    replacement::{self, KeptRunbook, Renewal},
    versions::{NewVersion, new_versions},
};
use protocol::{
    document::{bundle::Source, source_text::written},
    text::counted,
    types::{
        document_key::{DocumentKey, DocumentKind},
        format::Format,
        id::Name,
    },
};

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

const HOSTS_NAMED_MAX: usize = 3;
/// For each service.
const PROBLEMS_MAX: usize = 10;
const HINT: &str = "`hearten discover --json` lists all";

const HEALING: &str = "Without a question, hosts will start what has crashed, or what a boot or an update has left down. \
    They will also restart what serves no one. To be asked, see `hearten help healing`.";

const SHORTAGES: &str =
    "To end full disks and leaks without a question: `hearten approve --always --cleanup --leaks`";

/// Whether its documents have `hearten repair` with one of these verbs.
fn has_repair(plan: &Plan, verbs: &[&str]) -> bool {
    let has =
        |verb| plan.sources.iter().any(|it| it.text.contains(&format!(r#""repair", "{verb}""#)));
    verbs.iter().any(has)
}

#[derive(serde::Deserialize)]
struct Surveys {
    #[serde(default)]
    unwatched: Vec<UnwatchedRow>,
    #[serde(default)]
    coverage: Vec<CoverageRow>,
    #[serde(default)]
    risks: Vec<RiskRow>,
}

pub(super) fn run(session: &Session, options: DiscoverOptions) -> Result<(), Failure> {
    let DiscoverOptions { apply, shadow, with, folder, change } = options;
    let mut recipes = recipes::load(&folder)?;
    with.iter().try_for_each(|name| recipes::named(&recipes, name).map(drop))?;
    recipes.iter_mut().filter(|recipe| with.contains(&recipe.name)).for_each(Recipe::request);
    let applies = apply || change.propose || change.dry_run;
    // A missing key should not show only after the wait.
    let operator = if applies { documents::author(session, &change)? } else { None };
    let FullMeshView { mesh: MeshView { revision, format, .. }, .. } =
        session.ask_for(Query::Mesh)?;
    if applies {
        super::upgrade::require_upgraded(format)?;
    }
    // A guard has no runbook that could stay in the shadow.
    recipes.retain(|recipe| !(shadow && recipe.is_guard()));
    recipes.iter_mut().for_each(Recipe::make_mesh_wide);
    let members = session.rows::<PeerRow>(Query::Peers)?.len();
    let is_sample = members > SAMPLE_MAX;
    format::message(&if is_sample {
        format!(
            "asking {SAMPLE_MAX} of the {members} hosts what they run, some for each set of labels, and trying the checks …"
        )
    } else {
        "asking all hosts what they run, and trying the checks …".to_owned()
    });
    let programs = recipes.iter().filter_map(Recipe::program).map(str::to_owned).collect();
    let (mut hosts, mut silent) = (Vec::new(), Vec::new());
    let found = while_waiting("the hosts", || session.ask(Request::Discover { programs }))?;
    let Surveys { unwatched, coverage, risks } = read(&found)?;
    for DiscoveryRow { name, labels, report } in rows(&found)? {
        match report {
            Ok(report) => hosts.push(Host { name, labels, report }),
            Err(why) => silent.push(format!("{name} has not answered: {why}")),
        }
    }
    if hosts.is_empty() {
        let named = silent[..silent.len().min(ROWS_MAX)].join("\n");
        return Err(Failure::unavailable(named));
    }
    let existing = existing(session)?;
    let mut renewal = replacement::renew(&existing);
    let mut plan = mesh_wide_plan::plan(&recipes, &hosts, &existing, &mut renewal, shadow);
    plan.skipped.extend(silent);
    if is_sample && plan.sources.iter().any(|it| it.file.starts_with("discovered/hosts/")) {
        plan.advice.push("Documents for each host cover only the hosts that were asked. In a mesh of this size, write a check with `each` instead.".to_owned());
    }
    plan.advice.extend(guard_advice(&recipes, &plan, &existing, members));
    let versions = new_versions(&recipes, &existing.documents);
    let unedited = versions.iter().filter(|one| !one.is_edited);
    plan.sources.extend(unedited.map(|one| one.proposed.clone()));
    if !shadow && has_repair(&plan, &["revive", "heal"]) {
        plan.advice.push(HEALING.to_owned());
    }
    if !shadow && has_repair(&plan, &["clean"]) {
        plan.advice.push(SHORTAGES.to_owned());
    }
    // The previous release would sign these steps, but could not run them.
    if applies && has_repair(&plan, &["clean", "block"]) {
        super::upgrade::require_format(format, Format::NEWEST)?;
    }
    if !applies || plan.sources.is_empty() {
        let mut answer = serde_json::json!(plan);
        answer["schema"] = SCHEMA.into();
        answer["outdated"] = serde_json::json!(renewal);
        answer["unwatched"] = serde_json::json!(unwatched);
        answer["coverage"] = serde_json::json!(coverage);
        answer["risks"] = serde_json::json!(risks);
        let texts: Vec<&str> = plan.sources.iter().map(|source| source.text.as_str()).collect();
        format::show(change.shown, &answer, || texts.join("\n"))?;
    }
    format::message(
        &(summary(&plan, hosts.len())
            + &about_unwatched(&unwatched)
            + &about_coverage(&coverage)
            + &super::risks::text(&RisksView { risks, unchecked: Vec::new() })
            + &about_new_versions(&versions)
            + &about_old_recipes(&renewal)),
    );
    let protects = apply && !change.propose && !change.dry_run;
    if plan.sources.is_empty() {
        return if protects { await_protection(session) } else { Ok(()) };
    }
    if !applies {
        format::message("Nothing was changed. To sign these documents, add --apply.");
        return Ok(());
    }
    // The [[host]] documents contain what was read above, so they would undo a later change.
    let current = session.ask_for::<MeshView>(Query::Mesh)?.revision;
    if current != revision {
        return Err(documents::overtaken(session, revision, current));
    }
    documents::apply_sources(session, operator, plan.sources, Vec::new(), change)?;
    if !renewal.replaced.is_empty()
        && let Some(note) = session.ask_for::<FullStatus>(Query::Status)?.outdated_incidents_note()
    {
        format::message(&table::wrapped(&note, "", "  "));
    }
    if protects { await_protection(session) } else { Ok(()) }
}

/// People try it out at once. The documents are signed either way, so a slow host only gets a warning.
fn await_protection(session: &Session) -> Result<(), Failure> {
    let revision = session.ask_for::<MeshView>(Query::Mesh)?.revision;
    let ask = || session.ask_for::<ProtectionView>(Request::Protect { revision });
    let late = match while_waiting("the first checks", ask) {
        Ok(view) => {
            view.unprotected.into_iter().map(|(host, why)| format!("{host}: {why}")).collect()
        }
        Err(failure) => vec![failure.message],
    };
    for line in late.iter().take(ROWS_MAX) {
        format::message(&format!("warning: an edit may have no way back yet; {line}"));
    }
    Ok(())
}

/// Says what the new guards do, and offers the one that is only signed on request.
fn guard_advice(recipes: &[Recipe], plan: &Plan, existing: &Existing, hosts: usize) -> Vec<String> {
    let lines = recipes.iter().filter(|it| it.is_guard()).filter_map(|recipe| {
        let (name, summary) = (&recipe.name, recipe.summary());
        let is_known =
            existing.documents.keys().chain(&existing.removed).any(|it| it.name.as_str() == name);
        if plan.services.iter().any(|it| it.name == *name) {
            Some(format!("{name}: {summary}."))
        } else {
            (!is_known && hosts > 1).then(|| format!("Add --with {name}, and {summary}."))
        }
    });
    lines.collect()
}

pub(super) fn existing(session: &Session) -> Result<Existing, Failure> {
    let mut existing = Existing::default();
    let SourcesView { sources, files, .. } = session.ask_for(Query::Sources)?;
    for (place, Source { file, text }) in sources.into_iter().enumerate() {
        use DocumentKind::{Check, Host, Ladder, Maintenance, Notifier, Runbook};
        let is_needed = |key: &DocumentKey| {
            matches!(key.kind, Check | Runbook | Host | Notifier | Ladder | Maintenance)
        };
        let Some(key) = DocumentKey::from_text(&file).ok().filter(is_needed) else { continue };
        // An older agent names no files. It parses a whole revision for each document that it is asked for.
        let sent = files
            .get(place)
            .and_then(|file| written(&Source { file: file.clone(), text }).remove(&key));
        let document = sent.map_or_else(|| host_choice::document(session, key.clone()), Ok)?;
        existing.documents.insert(key, document);
    }
    let changes = session
        .rows::<RevisionRow>(Query::History)?
        .into_iter()
        .flat_map(|revision| revision.changes);
    let removed = changes.filter(|one| one.change == "removed");
    existing.removed.extend(removed.filter_map(|one| DocumentKey::from_text(&one.document).ok()));
    Ok(existing)
}

fn about_unwatched(all: &[UnwatchedRow]) -> String {
    let mut hosts = BTreeMap::<_, Vec<&str>>::new();
    all.iter().for_each(|one| hosts.entry((&one.what, &one.command)).or_default().push(&one.host));
    let rest = rest(hosts.len(), "line", HINT);
    let lines = hosts.into_iter().take(ROWS_MAX).map(|((what, command), hosts)| {
        let advice = if command.is_empty() { String::new() } else { format!("; use `{command}`") };
        let line = format!("not watched on {}: {what}{advice}", named(&hosts));
        table::wrapped(&table::one_line(&line), "", "  ")
    });
    lines.chain([rest]).collect()
}

fn about_coverage(all: &[CoverageRow]) -> String {
    let mut gaps = BTreeMap::<&String, (BTreeSet<&str>, BTreeSet<&str>)>::new();
    for (one, gap) in all.iter().flat_map(|one| one.gaps.iter().map(move |gap| (one, gap))) {
        let (services, hosts) = gaps.entry(gap).or_default();
        services.insert(one.service.trim_end_matches(".service"));
        hosts.insert(&one.host);
    }
    let whole = all.iter().filter(|it| it.gaps.is_empty()).count();
    let head = (!all.is_empty()).then(|| {
        format!(
            "An undo can take back a change of {whole} of {} in full.",
            counted(all.len(), "service")
        )
    });
    let rest = rest(gaps.len(), "line", HINT);
    let lines = gaps.into_iter().take(ROWS_MAX).map(|(gap, (services, hosts))| {
        let [services, hosts] = [services, hosts].map(|it| named(&Vec::from_iter(it)));
        format!("no way back for {services} on {hosts}: {gap}")
    });
    let lines = head.into_iter().chain(lines);
    lines.map(|line| table::wrapped(&table::one_line(&line), "", "  ")).chain([rest]).collect()
}

fn about_new_versions(versions: &[NewVersion]) -> String {
    let about = |NewVersion { name, is_edited, current, proposed }: &NewVersion| {
        if !is_edited {
            return format!("{name}: the recipe of this release replaces the signed one.\n");
        }
        let line = format!(
            "{name}: this release has another recipe, but you have edited yours. Merge this difference with its comments, and apply it:"
        );
        let titles = ["your documents", "the new recipe"].map(str::to_owned);
        table::wrapped(&line, "", "  ") + &unified_diff([current, &proposed.text], titles)
    };
    versions.iter().map(about).collect()
}

fn about_old_recipes(renewal: &Renewal) -> String {
    let mut text = String::new();
    if !renewal.replaced.is_empty() {
        let names: Vec<&str> = renewal.replaced.iter().map(Name::as_str).collect();
        let line = format!(
            "Safer recipes replace these runbooks: {}. If you keep them in files, update those too.",
            names.join(", ")
        );
        text += &table::wrapped(&line, "", "  ");
    }
    for KeptRunbook { runbook, reason, current, proposed } in &renewal.kept {
        let advice = if proposed.is_empty() { "" } else { " Merge this difference, and apply it:" };
        let line = format!(
            "DANGER: runbook/{runbook} may start a service that you have stopped. It is not replaced, because {reason}.{advice}"
        );
        text += &format!("\n{}", table::wrapped(&line, "", "  "));
        text += &unified_diff(
            [current, proposed],
            ["your documents", "the new recipe"].map(str::to_owned),
        );
    }
    text
}

fn named(hosts: &[impl ToString]) -> String {
    let names: Vec<String> = hosts.iter().take(HOSTS_NAMED_MAX).map(ToString::to_string).collect();
    match hosts.len() - names.len() {
        0 => names.join(","),
        more => format!("{} +{more}", names.join(",")),
    }
}

/// A result has the form `HOST: VERDICT: SUMMARY`.
fn is_unknown(result: &str) -> bool {
    result.split(": ").nth(1) == Some("unknown")
}

fn summary(plan: &Plan, hosts: usize) -> String {
    let row = |one: &Proposal| {
        let now = match (one.problems.is_empty(), one.untried.is_empty()) {
            (false, _) if one.problems.iter().all(|it| is_unknown(it)) => "unknown",
            (false, _) => "PROBLEM",
            (true, false) => "not tried",
            (true, true) => "passes",
        };
        cells!(service = one.name, now = now, hosts = named(&one.hosts), found = one.subject)
    };
    let nothing = format!("Nothing new was found on {}.\n", counted(hosts, "host"));
    let mut services = Vec::from_iter(&plan.services);
    if services.len() > ROWS_MAX {
        services.sort_by_key(|one| (one.problems.is_empty(), Reverse(one.hosts.len())));
        services.truncate(ROWS_MAX);
    }
    let rows = table::of(services.iter().copied().map(row), &nothing);
    let mut text = format!("\n{rows}{}", rest(plan.services.len(), "service", HINT));
    let mut add = |line: String| text.push_str(&table::wrapped(&table::one_line(&line), "", "  "));
    for Proposal { name, problems, untried, asks_first, .. } in services {
        let (unknown, problems): (Vec<&String>, Vec<&String>) =
            problems.iter().partition(|it| is_unknown(it));
        problems
            .iter()
            .take(PROBLEMS_MAX)
            .for_each(|problem| add(format!("problem: {name} on {problem}")));
        unknown.iter().take(HOSTS_NAMED_MAX).for_each(|result| add(format!("{name} on {result}")));
        if problems.len() > PROBLEMS_MAX {
            add(format!("{name} has {} problems in all: {HINT}", problems.len()));
        }
        if *asks_first {
            add(format!(
                "{name} fails on all its hosts, so its check may be wrong. Its runbooks ask before they act."
            ));
        }
        if !untried.is_empty() {
            add(format!("{name} was not tried on {}: see `hearten help recipes`", named(untried)));
        }
    }
    if !plan.mesh_wide.is_empty() {
        add("These recipes also cover the hosts and services that come later.".to_owned());
    }
    plan.advice.iter().for_each(|advice| add(advice.clone()));
    plan.skipped.iter().take(ROWS_MAX).for_each(|why| add(format!("left out: {why}")));
    text + &rest(plan.skipped.len(), "line", HINT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_with_the_same_gap_share_a_line() {
        let row = |host: &str, service: &str, gaps: &[&str]| CoverageRow {
            host: host.to_owned(),
            service: format!("{service}.service"),
            files: 3,
            gaps: gaps.iter().copied().map(str::to_owned).collect(),
        };
        let gap = ["its program"];
        let all = [row("a", "nginx", &[]), row("a", "mariadb", &gap), row("b", "redis", &gap)];
        assert_eq!(
            about_coverage(&all),
            "An undo can take back a change of 1 of 3 services in full.\nno way back for mariadb,redis on a,b: its program\n"
        );
        assert_eq!(about_coverage(&[]), "");
    }

    #[test]
    fn only_the_verdict_makes_a_result_unknown() {
        assert!(is_unknown("web-1 clock: unknown: no other host reported its time"));
        assert!(!is_unknown("web-1 http://shop/: fail: unknown: host"));
    }
}
