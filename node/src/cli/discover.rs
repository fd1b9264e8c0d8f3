//! `hearten discover`. The documents go to standard output, and the summary to standard error.

use super::host_choice;
use super::{
    arguments::DiscoverOptions,
    documents,
    format::{
        self,
        table::{self, cells},
    },
    recipes,
    session::Session,
};
use node_api::{
    Failure, Query, Request,
    views::{
        DocumentRow, FullMeshView, MeshView, PeerRow, SCHEMA,
        discovery::{DiscoveryRow, UnwatchedRow},
        documents::RevisionRow,
        envelope::{read, rows},
        full_status::FullStatus,
        unified_diff,
    },
};
use node_recipes::{
    Existing, Host, Plan, Proposal, Recipe, mesh_wide_plan,
    replacement::{self, KeptRunbook, Renewal},
    versions::{NewVersion, new_versions},
};
use protocol::{
    text::counted,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
    },
};

use std::collections::BTreeMap;

const HOSTS_NAMED_MAX: usize = 3;

/// An older agent sends none.
#[derive(serde::Deserialize)]
struct Unwatched {
    #[serde(default)]
    unwatched: Vec<UnwatchedRow>,
}

pub(super) fn run(session: &Session, options: DiscoverOptions) -> Result<(), Failure> {
    let DiscoverOptions { apply, shadow, with, folder, change } = options;
    let mut recipes = recipes::load(&folder)?;
    with.iter().try_for_each(|name| recipes::named(&recipes, name).map(drop))?;
    recipes.iter_mut().filter(|recipe| with.contains(&recipe.name)).for_each(Recipe::request);
    let applies = apply || change.propose || change.dry_run;
    // A missing key should not show only after the wait.
    let operator = if applies { documents::author(session, &change)? } else { None };
    let FullMeshView { mesh: MeshView { revision, .. }, has_mesh_wide_recipes, .. } =
        session.ask_for(Query::Mesh)?;
    if has_mesh_wide_recipes {
        recipes.iter_mut().for_each(Recipe::make_mesh_wide);
    }
    format::message("asking all hosts what they run, and trying the checks …");
    let programs = recipes.iter().filter_map(Recipe::program).map(str::to_owned).collect();
    let (mut hosts, mut silent) = (Vec::new(), Vec::new());
    let found = session.ask(Request::Discover { programs })?;
    let Unwatched { unwatched } = read(&found)?;
    for DiscoveryRow { name, labels, report } in rows(&found)? {
        match report {
            Ok(report) => hosts.push(Host { name, labels, report }),
            Err(why) => silent.push(format!("{name} has not answered: {why}")),
        }
    }
    if hosts.is_empty() {
        return Err(Failure::unavailable(silent.join("\n")));
    }
    let mut old_hosts = session.rows::<PeerRow>(Query::Peers)?;
    old_hosts.retain(|host| !replacement::runs_current_recipes(&host.version));
    let old_hosts: Vec<_> =
        old_hosts.iter().map(|host| (host.name.as_str(), &host.labels)).collect();
    let too_old =
        hosts.extract_if(.., |host| old_hosts.iter().any(|(name, _)| host.name.as_str() == *name));
    silent.extend(too_old.map(|host| {
        format!(
            "{} has an older release, which can't run these recipes: upgrade it first",
            host.name
        )
    }));
    let existing = existing(session)?;
    let mut renewal = replacement::renew(&existing, &old_hosts);
    let mut plan = mesh_wide_plan::plan(&recipes, &hosts, &existing, &mut renewal, shadow);
    plan.skipped.extend(silent);
    let versions = new_versions(&recipes, &existing.documents);
    let unedited = versions.iter().filter(|one| !one.is_edited);
    plan.sources.extend(unedited.map(|one| one.proposed.clone()));
    if !applies || plan.sources.is_empty() {
        let mut answer = serde_json::json!(plan);
        answer["schema"] = SCHEMA.into();
        answer["outdated"] = serde_json::json!(renewal);
        answer["unwatched"] = serde_json::json!(unwatched);
        let texts: Vec<&str> = plan.sources.iter().map(|source| source.text.as_str()).collect();
        format::show(change.shown, &answer, || texts.join("\n"))?;
    }
    format::message(
        &(summary(&plan, hosts.len())
            + &about_unwatched(&unwatched)
            + &about_new_versions(&versions)
            + &about_old_recipes(&renewal)),
    );
    if plan.sources.is_empty() {
        return Ok(());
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
    Ok(())
}

pub(super) fn existing(session: &Session) -> Result<Existing, Failure> {
    let mut existing = Existing::default();
    let rows = session.rows::<DocumentRow>(Query::Documents)?.into_iter();
    let keys =
        rows.filter_map(|row| DocumentKey::from_text(&format!("{}/{}", row.kind, row.name)).ok());
    for key in keys.filter(|key| {
        matches!(
            key.kind,
            DocumentKind::Check
                | DocumentKind::Runbook
                | DocumentKind::Host
                | DocumentKind::Notifier
                | DocumentKind::Ladder
                | DocumentKind::Maintenance
        )
    }) {
        existing.documents.insert(key.clone(), host_choice::document(session, key)?);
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
    let lines = hosts.into_iter().map(|((what, command), hosts)| {
        let advice = if command.is_empty() { String::new() } else { format!("; use `{command}`") };
        let line = format!("not watched on {}: {what}{advice}", named(&hosts));
        table::wrapped(&table::one_line(&line), "", "  ")
    });
    lines.collect()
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

fn summary(plan: &Plan, hosts: usize) -> String {
    let row = |one: &Proposal| {
        let now = match (one.problems.is_empty(), one.untried.is_empty()) {
            (false, _) => "PROBLEM",
            (true, false) => "not tried",
            (true, true) => "passes",
        };
        cells!(service = one.name, now = now, hosts = named(&one.hosts), found = one.subject)
    };
    let nothing = format!("Nothing new was found on {}.\n", counted(hosts, "host"));
    let mut text = format!("\n{}", table::of(plan.services.iter().map(row), &nothing));
    let mut add = |line: String| text.push_str(&table::wrapped(&table::one_line(&line), "", "  "));
    for Proposal { name, problems, untried, asks_first, .. } in &plan.services {
        problems.iter().for_each(|problem| add(format!("problem: {name} on {problem}")));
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
    plan.skipped.iter().for_each(|why| add(format!("left out: {why}")));
    text
}
