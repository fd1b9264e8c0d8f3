//! The comment that gives each document of a standing recipe its version.
//!
//! It has the digest of the keys as the recipe wrote them, and survives an edit. So it tells an edit from a
//! new version.

use crate::recipe::Recipe;
use protocol::document::source_text::Written;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use toml_edit::{DocumentMut, Item};

/// `discover` sets these for each mesh.
const ADAPTED_KEYS: [&str; 2] = ["mode", "except"];

pub(crate) fn digest(mut keys: toml::Table) -> String {
    keys.retain(|key, _| !ADAPTED_KEYS.contains(&key));
    let sorted: BTreeMap<_, _> =
        keys.into_iter().map(|(key, one)| (key, one.to_string())).collect();
    data_encoding::HEXLOWER.encode(&Sha256::digest(protocol::codec::encode(&sorted))[..4])
}

fn marker(recipe: &Recipe) -> String {
    format!("    # recipe {}, version ", recipe.name)
}

pub(crate) fn version_of<'a>(recipe: &Recipe, document: &'a Written) -> Option<&'a str> {
    document.text.split_once(marker(recipe).trim_start())?.1.split_whitespace().next()
}

/// Adds the comment to each document.
pub(crate) fn mark(recipe: &Recipe, tables: &mut DocumentMut) -> Result<(), String> {
    let parsed: toml::Table = tables.to_string().parse().map_err(|error| format!("{error}"))?;
    for kind in ["check", "runbook"] {
        let all = parsed.get(kind).and_then(toml::Value::as_array).into_iter().flatten();
        let tables = tables.get_mut(kind).and_then(Item::as_array_of_tables_mut);
        let tables = tables.into_iter().flat_map(|all| all.iter_mut());
        for (table, keys) in tables.zip(all.filter_map(toml::Value::as_table)) {
            if let Some(name) = table.get_mut("name").and_then(Item::as_value_mut) {
                name.decor_mut().set_suffix(marker(recipe) + &digest(keys.clone()));
            }
        }
    }
    Ok(())
}
