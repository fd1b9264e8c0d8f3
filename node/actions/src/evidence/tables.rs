//! Processes, sockets and file systems as tables. They are read from the kernel, which works even if
//! the host can no longer start a process.

use node_system::facts::{filesystems, processes, sockets};
use protocol_changes::shown_command;
use std::{fmt::Write, fs, path::Path};

const PROC: &str = "/proc";
const COMMAND_CHARACTERS_MAX: usize = 400;

pub(super) fn processes() -> Result<String, String> {
    let uptime = fs::read_to_string("/proc/uptime").map_err(|error| error.to_string())?;
    let uptime: u64 = uptime.split('.').next().and_then(|text| text.parse().ok()).unwrap_or(0);
    let mut text = format!(
        "{:>7} {:>7} {:<12} S {:>4} {:>9} {:>8} {:>8} COMMAND\n",
        "PID", "PARENT", "USER", "THR", "RSS_KB", "CPU_S", "AGE_S"
    );
    for process in processes::list(Path::new(PROC)).map_err(|error| error.to_string())? {
        let age = uptime.saturating_sub(process.started_after_seconds);
        // A kernel thread has no command line.
        let command = match process.command.as_str() {
            "" => format!("[{}]", process.name),
            command => shown_command(command).chars().take(COMMAND_CHARACTERS_MAX).collect(),
        };
        let command = command.replace(char::is_control, " ");
        let processes::Process { pid, parent, user, state, threads, .. } = process;
        let (rss, cpu) = (process.rss_bytes >> 10, process.cpu_seconds);
        add(
            &mut text,
            format_args!(
                "{pid:>7} {parent:>7} {user:<12} {state} {threads:>4} {rss:>9} {cpu:>8} {age:>8} {command}"
            ),
        );
    }
    Ok(text)
}

/// Listening sockets come first.
pub(super) fn sockets() -> Result<String, String> {
    let holders = sockets::holders(Path::new(PROC));
    let mut all = sockets::read(Path::new(PROC))?;
    all.sort_by_key(|socket| (socket.state != "listen", socket.protocol, socket.local));
    let mut text =
        format!("{:<5} {:<12} {:<28} {:<28} PROCESS\n", "PROTO", "STATE", "LOCAL", "REMOTE");
    let listeners = all.iter().filter(|socket| socket.remote.port() == 0);
    let served =
        std::collections::BTreeSet::from_iter(listeners.map(|it| (it.protocol, it.local.port())));
    for sockets::Socket { protocol, local, remote, state, inode, .. } in all {
        let process = holders.get(&inode).map_or("-", String::as_str);
        let is_visitor = served.contains(&(protocol, local.port()))
            && remote.port() != 0
            && !remote.ip().to_canonical().is_loopback();
        let remote = if is_visitor { "[address]".to_owned() } else { remote.to_string() };
        let local = local.to_string();
        add(
            &mut text,
            format_args!("{protocol:<5} {state:<12} {local:<28} {remote:<28} {process}"),
        );
    }
    Ok(text)
}

pub(super) fn filesystems() -> Result<String, String> {
    let mut text = format!(
        "{:>8} {:>5} {:>6}  {:<10} {:<30} DEVICE\n",
        "FREE_MB", "USED%", "FILES%", "TYPE", "MOUNTED ON"
    );
    for filesystem in filesystems::read(Path::new(PROC))? {
        let filesystems::Filesystem { device, mount, kind, space, .. } = filesystem;
        let Some(space) = space else { continue };
        let (free, used, files) =
            (space.available_bytes >> 20, space.used_percent, space.inodes_percent);
        add(
            &mut text,
            format_args!("{free:>8} {used:>5} {files:>6}  {kind:<10} {mount:<30} {device}"),
        );
    }
    Ok(text)
}

fn add(text: &mut String, line: std::fmt::Arguments<'_>) {
    let written = writeln!(text, "{line}");
    assert!(written.is_ok(), "writing to a string cannot fail");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_and_its_socket_are_in_the_tables() {
        let own = std::process::id();
        let table = processes().unwrap();
        let row = table.lines().find(|line| line.starts_with(&format!("{own:>7} "))).unwrap();
        assert!(row.split_whitespace().nth(5).unwrap().parse::<u64>().unwrap() > 0, "{row}");
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let is_own = |line: &&str| line.contains(&format!("{address} ")) && line.contains("listen");
        // The kernel can skip an entry while other sockets open and close.
        let row = (0..100)
            .find_map(|_| sockets().unwrap().lines().find(is_own).map(str::to_owned))
            .unwrap();
        assert!(row.contains(&format!("{own}/")), "{row}");
    }

    #[test]
    fn root_filesystem_is_in_the_table() {
        let table = filesystems().unwrap();
        let root = table.lines().find(|line| line.split_whitespace().nth(4) == Some("/"));
        assert!(root.is_some(), "{table}");
    }
}
