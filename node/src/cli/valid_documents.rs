//! Computes the list of valid documents that an operator signs with a revision.
//!
//! The agent sends the current list. It may lie, so the command line checks that operators signed
//! exactly this list, and applies only changes that are in the operator's own files.

use super::session::Operator;
use data_encoding::HEXLOWER;
use node_api::{
    Exit, Failure,
    views::{PreviewView, TouchView},
};
use protocol::{
    codec,
    document::{
        bundle::Bundle,
        diff::{Change, ChangeKind},
        host_index::Index,
        parse::parse,
        valid_documents::{SignedList, ValidDocuments},
    },
    types::document_key::DocumentKey,
};
use std::collections::BTreeSet;

/// The hash of the documents that are valid after this bundle.
///
/// # Errors
/// If the answer of the agent does not match the signatures or the files.
pub(super) fn after(
    operator: &Operator,
    preview: &PreviewView,
    bundle: &Bundle,
) -> Result<[u8; 32], Failure> {
    let (mut valid, changes) = before(operator, preview, bundle)?;
    if !Index::is_right(&valid, &changes, bundle) {
        return Err(refused("the index of the hosts is wrong"));
    }
    valid.change(bundle.revision, &changes, bundle.files_hash());
    Ok(valid.hash())
}

/// Adds the index of the hosts, if the mesh has so many that it needs one.
pub(super) fn add_index(
    operator: &Operator,
    preview: &PreviewView,
    bundle: &mut Bundle,
) -> Result<(), Failure> {
    let (valid, changes) = before(operator, preview, bundle)?;
    if let Some(index) = Index::for_bundle(&valid, &changes, bundle) {
        bundle.sources.push(index.to_source());
    }
    Ok(())
}

fn refused(what: &str) -> Failure {
    let message = format!("nothing was signed, because {what}: run this command on another host");
    Failure::new(Exit::NotAllowed, message)
}

/// The verified list of the previous revision, and the changes of this one.
fn before(
    operator: &Operator,
    preview: &PreviewView,
    bundle: &Bundle,
) -> Result<(ValidDocuments, Vec<Change>), Failure> {
    let list = HEXLOWER.decode(preview.signed_list.as_bytes()).ok();
    let list = list.and_then(|bytes| codec::decode::<SignedList>(&bytes).ok());
    let list = list.ok_or_else(|| refused("the answer of this host cannot be read"))?;
    let (mesh, number) = (&operator.verified, list.revision.as_ref().map_or(0, |one| one.number));
    if number != preview.revision || !list.is_authorised(&mesh.id, mesh.operators(), &mesh.endorsed)
    {
        return Err(refused("no operator signed the list of valid documents on this host"));
    }
    let parsed = bundle.sources.iter().filter_map(|source| parse(source).ok()).flatten();
    let own: BTreeSet<DocumentKey> = parsed.map(|parsed| parsed.document.key()).collect();
    let changes = preview.changes.iter().map(read);
    let changes: Option<Vec<Change>> = changes.collect();
    let Some(changes) = changes.filter(|all| all.iter().all(|change| own.contains(&change.key)))
    else {
        return Err(refused("this host names changes that are not in your files"));
    };
    Ok((list.valid, changes))
}

fn read(change: &TouchView) -> Option<Change> {
    let kinds = [ChangeKind::Added, ChangeKind::Changed, ChangeKind::Removed];
    let kind = kinds.into_iter().find(|kind| kind.as_str() == change.change)?;
    Some(Change { key: DocumentKey::from_text(&change.document).ok()?, kind })
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_api::views::{MeshView, test_fixtures::Sample};
    use protocol::{
        document::bundle::Source,
        types::time::{Now, Timestamp},
    };

    #[test]
    fn operator_signs_only_changes_of_the_signed_list() {
        let sample = Sample::quiet();
        let now = Now { wall: Timestamp::default(), mono: std::time::Duration::ZERO };
        let mesh = MeshView::of(&sample.agent, now).unwrap();
        let mesh_id = sample.agent.ledger().mesh().unwrap().id;
        let key = ed25519_dalek::SigningKey::from_bytes(&[1; 32]);
        let key = node_setup::operator_key::OperatorKey::unlocked("key".as_ref(), key);
        let operator = Operator::new(key.into(), mesh).unwrap();
        let source = Source { file: "f.toml".into(), text: "[limits]\nat_once = 3\n".into() };
        let preview = PreviewView::of(&sample.agent, std::slice::from_ref(&source));
        let meant = sample.agent.ledger().documents().next_bundle(mesh_id, vec![source]);
        assert_eq!(after(&operator, &preview, &meant), Ok(meant.valid));

        let mut more = preview.clone();
        more.changes[0].document = "runbook/restart-web".to_owned();
        assert!(after(&operator, &more, &meant).is_err(), "another document");
        let mut list = sample.agent.ledger().documents().signed_list();
        list.valid = Default::default();
        let signed_list = HEXLOWER.encode(&codec::encode(&list));
        let fewer = PreviewView { signed_list, ..preview };
        let refusal = after(&operator, &fewer, &meant).unwrap_err();
        assert!(refusal.message.contains("no operator signed"), "{refusal}");
    }
}
