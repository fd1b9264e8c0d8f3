//! Looks for proof that a service has served since its start. An open port proves nothing: the kernel accepts connections for it.

use crate::{
    HostResult,
    facts::{
        Facts,
        service_memory::uptime,
        sockets::{self, Socket},
    },
    managers::systemd::UnitState,
};
use protocol_watch::{ServiceId, life::Life};
use std::{collections::BTreeSet, time::Duration};

/// The kernel lists a closed connection for this long.
const TIME_WAIT: Duration = Duration::from_secs(60);

/// Reading all connections takes the kernel milliseconds. The pause grows with the age of a service without clients.
const PAUSE_MAX: Duration = Duration::from_secs(300);
const SHARED_FOR: Duration = Duration::from_secs(25);

static READ_AT: parking_lot::Mutex<Duration> = parking_lot::Mutex::new(Duration::ZERO);

/// The local ports on which a process has taken a connection.
#[derive(Debug, Default)]
struct UsedPorts {
    at: Duration,
    open: BTreeSet<u16>,
    closed: BTreeSet<u16>,
}

impl UsedPorts {
    fn of(all: &[Socket], at: Duration) -> Self {
        let mut used = Self { at, ..Self::default() };
        for one in all {
            if one.state == "established" && one.inode != 0 {
                used.open.insert(one.local.port());
            } else if one.state == "time_wait" {
                // Only the side that closes first stays in this state.
                used.closed.insert(one.local.port());
                used.closed
                    .extend((one.remote.ip() == one.local.ip()).then_some(one.remote.port()));
            }
        }
        used
    }
}

pub fn record_answer(facts: &Facts, id: &ServiceId) {
    facts.services().live(id, Life::Served(uptime()));
}

/// For a unit whose check sends no request.
pub async fn record_connections(facts: &Facts, unit: &UnitState, ports: &[u16]) -> HostResult<()> {
    record_use(facts, &unit.id(), [unit.started(), unit.active_exit], ports).await
}

/// For any service, with its start and the end of its run before that.
pub(crate) async fn record_use(
    facts: &Facts,
    id: &ServiceId,
    [started, earlier_end]: [Duration; 2],
    ports: &[u16],
) -> HostResult<()> {
    if ports.is_empty() || facts.services().get(id).has_served_since(started) {
        return Ok(());
    }
    let [age, since_read] = [started, *READ_AT.lock()].map(|at| uptime().saturating_sub(at));
    if (SHARED_FOR..PAUSE_MAX.min(age / 3)).contains(&since_read) {
        return Ok(());
    }
    let proc = facts.places().proc.clone();
    let used = facts.recent(move || Ok(UsedPorts::of(&sockets::read(&proc)?, uptime()))).await;
    let used = used.as_ref().as_ref()?;
    *READ_AT.lock() = used.at;
    let counts_closed = earlier_end.is_zero() || used.at > earlier_end + TIME_WAIT;
    if ports
        .iter()
        .any(|port| used.open.contains(port) || (counts_closed && used.closed.contains(port)))
    {
        facts.services().live(id, Life::Served(used.at));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        net::{TcpListener, TcpStream},
        path::Path,
    };

    #[test]
    fn connection_counts_only_after_the_server_has_accepted_it() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap();
        let is_used = || {
            UsedPorts::of(&sockets::read(Path::new("/proc")).unwrap(), uptime())
                .open
                .contains(&address.port())
        };
        let _client = TcpStream::connect(address).unwrap();
        assert!(!is_used());
        let _accepted = server.accept().unwrap();
        // The kernel can skip a socket while other tests change its table.
        assert!((0..100).any(|_| is_used()));
    }
}
