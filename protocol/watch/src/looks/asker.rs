//! The occasion of a look or a sample.

use crate::ServiceId;
use protocol_types::{id::Name, time::Now};

/// The check, its service, and the time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Asker<'a> {
    pub(crate) check: &'a Name,
    pub(crate) id: &'a ServiceId,
    pub(crate) now: Now,
}

impl Asker<'_> {
    /// Whether a user has written the check for this one service.
    pub(super) fn is_written(self) -> bool {
        self.check.item().is_none()
    }
}
