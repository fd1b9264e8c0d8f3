//! Finds broken pages in the error log of a site.
//!
//! Visitors choose a part of each line. So only errors count that no request for a healthy page can
//! cause, and a path in a line is only quoted.

use super::log_file::LogFile;
use node_disk::file_names::text_of;
use node_system::services::uptime;
use parking_lot::Mutex;

use regex::Regex;
use std::{
    collections::{BTreeMap, VecDeque},
    io,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock, Weak},
    time::Duration,
};

/// What nginx and Apache log if they may not read a file, or have no backend left.
static BROKEN: LazyLock<Regex> = LazyLock::new(|| {
    let nginx = r#"\[(?:error|crit)\] [0-9#]+: \*[0-9]+ ((?:open\(\) |stat\(\) )?"[^"]*" (?:failed|is forbidden) \(13: Permission denied\)|no live upstreams while connecting to upstream), client: "#;
    let apache = r"^(?:\[[^\]]*\] )+\(13\)Permission denied: \[client [^\]]*\] (AH00132: [^,]*)";
    Regex::new(&format!(r"^[0-9/: ]+{nginx}|{apache}")).expect("the tests use it")
});

/// A visitor can put the text of another error into the path of a file that doesn't exist.
const OF_VISITORS: [&str; 3] = ["(2: ", "(20: ", "(36: "];

const LINES_KEPT: usize = 256;
const LINE_BYTES_MAX: usize = 16 << 10;

/// A log that has grown by so much is only read during one of so many parts of the time.
const FLOOD_BYTES: usize = 256 << 10;
const FLOOD_TIME_PARTS: u32 = 10;

/// A thousand sites can share one log, which is then read once.
static LOGS: Mutex<BTreeMap<PathBuf, Weak<SharedLog>>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct SharedLog {
    /// With the time since the boot until which it rests.
    file: Mutex<(LogFile, Duration)>,
    /// The latest lines about broken pages, and how many there have been.
    broken: Mutex<(VecDeque<String>, usize)>,
}

impl SharedLog {
    /// No site waits while another one reads. It gets those lines with its next run.
    fn read(&self, path: &Path) -> io::Result<()> {
        let began = uptime();
        let Some(mut file) = self.file.try_lock().filter(|it| it.1 <= began) else { return Ok(()) };
        let mut bytes = 0;
        let read = file.0.read(&text_of(path), &mut |line| {
            bytes += line.len();
            let counts = line.len() <= LINE_BYTES_MAX
                && BROKEN.is_match(line)
                && !OF_VISITORS.iter().any(|code| line.contains(code));
            if counts {
                let (broken, total) = &mut *self.broken.lock();
                *total += 1;
                broken.push_front(line.to_owned());
                broken.truncate(LINES_KEPT);
            }
            counts
        });
        if bytes > FLOOD_BYTES {
            file.1 = began + uptime().saturating_sub(began) * FLOOD_TIME_PARTS;
        }
        read.map(drop)
    }
}

fn shared_log(path: &Path) -> Arc<SharedLog> {
    let mut logs = LOGS.lock();
    logs.get(path).and_then(Weak::upgrade).unwrap_or_else(|| {
        let log = Arc::default();
        logs.retain(|_, other| other.strong_count() > 0);
        logs.insert(path.to_owned(), Arc::downgrade(&log));
        log
    })
}

#[derive(Default)]
pub(super) struct SiteLog {
    /// With its count at the latest run.
    log: Option<(Arc<SharedLog>, usize)>,
}

impl SiteLog {
    /// Returns the new errors of this site.
    pub(super) fn read(&mut self, path: &Path, site: Option<&str>) -> io::Result<Vec<String>> {
        let log = shared_log(path);
        log.read(path)?;
        let (broken, total) = &*log.broken.lock();
        let earlier = self
            .log
            .replace((Arc::clone(&log), *total))
            .filter(|(known, _)| Arc::ptr_eq(known, &log));
        let new = broken.iter().take(earlier.map_or(0, |(_, seen)| *total - seen)).rev();
        Ok(new.filter_map(|line| error_in(line, site)).map(str::to_owned).collect())
    }
}

fn error_in<'a>(line: &'a str, site: Option<&str>) -> Option<&'a str> {
    let found =
        BROKEN.captures(line).filter(|_| !OF_VISITORS.iter().any(|code| line.contains(code)))?;
    // Sites can share a log, and nginx names the server.
    let server = line.split_once(", server: ").and_then(|(_, rest)| rest.split(',').next());
    let is_own = server.is_none_or(|server| {
        site.map_or(!server.contains('.'), |site| server.eq_ignore_ascii_case(site))
    });
    found.get(1).or(found.get(2)).filter(|_| is_own).map(|error| error.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nginx(error: &str, server: &str) -> String {
        format!(
            "2026/01/02 03:04:05 [error] 7#7: *9 {error}, client: 10.0.0.9, server: {server}, request: \"GET / HTTP/1.1\""
        )
    }

    #[test]
    fn unreadable_file_of_this_site_counts() {
        let error = r#"open() "/srv/index.html" failed (13: Permission denied)"#;
        assert_eq!(error_in(&nginx(error, "shop.example"), Some("shop.example")), Some(error));
        assert_eq!(error_in(&nginx(error, ""), None), Some(error));
        assert_eq!(error_in(&nginx(error, "blog.example"), Some("shop.example")), None);
        let apache = "[Fri Jan 02 03:04:05 2026] [core:error] [pid 7] (13)Permission denied: [client 10.0.0.9:1] \
                      AH00132: file permissions deny server access: /srv/index.html";
        assert!(error_in(apache, Some("shop.example")).unwrap().ends_with("/srv/index.html"));
    }

    #[test]
    fn sites_that_share_a_log_each_get_their_errors() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        let mut sites =
            ["a.example", "b.example", "c.example"].map(|name| (name, SiteLog::default()));
        let error = |site| format!(r#""/srv/{site}" is forbidden (13: Permission denied)"#);
        for lines in [&[][..], &["b.example", "a.example"]] {
            for site in lines {
                io::Write::write_all(&mut file, (nginx(&error(*site), site) + "\n").as_bytes())
                    .unwrap();
            }
            for (name, log) in &mut sites {
                let expected = Vec::from_iter(lines.contains(name).then(|| error(*name)));
                assert_eq!(log.read(file.path(), Some(name)).unwrap(), expected);
            }
        }
    }

    #[test]
    fn errors_that_any_visitor_can_cause_do_not_count() {
        for error in [
            r#"open() "/srv/wp-login.php" failed (2: No such file or directory)"#,
            r#"open() "/srv/a" failed (13: Permission denied), client: " failed (2: No such file or directory)"#,
            r#"directory index of "/srv/" is forbidden"#,
            "access forbidden by rule",
        ] {
            assert_eq!(error_in(&nginx(error, ""), None), None, "{error}");
        }
    }

    #[test]
    fn site_does_not_wait_while_another_one_reads() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = shared_log(file.path());
        let _reading = log.file.lock();
        assert!(SiteLog::default().read(file.path(), None).unwrap().is_empty());
    }
}
