//! The interface to the network: the agent transports the bytes, and this crate encodes and decodes
//! them.

use async_trait::async_trait;
use protocol_types::id::PeerId;
use std::time::Duration;

/// The maximum size of a request or an answer, in bytes.
pub const FRAME_BYTES_MAX: usize = 8 << 20;

/// Sends requests to other peers.
///
/// The implementation must authenticate both ends. The sender that it passes to
/// [`Consensus::serve`](crate::Consensus::serve) must be the real sender, and a call must reach the
/// intended peer or fail.
#[async_trait]
pub trait Wire: Send + Sync + 'static {
    /// Sends a request and waits for the answer, at most for `timeout`.
    ///
    /// # Errors
    /// Returns a [`WireError`] if no answer arrived. The peer may still have served the request.
    async fn call(
        &self,
        to: PeerId,
        request: Vec<u8>,
        timeout: Duration,
    ) -> Result<Vec<u8>, WireError>;

    /// Whether the peer's host reports within `timeout` that the process has ended. The answer only affects when an
    /// election starts.
    async fn has_ended(&self, _peer: PeerId, _timeout: Duration) -> bool {
        false
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The peer cannot be reached now. The call is retried after a pause.
    #[error("the host cannot be reached: {0}")]
    Unreachable(String),
    #[error("no answer within {0:?}")]
    TimedOut(Duration),
    /// The peer was reached but refused the call.
    #[error("the host refused: {0}")]
    Refused(String),
}
