//! Makes the decisions of the mesh, without I/O.
//!
//! This crate and those in its folder read no clock, open no socket and draw no random numbers. Time,
//! randomness and the environment are arguments, and everything that is iterated over is ordered. The
//! same inputs give the same outputs on every host and in the simulator.
//!
//! These parts are crates of their own, and each imports only those above it:
//!
//! - [`types`]: ids, time, members, outcomes, refusals. [`codec`] turns them into bytes, and [`text`]
//!   reads text as people save it.
//! - [`anomaly`]: statistical models, for learned deadlines and unusual values.
//! - [`story`]: the facts of an outage, and their wording.
//! - [`document`]: the checks, runbooks and settings that operators write in TOML.
//! - [`record`]: the entries of the Raft log, and the commands that operators sign. [`trigger`] says
//!   what follows from the cause of an incident.
//! - [`ledger`]: the replicated state, which changes only by applying log records.
//!
//! This crate adds:
//!
//! - [`audit`]: proves that the history of signed actions is complete and unchanged.
//! - [`agent`]: the decisions of one host.
//! - [`explain`]: why something was done, or was not.
//! - [`history`]: the verdicts and metrics of a check over 30 days.
//! - [`old_variables`]: which documents name a variable of the first release.
//! - `upgrade`: whether a new binary is to blame for what fails during its trial.

pub mod agent;
pub mod anomaly;
pub mod audit;
pub mod drill_report;
pub mod explain;
pub mod history;
pub mod old_variables;
pub mod upgrade;
pub mod uplink;

pub use protocol_documents as document;
pub use protocol_formats as formats;
pub use protocol_ledger as ledger;
pub use protocol_records as record;
pub use protocol_records::trigger;
pub use protocol_story as story;
pub use protocol_types as types;
pub use protocol_types::{codec, fault_injection, text};
