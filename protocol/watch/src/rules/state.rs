//! All that the watcher knows about one service or site, and about its surroundings.

use crate::{
    deviation::{Deviation, Deviations},
    good_state::{GoodState, Rhythm},
    life::{Backlog, ServiceHistory, Wakeups},
    logged::Shape,
    requests::Tally,
    results::Results,
    sample::{Loads, Visit},
};
use protocol_changes::earlier;
use protocol_types::{
    id::Name,
    time::{Now, Timestamp},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A service that has started this long before the first error may be its cause.
const STARTED_BEFORE: Duration = Duration::from_secs(20);
/// An application answers with 500 during a short stop of its database.
const SHORT_STOP: Duration = Duration::from_secs(45);
const RESTART: Duration = Duration::from_secs(8);
/// A load is on trial until its work is seen, but no longer than this.
pub(crate) const TRIAL_MAX: Duration = Duration::from_secs(300);

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Service {
    /// Its runs and crashes, and whether people would miss it.
    pub(crate) life: ServiceHistory,
    /// Its files and their loads, its ports, and what it uses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) files: Option<protocol_changes::Service>,
    pub(crate) good: GoodState,
    /// How it differs from that state. A confirmed one is an outage.
    pub(crate) deviations: Deviations,
    pub(crate) trial: Option<Trial>,
    pub(crate) seen_at: Timestamp,
    #[serde(skip)]
    pub(crate) recent: Recent,
}

/// A load whose service has not shown all of its steady work yet.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Trial {
    pub(crate) began: Timestamp,
    pub(crate) missing: BTreeSet<Shape>,
}

/// The look of the gate at a container that gives no answers.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Examination {
    RunsUntil(Duration),
    BusyUntil(Duration),
}

/// The latest samples. Losing this can delay a finding, but ends none.
#[derive(Debug, Default)]
pub(crate) struct Recent {
    pub(crate) watched_since: Option<Duration>,
    /// The latest sample in which it has run, or in which clients could miss it.
    pub(crate) needed_at: Option<Duration>,
    pub(crate) load: Option<String>,
    pub(crate) repaired_at: Option<Duration>,
    pub(crate) down_since: Option<Duration>,
    /// Why a deviation has ended without evidence, and when.
    pub(crate) lapse: Option<(String, Duration)>,
    pub(crate) backlog: Backlog,
    pub(crate) wakeups: Wakeups,
    /// The queues in the latest samples of its work and of its ports.
    pub(crate) waiting: u32,
    pub(crate) waiting_at_port: Option<u32>,
    pub(crate) has_tcp_queue: bool,
    pub(crate) sessions: BTreeMap<String, u64>,
    pub(crate) had_request_at: Option<Duration>,
    /// Since when each sample has had lines that are no requests.
    pub(crate) logs_since: Option<Duration>,
    /// The time of the latest sample, if all its visitors were served.
    pub(crate) served_at: Option<Duration>,
    /// The latest sample in which it has served a tenth of its visitors, and most of them.
    pub(crate) partly_served_at: Option<Duration>,
    pub(crate) mostly_served_at: Option<Duration>,
    pub(crate) success_at: Option<Duration>,
    /// For a site, it only has our requests.
    pub(crate) tally: Tally,
    /// The latest sample in which a visitor has got an error, or no answer.
    pub(crate) failed_visitor_at: Option<Duration>,
    /// The latest sample with lines of which none is a request or an error.
    pub(crate) logged_work_at: Option<Duration>,
    /// The latest sample with an accepted login, and the changes of its data.
    pub(crate) login_at: Option<Duration>,
    pub(crate) written_at: Option<Timestamp>,
    pub(crate) writes: Rhythm,
    /// For a site: whether its failure has begun with the start of a service.
    pub(crate) has_failed_at_start: bool,
    /// For a site: the silent one that has once stood in its place.
    pub(crate) replaced_by: Option<String>,
    pub(crate) visit: Option<(Duration, Visit)>,
    pub(crate) reach_due: Duration,
    pub(crate) is_accepted: bool,
    pub(crate) examination: Option<Examination>,
}

impl Recent {
    /// The latest load or repair that may have cured this deviation. A boot alone is no reason for hope.
    pub(crate) fn cure_of(&self, deviation: &Deviation, loaded: Duration) -> Option<Duration> {
        let is_of_boot = deviation.is_from_earlier_boot && self.watched_since >= Some(loaded);
        self.repaired_at.max((!is_of_boot).then_some(loaded)).filter(|at| *at > deviation.first)
    }
}

/// The things outside of a service that can excuse its deviations.
pub(crate) struct Around<'a> {
    pub(crate) now: Now,
    pub(crate) check: &'a Name,
    pub(crate) results: &'a Results,
    pub(crate) loads: Loads,
    /// A site has just failed, and speaks for the visitors.
    pub(crate) has_failing_site: bool,
    /// For a site: [`Recent::logs_since`] of its server.
    pub(crate) server_logs_since: Option<Duration>,
    /// For a site: the latest sample in which a route of its server has hung again.
    pub(crate) visitors_hang_at: Option<Duration>,
    pub(crate) successor: Option<super::successor::Successor<'a>>,
}

impl Around<'_> {
    pub(crate) fn date_of(&self, at: Duration) -> Timestamp {
        earlier(self.now.wall, self.now.mono.saturating_sub(at))
    }

    /// Whether another check has been down, stopped or starting since about that time.
    pub(crate) fn explains(&self, since: Duration) -> bool {
        self.results.has_interruption(self.check, since, self.now.mono)
    }

    /// Whether a service has started around this time, or since, and may still come up.
    pub(crate) fn has_start_since(&self, time: Duration) -> bool {
        let started = self.loads.started;
        started + STARTED_BEFORE >= time
            && !self.results.has_failed_start(started..started + RESTART)
    }

    /// Whether the errors since this time may still come from the short stop of a service.
    pub(crate) fn is_short_stop(&self, since: Duration) -> bool {
        self.now.mono < since + SHORT_STOP
            && (self.loads.started > since + RESTART
                || self.results.latest_stop().is_some_and(|at| at + STARTED_BEFORE >= since))
    }
}
