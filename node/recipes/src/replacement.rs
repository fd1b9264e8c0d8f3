//! Replaces the documents from the recipes of 0.2.0. Their steps start a service that someone has stopped.
//!
//! A runbook is replaced if it still equals its old recipe, apart from its mode. Its check keeps its name, its
//! kind and its edits, because other documents may refer to it.

use crate::{
    finding::{is_plain, of_unit},
    plan::{Existing, set},
    recipe::{Recipe, SHIPPED, Values},
};
use protocol::{
    document::{
        Channel, Check, Collect, Document, Runbook,
        bundle::Source,
        careful_steps::is_built_in,
        source_text::{Written, written},
    },
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
    },
};
use serde::Serialize;
use std::{collections::BTreeMap, sync::LazyLock};
use toml_edit::{DocumentMut, Table};

macro_rules! released {
    ($($name:literal)+) => { [$(($name, include_str!(concat!("../released/0.2.0/", $name, ".toml")))),+] };
}

pub(crate) static RELEASED: LazyLock<Vec<Recipe>> = LazyLock::new(|| {
    let all = released![
        "apache" "caddy" "chrony" "containers" "cron" "failed-units" "haproxy" "mariadb" "memcached" "nginx"
        "php-fpm" "postfix" "postgresql" "rabbitmq" "redis" "sshd" "timesyncd"
    ];
    all.into_iter().map(built_in).collect()
});

fn built_in((name, text): (&str, &str)) -> Recipe {
    Recipe::built_in(name, text).expect("the tests read each built-in recipe")
}

type Documents = BTreeMap<DocumentKey, Written>;

/// The plan for the runbooks from old recipes.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Renewal {
    pub replaced: Vec<Name>,
    pub kept: Vec<KeptRunbook>,
    #[serde(skip)]
    pub sources: Vec<Source>,
}

#[derive(Debug, Clone, Serialize)]
pub struct KeptRunbook {
    pub runbook: Name,
    pub reason: String,
    /// Its documents, and those of the current recipe. Both are empty if there is nothing to merge.
    pub current: String,
    pub proposed: String,
}

/// Whether `discover` has written this runbook for this check from an old recipe, however it was edited since.
pub fn is_outdated(runbook: &Runbook, check: &Check) -> bool {
    origin(runbook, check).is_some()
}

fn origin(runbook: &Runbook, check: &Check) -> Option<(&'static Recipe, Values)> {
    let commands = || runbook.steps.iter().filter_map(|step| step.action.command());
    let label = check.selector.0.iter().find(|(key, _)| key.starts_with("runs_"));
    let has_old_script =
        commands().flat_map(|command| command.texts()).any(|text| text.contains(" | paste -sd "));
    if runbook.name != check.name
        || commands().any(is_built_in)
        || (label.is_none() && !has_old_script)
    {
        return None;
    }
    let name = runbook.name.as_str().trim_end_matches("-answers");
    let recipe = RELEASED.iter().find(|recipe| {
        name.strip_prefix(&recipe.name).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
    })?;
    // Otherwise, it is from an operator's own recipe, or nothing of ours is left.
    if !has_old_script
        && !runbook.steps.iter().any(|step| recipe.text.contains(&format!("= \"{}\"\n", step.name)))
    {
        return None;
    }
    let mut values = Values::new();
    if !recipe.rule.unit.is_empty() {
        let journals = runbook.evidence.iter().filter_map(|item| {
            if let Collect::Journal { unit, .. } = &item.collect {
                Some(unit.as_str())
            } else {
                None
            }
        });
        let words =
            commands().flat_map(|command| command.texts()).flat_map(|text| text.split_whitespace());
        values = journals
            .chain(words)
            .filter(|unit| is_plain("unit", unit))
            .find_map(|unit| of_unit(&recipe.rule.unit, unit))?;
    }
    // No key with an address differs between the recipes, so these never reach a document.
    let rest = [("name", name), ("address", "127.0.0.1:1"), ("ip", "127.0.0.1"), ("port", "1")];
    values.extend(rest.map(|(key, value)| (key, value.to_owned())));
    Some((recipe, values))
}

pub fn renew(existing: &Existing) -> Renewal {
    let mut renewal = Renewal::default();
    for document in existing.all() {
        let Document::Runbook(runbook) = document else { continue };
        let check = runbook
            .on
            .check()
            .and_then(|name| existing.documents.get(&key(DocumentKind::Check, name)));
        let Some(Written { document: Document::Check(check), .. }) = check else { continue };
        let Some((recipe, values)) = origin(runbook, check) else { continue };
        let mut keep = |reason, [current, proposed]: [String; 2]| {
            renewal.kept.push(KeptRunbook {
                runbook: runbook.name.clone(),
                reason,
                current,
                proposed,
            });
        };
        match Change::of(existing, runbook, recipe, &values) {
            Some(Change { obstacle: Some(reason), texts }) => keep(reason, texts),
            Some(Change { obstacle: None, texts: [_, text] }) => {
                renewal.replaced.push(runbook.name.clone());
                renewal
                    .sources
                    .push(Source { file: format!("discovered/{}.toml", runbook.name), text });
            }
            None => keep(
                format!("it was edited: compare it with `hearten recipe show {}`", recipe.name),
                Default::default(),
            ),
        }
    }
    renewal
}

fn key(kind: DocumentKind, name: &Name) -> DocumentKey {
    DocumentKey { kind, name: name.clone() }
}

/// The replacement of one runbook.
struct Change {
    /// The affected documents before and after it.
    texts: [String; 2],
    obstacle: Option<String>,
}

impl Change {
    fn of(
        existing: &Existing,
        runbook: &Runbook,
        recipe: &Recipe,
        values: &Values,
    ) -> Option<Self> {
        let current = built_in(*SHIPPED.iter().find(|(name, _)| *name == recipe.name)?);
        let [old, new]: [Documents; 2] = [recipe, &current]
            .map(|one| written(&Source { file: one.name.clone(), text: one.fill(values) }));
        let keys =
            [DocumentKind::Check, DocumentKind::Runbook].map(|kind| key(kind, &runbook.name));
        let [own_check, own_runbook] =
            [existing.documents.get(&keys[0])?, existing.documents.get(&keys[1])?];
        let mut texts = vec![
            merged(own_check, old.get(&keys[0])?, new.get(&keys[0])?)?,
            inherit(new.get(&keys[1])?, own_runbook, &["mode"])?,
        ];
        let Document::Runbook(mut unedited) = old.get(&keys[1])?.document.clone() else {
            return None;
        };
        unedited.mode = runbook.mode;
        let mut obstacle = (own_runbook.document != Document::Runbook(unedited))
            .then(|| "it was edited".to_owned());
        // A recipe that only had a check of its port gains one of its unit, with a runbook for crashes.
        for (added, document) in new.iter().filter(|(key, _)| !old.contains_key(key)) {
            let model = if added.kind == DocumentKind::Check { own_check } else { own_runbook };
            texts.push(inherit(
                document,
                model,
                &["where", "mode", "service_hours", "severity", "owner"],
            )?);
            let other = existing
                .all()
                .find(|one| one.key() == *added || expects_crashes(one, &runbook.name));
            obstacle = obstacle
                .or(other
                    .map(|other| format!("the new recipe would change what {} does", other.key())));
        }
        Some(Self {
            texts: [format!("{}\n{}", own_check.text, own_runbook.text), texts.join("\n")],
            obstacle,
        })
    }
}

/// Whether a document relies on crashes going to the check and the runbook of this name.
fn expects_crashes(document: &Document, name: &Name) -> bool {
    let routes = document.as_notifier().is_some_and(|one| matches!(&one.channel, Channel::Route(routes) if routes.iter().any(|route| route.runbooks.contains(name))));
    routes
        || matches!(document, Document::Runbook(other) if other.name != *name && other.on.check() == Some(name))
}

fn table_of(file: &mut DocumentMut) -> Option<&mut Table> {
    file.iter_mut().next()?.1.as_array_of_tables_mut()?.get_mut(0)
}

/// The text of a document, with these keys from another one.
fn inherit(document: &Written, model: &Written, keys: &[&str]) -> Option<String> {
    let (mut file, mut model) = (document.text.parse().ok()?, model.text.parse().ok()?);
    for key in keys {
        if let Some(item) = table_of(&mut model)?.remove(key) {
            set(table_of(&mut file)?, key, item.into_value().ok()?);
        }
    }
    Some(file.to_string())
}

/// The text of a check, with the changes of its recipe in the keys that no one has edited.
fn merged(own: &Written, old: &Written, new: &Written) -> Option<String> {
    let read = |one: &Written| {
        one.text.parse::<toml::Table>().ok()?.get("check")?.get(0)?.as_table().cloned()
    };
    let (now, before, after) = (read(own)?, read(old)?, read(new)?);
    let is_due =
        |key: &&str| after.get(*key) != before.get(*key) && now.get(*key) == before.get(*key);
    inherit(own, new, &after.keys().map(String::as_str).filter(is_due).collect::<Vec<_>>())
}
