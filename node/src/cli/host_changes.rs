//! `hearten host label` and `hearten host rename`. Both edit the `[[host]]` document, and keep its comments.

use super::{
    arguments::{ChangeOptions, LabelChange, common::KeyOption},
    documents, format, host_choice,
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    views::{DocumentRow, PeerRow, documents::DocumentView},
};
use protocol::{
    document::{
        Document,
        bundle::Source,
        source_text::{Written, removal, written},
    },
    record::operator_command::Action,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{Labels, Name},
        operators::{Role, Scope},
    },
};
use std::time::{Duration, Instant};
use toml_edit::{DocumentMut, InlineTable, Item, Table, value};

/// The agent has to restart.
const RENAMED_WITHIN: Duration = Duration::from_secs(40);

fn key_of(host: &str) -> Result<DocumentKey, Failure> {
    let name = Name::parse(host).map_err(|error| Failure::new(Exit::Usage, error.to_string()))?;
    Ok(DocumentKey { kind: DocumentKind::Host, name })
}

fn described(session: &Session, key: &DocumentKey) -> Result<Option<Written>, Failure> {
    match host_choice::document(session, key.clone()) {
        Err(failure) if failure.exit_code == Exit::NotFound => Ok(None),
        found => found.map(Some),
    }
}

/// The text of a document after this edit.
pub(super) fn edited(
    key: &DocumentKey,
    text: &str,
    edit: impl FnOnce(&mut Table) -> Result<(), Failure>,
) -> Result<Source, Failure> {
    let unreadable =
        || Failure::new(Exit::Failed, format!("the text of {key} can't be changed: edit its file"));
    let mut document = text.parse::<DocumentMut>().map_err(|_malformed| unreadable())?;
    let table = match document.get_mut(key.kind.as_str()) {
        Some(Item::ArrayOfTables(all)) => all.get_mut(0),
        other => other.and_then(Item::as_table_mut),
    };
    edit(table.ok_or_else(unreadable)?)?;
    Ok(Source { file: format!("{} {}", key.kind.as_str(), key.name), text: document.to_string() })
}

pub(super) fn label(
    session: &Session,
    name: String,
    labels: Vec<LabelChange>,
    change: ChangeOptions,
) -> Result<(), Failure> {
    let operator = documents::author(session, &change)?;
    let host: PeerRow = session.ask_for(Query::Peer { name })?;
    let source = with_labels(session, &host, &labels)?;
    documents::apply_sources(session, operator, vec![source], Vec::new(), change)
}

/// The labels in the document of a host. Unlike those that it reports, an operator has signed them.
pub(super) fn signed_labels(session: &Session, host: &str) -> Result<Labels, Failure> {
    let document = described(session, &key_of(host)?)?.map(|it| it.document);
    Ok(if let Some(Document::Host(host)) = document { host.labels } else { Labels::new() })
}

/// The document of a host after this edit.
pub(super) fn with_edit(
    session: &Session,
    host: &str,
    edit: impl FnOnce(&mut Table) -> Result<(), Failure>,
) -> Result<Source, Failure> {
    let key = key_of(host)?;
    let text = described(session, &key)?
        .map_or_else(|| format!("[[host]]\nname = \"{host}\"\n"), |it| it.text);
    edited(&key, &text, edit)
}

/// The document `[mesh]` after this edit.
pub(super) fn mesh_with_edit(
    session: &Session,
    edit: impl FnOnce(&mut Table) -> Result<(), Failure>,
) -> Result<Source, Failure> {
    let key = Document::only_one(DocumentKind::Mesh);
    edited(
        &key,
        &described(session, &key)?.map_or_else(|| "[mesh]\n".to_owned(), |it| it.text),
        edit,
    )
}

/// The document of a host after these changes.
pub(super) fn with_labels(
    session: &Session,
    host: &PeerRow,
    labels: &[LabelChange],
) -> Result<Source, Failure> {
    with_edit(session, &host.name, |table| change_labels(table, host, labels))
}

pub(super) fn change_labels(
    table: &mut Table,
    host: &PeerRow,
    labels: &[LabelChange],
) -> Result<(), Failure> {
    let own = table.entry("labels").or_insert(value(InlineTable::new()));
    for LabelChange { key, value: new } in labels {
        let Some(own) = own.as_table_like_mut() else { break };
        match new {
            Some(new) => drop(own.insert(key, value(new))),
            None if own.remove(key).is_none() && host.labels.contains_key(key) => {
                let message = format!(
                    "{} reports the label \"{key}\" itself: remove it from its hearten.toml, or set another value",
                    host.name
                );
                return Err(Failure::new(Exit::Conflict, message));
            }
            None => {}
        }
    }
    own.as_inline_table_mut().into_iter().for_each(InlineTable::fmt);
    Ok(())
}

/// Each part is skipped if it is done, so the same command finishes an interrupted renaming.
pub(super) fn rename(
    session: &Session,
    name: String,
    new_name: Name,
    key: KeyOption,
) -> Result<(), Failure> {
    let admin = session.operator(key.clone())?;
    admin.check_role(Role::Admin, &Scope::MESH)?;
    let change = ChangeOptions {
        key,
        message: format!("rename {name} to {new_name}"),
        ..ChangeOptions::default()
    };
    let apply = |source| {
        documents::apply_sources(
            session,
            documents::author(session, &change)?,
            vec![source],
            Vec::new(),
            change.clone(),
        )
    };
    let hosts: Vec<PeerRow> = session.rows(Query::Peers)?;
    let host = hosts.iter().find(|host| host.name == name || host.id.to_string() == name);
    let taken = hosts.iter().find(|host| host.name == new_name.as_str());
    let (old, new) = (key_of(host.map_or(&name, |host| &host.name))?, key_of(new_name.as_str())?);
    if let Some(host) = host.filter(|_| old == new) {
        session.order(&admin, Action::RenameHost { peer: host.id, name: new_name.clone() })?;
        format::message(&format!("{new_name} keeps its name"));
        return Ok(());
    }
    let rewrite = |it: Written| {
        edited(&new, &it.text, |table| {
            table["name"] = value(new_name.as_str());
            Ok(())
        })
    };
    let copy = described(session, &old)?.map(rewrite).transpose()?;
    let (wanted, present): (Option<Document>, _) = (
        copy.as_ref().and_then(|copy| Some(written(copy).remove(&new)?.document)),
        described(session, &new)?,
    );
    let is_copied = wanted.is_some() && present.as_ref().map(|it| &it.document) == wanted.as_ref();
    match (host, taken) {
        (None, Some(_)) if is_copied => {}
        (None, _) => {
            return Err(Failure::not_found(format!(
                "there is no host \"{name}\": `hearten host list` names them"
            )));
        }
        (Some(_), Some(_)) => {
            return Err(protocol::types::refusal::Refusal::NameTaken { name: new_name }.into());
        }
        // Neighbors would act on the machine that this document describes.
        (Some(_), None) if present.is_some() && !is_copied => {
            return Err(Failure::new(
                Exit::Conflict,
                format!("{new} describes another machine: remove that document first"),
            ));
        }
        (Some(host), None) => {
            copy.clone().filter(|_| !is_copied).map_or(Ok(()), apply)?;
            session.order(&admin, Action::RenameHost { peer: host.id, name: new_name.clone() })?;
            await_name(session, host, &new_name)?;
        }
    }
    if copy.is_some() {
        apply(Source { file: format!("host {}", old.name), text: removal(&old) })?;
    }
    format::message(&format!("{} is now {new_name}", old.name));
    warn_of_mentions(session, old.name.as_str());
    Ok(())
}

fn await_name(session: &Session, host: &PeerRow, name: &Name) -> Result<(), Failure> {
    format::message(&format!("waiting for the agent of {} to restart …", host.name));
    let began = Instant::now();
    while began.elapsed() < RENAMED_WITHIN {
        match session.ask_for::<PeerRow>(Query::Peer { name: host.id.to_string() }) {
            Ok(now) if now.name == name.as_str() => return Ok(()),
            // It can be the agent that answers.
            Ok(_) | Err(Failure { exit_code: Exit::Unavailable, .. }) => {
                std::thread::sleep(Duration::from_millis(200))
            }
            Err(failure) => return Err(failure),
        }
    }
    Err(Failure::unavailable(format!(
        "{} takes the name {name} when its agent runs and can write hearten.toml: run this command again then",
        host.name
    )))
}

/// The documents that name a host, without its secrets.
fn mentions(session: &Session, host: &str) -> Result<Vec<DocumentKey>, Failure> {
    let mut found = Vec::new();
    for DocumentRow { kind, name, .. } in session.rows(Query::Documents)? {
        let Ok(key) = DocumentKey::from_text(&format!("{kind}/{name}")) else { continue };
        let text = session
            .ask_for::<DocumentView>(Query::Document { key: key.clone() })?
            .text
            .unwrap_or_default();
        let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c));
        if key.kind != DocumentKind::Secret && words.any(|word| word == host) {
            found.push(key);
        }
    }
    Ok(found)
}

fn mention(key: &DocumentKey, host: &str, is_own_check: bool) -> String {
    let how = if is_own_check {
        format!("`hearten unwatch {key}`")
    } else {
        "a [[remove]] table (see `hearten help runbooks`)".to_owned()
    };
    format!("{key} still names {host}: edit it, or remove it with {how}")
}

/// These are only advice, so an error is a warning too.
pub(super) fn warnings_of_mentions(session: &Session, host: &str) -> Vec<String> {
    let is_own_check = |key: &DocumentKey| {
        key.kind == DocumentKind::Check
            && host_choice::document(session, key.clone())
                .is_ok_and(|it| !node_recipes::is_of_recipe(&it))
    };
    match mentions(session, host) {
        Ok(keys) => keys.iter().map(|key| mention(key, host, is_own_check(key))).collect(),
        Err(failure) => {
            vec![format!("documents may still name {host}, but can't be read: {failure}")]
        }
    }
}

pub(super) fn warn_of_mentions(session: &Session, host: &str) {
    for warning in warnings_of_mentions(session, host) {
        format::message(&format!("warning: {warning}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_own_check_is_removed_with_unwatch() {
        let key = DocumentKey::from_text("check/backup").unwrap();
        assert!(mention(&key, "web-1", true).ends_with("`hearten unwatch check/backup`"));
        assert!(mention(&key, "web-1", false).contains("[[remove]]"));
    }
}
