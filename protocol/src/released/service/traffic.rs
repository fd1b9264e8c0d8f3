//! Compares the answers that real visitors get with those before.
//!
//! Requests are grouped by route. A message names only the method and the first word of the path.

use crate::service::site::SiteAnswer;
use std::{collections::BTreeMap, fmt, time::Duration};

const ROUTES_MAX: usize = 256;
const WORD_BYTES_MAX: usize = 16;

/// The route of all requests. It finds errors that spread over many pages.
const ALL: &str = "";

/// nginx logs this if a visitor has stopped waiting.
const GAVE_UP: u16 = 499;

const SERVED_MIN: u32 = 3;
const ERRORS_MIN: u32 = 4;
const HALVED_AT: u32 = 1_000;
const OVER_AFTER: Duration = Duration::from_secs(300);
const OVER_AFTER_REPAIR: Duration = Duration::from_secs(20);

/// Any visitor can cause a 4xx. It only counts if it begins so soon after a start or a reload.
const FOLLOWS_CHANGE_WITHIN: Duration = Duration::from_secs(60);

/// The first error came before the run that has seen it.
const SEEN_LATE: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Counts {
    served: u32,
    refused: u32,
    failed: u32,
    /// The highest one.
    status: u16,
}

/// The requests since the last run.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Requests(BTreeMap<String, Counts>);

impl Requests {
    pub fn add(&mut self, method: &str, target: &str, status: u16) {
        for route in [ALL.to_owned(), route_of(method, target)] {
            if self.0.len() >= ROUTES_MAX && !self.0.contains_key(&route) {
                continue;
            }
            let counts = self.0.entry(route).or_default();
            match status {
                100..400 => counts.served += 1,
                // A rate limit, an unknown method, and an unknown version of HTTP.
                ..100 | 429 | 501 | 505 => continue,
                400..GAVE_UP => counts.refused += 1,
                GAVE_UP.. => counts.failed += 1,
            }
            counts.status = counts.status.max(status);
        }
    }

    /// Whether visitors came, and the server has failed none.
    pub fn have_succeeded(&self) -> bool {
        self.0.get(ALL).is_some_and(|all| all.served > all.refused && all.failed == 0)
    }
}

/// The first two parts of the path, as far as they are plain words.
fn route_of(method: &str, target: &str) -> String {
    let path = target.split(['?', '#', ';']).next().unwrap_or_default();
    let mut route = format!("{method} ");
    for (place, part) in path.split('/').skip(1).take(3).enumerate() {
        let is_word = part.len() <= 2 * WORD_BYTES_MAX
            && part.split(['-', '_', '.']).all(|word| word.len() <= WORD_BYTES_MAX)
            && part.chars().all(|c| c.is_ascii_lowercase() || "-_.".contains(c));
        route.push('/');
        route += if part.is_empty() || (is_word && place < 2) { part } else { "*" };
    }
    route
}

/// The usual interval of the check, and the longest start.
const RUNS_APART: Duration = Duration::from_secs(10);
const DOUBTFUL_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub struct Traffic {
    routes: BTreeMap<String, Route>,
}

#[derive(Debug, Default)]
struct Route {
    /// The requests outside of a streak.
    served: u32,
    failed: u32,
    seen: Duration,
    served_at: Duration,
    streak: Option<Streak>,
}

/// A time in which at least a third of the requests have failed.
#[derive(Debug, Default)]
struct Streak {
    first: Duration,
    last: Duration,
    over_at: Duration,
    errors: u32,
    served: u32,
    /// The requests to all routes in this time.
    all: u32,
    status: u16,
    is_reported: bool,
}

/// The text follows the name of the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokenRoute {
    pub since: Duration,
    /// No request has succeeded since. A slow start can lie between this and the first error.
    pub doubtful_since: Duration,
    route: String,
    status: u16,
    errors: u32,
    requests: u32,
}

impl Traffic {
    /// `changed` is the latest start or reload of a service on the host.
    pub fn record(&mut self, Requests(new): Requests, changed: Duration, now: Duration) {
        let total = new.get(ALL).map_or(0, |all| all.served + all.refused + all.failed);
        for (name, counts) in new {
            if counts.served + counts.failed == 0 && !self.routes.contains_key(&name) {
                continue;
            }
            let is_one_page = name != ALL && !name.contains('*');
            let route = self.routes.entry(name).or_default();
            let is_suspect = route.streak.is_some() || now < changed + FOLLOWS_CHANGE_WITHIN;
            let refuses = is_one_page && is_suspect && route.was_well() && counts.served == 0;
            route.record(counts, refuses, now);
        }
        for route in self.routes.values_mut() {
            route.streak.take_if(|streak| now >= streak.over_at);
            route
                .streak
                .iter_mut()
                .for_each(|streak| streak.all = streak.all.saturating_add(total));
        }
        if self.routes.len() > ROUTES_MAX {
            let mut all = Vec::from_iter(std::mem::take(&mut self.routes));
            all.sort_by_key(|(_, route)| (route.was_well(), route.seen));
            self.routes.extend(all.into_iter().rev().take(ROUTES_MAX));
        }
    }

    /// When the oldest errors have begun that still go on.
    pub fn errors_since(&self) -> Option<Duration> {
        self.routes.values().filter_map(|route| Some(route.streak.as_ref()?.first)).min()
    }

    /// `is_starting` says whether a service has started around a time, or since.
    pub fn judge(&mut self, is_starting: impl Fn(Duration) -> bool) -> Option<BrokenRoute> {
        let broken = self.routes.iter_mut().filter_map(|(name, route)| {
            let (was_well, streak) = (route.was_well(), route.streak.as_mut()?);
            let Streak { first, last, errors, served, all, status, .. } = *streak;
            let matters = match (was_well, status) {
                (true, 500..) => true,
                (true, _) => served == 0 && errors >= all / 5,
                (false, _) => served == 0 && errors > all / 2,
            };
            let answer =
                if status == GAVE_UP { SiteAnswer::None } else { SiteAnswer::Status(status) };
            let lasts = last + SEEN_LATE >= first + answer.tolerated_for(is_starting(first));
            streak.is_reported |= matters && lasts && errors >= ERRORS_MIN;
            let requests = errors.saturating_add(served);
            streak.is_reported.then(|| BrokenRoute {
                since: first,
                doubtful_since: (route.served_at + RUNS_APART)
                    .clamp(first.saturating_sub(DOUBTFUL_MAX), first),
                route: name.clone(),
                status,
                errors,
                requests,
            })
        });
        broken.max_by_key(|one| (one.route != ALL, one.errors))
    }

    /// For errors that another check reports.
    pub fn forget_new_errors(&mut self) {
        for route in self.routes.values_mut() {
            route.streak.take_if(|streak| !streak.is_reported);
        }
    }

    /// The errors are over unless the next visitors get them too.
    pub fn record_repair(&mut self, now: Duration) {
        for streak in self.routes.values_mut().filter_map(|route| route.streak.as_mut()) {
            streak.over_at = now + OVER_AFTER_REPAIR;
        }
    }

    /// An operator says that the errors are intended. Their routes count again once they have worked.
    pub fn accept(&mut self) {
        for route in self.routes.values_mut().filter(|route| route.streak.is_some()) {
            *route = Route { failed: 1, seen: route.seen, ..Route::default() };
        }
    }
}

impl Route {
    const fn was_well(&self) -> bool {
        self.served >= SERVED_MIN && self.failed <= self.served / 5
    }

    fn record(&mut self, counts: Counts, refuses: bool, now: Duration) {
        let errors = counts.failed + if refuses { counts.refused } else { 0 };
        let is_accepted = self.served == 0 && self.failed > 0;
        self.seen = now;
        if errors > 0 && 2 * errors >= counts.served && !is_accepted {
            let streak = self.streak.get_or_insert(Streak { first: now, ..Streak::default() });
            (streak.last, streak.over_at, streak.status) = (now, now + OVER_AFTER, counts.status);
            streak.errors = streak.errors.saturating_add(errors);
            streak.served = streak.served.saturating_add(counts.served);
        } else if counts.served > 0 {
            self.failed += errors + u32::from(self.streak.take().is_some());
            (self.served, self.served_at) = (self.served + counts.served, now);
            if self.served > HALVED_AT {
                (self.served, self.failed) = (self.served / 2, self.failed / 2);
            }
        }
    }
}

impl BrokenRoute {
    /// Whether its visitors or its proxy have given up waiting.
    pub const fn hangs(&self) -> bool {
        matches!(self.status, GAVE_UP | 504)
    }
}

impl fmt::Display for BrokenRoute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { route, status, errors, requests, .. } = self;
        // The second part of a path can be the name of a user.
        let route = match Vec::from_iter(route.split('/'))[..] {
            [method, first] | [method, first, ""] => format!(" for {method}/{first}"),
            [method, first, ..] => format!(" for {method}/{first}/*"),
            _ => String::new(),
        };
        write!(f, "fails its visitors: {errors} of {requests} requests{route} ")?;
        if *status == GAVE_UP {
            f.write_str("got no answer in time")
        } else {
            write!(f, "got {status}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a path and a status, and comes three times in each run.
    fn visit(
        traffic: &mut Traffic,
        words: &str,
        times: std::ops::Range<u64>,
        changed: u64,
    ) -> Option<String> {
        let run = |_, now| {
            let mut requests = Requests::default();
            for word in format!("{words} ").repeat(3).split_whitespace() {
                let (path, status) = word.split_once('=').unwrap();
                requests.add("GET", path, status.parse().unwrap());
            }
            traffic.record(requests, Duration::from_secs(changed), Duration::from_secs(now));
            traffic.judge(|_| false)
        };
        times.step_by(10).fold(None, run).map(|broken| broken.to_string())
    }

    #[test]
    fn broken_page_is_told_from_scanners_restarts_and_maintenance() {
        for (words, seconds, changed, expected) in [
            ("/=200 /cart=500", 30, 0, Some("9 of 9 requests for GET /cart got 500")),
            ("/cart=200 /cart=502", 40, 0, Some("12 of 24 requests for GET /cart got 502")),
            (
                "/=200 /cart=499",
                40,
                0,
                Some("12 of 12 requests for GET /cart got no answer in time"),
            ),
            ("/users/anna=500", 30, 0, Some("9 of 9 requests for GET /users/* got 500")),
            ("/=200 /cart=404", 30, 995, Some("9 of 9 requests for GET /cart got 404")),
            ("/=200 /cart=401", 900, 0, None),
            ("/wp-login.php=404 /.env=403 /=501", 900, 995, None),
            ("/=200 /=200 /cart=200 /cgi-bin=500", 900, 0, None),
            ("/cart=200 /cart=499", 900, 0, None),
            ("/=502 /cart=502", 30, 995, None),
            ("/=503 /cart=503", 70, 0, None),
        ] {
            let mut traffic = Traffic::default();
            visit(&mut traffic, "/=200 /cart=200", 900..1_000, 0);
            let found = visit(&mut traffic, words, 1_000..1_000 + seconds, changed);
            assert_eq!(
                found,
                expected.map(|text| format!("fails its visitors: {text}")),
                "{words}"
            );
        }
    }

    #[test]
    fn errors_end_with_a_success_or_when_an_operator_accepts_them() {
        let mut traffic = Traffic::default();
        visit(&mut traffic, "/cart=500", 100..200, 0);
        assert!(visit(&mut traffic, "/=200", 200..400, 0).is_some());
        assert!(visit(&mut traffic, "/cart=200", 400..410, 0).is_none());
        assert!(visit(&mut traffic, "/cart=500", 410..500, 0).is_some());
        traffic.accept();
        assert!(visit(&mut traffic, "/cart=500", 500..900, 0).is_none());
    }

    #[test]
    fn route_has_no_query_token_or_address() {
        for (target, route) in [
            ("/search?name=anna", "GET /search"),
            ("/post-a-comment.php/qwertzuiopasdfghjkl", "GET /post-a-comment.php/*"),
            ("/reset/a8F3k/", "GET /reset/*/"),
            ("/10.0.0.9/anna@example.org", "GET /*/*"),
            ("/api/users/anna/orders", "GET /api/users/*"),
        ] {
            assert_eq!(route_of("GET", target), route);
        }
    }
}
