//! Finds what the next start of a service would load for the first time.
//!
//! A start after a crash must not wait. So this only reads the inodes of the service's own files, and turns to the record
//! if one of them is newer than the last good load.

use crate::{
    Changes, deep_files,
    file_kinds::is_packaged,
    identity,
    loads::{self, before_now},
    lookup::Lookup,
    packages,
    scan::{Walk, time_of},
    service_files,
    store::HISTORY,
};
use node_disk::{
    blocking::run_blocking,
    file_names::{path_of, text_of},
};
use node_system::{
    HostError, HostResult,
    facts::{Facts, installed::is_as_shipped, service_memory::wall_clock},
    managers::systemd::service::named_files,
    services::{
        Target,
        configuration::{self, changed_at},
        open_logs::is_log_path,
        uptime,
    },
};
use protocol::types::time::Timestamp;
use protocol_changes::{LoadTimes, NewerFile, NextLoad, Root, Scope, Service, Undo};
use protocol_watch::{TargetKind, gate::Unloaded, is_program, life::Phase};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::Metadata,
    os::unix::fs::MetadataExt,
    path::PathBuf,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

/// The same load is computed from two clocks.
const SAME_LOAD: Duration = Duration::from_secs(1);

/// The entries whose inodes are newer than their load.
#[derive(Default)]
struct Newer {
    files: BTreeMap<String, NewerFile>,
    /// Only the record can tell what has happened: a folder is newer, or the clock was set back since a write.
    needs_record: bool,
}

/// `configuration` has further paths of its settings. The paths of `undone` don't count.
pub async fn unloaded_edit(
    (changes, facts): (&Changes, &Facts),
    target: &Target,
    configuration: &[String],
    undone: &BTreeSet<String>,
) -> HostResult<Option<Unloaded>> {
    let (name, private) = (target.name().to_owned(), changes.private.clone());
    let service = match changes.known_service(&name) {
        Some(service) => service,
        None => examine(facts, target, &private).await?,
    };
    let times = load_times(facts, target, &service);
    let unit = match target {
        Target::Unit(unit) => Some((Arc::clone(&unit.state), configuration.to_vec())),
        Target::Container(_) | Target::Program(_) => None,
    };
    let search = run_blocking(move || {
        let (of_start, of_reload) =
            unit.map(|(it, paths)| named_files(&it, &paths)).unwrap_or_default();
        let mut newer = Newer::of_roots(&service, times, &private)?;
        newer.add_named(&of_start, times.code)?;
        newer.add_named(&of_reload, times.settings)?;
        newer.files.retain(|path, _| !service.written.contains(path) && !is_log_path(path));
        Ok::<_, HostError>((newer, service, private))
    });
    let (Newer { files: newer, needs_record }, service, private) = search.await??;
    if newer.is_empty() && !needs_record {
        return Ok(None);
    }
    let mut recorder = Arc::clone(&changes.recorder).lock_owned().await;
    let (store, undone) = (changes.store.clone(), undone.clone());
    let is_database = target.history().is_database;
    let search = run_blocking(move || {
        if let Some(package) = packages::unconfigured(&Vec::from_iter(newer.keys()))? {
            return Ok(Some(Unloaded::Package(package)));
        }
        recorder.hurry();
        let history = recorder.scan(&store, BTreeMap::new(), &private, wall_clock());
        // The scan has heard of further files that the service has written.
        let (history, services) =
            (history.unwrap_or_else(|| store.load(HISTORY)), &recorder.services);
        let load = NextLoad {
            history: &history,
            services,
            host: &Lookup(&store, services),
            name: &name,
            service: services.get(&name).unwrap_or(&service),
            is_database,
            times,
            newer: &newer,
        };
        let mut all = load.changes().filter(|it| !undone.contains(*it) && !is_log_path(it));
        let found = all.find(|it| !is_packaged(it) && !is_as_shipped(it));
        Ok(found.map(|it| Unloaded::Change(it.to_owned())))
    });
    search.await?
}

impl Changes {
    /// Those of these services that load a file of this undo.
    pub fn loaders(&self, involved: &[String], undo: &[Undo]) -> Vec<(String, TargetKind)> {
        let loader = |name: &String| {
            let service = self.known_service(name)?;
            undo.iter().find(|it| !service.only_accesses(&it.path))?;
            let kind = match (service.is_container, is_program(name)) {
                // Its unit has the same files.
                (true, _) if service.manager.is_some() => return None,
                (true, _) => TargetKind::Container,
                (false, true) => TargetKind::Program,
                (false, false) => TargetKind::Unit,
            };
            Some((name.clone(), kind))
        };
        involved.iter().filter_map(loader).collect()
    }
}

/// For a service that the record doesn't know yet. Its manager still names most of its files.
async fn examine(facts: &Facts, target: &Target, private: &[PathBuf]) -> HostResult<Service> {
    let (proc, private) = (facts.places().proc.clone(), private.to_vec());
    let mut service = Service::default();
    let found = match target {
        Target::Unit(unit) => {
            let state = Arc::clone(&unit.state);
            run_blocking(move || {
                service_files::of_unit(&mut service, &state, None, &proc, &private);
                service
            })
            .await
        }
        Target::Container(it) => {
            let container = it.container.clone();
            run_blocking(move || {
                service_files::of_container(&mut service, &container, &proc, &private);
                service
            })
            .await
        }
        Target::Program(_) => return Err("its files are not known yet".to_owned().into()),
    };
    found.map_err(HostError::from)
}

fn load_times(facts: &Facts, target: &Target, service: &Service) -> LoadTimes {
    let date = |at: Duration| before_now(uptime().saturating_sub(at));
    let started = date(target.started());
    if !target.has_come_up() {
        // A manager keeps the time of the last run if a start fails before its main process.
        let has_run = matches!(target.facts().phase, Phase::Ended(end) if end.ran_for.is_zero());
        let mut earlier = service.loads().iter().copied();
        let good = earlier.rfind(|at| has_run || at.plus(SAME_LOAD) < started).unwrap_or(started);
        return LoadTimes { code: good, settings: good };
    }
    let (reloaded, has_preparation) = match target {
        Target::Unit(unit) => {
            let latest = target.runs().then(|| loads::loaded(&facts.places().proc, &unit.state));
            let latest = latest.filter(|_| !unit.state.has_failed_reload());
            (latest.max(unit.history.loaded).map(date), !unit.state.exec_start_pre.is_empty())
        }
        Target::Container(_) | Target::Program(_) => (None, false),
    };
    let settings = reloaded.max(service.loads().last().copied()).unwrap_or(started).max(started);
    // A reload may replace the code, but it runs no migration.
    LoadTimes { code: if has_preparation { started } else { settings }, settings }
}

impl Newer {
    /// This call blocks.
    fn of_roots(service: &Service, times: LoadTimes, private: &[PathBuf]) -> HostResult<Self> {
        let is_loaded = |it: &&Root| {
            matches!(it.scope, Scope::Tree | Scope::Application)
                && !service.served.contains(&it.path)
        };
        let roots = BTreeSet::from_iter(service.roots.iter().filter(is_loaded).cloned());
        let around = [service.written.clone(), roots.iter().map(|it| it.path.clone()).collect()];
        let walk = Walk::around(around, BTreeMap::new(), &roots, private);
        let mut deep = Vec::new();
        for top in &walk.incomplete | &(&walk.left_out - &service.written) {
            let owner = walk.paths.get(&top).and_then(|it| it.file.as_ref()).map(Metadata::uid);
            // No one hears who writes down there. What the service owns in a tree of another user is its cache.
            let is_own =
                |it: &Metadata| service.users.contains(&it.uid()) && Some(it.uid()) != owner;
            let files = deep_files::below(&top, &service.written, private)?.into_iter();
            deep.extend(files.filter(|(_, it)| !is_own(it)));
        }
        let walked = walk.paths.into_iter().filter_map(|(path, it)| Some((path, it.file?)));
        let mut newer = Self::default();
        for (path, file) in walked.chain(deep) {
            let may_be_newer = !file.is_file() || time_of(changed_at(&file)) > times.code;
            if may_be_newer && !service.only_accesses(&path) {
                let loaded = times.of(service.role_of(&path));
                newer.add(path, &file, loaded, false);
            }
        }
        Ok(newer)
    }

    /// This call blocks.
    fn add_named(&mut self, patterns: &[String], loaded: Timestamp) -> HostResult<()> {
        let since = UNIX_EPOCH + loaded.since(Timestamp::default());
        for (path, file) in configuration::changed(patterns, since)? {
            self.add(text_of(path), &file, loaded, true);
        }
        Ok(())
    }

    fn add(&mut self, path: String, file: &Metadata, loaded: Timestamp, is_named: bool) {
        let whole = identity::last_change(&path_of(&path));
        let at = time_of(whole.unwrap_or_else(|| changed_at(file)));
        let is_vague = (file.is_dir() && whole.is_none()) || at > wall_clock().plus(SAME_LOAD);
        if at > loaded && is_vague {
            self.needs_record = true;
        } else if at > loaded {
            let is_loaded_for_sure = is_named || !file.is_file();
            self.files.insert(path, NewerFile { at, uid: file.uid(), is_loaded_for_sure });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_changes::Role;
    use std::fs;

    #[test]
    fn code_is_found_however_large_the_application_is_but_its_uploads_are_not() {
        let folder = tempfile::tempdir().unwrap();
        let top = folder.path().display().to_string();
        let write = |name: String| {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "a").unwrap();
        };
        for number in 0..700 {
            write(format!("app/{}/{number}.rb", number % 20));
            write(format!("db/migrate/{number}.sql"));
            write(format!("web/uploads/{number}.txt"));
        }
        write("web/a/b/c/view.py".to_owned());
        // The order of a folder's entries is up to the file system.
        for place in 0..8 {
            (0..1_000).for_each(|number| write(format!("mixed/{place}/{number}.png")));
            write(format!("mixed/{place}/hook{place}.php"));
        }
        write("web/a/node_modules/x/index.js".to_owned());
        let mut service = Service::default();
        let root = Root { path: top.clone(), scope: Scope::Application, role: Role::Program };
        service.roots.insert(root);
        let newer_than = |at| {
            let newer = Newer::of_roots(&service, LoadTimes { code: at, settings: at }, &[]);
            Vec::from_iter(newer.unwrap().files.into_keys())
        };
        let all = newer_than(Timestamp::default());
        let count = |end: &str| all.iter().filter(|it| it.ends_with(end)).count();
        assert_eq!(
            [".rb", ".sql", ".py", ".php", ".txt", ".js"].map(count),
            [700, 700, 1, 8, 0, 0]
        );
        assert_eq!(newer_than(wall_clock().plus(SAME_LOAD)), [""; 0]);
    }
}
