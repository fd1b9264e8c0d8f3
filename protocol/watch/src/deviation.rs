//! The ways in which a service differs from its good state.
//!
//! A deviation is confirmed when it has lasted, and is then stored. Only its rule can end it, with evidence of health. So
//! neither a restart of the agent nor a boot ends an outage.

use crate::{
    health::{Effect, Fault},
    logged::Shape,
};
use protocol_changes::earlier;
use protocol_types::{
    id::{Name, PeerId},
    time::{Now, Timestamp},
};
use serde::{Deserialize, Serialize};
use std::{net::SocketAddr, time::Duration};

/// The usual time between two samples.
pub(crate) const SAMPLE_EVERY: Duration = Duration::from_secs(10);
/// Events with longer gaps are rare. These must go on for longer, but needn't be as many.
pub(crate) const FREQUENT_GAP: Duration = Duration::from_secs(25);
pub(crate) const RARE_GAP: Duration = Duration::from_secs(90);
const RARE_LASTS: Duration = Duration::from_secs(110);
pub(crate) const EVENTS_MIN: u32 = 4;
pub(crate) const RARE_EVENTS_MIN: u32 = 3;
/// A service still logs the errors of its earlier state for this long after a load.
pub(crate) const LOADS_WITHIN: Duration = Duration::from_secs(15);
/// Without a load, events must stay away for this long.
const QUIET_MIN: Duration = Duration::from_secs(120);

/// A check on another host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Client {
    pub peer: PeerId,
    pub check: Name,
}

/// The thing that differs. If several do, a message names the first.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Signal {
    Suspended,
    #[default]
    Role,
    Port(u16),
    Queue,
    Backend(String),
    Route(u32),
    Address(SocketAddr),
    /// With the time of its edit.
    File(String, Timestamp),
    Reload,
    Error(u32),
    Line(Shape),
    Logins,
    /// These two come from the sample of the ports.
    Listener(u16),
    /// With the number of its wakeups.
    Asleep(u64),
    Answer,
    Certificate,
    Pages,
    Neighbor,
    Firewall,
    Successor,
    Content,
    Client(Client),
}

impl Signal {
    pub(crate) const fn is_of_ports(&self) -> bool {
        matches!(self, Self::Listener(_) | Self::Asleep(_))
    }

    /// Whether it only shows when a client or a job comes.
    pub(crate) const fn is_event(&self) -> bool {
        matches!(self, Self::Route(_) | Self::Error(_) | Self::Line(_) | Self::Logins | Self::Pages)
    }
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Deviation {
    pub(crate) signal: Signal,
    pub(crate) text: String,
    pub(crate) effect: Effect,
    pub(crate) is_confirmed: bool,
    /// It is only followed to be learned, or to see whether it returns.
    pub(crate) is_weak: bool,
    pub(crate) is_from_earlier_boot: bool,
    /// When this signal was last known to be good.
    pub(crate) proven_at: Timestamp,
    pub(crate) first: Duration,
    pub(crate) last: Duration,
    /// The time without an agent, or without the service, is not quiet.
    pub(crate) quiet_since: Duration,
    /// Until then, another failure or planned work has explained it.
    pub(crate) excused_at: Option<Duration>,
    pub(crate) events: u32,
    /// The samples with an event, and the longest time between two.
    pub(crate) samples: u32,
    pub(crate) gap: Duration,
    /// For requests: the latest status, the successes of this route, and the requests to all routes.
    /// For a queue, `requests` is its greatest length.
    pub(crate) status: u16,
    pub(crate) served: u32,
    pub(crate) requests: u32,
}

impl Deviation {
    pub(crate) fn add(&mut self, events: u32, now: Duration) -> &mut Self {
        self.samples = self.samples.saturating_add(u32::from(self.events == 0 || now > self.last));
        self.events = self.events.saturating_add(events);
        self.gap = self.gap.max(self.quiet_for(now));
        (self.last, self.quiet_since) = (now, now);
        self
    }

    pub(crate) fn describe(&mut self, effect: Effect, text: String) -> &mut Self {
        (self.effect, self.text) = (effect, text);
        self
    }

    pub(crate) const fn confirm_if(&mut self, is_due: bool) {
        self.is_confirmed |= is_due;
    }

    /// It must then last anew.
    pub(crate) const fn excuse(&mut self) {
        if !self.is_confirmed {
            (self.excused_at, self.events, self.samples, self.served, self.requests) =
                (Some(self.last), 0, 0, 0, 0);
        }
    }

    /// From when nothing has explained it.
    pub(crate) fn since(&self) -> Duration {
        self.excused_at.unwrap_or(self.first)
    }

    pub(crate) fn has_repeated_for(&self, time: Duration) -> bool {
        let lasted = self.last.saturating_sub(self.since());
        if self.gap <= FREQUENT_GAP + SAMPLE_EVERY {
            self.events >= EVENTS_MIN && lasted >= time
        } else {
            self.samples >= RARE_EVENTS_MIN && lasted >= time.max(RARE_LASTS)
        }
    }

    pub(crate) const fn quiet_for(&self, now: Duration) -> Duration {
        now.saturating_sub(self.quiet_since)
    }

    /// Whether its events have stayed away for clearly longer than they did while it failed. `changed` is the latest
    /// load or repair that may have cured it.
    pub(crate) fn has_ceased(&self, changed: Option<Duration>, now: Duration) -> bool {
        let is_cured = changed.is_some_and(|at| at + LOADS_WITHIN > self.last);
        let (least, gaps) = if is_cured { (FREQUENT_GAP, 2) } else { (QUIET_MIN, 5) };
        self.quiet_for(now) > least.max(self.gap.min(2 * QUIET_MIN) * gaps)
    }

    pub(crate) fn fault(&self) -> Fault {
        Fault { text: self.text.clone(), effect: self.effect }
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Deviations(pub(crate) Vec<Deviation>);

impl Deviations {
    pub(crate) fn get(&self, signal: &Signal) -> Option<&Deviation> {
        self.0.iter().find(|it| it.signal == *signal)
    }

    /// Begins it if it is new.
    pub(crate) fn of(&mut self, signal: Signal, now: Now) -> &mut Deviation {
        let place = self.0.iter().position(|it| it.signal == signal).unwrap_or(self.0.len());
        if place == self.0.len() {
            let (proven_at, at) = (earlier(now.wall, SAMPLE_EVERY), now.mono);
            self.0.push(Deviation {
                signal,
                proven_at,
                first: at,
                last: at,
                quiet_since: at,
                ..Deviation::default()
            });
        }
        &mut self.0[place]
    }

    /// For a state that each sample shows.
    pub(crate) fn see(
        &mut self,
        signal: Signal,
        effect: Effect,
        text: String,
        now: Now,
    ) -> &mut Deviation {
        self.of(signal, now).add(1, now.mono).describe(effect, text)
    }

    pub(crate) fn end(&mut self, signal: &Signal) -> Option<Deviation> {
        self.0.extract_if(.., |it| it.signal == *signal).last()
    }

    pub(crate) fn end_if(&mut self, is_over: impl Fn(&Deviation) -> bool) {
        self.0.retain(|it| !is_over(it));
    }

    pub(crate) fn confirmed(&self) -> impl Iterator<Item = &Deviation> {
        self.0.iter().filter(|it| it.is_confirmed)
    }

    /// After a start of the agent.
    pub(crate) fn resume(&mut self, has_booted: bool, now: Duration) {
        self.0.retain(|it| it.is_confirmed || (!has_booted && now < it.last + RARE_GAP));
        for one in &mut self.0 {
            one.quiet_since = now;
            if has_booted {
                (one.first, one.last, one.excused_at, one.is_from_earlier_boot) =
                    (now, now, None, true);
            }
        }
    }
}
