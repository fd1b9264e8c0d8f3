//! Remembers the earlier outages of a check, and what was done before the latest one ended.

use protocol_types::{
    healing::{Cure, EarlierOutages},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const KEPT_FOR: Duration = Duration::from_hours(24).saturating_mul(EarlierOutages::KEPT_DAYS);
const KEPT_MAX: usize = 99;
/// A service that can't work often passes for a moment after its start.
const RELAPSES_WITHIN: Duration = Duration::from_secs(20);

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Past {
    /// The beginning and the end of each, oldest first.
    outages: Vec<(Timestamp, Timestamp)>,
    cure: Option<Cure>,
    /// In the outage that goes on.
    tried: Option<Cure>,
    /// The service in which the cause of that one lies.
    culprit: Option<String>,
    /// Further facts about each of `outages`, by its beginning.
    ties: Vec<(Timestamp, Ties)>,
}

/// The links from the outage of a check to others.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Ties {
    /// The checks with the same number have failed together.
    pub(crate) number: Option<u64>,
    pub(crate) culprit: Option<String>,
}

impl Past {
    pub(crate) fn add(&mut self, began: Timestamp, now: Timestamp, number: Option<u64>) {
        self.outages.retain(|(_, end)| now.since(*end) < KEPT_FOR);
        self.outages.push((began, now));
        self.outages.drain(..self.outages.len().saturating_sub(KEPT_MAX));
        self.cure = self.tried.take();
        self.ties.push((began, Ties { number, culprit: self.culprit.take() }));
        self.ties.retain(|(began, _)| self.outages.iter().any(|it| it.0 == *began));
    }

    /// A search on a host that was just repaired finds nothing, and must not clear the culprit.
    pub(crate) fn blame(&mut self, service: Option<&str>) {
        self.culprit = service.map(str::to_owned).or(self.culprit.take());
    }

    /// Each with its beginning and its end. `open` has the beginning and the number of the one that goes on.
    pub(crate) fn all(
        &self,
        open: Option<(Timestamp, Option<u64>)>,
        now: Timestamp,
    ) -> impl Iterator<Item = (Timestamp, Option<Timestamp>, Ties)> {
        let recent = self.outages.iter().filter(move |(_, end)| now.since(*end) < KEPT_FOR);
        let ended = recent.map(|(began, end)| {
            let ties = self.ties.iter().find(|it| it.0 == *began).map(|it| it.1.clone());
            (*began, Some(*end), ties.unwrap_or_default())
        });
        let culprit = self.culprit.clone();
        ended.chain(open.map(|(began, number)| (began, None, Ties { number, culprit })))
    }

    /// For a new failure. If a restart has only just ended the latest outage, that one goes on, and has no cure. Returns
    /// its beginning.
    pub(crate) fn forget_false_end(&mut self, now: Timestamp) -> Option<Timestamp> {
        let is_recent = self.outages.last().is_some_and(|it| now.since(it.1) < RELAPSES_WITHIN);
        let (began, _) = self.outages.pop_if(|_| is_recent && self.cure != Some(Cure::Undo))?;
        self.cure = None;
        self.culprit = self.ties.pop_if(|it| it.0 == began).and_then(|it| it.1.culprit);
        Some(began)
    }

    /// For a failure that was too short to count.
    pub(crate) fn forget_try(&mut self) {
        (self.tried, self.culprit) = (None, None);
    }

    /// A sample can show a restart only after the end that it has brought. The loads of an undo are part of it.
    pub(crate) fn record_try(&mut self, cure: Cure, at: Timestamp, failed_at: Option<Timestamp>) {
        let counts = self.is_within_outage(at, failed_at);
        let place = if failed_at.is_some() { &mut self.tried } else { &mut self.cure };
        if counts && *place != Some(Cure::Undo) {
            *place = Some(cure);
        }
    }

    /// That is the one that goes on, or else the latest.
    pub(crate) fn is_within_outage(&self, at: Timestamp, failed_at: Option<Timestamp>) -> bool {
        let latest = self.outages.last().is_some_and(|(began, end)| (*began..=*end).contains(&at));
        failed_at.map_or(latest, |began| at >= began)
    }

    pub(crate) fn earlier(&self, now: Timestamp) -> Option<EarlierOutages> {
        let recent = self.outages.iter().filter(|(_, end)| now.since(*end) < KEPT_FOR);
        let count = u32::try_from(recent.count()).ok().filter(|it| *it > 0)?;
        Some(EarlierOutages { count, cure: self.cure.clone() })
    }
}
