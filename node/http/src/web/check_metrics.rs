//! The values of this host's own checks, for Prometheus. Its label `instance` tells the hosts apart.

use prometheus_client::{
    metrics::{family::Family, gauge::Gauge},
    registry::Registry,
};
use protocol::{
    agent::Agent,
    history::{Excerpt, Period},
    types::time::Timestamp,
};
use std::sync::atomic::AtomicU64;

type Values = Family<Vec<(&'static str, String)>, Gauge<f64, AtomicU64>>;

/// Items and plugins choose these texts, and the encoder doesn't escape them.
pub(super) fn label(name: &'static str, text: &str) -> (&'static str, String) {
    (name, text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

pub(super) fn register(
    registry: &mut Registry,
    agent: &Agent,
    at: Timestamp,
    own_checks: &[Excerpt],
) {
    let (values, availability, me) = (Values::default(), Values::default(), agent.info().id);
    for Excerpt { name, day, week, month, metrics, .. } in
        own_checks.iter().filter(|one| agent.runs_check(&one.name))
    {
        let check = label("check", name.as_str());
        for (period, times) in [(Period::Day, day), (Period::Week, week), (Period::Month, month)] {
            if let Some(share) = times.availability() {
                availability
                    .get_or_create(&vec![check.clone(), label("period", period.as_str())])
                    .set(share);
            }
        }
        // An old value would hide that the check no longer reports it.
        let fresh_for = agent
            .ledger()
            .check_for(me, &name.base())
            .map(|check| check.stale_after)
            .unwrap_or_default();
        for latest in metrics
            .iter()
            .map(|metric| &metric.latest)
            .filter(|latest| at.since(latest.at) <= fresh_for)
        {
            let labels =
                vec![check.clone(), label("metric", &latest.label), label("unit", &latest.unit)];
            values.get_or_create(&labels).set(latest.value);
        }
    }
    let states = Values::default();
    for (service, state, _) in node_api::views::services::states_on(agent, me) {
        states.get_or_create(&vec![label("service", &service), label("state", state)]).set(1.0);
    }
    registry.register(
        "service_state",
        "1 for the current state of each service and site on this host",
        states,
    );
    registry.register(
        "check_value",
        "The latest value of a metric of a check on this host",
        values,
    );
    registry.register(
        "check_availability_ratio",
        "The share of time without a failure of a check on this host",
        availability,
    );
}
