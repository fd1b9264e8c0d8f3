//! Finds the signed standing recipes of which this binary has another version.
//!
//! Each document has a comment with the digest of its keys as the recipe wrote them. The comment survives
//! an edit. So it tells an edit from a new version.

use crate::{
    conversion::keys_of,
    mesh_wide,
    plan::{adapt, headed, set, tables_of},
    recipe::Recipe,
};
use protocol::{
    document::{
        bundle::Source,
        source_text::{Written, written},
    },
    types::document_key::DocumentKey,
};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use toml_edit::{DocumentMut, Item};

/// `discover` sets these for each mesh.
const ADAPTED_KEYS: [&str; 2] = ["mode", "except"];

/// A recipe gets a number if its name is taken.
const NUMBER_MAX: u32 = 9;

/// A signed recipe, and what this binary would sign.
#[derive(Debug)]
pub struct NewVersion {
    pub name: String,
    /// One of the documents that differ was edited, so a person has to merge them.
    pub is_edited: bool,
    pub current: String,
    pub proposed: Source,
}

fn digest(mut keys: toml::Table) -> String {
    keys.retain(|key, _| !ADAPTED_KEYS.contains(&key));
    let sorted: BTreeMap<_, _> =
        keys.into_iter().map(|(key, one)| (key, one.to_string())).collect();
    data_encoding::HEXLOWER.encode(&Sha256::digest(protocol::codec::encode(&sorted))[..4])
}

fn marker(recipe: &Recipe) -> String {
    format!("    # recipe {}, version ", recipe.name)
}

fn version_of<'a>(recipe: &Recipe, document: &'a Written) -> Option<&'a str> {
    document.text.split_once(marker(recipe).trim_start())?.1.split_whitespace().next()
}

/// Adds the comment to each document.
pub(crate) fn mark(recipe: &Recipe, tables: &mut DocumentMut) -> Result<(), String> {
    let parsed: toml::Table = tables.to_string().parse().map_err(|error| format!("{error}"))?;
    for kind in ["check", "runbook"] {
        let all = parsed.get(kind).and_then(toml::Value::as_array).into_iter().flatten();
        let tables = tables_of(tables, kind);
        for (table, keys) in tables.zip(all.filter_map(toml::Value::as_table)) {
            if let Some(name) = table.get_mut("name").and_then(Item::as_value_mut) {
                name.decor_mut().set_suffix(marker(recipe) + &digest(keys.clone()));
            }
        }
    }
    Ok(())
}

pub fn new_versions(
    recipes: &[Recipe],
    signed: &BTreeMap<DocumentKey, Written>,
) -> Vec<NewVersion> {
    let mut found = Vec::new();
    for recipe in recipes.iter().filter(|recipe| recipe.is_mesh_wide) {
        let own = signed.iter().filter(|(_, one)| version_of(recipe, one).is_some());
        let own: BTreeMap<_, _> = own.collect();
        let numbered = (2..=NUMBER_MAX).map(|number| format!("{}-{number}", recipe.name));
        let mut names = [recipe.name.clone()].into_iter().chain(numbered);
        let name = names.find(|name| own.keys().any(|key| key.name.as_str() == name));
        found.extend(name.and_then(|name| compare(recipe, name, &own)));
    }
    found
}

/// A document that an operator has removed stays removed.
fn compare(
    recipe: &Recipe,
    name: String,
    own: &BTreeMap<&DocumentKey, &Written>,
) -> Option<NewVersion> {
    let tables = if recipe.is_bound() {
        mesh_wide::documents(recipe, &name).ok()?
    } else {
        let mut tables = recipe.fill(&[("name", name.clone())].into()).parse().ok()?;
        mark(recipe, &mut tables).ok()?;
        tables
    };
    let (mut is_edited, mut current, mut proposed) = (false, String::new(), String::new());
    for (key, new) in written(&headed(recipe, &name, &tables)) {
        let old = own.get(&key).filter(|old| version_of(recipe, old) != version_of(recipe, &new));
        let Some(old) = old else { continue };
        let keys = keys_of(old);
        let except = keys.get("except").into_iter();
        let except =
            except.flat_map(|it| it.as_array().cloned().unwrap_or_else(|| vec![it.clone()]));
        let except: BTreeSet<_> = except.filter_map(|one| Some(one.as_str()?.to_owned())).collect();
        let mut tables: DocumentMut = new.text.parse().ok()?;
        adapt(&mut tables, None, keys.get("mode").and_then(toml::Value::as_str), &BTreeSet::new());
        if let Some(check) = tables_of(&mut tables, "check").next().filter(|_| !except.is_empty()) {
            set(check, "except", toml_edit::Array::from_iter(&except).into());
        }
        is_edited |= version_of(recipe, old) != Some(&digest(keys));
        current += &format!("{}\n", old.text);
        proposed += &format!("{tables}\n");
    }
    let proposed = Source { file: format!("discovered/{name}.toml"), text: proposed };
    (!current.is_empty()).then_some(NewVersion { name, is_edited, current, proposed })
}
