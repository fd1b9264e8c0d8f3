//! Reads the newest requests from the logs that a server has open.
//!
//! A log is known by its lines, and not by its name. It is opened through the descriptor of the server, so
//! this also works in a container and after a rotation. A fast log is sampled.

use protocol::service::Requests;
use regex::bytes::Regex;
use rustix::fs::{Mode, OFlags};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::{
        fd::AsRawFd,
        unix::fs::{FileExt, MetadataExt},
    },
    path::{Path, PathBuf},
    sync::LazyLock,
};

/// One run reads at most so much, from the ends of all logs of a service.
const BYTES_MAX: u64 = 128 << 10;
const FILES_MAX: usize = 128;
const DESCRIPTORS_MAX: usize = 512;

/// The Common Log Format with its relatives.
static COMMON: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?-u)^[A-Z]{3,9} /\S* HTTP/[0-9.]+" [0-9]{3}\b"#).expect("the tests use it")
});

/// The keys of Caddy, Traefik, and the variables of nginx.
const METHOD: [&str; 4] = ["/request/method", "/RequestMethod", "/request_method", "/method"];
const TARGET: [&str; 5] = ["/request/uri", "/RequestPath", "/request_uri", "/uri", "/path"];
const STATUS: [&str; 2] = ["/status", "/DownstreamStatus"];

#[derive(Debug, Default)]
pub(super) struct AccessLogs {
    /// By the device and the inode: a path, and how far the file is read.
    files: BTreeMap<(u64, u64), (PathBuf, u64)>,
    /// A descriptor leads to another file now.
    pub(super) is_outdated: bool,
}

impl AccessLogs {
    /// Finds the files that these processes only write. This call blocks.
    pub(super) fn find(&mut self, proc: &Path, pids: &[i32], output: Option<PathBuf>) {
        let descriptors = |pid| {
            fs::read_dir(proc.join(format!("{pid}/fd")))
                .into_iter()
                .flatten()
                .flatten()
                .take(DESCRIPTORS_MAX)
        };
        let written = pids
            .iter()
            .flat_map(descriptors)
            .filter(|it| it.metadata().is_ok_and(|link| link.mode() & 0o600 == 0o200));
        let known = std::mem::take(self).files;
        for path in output.into_iter().chain(written.map(|entry| entry.path())) {
            let Some(file) =
                path.metadata().ok().filter(|it| it.is_file() && self.files.len() < FILES_MAX)
            else {
                continue;
            };
            let inode = (file.dev(), file.ino());
            self.files
                .entry(inode)
                .or_insert((path, known.get(&inode).map_or(file.len(), |(_, read)| *read)));
        }
    }

    /// This call blocks.
    pub(super) fn read(&mut self) -> Requests {
        let (mut grown, mut requests) = (Vec::new(), Requests::default());
        for (inode, (path, read)) in &mut self.files {
            match path.metadata().ok().filter(|file| (file.dev(), file.ino()) == *inode) {
                Some(file) if file.len() == *read => {}
                Some(file) => grown.push((&*path, std::mem::replace(read, file.len()), file.len())),
                None => self.is_outdated = true,
            }
        }
        let share = BYTES_MAX / u64::try_from(grown.len().max(1)).unwrap_or(1);
        for (path, from, to) in grown {
            let from = if from > to { 0 } else { from };
            match part(path, from.max(to.saturating_sub(share)), to) {
                Ok(bytes) => String::from_utf8_lossy(&bytes)
                    .lines()
                    .for_each(|line| add(&mut requests, line)),
                Err(error) => {
                    tracing::debug!(path = %path.display(), %error, "a log can't be read")
                }
            }
        }
        requests
    }
}

fn part(path: &Path, from: u64, to: u64) -> io::Result<Vec<u8>> {
    // The server may have put a device or a pipe there meanwhile.
    let place = File::from(rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?);
    if !place.metadata()?.is_file() {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let mut bytes = vec![0; (to - from).try_into().unwrap_or(0)];
    File::open(format!("/proc/self/fd/{}", place.as_raw_fd()))?.read_exact_at(&mut bytes, from)?;
    Ok(bytes)
}

fn add(requests: &mut Requests, line: &str) {
    // Our own requests prove nothing.
    if let Some((method, target, status)) =
        request_in(line).filter(|_| !line.contains("\"hearten/"))
    {
        requests.add(&method, &target, status);
    }
}

fn request_in(line: &str) -> Option<(String, String, u16)> {
    if !line.starts_with('{') {
        // A visitor chooses the texts in later quotes.
        let request = line.split_once('"')?.1;
        let mut words = request.get(COMMON.find(request.as_bytes())?.range())?.split(' ');
        return Some((
            words.next()?.to_owned(),
            words.next()?.to_owned(),
            words.nth(1)?.parse().ok()?,
        ));
    }
    let entry: serde_json::Value = serde_json::from_str(line).ok()?;
    if let Some(inner) = entry["log"].as_str() {
        return request_in(inner);
    }
    let value = |keys: &[&str]| keys.iter().find_map(|key| entry.pointer(key));
    let mut words = entry["request"].as_str().unwrap_or_default().split(' ');
    let [method, target] = [&METHOD[..], &TARGET].map(|keys| {
        let word = words.next();
        value(keys).and_then(|it| it.as_str()).or(word)
    });
    let method = method.filter(|it| it.len() < 10 && it.chars().all(|c| c.is_ascii_uppercase()))?;
    Some((
        method.to_owned(),
        target?.to_owned(),
        value(&STATUS)?.to_string().trim_matches('"').parse().ok()?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    const LINE: &str = "10.0.0.9 - - [02/Jan/2026:03:04:05 +0000] \"GET /cart?a=b HTTP/1.1\" 502 9 \"-\" \"curl\"\n";

    #[test]
    fn request_is_found_in_the_usual_formats_and_cannot_be_forged() {
        for line in [
            LINE,
            &serde_json::json!({ "log": LINE }).to_string(),
            r#"{"request": {"method": "GET", "uri": "/cart?a=b"}, "status": 502}"#,
            r#"{"request": "GET /cart?a=b HTTP/2.0", "status": "502"}"#,
        ] {
            assert_eq!(
                request_in(line),
                Some(("GET".to_owned(), "/cart?a=b".to_owned(), 502)),
                "{line}"
            );
        }
        assert_eq!(request_in(r#"a - - [] "x" 400 0 "GET / HTTP/1.1\" 500 ""#), None);
        assert_eq!(request_in(r#"[error] request: "GET / HTTP/1.1", host: "a""#), None);
    }

    #[test]
    fn only_the_end_of_a_fast_log_is_read_and_a_truncation_loses_nothing() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut logs = AccessLogs::default();
        logs.find(Path::new("/proc"), &[], Some(file.path().to_owned()));
        write!(&file, "{LINE}{}", LINE.replace("502", "200").repeat(2_000)).unwrap();
        assert!(logs.read().have_succeeded());
        fs::write(&file, LINE.to_owned() + &LINE.replace("curl", "hearten/1")).unwrap();
        let mut expected = Requests::default();
        expected.add("GET", "/cart", 502);
        assert_eq!([logs.read(), logs.read()], [expected, Requests::default()]);
    }
}
