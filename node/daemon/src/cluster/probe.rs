//! Probes another host, or has a witness probe it.

use crate::context::Daemon;
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_net::{Probed, StreamKind};
use node_system::facts::shortage;
use protocol::{codec, record::ProbeResult, types::id::PeerId};
use std::time::Duration;
use tokio::time::Instant;

/// If a probe exceeds its time limit by this much, this host itself was paused, and the result does
/// not count.
pub(crate) const HALTED_FOR: Duration = Duration::from_millis(300);

/// Probes a peer as a witness for another host. If this host was paused meanwhile, it gives no
/// verdict.
///
/// The asking host sets `round_trip`, because it would not wait for a longer probe.
pub(crate) async fn probe_for(daemon: &Daemon, peer: PeerId, round_trip: Duration) -> PeerResponse {
    let within = PROBE_WITHIN + round_trip.min(PROBE_WITHIN) * 2;
    // The leader asks all voters about each suspect. In a large mesh, only the one that it talks to has time for that.
    if !daemon.net().is_connected(peer) && daemon.agent().context().is_spared_as_witness(daemon.me)
    {
        return PeerResponse::Saw(ProbeResult::Unreachable);
    }
    let began = Instant::now();
    let seen = probe_within(daemon, peer, within).await;
    let halted = seen.is_silence() && began.elapsed() > within + HALTED_FOR;
    let seen = daemon.agent().context().witness_answer(daemon.now(), seen);
    PeerResponse::Saw(if halted { ProbeResult::SelfDegraded } else { seen })
}

/// Time limit for a direct probe: three round trips on a bad line. A host that needs longer for a
/// few bytes is not healthy.
pub(crate) const PROBE_WITHIN: Duration = Duration::from_millis(600);

/// Time limit for a witness: its own probe, and the way there and back.
pub(crate) const WITNESS_WITHIN: Duration = Duration::from_millis(850);

pub(crate) async fn probe(daemon: &Daemon, peer: PeerId) -> ProbeResult {
    probe_within(daemon, peer, PROBE_WITHIN + daemon.net().extra_round_trip() * 2).await
}

async fn probe_within(daemon: &Daemon, peer: PeerId, within: Duration) -> ProbeResult {
    // A host that is missing in the slice must not count as silent.
    if daemon.agent.has_slice() && !daemon.net().knows(peer).await {
        return ProbeResult::SelfDegraded;
    }
    match daemon.net().probe(peer, within).await {
        Probed::Reached { .. } => ProbeResult::Reached,
        Probed::Refused => ProbeResult::Refused,
        // Without sockets, the kernel of the other host was not asked.
        Probed::NoAnswer if shortage::of_descriptors().is_some() => ProbeResult::SelfDegraded,
        Probed::NoAnswer => ProbeResult::NoAnswer,
        Probed::Heard => ProbeResult::Heard,
    }
}

pub(crate) async fn ask_witness(
    daemon: &Daemon,
    witness: PeerId,
    peer: PeerId,
) -> Option<ProbeResult> {
    let round_trip = daemon.net().extra_round_trip();
    let is_far = !round_trip.is_zero() && daemon.agent().ledger().has_far_probes();
    let ask = codec::encode(&if is_far {
        PeerRequest::ProbeFar(peer, round_trip)
    } else {
        PeerRequest::Probe(peer)
    });
    let answer = daemon
        .net()
        .request(witness, StreamKind::Forward, &ask, WITNESS_WITHIN + round_trip * 4)
        .await
        .ok()?;
    match codec::decode::<PeerResponse>(&answer) {
        Ok(PeerResponse::Saw(seen)) => Some(seen),
        Ok(_) | Err(_) => None,
    }
}
