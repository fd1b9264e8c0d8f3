//! Finds the processes whose end can make a check fail.

use crate::checks::processes::find;
use node_disk::blocking::run_blocking;
use node_system::{
    facts::{Facts, addresses::sockets_at, processes::Process, sockets},
    http_client::parse_url,
};
use protocol::document::{Probe, spec::ProcessSpec};

/// A check that needs more processes is only partly watched.
const WATCHED_MAX: usize = 16;

/// `None` if there are none on this host, or if the agent may not see them.
pub(super) async fn processes(facts: &Facts, probe: &Probe) -> Option<Vec<Process>> {
    if let Probe::Process(probe) = probe {
        oldest(facts, probe).await
    } else {
        Some(vec![listener(facts, probe).await?])
    }
}

/// Fewer than `min` processes can only remain if one of any `min` has ended. The oldest ones are
/// chosen, because workers come and go.
async fn oldest(facts: &Facts, probe: &ProcessSpec) -> Option<Vec<Process>> {
    let mut found = find(facts, probe).await.ok()?;
    sort_by_age(&mut found);
    found.truncate(usize::try_from(probe.min).ok()?.min(WATCHED_MAX));
    Some(found)
}

/// Parents come before their children.
fn sort_by_age(processes: &mut [Process]) {
    let pids: Vec<i32> = processes.iter().map(|one| one.pid).collect();
    processes.sort_by_key(|one| (pids.contains(&one.parent), one.started_after_seconds, one.pid));
}

/// The address that a check connects to.
pub(crate) fn address(probe: &Probe) -> Option<String> {
    let address = if let Probe::Http(probe) = probe {
        match parse_url(&probe.url) {
            Ok(url) => format!("{}:{}", url.host_str()?, url.port_or_known_default()?),
            Err(_) => probe.url.clone(),
        }
    } else if let Probe::Tcp(probe) = probe {
        probe.address.clone()
    } else {
        return None;
    };
    Some(address)
}

async fn listener(facts: &Facts, probe: &Probe) -> Option<Process> {
    let (address, proc) = (address(probe)?, facts.places().proc.clone());
    let inodes = run_blocking(move || sockets_at(&proc, &address));
    let inodes = inodes.await.ok().filter(|inodes| !inodes.is_empty())?;
    // The server may be younger than the cached list.
    let proc = facts.places().proc.clone();
    let holder = run_blocking(move || {
        let mut all = node_system::facts::processes::list(&proc).ok()?;
        // With socket activation, systemd has the socket too.
        all.retain(|one| {
            one.pid != 1 && !one.command.is_empty() && sockets::is_held_by(&proc, one.pid, &inodes)
        });
        sort_by_age(&mut all);
        all.into_iter().next()
    });
    holder.await.ok()?
}
