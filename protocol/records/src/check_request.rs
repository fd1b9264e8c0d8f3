//! An operator's signed request to run a check once on a host.
//!
//! It changes nothing, so it is not written to the log, and also works without a quorum. The host verifies it against
//! its own trust document.

use crate::trust_document::TrustChain;
use protocol_documents::signatures::{OperatorSignature, signature_holds};
use protocol_types::{
    codec,
    id::{Name, PeerId},
    operators::{Role, Scope},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckRequest {
    pub mesh: [u8; 32],
    pub check: Name,
    pub host: PeerId,
    pub expires: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedCheckRequest {
    pub request: CheckRequest,
    pub signature: OperatorSignature,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CheckRequestError {
    #[error(
        "only approvers of this host can run its checks: `hearten operator list` shows whom to ask"
    )]
    NoApprover,
    #[error("the request to run a check was signed for another host")]
    OtherHost,
    #[error("the request to run a check has expired: try again")]
    Expired,
}

impl CheckRequest {
    pub fn signed_bytes(&self) -> Vec<u8> {
        [b"hearten check run 1\n".as_slice(), &codec::encode(self)].concat()
    }
}

impl SignedCheckRequest {
    /// Checks that an approver for a host with these labels, or a browser, has signed it.
    pub fn verify_signer(
        &self,
        trust: &TrustChain,
        labels: &Scope,
    ) -> Result<(), CheckRequestError> {
        let (Self { request, signature }, newest) = (self, trust.newest());
        let may = newest.trust.permits(&signature.key, Role::Approver, labels)
            || newest.browsers.values().any(|key| *key == signature.key);
        let is_valid = may
            && request.mesh == trust.mesh_id()
            && signature_holds(signature, &request.signed_bytes());
        is_valid.then_some(()).ok_or(CheckRequestError::NoApprover)
    }

    /// Checks that this host may run the check now.
    pub fn verify(
        &self,
        trust: &TrustChain,
        (host, labels): (PeerId, &Scope),
        now: Timestamp,
    ) -> Result<(), CheckRequestError> {
        self.verify_signer(trust, labels)?;
        if self.request.host != host {
            Err(CheckRequestError::OtherHost)
        } else if now > self.request.expires {
            Err(CheckRequestError::Expired)
        } else {
            Ok(())
        }
    }
}
