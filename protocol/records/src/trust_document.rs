//! The trust document: the operators of a mesh, and the hosts that may vote.
//!
//! Each version is signed by the admins of an earlier one. So a host that knows one version can
//! verify every later one, whoever sends it. The hash of the first version identifies the mesh.
//!
//! The first hosts join while no operator is present. So a join token can also admit voters, until
//! there are [`VOTERS_BY_TOKEN`]. This ends with the next version, which names all voters.

use crate::{
    epoch::Epoch,
    operator_command::{Action, SignedOrder},
};
use ed25519_dalek::SigningKey;
use protocol_documents::signatures::{
    OperatorSignature, count_signers, sign_bytes, signature_holds,
};
use protocol_types::{
    codec,
    id::{Name, PeerId},
    operators::{Role, Scope, Trust},
    peer_info::PeerInfo,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

pub use protocol_types::refusal::trust::TrustError;

/// The start of the signed bytes.
pub const CONTEXT: &[u8] = b"hearten trust 1\n";

/// As long as fewer hosts may vote, a join token can admit another voter.
pub const VOTERS_BY_TOKEN: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustDocument {
    pub mesh: Name,
    /// Random, so that two meshes of the same operator are different.
    pub nonce: [u8; 16],
    /// The hash of the last version that changed the operators. So a host that shows an admin a forged
    /// history gets a signature that the real mesh refuses.
    pub continues: [u8; 32],
    /// The operators, and the version of this document. The first version is 1.
    pub trust: Trust,
    /// The hosts that may vote, with their public keys.
    pub voters: BTreeMap<PeerId, [u8; 32]>,
    /// The keys in the browsers of people. They can give everyday orders, but sign no documents.
    pub browsers: BTreeMap<Name, [u8; 32]>,
    pub epoch: Epoch,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedTrust {
    /// In a box, because records must be small.
    pub document: Box<TrustDocument>,
    pub signatures: Vec<OperatorSignature>,
}

/// Proves that a join token admitted a voter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenVote {
    /// The operator's order that created the token.
    pub order: SignedOrder,
    pub peer: PeerId,
    /// The host's Ed25519 key.
    pub public_key: [u8; 32],
    /// The token's signature of [`TokenVote::signed_bytes`], 64 bytes.
    pub signature: Vec<u8>,
}

impl TrustDocument {
    /// The first version, with one operator. Only the founder of the mesh may vote.
    pub fn first(
        mesh: Name,
        nonce: [u8; 16],
        operator: &SigningKey,
        founder: &PeerInfo,
    ) -> SignedTrust {
        Self::new(mesh, nonce, Trust::of_admin(operator), founder).sign(operator)
    }

    /// Like [`TrustDocument::first`], but with any operators, and not signed yet.
    pub fn new(mesh: Name, nonce: [u8; 16], trust: Trust, founder: &PeerInfo) -> Self {
        let voters = BTreeMap::from([(founder.id, founder.public_key)]);
        Self {
            mesh,
            nonce,
            continues: [0; 32],
            trust,
            voters,
            browsers: BTreeMap::new(),
            epoch: Epoch::default(),
        }
    }

    /// Checks that a mesh can work with this document.
    pub fn validate(&self) -> Result<(), TrustError> {
        if self.voters.is_empty() {
            return Err(TrustError::NoVoters);
        }
        self.trust.validate(&self.browsers).map_err(|why| TrustError::Invalid(why.to_string()))
    }

    pub fn signed_bytes(&self) -> Vec<u8> {
        let mut bytes = CONTEXT.to_vec();
        bytes.extend(codec::encode(self));
        bytes
    }

    /// The ID of the mesh that starts with this document.
    pub fn mesh_id(&self) -> [u8; 32] {
        Sha256::digest(self.signed_bytes()).into()
    }

    pub fn sign(self, key: &SigningKey) -> SignedTrust {
        let signatures = vec![sign_bytes(key, &self.signed_bytes())];
        SignedTrust { document: Box::new(self), signatures }
    }
}

impl TokenVote {
    /// The bytes that a joining host signs with its token.
    pub fn signed_bytes(peer: PeerId, public_key: &[u8; 32]) -> Vec<u8> {
        let mut bytes = b"hearten vote 1\n".to_vec();
        bytes.extend(peer.bits().to_be_bytes());
        bytes.extend(public_key);
        bytes
    }

    /// Whether the admins in `trust` created the token for voters, and the token admits this host.
    fn is_valid(&self, mesh: &[u8; 32], trust: &Trust) -> bool {
        let order = &self.order.order;
        let Action::CreateToken(grant) = &order.action else { return false };
        let signature =
            OperatorSignature { key: grant.verifying_key, signature: self.signature.clone() };
        order.mesh == *mesh
            && grant.votes_under == Some(trust.version)
            && self.order.is_authorised(trust)
            && signature_holds(&signature, &Self::signed_bytes(self.peer, &self.public_key))
    }
}

impl SignedTrust {
    pub(crate) fn check_signatures(&self, trust: &Trust) -> Result<(), TrustError> {
        let bytes = self.document.signed_bytes();
        let is_admin = |key: &_| trust.permits(key, Role::Admin, &Scope::MESH);
        let recovers = |key: &[u8; 32]| trust.recovery_key == Some(*key);
        let valid = count_signers(&self.signatures, is_admin, &bytes);
        let needed = trust.thresholds.trust;
        // The history names all signers, so none of them may be forged.
        if !self.signatures.iter().all(|signature| signature_holds(signature, &bytes)) {
            return Err(TrustError::NotSigned { valid: 0, needed });
        }
        if valid >= needed || self.signatures.iter().any(|one| recovers(&one.key)) {
            Ok(())
        } else {
            Err(TrustError::NotSigned { valid, needed })
        }
    }
}

/// The versions of the trust document that prove the newest one.
///
/// It contains the first version, each version that changed the operators, and the newest one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustChain {
    first: SignedTrust,
    later: Vec<SignedTrust>,
    /// The voters that tokens have admitted since the newest version.
    by_token: Vec<TokenVote>,
}

impl TrustChain {
    /// The operators of the first version sign it themselves.
    pub fn bootstrap(first: SignedTrust) -> Result<Self, TrustError> {
        first.document.validate()?;
        first.check_signatures(&first.document.trust)?;
        Ok(Self { first, later: Vec::new(), by_token: Vec::new() })
    }

    pub fn mesh_id(&self) -> [u8; 32] {
        self.first.document.mesh_id()
    }

    pub fn newest(&self) -> &TrustDocument {
        &self.later.last().unwrap_or(&self.first).document
    }

    /// The versions after this one, oldest first.
    pub fn after(&self, version: u64) -> impl Iterator<Item = &SignedTrust> {
        self.later.iter().filter(move |signed| signed.document.trust.version > version)
    }

    pub fn newest_first(&self) -> impl Iterator<Item = &TrustDocument> {
        self.later.iter().rev().chain([&self.first]).map(|signed| &*signed.document)
    }

    /// The last version that changed the operators.
    fn operators_since(&self) -> &TrustDocument {
        let newest = self.newest();
        let same =
            self.newest_first().take_while(|one| one.trust.has_same_operators(&newest.trust));
        same.last().unwrap_or(newest)
    }

    /// The name of the operator who has or had this key.
    pub fn owner(&self, key: &[u8; 32]) -> Option<&str> {
        self.newest_first().find_map(|TrustDocument { trust, .. }| {
            let recovery = (trust.recovery_key == Some(*key)).then_some("recovery key");
            trust.operator(key).map(|(name, _)| name.as_str()).or(recovery)
        })
    }

    /// The next version, with the hosts that may vote now. An operator can change it, and has to sign it.
    pub fn next(&self) -> TrustDocument {
        let mut next = TrustDocument { voters: self.voters(), ..self.newest().clone() };
        next.trust.version += 1;
        next.continues = self.operators_since().mesh_id();
        next
    }

    /// The hosts that may vote, with their public keys.
    pub fn voters(&self) -> BTreeMap<PeerId, [u8; 32]> {
        let by_token = self.by_token.iter().map(|vote| (vote.peer, vote.public_key));
        by_token.chain(self.newest().voters.clone()).collect()
    }

    pub fn may_vote(&self, peer: PeerId) -> bool {
        self.newest().voters.contains_key(&peer)
            || self.by_token.iter().any(|vote| vote.peer == peer)
    }

    /// Adds a voter that joined with a token, unless the token admits no voters, or no further
    /// ones. Returns whether it was added.
    pub fn admit(&mut self, vote: TokenVote) -> bool {
        let Action::CreateToken(grant) = &vote.order.order.action else { return false };
        let used = self.by_token.iter().filter(|known| known.order == vote.order).count();
        let is_admitted = self.voters().len() < VOTERS_BY_TOKEN
            && u32::try_from(used).is_ok_and(|used| used < grant.uses)
            && !self.may_vote(vote.peer)
            && vote.is_valid(&self.mesh_id(), &self.newest().trust);
        if is_admitted {
            self.by_token.push(vote);
        }
        is_admitted
    }

    /// Adds a newer version.
    ///
    /// # Errors
    /// [`TrustError`]. The chain is then unchanged.
    pub fn accept(&mut self, next: SignedTrust) -> Result<(), TrustError> {
        let (newest, document) = (self.newest(), &next.document);
        if document.nonce != newest.nonce || document.mesh != newest.mesh {
            return Err(TrustError::OtherMesh);
        }
        let (found, known) = (document.trust.version, newest.trust.version);
        if found <= known {
            return Err(TrustError::Old { found, known });
        }
        next.check_signatures(&newest.trust)?;
        document.validate()?;
        let since = self.operators_since();
        if document.continues != since.mesh_id() {
            return Err(TrustError::OtherHistory);
        }
        // A version is only needed as a proof if it changed the operators.
        if since.trust.version != known {
            self.later.pop();
        }
        self.later.push(next);
        self.by_token.clear();
        Ok(())
    }

    /// Takes over what is newer in another host's chain. Returns whether anything was newer.
    ///
    /// The other chain must continue this one. Otherwise, operators who were removed could sign a
    /// newer version of an old one.
    ///
    /// # Errors
    /// [`TrustError`] if a signature is missing. This chain is then unchanged.
    pub fn learn(&mut self, other: &Self) -> Result<bool, TrustError> {
        let known = self.newest().trust.version;
        if other.newest().trust.version < known {
            return Ok(false);
        }
        let mut next = self.clone();
        for version in other.after(known) {
            next.accept(version.clone())?;
        }
        for vote in &other.by_token {
            next.admit(vote.clone());
        }
        let has_changed = next != *self;
        *self = next;
        Ok(has_changed)
    }

    /// Whether the current admins or their successors have signed the newest version of another chain.
    /// It need not be newer, because each epoch counts its own versions.
    pub fn believes(&self, other: &Self) -> bool {
        let (mut next, signed) = (self.clone(), other.later.last().unwrap_or(&other.first));
        let is_successor = next.learn(other).is_ok() && next.newest() == other.newest();
        is_successor
            || (signed.document.nonce == self.newest().nonce
                && signed.check_signatures(&self.newest().trust).is_ok())
    }

    /// Verifies a chain from another host.
    ///
    /// # Errors
    /// [`TrustError`] if it doesn't belong to the mesh, or if a signature is missing.
    pub fn verify(self, mesh_id: &[u8; 32]) -> Result<Self, TrustError> {
        if self.mesh_id() != *mesh_id {
            return Err(TrustError::OtherMesh);
        }
        let mut verified = Self::bootstrap(self.first)?;
        for next in self.later {
            verified.accept(next)?;
        }
        if !self.by_token.into_iter().all(|vote| verified.admit(vote)) {
            return Err(TrustError::UnprovenVote);
        }
        Ok(verified)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(n: u8) -> SigningKey {
        SigningKey::from_bytes(&[n; 32])
    }

    fn document(version: u64, operator: u8) -> TrustDocument {
        TrustDocument {
            mesh: Name::parse("prod").unwrap(),
            nonce: [1; 16],
            continues: [0; 32],
            trust: Trust { version, ..Trust::of_admin(&key(operator)) },
            voters: BTreeMap::from([(PeerId::from_random(version), [1; 32])]),
            browsers: BTreeMap::new(),
            epoch: Epoch::default(),
        }
    }

    fn after(chain: &TrustChain, version: u64, operator: u8) -> TrustDocument {
        TrustDocument { continues: chain.next().continues, ..document(version, operator) }
    }

    #[test]
    fn signature_for_a_forged_history_is_refused() {
        let mut real = TrustChain::bootstrap(document(1, 1).sign(&key(1))).unwrap();
        let forged = TrustChain::bootstrap(document(1, 7).sign(&key(7))).unwrap();
        assert_eq!(real.accept(forged.next().sign(&key(1))), Err(TrustError::OtherHistory));
    }

    #[test]
    fn chain_accepts_only_newer_versions_of_its_operators() {
        let mut chain = TrustChain::bootstrap(document(1, 1).sign(&key(1))).unwrap();
        let unsigned = Err(TrustError::NotSigned { valid: 0, needed: 1 });
        assert_eq!(chain.accept(after(&chain, 2, 2).sign(&key(2))), unsigned);
        chain.accept(after(&chain, 2, 2).sign(&key(1))).unwrap();
        assert_eq!(
            chain.accept(after(&chain, 3, 1).sign(&key(1))),
            unsigned,
            "no longer an operator"
        );
        chain.accept(after(&chain, 3, 2).sign(&key(2))).unwrap();
        let old = Err(TrustError::Old { found: 2, known: 3 });
        assert_eq!(chain.accept(after(&chain, 2, 2).sign(&key(2))), old);
        let other = TrustDocument { nonce: [2; 16], ..document(4, 2) };
        assert_eq!(chain.accept(other.sign(&key(2))), Err(TrustError::OtherMesh));
        assert_eq!(*chain.newest(), after(&chain, 3, 2));
    }

    #[test]
    fn chain_stays_short_and_can_be_verified_elsewhere() {
        let mut chain = TrustChain::bootstrap(document(1, 1).sign(&key(1))).unwrap();
        for version in 2..10 {
            chain.accept(after(&chain, version, 1).sign(&key(1))).unwrap();
        }
        for version in 10..20 {
            chain
                .accept(after(&chain, version, 2).sign(&key(if version == 10 { 1 } else { 2 })))
                .unwrap();
        }
        assert_eq!(chain.later.len(), 2);
        let id = chain.mesh_id();
        assert_eq!(chain.clone().verify(&id).unwrap(), chain);
        assert_eq!(chain.clone().verify(&[0; 32]), Err(TrustError::OtherMesh));
        let mut forged = chain;
        forged.later[1].document.voters.clear();
        assert!(matches!(forged.verify(&id), Err(TrustError::NotSigned { .. })));
    }

    #[test]
    fn chain_learns_newer_versions_but_not_from_removed_operators() {
        let first = TrustChain::bootstrap(document(1, 1).sign(&key(1))).unwrap();
        let mut newer = first.clone();
        newer.accept(after(&newer, 2, 2).sign(&key(1))).unwrap();
        newer.accept(after(&newer, 3, 2).sign(&key(2))).unwrap();
        let mut known = first.clone();
        assert_eq!(known.learn(&newer), Ok(true));
        assert_eq!(known, newer);
        assert_eq!((known.learn(&newer), known.learn(&first)), (Ok(false), Ok(false)));
        // The first operator was removed in version 2, and continues version 1.
        let mut fork = first;
        fork.accept(after(&fork, 4, 1).sign(&key(1))).unwrap();
        assert!(matches!(known.learn(&fork), Err(TrustError::NotSigned { .. })));
        assert_eq!(known, newer);
    }
}
