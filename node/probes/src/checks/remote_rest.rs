//! Keeps a check from starting a stopped service on another host. Both hosts have their part here.

use super::{resting, tools::Tools};
use node_system::{
    HostResult,
    facts::Facts,
    managers::systemd::activation::{self, Target},
    services::{UnitService, uptime},
};
use parking_lot::Mutex;
use protocol::document::{Check, Probe};
use protocol_watch::{Rest, SocketState};
use std::{collections::BTreeMap, time::Duration};

/// Most addresses have no socket unit, so their hosts are asked rarely.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// When each address without a socket unit is due again, for plain connections and for HTTP.
#[derive(Default)]
struct PlainAddresses(Mutex<BTreeMap<(Target, bool), Duration>>);

/// Asks the hosts that the request of this check would reach.
pub(super) async fn rest(tools: &Tools, check: &Check, targets: &[Target]) -> Option<Rest> {
    let (own, plain) = (tools.own.as_ref()?, tools.facts.shared::<PlainAddresses>());
    let is_http = !matches!(check.probe, Probe::Tcp(_));
    for target in targets {
        let (Target::Tcp { host, port }, key) = (target, (target.clone(), is_http)) else {
            continue;
        };
        if plain.0.lock().get(&key).is_some_and(|due| uptime() < *due) {
            continue;
        }
        match own.socket_on_other_host(host, *port, is_http).await {
            Some(SocketState::NoSocketUnit) => {
                let (mut all, now) = (plain.0.lock(), uptime());
                all.retain(|_, due| now < *due);
                all.insert(key, now + ASK_AGAIN_AFTER);
            }
            Some(SocketState::Open) | None => {}
            Some(state) => return state.rest(),
        }
    }
    None
}

/// Answers another host that is about to connect to this port, with this name.
pub async fn socket_state(
    facts: &Facts,
    host: String,
    port: u16,
    is_http: bool,
) -> HostResult<SocketState> {
    let (all, entrance) =
        (activation::activators(facts.systemd()).await, Target::Tcp { host, port });
    let backends = if is_http { resting::backends_at(facts, &entrance).await } else { Vec::new() };
    let mut services = resting::reached(facts, &all, &backends).await;
    let is_entrance = |it: &Target| {
        let is_loopback = |host: &str| host.starts_with("127.") || host == "[::1]";
        it.resembles(&entrance) && !matches!(it, Target::Tcp { host, .. } if is_loopback(host))
    };
    let direct = all.iter().filter(|it| it.targets.iter().any(is_entrance));
    services.extend(direct.map(|it| it.service.clone()));
    for name in &services {
        if facts.is_paused() {
            return Ok(SocketState::paused());
        }
        let unit = UnitService::read(facts, name, false).await?;
        let state = SocketState::of_unit(name, &unit.facts.phase, unit.state.active_state);
        if state != SocketState::Open {
            return Ok(state);
        }
    }
    Ok(if services.is_empty() { SocketState::NoSocketUnit } else { SocketState::Open })
}
