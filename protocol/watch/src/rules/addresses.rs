//! A service has given up an address, and clients still ask for it. Without them, the move was planned.

use super::state::{Around, Service};
use crate::{
    deviation::{Deviation, RARE_GAP, SAMPLE_EVERY, Signal},
    health::Effect,
    sample::Clients,
};
use std::{net::SocketAddr, time::Duration};

const LOST_MAX: usize = 4;
/// Linux chooses random ports from here on.
const EPHEMERAL: u16 = 32_768;
/// Clients try less often during an outage.
const MISSED_WATCHED_FOR: Duration = Duration::from_secs(86_400);
/// A service with a new address has started. Any other may still open the old one.
const MOVES_WITHIN: Duration = Duration::from_secs(18);
const RETURNS_WITHIN: Duration = Duration::from_secs(120);

pub(crate) fn lost(service: &Service) -> impl Iterator<Item = SocketAddr> {
    service.deviations.0.iter().filter_map(|it| {
        if let Signal::Address(address) = it.signal { Some(address) } else { None }
    })
}

/// Whether a socket with this address gets the connections to `wanted`.
fn takes(socket: SocketAddr, wanted: SocketAddr) -> bool {
    let [own, other] = [socket, wanted].map(|it| it.ip().to_canonical());
    socket.port() == wanted.port() && (own.is_unspecified() || own == other)
}

/// `may_confirm` is false while another check speaks for a service that doesn't run.
pub(crate) fn follow(
    service: &mut Service,
    Clients { own, open, asked }: &Clients,
    may_confirm: bool,
    around: &Around<'_>,
) {
    let (now, room) = (around.now.mono, LOST_MAX.saturating_sub(lost(service).count()));
    let Service { good, deviations, recent, .. } = service;
    let gone = Vec::from_iter(good.addresses.extract_if(.., |address, _| !own.contains(address)));
    for (address, _) in gone.into_iter().take(room) {
        let text =
            format!("no longer listens on {address}, but clients still try to connect there");
        deviations.of(Signal::Address(address), around.now).describe(Effect::Errors, text);
    }
    for address in own.iter().filter(|it| it.port() < EPHEMERAL) {
        good.addresses.entry(*address).or_insert(now);
    }
    let is_closed = |wanted| !own.iter().chain(open).any(|it| takes(*it, wanted));
    // A client of `localhost` tries IPv6 first, and then IPv4.
    let has_ipv4 = |port| own.iter().chain(open).any(|it| it.is_ipv4() && it.port() == port);
    deviations.0.retain_mut(|one| {
        let Signal::Address(address) = one.signal else { return true };
        let is_last_try =
            |it: &SocketAddr| it.is_ipv4() || (address.is_ipv6() && !has_ipv4(it.port()));
        for _ in
            asked.iter().filter(|it| takes(address, **it) && is_closed(**it) && is_last_try(it))
        {
            add_attempt(one, now);
        }
        if one.events > 0 && around.explains(one.first) {
            one.excuse();
        }
        let has_moved = good.addresses.values().any(|opened| *opened >= one.first);
        one.confirm_if(
            may_confirm
                && one.has_repeated_for(if has_moved { MOVES_WITHIN } else { RETURNS_WITHIN }),
        );
        if one.is_confirmed && one.has_ceased(None, now) {
            (one.is_confirmed, one.is_weak, one.events, one.samples) = (false, true, 0, 0);
            recent.lapse = Some((
                format!("still doesn't listen on {address}, but no client asks for it any more"),
                now,
            ));
        }
        let watched_for = if one.is_weak { MISSED_WATCHED_FOR } else { RETURNS_WITHIN };
        // The list of the host can be a moment older than the end of the service.
        let is_new = !one.is_confirmed && now < one.first + SAMPLE_EVERY / 2;
        (is_new || is_closed(address)) && (one.is_confirmed || one.quiet_for(now) < watched_for)
    });
}

/// The time counts from the first of a row of attempts.
fn add_attempt(deviation: &mut Deviation, now: Duration) {
    if !deviation.is_confirmed && (deviation.events == 0 || deviation.quiet_for(now) > RARE_GAP) {
        (deviation.last, deviation.quiet_since, deviation.gap) = (now, now, Duration::ZERO);
        deviation.excuse();
    }
    deviation.add(1, now);
}
