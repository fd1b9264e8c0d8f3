//! The services that a host leaves alone. They are labels, so they reach each member and each slice with its own host.

use crate::Ledger;
use protocol_documents::Check;
use protocol_types::feature::Feature;
use protocol_types::id::{Labels, Name};

/// A number follows it. The value of the label is the name of a service, a site or a check.
pub const IGNORED_LABEL: &str = "ignored_";

/// Each name with the key of its label.
pub fn ignored_in(labels: &Labels) -> impl Iterator<Item = (&String, &String)> {
    labels.iter().filter(|(key, _)| {
        key.strip_prefix(IGNORED_LABEL).is_some_and(|it| it.parse::<u32>().is_ok())
    })
}

impl Ledger {
    /// Whether a host with these labels leaves out the check, or the item, with this `name`. A check goes with one that
    /// it depends on, because that would no longer hold its runbook back.
    pub fn ignores(&self, labels: &Labels, name: &Name, check: &Check) -> bool {
        let mut parents = check.depends_on.iter().filter_map(|it| self.documents().check(it));
        self.names_ignored(labels, name, check)
            || parents.any(|it| self.names_ignored(labels, &it.name, it))
    }

    fn names_ignored(&self, labels: &Labels, name: &Name, check: &Check) -> bool {
        self.has(Feature::DailyUse)
            && !name.is_remote()
            && !check.is_judged_by_leader()
            && ignored_in(labels).any(|(_, ignored)| {
                [Some(name.as_str()), name.item()].contains(&Some(ignored.as_str()))
                    || check.watched_service().is_some_and(|it| it.as_str() == ignored)
            })
    }
}
