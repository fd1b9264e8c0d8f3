//! The basic types that the rest of the crate uses.

pub mod alert;
pub mod document_key;
pub mod format;
pub mod hash_chain;
pub mod health_report;
pub mod id;
pub mod incident_state;
pub mod job;
pub mod member;
pub mod operators;
pub mod outcome;
pub mod peer_info;
pub mod perfdata;
pub mod refusal;
pub mod rendezvous_hash;
pub(crate) mod schedule;
pub mod silence;
pub mod stream_batch;
pub mod time;
pub mod verdict;
