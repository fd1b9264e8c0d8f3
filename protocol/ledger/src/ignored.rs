//! The services that a host leaves alone.

use crate::Ledger;
use protocol_documents::{Check, Host};
use protocol_formats::ignored::in_labels;
use protocol_types::{
    feature::Feature,
    id::{Labels, Name},
};

/// The names of the services, sites, checks and risks that one host ignores.
#[derive(Debug, Clone, Copy)]
pub struct Ignored<'a> {
    pub document: Option<&'a Host>,
    pub labels: &'a Labels,
}

impl<'a> Ignored<'a> {
    pub fn names(self) -> impl Iterator<Item = &'a str> {
        let written = self.document.into_iter().flat_map(|it| &it.ignore);
        written.chain(in_labels(self.labels).map(|(_, name)| name)).map(String::as_str)
    }
}

impl Ledger {
    /// Whether a host leaves out the check, or the item, with this `name`. A check goes with one that
    /// it depends on, because that would no longer hold its runbook back.
    pub fn ignores(&self, ignored: Ignored<'_>, name: &Name, check: &Check) -> bool {
        let mut parents = check.depends_on.iter().filter_map(|it| self.documents().check(it));
        self.names_ignored(ignored, name, check)
            || parents.any(|it| self.names_ignored(ignored, &it.name, it))
    }

    fn names_ignored(&self, ignored: Ignored<'_>, name: &Name, check: &Check) -> bool {
        self.has(Feature::DailyUse)
            && !name.is_remote()
            && !check.is_judged_by_leader()
            && ignored.names().any(|ignored| {
                [Some(name.as_str()), name.item()].contains(&Some(ignored))
                    || check.watched_service().is_some_and(|it| it.as_str() == ignored)
            })
    }
}
