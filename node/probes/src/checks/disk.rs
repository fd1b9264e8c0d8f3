//! The `disk` check: how full a file system is, as `df` shows it.
//!
//! A file system that answers with an error fails, so that a runbook can mount it again. A path that
//! is missing or forbidden is `unknown`, because the check may be wrong.

use crate::checks::result::{CheckRun, limits_of};
use node_system::facts::{
    Facts,
    mounts::{self, Usage},
};
use protocol::{
    document::{Check, spec::DiskSpec},
    types::verdict::Verdict,
};
use std::{
    io::{self, Write},
    path::{Path, PathBuf},
};

/// Also tries to write. File systems can refuse that although they are mounted for writing.
pub(super) async fn probe_writable(facts: &Facts, check: &Check, probe: &DiskSpec) -> CheckRun {
    let run = self::probe(facts, check, probe).await;
    if run.data.is_empty() {
        return run;
    }
    let (proc, path) = (facts.places().proc.clone(), PathBuf::from(&probe.path));
    let written = facts
        .run_memory()
        .blocking(check, move |(): &mut ()| {
            Ok(mounts::folder_of(&proc, &path).and_then(|folder| try_to_write(&folder)))
        })
        .await;
    run.and(match written {
        Ok(Ok(())) => None,
        Ok(Err(error)) if error.kind() == io::ErrorKind::PermissionDenied => {
            Some((Verdict::Unknown, format!("but the agent may not write there: {error}")))
        }
        Ok(Err(error)) => Some((Verdict::Fail, format!("but it is not writable: {error}"))),
        Err(why) => Some((Verdict::Unknown, why.to_string())),
    })
}

/// The file has no name where that is possible, so nothing can stay behind.
fn try_to_write(folder: &Path) -> io::Result<()> {
    tempfile::tempfile_in(folder)?.write_all(b"\n")
}

pub(super) async fn probe(facts: &Facts, check: &Check, probe: &DiskSpec) -> CheckRun {
    let space = match facts.usage(Path::new(&probe.path)).await.as_ref() {
        Ok(Usage::Measured { is_mount_point: false, .. } | Usage::Missing(_))
            if check.name.item().is_some() && !probe.mounted =>
        {
            let is_missed =
                mounts::is_permanent(&super::volumes::fstab().await, Path::new(&probe.path));
            let run = CheckRun::new(Verdict::Pass, format!("{} is no longer mounted", probe.path));
            return run
                .and(is_missed.then(|| (Verdict::Fail, "but /etc/fstab lists it".to_owned())));
        }
        Ok(Usage::Measured { is_mount_point: false, .. }) if probe.mounted => {
            return CheckRun::new(Verdict::Fail, format!("nothing is mounted on {}", probe.path));
        }
        Ok(Usage::Measured { space, .. }) => *space,
        Ok(Usage::Missing(why)) if probe.mounted => {
            return CheckRun::new(Verdict::Fail, why.clone());
        }
        Ok(Usage::Broken(why)) => return CheckRun::new(Verdict::Fail, why.clone()),
        Ok(Usage::Missing(why)) => return CheckRun::new(Verdict::Unknown, why.clone()),
        Err(why) => return CheckRun::new(Verdict::Unknown, why.to_string()),
    };
    let used = probe.used.judge(space.used_percent);
    // Some file systems create inodes on demand and report a total of 0.
    let inodes =
        if space.inodes == 0 { Verdict::Pass } else { probe.inodes.judge(space.inodes_percent) };
    let mut text = format!("{} is {} % full", probe.path, space.used_percent);
    if inodes != Verdict::Pass || (space.inodes > 0 && used == Verdict::Pass) {
        text = format!("{text}, {} % of its inodes are used", space.inodes_percent);
    }

    CheckRun::new(used.worse(inodes), text)
        .with(&probe.path, f64::from(space.used_percent), "%", limits_of(probe.used))
        .with("inodes", f64::from(space.inodes_percent), "%", limits_of(probe.inodes))
        .and(abort_of(facts, check, probe).await)
}

async fn abort_of(facts: &Facts, check: &Check, probe: &DiskSpec) -> Option<(Verdict, String)> {
    check.name.item().filter(|_| !probe.writable)?;
    let (proc, point) = (facts.places().proc.clone(), PathBuf::from(&probe.path));
    let look = move |(): &mut ()| mounts::has_aborted(&proc, &point).map_err(Into::into);
    match facts.run_memory().blocking(check, look).await {
        Ok(false) => None,
        Ok(true) => {
            Some((Verdict::Fail, "but it is read-only after an error: see `dmesg`".to_owned()))
        }
        Err(why) => Some((Verdict::Unknown, why.to_string())),
    }
}
