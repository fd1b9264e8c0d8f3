//! Limits and timeouts of QUIC connections.
//!
//! The buffers are small, because an agent has connections to many hosts and should use at most 32
//! MiB in total. Only the connection that brings the log may receive more than 1 MiB ahead.

use quinn::{TransportConfig, VarInt};
use std::{sync::Arc, time::Duration};

/// A connection is lost if nothing arrives for this long. Requests do not wait for it: they have
/// their own time limits, and a connection on which nothing arrives is replaced sooner.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(35);

/// QUIC repeats a lost one. It is longer than the interval of any uplink, and shorter than the memory of a NAT gateway.
const KEEP_ALIVE: Duration = Duration::from_secs(23);

/// Time limit for receiving the message that opens a stream.
pub(crate) const READ_TIME: Duration = Duration::from_secs(30);

/// Maximum number of streams that the other side may have open on one connection, for each
/// direction. quinn allocates memory for all of them in advance.
const STREAMS: u32 = 64;

/// In bytes: enough to send a snapshot at 10 MB/s if the round trip takes 400 ms.
pub(crate) const TRANSFER_WINDOW: u32 = 4 << 20;

/// Buffer for waiting pings, in bytes: enough for about a hundred.
const DATAGRAMS_BYTES: usize = 4 << 10;

/// The settings of every connection, incoming and outgoing.
pub(crate) fn transport() -> Arc<TransportConfig> {
    let mut transport = TransportConfig::default();
    transport
        .max_concurrent_bidi_streams(VarInt::from_u32(STREAMS))
        .max_concurrent_uni_streams(VarInt::from_u32(STREAMS))
        .stream_receive_window(VarInt::from_u32(TRANSFER_WINDOW))
        .receive_window(VarInt::from_u32(1 << 20))
        .send_window(1 << 20)
        .datagram_receive_buffer_size(Some(DATAGRAMS_BYTES))
        .datagram_send_buffer_size(DATAGRAMS_BYTES)
        .keep_alive_interval(Some(KEEP_ALIVE))
        // With the default of 333 ms, a lost first packet is sent again only after a second. By
        // then, the time limit for connecting is over. Most hosts of a mesh are closer than that.
        .initial_rtt(Duration::from_millis(100));
    let idle_timeout = quinn::IdleTimeout::try_from(IDLE_TIMEOUT);
    assert!(idle_timeout.is_ok(), "35 seconds are a valid idle timeout");
    transport.max_idle_timeout(idle_timeout.ok());
    Arc::new(transport)
}

/// For a command from outside the mesh, which has to notice soon that its host is gone.
pub(crate) fn of_operator() -> Arc<TransportConfig> {
    let mut transport = TransportConfig::default();
    transport
        .keep_alive_interval(Some(Duration::from_secs(1)))
        .max_idle_timeout(Some(VarInt::from_u32(6_000).into()))
        .initial_rtt(Duration::from_millis(100));
    Arc::new(transport)
}
