//! Finds broken pages in the error log of a site.
//!
//! Visitors choose a part of each line. So only errors count that no request for a healthy page can
//! cause, and a path in a line is only quoted.

use super::log_file::LogFile;
use crate::services::uptime;
use parking_lot::Mutex;
use protocol::service::PageErrors;
use regex::Regex;
use std::{
    collections::{BTreeMap, VecDeque},
    io,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock, Weak},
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

/// A thousand sites can share one log, which is then read once.
static LOGS: Mutex<BTreeMap<PathBuf, Weak<Mutex<SharedLog>>>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct SharedLog {
    file: LogFile,
    /// The latest lines about broken pages, and how many there have been.
    broken: VecDeque<String>,
    count: usize,
}

fn shared_log(path: &Path) -> Arc<Mutex<SharedLog>> {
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
    log: Option<(Arc<Mutex<SharedLog>>, usize)>,
    errors: PageErrors,
    latest: String,
    /// An operator has closed the incident about this error.
    accepted: String,
}

impl SiteLog {
    /// Returns the latest error while pages are broken.
    pub(super) fn read(&mut self, path: &Path, site: Option<&str>) -> io::Result<Option<String>> {
        let log = shared_log(path);
        let SharedLog { file, broken, count: total } = &mut *log.lock();
        file.read(&path.to_string_lossy(), &mut |line| {
            let counts =
                BROKEN.is_match(line) && !OF_VISITORS.iter().any(|code| line.contains(code));
            if counts {
                *total += 1;
                broken.push_front(line.to_owned());
                broken.truncate(LINES_KEPT);
            }
            counts
        })?;
        let earlier = self
            .log
            .replace((Arc::clone(&log), *total))
            .filter(|(known, _)| Arc::ptr_eq(known, &log));
        let new = broken.iter().take(earlier.map_or(0, |(_, seen)| *total - seen)).rev();
        let mut count = 0;
        for error in
            new.filter_map(|line| error_in(line, site)).filter(|error| *error != self.accepted)
        {
            (self.latest, count) = (error.to_owned(), count + 1);
        }
        Ok(self.errors.record(count, uptime()).then(|| self.latest.clone()))
    }

    pub(super) fn begin_anew(&mut self) {
        self.errors = PageErrors::default();
    }

    pub(super) fn accept(&mut self) {
        (self.accepted, self.errors) = (self.latest.clone(), PageErrors::default());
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
                log.read(file.path(), Some(name)).unwrap();
            }
        }
        assert_eq!(
            sites.map(|(_, log)| log.latest),
            [error("a.example"), error("b.example"), String::new()]
        );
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
}
