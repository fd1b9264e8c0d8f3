//! Signs changes, and sends them to the agent. A change that needs more signatures becomes a proposal.

use super::{
    arguments::common::KeyOption,
    format,
    session::{Operator, Session},
};
use node_api::{Exit, Failure, Query, Request};
use protocol::{
    document::signatures::{Endorsed, SignedRevision},
    formats::orders,
    record::{
        operator_command::{Action, Order, SignedOrder},
        proposal::Proposal,
        trust_document::{SignedTrust, TrustDocument},
    },
    types::{format::Format, refusal::Refusal},
};
use serde_json::Value;
use std::time::Duration;

/// How long a signed order is valid. This is enough for a passphrase and an election, but too short
/// to keep an order and use it later.
pub(super) const ORDER_HOLDS: Duration = Duration::from_secs(120);

/// How long an order waits for a review.
const PROPOSED_ORDER_HOLDS: Duration = Duration::from_secs(3_600);

impl Session {
    /// Sends a signed change.
    ///
    /// # Errors
    /// [`Exit::Pending`] if it was only proposed.
    pub(super) fn submit(&self, operator: &Operator, change: Proposal) -> Result<Value, Failure> {
        let (id, missing) = (change.id(), change.missing(operator.trust()));
        let request = match change.clone() {
            Proposal::Documents(bundle) => Request::Apply { bundle },
            Proposal::Order(order) => Request::Order { order },
            Proposal::Trust(trust) if trust.document.trust.has_same_operators(operator.trust()) => {
                Request::ChangeTrust { trust }
            }
            Proposal::Trust(trust) => {
                // No reviewer's signature may leave this process for revisions that aren't verified.
                let endorsed = self.revisions_to_endorse(operator)?;
                if endorsed.hash() != trust.document.trust.endorsed {
                    let why = "it is out of date (other documents are in use now): propose the change again";
                    return Err(Refusal::ProposalRefused { why: why.to_owned() }.into());
                }
                Request::ChangeOperators { trust, endorsed }
            }
        };
        if missing == 0 {
            return self.ask(request);
        }
        let role = change.risk().role().as_str();
        self.ask(Request::Propose { proposal: Box::new(change) })?;
        let signatures = if missing == 1 { "signature" } else { "signatures" };
        let message = format!(
            "nothing has changed yet, because this needs {missing} more {signatures}: ask an {role} to run\n  hearten review {id}"
        );
        Err(Failure::new(Exit::Pending, message))
    }

    pub(super) fn order(&self, operator: &Operator, action: Action) -> Result<Value, Failure> {
        let is_alone = operator.trust().thresholds.of(action.risk()) == 1;
        let expires =
            operator.now().plus(if is_alone { ORDER_HOLDS } else { PROPOSED_ORDER_HOLDS });
        let action = orders::written_for(action, Format(operator.mesh.format));
        let order = Order { mesh: operator.mesh_id, nonce: rand::random(), expires, action };
        let signature = operator.key.sign(&order.signed_bytes())?;
        self.submit(
            operator,
            Proposal::Order(SignedOrder { order, signature, reviews: Vec::new() }),
        )
    }

    /// Gives an order and prints a message when it is done.
    pub(super) fn order_and_say(
        &self,
        key: KeyOption,
        action: Action,
        text: &str,
    ) -> Result<(), Failure> {
        self.order(&self.operator(key)?, action)?;
        format::message(text);
        Ok(())
    }

    /// Signs and sends the next trust document. It is one log record, so it is never half done.
    pub(super) fn change_trust(
        &self,
        operator: &Operator,
        mut next: TrustDocument,
    ) -> Result<(), Failure> {
        next.validate().map_err(Refusal::TrustRefused)?;
        if !next.trust.has_same_operators(operator.trust()) {
            next.trust.endorsed = self.revisions_to_endorse(operator)?.hash();
        }
        let signatures = vec![operator.key.sign(&next.signed_bytes())?];
        let signed = SignedTrust { document: Box::new(next), signatures };
        self.submit(operator, Proposal::Trust(signed)).map(drop)
    }

    /// The revisions in use. The agent could add one of its own, so their signatures are verified.
    fn revisions_to_endorse(&self, operator: &Operator) -> Result<Endorsed, Failure> {
        let in_use: Vec<SignedRevision> = self.ask_for(Query::RevisionsInUse)?;
        let mesh = &operator.verified;
        if !in_use.iter().all(|one| one.is_authorised(&mesh.id, mesh.operators(), &mesh.endorsed)) {
            let message = "nothing was changed, because this host has documents that no operator signed: run this command on another host";
            return Err(Failure::new(Exit::NotAllowed, message));
        }
        Ok(Endorsed::of(&mesh.id, &in_use))
    }
}
