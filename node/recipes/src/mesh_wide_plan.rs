//! Plans a mesh in which our recipes are standing rules.

use crate::{
    conversion::{Presence, Replaced, presence},
    finding::findings,
    mesh_wide,
    plan::{Existing, Group, Host, Plan, adapt, headed, per_host, proposal},
    recipe::Recipe,
    replacement::Renewal,
};
use protocol::{
    document::{
        bundle::Source,
        parse::parse,
        source_text::{removal, written},
    },
    types::{document_key::DocumentKey, id::Name},
};
use std::collections::{BTreeMap, BTreeSet};

/// Like [`plan`](crate::plan), but it also takes the sources of `renewal` that are still needed.
pub fn plan(
    recipes: &[Recipe],
    hosts: &[Host],
    existing: &Existing,
    renewal: &mut Renewal,
    is_shadow: bool,
) -> Plan {
    let mut renewed = existing.clone();
    renewed.documents.extend(renewal.sources.iter().flat_map(written));
    let (mut others, mut missing, mut notes) = (Vec::new(), Vec::new(), Plan::default());
    let mut units = BTreeSet::new();
    for recipe in recipes {
        if !recipe.is_bound() {
            others.push(recipe.clone());
            continue;
        }
        match presence(recipe, hosts, &renewed, is_shadow) {
            Presence::Signed => {}
            Presence::Removed if groups(recipe, hosts).is_empty() => {}
            Presence::Removed => notes.skipped.push(format!(
                "{0}: you have removed its documents; add --with {0} to get them back",
                recipe.name
            )),
            Presence::Missing(old) => missing.push((recipe, old)),
            Presence::PerHost(why) => {
                notes.advice.push(format!(
                    "{} keeps its documents for each host, because {why}: run `hearten discover` again for a new host",
                    recipe.name
                ));
                others.push(recipe.per_host());
                continue;
            }
        }
        units.extend(recipe.rule.unit.iter().cloned());
    }
    let replaced: BTreeSet<&DocumentKey> =
        missing.iter().flat_map(|(_, old)| &old.documents).collect();
    renewal.sources.retain(|source| !written(source).keys().any(|key| replaced.contains(key)));
    renewed.documents.retain(|key, _| !replaced.contains(key));
    let mut plan = per_host(&others, hosts, &renewed, is_shadow, &mut units);
    plan.sources.append(&mut renewal.sources);
    let new = plan.sources.iter().flat_map(|source| written(source).into_keys());
    let mut taken: BTreeSet<DocumentKey> = renewed.documents.keys().cloned().chain(new).collect();
    for (recipe, old) in &missing {
        let (name, source) = match source(recipe, old, &units, &mut taken, is_shadow) {
            Ok(signed) => signed,
            Err(why) => {
                return Plan {
                    skipped: vec![format!("{}: {why}", recipe.name)],
                    ..Plan::default()
                };
            }
        };
        plan.sources.push(source);
        plan.mesh_wide.push(name.clone());
        for (finding, hosts) in groups(recipe, hosts) {
            // A probe that has never passed doesn't count, so it can't start a repair.
            plan.services.push(crate::Proposal {
                name: name.clone(),
                asks_first: false,
                ..proposal(&finding, &hosts)
            });
        }
    }
    let gone = replaced
        .into_iter()
        .filter(|key| !taken.contains(key) && existing.documents.contains_key(key));
    let text: String = gone.map(removal).collect();
    plan.sources.extend(
        (!text.is_empty()).then(|| Source { file: "discovered/replaced.toml".to_owned(), text }),
    );
    plan.services.sort_by(|one, other| one.name.cmp(&other.name));
    plan.advice.append(&mut notes.advice);
    plan.skipped.append(&mut notes.skipped);
    plan
}

fn groups<'a>(recipe: &'a Recipe, hosts: &'a [Host]) -> Vec<Group<'a>> {
    let mut groups: BTreeMap<String, Group<'_>> = BTreeMap::new();
    let key = crate::finding::label_key(&recipe.name);
    for host in
        hosts.iter().filter(|host| host.labels.get(&key).is_none_or(|it| it != mesh_wide::OPT_OUT))
    {
        for finding in findings(std::slice::from_ref(recipe), &host.report.inventory).0 {
            groups.entry(finding.subject()).or_insert((finding, Vec::new())).1.push(host);
        }
    }
    groups.into_values().collect()
}

/// Returns the first name under which all its documents are new, and their text.
fn source(
    recipe: &Recipe,
    old: &Replaced,
    units: &BTreeSet<String>,
    taken: &mut BTreeSet<DocumentKey>,
    is_shadow: bool,
) -> Result<(String, Source), String> {
    let mut except = old.except.clone();
    if recipe.rule.systemd {
        except.extend(units.iter().cloned());
    }
    let names = (2..).map(|number| format!("{}-{number}", recipe.name));
    for name in
        [recipe.name.clone()].into_iter().chain(names).take_while(|name| Name::parse(name).is_ok())
    {
        let mut tables = mesh_wide::documents(recipe, &name)?;
        let mode = if is_shadow { Some("shadow") } else { old.mode.as_deref() };
        adapt(&mut tables, None, mode, &except);
        let source = headed(recipe, &name, &tables);
        let parsed = parse(&source).map_err(|problems| problems.to_string())?;
        if !parsed.iter().any(|one| taken.contains(&one.document.key())) {
            taken.extend(parsed.iter().map(|one| one.document.key()));
            return Ok((name, source));
        }
    }
    Err("the names of its documents are taken".to_owned())
}
