//! The daemon: connects the [`protocol::agent::Agent`] with the host and the network.
//!
//! The daemon makes no decisions. It passes inputs to the agent and carries out the outputs.
//!
//! - `context` holds all parts, and `lifecycle` starts and stops them.
//! - `event_loop` passes one input at a time to the agent, and `effects` carries out its outputs:
//!   `checks`, `steps` and `notifications`.
//! - `cluster` talks to other agents, and `control` answers operators.
//! - `intake` takes alerts and the results of jobs from local programs, and `kafka` reads topics.
//! - `storage` keeps what a restarted agent has to know, and `history` the results of checks.
//! - `monitoring` measures the agent itself, and `logging` writes its log.
//! - `audit`, `recovery`, `upgrade` and `diagnosis` are the agent's side of their commands.
//! - `test_hooks` lets a simulated host take the place of the real one.
//!
//! The large dispatchers return a `BoxFuture`. Otherwise, rustc proves that all their futures are
//! `Send` again for each method of an `async_trait` that calls them, which takes over a minute.

pub mod audit;
mod changes;
mod checks;
mod cluster;
mod context;
mod control;
mod diagnosis;
mod effects;
mod event_loop;
mod guards;
mod history;
mod intake;
mod kafka;
mod lifecycle;
pub mod logging;
mod monitoring;
mod notifications;
mod outgoing;
pub mod recovery;
pub mod steps;
mod storage;
mod test_hooks;
pub mod upgrade;

pub use cluster::fuzz_targets::{MESSAGES, filter_gossip};
pub use intake::{job_output, job_spool};
pub use node_api::peer_messages::{PeerRequest, PeerResponse};

pub use lifecycle::startup::{Running, run};
pub use node_agent::clock;
pub use notifications::web_addresses;
pub use steps::local_pause;
pub use test_hooks::{EffectRunner, StepObserver, TestHooks};
