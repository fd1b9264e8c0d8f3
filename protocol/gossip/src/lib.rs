//! The decisions of gossip, without I/O. [`pace`] says with whom a host gossips, and how often.

pub mod pace;
