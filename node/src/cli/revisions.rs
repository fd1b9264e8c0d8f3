//! `hearten document diff` and `hearten document rollback`: compares revisions, and restores an
//! earlier one.

use super::{
    arguments::RollbackOptions,
    documents,
    format::{self, table},
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    views::{
        AppliedView, DiffRow, DifferenceView, PreviewView, RollbackView,
        envelope::{SCHEMA, read},
    },
};
use protocol::{codec, document::bundle::Bundle, ledger::rollback_proof::RollbackProof};

pub(super) fn difference(answer: &DifferenceView) -> String {
    let text = lines(&answer.documents);
    if text.is_empty() {
        return format!("revisions {} and {} say the same\n", answer.from, answer.to);
    }
    text
}

pub(super) fn rollback(session: &Session, options: RollbackOptions) -> Result<(), Failure> {
    let shown = options.change.shown;
    let operator = session.operator_unless_dry(&options.change)?;
    let answer = session.ask(Query::Rollback { revision: options.revision })?;
    let view: RollbackView = read(&answer)?;
    let (base, differences) = (view.revision, lines(&view.differences()?));
    if view.sources.is_empty() {
        let (to, message) = (view.to, "nothing changes: the documents are those of revision");
        format::message(&format!("{message} {to} already; the mesh is at revision {base}"));
        return match operator {
            Some(_) => {
                let applied = AppliedView { schema: SCHEMA, revision: base, changed: false };
                documents::revision(shown, applied)
            }
            None => format::show(shown, &answer, String::new),
        };
    }
    let preview: PreviewView = session.ask_for(Query::Preview { sources: view.sources.clone() })?;
    documents::refuse(&preview.problems, preview.more_problems, "nothing was rolled back")?;
    let touched: String = preview.changes.iter().map(super::dry_run::touch).collect();
    let Some(operator) = operator else {
        return format::show(shown, &answer, || differences + "\n" + &touched);
    };
    if preview.revision != base {
        return Err(documents::overtaken(session, base, preview.revision));
    }
    let proof = data_encoding::HEXLOWER.decode(view.proof.as_bytes()).unwrap_or_default();
    if !codec::decode::<RollbackProof>(&proof)
        .is_ok_and(|proof| proof.proves(&operator.verified.trust, options.revision, &view.sources))
    {
        let message = "nothing was signed, because this host can't prove that these were the documents of that revision: run this command on another host";
        return Err(Failure::new(Exit::NotAllowed, message));
    }
    // Show the changes before they are signed.
    format::message((differences + "\n" + &touched).trim_end());
    let bundle = Bundle::new(operator.mesh_id, base + 1, view.sources);
    documents::sign_and_send(session, &operator, &preview, bundle, options.change)
}

/// What another operator changed since `base`.
pub(super) fn since(session: &Session, base: u64) -> Result<(u64, String), Failure> {
    let answer: DifferenceView = session.ask_for(Query::Difference { from: base, to: None })?;
    if answer.to == base {
        // This host has not received the newer revision yet.
        return Err(Failure::new(Exit::Conflict, "nothing newer is known here"));
    }
    Ok((answer.to, lines(&answer.documents)))
}

fn lines(documents: &[DiffRow]) -> String {
    documents.iter().map(|one| table::indented(&one.diff, "")).collect()
}
