//! A signed request to read the last lines that a service has logged.
//!
//! It has the rules of a request for evidence. The host of the service verifies it, so no other host can read along.

use crate::trust_document::TrustChain;
use protocol_documents::signatures::{OperatorSignature, signature_holds};
use protocol_types::{
    codec,
    id::PeerId,
    operators::{Role, Scope},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRequest {
    pub mesh: [u8; 32],
    pub host: PeerId,
    pub service: String,
    /// The host on which the operator works. No other host can use the request.
    pub reader: PeerId,
    pub expires: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedLogRequest {
    pub request: LogRequest,
    pub signature: OperatorSignature,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LogDenied {
    #[error(
        "only operators of this host can read its logs: `hearten operator list` shows whom to ask"
    )]
    NoOperator,
    #[error("the request for a log was signed for another host")]
    OtherHost,
    #[error("the request for a log has expired: try again")]
    Expired,
}

impl LogRequest {
    pub fn signed_bytes(&self) -> Vec<u8> {
        [b"hearten log 1\n".as_slice(), &codec::encode(self)].concat()
    }
}

impl SignedLogRequest {
    /// Checks that `host` may send the log to `reader`. Any operator of that host may ask, and any invited browser.
    pub fn verify(
        &self,
        trust: &TrustChain,
        (host, labels): (PeerId, &Scope),
        reader: PeerId,
        now: Timestamp,
    ) -> Result<(), LogDenied> {
        let (Self { request, signature }, newest) = (self, trust.newest());
        let may = newest.trust.permits(&signature.key, Role::Viewer, labels)
            || newest.browsers.values().any(|key| *key == signature.key);
        if !may
            || request.mesh != trust.mesh_id()
            || !signature_holds(signature, &request.signed_bytes())
        {
            Err(LogDenied::NoOperator)
        } else if (request.host, request.reader) != (host, reader) {
            Err(LogDenied::OtherHost)
        } else if now > request.expires {
            Err(LogDenied::Expired)
        } else {
            Ok(())
        }
    }
}
