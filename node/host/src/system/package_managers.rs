//! Detects runs of rpm and pacman. dnf, yum and zypper install with rpm. apt reports itself, through a hook.

use crate::{
    environment::Environment,
    process::{self, RunOptions},
};
use protocol::document::command::Command;
use rustix::process::{Flock, FlockType, fcntl_getlk};
use std::{
    fs::{self, File},
    path::Path,
    time::{Duration, SystemTime},
};
use tokio_util::sync::CancellationToken;

/// The lock of pacman outlasts a crash.
pub const RUNS_AT_MOST: Duration = Duration::from_secs(1_800);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PackageManager {
    /// With the folder of its database.
    Rpm(&'static str),
    Pacman,
}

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
            Self::Rpm(folder) => {
                File::open(Path::new(folder).join(".rpm.lock")).is_ok_and(|file| {
                    matches!(fcntl_getlk(&file, &Flock::from(FlockType::ReadLock)), Ok(Some(_)))
                })
            }
            Self::Pacman => modified(&Path::new(PACMAN).join("db.lck"))
                .is_some_and(|at| at.elapsed().unwrap_or_default() < RUNS_AT_MOST),
        }
    }

    /// When a package was last installed or removed.
    pub(crate) fn changed_at(self) -> Option<SystemTime> {
        match self {
            Self::Rpm(folder) => ["rpmdb.sqlite", "Packages"]
                .iter()
                .find_map(|name| modified(&Path::new(folder).join(name))),
            Self::Pacman => modified(&Path::new(PACMAN).join("local")),
        }
    }

    /// A line with the name and the version of each package.
    pub(crate) async fn packages(self) -> Option<String> {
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

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|file| file.modified()).ok()
}
