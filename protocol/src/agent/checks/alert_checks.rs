//! Alert checks: each host evaluates them against its own replica of the log.
//!
//! This way an alert check works like any other check. It has a verdict and a history, it is
//! verified after a repair, and muting, delays and limits apply to it.

use crate::{
    agent::{Agent, context::AgentContext},
    document::{AlertProbe, Check, Probe},
    record::{Record, operator_command::Action},
    types::{
        alert::{Alert, EXPIRED},
        id::PeerId,
        member::Member,
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};

impl AgentContext {
    /// The verdict and its summary: `fail` if a matching alert is active for this host, or `unknown`
    /// if that is the severity of all of them.
    pub fn judge_alerts(&self, probe: &AlertProbe, now: Now) -> (Verdict, String) {
        let Some(member) = self.ledger.roster().member(self.info.id) else {
            return (Verdict::Unknown, "this host is not a member of the mesh".to_owned());
        };
        let (verdict, summary, _since) = self.alerts_about(member, probe, self.clock.now(now));
        (verdict, summary)
    }

    /// Whether an alert that this check looks for has recently expired.
    pub(in crate::agent) fn has_expired_alert(
        &self,
        peer: PeerId,
        check: &Check,
        at: Timestamp,
    ) -> bool {
        let Probe::Alert(probe) = &check.probe else { return false };
        let Some(member) = self.ledger.roster().member(peer) else { return false };
        self.ledger
            .alerts()
            .expired(at)
            .any(|one| self.ledger.alert_fits(probe, &one.alert, member))
    }

    /// Like [`Self::judge_alerts`], for any host. Also returns when the oldest matching alert
    /// became active.
    pub(in crate::agent) fn alerts_about(
        &self,
        member: &Member,
        probe: &AlertProbe,
        at: Timestamp,
    ) -> (Verdict, String, Timestamp) {
        let alerts = self.ledger.alerts();
        let fits = |alert: &Alert| self.ledger.alert_fits(probe, alert, member);
        let firing = alerts.firing(at).map(|(_, firing)| firing).filter(|one| fits(&one.alert));
        // A sender that can't tell must not start a repair, unless the check asks for that.
        let (unclear, clear): (Vec<_>, Vec<_>) = firing.partition(|one| {
            !probe.labels.0.contains_key("severity")
                && one.alert.labels.get("severity").is_some_and(|severity| severity == "unknown")
        });
        let (verdict, firing) =
            if clear.is_empty() { (Verdict::Unknown, unclear) } else { (Verdict::Fail, clear) };
        let Some(since) = firing.iter().map(|one| one.since).min() else {
            let has_expired = alerts.expired(at).any(|one| fits(&one.alert));
            let summary = if has_expired { EXPIRED } else { "no such alert fires" };
            return (Verdict::Pass, summary.to_owned(), at);
        };
        let summary = match firing.len() - 1 {
            0 => firing[0].alert.in_words(),
            more => format!("{}, and {more} more", firing[0].alert.in_words()),
        };
        (verdict, summary, since)
    }
}

impl Agent {
    /// Runs the alert checks immediately when a record changes the alerts.
    pub(in crate::agent) fn look_at_alerts(&mut self, record: &Record, now: Now) {
        let ends = |action: &Action| matches!(action, Action::EndAlert { .. });
        let is_ended = matches!(record, Record::Ordered { order } if ends(&order.order.action));
        if is_ended
            || matches!(record, Record::AlertEventsReceived { .. } | Record::Streamed { .. })
        {
            self.checks.make_due(now.mono, |check| matches!(check.probe, Probe::Alert(_)));
        }
    }
}
