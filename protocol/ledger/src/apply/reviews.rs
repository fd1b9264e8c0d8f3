//! Stores proposals, collects their signatures, and says when they are out of date.

use crate::{
    Ledger,
    apply::operator_commands,
    changes::Signer,
    documents,
    outcome::{Context, Effect, Outcome},
    proposals::{OpenProposal, PROPOSAL_LIFETIME, PROPOSALS_MAX},
};
use protocol_records::{
    operator_command::Order,
    proposal::{Proposal, id_of},
};
use protocol_types::{
    operators::{Risk, Role, Scope},
    refusal::{Prohibition, Refusal},
    time::Timestamp,
};

impl Ledger {
    /// The hosts that a proposal affects.
    pub fn scope_of(&self, proposal: &Proposal) -> Scope {
        match proposal {
            Proposal::Documents(signed) => signed.bundle.terms.scope.clone(),
            Proposal::Order(signed) => operator_commands::scope_of(self, &signed.order.action),
            Proposal::Trust(_) => Scope::MESH,
        }
    }

    /// Checks that more signatures can still complete this proposal.
    ///
    /// # Errors
    /// [`Refusal::ProposalRefused`] if it was rejected, or is out of date.
    pub fn check_open(&self, open: &OpenProposal, at: Timestamp) -> Result<(), Refusal> {
        let mesh = self.mesh.as_ref().ok_or(Refusal::NotFounded)?;
        if let Some((name, reason)) = &open.rejected {
            return refused(format!("{name} rejected it ({reason}): propose another change"));
        }
        let revision = self.documents.revision();
        let why = match &open.proposal {
            Proposal::Documents(signed) if signed.bundle.revision != revision + 1 => {
                format!("revision {revision} was applied meanwhile")
            }
            Proposal::Trust(signed)
                if signed.document.trust.version != mesh.operators().version.saturating_add(1) =>
            {
                "the trust document has changed meanwhile".to_owned()
            }
            Proposal::Order(signed) if signed.order.expires < at => "it has expired".to_owned(),
            Proposal::Order(signed) if self.spent_orders.contains_key(&signed.order.nonce) => {
                "it was carried out".to_owned()
            }
            _ if at.since(open.at) > PROPOSAL_LIFETIME => "it has expired".to_owned(),
            proposal if check_signers(self, proposal).is_err() => {
                "a signer has lost the right to sign it".to_owned()
            }
            Proposal::Documents(_) | Proposal::Trust(_) | Proposal::Order(_) => return Ok(()),
        };
        refused(format!("it is out of date ({why}): propose the change again"))
    }
}

fn refused<T>(why: impl Into<String>) -> Result<T, Refusal> {
    Err(Refusal::ProposalRefused { why: why.into() })
}

fn check_signers(ledger: &Ledger, proposal: &Proposal) -> Result<(), Refusal> {
    let mesh = ledger.mesh.as_ref().ok_or(Refusal::NotFounded)?;
    let scope = ledger.scope_of(proposal);
    proposal.signatures().iter().try_for_each(|one| match proposal {
        Proposal::Documents(_) => mesh.check_role(&one.key, Role::Author, &scope),
        Proposal::Order(signed) => {
            mesh.check_role(&one.key, signed.order.action.risk().role(), &scope)
        }
        // Every operator can ask the admins for a new key.
        Proposal::Trust(_) => mesh.operator(&one.key).map(drop),
    })
}

pub(crate) fn propose(ledger: &mut Ledger, context: &Context, proposal: &Proposal) -> Outcome {
    ledger.mesh.as_ref().ok_or(Refusal::NotFounded)?.check_proposers(proposal)?;
    check_signers(ledger, proposal)?;
    let (id, at, signatures) = (proposal.id(), context.at, proposal.signatures());
    let by = signatures.first().ok_or(Refusal::OrderNotSigned)?.key;
    let new = OpenProposal { proposal: proposal.clone(), at, by, rejected: None };
    let known = ledger.proposals.get(&id);
    let known = known.filter(|one| one.rejected.is_some() || ledger.check_open(one, at).is_ok());
    let mut open = known.cloned().unwrap_or(new);
    ledger.check_open(&open, at)?;
    signatures.into_iter().for_each(|signature| open.proposal.add(signature.clone()));
    if known == Some(&open) {
        // Any host can send a proposal again. This must not fill the history.
        return refused("it has this signature already: another operator has to sign it");
    }
    match proposal {
        Proposal::Documents(signed) => {
            drop(documents::apply::check_revision(ledger, &signed.bundle)?)
        }
        Proposal::Trust(signed)
            if ledger
                .mesh
                .as_ref()
                .is_some_and(|mesh| mesh.trust.newest().epoch != signed.document.epoch) =>
        {
            return refused("only `hearten recover` can start an epoch");
        }
        Proposal::Trust(signed) => signed.document.validate().map_err(Refusal::TrustRefused)?,
        Proposal::Order(signed) if signed.order.action.risk() == Risk::Stop => {
            return refused("this order needs no review");
        }
        Proposal::Order(signed) => check_nonce_is_free(ledger, &signed.order)?,
    }
    make_room(ledger, &id, open.by, at)?;
    ledger.proposals.insert(id, open);
    Ok(Effect::Done)
}

/// Forgets old proposals. Until then, `hearten review` can say what happened to them.
fn make_room(ledger: &mut Ledger, id: &str, by: [u8; 32], at: Timestamp) -> Result<(), Refusal> {
    let own = || ledger.proposals.iter().filter(|(other, one)| one.by == by && *other != id);
    if own().count() >= PROPOSALS_MAX {
        let closed = own().filter(|(_, one)| ledger.check_open(one, at).is_err());
        let Some(oldest) = closed.min_by_key(|(_, one)| one.at).map(|(id, _)| id.clone()) else {
            return refused(format!(
                "{PROPOSALS_MAX} of your proposals are waiting: withdraw one with `hearten review ID --reject REASON`"
            ));
        };
        ledger.proposals.remove(&oldest);
    }
    ledger.proposals.retain(|_, one| at.since(one.at) <= PROPOSAL_LIFETIME);
    Ok(())
}

pub(crate) fn reject(ledger: &mut Ledger, id: &str, signer: &Signer, reason: String) -> Outcome {
    let Some(open) = ledger.proposals.get_mut(id) else {
        return refused("it doesn't exist: see `hearten review`");
    };
    // Otherwise, a thief could prevent that the stolen key is removed.
    if open.proposal.risk() == Risk::Trust && open.by != signer.key {
        let why = Prohibition::NotProposer;
        return Err(Refusal::Forbidden { why });
    }
    open.rejected = Some((signer.name.clone(), reason));
    Ok(Effect::Done)
}

/// Refuses a change whose proposal was rejected or has expired. Anyone can copy its signatures.
pub(crate) fn check_not_closed(
    ledger: &Ledger,
    signed_bytes: &[u8],
    at: Timestamp,
) -> Result<(), Refusal> {
    ledger.proposals.get(&id_of(signed_bytes)).map_or(Ok(()), |open| ledger.check_open(open, at))
}

/// Refuses an order that would use up the nonce of a proposed one.
pub(crate) fn check_nonce_is_free(ledger: &Ledger, order: &Order) -> Result<(), Refusal> {
    let is_taken = ledger.proposals.values().any(|open| {
            matches!(&open.proposal, Proposal::Order(other) if other.order.nonce == order.nonce && other.order != *order)
        });
    if is_taken { refused("another proposal has its nonce") } else { Ok(()) }
}

/// Refuses revisions of a key that an admin wants to revoke. Each of them would make the
/// revocation out of date.
pub(crate) fn check_not_suspended(
    ledger: &Ledger,
    key: &[u8; 32],
    at: Timestamp,
) -> Result<(), Refusal> {
    let trust = ledger.mesh.as_ref().ok_or(Refusal::NotFounded)?.operators();
    let revocation = ledger.proposals.values().find(|open| {
            matches!(&open.proposal, Proposal::Trust(next) if next.document.trust.operator(key).is_none())
                && trust.permits(&open.by, Role::Admin, &Scope::MESH)
                && ledger.check_open(open, at).is_ok()
        });
    revocation.map_or(Ok(()), |open| {
        let why = Prohibition::SuspendedKey { proposal: open.proposal.id() };
        Err(Refusal::Forbidden { why })
    })
}

/// Forgets the proposal of a change that has been made.
pub(crate) fn complete_proposal(ledger: &mut Ledger, signed_bytes: &[u8]) {
    ledger.proposals.remove(&id_of(signed_bytes));
}
