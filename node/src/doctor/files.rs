//! Examines the files of this host: their permissions, and the disk that holds them.

use node_api::concern::{Area, Concern, word};
use node_setup::{config::Config, data_dir};
use node_system::facts::filesystems::{self, Space};
use std::{
    io::Write,
    os::unix::fs::MetadataExt,
    path::Path,
    time::{Duration, Instant},
};

/// With less free space, the next snapshot of a large mesh may not fit.
const FREE_BYTES_MIN: u64 = 256 << 20;

const USED_PERCENT_MAX: u32 = 90;

/// The bits of a mode that let other users read or write, or only write.
const OTHERS_USE: u32 = 0o066;
const OTHERS_WRITE: u32 = 0o022;

pub(crate) fn permissions(data: &Path, config: Option<&Config>) -> Vec<Concern> {
    let mut findings = vec![Area::Permissions.ok("other users can't read keys or change settings")];
    let secrets = config.map_or_else(|| data_dir::secrets_path(data), |it| it.secrets_path(data));
    let own = [data.to_owned(), data_dir::host_key_path(data), data.join("operator.key"), secrets];
    let named =
        config.into_iter().flat_map(|it| [it.intake_tokens.clone(), it.http_key.clone()]).flatten();
    let private =
        own.into_iter().chain(named).map(|path| (path, OTHERS_USE, "read or change", "go-rwx"));
    let public = [data_dir::config_path(data), data_dir::trust_path(data)]
        .map(|path| (path, OTHERS_WRITE, "change", "go-w"));
    // The agent creates its socket. While it is down, root is assumed unless nothing points to root.
    let user_of = |path: &Path| path.metadata().ok().map(|file| file.uid());
    let assumed = user_of(data).min(user_of(&data_dir::host_key_path(data)));
    let owner = user_of(&data_dir::control_path(data)).or(assumed).unwrap_or(0);
    for (path, forbidden, verb, change) in private.chain(public) {
        // Missing files are optional, or are reported by the area that reads them.
        let Ok(file) = path.metadata() else { continue };
        let (shown, mode) = (word(&path), file.mode() & 0o777);
        if mode & forbidden != 0 {
            let summary = format!("{shown} has mode {mode:o}, which lets other users {verb} it");
            findings.push(Area::Permissions.problem(summary, format!("chmod {change} {shown}")));
        }
        let is_readable_from_root = file.uid() == 0 && mode & 0o004 != 0;
        if file.uid() != owner && !is_readable_from_root {
            let summary = format!(
                "{shown} belongs to user {}, but the agent runs as user {owner}",
                file.uid()
            );
            findings.push(Area::Permissions.problem(summary, format!("chown {owner} {shown}")));
        }
    }
    findings
}

pub(crate) fn disk(data: &Path) -> Vec<Concern> {
    let (shown, mount) = (word(data), format!("findmnt --df --target {}", word(data)));
    let mut findings = vec![match filesystems::space(data) {
        Ok(space) => judge_space(&space, &shown),
        Err(error) => Area::Disks.problem("the free space is unknown", &mount).because(error),
    }];
    match sync_time(data) {
        Ok(time) if time > SLOW_SYNC => {
            let summary = format!(
                "a sync takes {} ms, and voters need less than 500 ms: use a faster disk",
                time.as_millis()
            );
            findings.push(Area::Disks.warning(summary, mount));
        }
        Ok(_) => {}
        Err(error) => findings
            .push(Area::Disks.problem(format!("cannot write to {shown}"), mount).because(error)),
    }
    findings
}

/// From here on, an election takes several seconds.
const SLOW_SYNC: Duration = Duration::from_millis(150);

/// The best of three, because one slow sync is chance.
fn sync_time(data: &Path) -> std::io::Result<Duration> {
    let mut file = tempfile::tempfile_in(data)?;
    (0..3).try_fold(Duration::MAX, |best, _| {
        let began = Instant::now();
        // More than one block, because a full file system can have room in a block that is in use.
        file.write_all(&[0; 8_192])
            .and_then(|()| file.sync_data())
            .map(|()| best.min(began.elapsed()))
    })
}

fn judge_space(space: &Space, data: &str) -> Concern {
    let largest = |option| format!("du -xh{option} -d 3 \"$(stat -c %m {data})\" | sort -h | tail");
    let free = format!(
        "{} MiB are free, and {} % are used",
        space.available_bytes >> 20,
        space.used_percent
    );
    if space.available_bytes < FREE_BYTES_MIN {
        Area::Disks.problem(format!("only {free}"), largest(""))
    } else if space.inodes_percent > USED_PERCENT_MAX {
        Area::Disks.warning(
            format!("{} % of the inodes are used", space.inodes_percent),
            largest(" --inodes"),
        )
    } else if space.used_percent > USED_PERCENT_MAX {
        Area::Disks.warning(free, largest(""))
    } else {
        Area::Disks.ok(free)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_api::concern::Level;

    #[test]
    fn full_or_unwritable_disk_is_reported() {
        let level = |available_bytes, used_percent, inodes_percent| {
            let space = Space {
                available_bytes,
                used_percent,
                inodes_percent,
                used_bytes: 1,
                inodes_used: 1,
                inodes: 1,
            };
            judge_space(&space, "/data").level
        };
        assert_eq!(level(1 << 30, 90, 90), Level::Ok);
        assert_eq!([level(1 << 30, 91, 1), level(1 << 30, 1, 91)], [Level::Warning; 2]);
        assert_eq!(level(1 << 20, 50, 1), Level::Problem);
        assert_eq!(disk(Path::new("/proc"))[1].summary, "cannot write to /proc");
    }
}
