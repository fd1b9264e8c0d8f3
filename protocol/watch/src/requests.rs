//! Counts the requests of a log by their routes.
//!
//! A route is only stored as a digest. A message names the method and the first word of the path.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(crate) const ROUTES_MAX: usize = 256;
/// The route of all requests. It finds errors that spread over many pages.
pub(crate) const ALL: u32 = 0;
/// nginx logs this if a visitor has stopped waiting.
pub(crate) const GAVE_UP: u16 = 499;
const WORD_BYTES_MAX: usize = 16;
/// A request counts for a wide route and for a narrow one, with so many parts of its path.
const DEPTHS: [usize; 2] = [2, 4];

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Counts {
    /// Such as `GET /api/*`.
    pub(crate) shown: String,
    pub(crate) is_one_page: bool,
    pub(crate) served: u32,
    pub(crate) refused: u32,
    pub(crate) failed: u32,
    /// The failures that a success has followed.
    pub(crate) passing: u32,
    /// The highest one.
    pub(crate) status: u16,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Requests(pub(crate) BTreeMap<u32, Counts>);

impl Requests {
    pub(crate) fn add(&mut self, method: &str, target: &str, status: u16) {
        // A rate limit, an unknown method, and an unknown version of HTTP.
        if matches!(status, ..100 | 429 | 501 | 505) {
            return;
        }
        let [wide, narrow] = DEPTHS.map(|depth| route_of(method, target, depth));
        let routes =
            [None, Some(&wide)].into_iter().chain((narrow != wide).then_some(Some(&narrow)));
        for route in routes {
            let key = route.map_or(ALL, |it| digest(it));
            if self.0.len() >= ROUTES_MAX && !self.0.contains_key(&key) {
                continue;
            }
            let new = |it: &String| Counts {
                shown: shown(it),
                is_one_page: !it.contains('*'),
                ..Counts::default()
            };
            let counts = self.0.entry(key).or_insert_with(|| route.map(new).unwrap_or_default());
            match status {
                ..400 => (counts.served, counts.passing) = (counts.served + 1, counts.failed),
                400..GAVE_UP => counts.refused += 1,
                GAVE_UP.. => counts.failed += 1,
            }
            counts.status = counts.status.max(status);
        }
    }

    pub(crate) fn total(&self) -> u32 {
        self.0.get(&ALL).map_or(0, |all| all.served + all.refused + all.failed)
    }

    /// Whether more than one of so many requests was served.
    pub(crate) fn are_served_above(&self, parts: u32) -> bool {
        self.0
            .get(&ALL)
            .is_some_and(|all| all.served.saturating_mul(parts) > all.served + all.failed)
    }

    /// Whether visitors came, and the server has failed none.
    pub(crate) fn have_succeeded(&self) -> bool {
        self.0.get(&ALL).is_some_and(|all| all.served > all.refused && all.failed == 0)
    }
}

/// The sums of the watcher at one moment. Only their differences mean something.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    /// The requests of our own checks.
    pub probes: u32,
    /// The samples of the server of its sites, and the requests in that log. Ours are not among them.
    pub samples: u32,
    pub served: u32,
    pub errors: u32,
    /// That log has just had a success.
    pub has_new_success: bool,
    /// The service logs its requests itself, and the watcher has judged those.
    pub has_own_log: bool,
}

/// It is stored, so it must never change.
pub(crate) fn digest(text: &str) -> u32 {
    use sha2::{Digest, Sha256};
    let bytes = Sha256::digest(text);
    u32::from_be_bytes([bytes[0], bytes[1], bytes[2], bytes[3]])
}

/// The first parts of the path, as far as they are plain words. A word may end with a digit, as `v1` does.
fn route_of(method: &str, target: &str, depth: usize) -> String {
    let path = target.split(['?', '#', ';']).next().unwrap_or_default();
    let mut route = format!("{method} ");
    for (place, part) in path.split('/').skip(1).take(depth + 1).enumerate() {
        let stem = part.strip_suffix(|c: char| c.is_ascii_digit()).unwrap_or(part);
        let is_word = (1..=2 * WORD_BYTES_MAX).contains(&stem.len())
            && stem.split(['-', '_', '.']).all(|word| word.len() <= WORD_BYTES_MAX)
            && stem.chars().all(|c| c.is_ascii_lowercase() || "-_.".contains(c));
        route.push('/');
        route += if part.is_empty() || (is_word && place < depth) { part } else { "*" };
    }
    route
}

/// The second part of a path can be the name of a user.
fn shown(route: &str) -> String {
    match Vec::from_iter(route.split('/'))[..] {
        [method, first] | [method, first, ""] => format!("{method}/{first}"),
        [method, first, ..] => format!("{method}/{first}/*"),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_has_no_query_token_address_or_name() {
        for (target, expected) in [
            ("/search?name=anna", "GET /search"),
            ("/a8F3k", "GET /*"),
            ("/10.0.0.9/anna@example.org", "GET /*/*"),
            ("/users/anna/orders", "GET /users/*"),
        ] {
            assert_eq!(shown(&route_of("GET", target, 4)), expected);
        }
    }
}
