//! A broken or lying host can't keep an update from the others for long, or in secret.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant};
use protocol::{document::spec::guard::Guard, types::time::Timestamp};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const LASTS_MAX: Duration = Duration::from_secs(72 * 3_600);

#[derive(Debug, Default)]
pub(super) struct PackageHolds {
    known: BTreeSet<u64>,
    /// By name and version.
    first_held: BTreeMap<(String, String), Timestamp>,
}

impl Invariant for PackageHolds {
    fn name(&self) -> &'static str {
        "a hold of a package is signed, is reported, and is reviewed within 72 hours"
    }

    fn after(&mut self, world: &dyn Observed, _step: &AgentStep<'_>) -> Result<(), String> {
        let ledger = world.truth();
        for hold in ledger.package_holds(ledger.last_at()).filter(|it| self.known.insert(it.number))
        {
            let mut notices =
                ledger.incidents().get(&hold.incident).into_iter().flat_map(|it| &it.notices);
            let is_reported = notices.any(|it| {
                it.news.is_call() && it.done.as_ref().is_none_or(|done| done.0 >= hold.since)
            });
            if ledger.guard_of(hold.peer, Guard::Updates).is_none() {
                return Err(format!("no document allows the hold for {}", hold.incident));
            } else if ledger.documents().has_notifiers() && !is_reported {
                return Err(format!("no message follows the hold for {}", hold.incident));
            }
            for version in hold.packages.clone() {
                if hold.until.since(*self.first_held.entry(version).or_insert(hold.since))
                    > LASTS_MAX
                {
                    return Err(format!(
                        "the hold for {} lasts until {}",
                        hold.incident, hold.until
                    ));
                }
            }
        }
        Ok(())
    }
}
