//! Remembers the sites that a deploy may have removed.

use crate::types::{id::Name, report::CheckDetails};
use std::{collections::BTreeMap, time::Duration};

/// An older stop, failed job or full disk is not the work of a deploy.
pub(super) const CHANGED_WITHIN: Duration = Duration::from_secs(600);

/// When each site has left the configuration of its server. Its check then passes once, and is dropped.
#[derive(Debug, Clone, Default)]
pub(super) struct RemovedSites(pub(super) BTreeMap<Name, Duration>);

impl RemovedSites {
    pub(super) fn record(
        &mut self,
        check: &Name,
        [before, now]: [&CheckDetails; 2],
        mono: Duration,
    ) {
        if !now.is_absent {
            self.0.remove(check);
        } else if now.service.is_empty() && !before.service.is_empty() && !before.is_absent {
            self.0.retain(|_, at| mono < *at + CHANGED_WITHIN);
            self.0.insert(check.clone(), mono);
        }
    }
}
