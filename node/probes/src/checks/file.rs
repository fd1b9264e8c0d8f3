//! The `file` check: age, size, owner and content. A summary never quotes the content.

use super::file_content::Searches;
use crate::checks::result::CheckRun;
use node_disk::file_names::{Hidden, expand};
use node_system::{
    HostResult, account,
    facts::{Facts, FileFacts},
};
use protocol::{
    document::{Check, spec::FileSpec},
    types::{time::format_span, verdict::Verdict},
};
use std::{
    fs::{self, Metadata},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

pub(super) type Fault = (Verdict, String);

pub(super) async fn probe(facts: &Facts, check: &Check, probe: &FileSpec) -> CheckRun {
    let examined = async {
        let mut ids = [None; 2];
        for (id, (name, is_group)) in
            ids.iter_mut().zip([(&probe.owner, false), (&probe.group, true)])
        {
            if let Some(name) = name {
                *id = Some(account::id_of(name, is_group).await?);
            }
        }
        let (probe, until) = (probe.clone(), Instant::now() + check.timeout / 2);
        let examine = move |searches: &mut Searches| Ok(examine(&probe, ids, searches, until));
        facts.run_memory().blocking(check, examine).await
    };
    examined.await.unwrap_or_else(|why| CheckRun::new(Verdict::Unknown, why))
}

fn examine(
    probe: &FileSpec,
    ids: [Option<u32>; 2],
    searches: &mut Searches,
    until: Instant,
) -> CheckRun {
    if probe.absent {
        return judge_absence(probe);
    }
    let files = match matching(&probe.path) {
        Ok(files) => files,
        // A file that cannot be examined fails the check, just like a missing one.
        Err(reason) => return CheckRun::new(Verdict::Fail, reason),
    };
    searches.keep_only(&files);
    let dated =
        files.iter().filter_map(|(path, found)| Some((found.modified().ok()?, path, found)));
    let Some((written, path, newest)) = dated.max_by_key(|(written, ..)| *written) else {
        return CheckRun::new(Verdict::Fail, format!("no file matches {}", probe.path));
    };
    let bytes = if probe.min_bytes > 0 { size(path, newest, probe.min_bytes.into()) } else { 0 };
    let run = judge_newest(probe, path, FileFacts { written, bytes });
    let fault = files.iter().find_map(|(path, found)| {
        let (verdict, what) = metadata_fault(probe, ids, path, found)
            .or_else(|| searches.fault(probe, path, found, until))?;
        Some((verdict, format!("{} {what}", path.display())))
    });
    match fault {
        Some((verdict, summary)) if run.verdict == Verdict::Pass => {
            CheckRun { verdict, summary, ..run }
        }
        fault => run.and(fault),
    }
}

/// A file whose name contains a wildcard stands for itself.
pub(super) fn matching(pattern: &str) -> HostResult<Vec<(PathBuf, Metadata)>> {
    let error = match fs::metadata(pattern) {
        Ok(found) => return Ok(vec![(pattern.into(), found)]),
        Err(error) => error,
    };
    if !pattern.contains(['*', '?', '[']) || glob::Pattern::new(pattern).is_err() {
        return Err(node_system::facts::places::why(Path::new(pattern), &error).into());
    }
    let paths: Result<Vec<_>, _> = expand(pattern, Hidden::Skipped).into_iter().collect();
    // A file can disappear meanwhile.
    let paths = paths?.into_iter();
    Ok(paths.filter_map(|path| fs::metadata(&path).ok().map(|found| (path, found))).collect())
}

fn judge_newest(probe: &FileSpec, path: &Path, found: FileFacts) -> CheckRun {
    // A file with a modification time in the future has age 0.
    let age = found.written.elapsed().unwrap_or(Duration::ZERO);
    let (path, shown) = (path.display(), format_span(Duration::from_secs(age.as_secs())));
    let run = match probe.max_age {
        Some(most) if age > most => CheckRun::new(
            Verdict::Fail,
            format!("{path} was written {shown} ago; the limit is {}", format_span(most)),
        ),
        _ if found.bytes < u64::from(probe.min_bytes) => {
            let (bytes, least) = (found.bytes, probe.min_bytes);
            CheckRun::new(
                Verdict::Fail,
                format!("{path} holds {bytes} bytes; expected at least {least}"),
            )
        }
        _ => CheckRun::new(Verdict::Pass, format!("{path} was written {shown} ago")),
    };
    run.with(
        "age",
        age.as_secs_f64().round(),
        "s",
        [None, probe.max_age.map(|most| most.as_secs_f64())],
    )
}

fn metadata_fault(
    probe: &FileSpec,
    [uid, gid]: [Option<u32>; 2],
    path: &Path,
    found: &Metadata,
) -> Option<Fault> {
    let mode = found.mode() & 0o7777;
    let sizes = probe.max_size.map(|most| (size(path, found, most.0), most.0));
    let what = if let Some((bytes, most)) = sizes.filter(|(bytes, most)| bytes > most) {
        let at_least = if found.is_dir() { "at least " } else { "" };
        format!("holds {at_least}{bytes} bytes; the limit is {most}")
    } else if let Some(owner) = probe.owner.as_ref().filter(|_| uid != Some(found.uid())) {
        format!("belongs to user {}, not to {owner}", found.uid())
    } else if let Some(group) = probe.group.as_ref().filter(|_| gid != Some(found.gid())) {
        format!("has the group {}, not {group}", found.gid())
    } else {
        format!(
            "has the mode {mode:04o}, not {:04o}",
            probe.mode.map(|mode| mode.0).filter(|wanted| *wanted != mode)?
        )
    };
    Some((Verdict::Fail, what))
}

/// The size of a file, or of all files in a folder. The count ends as soon as it is above `enough`.
fn size(path: &Path, found: &Metadata, enough: u64) -> u64 {
    let (mut bytes, mut folders) = (0, vec![path.to_owned()]);
    if !found.is_dir() {
        return found.len();
    }
    while let Some(folder) = folders.pop().filter(|_| bytes <= enough) {
        // A file can disappear meanwhile.
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(found) if found.is_dir() => folders.push(entry.path()),
                Ok(found) => bytes += found.len(),
                Err(_) => {}
            }
        }
    }
    bytes
}

fn judge_absence(probe: &FileSpec) -> CheckRun {
    let files = match (matching(&probe.path), fs::symlink_metadata(&probe.path)) {
        (Ok(files), _) => files,
        (Err(_), Ok(link)) => vec![(probe.path.clone().into(), link)],
        (Err(_), Err(error)) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        (Err(why), Err(_)) => return CheckRun::new(Verdict::Unknown, why),
    };
    let ages = files.iter().filter_map(|(path, found)| {
        Some((found.modified().ok()?.elapsed().unwrap_or_default(), path))
    });
    let Some((age, path)) = ages.max() else {
        return CheckRun::new(Verdict::Pass, format!("there is no {}", probe.path));
    };
    let verdict =
        if probe.max_age.is_some_and(|most| age <= most) { Verdict::Pass } else { Verdict::Fail };
    let shown = format_span(Duration::from_secs(age.as_secs()));
    CheckRun::new(verdict, format!("{} exists, and was written {shown} ago", path.display()))
}
