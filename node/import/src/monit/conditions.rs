//! Translates what a service is, and the conditions of its tests, into the keys of checks.

use super::{
    network,
    words::{Limit, Words},
};
use crate::output::{Keys, inline};
use std::cmp::Ordering;
use toml_edit::Value;

/// The target that a service watches.
#[derive(Debug, Clone)]
pub(super) enum Subject {
    /// `pidfile` or `pattern`, and its value.
    Process(&'static str, String),
    File(String),
    Filesystem(String),
    Host(String),
    System,
    /// The command, and its time limit.
    Program(Vec<String>, Option<String>),
    Network(String),
}

/// The translation of a condition, or the reason why it can't be translated.
pub(super) type Translated = Result<Condition, String>;

#[derive(Debug, Clone)]
pub(super) struct Condition {
    /// A word for the name of the check. It is empty if the service's own check tests this.
    pub(super) topic: String,
    pub(super) keys: Keys,
    /// How it differs from the original.
    pub(super) differences: Vec<String>,
}

impl Condition {
    pub(super) fn new(topic: &str, keys: Keys) -> Self {
        Self { topic: topic.to_owned(), keys, differences: Vec::new() }
    }

    fn of(topic: &str, kind: &'static str, table: Keys) -> Self {
        Self::new(topic, vec![(kind, inline(table))])
    }

    pub(super) fn but(mut self, difference: &str) -> Self {
        self.differences.push(difference.to_owned());
        self
    }
}

impl Subject {
    pub(super) fn read(kind: &str, words: &mut Words) -> Result<Self, String> {
        let mut value = |keys: &str| {
            let first = keys.split(' ').next().unwrap_or(keys);
            words.value(keys).ok_or_else(|| format!("\"check {kind}\" needs \"with {first} …\""))
        };
        Ok(match kind {
            "process" => match value("matching match") {
                Ok(pattern) => Self::Process("pattern", pattern),
                Err(_) => Self::Process("pidfile", value("pidfile path")?),
            },
            "file" | "directory" | "fifo" => Self::File(value("path")?),
            "filesystem" | "device" => Self::Filesystem(value("path")?),
            "host" => Self::Host(value("address")?),
            "system" => Self::System,
            "program" => {
                let mut command = arguments(&value("path")?)?;
                if let Some(user) = words.value("uid") {
                    let group = words.value("gid").map(|group| ["-g".to_owned(), group]);
                    let start = ["runuser".to_owned(), "-u".to_owned(), user]
                        .into_iter()
                        .chain(group.into_iter().flatten());
                    command.splice(..0, start.chain(["--".to_owned()]));
                }
                Self::Program(command, words.timeout())
            }
            "network" => Self::Network(value("interface")?),
            _ => return Err(format!("\"{kind}\" is no type of service")),
        })
    }

    /// The check that Monit makes without any test.
    pub(super) fn existence(&self) -> Option<Keys> {
        Some(vec![match self {
            Self::Process(key, value) => ("process", inline(vec![(key, value.into())])),
            Self::File(path) => ("file", path.into()),
            // If it failed on a full disk, it would mute the checks that depend on it, and so their cleanups.
            Self::Filesystem(path) => (
                "disk",
                inline(vec![("path", path.into()), ("mounted", true.into()), ("warn", 100.into())]),
            ),
            Self::Host(_) | Self::System | Self::Program(..) | Self::Network(_) => return None,
        }])
    }

    pub(super) fn translate(&self, words: &mut Words) -> Translated {
        let is_failed = words.flag("failed");
        if words.has("exist exists") {
            let is_missing = words.flag("not") && self.existence().is_some();
            words.flag("does exist exists");
            return match self {
                _ if is_missing => Ok(Condition::new("", Vec::new())),
                Self::Process(key, value) => {
                    let keys = vec![(*key, value.into()), ("min", 0.into()), ("max", 0.into())];
                    Ok(Condition::of("runs", "process", keys))
                }
                Self::File(path) => Ok(Condition::of(
                    "exists",
                    "file",
                    vec![("path", path.into()), ("absent", true.into())],
                )),
                Self::Filesystem(_)
                | Self::Host(_)
                | Self::System
                | Self::Program(..)
                | Self::Network(_) => Err("Hearten can't test that this does not exist".to_owned()),
            };
        }
        let written = words.rest().unwrap_or_default();
        if is_failed && words.has("host port unixsocket url icmp ping ping4 ping6") {
            let host = if let Self::Host(host) = self { host } else { "localhost" };
            let (topic, keys, difference) = network::translate(host, words)?;
            return Ok(Condition { topic, keys, differences: difference.into_iter().collect() });
        }
        if words.has("changed change") && !matches!(self, Self::Network(_)) {
            return Err("Hearten doesn't compare a value with an earlier one".to_owned());
        }
        let found = match self {
            Self::Process(..) if words.has("loadavg") => system(words),
            Self::Process(key, value) => process((key, value.into()), words),
            Self::File(path) => file(path, words),
            Self::Filesystem(path) => filesystem(path, words),
            Self::System => system(words),
            Self::Program(command, timeout) => program(command, timeout.as_deref(), words),
            Self::Network(name) if words.has("link") && !words.has("capacity") => {
                let is_change = words.flag("changed change up");
                words.flag("link down");
                let link = Condition::new("link", vec![("link", name.into())]);
                Some(Ok(if is_change {
                    link.but("only a link that is down is reported")
                } else {
                    link
                }))
            }
            Self::Network(_) | Self::Host(_) => None,
        };
        found.unwrap_or_else(|| Err(format!("Hearten has no test for \"{written}\"")))
    }
}

/// Monit splits a command into words, and starts no shell. Only quotation marks are special.
pub(super) fn arguments(command: &str) -> Result<Vec<String>, String> {
    let command = command.replace("\\\"", "\"");
    let (mut words, mut rest) = (Vec::new(), command.trim());
    while let Some(first) = rest.chars().next() {
        let (word, after) = if "\"'".contains(first) {
            rest[1..]
                .split_once(first)
                .ok_or("the command has a quotation mark that is not closed")?
        } else {
            rest.split_once(char::is_whitespace).unwrap_or((rest, ""))
        };
        words.push(word.to_owned());
        rest = after.trim_start();
    }
    if words.is_empty() { Err("the command is empty".to_owned()) } else { Ok(words) }
}

fn percent(limit: Limit) -> Result<Value, String> {
    let limit = limit.above()?;
    if limit.is_percent() || limit.unit.is_empty() {
        Ok(limit.times(1.0).clamp(1, 100).into())
    } else {
        Err("Hearten needs this limit in percent".to_owned())
    }
}

fn process(which: (&'static str, Value), words: &mut Words) -> Option<Translated> {
    let topic = words.keyword("cpu totalcpu mem memory totalmem totalmemory children")?;
    // Monit watches only one of the processes that match.
    let oldest = (which.0 == "pattern").then(|| ("oldest", true.into()));
    let mut keys = Vec::from_iter([which].into_iter().chain(oldest));
    if words.flag("total") || topic.starts_with("total") || topic == "children" {
        keys.push(("children", true.into()));
    }
    Some(words.limit()?.above().and_then(|limit| {
        if topic == "children" {
            keys.push(("max", limit.exclusive().saturating_add(1).into()));
            Ok(Condition::of("children", "process", keys))
        } else if topic.ends_with("cpu") {
            keys.push(("cpu_fail", limit.times(1.0).into()));
            let difference =
                "the limit is a share of one core, also for a process with several threads";
            Ok(Condition::of("cpu", "process", keys).but(difference))
        } else {
            let size = limit
                .size()
                .ok_or("Hearten needs the memory of a process as a size, such as 512 MB")?;
            keys.push(("memory_fail", size.into()));
            Ok(Condition::of("memory", "process", keys))
        }
    }))
}

fn file(path: &str, words: &mut Words) -> Option<Translated> {
    let with = |topic, key, value: Value| {
        Condition::of(topic, "file", vec![("path", path.into()), (key, value)])
    };
    for (keywords, key) in
        [("perm permission permissions", "mode"), ("uid", "owner"), ("gid", "group")]
    {
        if let Some(value) = words.value(keywords) {
            return Some(Ok(with(
                key,
                key,
                if key == "mode" { format!("{value:0>4}") } else { value }.into(),
            )));
        }
    }
    if words.has("checksum") {
        return Some(Err(
            "Hearten needs the expected sum: add sha256 to the check of the file".to_owned()
        ));
    }
    if let Some(pattern) = words.value("match content").filter(|pattern| pattern != "!=") {
        if words.has("not") {
            return Some(Err("Hearten can't test for lines that don't match".to_owned()));
        }
        if pattern.starts_with('/') {
            return Some(Err(format!(
                "{pattern} is a file with patterns: write them into a log check"
            )));
        }
        // Monit reads such a file from its beginning in each cycle.
        return Some(Ok(if path.starts_with("/proc/") {
            with("content", "not_contains", inline(vec![("matches", pattern.into())]))
        } else {
            Condition::of(
                "content",
                "log",
                vec![("path", path.into()), ("matches", pattern.into())],
            )
        }));
    }
    if words.flag("timestamp mtime modification modify") {
        words.flag("time");
        return Some(
            words.limit()?.above().map(|limit| with("age", "max_age", limit.span().into())),
        );
    }
    let limit = words.limit_of("size")?;
    Some(Ok(match limit.order? {
        Ordering::Greater if limit.bytes()? == 0 => return None,
        Ordering::Greater if limit.bytes()? % 1_024 != 0 => {
            with("size", "max_size", limit.size()?.into()).but("the size is rounded up to KiB")
        }
        Ordering::Greater => with("size", "max_size", limit.size()?.into()),
        Ordering::Less => with("size", "min_bytes", limit.bytes()?.into()),
        Ordering::Equal if limit.bytes()? == 0 => with("size", "min_bytes", 1.into()),
        Ordering::Equal => return None,
    }))
}

fn filesystem(path: &str, words: &mut Words) -> Option<Translated> {
    let topic = words.keyword("space inode inodes")?;
    let mut limit = words.limit()?;
    if words.flag("free") {
        limit = Limit {
            order: limit.order.map(Ordering::reverse),
            number: 100.0 - limit.number,
            ..limit
        };
    }
    if !limit.is_percent() {
        return Some(Err("Hearten needs this limit in percent".to_owned()));
    }
    Some(percent(limit).map(|fail| {
        Condition::of(&topic, "disk", vec![("path", path.into()), ("fail", fail)])
            .but("the limit applies to both space and inodes")
    }))
}

fn system(words: &mut Words) -> Option<Translated> {
    let topic = words.keyword("loadavg memory mem swap cpu")?;
    if topic == "loadavg" {
        let minutes: i64 = words
            .keyword("1min 5min 15min")
            .map_or(Some(1), |period| period.trim_end_matches("min").parse().ok())?;
        let per_cpu = words.flag("per core");
        return Some(words.limit()?.above().map(|limit| {
            let fail = (limit.number * 100.0).round() / 100.0;
            let keys = vec![
                ("fail", fail.into()),
                ("minutes", minutes.into()),
                ("per_cpu", per_cpu.into()),
            ];
            Condition::of(&format!("load-{minutes}"), "load", keys)
        }));
    }
    if words.has("nice hardirq softirq guest guestnice") {
        return None;
    }
    let part = words.keyword("user system wait steal");
    Some(percent(words.limit()?).map(|fail| match (topic.as_str(), part.as_deref()) {
        ("cpu", part) => {
            let of = part.map_or("busy", |part| if part == "wait" { "iowait" } else { part });
            let keys = vec![("fail", fail), ("of", of.into()), ("over", "0s".into())];
            let cpu = Condition::of(&format!("cpu-{of}"), "cpu", keys);
            if part.is_none() { cpu.but("work with a low priority doesn't count") } else { cpu }
        }
        ("swap", _) => Condition::of("swap", "swap", vec![("fail", fail)]),
        _ => Condition::of("memory", "memory", vec![("fail", fail)]),
    }))
}

fn program(command: &[String], timeout: Option<&str>, words: &mut Words) -> Option<Translated> {
    let limit = words.limit_of("status")?;
    let code = limit.exclusive();
    let passes_if = match limit.order {
        None => "-eq",
        Some(Ordering::Equal) => "-ne",
        Some(Ordering::Greater) => "-le",
        Some(Ordering::Less) => "-ge",
    };
    let command = if code == 0 && ["-eq", "-le"].contains(&passes_if) {
        Value::from_iter(command)
    } else {
        format!(
            "{}; test $? {passes_if} {code}",
            shlex::try_join(command.iter().map(String::as_str)).ok()?
        )
        .into()
    };
    // Monit's own time limit is five minutes.
    let keys = vec![
        ("command", command),
        ("exit_codes", "plain".into()),
        ("timeout", timeout.unwrap_or("5m").into()),
    ];
    Some(Ok(Condition::new("status", keys)))
}
