//! A freeze, a maintenance or a pause holds back all repairs of a host. Only a maintenance also mutes its messages.
//!
//! A silence and a shadow only cover some incidents, so they are among the [`RULES`](crate::repair_rules::RULES).

use crate::Ledger;
use protocol_records::pause::{Pause, PauseSource};
use protocol_types::{
    id::{Labels, PeerId},
    refusal::Refusal,
    time::Timestamp,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HoldBack {
    /// It lasts until someone ends it.
    Freeze,
    Maintenance {
        until: Timestamp,
    },
    Pause {
        source: PauseSource,
        until: Timestamp,
    },
}

impl HoldBack {
    pub const fn of_pause((pause, until): (&Pause, Timestamp)) -> Self {
        Self::Pause { source: pause.source, until }
    }

    /// A quiet pause only delays the messages of some incidents.
    pub const fn mutes(self) -> bool {
        matches!(self, Self::Maintenance { .. })
    }

    pub const fn is_by_person(self) -> bool {
        !matches!(self, Self::Pause { source: PauseSource::Apt, .. })
    }
}

impl Ledger {
    pub fn hold_backs(&self, peer: PeerId, at: Timestamp) -> impl Iterator<Item = HoldBack> {
        let window =
            self.roster.member(peer).and_then(|it| self.maintenance((peer, &it.labels), at));
        let window = window.and_then(|it| {
            if let Refusal::Maintenance { until, .. } = it { Some(until) } else { None }
        });
        let freeze = self.frozen().map(|_| HoldBack::Freeze).into_iter();
        let pauses = self.pauses_of(peer, at).map(HoldBack::of_pause);
        freeze.chain(window.map(|until| HoldBack::Maintenance { until })).chain(pauses)
    }

    /// Whether the messages about this host are muted.
    pub fn is_muted(&self, peer: PeerId, at: Timestamp) -> bool {
        self.hold_backs(peer, at).any(HoldBack::mutes)
    }

    pub fn check_not_frozen(&self) -> Result<(), Refusal> {
        self.frozen().map_or(Ok(()), |it| {
            Err(Refusal::Frozen { since: it.since, reason: it.reason.clone() })
        })
    }

    /// The active maintenance for a host with these labels.
    pub fn maintenance(&self, (peer, labels): (PeerId, &Labels), at: Timestamp) -> Option<Refusal> {
        let started = self.windows.iter().find_map(|(name, window)| {
            let covers = window.since <= at && at < window.until && window.is_for(peer, labels);
            covers.then_some((name, window.until, &window.reason))
        });
        let (name, until, reason) = started.or_else(|| {
            self.documents().maintenances().filter(|it| it.selector.fits(labels)).find_map(|it| {
                Some((
                    &it.name,
                    protocol_formats::schedules::covers(&it.schedule, at, self.format())?,
                    &it.reason,
                ))
            })
        })?;
        Some(Refusal::Maintenance { name: name.clone(), until, reason: reason.clone() })
    }
}
