//! Finds the signed standing recipes of which this binary has another version.

use crate::{
    conversion::keys_of,
    mesh_wide,
    plan::{adapt, headed, set, tables_of},
    recipe::Recipe,
    version_marks::{digest, mark, version_of},
};
use protocol::{
    document::{
        bundle::Source,
        source_text::{Written, written},
    },
    types::document_key::DocumentKey,
};
use std::collections::{BTreeMap, BTreeSet};
use toml_edit::DocumentMut;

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
