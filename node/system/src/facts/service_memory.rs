//! The watcher of this host, with all that it knows about each service. A file and its spare copy keep that across restarts.
//!
//! The copy in memory decides, so a full disk changes no judgment.

use crate::{facts::service_migration::migrate, recording};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use node_disk::{
    blocking::run_blocking,
    durable_file::{PRIVATE, read_if_present, write_durably},
};
use parking_lot::Mutex;
use protocol::{
    formats::host_records,
    types::{
        id::Name,
        time::{Now, Timestamp},
    },
};
use protocol_watch::{
    Ask, Finding, Input, Output, Sample, ServiceId, Watch,
    life::{Life, ServiceHistory},
    looks::Look,
};
use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use std::{
    fs,
    io::{self, Read, Write},
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::sync::Notify;

const FILE: &str = "services.json.gz";
const VERSION: u32 = 1;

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

#[derive(Debug, Default)]
pub struct ServiceMemory {
    stored: Mutex<Stored>,
    /// A command that only runs checks has none.
    file: OnceLock<PathBuf>,
    changed: Notify,
    /// Held during a write.
    saving: Mutex<()>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Stored {
    version: u32,
    boot: String,
    /// The checksum of the file of an earlier release. It only changes if that release has run again.
    migrated: Option<u32>,
    watch: Watch,
}

/// The watcher has answered a sample with these.
#[derive(Debug)]
pub struct Sampled {
    pub finding: Finding,
    pub ask: Option<Ask>,
}

impl ServiceMemory {
    /// Returns the outputs that are left to perform.
    pub fn tell(&self, input: Input) -> Vec<Output> {
        let (watch, now) = (&mut self.stored.lock().watch, watch_time());
        let recorded = recording::is_on().then(|| input.clone());
        let mut outputs = watch.handle(now, input);
        if outputs.pop_if(|it| *it == Output::Store).is_some() {
            self.changed.notify_one();
        }
        recording::add("watch", now.wall, &(now.mono, recorded, &outputs));
        outputs
    }

    pub fn live(&self, id: &ServiceId, life: Life) {
        self.tell(Input::Lived { id: id.clone(), life });
    }

    pub fn sample(&self, check: &Name, id: &ServiceId, sample: Sample) -> Sampled {
        let mut outputs =
            self.tell(Input::Sampled { check: check.clone(), id: id.clone(), sample });
        let ask = match outputs.pop_if(|it| matches!(it, Output::Ask(_))) {
            Some(Output::Ask(ask)) => Some(ask),
            Some(_) | None => None,
        };
        Sampled {
            finding: finding_in(outputs).unwrap_or_else(|| unreachable!("each sample has one")),
            ask,
        }
    }

    /// For a look that may have no finding.
    pub fn try_look(&self, check: &Name, id: &ServiceId, look: Look) -> Option<Finding> {
        finding_in(self.tell(Input::Looked {
            check: check.clone(),
            id: id.clone(),
            look: look.into(),
        }))
    }

    pub fn look(&self, check: &Name, id: &ServiceId, look: Look) -> Finding {
        self.try_look(check, id, look).unwrap_or_else(|| unreachable!("such a look has a finding"))
    }

    pub fn ask<T>(&self, ask: impl FnOnce(&Watch) -> T) -> T {
        ask(&self.stored.lock().watch)
    }

    pub fn get(&self, id: &ServiceId) -> ServiceHistory {
        self.ask(|it| it.history(id))
    }

    /// Reads what the agent of this data directory has stored, and changes no file.
    pub fn read(data: &Path) -> Self {
        Self { stored: read(data, |_| {}).into(), file: data.join(FILE).into(), ..Self::default() }
    }

    /// For a new agent. Without a readable file or copy, no service was seen running. So recipes ask before they start one.
    pub fn resume(&self, data: &Path, proc: &Path) {
        let boot = fs::read_to_string(proc.join("sys/kernel/random/boot_id")).unwrap_or_default();
        let stored = read(data, |path| {
            if let Err(error) = fs::rename(path, path.with_added_extension("damaged")) {
                tracing::warn!(%error, "the damaged file is not kept");
            }
        });
        let has_booted = stored.boot != boot.trim() || boot.is_empty();
        recording::add("stored", wall_clock(), &stored.watch);
        *self.stored.lock() = Stored { boot: boot.trim().to_owned(), ..stored };
        self.file.get_or_init(|| data.join(FILE));
        self.tell(Input::Started { has_booted });
        // One of the two files may be missing.
        self.changed.notify_one();
    }

    /// Writes the file after each change. Never returns.
    pub async fn keep_saved(self: &Arc<Self>) {
        loop {
            self.changed.notified().await;
            while let Err(error) = self.save().await {
                tracing::warn!(%error, "could not save what is known about the services");
                tokio::time::sleep(AFTER_FAILED_WRITE).await;
            }
            tokio::time::sleep(BETWEEN_WRITES).await;
        }
    }

    pub async fn save(self: &Arc<Self>) -> io::Result<()> {
        let memory = Arc::clone(self);
        run_blocking(move || memory.save_blocking()).await.map_err(io::Error::other)?
    }

    pub fn save_blocking(&self) -> io::Result<()> {
        let _turn = self.saving.lock();
        let Some(file) = self.file.get().filter(|_| !self.ask(Watch::is_empty)) else {
            return Ok(());
        };
        let text = serde_json::to_vec(&*self.stored.lock())?;
        let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
        packer.write_all(&text)?;
        let bytes = packer.finish()?;
        [&spare_of(file), file].into_iter().try_for_each(|it| write_durably(it, &bytes, PRIVATE))
    }
}

fn finding_in(outputs: Vec<Output>) -> Option<Finding> {
    outputs.into_iter().find_map(|it| if let Output::Finding(it) = it { Some(*it) } else { None })
}

fn spare_of(file: &Path) -> PathBuf {
    file.with_added_extension("spare")
}

fn unpack(bytes: &[u8]) -> anyhow::Result<Stored> {
    let mut text = Vec::new();
    GzDecoder::new(bytes).read_to_end(&mut text)?;
    let stored: Stored = serde_json::from_slice(&text)?;
    anyhow::ensure!(stored.version == VERSION, "it has the unknown version {}", stored.version);
    Ok(stored)
}

/// `set_aside` gets each damaged file.
fn read(data: &Path, set_aside: impl Fn(&Path)) -> Stored {
    let mut damaged = None;
    let mut first_good = |name: &str, parse: &dyn Fn(&[u8]) -> anyhow::Result<Stored>| {
        let file = data.join(name);
        [file.clone(), spare_of(&file)].iter().find_map(|path| {
            let found = read_if_present(path).transpose()?.map_err(Into::into).and_then(|it| parse(&it));
            let report = |error: &anyhow::Error| {
                tracing::error!(file = %path.display(), %error, "this file is damaged: check the disk");
                set_aside(path);
                damaged.get_or_insert_with(|| file.display().to_string());
            };
            found.inspect_err(report).ok()
        })
    };
    let own = first_good(FILE, &unpack);
    let earlier = first_good(host_records::SERVICES, &|bytes| {
        let (boot, watch) = migrate(bytes, data)?;
        Ok(Stored { version: VERSION, boot, migrated: Some(crc32fast::hash(bytes)), watch })
    });
    let migrated = earlier.as_ref().and_then(|it| it.migrated);
    match (own, earlier, damaged) {
        (Some(own), earlier, _) => earlier.filter(|_| migrated != own.migrated).unwrap_or(own),
        // The earlier file may be months old.
        (None, Some(earlier), damaged) if damaged.as_ref().is_none_or(|it| !it.ends_with(FILE)) => {
            earlier
        }
        (None, _, damaged) => {
            let watch = damaged.map(|file| Watch::after_damage(wall_clock(), file));
            Stored {
                version: VERSION,
                migrated,
                watch: watch.unwrap_or_default(),
                ..Stored::default()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn opened(data: &Path, proc: &str) -> ServiceMemory {
        let memory = ServiceMemory::default();
        memory.resume(data, Path::new(proc));
        memory
    }

    #[test]
    fn history_survives_a_restart_and_the_loss_of_one_file_but_not_of_both() {
        let folder = tempfile::tempdir().unwrap();
        let (data, id) = (folder.path(), ServiceId::unit("a.service"));
        let (file, first) = (data.join(FILE), opened(data, "/proc"));
        first.live(&id, Life::StartedByStep);
        first.save_blocking().unwrap();
        let history = first.get(&id);
        assert_eq!(opened(data, "/proc").get(&id), history);
        assert_eq!(opened(data, "/another-boot").get(&id).started_by_step, None);
        fs::remove_file(&file).unwrap();
        assert_eq!(opened(data, "/proc").get(&id), history);
        let mut bytes = fs::read(spare_of(&file)).unwrap();
        *bytes.iter_mut().rev().nth(5).unwrap() ^= 1;
        fs::write(&file, bytes).unwrap();
        assert_eq!(ServiceMemory::read(data).get(&id), history);
        assert!(file.exists());
        let restored = opened(data, "/proc");
        assert_eq!(restored.get(&id), history);
        assert!(restored.ask(|it| it.loss().is_none()));
        fs::write(spare_of(&file), "").unwrap();
        let damaged = opened(data, "/proc");
        assert_eq!(damaged.get(&id), ServiceHistory::default());
        assert!(damaged.ask(|it| it.loss().unwrap().1.ends_with(FILE)));
        assert!(data.join("services.json.gz.damaged").exists());
    }

    #[test]
    fn files_of_the_last_release_become_one_service_and_count_again_after_a_rollback() {
        let folder = tempfile::tempdir().unwrap();
        let (data, id) = (folder.path(), ServiceId::container("/run/docker.sock", "shop"));
        let write = |name: &str, value: serde_json::Value| {
            fs::write(data.join(name), value.to_string()).unwrap()
        };
        let run_old_release = |port: u16| {
            let life = json!({ "is_database": true, "expected": { "should_run": true } });
            let watch = json!({ "services": { id.to_string(): { "good": { "ports": { "lasting": [port] } } } } });
            let services = json!({ id.to_string(): life });
            write(
                "services.json",
                json!({ "version": 1, "boot": port.to_string(), "services": services, "watch": watch }),
            );
            write(
                "changes/services.json",
                json!({ "version": 1, "value": { "shop": { "is_container": true, "ports": [port] } } }),
            );
        };
        let ports =
            || opened(data, "/proc").ask(|it| it.files_of("shop").map(|it| it.ports.clone()));
        fs::create_dir(data.join("changes")).unwrap();
        run_old_release(80);
        write(
            "changes/incidents.json",
            json!({ "version": 1, "value": { "explanations": { "7": { "first": "/etc/a" } } } }),
        );
        let memory = opened(data, "/proc");
        assert!(
            memory.get(&id).is_database
                && memory.ask(|it| it.had_ports(&id) && it.histories().count() == 1)
        );
        assert_eq!(memory.ask(|it| it.told().explanation(7)).unwrap().first.unwrap(), "/etc/a");
        assert_eq!(ports(), Some([80].into()));
        memory.tell(Input::Recorded { name: "shop".to_owned(), files: None });
        memory.save_blocking().unwrap();
        assert_eq!(ports(), None);
        run_old_release(81);
        assert_eq!(ports(), Some([81].into()));
        for file in [data.join(FILE), spare_of(&data.join(FILE))] {
            fs::write(file, "").unwrap();
        }
        assert!(opened(data, "/proc").ask(|it| it.loss().is_some() && it.is_empty()));
    }
}
