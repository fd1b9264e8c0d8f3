//! The `file` check: age, size, owner and content. A summary never quotes the content.

use super::http::describe;
use crate::{
    checks::result::CheckRun,
    steps::account,
    system::{Facts, FileFacts},
};
use protocol::{
    document::spec::{CheckSpec, FileSpec},
    types::{time::format_span, verdict::Verdict},
};
use sha2::{Digest, Sha256};
use std::{
    fs::{self, File, Metadata},
    io::{self, Read},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    time::Duration,
};

/// How much of a file is searched.
const SEARCHED_BYTES_MAX: u64 = 16 << 20;

type Fault = (Verdict, String);

pub(super) async fn probe(facts: &Facts, check: &CheckSpec, probe: &FileSpec) -> CheckRun {
    let examined = async {
        let mut ids = [None; 2];
        for (id, (name, is_group)) in
            ids.iter_mut().zip([(&probe.owner, false), (&probe.group, true)])
        {
            if let Some(name) = name {
                *id = Some(account::id_of(name, is_group).await?);
            }
        }
        let probe = probe.clone();
        facts.run_memory().blocking(check, move |(): &mut ()| Ok(examine(&probe, ids))).await
    };
    examined.await.unwrap_or_else(|why| CheckRun::new(Verdict::Unknown, why))
}

fn examine(probe: &FileSpec, ids: [Option<u32>; 2]) -> CheckRun {
    let files = match matching(&probe.path) {
        Ok(files) => files,
        // A file that cannot be examined fails the check, just like a missing one.
        Err(reason) => return CheckRun::new(Verdict::Fail, reason),
    };
    let dated = files.iter().filter_map(|(path, found)| {
        Some((path, FileFacts { written: found.modified().ok()?, bytes: found.len() }))
    });
    let Some((path, newest)) = dated.max_by_key(|(_, found)| found.written) else {
        return CheckRun::new(Verdict::Fail, format!("no file matches {}", probe.path));
    };
    let run = judge_newest(probe, path, newest);
    let fault = files.iter().find_map(|(path, found)| {
        let (verdict, what) =
            metadata_fault(probe, ids, found).or_else(|| content_fault(probe, path, found))?;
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
fn matching(pattern: &str) -> Result<Vec<(PathBuf, Metadata)>, String> {
    let error = match fs::metadata(pattern) {
        Ok(found) => return Ok(vec![(pattern.into(), found)]),
        Err(error) => error,
    };
    let as_in_a_shell =
        glob::MatchOptions { require_literal_leading_dot: true, ..glob::MatchOptions::new() };
    match glob::glob_with(pattern, as_in_a_shell) {
        Ok(paths) if pattern.contains(['*', '?', '[']) => {
            // A file can disappear meanwhile.
            let paths: Vec<PathBuf> =
                paths.collect::<Result<_, _>>().map_err(|error| error.to_string())?;
            Ok(paths
                .into_iter()
                .filter_map(|path| fs::metadata(&path).ok().map(|found| (path, found)))
                .collect())
        }
        Ok(_) | Err(_) => Err(crate::system::places::why(Path::new(pattern), &error)),
    }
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
    found: &Metadata,
) -> Option<Fault> {
    let mode = found.mode() & 0o7777;
    let what =
        if let Some(most) = probe.max_size.map(|size| size.0).filter(|most| found.len() > *most) {
            format!("holds {} bytes; the limit is {most}", found.len())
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

fn content_fault(probe: &FileSpec, path: &Path, found: &Metadata) -> Option<Fault> {
    if probe.contains.is_none() && probe.not_contains.is_none() && probe.sha256.is_none() {
        return None;
    } else if !found.is_file() {
        return Some((Verdict::Unknown, "is not a regular file".to_owned()));
    }
    read_content(probe, path)
        .unwrap_or_else(|error| Some((Verdict::Unknown, format!("cannot be read: {error}"))))
}

fn read_content(probe: &FileSpec, path: &Path) -> io::Result<Option<Fault>> {
    let mut file = File::options()
        .read(true)
        .custom_flags(rustix::fs::OFlags::NONBLOCK.bits().cast_signed())
        .open(path)?;
    let mut bytes = Vec::new();
    file.by_ref().take(SEARCHED_BYTES_MAX).read_to_end(&mut bytes)?;
    let mut hash = Sha256::new_with_prefix(&bytes);
    let is_cut =
        io::copy(&mut file.take(if probe.sha256.is_some() { u64::MAX } else { 1 }), &mut hash)? > 0;
    let fail = |what: String| Ok(Some((Verdict::Fail, what)));
    if probe.sha256.is_some_and(|wanted| wanted != <[u8; 32]>::from(hash.finalize())) {
        return fail("has changed: its SHA-256 differs".to_owned());
    }
    let text = protocol::text::decode_output(&bytes);
    if let Some(unwanted) = &probe.not_contains
        && let Some(place) = text.lines().position(|line| unwanted.fits(line))
    {
        return fail(format!("must not {}, but line {} does", describe(unwanted), place + 1));
    }
    let missing =
        probe.contains.as_ref().filter(|wanted| !text.lines().any(|line| wanted.fits(line)));
    if is_cut && (missing.is_some() || probe.not_contains.is_some()) {
        return Ok(Some((
            Verdict::Unknown,
            "is too large to search: use a `log` check".to_owned(),
        )));
    }
    missing.map_or(Ok(None), |wanted| fail(format!("does not {}", describe(wanted))))
}
