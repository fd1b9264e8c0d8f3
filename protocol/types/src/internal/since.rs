//! The first format of each behavior that came after release 0.2.0. All hosts start it at the same
//! position of the log. [`Feature`](crate::format::Feature) has the older ones, and can't grow.

use crate::format::Format;

/// A revision changes a document if its spec differs, even if its stored form stays the same.
pub const SPECS: Format = Format(7);
