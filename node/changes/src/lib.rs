//! Remembers the last good state of each service, says what has changed since, and goes back to it.
//!
//! `protocol_changes` and `protocol_watch` have the rules. All copies stay on this host.
//!
//! - `loads`, `service_files`, `compose_files` and `roots` find the files of each service. `recorder`, `scan`, `identity` and
//!   `host_texts` put their versions into the `store`, and `listing` reads it.
//! - `watcher` hears through `fanotify` which `actor` writes and opens them, and `touches` sorts that.
//! - `investigation` explains a failure of the `involved` services, with `logs`, `holders`, `exhaustion` and `waits`.
//!   `inputs` records what it has read.
//!   `host_lookups` says where an address leads, and `leftovers` which file from before the boot is in the way.
//! - `lookup` answers the questions of the rules, and `file_kinds` has the guesses from names.
//! - `given` finds the environment and the arguments of a service, so that its passwords can be hidden.
//! - `local_undo` finds the way back for root's own command, and `trial` that for `hearten try`.
//! - `undoing` has the calls that an undo makes, from its last checks to the reload.
//! - `contract` computes all that an undo would touch. `exact_files` has its rules for files, and `git` asks Git.
//! - `restore` writes earlier versions with their `attributes` and `owners`, and `reload` makes the services use them.
//!   `owner_search` remembers the owners that a `chown -R` would hide, and `renames` gives a file its name back.
//! - `coverage` says in advance what could go back.
//!   `release_link`, `checkout`, `packages` and `images` take a release back, and `archives` compares the last two.
//!   `replacement` swaps a container through its `engine`, and `container_files` sorts what that has written.
//!   `package_keeper` keeps the `package_files` for dpkg, and `databases` copies files of SQLite.
//! - `updates` asks apt and dnf what they would install, and keeps held versions from unattended-upgrades.
//!   `loaded_code` says whether the services run the new versions.
//! - `unloaded` finds what the next start of a service would load for the first time, also among its `deep_files`.
//! - `description` has what the page of a service shows.
//! - `risks` looks for the faults that only a restart, a reboot or time will show.
//! - [`shortages`] follows the disks, the memory and the traffic, and frees what is short.
//! - [`lockout`] writes the firewall and the routing. [`job_quote`] chooses the part of a job's output that may leave.
//! - `folder` does the same for a program without a service manager, in the demo.

mod actor;
mod archives;
mod attributes;
mod checkout;
mod compose_files;
mod container_files;
pub mod contract;
#[cfg(test)]
mod corpus;
pub mod coverage;
mod databases;
mod deep_files;
pub mod description;
mod engine;
mod exact_files;
mod exhaustion;
mod fanotify;
mod file_kinds;
pub mod folder;
mod git;
mod given;
mod holders;
mod host_lookups;
mod host_texts;
mod identity;
mod images;
mod inputs;
mod investigation;
mod involved;
pub mod job_quote;
pub mod leftovers;
pub mod listing;
mod loaded_code;
mod loads;
pub mod local_undo;
pub mod lockout;
mod logs;
mod lookup;
mod owner_search;
mod owners;
mod package_files;
pub mod package_keeper;
mod packages;
mod recorder;
mod release_link;
mod reload;
mod renames;
mod replacement;
mod restore;
pub mod risks;
mod roots;
mod scan;
mod service_files;
pub mod shortages;
mod store;
#[cfg(test)]
mod tests;
mod touches;
pub mod trial;
mod undoing;
mod unloaded;
mod unmanaged;
pub mod updates;
mod waits;
mod watcher;

pub use folder::WatchedFolder;
pub use holders::mount_of;
pub use investigation::Symptom;
pub use protocol_changes::{
    Basis, Coverage, Diagnosis, Difference, HostNames, LocalUndo, Outlook, TimelineEvent, Undo,
    UndoItem, UndoPreview, UndoRequest, comparison, earlier, loads_text, log_quote::last_words,
};
pub use protocol_watch::{Explanation, shortage};
pub use store::Store;
pub use unloaded::unloaded_edit;

use given::Runs;
use host_texts::HostTexts;
use investigation::Investigation;
use lookup::Lookup;
use node_disk::blocking::run_blocking;
use node_system::{
    HostError, HostResult,
    facts::{
        FRESH, Facts,
        service_memory::{uptime, wall_clock},
    },
    managers::engines,
    secrets::{Mask, passwords::KnownPasswords},
};
use parking_lot::Mutex;
use protocol::types::{id::Name, time::Timestamp};
use protocol_changes::{History, Passwords, Services};
use protocol_watch::{Times, Watch};
use recorder::Recorder;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};
use store::HISTORY;

/// The age of a time in the record.
pub fn age_of(at: Timestamp) -> Duration {
    wall_clock().since(at)
}

#[derive(Debug)]
pub struct Changes {
    store: Store,
    private: Vec<PathBuf>,
    recorder: Arc<tokio::sync::Mutex<Recorder>>,
    texts: tokio::sync::Mutex<HostTexts>,
    /// A scan works on a copy of the services, so scans take turns.
    recording: tokio::sync::Mutex<()>,
    runs: Mutex<Runs>,
    /// With the time of the stored history that it shows.
    timeline: Mutex<(Option<SystemTime>, Vec<TimelineEvent>)>,
    coverage: Mutex<coverage::KnownCoverage>,
    /// The passwords of all services.
    pub known_passwords: KnownPasswords,
    pub shortages: Arc<shortages::Shortages>,
}

impl Changes {
    /// The `private` paths are never read.
    pub fn open(data: &Path, facts: &Facts, mut private: Vec<PathBuf>) -> Self {
        let store = Store::with(data, Arc::clone(facts.services()));
        private.push(data.to_owned());
        let recorder = Recorder::open(&store, "/etc");
        Self {
            recorder: Arc::new(recorder.into()),
            recording: tokio::sync::Mutex::default(),
            shortages: shortages::Shortages::open(store.clone()).into(),
            store,
            private,
            texts: tokio::sync::Mutex::default(),
            runs: Mutex::default(),
            timeline: Mutex::default(),
            coverage: Mutex::default(),
            known_passwords: KnownPasswords::default(),
        }
    }

    /// Completes what an earlier agent was writing or swapping. Call it before the first scan.
    pub async fn finish_undo(&self) {
        let store = self.store.clone();
        let finished = run_blocking(move || restore::finish(&store)).await;
        if let Err(error) = finished.map_err(std::io::Error::other).flatten() {
            tracing::error!(%error, "an interrupted undo could not be completed; `changes/undone` has both versions");
        }
    }

    /// Looks for changes. A host on which no service is watched records none.
    pub async fn record(&self, facts: &Facts) -> HostResult<()> {
        let _turn = self.recording.lock().await;
        self.scan(facts, false).await.map(drop)
    }

    /// Like [`Self::record`], but it waits for a service that has only just started or reloaded. Fails unless all is on the disk.
    pub async fn record_all(&self, facts: &Facts) -> HostResult<()> {
        let loaded = facts.services().ask(|it| it.latest_loads(None, uptime())).changed;
        tokio::time::sleep((loaded + loads::RUNS_FOR).saturating_sub(uptime())).await;
        self.record(facts).await?;
        self.is_saved().await
    }

    /// Fails unless the latest scan is on the disk.
    pub async fn is_saved(&self) -> HostResult<()> {
        match self.recorder.lock().await.has_warned {
            true => {
                Err("its files could not be recorded: see the log of its agent".to_owned().into())
            }
            false => Ok(()),
        }
    }

    /// During a failure, it doesn't learn new services, and always returns the history.
    async fn scan(&self, facts: &Facts, is_failure: bool) -> HostResult<Option<History>> {
        let (mut services, mut texts) =
            (self.recorder.lock().await.services.clone(), BTreeMap::new());
        if !is_failure && !facts.services().ask(Watch::is_empty) {
            let mut given = Vec::new();
            texts = loads::update(&mut services, &mut given, facts, &self.private).await?;
            // Sites come and go with a start or a reload.
            if !given.is_empty()
                && let Ok(found) = Box::pin(node_system::sites::all(facts)).await.as_ref()
            {
                self.runs.lock().sites.names =
                    found.sites.iter().filter_map(|it| it.name.clone()).collect();
            }
            for (name, run) in given {
                self.runs.lock().record(&name, run);
            }
        }
        if services.is_empty() {
            return Ok(None);
        }
        if is_failure && services.values().any(|it| it.is_container) {
            // A deploy may have replaced them since the last scan.
            let all = engines::listing::all(facts, FRESH).await;
            texts = loads::definitions(all.as_ref().as_ref()?, |name| services.contains_key(name));
        }
        texts.extend(self.texts.lock().await.read(facts, is_failure).await);
        let mut recorder = Arc::clone(&self.recorder).lock_owned().await;
        let (store, private) = (self.store.clone(), self.private.clone());
        let (runs, known) = (self.runs.lock().clone(), self.known_passwords.clone());
        let scanning = run_blocking(move || {
            recorder.listen();
            if is_failure {
                recorder.hurry()
            } else {
                recorder.replace_services(services)
            }
            // A start must know of a new load, and must not wait for the walk.
            store.tell_services(&recorder.services);
            let history = recorder.scan(&store, texts, &private, wall_clock());
            store.tell_services(&recorder.services);
            if let Some(history) = &history {
                let (all, host) = (&recorder.services, Lookup(&store, &recorder.services));
                known.replace(&Passwords::with_given(
                    history,
                    &Vec::from_iter(all.values()),
                    &runs.all(),
                    &host,
                ));
            }
            history.or_else(|| is_failure.then(|| store.load(HISTORY)))
        });
        scanning.await.map_err(HostError::from)
    }

    fn services(&self) -> Services {
        self.store.services()
    }

    pub const fn store(&self) -> &Store {
        &self.store
    }

    /// With `is_thorough`, it also searches a full disk, which can take two seconds.
    pub async fn investigate(
        &self,
        facts: &Facts,
        symptom: Symptom,
        is_thorough: bool,
    ) -> HostResult<Explanation> {
        if let Some(path) = &symptom.disk {
            return Box::pin(self.shortages.explain_disk(facts, path)).await;
        } else if symptom.is_of_memory {
            return Box::pin(self.shortages.explain_memory(facts)).await;
        }
        let check = Name::parse_derived(&symptom.check).ok();
        let now = wall_clock();
        let times = check.and_then(|check| facts.services().ask(|it| it.times(&check, now)));
        let times = times.unwrap_or(Times { passed_at: now, failed_at: now, ..Times::default() });
        let investigation =
            Investigation { symptom, is_thorough, ..self.investigation(facts, times).await? };
        let sites = node_system::sites::all(facts).await;
        let routes = run_blocking(move || {
            let all = sites.as_ref().iter().flat_map(|it| &it.sites);
            let names = all.clone().filter_map(|it| it.name.clone()).collect();
            (Vec::from_iter(all.map(node_system::sites::route::route_of)), names)
        });
        let (routes, names) = routes.await?;
        let involved = investigation.involved(facts, &routes).await;
        self.recorder.lock().await.record_tries(&involved);
        let runs = self
            .with_latest_runs(facts, involved.iter().map(|one| one.name.clone()).collect())
            .await;
        investigation.explain((facts, &self.shortages), involved, (routes, names), &runs).await
    }

    /// Describes the changes and failures of the services on a port, for a client on another host. It may be empty.
    ///
    /// The ages are those of the client's last pass, of its first failure, and of the oldest change that matters.
    ///
    /// Also returns the service whose change could be undone.
    pub async fn for_client(
        &self,
        facts: &Facts,
        port: Option<u16>,
        ages: [Duration; 3],
        hangs: bool,
    ) -> HostResult<(String, Option<String>)> {
        let [passed_at, failed_at, since] = ages.map(loads::before_now);
        let times = Times { passed_at, failed_at, ..Times::default() };
        let mut investigation = self.investigation(facts, times).await?;
        investigation.symptom.hangs = hangs;
        let runs = self.runs.lock().clone();
        investigation.for_client(facts, port, since, &runs).await
    }

    /// Looks at the recorded settings, without secrets. `names` are those of hosts, and their addresses.
    pub async fn compare<T: Send + 'static>(
        &self,
        (key, names, secrets): (u64, BTreeSet<String>, Mask),
        look: impl FnOnce(&comparison::Comparison<'_>) -> T + Send + 'static,
    ) -> HostResult<T> {
        let (services, store) = (self.services(), self.store.clone());
        let runs = self.runs.lock().clone();
        let looking = run_blocking(move || {
            let (history, host) = (&store.load(HISTORY), &Lookup(&store, &services));
            let passwords = &Passwords::with_given(
                history,
                &Vec::from_iter(services.values()),
                &runs.all(),
                host,
            );
            look(&comparison::Comparison {
                history,
                services: &services,
                host,
                mask: &|line| secrets.redact(&passwords.hide(line)).into(),
                names: &names,
                key,
            })
        });
        looking.await.map_err(HostError::from)
    }

    /// The latest events, newest first. It doesn't wait for a scan.
    pub async fn timeline(&self) -> HostResult<Vec<TimelineEvent>> {
        let ((made_from, known), store) = (self.timeline.lock().clone(), self.store.clone());
        let read = run_blocking(move || {
            let saved_at = store.saved_at();
            if saved_at == made_from {
                return (saved_at, known);
            }
            let (history, services): (History, _) = (store.load(HISTORY), store.services());
            (saved_at, history.timeline(&services, &Lookup(&store, &services)))
        });
        let (saved_at, events) = read.await?;
        *self.timeline.lock() = (saved_at, events.clone());
        Ok(events)
    }

    async fn investigation(
        &self,
        facts: &Facts,
        Times { well_since, failed_before_at, passed_at, failed_at }: Times,
    ) -> HostResult<Investigation> {
        let history = self.scan(facts, true).await?.unwrap_or_default();
        let recorder = self.recorder.lock().await;
        Ok(Investigation {
            store: self.store.clone(),
            history,
            services: recorder.services.clone(),
            sizes: recorder.sizes.clone(),
            symptom: Symptom::default(),
            well_since,
            logs_since: Timestamp::default(),
            last_outage: failed_before_at.map(|began| [began, well_since]),
            passed_at,
            failed_at,
            is_thorough: false,
            logs: Mutex::default(),
            pids: Mutex::default(),
        })
    }

    async fn with_latest_runs(&self, facts: &Facts, names: Vec<String>) -> Runs {
        let services = self.services();
        for name in names {
            let service = services.get(&name).cloned().unwrap_or_default();
            let run = loads::latest_run(facts, &name, service, &self.private).await;
            if run.is_some_and(|run| self.runs.lock().record(&name, run)) {
                self.recorder.lock().await.forget_fingerprint();
            }
        }
        self.runs.lock().clone()
    }

    /// The passwords that these services may have. Their logs may show them.
    pub async fn passwords(&self, facts: &Facts, names: Vec<String>) -> HostResult<Passwords> {
        let services = self.services();
        let with_type = |name: String| {
            let unit = format!("{name}.service");
            if name.contains('.') || services.contains_key(&name) {
                vec![name]
            } else {
                vec![name, unit]
            }
        };
        let names = Vec::from_iter(BTreeSet::from_iter(names.into_iter().flat_map(with_type)));
        let runs = self.with_latest_runs(facts, names.clone()).await;
        let (history, store) =
            (self.scan(facts, true).await?.unwrap_or_default(), self.store.clone());
        let find = run_blocking(move || {
            let own = Vec::from_iter(names.iter().filter_map(|name| services.get(name)));
            let given =
                Vec::from_iter(names.iter().flat_map(|name| runs.of(name)).chain([&runs.sites]));
            Passwords::with_given(&history, &own, &given, &Lookup(&store, &services))
        });
        find.await.map_err(HostError::from)
    }

    fn known_service(&self, name: &str) -> Option<protocol_changes::Service> {
        self.store.memory().ask(|it| it.files_of(name).cloned())
    }
}
