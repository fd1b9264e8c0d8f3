//! Notices clients that still ask for an address which a service has given up. Without them, the move was planned.

use super::repeats::Repeats;
use crate::service::ports::EPHEMERAL;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

const LOST_MAX: usize = 4;
const WATCHED_FOR: Duration = Duration::from_secs(120);

/// Clients try less often during an outage.
const MISSED_WATCHED_FOR: Duration = Duration::from_secs(86_400);

/// A service with a new address has started. Any other may still open the old one.
const MOVES_WITHIN: Duration = Duration::from_secs(18);
const RETURNS_WITHIN: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub struct Addresses {
    /// Each with the time at which it was first seen.
    own: BTreeMap<SocketAddr, Duration>,
    /// Each with the time of the loss, and the attempts of clients.
    lost: BTreeMap<SocketAddr, (Duration, Option<Repeats>)>,
    missed: Option<SocketAddr>,
}

/// Whether a socket with this address gets the connections to `wanted`.
fn takes(socket: SocketAddr, wanted: SocketAddr) -> bool {
    socket.port() == wanted.port()
        && (socket.ip().is_unspecified()
            || socket.ip().to_canonical() == wanted.ip().to_canonical())
}

impl Addresses {
    /// `open` are the addresses of the whole host, and `asked` those that clients have tried since the last run.
    pub fn record(
        &mut self,
        own: &[SocketAddr],
        open: &[SocketAddr],
        asked: &[SocketAddr],
        now: Duration,
    ) {
        let is_closed = |wanted: SocketAddr| !own.iter().chain(open).any(|it| takes(*it, wanted));
        let gone = self.own.extract_if(.., |address, _| !own.contains(address));
        for (address, _) in gone {
            if self.lost.len() < LOST_MAX {
                self.lost.insert(address, (now, None));
            }
        }
        for address in own.iter().filter(|it| it.port() < EPHEMERAL) {
            self.own.entry(*address).or_insert(now);
        }
        self.lost.retain(|address, (at, attempts)| {
            attempts.take_if(|it| it.is_over(Duration::ZERO, now));
            for _ in asked.iter().filter(|it| takes(*address, **it) && is_closed(**it)) {
                attempts.get_or_insert(Repeats::begin(now)).add(now);
            }
            let time = if self.missed == Some(*address) { MISSED_WATCHED_FOR } else { WATCHED_FOR };
            is_closed(*address) && (attempts.is_some() || now < *at + time)
        });
    }

    pub fn lost_ports(&self) -> BTreeSet<u16> {
        self.lost.keys().map(SocketAddr::port).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.own.is_empty() && self.lost.is_empty()
    }

    /// An address that clients miss, and the time of its loss. `is_explained` gets that time.
    pub fn judge(
        &mut self,
        is_explained: impl Fn(Duration) -> bool,
    ) -> Option<(SocketAddr, Duration)> {
        let found = self.lost.iter_mut().find_map(|(address, (at, attempts))| {
            let has_moved = self.own.values().any(|opened| opened >= at);
            let time = if has_moved { MOVES_WITHIN } else { RETURNS_WITHIN };
            attempts.as_mut()?.has_lasted(time, is_explained(*at)).then_some((*address, *at))
        })?;
        self.missed = Some(found.0);
        Some(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_address_is_missed_only_while_clients_are_refused() {
        for (own, of_others, asked, expected) in [
            ("0.0.0.0:81", "", "10.0.0.1:80", Some(30)),
            ("127.0.0.1:80", "", "10.0.0.1:80", Some(30)),
            ("", "", "10.0.0.1:80", Some(130)),
            ("127.0.0.1:80", "", "127.0.0.1:80", None),
            ("0.0.0.0:81", "[::]:80", "10.0.0.1:80", None),
            ("0.0.0.0:81", "", "", None),
        ] {
            let mut addresses = Addresses::default();
            addresses.record(&["0.0.0.0:80".parse().unwrap()], &[], &[], Duration::ZERO);
            let [own, open, asked] =
                [own, of_others, asked].map(|it| Vec::from_iter(it.parse::<SocketAddr>()));
            let missed = (10..300).step_by(10).find(|now| {
                addresses.record(&own, &open, &asked.repeat(2), Duration::from_secs(*now));
                addresses.judge(|_| false).is_some()
            });
            assert_eq!(
                (missed, addresses.lost_ports().is_empty()),
                (expected, expected.is_none()),
                "{own:?} {asked:?}"
            );
        }
    }
}
