//! Takes alerts and the results of jobs from programs on this host.
//!
//! - `local_alerts` come from `hearten alert`, and `event_programs` print theirs.
//! - `job_reports` come from `hearten job run`. They wait in `job_spool` until the agent can record them.
//!   Their output stays in `job_output`.

pub(crate) mod event_programs;
pub mod job_output;
pub(crate) mod job_reports;
pub mod job_spool;
pub(crate) mod local_alerts;
