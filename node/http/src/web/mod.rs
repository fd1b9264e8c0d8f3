//! The web interface, the JSON API, metrics and traces. Every host serves them from its own replica.
//!
//! - `api` and [`pages`] are pure functions from the agent's knowledge and a URL to a `resource`.
//! - [`from_hosts`] asks other hosts for what a page needs of them.
//! - `live` sends resources: with an ETag, by long polling, or as server-sent events.
//! - `actions` passes on the orders that browsers have signed.
//! - `metrics` and `check_metrics` are for Prometheus, and `traces` for OpenTelemetry.
//! - `routes` lists the paths.
//! - `phones` serves them at a second address, to browsers that pass `browser_proof`.

mod actions;
mod api;
mod browser_proof;
mod check_metrics;
pub mod from_hosts;
mod live;
mod metrics;
pub mod pages;
pub mod phones;
mod resource;
pub mod routes;
#[cfg(test)]
mod tests;
pub mod traces;
