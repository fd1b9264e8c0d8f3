//! Detects runs of rpm and pacman. dnf, yum and zypper install with rpm. apt reports itself, through a hook.

use super::processes::{started_after, time_of};
use crate::{
    environment::Environment,
    process::{self, RunOptions},
};
use protocol::document::command::Command;
use rustix::process::{Flock, FlockType, fcntl_getlk};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    path::Path,
    time::{Duration, SystemTime},
};
use tokio_util::sync::CancellationToken;

/// The lock of pacman outlasts a crash.
pub const RUNS_AT_MOST: Duration = Duration::from_secs(1_800);

/// The start of each of the latest runs, and when it was last seen.
static INSTALLER_RUNS: parking_lot::Mutex<BTreeMap<Duration, Duration>> =
    parking_lot::Mutex::new(BTreeMap::new());
const RUNS_KEPT: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PackageManager {
    /// With the folder of its database.
    Rpm(&'static str),
    Pacman,
}

const DPKG: &str = "/var/lib/dpkg";
const PACMAN: &str = "/var/lib/pacman";

impl PackageManager {
    pub fn of_this_host() -> Option<Self> {
        let has_files =
            |folder: &&str| fs::read_dir(folder).is_ok_and(|mut all| all.next().is_some());
        let rpm = ["/usr/lib/sysimage/rpm", "/var/lib/rpm"].into_iter().find(has_files);
        Path::new(PACMAN)
            .join("local/ALPM_DB_VERSION")
            .exists()
            .then_some(Self::Pacman)
            .or(rpm.map(Self::Rpm))
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::Rpm(_) => "rpm",
            Self::Pacman => "pacman",
        }
    }

    /// Whether it holds its lock. This never takes the lock, which would make an installation fail.
    pub fn is_running(self) -> bool {
        match self {
            Self::Rpm(folder) => lock_on(&Path::new(folder).join(".rpm.lock")).is_some(),
            Self::Pacman => modified(&Path::new(PACMAN).join("db.lck"))
                .is_some_and(|at| at.elapsed().unwrap_or_default() < RUNS_AT_MOST),
        }
    }

    /// When a package was last installed or removed.
    pub fn changed_at(self) -> Option<SystemTime> {
        match self {
            Self::Rpm(folder) => ["rpmdb.sqlite", "Packages"]
                .iter()
                .find_map(|name| modified(&Path::new(folder).join(name))),
            Self::Pacman => modified(&Path::new(PACMAN).join("local")),
        }
    }

    /// A line with the name and the version of each package.
    pub async fn packages(self) -> Option<String> {
        let words: &[&str] = match self {
            Self::Rpm(_) => &[
                "rpm",
                "--query",
                "--all",
                "--nodigest",
                "--nosignature",
                "--queryformat=%{NAME} %{EVR}\\n",
            ],
            Self::Pacman => &["pacman", "--query"],
        };
        let options = RunOptions {
            output_max_bytes: 1 << 20,
            apart: true,
            ..RunOptions::new(Duration::from_secs(10))
        };
        let command = Command::Argv(words.iter().map(|word| (*word).to_owned()).collect());
        let ran =
            process::run(&command, &Environment::default(), options, &CancellationToken::new())
                .await;
        let mut lines = Vec::from_iter(ran.output.lines().map(|line| format!("{line}\n")));
        lines.sort();
        ran.end.is_success().then(|| lines.concat())
    }
}

fn lock_on(path: &Path) -> Option<Flock> {
    fcntl_getlk(&File::open(path).ok()?, &Flock::from(FlockType::ReadLock)).ok()?
}

/// Remembers the run of dpkg or rpm that goes on now. It may be over when systemd answers the next question.
pub(crate) fn record_installer(proc: &Path) {
    if let Some(began) = installing_since(proc) {
        let mut runs = INSTALLER_RUNS.lock();
        runs.insert(began, super::service_memory::uptime());
        if runs.len() > RUNS_KEPT {
            runs.pop_first();
        }
    }
}

/// Whether a run of dpkg or rpm has begun before this time, and was seen after it.
pub(crate) fn was_installing_at(proc: &Path, time: Duration) -> bool {
    record_installer(proc);
    INSTALLER_RUNS.lock().range(..time).any(|(_, seen)| *seen >= time)
}

/// When the dpkg or rpm that works now has begun at the latest, as a time since the boot.
fn installing_since(proc: &Path) -> Option<Duration> {
    let of_rpm = match PackageManager::of_this_host() {
        Some(PackageManager::Rpm(folder)) => lock_on(&Path::new(folder).join(".rpm.lock")),
        Some(PackageManager::Pacman) | None => None,
    };
    let holder = of_rpm.or_else(|| lock_on(&Path::new(DPKG).join("lock")))?.pid?;
    // The kernel rounds down to a tick, and a script can stop a service and start dpkg within one.
    Some(started_after(proc, holder.as_raw_nonzero().get())? + time_of(1))
}

/// apt holds its lock from one run of dpkg to the next.
pub fn is_any_running() -> bool {
    ["lock", "lock-frontend"].iter().any(|name| lock_on(&Path::new(DPKG).join(name)).is_some())
        || PackageManager::of_this_host().is_some_and(PackageManager::is_running)
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|file| file.modified()).ok()
}
