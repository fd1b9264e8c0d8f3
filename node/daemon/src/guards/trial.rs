//! The evidence that a new version works on this host, and its way to the leader.

use super::settling;
use crate::{cluster::leader_client, context::Daemon};
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_changes::updates;
use node_disk::blocking::run_blocking;
use protocol::{
    agent::{
        checks::settling::Settled,
        leader::update_turns::{Turn, TurnRequest},
    },
    record::updates::Unloaded,
    types::{numbered::Numbered, shared_change::Packages},
};
use std::{collections::BTreeSet, time::Duration};

pub(super) const LOOK_EVERY: Duration = Duration::from_secs(5);

/// It outlasts an election. Without a leader, the update just runs.
const LEADER_WITHIN: Duration = Duration::from_secs(15);

/// The services must serve for the first time, within the second.
const TRIAL: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(600));

/// The checks that don't pass now, except for those of this service.
pub(super) fn unwell_checks(daemon: &Daemon, except: Option<&String>) -> BTreeSet<String> {
    let agent = daemon.agent();
    let passing = BTreeSet::from_iter(agent.passing_checks());
    let reported = agent.view().report(daemon.me).into_iter().flat_map(|it| it.checks.keys());
    let unwell = reported.filter(|it| {
        !passing.contains(*it) && Some(&agent.view().details(daemon.me, it).service) != except
    });
    unwell.map(ToString::to_string).collect()
}

pub(super) async fn has_served(daemon: &Daemon, except: BTreeSet<String>) -> bool {
    matches!(settling::wait(daemon, TRIAL, except).await, Settled::Yes(_))
}

/// If that is not known, the host as a whole has loaded nothing.
pub(super) async fn unloaded(daemon: &Daemon, packages: &Packages) -> Unloaded {
    let (store, installed) = (daemon.host.changes.store().clone(), packages.clone());
    let found = run_blocking(move || updates::unloaded(&store, &installed)).await;
    found.unwrap_or_else(|_stopped| packages.keys().map(|it| (it.clone(), String::new())).collect())
}

pub(super) async fn tell_leader(daemon: &Daemon, request: TurnRequest) -> Option<Turn> {
    let request = request.limited_to(daemon.agent().ledger().format());
    let request = PeerRequest::TakeTurn(request);
    match leader_client::ask_leader(daemon, &request, LEADER_WITHIN).await {
        Ok(PeerResponse::Turn(turn)) => Some(turn),
        other => {
            tracing::info!(error = ?other.err(), "no leader gives this update a turn");
            None
        }
    }
}
