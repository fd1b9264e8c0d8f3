//! A service must keep the processes and ports with which it has worked, and accept its connections.

use super::state::{Around, Service};
use crate::{
    deviation::{Deviation, Signal},
    health::{Effect, Fault, Health},
    life::{ANSWERS_WITHIN, RoleFault, STUCK_MIN},
    sample::{PortSample, WorkSample},
};
use protocol_types::time::Now;
use std::{collections::BTreeSet, net::SocketAddr, time::Duration};

const PORT_RETURNS_WITHIN: Duration = Duration::from_secs(18);
/// A server that has never served may still be starting.
const STARTS_WITHIN: Duration = Duration::from_secs(600);
/// A queue that stays long, but is not stuck for this time, is that of a busy server.
const MOVES_FOR: Duration = Duration::from_secs(300);
/// A watchdog with at most this time comes first for a suspended process. It is that of systemd's own services.
const WATCHDOG_MAX: Duration = Duration::from_secs(180);

pub(crate) fn follow(service: &mut Service, sample: &WorkSample, now: Now) {
    if sample.run.has_guests {
        service.good.roles.begin(&sample.run.load);
    }
    follow_own_ports(service, sample, now);
    follow_roles(service, sample, now);
    follow_queue(service, sample, now);
}

fn follow_roles(Service { good, deviations, .. }: &mut Service, sample: &WorkSample, now: Now) {
    let members = if sample.run.has_guests { &[] } else { &sample.members[..] };
    match good.roles.record(members, &sample.run.load, now.mono) {
        Some(fault @ RoleFault::Suspended(_)) => {
            let watchdog = sample.run.watchdog.filter(|it| *it <= WATCHDOG_MAX);
            let one = deviations.see(Signal::Suspended, Effect::Suspended, fault.to_string(), now);
            one.confirm_if(now.mono >= one.first + watchdog.unwrap_or_default());
        }
        Some(fault) => {
            deviations.see(Signal::Role, Effect::Loss, fault.to_string(), now).confirm_if(true)
        }
        None => drop(deviations.end(&Signal::Role)),
    }
    // One suspended member of a pool is no fault, once the others work again.
    let is_running = members.iter().all(|it| !it.is_suspended);
    deviations.end_if(|it| {
        it.signal == Signal::Suspended && (is_running || it.has_ceased(None, now.mono))
    });
}

/// A new configuration may drop a port, but a boot brings no new configuration.
fn is_back(
    deviation: &Deviation,
    port: u16,
    open: &BTreeSet<u16>,
    missing: &[u16],
    loaded: Duration,
) -> bool {
    let is_of_boot = deviation.is_from_earlier_boot && loaded < deviation.first + ANSWERS_WITHIN;
    open.contains(&port) || !(missing.contains(&port) || is_of_boot)
}

fn follow_own_ports(Service { good, deviations, .. }: &mut Service, sample: &WorkSample, now: Now) {
    let (run, open) = (&sample.run, sample.listeners.iter().map(SocketAddr::port).collect());
    let missing = if run.needs_ports {
        good.roles.record_ports(&open, &run.load, now.mono)
    } else {
        Vec::new()
    };
    deviations
        .end_if(|it| matches!(it.signal, Signal::Port(port) if is_back(it, port, &open, &missing, run.loaded)));
    for port in missing {
        let lost = deviations.see(
            Signal::Port(port),
            Effect::Loss,
            format!("no longer listens on port {port}"),
            now,
        );
        let due = lost.first + PORT_RETURNS_WITHIN;
        lost.confirm_if(
            now.mono >= due && (now.mono >= run.started + ANSWERS_WITHIN || due < run.started),
        );
    }
}

fn follow_queue(Service { deviations, recent, .. }: &mut Service, sample: &WorkSample, now: Now) {
    let (waiting, before) =
        (sample.waiting, std::mem::replace(&mut recent.waiting, sample.waiting));
    let has_started = sample.has_served || now.mono >= sample.run.started + STARTS_WITHIN;
    recent.has_tcp_queue = sample.waiting_for_tcp > 0 && waiting >= before;
    if recent.backlog.record(waiting, sample.cpu_time, now.mono) && has_started {
        let text = format!("accepts no connection, and {waiting} are waiting");
        let one = deviations.see(Signal::Queue, Effect::Stuck, text, now);
        one.requests = one.requests.max(waiting);
        one.confirm_if(true);
    } else if waiting < before.max(1) {
        // A full queue also gets a little shorter, whenever a client gives up.
        deviations.end_if(|it| {
            it.signal == Signal::Queue
                && (waiting <= it.requests / 2 || it.quiet_for(now.mono) >= MOVES_FOR)
        });
    }
}

/// [`Effect::Stuck`] is only a suspicion here. The host then observes the processes.
pub(crate) fn judge_ports(
    Service { good, deviations, recent, .. }: &mut Service,
    sample: &PortSample,
    around: &Around<'_>,
) -> Health {
    let PortSample { ref open, waiting, loaded, wakeups, .. } = *sample;
    let now = around.now;
    let missing = if sample.has_guests {
        Vec::new()
    } else {
        good.ports.record(open, Some(loaded), now.mono)
    };
    deviations.end_if(|it| {
        matches!(it.signal, Signal::Listener(port) if is_back(it, port, open, &missing, loaded))
            || matches!(it.signal, Signal::Asleep(count) if wakeups != Some(count))
    });
    missing
        .into_iter()
        .for_each(|port| deviations.of(Signal::Listener(port), now).confirm_if(true));
    if let Some(count) =
        wakeups.filter(|it| good.ports.is_empty() && recent.wakeups.record(*it, now.mono))
    {
        deviations.of(Signal::Asleep(count), now).confirm_if(true);
    }
    let lost = deviations
        .confirmed()
        .filter_map(|it| if let Signal::Listener(port) = it.signal { Some(port) } else { None });
    let (lost, open) = (listed(&lost.collect()), listed(open));
    // After a start of the agent, a queue may have been stuck for long.
    let before = recent.waiting_at_port.replace(waiting).unwrap_or(waiting);
    let fails = |effect, text: &str| Health::Fails(Fault { text: text.to_owned(), effect });
    // Our own requests are too few to fill a queue.
    let least = if around.results.has_hanging_site_before(around.check) { 1 } else { STUCK_MIN };
    if sample.is_suspended || (before > 0 && waiting >= before.max(least)) {
        fails(Effect::Stuck, "accepts no connection")
    } else if !lost.is_empty() {
        let rest = if open.is_empty() { open } else { format!(", but on {open}") };
        fails(Effect::Loss, &format!("no longer listens on port {lost}{rest}"))
    } else if wakeups.is_some_and(|count| deviations.get(&Signal::Asleep(count)).is_some()) {
        fails(Effect::Asleep, "has not woken up for two minutes")
    } else {
        Health::Works(if open.is_empty() {
            "runs".to_owned()
        } else {
            format!("listens on {open}")
        })
    }
}

fn listed(ports: &BTreeSet<u16>) -> String {
    Vec::from_iter(ports.iter().map(u16::to_string)).join(", ")
}
