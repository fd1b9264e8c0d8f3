//! Says whether the programs of a user belong to the host. Those that don't are private: no check reads their logs,
//! and no step starts them.

use super::{program::Program, programs::Manager};
use crate::{
    HostError, HostResult,
    facts::Facts,
    services::listeners::UnitSockets,
    sites::{self, route::route_of},
};
use node_disk::blocking::run_blocking;
use protocol_changes::Service;
use std::collections::BTreeSet;

/// The user in the name of a manager. `None` for root.
pub(super) fn user_in(manager: &str) -> Option<&str> {
    manager.split_once('/').map(|(_, user)| user)
}

/// Whether one of the patterns of root's checks has the name of this user, as `*/anna/*` has.
pub(super) fn is_named(user: &str, patterns: &[&str]) -> bool {
    patterns.iter().any(|it| it.contains(&format!("/{user}/")))
}

/// Whether root runs this manager as a unit, or one of its programs serves a site. The others are then its workers.
pub(super) async fn serves_host(
    facts: &Facts,
    manager: &Manager,
    programs: &[Program],
) -> HostResult<bool> {
    let units = facts.recent_unit_states().await;
    let mut of_root = units.iter().flatten().filter(|it| !it.name.starts_with("user@"));
    if of_root.any(|it| it.main_pid == manager.pid) {
        return Ok(true);
    }
    let (proc, sites) = (facts.places().proc.clone(), sites::all(facts).await);
    let members = Vec::from_iter(programs.iter().filter(|it| it.runs()).map(Program::members));
    // In a cluster of pm2, the manager holds the port.
    let mut pids = vec![manager.pid];
    let search = run_blocking(move || {
        pids.extend(members.iter().flat_map(|it| it.pids(&proc)));
        let UnitSockets { tcp, unix, .. } = UnitSockets::of(&proc, &pids, true);
        let mut service = Service::default();
        service.record_listeners(BTreeSet::from_iter(tcp.keys().map(|it| it.port())), unix);
        let mut all = sites.as_ref().iter().flat_map(|it| &it.sites);
        all.any(|site| route_of(site).leads_to(&service))
    });
    search.await.map_err(HostError::from)
}
