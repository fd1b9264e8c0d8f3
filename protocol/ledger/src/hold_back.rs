//! The ways in which people hold back repairs: what holds this back, until when, and does it mute?
//!
//! An ignored service needs none of them, because it has no check, and so no incident.

use crate::{Ledger, incident::Incident, pauses::rules::not_paused};
use protocol_documents::Mode;
use protocol_records::pause::{Pause, PauseSource};
use protocol_types::{
    id::{Labels, PeerId},
    refusal::Refusal,
    time::Timestamp,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HoldBack {
    Freeze,
    /// The mode of a runbook.
    Shadow,
    Maintenance,
    /// It covers the incidents with certain labels.
    Silence,
    Pause,
}

/// A hold-back that covers a whole host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HostHold {
    pub by: HoldBack,
    /// `None` if it lasts until someone ends it.
    pub until: Option<Timestamp>,
    pub is_by_person: bool,
}

impl HoldBack {
    const ALL: [Self; 5] =
        [Self::Freeze, Self::Shadow, Self::Maintenance, Self::Silence, Self::Pause];

    /// A quiet pause only delays the messages of some incidents.
    pub const fn mutes(self) -> bool {
        matches!(self, Self::Maintenance | Self::Silence)
    }

    /// Refuses the next step of an incident that it covers. The refusal says until when.
    pub fn permits(
        self,
        ledger: &Ledger,
        incident: &Incident,
        at: Timestamp,
    ) -> Result<(), Refusal> {
        let refusal = match self {
            Self::Freeze => return ledger.check_not_frozen(),
            Self::Pause => return not_paused(ledger, incident, at),
            Self::Shadow => {
                let step = incident.next_step().filter(|_| incident.is_shadowed());
                step.map(|it| Refusal::Shadow { step: it.name.clone() })
            }
            Self::Maintenance => {
                let of_level = incident.next_step().and_then(|step| step.level.as_ref()?.target);
                let hosts = [incident.peer].into_iter().chain(of_level);
                let mut hosts = hosts.filter_map(|peer| ledger.roster.current_or_former(peer));
                hosts.find_map(|it| ledger.maintenance((it.info().id, &it.labels), at))
            }
            Self::Silence => ledger.silenced(incident, at),
        };
        refusal.map_or(Ok(()), Err)
    }
}

impl HostHold {
    pub const fn of_pause((pause, until): (&Pause, Timestamp)) -> Self {
        let is_by_person = !matches!(pause.source, PauseSource::Apt);
        Self { by: HoldBack::Pause, until: Some(until), is_by_person }
    }
}

impl Incident {
    pub(crate) fn is_shadowed(&self) -> bool {
        self.plan.as_ref().is_some_and(|plan| plan.mode == Mode::Shadow)
    }
}

impl Ledger {
    pub fn hold_backs(&self, peer: PeerId, at: Timestamp) -> impl Iterator<Item = HostHold> {
        let hold = |by, until| HostHold { by, until, is_by_person: true };
        let window =
            self.roster.member(peer).and_then(|it| self.maintenance((peer, &it.labels), at));
        let window = window.and_then(|it| {
            let Refusal::Maintenance { until, .. } = it else { return None };
            Some(hold(HoldBack::Maintenance, Some(until)))
        });
        let freeze = self.frozen().map(|_| hold(HoldBack::Freeze, None));
        freeze.into_iter().chain(window).chain(self.pauses_of(peer, at).map(HostHold::of_pause))
    }

    /// Whether the messages about this host are muted.
    pub fn is_muted(&self, peer: PeerId, at: Timestamp) -> bool {
        self.hold_backs(peer, at).any(|it| it.by.mutes())
    }

    /// Refuses an incident whose messages are muted.
    pub(crate) fn check_not_muted(
        &self,
        incident: &Incident,
        at: Timestamp,
    ) -> Result<(), Refusal> {
        let mut muting = HoldBack::ALL.into_iter().filter(|it| it.mutes());
        muting.try_for_each(|it| it.permits(self, incident, at))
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
