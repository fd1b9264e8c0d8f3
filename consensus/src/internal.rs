//! Only Hearten's own crates use this module. It can change in any release.

use protocol_records::{Position, internal::AnyEntry};
use std::sync::Arc;

/// Like [`SharedFeedItem`](crate::SharedFeedItem), with the entries of all formats.
#[derive(Debug, Clone)]
pub enum AnyFeedItem {
    Snapshot(Position, Arc<Vec<u8>>),
    Committed(Position, Option<Box<AnyEntry>>),
}
