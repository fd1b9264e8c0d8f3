//! The history and the good state of each watched service. A file and its spare copy keep them across restarts of the agent.
//!
//! The copy in memory decides, so a full disk changes no judgment.

use crate::{facts::service_migration, recording};
use node_disk::{
    blocking::run_blocking,
    durable_file::{PRIVATE, read_if_present, write_durably},
};
use parking_lot::Mutex;
use protocol::types::{
    id::Name,
    time::{Now, Timestamp},
};
use protocol_watch::{
    Health, Input, Sample, Watch,
    life::{CrashLoop, Expectations, ServiceHistory},
};
use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::sync::Notify;

const VERSION: u32 = 1;

/// Containers and instances of units come and go.
const SERVICES_MAX: usize = 4_096;

const BETWEEN_WRITES: Duration = Duration::from_secs(1);
const AFTER_FAILED_WRITE: Duration = Duration::from_secs(60);

/// The clock of the histories, and of the timestamps of systemd.
pub fn uptime() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default()
}

/// For the dates that people read.
pub fn wall_clock() -> Timestamp {
    Timestamp::default().plus(std::time::UNIX_EPOCH.elapsed().unwrap_or_default())
}

/// The time for the watcher.
pub fn watch_time() -> Now {
    Now { wall: wall_clock(), mono: uptime() }
}

/// Gives the watcher an input, and stores its state when it asks for that.
pub fn tell_watch(memory: &ServiceMemory, input: &Input) -> Option<Health> {
    let (watch, now) = (&mut memory.stored.lock().watch, watch_time());
    recording::add("watch", now.wall, &(now.mono, input));
    let health = watch.handle(now, input);
    if watch.take_unsaved(now.mono) {
        memory.changed.notify_one();
    }
    health
}

pub fn ask_watch<T>(memory: &ServiceMemory, ask: impl FnOnce(&Watch) -> T) -> T {
    ask(&memory.stored.lock().watch)
}

#[derive(Debug, Default)]
pub struct ServiceMemory {
    stored: Mutex<Stored>,
    changed: Notify,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Stored {
    version: u32,
    boot: String,
    /// By the name of the unit, or by the socket of the engine and the name of the container.
    services: BTreeMap<String, ServiceHistory>,
    #[serde(default)]
    watch: Watch,
    #[serde(skip)]
    used: BTreeMap<String, Duration>,
}

impl ServiceMemory {
    pub fn judge(&self, check: &Name, key: &str, sample: Sample) -> Health {
        let input = Input::Sampled { check: check.clone(), key: key.to_owned(), sample };
        tell_watch(self, &input).unwrap_or_else(|| unreachable!("each sample has a health"))
    }

    pub fn ask<T>(&self, ask: impl FnOnce(&Watch) -> T) -> T {
        ask_watch(self, ask)
    }

    pub fn get(&self, service: &str) -> ServiceHistory {
        self.stored.lock().services.get(service).cloned().unwrap_or_default()
    }

    pub fn is_empty(&self) -> bool {
        self.stored.lock().services.is_empty()
    }

    pub fn was_begun_in_vain(&self, unit: &str) -> bool {
        self.get(unit).was_begun_in_vain()
    }

    /// Whether this unit or container was started after a crash loop, and has not crashed since.
    pub fn is_on_trial(&self, name: &str) -> bool {
        let stored = self.stored.lock();
        let mut own = stored
            .services
            .iter()
            .filter(|(key, _)| key.rsplit([' ', '/', ':']).next() == Some(name));
        own.any(|(_, history)| history.crash_loop(uptime()) == Some(CrashLoop::OnTrial))
    }

    pub fn update(
        &self,
        service: &str,
        change: impl FnOnce(&mut ServiceHistory),
    ) -> ServiceHistory {
        let Stored { services, used, .. } = &mut *self.stored.lock();
        used.insert(service.to_owned(), uptime());
        if services.len() > SERVICES_MAX
            && let Some(oldest) = services.keys().min_by_key(|name| used.get(*name)).cloned()
        {
            services.remove(&oldest);
            used.remove(&oldest);
        }
        let history = services.entry(service.to_owned()).or_default();
        let before = protocol::codec::encode(history);
        change(history);
        (0..std::mem::take(&mut history.new_crashes))
            .for_each(|_| history.expected.crashes.add(wall_clock()));
        if protocol::codec::encode(history) != before {
            self.changed.notify_one();
        }
        history.clone()
    }

    /// Notes that a container has ended on purpose, or is gone.
    pub fn record_absence(&self, service: &str) {
        if self.get(service).was_seen_running {
            self.update(service, |history| history.was_seen_running = false);
        }
    }

    /// Forgets a service that people would miss. The survey then names it for a while.
    pub fn record_removal(&self, service: &str) {
        if self.get(service).expected.should_run {
            tracing::info!(service, "a service was uninstalled, and is no longer watched");
            self.expect(service, |expected| {
                expected.forget();
                expected.uninstalled_at = Some(wall_clock());
            });
            tell_watch(self, &Input::Removed { key: service.to_owned() });
        }
    }

    /// The survey names a site that has left its configuration.
    pub(crate) fn record_site(&self, url: &str, is_gone: bool) {
        self.expect(url, |expected| {
            expected.uninstalled_at =
                is_gone.then(|| expected.uninstalled_at.unwrap_or_else(wall_clock));
        });
    }

    /// The containers that should still run, without the prefix that names their engine.
    pub fn expected(&self, prefix: &str) -> Vec<String> {
        let stored = self.stored.lock();
        let running = stored.services.iter().filter(|(_, history)| history.was_seen_running);
        running.filter_map(|(key, _)| Some(key.strip_prefix(prefix)?.to_owned())).collect()
    }

    /// The services whose stop is worth a warning, without this prefix.
    pub fn that_should_run(&self, prefix: &str) -> Vec<String> {
        let stored = self.stored.lock();
        let wanted = stored.services.iter().filter(|(_, history)| history.expected.should_run);
        wanted.filter_map(|(key, _)| Some(key.strip_prefix(prefix)?.to_owned())).collect()
    }

    /// The units that stay items although systemd doesn't list them, as after a boot.
    pub fn expected_units(&self) -> Vec<String> {
        let stored = self.stored.lock();
        let wanted = stored.services.iter().filter(|(name, history)| {
            let expected = &history.expected;
            let awaits_update = history.was_enabled && history.was_stopped_in_update == Some(true);
            !name.contains('/')
                && (expected.should_run
                    || expected.was_up
                    || expected.has_failed_job
                    || awaits_update)
        });
        wanted.map(|(name, _)| name.clone()).collect()
    }

    /// When a service that people would miss has last started, and when one has last started or reloaded.
    pub fn latest_loads(&self, except: Option<&str>) -> (Duration, Duration) {
        let stored = self.stored.lock();
        let wanted = stored
            .services
            .iter()
            .filter(|(key, it)| it.expected.should_run && except != Some(key));
        let times = wanted.filter_map(|(_, history)| {
            let run = history.run()?;
            Some((
                if history.keeps_failing(uptime()) { Duration::ZERO } else { run.started },
                run.started.max(history.loaded.unwrap_or_default()),
            ))
        });
        times.fold(Default::default(), |latest: (Duration, Duration), (started, loaded)| {
            (latest.0.max(started), latest.1.max(loaded))
        })
    }

    /// The services that were uninstalled, and have not come back.
    pub fn uninstalled(&self) -> Vec<(String, Timestamp)> {
        let stored = self.stored.lock();
        let gone = stored.services.iter().filter(|(_, history)| !history.expected.should_run);
        // The key of a container begins with the socket of its engine.
        let name_of = |key: &String| match key.rsplit([' ', '/', ':']).next() {
            Some(name) if key.starts_with('/') => format!("the container {name}"),
            Some(_) | None => key.clone(),
        };
        gone.filter_map(|(key, one)| Some((name_of(key), one.expected.uninstalled_at?))).collect()
    }

    /// Changes what is expected of a service.
    pub fn expect<T: Default>(
        &self,
        service: &str,
        change: impl FnOnce(&mut Expectations) -> T,
    ) -> T {
        let mut result = T::default();
        self.update(service, |history| result = change(&mut history.expected));
        result
    }

    /// Without a readable file or copy, no service was seen running. So recipes ask before they start one.
    pub fn load(&self, file: &Path, proc: &Path) {
        let boot = fs::read_to_string(proc.join("sys/kernel/random/boot_id")).unwrap_or_default();
        let mut stored = read_file_or_spare(file);
        let has_booted = stored.boot != boot.trim() || boot.is_empty();
        if has_booted {
            stored.services.values_mut().for_each(|history| *history = history.after_reboot());
        }
        stored.services.values_mut().for_each(ServiceHistory::record_agent_start);
        recording::add("stored", wall_clock(), &stored.watch);
        *self.stored.lock() = Stored { version: VERSION, boot: boot.trim().to_owned(), ..stored };
        tell_watch(self, &Input::Started { has_booted });
        // One of the two files may be missing.
        self.changed.notify_one();
    }

    /// Writes the file after each change. Never returns.
    pub async fn keep_saved(&self, file: PathBuf) {
        loop {
            self.changed.notified().await;
            if self.is_empty() {
                continue;
            }
            while let Err(error) = self.save(file.clone()).await {
                tracing::warn!(file = %file.display(), %error, "could not save the history of the services");
                tokio::time::sleep(AFTER_FAILED_WRITE).await;
            }
            tokio::time::sleep(BETWEEN_WRITES).await;
        }
    }

    /// The agent restarts when a full disk has space again, and the next one needs what has happened meanwhile.
    pub async fn save_at_stop(&self, file: PathBuf) {
        if self.is_empty() {
            return;
        }
        if let Err(error) = self.save(file.clone()).await {
            tracing::warn!(file = %file.display(), %error, "could not save the history of the services");
        }
    }

    async fn save(&self, file: PathBuf) -> anyhow::Result<()> {
        let bytes = serde_json::to_vec(&*self.stored.lock())?;
        let write = move || {
            [spare_of(&file), file].iter().try_for_each(|it| write_durably(it, &bytes, PRIVATE))
        };
        Ok(run_blocking(write).await??)
    }
}

fn spare_of(file: &Path) -> PathBuf {
    file.with_added_extension("spare")
}

fn read_file_or_spare(file: &Path) -> Stored {
    let mut is_damaged = false;
    for path in [file, &spare_of(file)] {
        match read(path) {
            Ok(Some(stored)) => return stored,
            Ok(None) => {}
            Err(error) => {
                let kept = fs::rename(path, path.with_added_extension("damaged"));
                tracing::error!(file = %path.display(), %error, ?kept, "this file is damaged: check the disk");
                is_damaged = true;
            }
        }
    }
    let watch = is_damaged.then(|| Watch::after_damage(wall_clock(), file.display().to_string()));
    Stored { watch: watch.unwrap_or_default(), ..Stored::default() }
}

fn read(file: &Path) -> anyhow::Result<Option<Stored>> {
    let Some(bytes) = read_if_present(file)? else { return Ok(None) };
    let stored: Stored = serde_json::from_slice(&bytes)?;
    anyhow::ensure!(stored.version == VERSION, "it has the unknown version {}", stored.version);
    Ok(Some(Stored {
        watch: service_migration::migrate(&bytes, file)?.unwrap_or(stored.watch),
        ..stored
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn history_survives_a_restart_and_the_loss_of_one_file_but_not_of_both() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("services.json");
        let opened = |proc: &Path| {
            let memory = ServiceMemory::default();
            memory.load(&file, proc);
            memory
        };
        let proc = Path::new("/proc");
        let first = opened(proc);
        let history =
            first.update("a.service", |one| (one.was_seen_running, one.was_enabled) = (true, true));
        first.save(file.clone()).await.unwrap();
        assert_eq!(opened(proc).get("a.service"), history);
        assert_eq!(opened(folder.path()).get("a.service"), history.after_reboot());
        fs::remove_file(&file).unwrap();
        assert_eq!(opened(proc).get("a.service"), history);
        fs::write(&file, "{\"version\":").unwrap();
        let restored = opened(proc);
        assert_eq!(restored.get("a.service"), history);
        assert!(restored.ask(|it| it.loss().is_none()));
        fs::write(spare_of(&file), "").unwrap();
        let damaged = opened(proc);
        assert_eq!(damaged.get("a.service"), ServiceHistory::default());
        assert!(damaged.ask(|it| it.loss().unwrap().1.ends_with("services.json")));
        assert!(folder.path().join("services.json.damaged").exists());
    }
}
