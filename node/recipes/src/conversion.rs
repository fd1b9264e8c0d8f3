//! Decides whether a standing recipe can replace the documents that select their hosts by labels.
//!
//! It can if that loses nothing. Otherwise, those documents stay, and further hosts get their labels.

use crate::{
    finding::{findings, label_key, of_unit},
    mesh_wide::OPT_OUT,
    plan::{Existing, Host},
    recipe::{Recipe, Values},
};
use protocol::{
    document::{
        Condition, Document,
        bundle::Source,
        source_text::{Written, written},
    },
    types::document_key::{DocumentKey, DocumentKind},
};
use std::collections::BTreeSet;

/// Its documents from that release are unedited too.
const CERTIFICATE_0_2_0: &str = include_str!("../released/0.2.0/certificate.toml");

/// What the mesh has of one standing recipe.
#[derive(Debug)]
pub(crate) enum Presence {
    Signed,
    /// An operator has removed its documents.
    Removed,
    /// It can be signed, in the place of these documents, if there are any.
    Missing(Replaced),
    /// The reason why it keeps documents for each host.
    PerHost(String),
}

#[derive(Debug, Default)]
pub(crate) struct Replaced {
    pub(crate) documents: BTreeSet<DocumentKey>,
    /// The mode that all its runbooks have, unless that is the default.
    pub(crate) mode: Option<String>,
    pub(crate) except: BTreeSet<String>,
}

fn is_label_of(recipe: &Recipe, key: &str) -> bool {
    let rest = key.strip_prefix(&label_key(&recipe.name));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('_'))
}

pub(crate) fn presence(
    recipe: &Recipe,
    hosts: &[Host],
    existing: &Existing,
    is_shadow: bool,
) -> Presence {
    let is_ours = |key: &DocumentKey| {
        let name = key.name.as_str().trim_end_matches("-runs").trim_end_matches("-answers");
        let numbered = name.rsplit_once('-').filter(|(_, number)| number.parse::<u8>().is_ok());
        key.kind == DocumentKind::Check && numbered.map_or(name, |(name, _)| name) == recipe.name
    };
    let mut checks = existing.documents.iter().filter(|(key, _)| is_ours(key));
    if checks.any(|(_, one)| one.document.as_check().is_some_and(|check| check.each.is_some())) {
        return Presence::Signed;
    }
    match replaced(recipe, hosts, existing, is_shadow) {
        Err(why) => Presence::PerHost(why),
        Ok(old)
            if old.documents.is_empty()
                && !recipe.is_requested
                && existing.removed.iter().any(is_ours) =>
        {
            Presence::Removed
        }
        Ok(old) => Presence::Missing(old),
    }
}

fn replaced(
    recipe: &Recipe,
    hosts: &[Host],
    existing: &Existing,
    is_shadow: bool,
) -> Result<Replaced, String> {
    let (mut old, mut modes, mut selected) =
        (Replaced::default(), BTreeSet::new(), BTreeSet::new());
    let checks = existing
        .all()
        .filter_map(|one| if let Document::Check(check) = one { Some(check) } else { None });
    for check in checks {
        let Some((key, condition)) =
            check.selector.0.iter().find(|(key, _)| is_label_of(recipe, key))
        else {
            continue;
        };
        let edited = |key: &DocumentKey| format!("{key} was edited");
        let own = DocumentKey { kind: DocumentKind::Check, name: check.name.clone() };
        let value = match condition {
            Condition::NoneOf(_) => continue,
            Condition::OneOf(values) if values.len() == 1 && check.selector.0.len() == 1 => {
                values.first()
            }
            Condition::OneOf(_) | Condition::Matches(_) => None,
        };
        let value = value.ok_or_else(|| edited(&own))?;
        selected.insert((key, value));
        let name = check.name.as_str().trim_end_matches("-runs").trim_end_matches("-answers");
        let values = values_in_label(recipe, name, value).ok_or_else(|| edited(&own))?;
        let earlier = (recipe.name == "certificate")
            .then(|| Recipe::new(&recipe.name, None, CERTIFICATE_0_2_0.to_owned()).ok());
        let versions = [Some(recipe.clone()), earlier.flatten()].into_iter().flatten();
        let versions: Vec<_> = versions
            .map(|one| written(&Source { file: name.to_owned(), text: one.fill(&values) }))
            .collect();
        if !versions[0].contains_key(&own) {
            return Err(format!("{own} has its label"));
        }
        for key in versions[0].keys() {
            let found = existing.documents.get(key).ok_or_else(|| format!("{key} was removed"))?;
            let mut table = keys_of(found);
            if key.kind == DocumentKind::Runbook {
                modes
                    .insert(table.remove("mode").and_then(|mode| mode.as_str().map(str::to_owned)));
            } else {
                table.remove("where");
            }
            // `discover` writes it for the recipes that cover everything.
            let except = table.remove("except").filter(|_| key.kind == DocumentKind::Check);
            if except.is_some() && recipe.rule.subjects() > 0 {
                return Err(edited(key));
            }
            let except = except
                .into_iter()
                .flat_map(|it| it.as_array().cloned().unwrap_or_else(|| vec![it]));
            old.except.extend(except.filter_map(|one| one.as_str().map(str::to_owned)));
            let equals = |model: &Written| {
                let mut model = keys_of(model);
                model.remove("except");
                model == table
            };
            if !versions.iter().filter_map(|all| all.get(key)).any(equals) {
                return Err(edited(key));
            }
            old.documents.insert(key.clone());
        }
    }
    let labels = existing
        .all()
        .filter_map(|one| if let Document::Host(host) = one { Some(&host.labels) } else { None });
    let labels = labels.chain(hosts.iter().map(|host| &host.labels)).flatten();
    for (key, value) in labels.filter(|(key, _)| is_label_of(recipe, key)) {
        let opts_out = *key == label_key(&recipe.name) && value == OPT_OUT;
        let is_left_over = old.documents.is_empty() && *key == label_key(&recipe.name);
        if !opts_out && !is_left_over && !selected.contains(&(key, value)) {
            return Err(format!("a host has opted out with the label {key}"));
        }
    }
    if let Some(other) = existing
        .documents
        .iter()
        .find(|(key, one)| !old.documents.contains(key) && refers_to(one, &old))
    {
        return Err(format!("{} refers to them", other.0));
    }
    for host in hosts {
        let found = findings(std::slice::from_ref(recipe), &host.report.inventory).0;
        let units = found.iter().filter_map(|finding| finding.values.get("unit"));
        let mut runbooks = units.flat_map(|unit| existing.runbooks_for(unit, &host.labels));
        let key = |name: &protocol::types::id::Name| DocumentKey {
            kind: DocumentKind::Runbook,
            name: name.clone(),
        };
        if let Some(own) = runbooks.find(|one| !old.documents.contains(&key(&one.name))) {
            return Err(format!("runbook/{} repairs it on {}", own.name, host.name));
        }
    }
    if modes.len() > 1 {
        return Err("its runbooks have different modes".to_owned());
    } else if is_shadow && modes.iter().any(|mode| mode.as_deref() != Some("shadow")) {
        return Err("its runbooks are not in shadow mode".to_owned());
    }
    Ok(Replaced { mode: modes.pop_first().flatten(), ..old })
}

/// The values with which the documents for a label were written.
fn values_in_label(recipe: &Recipe, name: &str, label: &str) -> Option<Values> {
    let (first, address) = label.split_once(' ').unwrap_or((label, ""));
    let patterns = [&recipe.rule.unit[..], &recipe.rule.timer[..]].concat();
    let mut values = if patterns.is_empty() { Values::new() } else { of_unit(&patterns, first)? };
    let (ip, port) = address.rsplit_once(':').unwrap_or_default();
    let ip = ip.trim_matches(['[', ']']);
    let rest = [("name", name), ("path", label), ("address", address), ("ip", ip), ("port", port)];
    values.extend(rest.map(|(key, value)| (key, value.to_owned())));
    Some(values)
}

pub(crate) fn keys_of(document: &Written) -> toml::Table {
    let file = document.text.parse::<toml::Table>().unwrap_or_default();
    let table = file.into_iter().next().map(|(_, list)| list.get(0).cloned().unwrap_or(list));
    table.and_then(|table| table.as_table().cloned()).unwrap_or_default()
}

fn refers_to(document: &Written, old: &Replaced) -> bool {
    fn names(value: &toml::Value, wanted: &dyn Fn(&str) -> bool) -> bool {
        const OTHER_NAMES: [&str; 7] =
            ["name", "where", "labels", "run", "command", "process", "unit"];
        let list = value.as_array().into_iter().flatten();
        let table = value.as_table().into_iter().flatten();
        let inner =
            table.filter(|(key, _)| !OTHER_NAMES.contains(&key.as_str())).map(|(_, one)| one);
        value.as_str().is_some_and(wanted) || list.chain(inner).any(|one| names(one, wanted))
    }
    let is_old = |text: &str| old.documents.iter().any(|key| key.name.as_str() == text);
    !old.documents.is_empty() && names(&keys_of(document).into(), &is_old)
}
