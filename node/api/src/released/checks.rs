//! The released functions about a stored `Check`.

use crate::views::{check_history::hosts_running, checks::of_run};
use node_host::{checks::CheckRun, environment::Environment};
use protocol::{
    agent::Agent,
    anomaly::metric_model::{Expected, Metric},
    document::{Check, Probe},
    types::{id::PeerId, member::Member},
};
use serde_json::Value;
use std::collections::BTreeMap;

/// Whether hosts run this check. Otherwise, its incidents are its only history.
pub const fn has_history(check: &Check) -> bool {
    !matches!(check.probe, Probe::Aggregate(_) | Probe::Job(_) | Probe::Alert(_))
}

/// The hosts that run a check, by name. Those on which it doesn't pass come first.
pub fn hosts_of<'a>(agent: &'a Agent, check: &'a Check) -> Vec<(PeerId, &'a Member)> {
    let spec = check.to_spec();
    let hosts = hosts_running(agent, &spec).into_iter();
    hosts
        .filter_map(|(peer, _)| Some((peer, agent.ledger().roster().current_or_former(peer)?)))
        .collect()
}

/// The result of one run that an operator has asked for.
pub fn trial(
    check: &Check,
    host: &str,
    environment: &Environment,
    run: &CheckRun,
    expected: &BTreeMap<&str, (&Metric, Option<Expected>)>,
) -> Value {
    of_run(&check.to_spec(), host, environment, run, expected)
}
