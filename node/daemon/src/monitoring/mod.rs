//! Monitors the agent itself.
//!
//! - `self_checks` measures its clock, its disk and the `recent_elections`.
//! - `own_problems` finds exhausted resources and clones.
//! - `problem_board` collects the problems of all tasks for the health report.

pub(crate) mod own_problems;
pub(crate) mod problem_board;
pub(crate) mod recent_elections;
pub(crate) mod self_checks;
