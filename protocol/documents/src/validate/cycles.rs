//! Finds checks that depend on themselves, in linear time.

use crate::{Check, Document, Documents};
use protocol_types::id::Name;
use std::collections::BTreeMap;

/// How many checks of a cycle a message names.
const NAMED_MAX: usize = 10;

/// Finds at least one cycle if there is any. Returns a description for each check in the found ones.
pub(super) fn cycles(documents: &Documents) -> BTreeMap<&Name, String> {
    let mut left = tangled(documents);
    let mut found = BTreeMap::new();
    while let Some(mut name) = left.keys().next().copied() {
        let mut way = Vec::new();
        // Each of these checks has a parent among them, so a way ends at a check that was seen.
        while let Some(parent) = left.remove(name) {
            way.push(name);
            name = parent;
        }
        let cycle = way.iter().position(|one| *one == name).map_or(&[][..], |start| &way[start..]);
        for (place, member) in cycle.iter().enumerate() {
            let names = cycle.iter().cycle().skip(place).take((cycle.len() + 1).min(NAMED_MAX));
            let names: Vec<String> = names.map(|name| format!("\"{name}\"")).collect();
            let more = if cycle.len() >= NAMED_MAX { " on …" } else { "" };
            found.insert(*member, names.join(" on ") + more);
        }
    }
    found
}

/// The checks from which a cycle can be reached, each with a parent that is one of them.
fn tangled(documents: &Documents) -> BTreeMap<&Name, &Name> {
    let checks: BTreeMap<&Name, &Check> = documents
        .values()
        .filter_map(|one| {
            if let Document::Check(check) = one { Some((&check.name, check)) } else { None }
        })
        .collect();
    let mut children: BTreeMap<&Name, Vec<&Name>> = BTreeMap::new();
    let mut parents_left: BTreeMap<&Name, usize> = BTreeMap::new();
    for (name, check) in &checks {
        for parent in check.depends_on.iter().filter(|parent| checks.contains_key(parent)) {
            children.entry(parent).or_default().push(name);
            *parents_left.entry(name).or_default() += 1;
        }
    }
    let mut free: Vec<&Name> =
        checks.keys().copied().filter(|name| !parents_left.contains_key(name)).collect();
    while let Some(name) = free.pop() {
        for child in children.remove(name).unwrap_or_default() {
            let count = parents_left.entry(child).or_default();
            *count = count.saturating_sub(1);
            if *count == 0 {
                parents_left.remove(child);
                free.push(child);
            }
        }
    }
    let with_parent = |name| {
        let mut parents = checks.get(name)?.depends_on.iter();
        Some((name, parents.find(|parent| parents_left.contains_key(parent))?))
    };
    parents_left.keys().copied().filter_map(with_parent).collect()
}
