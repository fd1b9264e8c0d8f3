//! The *full-stack ring*: deterministic simulation of whole agents, with their real QUIC, TLS,
//! gossip, Raft and stores.
//!
//! The model ring (`simulator`) runs thousands of seeds with the real agent and models of
//! everything around it. Here, no part of the agent is modeled. Only the network packets, the
//! clocks, the disk between two flushes and the effects of programs are simulated. The same
//! invariants are checked after every step of every agent. The same seed gives the same history in
//! any process.
//!
//! Reading order: `run` (a run from start to end), `founding`, `observer` (the observer), `trouble`
//! (possible failures), `socket`, `disk`, `effects`, `interpose` (time and randomness).

pub mod disk;
pub mod effects;
pub mod founding;
pub mod interpose;
pub mod observer;
pub mod run;
pub mod socket;
pub mod trouble;
