//! Runs the checks of this host, and finds out what there is to check.
//!
//! - `check_runner` runs them for the agent, and `manual_checks` once for an operator.
//! - `anomaly_store` keeps what is usual for each check.
//! - `discovery` finds the services of a host, and `host_facts` its kernel and hardware.
//! - `service_pages` asks a host about one of its services.
//! - `surveys` asks for the load of hosts and for what no check sees. `neighbors` tries a port from outside.

pub(crate) mod anomaly_store;
pub(crate) mod check_runner;
pub(crate) mod discovery;
pub(crate) mod host_facts;
pub(crate) mod manual_checks;
pub(crate) mod neighbors;
pub(crate) mod remote_sockets;
pub(crate) mod service_pages;
pub(crate) mod surveys;
