//! The alarm that most repairs are off, because the mesh has hosts of an old release.

use super::Alarm;
use crate::{agent::Agent, types::time::Now};
use std::time::Duration;

/// A usual upgrade ends before, and wakes no one.
const UPGRADE_TAKES: Duration = Duration::from_secs(600);

const LOOK_EVERY: Duration = Duration::from_secs(10);

impl Agent {
    /// The leader may be old, so the first upgraded host that answers raises the alarm.
    pub(super) fn watch_old_hosts(&mut self, now: Now) {
        let context = &self.context;
        if !context.ledger.format().is_outdated() || context.ledger.is_slice() {
            self.old_hosts_due = None;
            return self.set_alarm(Alarm::OldHosts, None);
        }
        if now.mono < *self.old_hosts_due.get_or_insert(now.mono + UPGRADE_TAKES) {
            return;
        }
        self.old_hosts_due = Some(now.mono + LOOK_EVERY);
        let upgraded = context.ledger.roster().members().filter(|(peer, member)| {
            !member.info().run.format.is_outdated()
                && (*peer == context.info.id || context.view.is_alive(*peer) == Some(true))
        });
        let first =
            upgraded.map(|(peer, _)| peer).min_by_key(|it| (!context.ledger.may_vote(*it), *it));
        if first == Some(context.info.id) {
            self.set_alarm(Alarm::OldHosts, context.ledger.old_hosts_warning());
        } else {
            self.hand_over_alarm(Alarm::OldHosts);
        }
    }
}
