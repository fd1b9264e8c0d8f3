//! Proves who signed each entry of the audit log.
//!
//! The log contains every version of the trust document, and the hash of the first one is the ID of
//! the mesh. So the log itself shows who owned a key at that time, even if that person has left.

use crate::{
    codec,
    document::signatures::{self, Endorsed, OperatorSignature, signature_holds},
    ledger::{
        Mesh,
        change_description::describe_action,
        changes::{Change, ChangeKind},
    },
    record::{
        operator_command::{self, Order},
        proposal,
        trust_document::{self, SignedTrust, TrustChain},
    },
};

const OTHER_CONTENT: &str = "its signature is for another action";

/// Checks all entries in order, starting with the first one.
#[derive(Debug)]
pub struct SignatureCheck {
    id: [u8; 32],
    mesh: Option<Mesh>,
}

impl SignatureCheck {
    pub const fn new(mesh_id: [u8; 32]) -> Self {
        Self { id: mesh_id, mesh: None }
    }

    /// # Errors
    /// Why the signatures don't prove this entry.
    pub fn push(&mut self, change: &Change) -> Result<(), &'static str> {
        let bytes = change.signed.0.as_slice();
        let signatures: Vec<OperatorSignature> = change.signatures.iter().map(Into::into).collect();
        if signatures.is_empty() || !signatures.iter().all(|one| signature_holds(one, bytes)) {
            return Err("its signature is not valid");
        }
        let document = bytes.strip_prefix(trust_document::CONTEXT).map(codec::decode);
        let trust =
            document.and_then(Result::ok).map(|document| SignedTrust { document, signatures });
        if change.kind == ChangeKind::Found && self.mesh.is_none() {
            let first = trust.clone().and_then(|first| TrustChain::found(first).ok());
            let first = first.filter(|first| first.mesh_id() == self.id);
            self.mesh =
                first.map(|trust| Mesh { id: self.id, trust, endorsed: Endorsed::default() });
        }
        let mesh =
            self.mesh.as_mut().ok_or("the log does not start with the founding of this mesh")?;
        let mut signers = change.signatures.iter();
        if !signers.all(|one| mesh.knows(one.key.0) && mesh.signer(one.key.0).name == one.name) {
            return Err("the key did not belong to this operator");
        }
        match trust {
            Some(first) if change.kind == ChangeKind::Found => {
                (first.document.mesh_id() == self.id).then_some(()).ok_or(OTHER_CONTENT)
            }
            Some(next)
                if matches!(
                    change.kind,
                    ChangeKind::ChangeTrust | ChangeKind::ChangeOperators | ChangeKind::Recover
                ) =>
            {
                mesh.trust.accept(next).or(Err("its trust document is not authorized"))
            }
            Some(_) | None => describes(change, &self.id).then_some(()).ok_or(OTHER_CONTENT),
        }
    }
}

/// Whether the entry describes the proposal, order or revision that was signed.
fn describes(change: &Change, mesh: &[u8; 32]) -> bool {
    let bytes = change.signed.0.as_slice();
    if change.kind == ChangeKind::Propose {
        return change.subject == proposal::id_of(bytes);
    }
    let Some(order) = bytes.strip_prefix(operator_command::CONTEXT) else {
        let start =
            |revision: u64| [signatures::CONTEXT, &codec::encode(&(mesh, revision))].concat();
        return change.kind == ChangeKind::Apply
            && change.subject.parse().is_ok_and(|revision| bytes.starts_with(&start(revision)));
    };
    let Ok(order) = codec::decode::<Order>(order) else { return false };
    // Orders contain the IDs of hosts. The name at the end of a subject is not signed.
    let (kind, subject, reason) = describe_action(&order.action, |_| "\n".to_owned());
    let has_subject = match subject.strip_suffix('\n') {
        Some(start) => change.subject.starts_with(start),
        None => change.subject == subject,
    };
    order.mesh == *mesh && kind == change.kind && has_subject && reason == change.reason
}
