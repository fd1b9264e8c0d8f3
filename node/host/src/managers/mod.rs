//! The programs that run services. Each has one folder, with its typed facts, its events and its actions.
//!
//! A manager translates its reports into `protocol::service::ServiceFacts`, and leaves the judgment to that module.

pub(crate) mod engines;
pub(crate) mod systemd;
