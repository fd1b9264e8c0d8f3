//! Collects facts about the host and caches them for all callers: processes, systemd units, file
//! systems and sockets.
//!
//! Ten checks that look for a process read `/proc` once, not ten times. Callers that ask during a
//! collection share its result, and so do callers within the next second. After a change to the
//! host, the facts are collected again, so that the check after a repair sees its effect. If the
//! kernel hangs, for example on a dead network mount, only one thread hangs, not one for each run.
//!
//! [`processes`], [`systemd_units`], [`filesystems`] and [`sockets`] collect the facts. `cached`
//! stores them.

pub mod addresses;
pub mod ancestors;
mod cached;
pub mod filesystems;
pub mod installed;
pub mod load;
pub mod machine;
pub mod mounts;
pub mod owner;
pub mod package_managers;
pub mod places;
pub mod processes;
mod run_memory;
pub mod service_memory;
mod service_migration;
pub mod shortage;
pub mod socket_diagnostics;
pub mod sockets;
pub mod systemd_units;

use crate::{
    HostError, HostResult,
    managers::systemd::{Systemd, UnitState},
};
use cached::Shared;
use filesystems::{Filesystem, Space};
use parking_lot::Mutex;
use processes::Process;
use protocol::document::FactKind;
use serde_json::Value;
use sockets::Socket;
use std::{
    any::{Any, TypeId},
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime},
};
use systemd_units::Unit;
use tokio::time::Instant;

pub use places::Places;

/// How long collected facts stay valid.
pub const FRESH: Duration = Duration::from_secs(1);

/// With the usual interval of a check, a new service is then found within a minute.
pub const RECENT: Duration = Duration::from_secs(25);

/// The facts, or the reason why there are none.
pub type Found<T> = Arc<HostResult<T>>;

/// Collects and caches facts. Clones share the same cache.
#[derive(Debug, Clone, Default)]
pub struct Facts(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    places: Places,
    processes: Shared<HostResult<Vec<Process>>>,
    systemd: Systemd,
    units: Shared<HostResult<Vec<Unit>>>,
    services_in_use: Shared<HostResult<Vec<Arc<UnitState>>>>,
    filesystems: Shared<HostResult<Vec<Filesystem>>>,
    sockets: Shared<HostResult<Vec<Socket>>>,
    shared: Mutex<BTreeMap<TypeId, Arc<dyn Any + Send + Sync>>>,
    paused_until: Mutex<Option<Instant>>,
    spaces: Slots<Space>,
    usages: Slots<mounts::Usage>,
    files: Slots<FileFacts>,
    /// Facts from before this time are outdated.
    changed: Mutex<Option<Instant>>,
    /// When the host was last changed, for example by a repair.
    repaired: Mutex<Option<Instant>>,
    collections: Arc<AtomicU64>,
    run_memory: run_memory::RunMemory,
    services: Arc<service_memory::ServiceMemory>,
}

/// One slot for each requested path.
type Slots<T> = Mutex<BTreeMap<PathBuf, Arc<Shared<HostResult<T>>>>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileFacts {
    pub written: SystemTime,
    pub bytes: u64,
}

impl Facts {
    /// Marks all cached facts as outdated, although nothing was changed. A site that hangs gets only one more request.
    pub fn refresh(&self) {
        *self.0.changed.lock() = Some(Instant::now());
    }

    pub fn of(places: Places) -> Self {
        Self(Arc::new(Inner { systemd: Systemd::new(places.clone()), places, ..Inner::default() }))
    }

    pub fn places(&self) -> &Places {
        &self.0.places
    }

    /// Marks all cached facts as outdated. Call this after a change to the host.
    pub fn forget(&self) {
        *self.0.repaired.lock() = Some(Instant::now());
        self.refresh();
    }

    /// Says how much longer this host is paused.
    pub fn pause_for(&self, left: Duration) {
        *self.0.paused_until.lock() = Instant::now().checked_add(left);
    }

    pub fn is_paused(&self) -> bool {
        self.0.paused_until.lock().is_some_and(|end| Instant::now() < end)
    }

    /// The times from the boot to the latest [`Self::forget`], and to the latest request for new facts.
    pub fn changed_at(&self) -> [Duration; 2] {
        let since_boot = |at: Instant| service_memory::uptime().saturating_sub(at.elapsed());
        [*self.0.repaired.lock(), self.changed()].map(|it| it.map_or(Duration::ZERO, since_boot))
    }

    pub fn systemd(&self) -> &Systemd {
        &self.0.systemd
    }

    pub fn run_memory(&self) -> &run_memory::RunMemory {
        &self.0.run_memory
    }

    pub fn services(&self) -> &Arc<service_memory::ServiceMemory> {
        &self.0.services
    }

    pub fn collections(&self) -> u64 {
        self.0.collections.load(Ordering::Relaxed)
    }

    pub async fn processes(&self) -> Found<Vec<Process>> {
        let proc = self.0.places.proc.clone();
        self.collect(&self.0.processes, FRESH, move || {
            processes::list(&proc).map_err(HostError::from)
        })
        .await
    }

    pub async fn filesystems(&self) -> Found<Vec<Filesystem>> {
        let proc = self.0.places.proc.clone();
        self.collect(&self.0.filesystems, FRESH, move || filesystems::read(&proc)).await
    }

    pub async fn sockets(&self) -> Found<Vec<Socket>> {
        let proc = self.0.places.proc.clone();
        self.collect(&self.0.sockets, FRESH, move || sockets::read(&proc)).await
    }

    pub async fn units(&self) -> Found<Vec<Unit>> {
        let facts = self.clone();
        let collect = move || async move {
            facts.0.collections.fetch_add(1, Ordering::Relaxed);
            Ok(facts.systemd().list().await?.to_vec())
        };
        or_why(self.0.units.get(FRESH, self.changed(), collect).await)
    }

    /// The services and timers that are not inactive, and all units that have failed.
    pub async fn recent_unit_states(&self) -> Found<Vec<Arc<UnitState>>> {
        let facts = self.clone();
        let collect = move || async move {
            facts.0.collections.fetch_add(1, Ordering::Relaxed);
            let is_in_use = |unit: &Unit| {
                let runs = unit.name.ends_with(".service") || unit.name.ends_with(".timer");
                unit.active == "failed" || (runs && unit.active != "inactive")
            };
            Ok(facts.systemd().known_units(is_in_use).await?)
        };
        or_why(self.0.services_in_use.get(RECENT, self.changed(), collect).await)
    }

    /// The state of a unit if it is active.
    pub async fn active_unit(&self, name: &str) -> HostResult<Option<Arc<UnitState>>> {
        Ok(Some(self.systemd().known_unit(name).await?).filter(|state| state.is_active()))
    }

    /// Shares the result of a search that takes long.
    pub async fn recent<T: Send + Sync + 'static>(
        &self,
        read: impl FnOnce() -> HostResult<T> + Send + 'static,
    ) -> Found<T> {
        self.collect(&*self.shared(), RECENT, read).await
    }

    /// Shares the result of requests.
    pub(crate) async fn no_older_than<T: Send + Sync + 'static>(
        &self,
        age_max: Duration,
        collect: impl Future<Output = HostResult<T>> + Send + 'static,
    ) -> Found<T> {
        or_why(self.shared::<Shared<_>>().get(age_max, self.changed(), || collect).await)
    }

    /// The one value of this type that all checks share.
    pub fn shared<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        let new = || -> Arc<dyn Any + Send + Sync> { Arc::new(T::default()) };
        let value = Arc::clone(self.0.shared.lock().entry(TypeId::of::<T>()).or_insert_with(new));
        value.downcast().unwrap_or_else(|_other| unreachable!("the key is its type"))
    }

    /// The sockets of the host that accept connections.
    pub async fn queues(&self) -> Found<sockets::Queues> {
        let proc = self.0.places.proc.clone();
        self.collect(&*self.shared(), FRESH, move || Ok(sockets::queues(&proc))).await
    }

    /// Returns how full the file system is that contains this path. Not cached.
    pub async fn space(&self, path: &Path) -> Found<Space> {
        let (slot, path) = (slot(&self.0.spaces, path), path.to_owned());
        self.collect(&slot, Duration::ZERO, move || filesystems::space(&path)).await
    }

    /// Like [`Self::space`], but also for a device, and with the state of the mount.
    pub async fn usage(&self, path: &Path) -> Found<mounts::Usage> {
        let (slot, path) = (slot(&self.0.usages, path), path.to_owned());
        let proc = self.0.places.proc.clone();
        self.collect(&slot, Duration::ZERO, move || mounts::usage(&proc, &path)).await
    }

    /// Returns the size and the modification time of a file. Not cached.
    pub async fn file(&self, path: &Path) -> Found<FileFacts> {
        let (slot, path) = (slot(&self.0.files, path), path.to_owned());
        self.collect(&slot, Duration::ZERO, move || file(&path)).await
    }

    /// Returns facts in the format for plugins, or an object with an `error`.
    pub async fn as_json(&self, kind: FactKind) -> Value {
        match kind {
            FactKind::Processes => json(&self.processes().await),
            FactKind::Units => json(&self.units().await),
            FactKind::Filesystems => json(&self.filesystems().await),
            FactKind::Sockets => json(&self.sockets().await),
        }
    }

    fn changed(&self) -> Option<Instant> {
        *self.0.changed.lock()
    }

    /// Collects facts on a blocking thread.
    async fn collect<T: Send + Sync + 'static>(
        &self,
        slot: &Shared<HostResult<T>>,
        fresh: Duration,
        read: impl FnOnce() -> HostResult<T> + Send + 'static,
    ) -> Found<T> {
        let count = Arc::clone(&self.0.collections);
        let collect = move || async move {
            count.fetch_add(1, Ordering::Relaxed);
            let task = tokio::task::spawn_blocking(read);
            task.await.unwrap_or_else(|error| Err(error.into()))
        };
        or_why(slot.get(fresh, self.changed(), collect).await)
    }
}

/// The name of the time zone that the C library uses, and so cron. `None` for UTC.
pub fn time_zone() -> Option<String> {
    let variable = std::env::var("TZ").ok().filter(|zone| !zone.ends_with("/etc/localtime"));
    let link = || Some(fs::read_link("/etc/localtime").ok()?.to_str()?.to_owned());
    let zone = variable.or_else(link).or_else(|| fs::read_to_string("/etc/timezone").ok())?;
    let name = zone.rsplit("zoneinfo/").next()?.trim().trim_start_matches(':');
    Some(name.to_owned()).filter(|name| (1..=64).contains(&name.len()) && !name.ends_with("UTC"))
}

fn or_why<T>(found: Option<Found<T>>) -> Found<T> {
    found.unwrap_or_else(|| Arc::new(Err(HostError::Stopping)))
}

fn slot<T>(slots: &Slots<T>, path: &Path) -> Arc<Shared<HostResult<T>>> {
    let mut slots = slots.lock();
    Arc::clone(slots.entry(path.to_owned()).or_default())
}

fn json<T: serde::Serialize>(found: &Found<Vec<T>>) -> Value {
    match found.as_ref() {
        Ok(facts) => serde_json::to_value(facts)
            .unwrap_or_else(|error| serde_json::json!({ "error": error.to_string() })),
        Err(reason) => serde_json::json!({ "error": reason.to_string() }),
    }
}

fn file(path: &Path) -> HostResult<FileFacts> {
    let found = fs::metadata(path)
        .and_then(|data| Ok(FileFacts { written: data.modified()?, bytes: data.len() }));
    found.map_err(|error| HostError::of_file(path, error))
}

#[cfg(test)]
mod tests;
