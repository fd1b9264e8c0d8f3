//! How a service or a site last worked. It is stored on the host as JSON, so a new field needs a default.

use crate::{
    ServiceId,
    deviation::{FREQUENT_GAP, RARE_GAP},
    life::{KnownRoles, SiteHistory, ports::KnownPorts},
    logged::Shape,
    rules::timers::Timers,
};
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct GoodState {
    pub(crate) roles: KnownRoles,
    pub(crate) ports: KnownPorts,
    /// Each with the time since the boot at which it was first seen.
    pub(crate) addresses: BTreeMap<SocketAddr, Duration>,
    pub(crate) errors: UsualErrors,
    pub(crate) site: SiteHistory,
    /// For a site: its web server, and an error in its log that an operator has accepted.
    pub(crate) server: ServiceId,
    pub(crate) accepted_error: String,
    pub(crate) title: String,
    /// When it has last answered our own request.
    pub(crate) answered_at: Timestamp,
    /// After the latest start, the site has answered with its own errors for long, as a sealed vault does.
    pub(crate) has_needed_help: bool,
    pub(crate) words: Option<PageWords>,
    pub(crate) routes: BTreeMap<u32, Route>,
    pub(crate) shapes: BTreeMap<Shape, Rhythm>,
    pub(crate) timers: Timers,
    pub(crate) logins: KnownLogins,
}

impl GoodState {
    /// A change of this part is stored at once. The rest changes with each visitor.
    pub(crate) fn essence(&self) -> impl Serialize {
        (
            &self.roles,
            &self.ports,
            &self.addresses,
            &self.errors,
            &self.site,
            &self.server,
            (&self.accepted_error, self.has_needed_help),
            self.words.filter(|it| it.is_steady),
        )
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct UsualErrors {
    pub(crate) is_learned: bool,
    /// Each kind, and how often it has ended by itself. The latest comes last.
    pub(crate) harmless: Vec<(u32, u8)>,
    /// These count whenever they return, until an operator accepts them.
    pub(crate) reported: BTreeSet<u32>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct KnownLogins {
    /// Digests of the addresses that it has accepted. The latest comes last.
    pub(crate) clients: Vec<Option<u32>>,
    /// When it has last kept refusing a client, although no edit explained that.
    pub(crate) noise_at: Option<Timestamp>,
}

/// The first words of a page.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct PageWords {
    pub(crate) shape: Shape,
    /// A further visit has got similar ones.
    pub(crate) is_steady: bool,
}

/// The requests of a route while it has worked.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Route {
    pub(crate) served: u32,
    pub(crate) failed: u32,
    pub(crate) served_at: Option<Timestamp>,
    /// Its outage has ended without a success, so it stays on trial.
    pub(crate) has_failed: bool,
}

/// How regularly a service logs lines of one shape, or writes its data.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Rhythm {
    /// The samples since its last long pause, and the longest time between two of them.
    pub(crate) samples: u8,
    pub(crate) gap: Duration,
    #[serde(skip)]
    pub(crate) last: Option<Duration>,
}

impl Rhythm {
    const STEADY_AFTER: u8 = 4;
    /// Work has stopped after so many of its usual gaps.
    pub(crate) const GAPS_MISSED: u32 = 3;

    pub(crate) fn add(&mut self, now: Duration) {
        let gap = self.last.map_or(Duration::ZERO, |last| now.saturating_sub(last));
        let (samples, gap) =
            if gap > RARE_GAP { (0, Duration::ZERO) } else { (self.samples, gap.max(self.gap)) };
        *self = Self { samples: Self::STEADY_AFTER.min(samples + 1), gap, last: Some(now) };
    }

    pub(crate) fn is_steady_at(&self, at: Duration) -> bool {
        self.samples >= Self::STEADY_AFTER
            && self.last.is_some_and(|last| at <= last + self.gap + FREQUENT_GAP)
    }

    pub(crate) fn is_overdue(&self, now: Duration) -> bool {
        self.last.is_some_and(|last| now >= last + self.gap * Self::GAPS_MISSED)
    }
}
