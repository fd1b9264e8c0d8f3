//! Remembers the last good state of each service, says what has changed since, and goes back to it.
//!
//! `protocol_changes` has the rules. All copies stay on this host.
//!
//! - `loads` and `service_files` find the files of each service. `recorder`, `scan` and `host_texts` put their
//!   versions into the `store`, and `listing` reads it.
//! - `investigation` explains a failure, with `logs` and `holders`. `incidents` remembers the result.
//! - `restore` writes earlier versions, and `reload` makes the services use them.
//! - `access` keeps other users from directing any of this.
//! - `folder` does the same for a program without a service manager, in the demo.

mod access;
mod folder;
mod holders;
mod host_texts;
mod incidents;
mod investigation;
pub mod listing;
mod loads;
mod logs;
mod recorder;
mod reload;
mod restore;
mod scan;
mod service_files;
mod store;
#[cfg(test)]
mod tests;

pub use folder::WatchedFolder;
pub use holders::what_fills_disk;
pub use investigation::{Explanation, Symptom};
pub use protocol_changes::{Diagnosis, Difference, Undo};
pub use store::Store;

use crate::system::{Facts, service_memory::wall_clock};
use host_texts::HostTexts;
use incidents::Incidents;
use investigation::Investigation;
use node_disk::blocking::run_blocking;
use parking_lot::Mutex;
use protocol::{
    internal::Server,
    types::{id::IncidentId, time::Timestamp},
};
use protocol_changes::{History, Passwords, Services};
use recorder::Recorder;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};
use store::{HISTORY, INCIDENTS, Lookup};

/// An edit is tested after it has rested for this long. Until then, someone may still work on it.
const EDIT_RESTS: Duration = Duration::from_secs(300);

#[derive(Debug)]
pub struct Changes {
    store: Store,
    private: Vec<PathBuf>,
    recorder: Arc<tokio::sync::Mutex<Recorder>>,
    texts: tokio::sync::Mutex<HostTexts>,
    incidents: Mutex<Incidents>,
    /// The servers that each service uses. This is a copy, because a check must not wait for a scan.
    servers: Mutex<BTreeMap<String, BTreeSet<Server>>>,
    /// The time of the latest edit that was tested, for each service.
    tested: Mutex<BTreeMap<String, Timestamp>>,
}

impl Changes {
    /// The `private` paths are never read.
    pub fn open(data: &Path, mut private: Vec<PathBuf>) -> Self {
        let store = Store::of(data);
        private.push(data.to_owned());
        Self {
            recorder: Arc::new(Recorder::open(&store, "/etc").into()),
            incidents: Mutex::new(store.load(INCIDENTS)),
            store,
            private,
            texts: tokio::sync::Mutex::default(),
            servers: Mutex::default(),
            tested: Mutex::default(),
        }
    }

    /// Looks for changes. A host on which no service is watched records none.
    pub async fn record(&self, facts: &Facts) -> Result<(), String> {
        self.scan(facts, false).await?;
        let unsaved = {
            let mut incidents = self.incidents.lock();
            std::mem::take(&mut incidents.is_changed).then(|| incidents.clone())
        };
        let Some((incidents, store)) = unsaved.zip(Some(self.store.clone())) else { return Ok(()) };
        let saved = run_blocking(move || store.save(INCIDENTS, &incidents)).await;
        saved.map_err(std::io::Error::other).flatten().map_err(|error| {
            self.incidents.lock().is_changed = true;
            error.to_string()
        })
    }

    /// During a failure, it doesn't learn new services, and always returns the history.
    async fn scan(&self, facts: &Facts, is_failure: bool) -> Result<Option<History>, String> {
        let (mut services, mut texts) = (self.services().await, BTreeMap::new());
        if !is_failure && !facts.services().is_empty() {
            texts = loads::update(&mut services, facts, &self.private).await?;
            *self.servers.lock() =
                services.iter().map(|(name, one)| (name.clone(), one.servers())).collect();
        }
        if services.is_empty() {
            return Ok(None);
        }
        texts.extend(self.texts.lock().await.read(facts, is_failure).await);
        let mut recorder = Arc::clone(&self.recorder).lock_owned().await;
        let (store, private) = (self.store.clone(), self.private.clone());
        let scanning = run_blocking(move || {
            if !is_failure {
                recorder.services = services;
            }
            let history = recorder.scan(&store, texts, &private, wall_clock());
            history.or_else(|| is_failure.then(|| store.load(HISTORY)))
        });
        scanning.await.map_err(|error| error.to_string())
    }

    async fn services(&self) -> Services {
        self.recorder.lock().await.services.clone()
    }

    pub fn record_pass(&self, check: &str) {
        self.incidents.lock().record_pass(check, wall_clock());
    }

    pub fn record_failure(&self, check: &str) {
        self.incidents.lock().record_failure(check, wall_clock());
    }

    /// With `is_thorough`, it also searches a full disk, which can take two seconds.
    pub async fn investigate(
        &self,
        facts: &Facts,
        symptom: Symptom,
        is_thorough: bool,
    ) -> Result<Explanation, String> {
        let (passed_at, failed_at) =
            self.incidents.lock().record_failure(&symptom.check, wall_clock());
        let history = self.scan(facts, true).await?.unwrap_or_default();
        let (services, sizes) = {
            let recorder = self.recorder.lock().await;
            (recorder.services.clone(), recorder.sizes.clone())
        };
        let store = self.store.clone();
        let investigation = Investigation {
            store,
            history,
            services,
            sizes,
            symptom,
            passed_at,
            failed_at,
            is_thorough,
        };
        investigation.explain(facts).await
    }

    /// The passwords in the files of these services. Their logs may have them.
    pub async fn passwords(&self, facts: &Facts, names: Vec<String>) -> Result<Passwords, String> {
        let Some(history) = self.scan(facts, true).await? else { return Ok(Passwords::default()) };
        let (services, store) = (self.services().await, self.store.clone());
        let find = run_blocking(move || {
            let own = names.iter().filter_map(|name| {
                services.get(name).or_else(|| services.get(&format!("{name}.service")))
            });
            Passwords::of(&history, &Vec::from_iter(own), &Lookup(&store, &services))
        });
        find.await.map_err(|error| error.to_string())
    }

    /// Where a service has listened while it worked.
    pub async fn ports_of(&self, service: &str) -> BTreeSet<u16> {
        let recorder = self.recorder.lock().await;
        recorder.services.get(service).map(|it| it.ports.clone()).unwrap_or_default()
    }

    pub fn servers_of(&self, service: &str) -> BTreeSet<Server> {
        self.servers.lock().get(service).cloned().unwrap_or_default()
    }

    /// The cause that was last reported for this incident.
    pub fn explanation(&self, incident: IncidentId) -> Option<Explanation> {
        self.incidents.lock().explanation(incident.0)
    }

    pub fn remember(&self, incident: IncidentId, explanation: &Explanation) {
        self.incidents.lock().explain(incident.0, explanation);
    }

    /// The first of these paths that no longer has the version which the undo replaces.
    pub async fn changed_again(&self, all: &[Undo]) -> Result<Option<String>, String> {
        let all = all.to_vec();
        let found = run_blocking(move || all.into_iter().find(|undo| !restore::is_unchanged(undo)));
        Ok(found.await.map_err(|error| error.to_string())?.map(|undo| undo.path))
    }

    /// When the last of these paths was edited. `None` if all were removed.
    pub async fn edited_at(&self, all: &[Undo]) -> Option<SystemTime> {
        let mut latest = None;
        for undo in all {
            let file = tokio::fs::symlink_metadata(&undo.path).await.ok();
            latest = latest.max(file.map(|file| crate::services::configuration::changed_at(&file)));
        }
        latest
    }

    /// Saves both versions of each path, and returns the folder that has them.
    pub async fn keep_versions(
        &self,
        incident: IncidentId,
        all: &[Undo],
    ) -> Result<PathBuf, String> {
        let (store, all) = (self.store.clone(), all.to_vec());
        let kept = run_blocking(move || store.keep_versions(&incident.to_string(), &all)).await;
        kept.map_err(std::io::Error::other).flatten().map_err(|error| error.to_string())
    }

    /// Returns the paths that it has replaced, and the error that has stopped it.
    pub async fn restore(&self, all: &[Undo]) -> (Vec<Undo>, Option<String>) {
        let (store, wanted) = (self.store.clone(), all.to_vec());
        let result = run_blocking(move || restore::all(&store, &wanted)).await;
        let (done, error) = result.unwrap_or_else(|error| (all.len(), Some(error.to_string())));
        (all[..done].to_vec(), error)
    }

    /// Reloads or restarts the services that have these paths, and starts those that have failed. Dependencies come
    /// first. Returns what it has done.
    pub async fn load(
        &self,
        facts: &Facts,
        involved: &[String],
        all: &[Undo],
        edited_at: Option<SystemTime>,
    ) -> Result<Vec<String>, String> {
        let (services, mut done) = (self.services().await, Vec::new());
        for (name, service) in involved.iter().rev().filter_map(|name| services.get_key_value(name))
        {
            done.extend(reload::load(facts, name, service, all, edited_at).await?);
        }
        facts.forget();
        Ok(done)
    }

    /// Tests the edits that running services have not loaded yet, each once. Returns a warning for each bad one.
    pub async fn invalid_edits(&self, facts: &Facts) -> Result<Vec<String>, String> {
        let (pending, mut warnings) = (self.recorder.lock().await.pending.clone(), Vec::new());
        for (name, (at, subject)) in
            pending.into_iter().filter(|(_, (at, _))| wall_clock().since(*at) >= EDIT_RESTS)
        {
            if self.tested.lock().insert(name.clone(), at) == Some(at) {
                continue;
            }
            let Some(service) = self.services().await.remove(&name).filter(|it| !it.is_container)
            else {
                continue;
            };
            if facts.active_unit(&name, Duration::ZERO).await?.is_some()
                && let Some(error) = reload::test(facts, &name, &service).await?
            {
                warnings.push(format!("{name} still runs, but would not start again: {error}. The last file that changed is {subject}."));
            }
        }
        Ok(warnings)
    }
}
