//! The calls that an undo makes: it checks its plan once more, keeps both versions, writes the files, and has them loaded.

use crate::{Changes, contract, databases, reload, restore};
use node_disk::{blocking::run_blocking, file_names::path_of};
use node_system::{
    HostError, HostResult,
    facts::{Facts, service_memory::wall_clock},
};
use protocol::types::id::IncidentId;
use protocol_changes::{Role, Undo};
use protocol_watch::Times;
use std::{path::PathBuf, time::SystemTime};

impl Changes {
    /// A further file or unit that would be loaded with this undo, although no one has asked for that.
    pub async fn other_edit(
        &self,
        facts: &Facts,
        involved: &[String],
        all: &[Undo],
    ) -> HostResult<Option<String>> {
        let times = Times { passed_at: wall_clock(), failed_at: wall_clock(), ..Times::default() };
        let investigation = self.investigation(facts, times).await?;
        let has_unit = |name: &&String| {
            let service = investigation.services.get(*name);
            service
                .is_some_and(|it| all.iter().any(|undo| it.role_of(&undo.path) == Some(Role::Unit)))
        };
        let units = Vec::from_iter(involved.iter().filter(has_unit));
        let file = investigation.other_edit(facts, involved, all.to_vec()).await?;
        if file.is_some() || units.is_empty() {
            Ok(file)
        } else {
            Ok(facts.systemd().edited_unit(&units).await?)
        }
    }

    /// The first of these paths that can't be put back exactly.
    pub async fn impossible(&self, all: &[Undo]) -> HostResult<Option<String>> {
        let (store, all) = (self.store.clone(), all.to_vec());
        let found = run_blocking(move || {
            all.into_iter().find(|undo| contract::plan(&store, undo).is_err())
        });
        Ok(found.await?.map(|undo| undo.path))
    }

    /// The first file of an earlier package or image with a replaced password that no plan has named yet.
    pub async fn find_password(&self, all: &[Undo]) -> HostResult<Option<String>> {
        let (store, all) = (self.store.clone(), all.to_vec());
        let compared = run_blocking(move || {
            let mut first = None;
            for undo in all.into_iter().filter(|it| store.found_passwords(it).is_empty()) {
                let files = restore::compare_passwords(&store, &undo)?;
                if let Some(file) = files.first() {
                    first.get_or_insert(file.clone());
                    store.note_passwords(undo, files);
                }
            }
            Ok::<_, std::io::Error>(first)
        });
        compared.await?.map_err(HostError::from)
    }

    /// The first of these paths that no longer has the version which the undo replaces.
    pub async fn changed_again(&self, all: &[Undo]) -> HostResult<Option<String>> {
        let (store, all) = (self.store.clone(), all.to_vec());
        let found =
            run_blocking(move || all.into_iter().find(|undo| !restore::is_unchanged(&store, undo)));
        Ok(found.await?.map(|undo| undo.path))
    }

    /// When the last of these paths was edited. For a removed one, the folder above it knows that.
    pub async fn edited_at(&self, all: &[Undo]) -> Option<SystemTime> {
        let mut latest = None;
        for undo in all {
            for path in path_of(&undo.path).ancestors() {
                if let Ok(file) = tokio::fs::symlink_metadata(path).await {
                    latest =
                        latest.max(Some(node_system::services::configuration::changed_at(&file)));
                    break;
                }
            }
        }
        latest
    }

    /// Saves both versions of each path, and returns the folder that has them.
    pub async fn keep_versions(&self, incident: IncidentId, all: &[Undo]) -> HostResult<PathBuf> {
        self.keep_versions_as(incident.to_string(), all).await
    }

    pub(super) async fn keep_versions_as(&self, name: String, all: &[Undo]) -> HostResult<PathBuf> {
        let (store, all) = (self.store.clone(), all.to_vec());
        let kept = run_blocking(move || store.keep_versions(&name, &all)).await;
        kept.map_err(std::io::Error::other).flatten().map_err(HostError::from)
    }

    /// Copies the files of SQLite that this undo gives to an earlier program. `folder` has its versions.
    pub async fn keep_databases(
        &self,
        all: &[Undo],
        folder: PathBuf,
    ) -> HostResult<Option<PathBuf>> {
        let (store, all) = (self.store.clone(), all.to_vec());
        let kept = run_blocking(move || {
            databases::keep(&store, &contract::databases_of(&store, &all), &folder)
        });
        kept.await?.map_err(HostError::from)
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
    ) -> HostResult<Vec<String>> {
        let (services, mut done) = (self.services(), Vec::new());
        for (name, service) in involved.iter().rev().filter_map(|name| services.get_key_value(name))
        {
            done.extend(reload::load(facts, name, service, all, edited_at).await?);
        }
        facts.forget();
        Ok(done)
    }
}
