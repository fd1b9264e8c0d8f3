//! The results of this host's surveys.

use super::facts::{self, Path};
use crate::types::{id::PeerId, time::Timestamp};
use std::{collections::BTreeMap, net::SocketAddr};

/// One look at the path to a host that is well.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathSurvey {
    /// Its agent has answered another host, but not this one.
    OnlyOthers,
    Reached {
        /// Its address in the log.
        listed: SocketAddr,
        /// Where it answers a new caller. `None` behind a router or a firewall that lets nothing in.
        open_at: Option<SocketAddr>,
        has_kernel_answered: bool,
    },
}

/// Whether the kernel of each host has answered its last survey.
pub type Pings = BTreeMap<PeerId, bool>;

#[derive(Debug, Clone, Copy, Default)]
struct Known {
    path: Path,
    /// Its address in the log, and where it has last answered a new caller.
    entrance: Option<(SocketAddr, SocketAddr)>,
    /// The last survey was bad news.
    is_unconfirmed: bool,
    /// Only an earlier run of the agent has surveyed it.
    is_stored: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct OwnPaths {
    known: BTreeMap<PeerId, Known>,
    /// A simulated network has no firewalls, so its driver makes no surveys.
    has_surveys: bool,
    /// Whether the facts may differ from the reported ones.
    pub(crate) has_news: bool,
}

impl OwnPaths {
    /// Bad news counts at its second time in a row. Returns whether this was the first.
    pub(super) fn record(&mut self, peer: PeerId, survey: PathSurvey, at: Timestamp) -> bool {
        let known = self.known.entry(peer).or_default();
        let before = (known.path, known.route());
        let path = known.follow(survey, at);
        known.is_stored = false;
        let is_bad_news = matches!(path, Path::Missing | Path::Closed(_)) && path != known.path;
        known.is_unconfirmed = is_bad_news && !known.is_unconfirmed;
        if !known.is_unconfirmed {
            known.path = path;
        }
        self.has_news |= before != (known.path, known.route());
        known.is_unconfirmed
    }

    /// After a restart, only the open incident shows that this host has once answered somewhere.
    pub(super) fn resume_closed(
        &mut self,
        peer: PeerId,
        entrance: (SocketAddr, SocketAddr),
        since: Timestamp,
    ) {
        if self.has_answered_as_listed(peer).is_none() {
            let (path, entrance) = (Path::Closed(since), Some(entrance));
            self.known.insert(peer, Known { path, entrance, ..Known::default() });
        }
        self.has_news = true;
    }

    pub(super) fn resume(&mut self, stored: Pings) {
        self.has_surveys = true;
        self.has_news |= !stored.is_empty();
        for (peer, has_answered) in stored {
            let path = if has_answered { Path::Open } else { Path::NoPing };
            self.known.insert(peer, Known { path, is_stored: true, ..Known::default() });
        }
    }

    pub(super) fn pings(&self) -> impl Iterator<Item = (PeerId, bool)> {
        self.known.iter().filter_map(|(peer, known)| match known.path {
            Path::Open if known.is_unconfirmed && known.entrance.is_none() => None,
            Path::Open => Some((*peer, true)),
            Path::NoPing => Some((*peer, false)),
            Path::Closed(_) | Path::Missing => None,
        })
    }

    /// Whether nothing shows that a probe of this host gets through.
    pub(super) fn is_untried(&self, peer: PeerId) -> bool {
        self.has_surveys && !self.pings().any(|(it, _)| it == peer) && self.to(peer) == Path::Open
    }

    pub(super) fn has_answered_as_listed(&self, peer: PeerId) -> Option<bool> {
        let known = self.known.get(&peer).filter(|it| !it.is_stored)?;
        Some(known.entrance.is_some_and(|(listed, open_at)| listed == open_at))
    }

    pub(super) fn to(&self, peer: PeerId) -> Path {
        self.known.get(&peer).map(|known| known.path).unwrap_or_default()
    }

    /// The paths that are not open.
    pub(super) fn all(&self) -> impl Iterator<Item = (PeerId, Path)> {
        let all = self.known.iter().map(|(peer, known)| (*peer, known.path));
        all.filter(|(_, path)| *path != Path::Open)
    }

    /// The facts about these hosts.
    pub(super) fn facts(&self, hosts: &[PeerId]) -> BTreeMap<String, String> {
        let known = || hosts.iter().filter_map(|peer| Some((*peer, self.known.get(peer)?)));
        let paths = known().map(|(peer, it)| (peer, it.path)).filter(|(_, it)| *it != Path::Open);
        let routes = known().filter_map(|(peer, it)| Some((peer, it.route()?)));
        let both = [facts::of_hosts(facts::PATHS, paths), facts::of_hosts(facts::ROUTES, routes)];
        both.into_iter().flatten().collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.known.is_empty()
    }
}

impl Known {
    fn route(&self) -> Option<SocketAddr> {
        self.entrance.filter(|(listed, open_at)| listed != open_at).map(|(_, open_at)| open_at)
    }

    fn follow(&mut self, survey: PathSurvey, at: Timestamp) -> Path {
        let PathSurvey::Reached { listed, open_at, has_kernel_answered } = survey else {
            return Path::Missing;
        };
        // A host that has moved begins anew.
        self.entrance.take_if(|(earlier, _)| *earlier != listed);
        // Its clients don't know its other addresses, so those don't replace the one in the log.
        let is_closed = self.entrance.is_some_and(|(_, earlier)| {
            open_at.is_none_or(|open_at| earlier == listed && open_at != listed)
        });
        if is_closed {
            return if matches!(self.path, Path::Closed(_)) { self.path } else { Path::Closed(at) };
        }
        self.entrance = open_at.map(|open_at| (listed, open_at));
        if has_kernel_answered { Path::Open } else { Path::NoPing }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLOSED: Path = Path::Closed(Timestamp::from_millis(7));

    /// Each survey has the last byte of the address in the log, and of the one that answers. With 0, none answers.
    fn after(surveys: &[(u8, u8)]) -> Path {
        let (mut paths, peer) = (OwnPaths::default(), PeerId::from_random(1));
        let address = |last| SocketAddr::from(([10, 0, 0, last], 4327));
        for (listed, open) in surveys {
            let (listed, open_at) = (address(*listed), (*open > 0).then(|| address(*open)));
            let survey = PathSurvey::Reached { listed, open_at, has_kernel_answered: *open > 0 };
            paths.record(peer, survey, Timestamp::from_millis(7));
        }
        paths.to(peer)
    }

    #[test]
    fn path_is_closed_only_if_an_address_that_has_answered_fails_twice() {
        for (what, surveys, path) in [
            ("a new firewall", &[(1, 1), (1, 0), (1, 0)][..], CLOSED),
            ("only its second interface is left", &[(1, 1), (1, 2), (1, 2)], CLOSED),
            ("a firewall behind 1:1 NAT", &[(1, 2), (1, 0), (1, 0)], CLOSED),
            ("short losses", &[(1, 1), (1, 0), (1, 1), (1, 0)], Path::Open),
            ("the firewall is gone", &[(1, 1), (1, 0), (1, 0), (1, 1)], Path::Open),
            ("a new public address", &[(1, 2), (1, 3), (1, 3)], Path::Open),
            ("always behind a router", &[(1, 0), (1, 0), (1, 0)], Path::NoPing),
            ("moved behind a router", &[(1, 1), (2, 0), (2, 0)], Path::NoPing),
        ] {
            assert_eq!(after(surveys), path, "{what}");
        }
    }
}
