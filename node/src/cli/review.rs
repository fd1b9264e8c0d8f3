//! `hearten review`: lists, shows, approves and rejects proposals.

use super::{
    arguments::ReviewOptions,
    format::{
        self,
        table::{self, cells},
    },
    proposal_text,
    rehearsal::{self, Rehearsed},
    session::{self, Operator, Session},
    valid_documents,
};
use node_api::{
    Exit, Failure, Query,
    views::{MeshView, PreviewView, envelope::SCHEMA},
};
use protocol::{
    ledger::proposals::OpenProposal,
    record::{operator_command::Action, proposal::Proposal},
    types::{
        operators::{Role, Scope},
        refusal::Refusal,
        time::Timestamp,
    },
};
use serde::Serialize;
use serde_json::json;

/// A proposal, and why it can no longer be approved.
type Listed = (OpenProposal, Option<Refusal>);

#[derive(Serialize)]
struct ProposalRow {
    id: String,
    kind: &'static str,
    state: &'static str,
    at: Timestamp,
    signed_by: Vec<Option<String>>,
    /// The number of signatures that it still needs.
    missing: u32,
    message: String,
}

#[derive(Serialize)]
struct ProposalView {
    schema: u32,
    #[serde(flatten)]
    row: ProposalRow,
    change: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    rehearsal: Option<Rehearsed>,
}

pub(super) fn review(session: &Session, options: ReviewOptions) -> Result<(), Failure> {
    let mesh: MeshView = session.ask_for(Query::Mesh)?;
    let mut all: Vec<Listed> = session.ask_for(Query::Proposals)?;
    all.sort_by_key(|(open, _)| open.at);
    let Some(id) = options.id else {
        let rows: Vec<ProposalRow> = all.iter().map(|listed| row(&mesh, listed)).collect();
        let answer = json!({ "schema": SCHEMA, "proposals": rows });
        return format::show(options.shown, &answer, || {
            table::of(
                rows.iter().map(|row| cells!(row: id, kind, state, signed_by, message)),
                "nothing waits for a review",
            )
        });
    };
    // The ID is computed here, so the agent can't swap the proposal after it was read.
    let listed = all.into_iter().find(|(open, _)| open.proposal.id() == id).ok_or_else(|| {
        Failure::not_found(format!(
            "there is no proposal {id}: it may be done already; `hearten review` lists the others"
        ))
    })?;
    let row = row(&mesh, &listed);
    let (OpenProposal { proposal, .. }, closed) = listed;
    closed.map_or(Ok(()), Err)?;
    // The agent could invent a proposal in the name of a colleague.
    session::verify(&mesh)?.check_proposers(&proposal)?;
    if let Some(reason) = options.reject {
        let action = Action::RejectProposal { proposal: id, reason };
        return session.order_and_say(options.key, action, "the proposal is rejected");
    }
    if options.approve {
        return approve(session, &session.operator(options.key)?, proposal);
    }
    let change = proposal_text::describe(session, &mesh, &proposal)?;
    let rehearsal = if let Proposal::Documents(signed) = &proposal {
        let rehearsed = rehearsal::rehearse(session, &signed.bundle.sources, options.rehearse);
        // The review itself doesn't depend on it.
        rehearsed
            .inspect_err(|failure| format::message(&format!("warning: no rehearsal: {failure}")))
            .ok()
    } else {
        None
    };
    let answer = ProposalView { schema: SCHEMA, row, change, rehearsal };
    format::show(options.shown, &answer, || {
        let ProposalView { row, change, .. } = &answer;
        let (facts, change) = (
            table::lines(cells!(row: at, signed_by, missing, message)),
            table::indented(change, ""),
        );
        let past = answer
            .rehearsal
            .iter()
            .filter(|it| it.has_incidents())
            .map(|it| it.text() + "\n")
            .collect::<String>();
        format!("{facts}\n{change}\n{past}to sign exactly this:\n  hearten review {id} --approve\n")
    })
}

fn row(mesh: &MeshView, (open, closed): &Listed) -> ProposalRow {
    let signers = open.proposal.signatures().into_iter().map(|one| mesh.chain.owner(&one.key));
    let (kind, message) = match &open.proposal {
        Proposal::Documents(signed) => ("documents", signed.bundle.message.as_str()),
        Proposal::Order(_) => ("action", ""),
        Proposal::Trust(_) => ("trust", ""),
    };
    let state = match (&open.rejected, closed) {
        (Some(_), _) => "rejected",
        (None, Some(_)) => "out-of-date",
        (None, None) => "waiting",
    };
    ProposalRow {
        id: open.proposal.id().to_string(),
        kind,
        state,
        at: open.at,
        signed_by: signers.map(|name| name.map(str::to_owned)).collect(),
        missing: open.proposal.missing(&mesh.chain.newest().trust),
        message: message.to_owned(),
    }
}

fn approve(session: &Session, operator: &Operator, mut proposal: Proposal) -> Result<(), Failure> {
    let (is_current, done) = match &proposal {
        Proposal::Documents(signed) => {
            let bundle = &signed.bundle;
            operator.check_role(Role::Author, &bundle.terms.scope)?;
            let preview: PreviewView =
                session.ask_for(Query::Preview { sources: bundle.sources.clone() })?;
            // The signed list must not bring back or drop a document that the reviewer hasn't seen.
            let is_current = bundle.mesh == operator.mesh_id
                && preview.revision.checked_add(1) == Some(bundle.revision)
                && valid_documents::after(operator, &preview, bundle)? == bundle.valid;
            (is_current, format!("approved: the mesh is at revision {}", bundle.revision))
        }
        Proposal::Trust(signed) => {
            operator.check_role(Role::Admin, &Scope::MESH)?;
            let (proposed, next) = (&signed.document, operator.verified.trust.next());
            // Only `hearten recover` may sign a new epoch, because hosts discard their logs for it.
            let is_current = proposed.continues == next.continues
                && proposed.epoch == next.epoch
                && proposed.trust.version == next.trust.version;
            (is_current, "approved: the trust document has changed".to_owned())
        }
        Proposal::Order(signed) => {
            (signed.order.mesh == operator.mesh_id, "approved and carried out".to_owned())
        }
    };
    if !is_current {
        let why = "it doesn't match the current state of the mesh: propose the change again";
        return Err(Refusal::ProposalRefused { why: why.to_owned() }.into());
    }
    // Two reviewers can add the last signatures at the same time. Either of them can then send it.
    if proposal.is_signed_by(&operator.key.public) && proposal.missing(operator.trust()) > 0 {
        let message = "you have signed this already: another operator has to approve it";
        return Err(Failure::new(Exit::NotAllowed, message));
    }
    proposal.add(operator.key.sign(&proposal.signed_bytes())?);
    session.submit(operator, proposal)?;
    format::message(&done);
    Ok(())
}
