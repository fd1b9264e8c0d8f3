//! Runs the real agents and ledgers in virtual time, on simulated hosts and a hostile network.
//!
//! A scenario (`scenarios/*.toml`) and a seed determine everything that happens: hosts that crash, a
//! network that loses messages and splits, a Raft group that changes its leader, clocks that jump. All
//! `invariants` are checked after every step. A violation prints the seed and the command that
//! replays it. The same seed gives the same run on every machine.
//!
//! - `scenario`: what a scenario can contain; `run`: one scenario with one seed.
//! - `world`: the simulated hosts, network and Raft group.
//! - `invariants`: what must always hold; `coverage`: what must happen in some run.
//! - `shrink`: finds the smallest scenario that still fails.
//! - `generate`: scenarios whose documents the seed draws.
//! - `baseline`: the stored digests of all scenarios.
//! - `document_test`: the `[[test]]` tables with which operators test their runbooks.
//! - [`trial`]: plays such a test fast, for drills and rehearsals.
//! - [`user_files`]: reads documents and other files that users write.
//! - [`cli`]: the commands of `hearten-sim`.

mod baseline;
pub mod cli;
pub mod committed_log;
mod coverage;
mod document_test;
mod expectations;
#[cfg(feature = "mistakes")]
mod fault_injection;
mod generate;
pub mod invariants;
mod notification_times;
mod output;
mod rng;
mod run;
mod scenario;
mod shrink;
mod trace;
pub mod trial;
pub mod user_files;
mod world;

pub use run::narrate;
