//! A service that shows no fault can break its client on another host. It then fails too, so that its change can be undone.
//!
//! The client only raises the suspicion. Its own signed health report confirms it, and ends it.

use super::state::Service;
use crate::{
    deviation::{Client, Signal},
    health::Effect,
};
use protocol_types::time::{Now, Timestamp};
use std::time::Duration;

/// A client may need this long to connect again after a restart of its backend.
const FAILS_FOR: Duration = Duration::from_secs(8);
/// It asks before it reports its failure.
const REPORTED_WITHIN: Duration = Duration::from_secs(60);
const CLIENTS_MAX: usize = 8;

pub(crate) fn of(service: &Service) -> impl Iterator<Item = &Client> {
    let signals = service.deviations.0.iter().map(|it| &it.signal);
    signals.filter_map(|it| if let Signal::Client(client) = it { Some(client) } else { None })
}

/// The service has loaded a change since the client last passed.
pub(crate) fn suspect(
    service: &mut Service,
    (client, host): (&Client, &str),
    passed_at: Timestamp,
    now: Now,
) {
    if of(service).count() < CLIENTS_MAX && of(service).all(|it| it != client) {
        let text = format!("runs, but its client on {host} fails since a change");
        let signal = Signal::Client(client.clone());
        service.deviations.see(signal, Effect::Errors, text, now).proven_at = passed_at;
    }
}

pub(crate) fn follow(service: &mut Service, client: &Client, fails: bool, now: Duration) {
    service.deviations.0.retain_mut(|one| {
        if !matches!(&one.signal, Signal::Client(own) if own == client) {
            return true;
        }
        one.confirm_if(fails && now >= one.first + FAILS_FOR);
        fails || (!one.is_confirmed && now < one.first + REPORTED_WITHIN)
    });
}
