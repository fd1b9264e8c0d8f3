//! Tells a log from data. Databases and queues also append to files that they call logs, so any unclear file is data.

use regex::Regex;
use std::{path::Path, sync::LazyLock};

/// What logrotate and its relatives append to the name of a log.
static ROTATED: LazyLock<Regex> = LazyLock::new(|| {
    let text = r"^(.+?)(?:\.[0-9]{1,3}|[-._]20[0-9]{2}-?[01][0-9]-?[0-3][0-9][-_T0-9]*)(?:\.(?:gz|xz|zst|bz2))?$";
    Regex::new(text).expect("the tests use it")
});

/// Some programs begin a file with its date, as in `shop-2027-01-10.log`.
static DATED: LazyLock<Regex> = LazyLock::new(|| {
    let text =
        r"^(.+?[-._])20[0-9]{2}-?[01][0-9]-?[0-3][0-9][-_T0-9]*(\.log)(?:\.(?:gz|xz|zst|bz2))?$";
    Regex::new(text).expect("the tests use it")
});

/// The logs that a database or a queue needs for its data have such a word in their path.
const OF_DATA: [&str; 12] = [
    "wal",
    "xlog",
    "binlog",
    "redo",
    "undo",
    "commit",
    "txn",
    "transaction",
    "segment",
    "queue",
    "spool",
    "ledger",
];
const OF_AUDIT: [&str; 4] = ["audit", "auth", "secure", "sudo"];

/// What the host knows about a file.
#[derive(Debug, Clone, Copy, Default)]
pub struct FileUse {
    /// A process has it open for writing.
    pub is_open: bool,
    /// All of those only append to it.
    pub is_only_appended: bool,
}

/// Each has the path of the log that the file belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogRole {
    Current(String),
    Rotated(String),
}

fn has_word(path: &str, words: &[&str]) -> bool {
    let all = path.split(|c: char| !c.is_ascii_alphabetic()).map(str::to_lowercase);
    all.into_iter().any(|word| {
        let stems = [Some(word.as_str()), word.strip_suffix('s'), word.strip_suffix("log")];
        stems.into_iter().flatten().any(|it| words.contains(&it))
    })
}

fn stem_of(name: &str) -> Option<&str> {
    [".log", "_log", ".out", ".err"].iter().find_map(|it| name.strip_suffix(it))
}

/// No standing approval covers it.
pub fn is_audit_log(path: &str) -> bool {
    has_word(path, &OF_AUDIT)
}

/// For the first bytes of a file.
pub fn is_text(head: &[u8]) -> bool {
    let is_binary = |byte: &u8| byte.is_ascii_control() && !b"\t\r\n\x1b".contains(byte);
    head.contains(&b'\n')
        && !head.contains(&0)
        && 50 * head.iter().filter(|it| is_binary(it)).count() < head.len()
}

/// `None` for data. The content must also be a text. `is_managed` says whether logrotate or an engine has that path.
pub fn log_role(path: &str, used: FileUse, is_managed: impl Fn(&str) -> bool) -> Option<LogRole> {
    let (folder, name) = path.rsplit_once('/')?;
    let is_in_logs = Path::new(folder).iter().any(|it| it == "log" || it == "logs");
    // People also rotate their backups with logrotate.
    let is_managed = |log: &str| is_managed(log) && (is_in_logs || stem_of(log).is_some());
    let looks_like_log = |name: &str| {
        let stem = stem_of(name);
        let is_numbered =
            |stem: &str| stem.split(|c: char| !c.is_ascii_digit()).any(|it| it.len() > 3);
        stem.is_some_and(|it| !is_numbered(it) && it.contains(char::is_alphabetic))
            && !has_word(path, &OF_DATA)
    };
    if let Some(found) = ROTATED.captures(name) {
        let current = format!("{folder}/{}", &found[1]);
        let is_log = is_managed(&current) || (is_in_logs && looks_like_log(&found[1]));
        // A program that has missed the rotation still writes to the old file.
        let role = if used.is_open {
            LogRole::Current(path.to_owned())
        } else {
            LogRole::Rotated(current)
        };
        return is_log.then_some(role);
    }
    if let Some(found) = DATED.captures(name) {
        let all = format!("{}*{}", &found[1], &found[2]);
        let role = match used.is_open {
            true => LogRole::Current(path.to_owned()),
            false => LogRole::Rotated(format!("{folder}/{all}")),
        };
        return (is_in_logs && looks_like_log(&all)).then_some(role);
    }
    let is_appended = used.is_only_appended && !path.starts_with("/var/lib/");
    let is_log = is_managed(path) || (looks_like_log(name) && (is_in_logs || is_appended));
    is_log.then(|| LogRole::Current(path.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const APPENDED: FileUse = FileUse { is_open: true, is_only_appended: true };

    fn role(path: &str, used: FileUse) -> Option<LogRole> {
        log_role(path, used, |it| ["/var/log/syslog", "/var/backups/shop.sql"].contains(&it))
    }

    #[test]
    fn rotated_copies_belong_to_their_log() {
        for (path, log) in [
            ("/var/log/syslog.2.gz", "/var/log/syslog"),
            ("/var/log/shop/error.log-20270110", "/var/log/shop/error.log"),
            ("/srv/shop/logs/laravel-2027-01-09.log", "/srv/shop/logs/laravel-*.log"),
        ] {
            assert_eq!(role(path, FileUse::default()), Some(LogRole::Rotated(log.to_owned())));
            assert_eq!(role(path, APPENDED), Some(LogRole::Current(path.to_owned())));
        }
    }

    #[test]
    fn file_outside_a_folder_of_logs_is_only_a_log_while_a_program_appends_to_it() {
        assert!(role("/srv/shop/debug.log", APPENDED).is_some());
        assert_eq!(role("/srv/shop/debug.log", FileUse::default()), None);
        assert_eq!(role("/srv/uploads/debug.log.1", FileUse::default()), None);
    }

    #[test]
    fn logs_of_databases_and_queues_are_data() {
        for path in [
            "/var/log/mysql/mysql-bin.000012",
            "/srv/kafka/logs/orders-0/00000000000000000042.log",
            "/srv/broker/logs/orders-000042.log",
            "/var/log/shop/queue/orders.log",
            "/var/log/shop/commitlog.log",
            "/var/log/shop/transactions.log.1",
            "/var/lib/shop/events.log",
            "/var/lib/redis/appendonly.aof",
            "/var/log/shop/orders.csv",
            "/var/backups/shop.sql",
            "/var/backups/shop.sql.2.gz",
            "/var/log/shop/dump.sql.1.gz",
        ] {
            assert_eq!(
                [APPENDED, FileUse::default()].map(|it| role(path, it)),
                [None, None],
                "{path}"
            );
        }
        assert!(
            is_text(b"\x1b[31mERROR\x1b[0m a\n") && !is_text(b"\xfebin\0\n") && !is_text(b"abc")
        );
        assert!(is_audit_log("/var/log/audit/audit.log") && !is_audit_log("/var/log/author.log"));
    }
}
