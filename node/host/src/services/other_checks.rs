//! Shares results between the checks of a host. One outage must not cause a message from each of them.

use crate::system::service_memory::uptime;
use parking_lot::Mutex;
use protocol::{service::Requests, types::id::Name};
use std::{collections::BTreeMap, time::Duration};

/// The check of a failing site runs within this time. It speaks for the visitors only at first.
const SITE_RUNS_WITHIN: Duration = Duration::from_secs(15);
const SITE_EXPLAINS_FOR: Duration = Duration::from_secs(3_600);
const SITE_EXPLAINS_OTHERS_FOR: Duration = Duration::from_secs(180);

/// Two checks notice one event within this time, and each runs again within it.
const NOTICED_WITHIN: Duration = Duration::from_secs(90);

/// The checks whose service is down, stopped or starting.
#[derive(Debug, Default)]
pub(crate) struct Interruptions(Mutex<BTreeMap<Name, Interruption>>);

#[derive(Debug)]
struct Interruption {
    first: Duration,
    last: Duration,
    is_stop: bool,
}

impl Interruptions {
    pub(crate) fn record(&self, check: &Name, is_stop: bool) {
        let (mut all, now) = (self.0.lock(), uptime());
        all.retain(|_, it| now < it.last + NOTICED_WITHIN);
        let first = all.get(check).map_or(now, |it| it.first);
        all.insert(check.clone(), Interruption { first, last: now, is_stop });
    }

    pub(crate) fn record_end(&self, check: &Name) {
        self.0.lock().remove(check);
    }

    /// Whether that of another check has begun around this time, and goes on.
    pub(super) fn explain(&self, own: &Name, since: Duration) -> bool {
        self.0.lock().iter().any(|(check, it)| {
            check != own
                && it.first.abs_diff(since) < NOTICED_WITHIN
                && uptime() < it.last + NOTICED_WITHIN
        })
    }

    pub(super) fn latest_stop(&self) -> Option<Duration> {
        self.0.lock().values().filter(|it| it.is_stop).map(|it| it.first).max()
    }
}

/// The news that the checks of sites and of visitors have for each other.
#[derive(Debug, Default)]
pub(crate) struct Visits {
    /// When a site of each server has last failed. `None` stands for any server.
    site_failed_at: Mutex<BTreeMap<Option<String>, Duration>>,
    /// When each server has last served all its visitors.
    served_at: Mutex<BTreeMap<String, Duration>>,
}

impl Visits {
    pub(crate) fn record_site_failure(&self, server: &str, lasted: Duration) {
        let limits =
            [(Some(server.to_owned()), SITE_EXPLAINS_FOR), (None, SITE_EXPLAINS_OTHERS_FOR)];
        let explained = limits.into_iter().filter(|(_, limit)| lasted < *limit);
        self.site_failed_at.lock().extend(explained.map(|(server, _)| (server, uptime())));
    }

    /// Whether the check of a site probably reports the errors of this server.
    pub(super) fn are_explained(&self, server: &str) -> bool {
        let all = self.site_failed_at.lock();
        [None, Some(server.to_owned())]
            .iter()
            .filter_map(|key| all.get(key))
            .any(|at| uptime() < *at + SITE_RUNS_WITHIN)
    }

    pub(crate) fn are_served_by(&self, server: &str) -> bool {
        self.served_at.lock().get(server).is_some_and(|at| uptime() < *at + SITE_RUNS_WITHIN)
    }

    pub(super) fn record(&self, server: &str, requests: &Requests) {
        let mut all = self.served_at.lock();
        all.retain(|name, at| name != server && uptime() < *at + SITE_RUNS_WITHIN);
        all.extend(requests.have_succeeded().then(|| (server.to_owned(), uptime())));
    }
}
