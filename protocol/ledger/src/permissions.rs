//! Checks the signers of a record against their roles and scopes.

use crate::changes::Signer;
use protocol_documents::{
    bundle::SignedBundle,
    signatures::{Endorsed, OperatorSignature, signature_holds},
};
use protocol_records::{
    Record, operator_command::SignedOrder, proposal::Proposal, trust_document::TrustChain,
};
use protocol_types::{
    id::Name,
    operators::{Operator, Role, Scope, Trust},
    refusal::{Prohibition, Refusal},
};
use serde::{Deserialize, Serialize};

/// The identity of a mesh, and whom it trusts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mesh {
    /// The hash of the first trust document.
    pub id: [u8; 32],
    pub trust: TrustChain,
    pub endorsed: Endorsed,
}

impl Mesh {
    pub fn name(&self) -> &Name {
        &self.trust.newest().mesh
    }

    pub fn operators(&self) -> &Trust {
        &self.trust.newest().trust
    }

    /// Whether the newest trust document has this key for an operator, a browser or the recovery.
    pub fn knows(&self, key: [u8; 32]) -> bool {
        let trust = self.operators();
        trust.operator(&key).is_some()
            || trust.recovery_key == Some(key)
            || self.signer(key).is_browser
    }

    /// Describes the owner of a key. Operators keep their names after they are removed.
    pub fn signer(&self, key: [u8; 32]) -> Signer {
        let browser = self.trust.newest().browsers.iter().find(|(_, known)| **known == key);
        let name = browser.map(|(name, _)| name.as_str()).or_else(|| self.trust.owner(&key));
        let name = name.map_or_else(|| data_encoding::HEXLOWER.encode(&key[..4]), str::to_owned);
        Signer { key, name, is_browser: browser.is_some() }
    }

    /// A browser has one key for each address of the web interface: `phone`, `phone.2` and so on. For one of the
    /// further keys, this is the name of the first.
    pub fn first_browser_of(&self, name: &str) -> Option<&Name> {
        let browsers = &self.trust.newest().browsers;
        let (first, number) = name.rsplit_once('.')?;
        let named = |name: &str| browsers.keys().find(|known| known.as_str() == name);
        named(name).and(named(first)).filter(|_| matches!(number.as_bytes(), [b'2'..=b'8']))
    }

    /// The current operator who has this key.
    ///
    /// # Errors
    /// [`Refusal::Forbidden`] for a revoked key, [`Refusal::OrderNotSigned`] for an unknown one.
    pub fn operator(&self, key: &[u8; 32]) -> Result<(&Name, &Operator), Refusal> {
        self.operators().operator(key).ok_or_else(|| match self.trust.owner(key) {
            Some(name) => {
                Refusal::Forbidden { why: Prohibition::RevokedKey { name: name.to_owned() } }
            }
            None => Refusal::OrderNotSigned,
        })
    }

    /// Checks that the owner of this key has a role for all of these hosts.
    pub fn check_role(&self, key: &[u8; 32], role: Role, scope: &Scope) -> Result<(), Refusal> {
        let (name, operator) = self.operator(key)?;
        let why = if operator.role < role {
            Prohibition::Role { name: name.clone(), has: operator.role, needs: role }
        } else if !operator.scope.contains(scope) {
            Prohibition::Scope {
                name: name.clone(),
                has: operator.scope.clone(),
                needs: scope.clone(),
            }
        } else {
            return Ok(());
        };
        Err(Refusal::Forbidden { why })
    }

    /// Checks that operators of this mesh have signed a record that needs their signatures. The
    /// leader asks before it appends the record. The ledger then checks this and more.
    pub fn check_signatures(&self, record: &Record) -> Result<(), Refusal> {
        if let Record::DocumentsApplied { bundle } = record {
            return self.check_documents(bundle);
        }
        if let Record::Ordered { order } = record {
            return self.check_sender(order);
        }
        if let Record::Proposed { proposal } = record {
            return self.check_proposers(proposal);
        }
        if let Record::TrustChanged { trust } | Record::OperatorsChanged { trust, .. } = record {
            return self.trust.clone().accept(trust.clone()).map_err(Refusal::TrustRefused);
        }
        Ok(())
    }

    pub(super) fn check_documents(&self, signed: &SignedBundle) -> Result<(), Refusal> {
        // A signature for another mesh is not valid here, even if this mesh trusts the key.
        let ours = signed.bundle.mesh == self.id;
        let valid = if ours { signed.valid_signatures(self.operators()) } else { 0 };
        let needed = signed.bundle.terms.signatures_needed(self.operators());
        if valid < needed {
            return Err(Refusal::NotSigned { valid, needed });
        }
        self.check_each(&signed.signatures, &signed.bundle.signed_bytes())
    }

    /// Checks that an operator or a browser has given this order.
    fn check_sender(&self, signed: &SignedOrder) -> Result<(), Refusal> {
        let key = signed.signature.key;
        if signed.order.mesh != self.id || !signed.is_intact() {
            return Err(Refusal::OrderNotSigned);
        }
        if !(signed.order.action.is_for_browsers() && self.signer(key).is_browser) {
            self.operator(&key)?;
        }
        self.check_each(&signed.reviews, &signed.order.signed_bytes())
    }

    /// Checks that enough operators have signed an order that affects these hosts.
    pub(super) fn check_order(&self, signed: &SignedOrder, scope: &Scope) -> Result<(), Refusal> {
        self.check_sender(signed)?;
        let risk = signed.order.action.risk();
        let needed = self.operators().thresholds.of(risk);
        if self.signer(signed.signature.key).is_browser {
            // One person can have a browser and a key, so they must not count as two.
            let why = Prohibition::BrowserAlone { needed };
            return if needed == 1 { Ok(()) } else { Err(Refusal::Forbidden { why }) };
        }
        signed.signatures().try_for_each(|one| self.check_role(&one.key, risk.role(), scope))?;
        let valid = signed.valid_signatures(self.operators(), scope);
        if valid < needed { Err(Refusal::NotSigned { valid, needed }) } else { Ok(()) }
    }

    /// Checks that all signatures of a proposal are valid, and from current operators.
    pub fn check_proposers(&self, proposal: &Proposal) -> Result<(), Refusal> {
        let is_ours = match proposal {
            Proposal::Documents(signed) => signed.bundle.mesh == self.id,
            Proposal::Order(signed) => signed.order.mesh == self.id,
            Proposal::Trust(signed) => signed.document.nonce == self.trust.newest().nonce,
        };
        if !is_ours || proposal.signatures().is_empty() {
            return Err(Refusal::OrderNotSigned);
        }
        self.check_each(proposal.signatures(), &proposal.signed_bytes())
    }

    /// Refuses additional signatures that are not valid. The history would name their owners.
    fn check_each<'a>(
        &self,
        signatures: impl IntoIterator<Item = &'a OperatorSignature>,
        bytes: &[u8],
    ) -> Result<(), Refusal> {
        signatures.into_iter().try_for_each(|signature| {
            self.operator(&signature.key)?;
            signature_holds(signature, bytes).then_some(()).ok_or(Refusal::OrderNotSigned)
        })
    }
}
