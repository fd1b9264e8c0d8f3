//! Reads the process table from `/proc`.
//!
//! `status` is searched here, because procfs refuses it if the name of the process is not UTF-8.

use procfs_core::{FromBufRead, FromRead, ProcessCGroups, process::Stat};
use protocol::types::text::of_raw_bytes;
use serde::Serialize;
use std::{collections::BTreeMap, fs, os::unix::fs::MetadataExt, path::Path};

/// Why the processes are not known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProcessError {
    #[error("{proc}: {reason}")]
    Unreadable { proc: std::path::PathBuf, reason: String },
}

/// Longer command lines are cut. A pattern is matched against all of it.
const COMMAND_BYTES_MAX: usize = 4_096;

/// The kernel cuts the name of a process to this length.
const NAME_BYTES_MAX: usize = 15;

/// The path of a script follows that of its interpreter and at most one option.
const SCRIPT_WITHIN_ARGUMENTS: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Process {
    pub pid: i32,
    pub parent: i32,
    /// The kernel's name for the process: the first 15 bytes of the program's name, unless the
    /// process has chosen another one.
    pub name: String,
    /// `R` running, `S` sleeping, `D` blocked in the kernel, `Z` zombie, and so on.
    pub state: char,
    /// The user's name, or the user ID if the name is unknown.
    pub user: String,
    pub uid: u32,
    /// The arguments, separated by spaces. Empty for kernel threads.
    pub command: String,
    pub threads: u32,
    /// Resident memory.
    pub rss_bytes: u64,
    /// Processor time used so far.
    pub cpu_seconds: u64,
    /// Seconds between the start of the host and the start of the process.
    pub started_after_seconds: u64,
}

impl Process {
    /// Whether the kernel's name for the process or the file name of its program matches.
    pub fn is_called(&self, name: &str) -> bool {
        let program = self.command.split(' ').next().unwrap_or("");
        let file = program.rsplit('/').next().unwrap_or(program);
        // Some processes change their own command line, for example to `nginx: master process` or
        // `-bash`.
        let own = file.trim_start_matches('-').trim_end_matches(':');
        self.name == name || own == name
    }

    /// Like [`Self::is_called`], but reads the arguments if the name is in doubt. So it also finds a
    /// script whose name the kernel has cut. This call blocks.
    pub fn has_name(&self, proc: &Path, name: &str) -> bool {
        let start = name.as_bytes().get(..NAME_BYTES_MAX).filter(|_| name.len() > NAME_BYTES_MAX);
        let is_cut = start.is_some_and(|start| String::from_utf8_lossy(start) == self.name);
        if self.name == name || !(is_cut || self.is_called(name)) {
            return self.name == name;
        }
        let arguments = self.arguments(proc);
        let is_file = |path: &String| path.rsplit('/').next() == Some(name);
        // The first word of `/opt/My App/server` is no name.
        let program = arguments.first().and_then(|program| program.split_once(' '));
        let is_part = program.is_some_and(|(word, _)| {
            word.contains('/') && !word.ends_with(':') && Path::new(&arguments[0]).exists()
        });
        (is_cut && arguments.iter().take(SCRIPT_WITHIN_ARGUMENTS).any(is_file))
            || (self.is_called(name) && !is_part)
    }

    /// The text that `pgrep -f` searches. This call blocks.
    pub fn whole_command(&self, proc: &Path) -> String {
        // A few bytes less, because white space at the end is removed.
        let command = match self.command.len() {
            0 => self.name.clone(),
            length if length + 100 < COMMAND_BYTES_MAX => self.command.clone(),
            _ => self.arguments(proc).join(" ").trim_end().to_owned(),
        };
        command.replace('\n', " ")
    }

    /// The command line, or only the name if the line may be cut. Half of a secret could not be masked.
    pub fn quotable_command(&self) -> &str {
        if self.command.len() + 100 < COMMAND_BYTES_MAX { &self.command } else { &self.name }
    }

    fn arguments(&self, proc: &Path) -> Vec<String> {
        // The process may have ended.
        let line = fs::read(proc.join(format!("{}/cmdline", self.pid))).unwrap_or_default();
        of_raw_bytes(&line).split('\0').map(str::to_owned).collect()
    }

    /// Whether the process is a zombie. It is none if only its first thread has ended.
    pub const fn is_dead(&self) -> bool {
        matches!(self.state, 'Z' | 'X' | 'x') && self.threads <= 1
    }
}

/// Reads all processes, sorted by PID. A process that ends meanwhile is left out.
pub fn list(proc: &Path) -> Result<Vec<Process>, ProcessError> {
    let users = users();
    let entries = fs::read_dir(proc).map_err(|error| ProcessError::Unreadable {
        proc: proc.to_owned(),
        reason: error.to_string(),
    })?;
    let pids = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse::<i32>().ok());
    let mut found: Vec<Process> =
        pids.filter_map(|pid| process(&proc.join(pid.to_string()), pid, &users)).collect();
    found.sort_by_key(|process| process.pid);
    Ok(found)
}

/// `None` if there is no such process.
pub fn one(proc: &Path, pid: i32) -> Option<Process> {
    process(&proc.join(pid.to_string()), pid, &users())
}

pub fn stat(folder: &Path) -> Option<Stat> {
    Stat::from_read(read_virtual(&folder.join("stat")).ok()?.as_slice()).ok()
}

/// Reads a file of the kernel. It has no size, so `fs::read` would take it in many small parts.
pub(crate) fn read_virtual(path: &Path) -> std::io::Result<Vec<u8>> {
    use std::io::Read;
    let mut bytes = Vec::with_capacity(2 << 10);
    fs::File::open(path)?.take(u64::MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The processor time that a process has used so far.
pub fn cpu_time(proc: &Path, pid: i32) -> Option<std::time::Duration> {
    let stat = stat(&proc.join(pid.to_string()))?;
    Some(time_of(stat.utime.saturating_add(stat.stime)))
}

/// The time from the boot to the start of a process.
pub fn started_after(proc: &Path, pid: i32) -> Option<std::time::Duration> {
    let ticks = stat(&proc.join(pid.to_string()))?.starttime;
    Some(time_of(ticks))
}

/// The status of a process that has ended, as `wait` returns it. It is known until the parent has fetched it.
pub fn exit_status(proc: &Path, pid: i32) -> Option<u32> {
    u32::try_from(stat(&proc.join(pid.to_string()))?.exit_code?).ok()
}

/// Whether the process is in a PID namespace below that of this host.
pub fn is_in_container(proc: &Path, pid: i32) -> bool {
    let status = fs::read(proc.join(format!("{pid}/status"))).unwrap_or_default();
    let status = String::from_utf8_lossy(&status);
    status
        .lines()
        .filter_map(|line| line.strip_prefix("NSpid:"))
        .any(|ids| ids.split_whitespace().count() > 1)
}

/// Whether the process has a handler for SIGTERM. The first process of a container ignores it otherwise.
pub fn handles_sigterm(proc: &Path, pid: i32) -> bool {
    let status = fs::read(proc.join(format!("{pid}/status"))).unwrap_or_default();
    let status = String::from_utf8_lossy(&status);
    // An init program blocks the signal and waits for it.
    let masks = status
        .lines()
        .filter_map(|line| line.strip_prefix("SigCgt:").or(line.strip_prefix("SigBlk:")));
    let bit = 1 << (rustix::process::Signal::TERM.as_raw() - 1);
    masks.filter_map(|mask| u64::from_str_radix(mask.trim(), 16).ok()).any(|mask| mask & bit != 0)
}

/// The cgroups of a process in the hierarchies that systemd uses. Empty if the process has ended.
pub fn cgroups(proc: &Path, pid: i32) -> Vec<String> {
    let bytes = fs::read(proc.join(format!("{pid}/cgroup"))).unwrap_or_default();
    cgroups_in(&String::from_utf8_lossy(&bytes))
}

pub fn cgroups_in(text: &str) -> Vec<String> {
    text.lines()
        .filter_map(|line| ProcessCGroups::from_buf_read(line.as_bytes()).ok()?.0.pop())
        .filter(|group| group.hierarchy == 0 || group.controllers == ["name=systemd"])
        .map(|group| group.pathname)
        .collect()
}

/// The system service that a process belongs to.
pub fn unit_of(proc: &Path, pid: i32) -> Option<String> {
    let unit = |path: String| {
        path.split('/')
            .find(|part| !part.is_empty() && !part.ends_with(".slice"))
            .map(str::to_owned)
    };
    cgroups(proc, pid)
        .into_iter()
        .find_map(unit)
        .filter(|unit| unit.ends_with(".service") && !unit.starts_with("user@"))
}

fn process(folder: &Path, pid: i32, users: &BTreeMap<u32, String>) -> Option<Process> {
    let stat = stat(folder)?;
    let uid = fs::metadata(folder).ok()?.uid();
    let line = fs::read(folder.join("cmdline")).unwrap_or_default();
    let line = &line[..line.len().min(COMMAND_BYTES_MAX)];
    let command = String::from_utf8_lossy(line).replace('\0', " ").trim_end().to_owned();
    Some(Process {
        pid,
        parent: stat.ppid,
        name: stat.comm,
        state: stat.state,
        user: users.get(&uid).cloned().unwrap_or_else(|| uid.to_string()),
        uid,
        command,
        threads: stat.num_threads.try_into().ok()?,
        cpu_seconds: stat.utime.saturating_add(stat.stime) / ticks_per_second(),
        rss_bytes: stat.rss.saturating_mul(page_bytes()),
        started_after_seconds: stat.starttime / ticks_per_second(),
    })
}

pub fn time_of(ticks: u64) -> std::time::Duration {
    std::time::Duration::from_millis(ticks.saturating_mul(1_000) / ticks_per_second())
}

fn page_bytes() -> u64 {
    u64::try_from(rustix::param::page_size()).unwrap_or(4_096)
}

fn ticks_per_second() -> u64 {
    rustix::param::clock_ticks_per_second().max(1)
}

/// The first name of each local user. Users from a directory service appear as numbers.
fn users() -> BTreeMap<u32, String> {
    node_net::accounts::User::all().into_iter().rev().map(|it| (it.uid, it.name)).collect()
}
