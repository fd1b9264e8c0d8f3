//! The watcher of one host.

mod checked;
mod examined;
mod handle;
mod queries;
mod sampled;

pub use queries::Follows;

use crate::{
    GoodState, ServiceId, Told,
    life::{ServiceHistory, Titles},
    outage,
    results::{Check, Latest, Results},
    rules::state::Service,
};
use protocol_changes::UselessUndos;
use protocol_types::{
    healing::Cure,
    id::Name,
    time::{Now, Timestamp},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Containers and instances of units come and go.
const KEPT_MAX: usize = 8_192;
/// Counts and times are stored this often, and twice soon after a load. So a crash of the agent makes no good load a suspect.
const SAVE_EVERY: Duration = Duration::from_secs(1_800);
const SAVE_AFTER_LOAD: Duration = Duration::from_secs(40);

/// Stored on the host as JSON, so a new field needs a default.
///
/// Only [`Self::handle`] changes it. The other methods say what to sample, and what is known about a failure.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Watch {
    pub(crate) services: BTreeMap<ServiceId, Service>,
    pub(crate) checks: Results,
    told: Told,
    useless: UselessUndos,
    outages: u64,
    /// When the stored state was found damaged, and the name of its file.
    loss: Option<(Timestamp, String)>,
    /// How many start programs run, and when the latest one has ended.
    #[serde(skip)]
    pub(crate) launches: (usize, Option<Duration>),
    #[serde(skip)]
    titles: Titles,
    #[serde(skip)]
    is_unsaved: bool,
    #[serde(skip)]
    saved_at: Duration,
    #[serde(skip)]
    loaded_at: Duration,
}

impl Watch {
    /// `failures` has the last pass and the first failure of each failing check.
    pub fn knowing(
        services: BTreeMap<ServiceId, GoodState>,
        failures: BTreeMap<Name, (Timestamp, Timestamp)>,
    ) -> Self {
        let services =
            services.into_iter().map(|(key, good)| (key, Service { good, ..Service::default() }));
        let checks = failures.into_iter().map(|(name, (passed_at, failed_at))| {
            (
                name,
                Check {
                    proven_at: Some(passed_at),
                    failed_at: Some(failed_at),
                    ..Check::default()
                },
            )
        });
        Self {
            services: services.collect(),
            checks: Results(checks.collect()),
            is_unsaved: true,
            ..Self::default()
        }
    }

    pub fn after_damage(at: Timestamp, file: String) -> Self {
        Self { loss: Some((at, file)), is_unsaved: true, ..Self::default() }
    }

    /// Adds what releases up to 0.5.0 have kept in further places.
    pub fn with_parts(
        mut self,
        lives: BTreeMap<ServiceId, ServiceHistory>,
        files: protocol_changes::Services,
        (told, useless): (Told, UselessUndos),
    ) -> Self {
        for (id, life) in lives {
            self.services.entry(id).or_default().life = life;
        }
        files.into_iter().for_each(|(name, it)| self.record_files(&name, Some(it)));
        Self { told, useless, is_unsaved: true, ..self }
    }

    fn repaired(&mut self, check: &Name, now: Now) {
        let Some(own) = self.checks.0.get(check) else { return };
        let parts =
            self.checks.0.values().filter(|it| it.outage.is_some() && it.outage == own.outage);
        for id in parts.chain([own]).filter_map(|it| it.id.clone()) {
            self.services.entry(id).and_modify(|it| it.recent.repaired_at = Some(now.mono));
        }
        let outage = own.outage.filter(|_| own.cause.change.is_some());
        for one in self.checks.0.values_mut().filter(|it| outage.is_some() && it.outage == outage) {
            one.past.record_try(Cure::Undo, now.wall, one.failed_at);
        }
        // A further part of the outage may still be unconfirmed. Its errors from before must not count as harm.
        for Service { deviations, recent, .. } in self.services.values_mut() {
            if deviations.0.iter().any(|it| it.events > 0 && !it.is_confirmed && !it.is_weak) {
                recent.repaired_at = Some(now.mono);
            }
        }
    }

    /// Whether the state must be stored now.
    fn take_unsaved(&mut self, now: Duration) -> bool {
        let every = if self.saved_at < self.loaded_at + 2 * SAVE_AFTER_LOAD {
            SAVE_AFTER_LOAD
        } else {
            SAVE_EVERY
        };
        let is_due = std::mem::take(&mut self.is_unsaved) || now >= self.saved_at + every;
        self.saved_at = if is_due { now } else { self.saved_at };
        is_due
    }

    fn resume(&mut self, has_booted: bool, now: Now) {
        for (id, Service { life, good, deviations, .. }) in &mut self.services {
            if has_booted {
                *life = life.after_reboot();
            }
            life.record_agent_start();
            deviations.resume(has_booted, now.mono);
            good.addresses.values_mut().filter(|_| has_booted).for_each(|at| *at = Duration::ZERO);
            for at in [Duration::ZERO, now.mono].into_iter().filter(|_| !good.title.is_empty()) {
                self.titles.record(&id.name, &good.title, at);
            }
        }
        self.checks
            .0
            .values_mut()
            .for_each(|it| it.has_booted |= has_booted && it.failed_at.is_some());
        self.is_unsaved |= has_booted && !self.services.is_empty();
        self.saved_at = now.mono;
    }

    pub(crate) fn latest_of(&mut self, check: &Name, now: Now) -> &mut Latest {
        let own = self.checks.0.entry(check.clone()).or_default();
        own.seen_at = now.wall;
        &mut own.latest
    }

    pub(crate) fn change_history<T>(
        &mut self,
        id: &ServiceId,
        now: Now,
        change: impl FnOnce(&mut ServiceHistory) -> T,
    ) -> T {
        let service = self.services.entry(id.clone()).or_default();
        let before = service.life.essence();
        let result = change(&mut service.life);
        self.is_unsaved |= service.life.essence() != before;
        service.seen_at = now.wall;
        result
    }

    /// Forgets a service that people would miss. The survey then names it for a while.
    pub(crate) fn uninstall(&mut self, id: &ServiceId, now: Now) {
        if self.history(id).expected.should_run {
            self.forget(id, Some(now.wall), now);
        }
    }

    /// If it returns, it may have other processes and ports.
    pub(crate) fn forget(&mut self, id: &ServiceId, uninstalled_at: Option<Timestamp>, now: Now) {
        self.change_history(id, now, |it| {
            it.expected.forget();
            it.expected.uninstalled_at = uninstalled_at;
        });
        self.services
            .entry(id.clone())
            .and_modify(|it| (it.good.roles, it.good.ports) = Default::default());
    }

    /// The survey names a site that has answered, and has left the settings of its server.
    fn follow_sites(&mut self, urls: &BTreeSet<String>, servers: &BTreeSet<String>, now: Now) {
        for (id, site) in self.services.iter_mut().filter(|it| it.1.good.site.normal.is_some()) {
            let gone_at = &mut site.life.expected.uninstalled_at;
            let before = *gone_at;
            if urls.contains(&id.name) {
                *gone_at = None;
            } else if servers.contains(&site.good.server.name) {
                gone_at.get_or_insert(now.wall);
            }
            self.is_unsaved |= *gone_at != before;
        }
    }

    /// A scan only knows the name. Among containers of two engines, it has found the one that runs.
    fn record_files(&mut self, name: &str, files: Option<protocol_changes::Service>) {
        let is_container = files.as_ref().map(|it| it.is_container);
        let fits = |id: &ServiceId| is_container.is_none_or(|it| it == id.is_container());
        let known = self.named(name).filter(|it| fits(it.0));
        let known = known.max_by_key(|(_, it)| (it.files.is_some(), it.life.was_seen_running));
        let id = known.map_or_else(|| name.into(), |it| it.0.clone());
        for other in Vec::from_iter(self.named(name).map(|it| it.0.clone())) {
            self.services.entry(other).and_modify(|it| it.files = None);
        }
        if let Some(files) = files {
            let service = self.services.entry(id).or_default();
            service.seen_at = service.seen_at.max(files.seen_at);
            service.files = Some(files);
        }
    }

    fn change_check<T>(&mut self, name: &Name, change: impl FnOnce(&mut Check) -> T) -> T {
        let essence = |all: &Results| {
            all.0
                .get(name)
                .map(|it| (it.failed_at, it.outage, it.cause.clone()))
                .unwrap_or_default()
        };
        forget_oldest(&mut self.checks.0, |it| it.seen_at);
        let before = essence(&self.checks);
        let result = change(self.checks.0.entry(name.clone()).or_default());
        outage::assign(&mut self.checks, name, &mut self.outages);
        self.is_unsaved |= essence(&self.checks) != before;
        result
    }
}

fn forget_oldest<K: Ord + Clone, V>(all: &mut BTreeMap<K, V>, seen_at: impl Fn(&V) -> Timestamp) {
    if all.len() > KEPT_MAX
        && let Some(oldest) =
            all.iter().min_by_key(|(_, it)| seen_at(it)).map(|(key, _)| key.clone())
    {
        all.remove(&oldest);
    }
}
