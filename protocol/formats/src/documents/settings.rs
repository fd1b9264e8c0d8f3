//! The stored form of `[mesh]`.

use protocol_documents::{self as today, CheckIn, SilencePolicy};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Settings {
    voters_max: u32,
    voter_gone_after: Duration,
    witnesses: u32,
    restart_grace: Duration,
    storm_share_percent: u32,
    storm_at_least: u32,
    storm_window: Duration,
    storm_calm: Duration,
    check_in: Option<CheckIn>,
    notify_on_hold: Duration,
    budget_lifetime: Duration,
    signed_labels: bool,
    web_url: Option<String>,
    keep_incidents: u32,
    silences: Option<SilencePolicy>,
}

/// The settings that format 6 adds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LaterSettings {
    alerts_expire_after: Option<Duration>,
    /// The addresses after the first one in `web_url`.
    more_web_urls: Vec<String>,
}

impl Settings {
    pub(super) fn of(it: today::MeshSettings) -> (Self, LaterSettings) {
        let mut urls = it.web_urls.into_iter();
        let settings = Self {
            web_url: urls.next(),
            voters_max: it.voters_max,
            voter_gone_after: it.voter_gone_after,
            witnesses: it.witnesses,
            restart_grace: it.restart_grace,
            storm_share_percent: it.storm_share_percent,
            storm_at_least: it.storm_at_least,
            storm_window: it.storm_window,
            storm_calm: it.storm_calm,
            check_in: it.check_in,
            notify_on_hold: it.notify_on_hold,
            budget_lifetime: it.budget_lifetime,
            signed_labels: it.signed_labels,
            keep_incidents: it.keep_incidents,
            silences: it.silences,
        };
        (
            settings,
            LaterSettings {
                alerts_expire_after: Some(it.alerts_expire_after),
                more_web_urls: urls.collect(),
            },
        )
    }

    pub(super) fn read(self, later: LaterSettings) -> today::MeshSettings {
        let usual = today::MeshSettings::default();
        today::MeshSettings {
            web_urls: self.web_url.into_iter().chain(later.more_web_urls).collect(),
            has_storm_calm: self.storm_calm != usual.storm_calm.max(self.storm_window),
            alerts_expire_after: later.alerts_expire_after.unwrap_or(usual.alerts_expire_after),
            voters_max: self.voters_max,
            voter_gone_after: self.voter_gone_after,
            witnesses: self.witnesses,
            restart_grace: self.restart_grace,
            storm_share_percent: self.storm_share_percent,
            storm_at_least: self.storm_at_least,
            storm_window: self.storm_window,
            storm_calm: self.storm_calm,
            check_in: self.check_in,
            notify_on_hold: self.notify_on_hold,
            budget_lifetime: self.budget_lifetime,
            signed_labels: self.signed_labels,
            keep_incidents: self.keep_incidents,
            silences: self.silences,
            ..usual
        }
    }
}
