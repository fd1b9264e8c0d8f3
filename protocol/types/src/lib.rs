//! The basic types that all other crates use.

pub mod alert;
pub mod codec;
pub mod document_key;
pub mod false_alarm_rate;
pub mod fault_injection;
pub mod format;
pub mod hash_chain;
pub mod health_report;
pub mod id;
pub mod incident_state;
#[doc(hidden)]
pub mod internal;
pub mod job;
pub mod member;
pub mod operators;
pub mod outcome;
pub mod peer_info;
pub mod perfdata;
pub mod refusal;
mod released;
pub mod rendezvous_hash;
pub mod schedule;
pub mod silence;
pub mod stream_batch;
pub mod text;
pub mod time;
pub mod verdict;
pub mod word_enum;
