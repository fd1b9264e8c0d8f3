//! Decides whether a silent host is down.
//!
//! Each agent monitors a few others ([`watched_peers`]). When one of them falls silent, the leader
//! asks several hosts to probe it directly ([`witnesses`]). An agent that was starved of CPU time or
//! hears nobody distrusts its own observations ([`self_health`]). When many hosts fall silent at
//! once, the leader suspects the network (`storm`), and without a quorum it gives up (`minority`).

pub(crate) mod minority;
pub mod self_health;
pub(crate) mod storm;
pub mod storm_rounds;
mod storm_sample;
pub mod suspicion;
pub mod watched_peers;
mod watching;
pub mod witnesses;
