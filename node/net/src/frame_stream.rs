//! Subscriptions: streams of frames that continue until one side stops.

use crate::{
    connection_pool::InFlight,
    counters::Counters,
    error::NetError,
    framing::{self, Reader},
    stream_kind::StreamKind,
};
use protocol::types::id::PeerId;
use quinn::SendStream;
use std::sync::Arc;

const KIND: StreamKind = StreamKind::Follow;

/// The sending side of a subscription. Dropping it ends the stream.
#[derive(Debug)]
pub struct FrameSink {
    peer: PeerId,
    stream: SendStream,
    counters: Arc<Counters>,
}

impl FrameSink {
    pub const fn new(peer: PeerId, stream: SendStream, counters: Arc<Counters>) -> Self {
        Self { peer, stream, counters }
    }

    /// Sends one frame. Waits if the follower is slow. Do not cancel this call, because a partly
    /// sent frame breaks the stream.
    ///
    /// # Errors
    /// [`NetError::TooLarge`], or another error if the follower is gone.
    pub async fn send(&mut self, frame: &[u8]) -> Result<(), NetError> {
        let limit = KIND.answer_max();
        if frame.len() > limit {
            return Err(NetError::TooLarge { kind: KIND, bytes: frame.len(), limit });
        }
        framing::write_frame(&mut self.stream, frame, &self.counters)
            .await
            .map_err(|error| framing::write_failed(self.peer, error))
    }

    /// Waits until the follower ends the subscription. Use it in a `select!` together with the
    /// source of the frames.
    pub fn closed(&self) -> impl Future<Output = ()> + Send + 'static {
        let stopped = self.stream.stopped();
        async move {
            // The follower is gone in any case: it stopped, the stream ended or the connection was
            // lost.
            drop(stopped.await);
        }
    }
}

/// The receiving side of a subscription. Dropping it ends the subscription.
#[derive(Debug)]
pub struct FrameSource {
    peer: PeerId,
    reader: Reader,
    _under_way: InFlight,
}

// A release has published these traits, and a lock without poisoning lacks them.
impl std::panic::UnwindSafe for FrameSource {}
impl std::panic::RefUnwindSafe for FrameSource {}

impl FrameSource {
    pub const fn new(peer: PeerId, reader: Reader, under_way: InFlight) -> Self {
        Self { peer, reader, _under_way: under_way }
    }

    pub const fn peer(&self) -> PeerId {
        self.peer
    }

    /// Returns the next frame, or `None` when the peer has ended the stream. The call can be
    /// canceled and repeated. If the peer dies, the error comes as soon as it has restarted, or
    /// else after the connection's idle timeout.
    ///
    /// # Errors
    /// [`NetError`] if the stream or its connection is lost.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, NetError> {
        let frame = self.reader.frame(KIND, KIND.answer_max()).await;
        frame.map_err(|fault| fault.for_caller(self.peer))
    }
}
