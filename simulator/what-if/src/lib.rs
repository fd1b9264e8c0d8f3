//! Asks what would happen to a given mesh. The simulator plays the real decisions, and nothing is executed.
//!
//! - [`mesh`] and [`catalog`]: the hosts and the documents.
//! - [`drill`]: tries faults, and finds surprises.
//! - [`rehearsal`]: replays past incidents with other documents.
//! - `script`: writes each case as a `[[test]]`. What is played is that text.

pub mod catalog;
pub mod drill;
pub mod mesh;
mod parallel;
pub mod rehearsal;
mod script;

/// Is told how many cases are done, and how many are known so far.
pub type Progress<'a> = &'a (dyn Fn(usize, usize) + Sync);
