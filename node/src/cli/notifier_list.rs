//! `hearten notifier list` and `hearten notifier remove`.

use super::{
    arguments::{RemoveNotifierOptions, common::Shown},
    documents,
    format::{
        self,
        table::{self, cells},
    },
    session::Session,
};
use node_api::{
    Failure, Query,
    views::{DocumentRow, SCHEMA, past::SourcesView, secrets::of_notifier},
};
use protocol::{
    document::{Notifier, bundle::Source, parse::parse, source_text::removal},
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
    },
};
use serde_json::json;

fn notifiers_in(sources: &[Source]) -> Vec<Notifier> {
    sources
        .iter()
        .flat_map(parse)
        .flatten()
        .filter_map(|it| it.document.as_notifier().cloned())
        .collect()
}

/// An address can be as good as a password, so it is left out.
pub(super) fn list(session: &Session, shown: Shown) -> Result<(), Failure> {
    let all = notifiers_in(&session.ask_for::<SourcesView>(Query::Sources)?.sources);
    let rows =
        Vec::from_iter(all.iter().map(|it| json!({ "name": it.name, "kind": it.channel.kind() })));
    format::show(shown, &json!({ "schema": SCHEMA, "notifiers": rows }), || {
        let rows = all.iter().map(|it| cells!(it: name, kind = it.channel.kind()));
        table::of(rows, "no notifiers: see `hearten notifier add --help`")
    })
}

pub(super) fn remove(
    session: &Session,
    RemoveNotifierOptions { name, change }: RemoveNotifierOptions,
) -> Result<(), Failure> {
    let operator = documents::author(session, &change)?;
    let SourcesView { sources, .. } = session.ask_for(Query::Sources)?;
    let notifier =
        notifiers_in(&sources).into_iter().find(|it| it.name == name).ok_or_else(|| {
            Failure::not_found(format!(
                "there is no notifier \"{name}\": `hearten notifier list` names them"
            ))
        })?;
    let (key, stored) = (
        DocumentKey { kind: DocumentKind::Notifier, name },
        session.rows::<DocumentRow>(Query::Documents)?,
    );
    let secrets = of_notifier(&notifier).into_iter().filter_map(|it| Name::parse(&it).ok());
    let own =
        secrets.map(|name| DocumentKey { kind: DocumentKind::Secret, name }).filter(|secret| {
            let (name, files) = (secret.name.as_str(), [key.to_string(), secret.to_string()]);
            name.starts_with(key.name.as_str())
                && stored.iter().any(|it| it.kind == secret.kind.as_str() && it.name == name)
                && sources.iter().all(|it| files.contains(&it.file) || !it.text.contains(name))
        });
    let text = removal(&key) + &String::from_iter(own.map(|it| removal(&it)));
    documents::apply_sources(
        session,
        operator,
        vec![Source { file: "notifier remove".to_owned(), text }],
        Vec::new(),
        change,
    )
}
