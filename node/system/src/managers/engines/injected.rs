//! The files that Compose has copied into a container before its start: its secrets and configs that have no file.
//!
//! No definition has them, so a new container gets them from the one that it replaces. They come in a tar archive, which
//! has whole seconds. So their time tells them from the files of a program, whichever Compose file has named them.

use super::{ContainerError, answers::Details, docker::docker};
use data_encoding::BASE64;
use jiff::Timestamp;
use reqwest::Method;
use serde::Deserialize;
use std::{
    io::{self, Read},
    ops::RangeInclusive,
    path::Path,
};

/// From the creation of the container. The time is rounded, and a slow engine fills new volumes first.
const COPIED_AFTER_SECONDS: RangeInclusive<i64> = -1..=120;

/// Go's `FileMode` has the kinds other than a regular file in these bits.
const KIND_BITS: u32 = 0xff00_0000;

#[derive(Debug, Deserialize)]
struct Stat {
    mode: u32,
    mtime: String,
}

/// An entry point writes its settings within this time.
const ENTRY_POINT_SECONDS: i64 = 10;

impl Stat {
    fn is_written_soon_after(&self, start: Timestamp) -> bool {
        let written = self.mtime.parse::<Timestamp>();
        written.is_ok_and(|at| {
            (0..=ENTRY_POINT_SECONDS).contains(&(at.as_second() - start.as_second()))
        })
    }

    fn is_injected(&self, created: &str) -> bool {
        let [Ok(written), Ok(created)] =
            [self.mtime.as_str(), created].map(str::parse::<Timestamp>)
        else {
            return false;
        };
        self.mode & KIND_BITS == 0
            && written.subsec_nanosecond() == 0
            && COPIED_AFTER_SECONDS.contains(&(written.as_second() - created.as_second()))
    }
}

fn address(container: &str, path: &str) -> String {
    let escaped = String::from_iter(path.bytes().map(|it| format!("%{it:02x}")));
    format!("/containers/{container}/archive?path={escaped}")
}

/// Any tool puts secrets there, at any time.
pub fn is_secret(path: &str) -> bool {
    ["/run/secrets", "/var/run/secrets"].iter().any(|it| Path::new(path).starts_with(it))
}

pub async fn is_injected(container: &Details, path: &str) -> Result<bool, ContainerError> {
    Ok(stat(container, path).await?.is_some_and(|it| it.is_injected(&container.created)))
}

/// Whether it was last written right after a start. After a long run, it may have the data of that run.
pub async fn is_of_entry_point(container: &Details, path: &str) -> Result<bool, ContainerError> {
    let found = stat(container, path).await?;
    Ok(found
        .is_some_and(|it| starts_without_data(container).any(|at| it.is_written_soon_after(at))))
}

/// The starts before which it has never run for longer than an entry point does.
fn starts_without_data(container: &Details) -> impl Iterator<Item = Timestamp> {
    let ([started, finished], created) =
        (container.state.times(), container.created.parse::<Timestamp>().ok());
    // Docker doubles its pause from a tenth of a second up to a minute, as long as each run is short.
    let pauses = (0..container.restart_count).map(|it| 60.min((1_i64 << it.min(10)) / 10));
    let in_a_loop: i64 = pauses.map(|it| it + ENTRY_POINT_SECONDS).sum();
    // The time of an end that has never come is before 1970.
    let is_fresh = finished <= Timestamp::UNIX_EPOCH
        || created.is_some_and(|at| started.as_second() - at.as_second() <= in_a_loop);
    created.into_iter().chain(is_fresh.then_some(started))
}

async fn stat(container: &Details, path: &str) -> Result<Option<Stat>, ContainerError> {
    let answer = docker().request(Method::HEAD, &address(&container.id, path)).await?;
    let header = answer.headers().get("x-docker-container-path-stat");
    let stat =
        header.and_then(|it| serde_json::from_slice(&BASE64.decode(it.as_bytes()).ok()?).ok());
    match stat {
        Some(stat) => Ok(Some(stat)),
        None if answer.status() == reqwest::StatusCode::NOT_FOUND => Ok(None),
        None => Err(docker().error(format!("answered {} for {path}", answer.status()))),
    }
}

/// Copies one file with its owner and its mode. It never touches a disk of ours.
pub async fn copy(path: &str, [from, to]: [&str; 2]) -> Result<(), ContainerError> {
    let failed = |why: String| docker().error(format!("{path} can't be copied: {why}"));
    let archive = docker().call(Method::GET, &address(from, path)).await?;
    let archive = archive.ok_or_else(|| failed("it is gone".to_owned()))?;
    let archive =
        repacked(&archive, path, Timestamp::now()).map_err(|it| failed(it.to_string()))?;
    docker().put_archive(&address(to, "/"), archive).await
}

/// The engine's archive has only the name of the file. With a new time, the next undo finds it again.
fn repacked(archive: &[u8], path: &str, now: Timestamp) -> io::Result<Vec<u8>> {
    let (mut archive, mut builder) = (tar::Archive::new(archive), tar::Builder::new(Vec::new()));
    let mut entry = archive.entries()?.next().ok_or(io::ErrorKind::UnexpectedEof)??;
    let (mut header, mut content) = (entry.header().clone(), Vec::new());
    if u64::try_from(entry.read_to_end(&mut content)?) != Ok(entry.size()) {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    header.set_mtime(now.as_second().unsigned_abs());
    builder.append_data(&mut header, path.trim_start_matches('/'), &content[..])?;
    builder.into_inner()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_that_has_come_with_the_container_is_injected() {
        for (mode, mtime, expected) in [
            (0o444, "2026-11-21T02:00:01Z", true),
            (0o444, "2026-11-21T03:00:00+01:00", true),
            (0o644, "2026-11-21T02:00:01.004Z", false),
            (0o644, "2024-01-01T00:00:00Z", false),
            (0o644, "2026-11-21T04:00:00Z", false),
            (1 << 31, "2026-11-21T02:00:01Z", false),
        ] {
            let stat = Stat { mode, mtime: mtime.to_owned() };
            assert_eq!(stat.is_injected("2026-11-21T02:00:00.7Z"), expected, "{stat:?}");
        }
    }

    #[test]
    fn only_a_file_from_the_first_seconds_is_of_the_entry_point() {
        for (mtime, expected) in
            [("02:00:00.9", true), ("02:00:09", true), ("02:00:12", false), ("01:00:00", false)]
        {
            let stat = Stat { mode: 0o644, mtime: format!("2026-11-21T{mtime}Z") };
            assert_eq!(
                stat.is_written_soon_after("2026-11-21T02:00:00.7Z".parse().unwrap()),
                expected,
                "{mtime}"
            );
        }
    }

    #[test]
    fn later_start_only_counts_in_a_crash_loop() {
        for (restarts, started, count) in
            [(0, "02:03:00", 1), (1, "02:03:00", 1), (11, "02:03:00", 2)]
        {
            let at = format!("2026-11-21T{started}Z");
            let state = serde_json::json!({ "StartedAt": at, "FinishedAt": at });
            let answer = serde_json::json!({ "Created": "2026-11-21T02:00:00Z", "RestartCount": restarts, "State": state });
            let details = serde_json::from_value(answer).unwrap();
            assert_eq!(starts_without_data(&details).count(), count, "{restarts}");
        }
    }

    #[test]
    fn copy_has_the_whole_path_the_owner_and_the_mode_and_is_never_cut() {
        let (mut builder, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_ustar());
        header.set_size(3);
        header.set_uid(33);
        header.set_mode(0o400);
        builder.append_data(&mut header, "db", &b"fig"[..]).unwrap();
        let (archive, now) = (builder.into_inner().unwrap(), Timestamp::from_second(77).unwrap());
        assert!(repacked(&archive[..513], "/run/secrets/db", now).is_err());
        let copy = repacked(&archive, "/run/secrets/db", now).unwrap();
        let header = tar::Header::from_byte_slice(&copy[..512]);
        assert_eq!((&*header.path_bytes(), &copy[512..515]), (&b"run/secrets/db"[..], &b"fig"[..]));
        let numbers = (header.uid().unwrap(), header.mode().unwrap(), header.mtime().unwrap());
        assert_eq!(numbers, (33, 0o400, 77));
    }
}
