//! Tests with real Raft groups on real disks, in one process.

mod agreement;
mod common;
mod feed;
mod full;
mod group;
mod kill;
mod ledger_readers;
mod slow;
