//! Runs the checks of this host, and finds out what there is to check.
//!
//! - `check_runner` runs them for the agent, and `manual_checks` once for an operator.
//! - `anomaly_store` keeps what is usual for each check.
//! - `discovery` finds the services of a host, and `host_facts` its kernel and hardware.

pub(crate) mod anomaly_store;
pub(crate) mod check_runner;
pub(crate) mod discovery;
pub(crate) mod host_facts;
pub(crate) mod manual_checks;
