//! A snapshot: the state of the whole host at one moment.
//!
//! All sections are collected at the same time, and each has its own share of the space. So a
//! hanging or huge one costs none of the others.

use super::{
    source::{Found, failed, run, table},
    tables,
};
use futures::{FutureExt, future::join_all};
use node_system::{environment::Environment, process::bounded_output::Output};
use protocol::document::{command::Command, evidence::SNAPSHOT_WITHIN};
use rustix::fs::{Mode, OFlags};
use std::{
    fs::{self, File},
    io::{self, ErrorKind, Read},
    time::Duration,
};

const JOURNAL: &str = "journalctl --no-pager --quiet --output=short-iso --lines=1000";

const PACKAGES: &str = r#"
for list in 'dpkg-query --show' 'rpm --query --all' 'apk info -v' 'pacman --query'; do
    if command -v "${list%% *}" >/dev/null; then exec $list; fi
done
echo 'none of dpkg-query, rpm, apk and pacman is installed'
exit 1
"#;

/// The kernel's buffer is usually much smaller. This ends the reading during a flood of messages.
const KERNEL_LOG_MAX_BYTES: usize = 16 << 20;

pub(super) async fn take(environment: &Environment, timeout: Duration, max_bytes: usize) -> Found {
    // The rest of the time is for ending the commands, and for redaction.
    let tenth = timeout.min(SNAPSHOT_WITHIN) / 10;
    let (limit, given_up) = (tenth * 8, tenth * 9);
    // Eight sections and their headings.
    let share = max_bytes / 9;
    let [journal, packages] = [JOURNAL, PACKAGES].map(|script| Command::Script(script.to_owned()));
    let (titles, sources): (Vec<_>, Vec<_>) = [
        ("processes", table(limit, tables::processes).boxed()),
        ("sockets", table(limit, tables::sockets).boxed()),
        ("file systems", table(limit, tables::filesystems).boxed()),
        ("memory", table(limit, || read("/proc/meminfo")).boxed()),
        ("load", table(limit, || read("/proc/loadavg")).boxed()),
        (
            "kernel log",
            table(limit, || kernel_log().map_err(|error| format!("/dev/kmsg: {error}"))).boxed(),
        ),
        ("journal", run(&journal, environment, limit, share).boxed()),
        ("packages", run(&packages, environment, limit, share).boxed()),
    ]
    .into_iter()
    .map(|(title, source)| (title, tokio::time::timeout(given_up, source)))
    .unzip();
    let results = join_all(sources).await;
    let (mut content, mut missing) = (String::new(), Vec::new());
    for (title, found) in titles.into_iter().zip(results) {
        let found = found.unwrap_or_else(|elapsed| failed(&elapsed.into()));
        let mut output = Output::new(share);
        output.push(found.content.as_bytes());
        content.push_str(&format!("---- {title}: {}\n{}\n", found.end, output.into_text()));
        missing.extend((!found.is_whole).then_some(title));
    }
    let is_whole = missing.is_empty();
    let end = if is_whole {
        "collected".to_owned()
    } else {
        format!("collected without {}", missing.join(", "))
    };
    Found { is_whole, end, content }
}

fn read(path: &str) -> Result<String, String> {
    fs::read_to_string(path).map_err(|error| format!("{path}: {error}"))
}

/// Each read of `/dev/kmsg` returns one message, and leaves it there for other readers.
fn kernel_log() -> io::Result<String> {
    let flags = OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let mut device = File::from(rustix::fs::open("/dev/kmsg", flags, Mode::empty())?);
    let (mut text, mut record) = (String::new(), [0; 8 << 10]);
    while text.len() < KERNEL_LOG_MAX_BYTES {
        match device.read(&mut record) {
            Ok(0) => break,
            Ok(length) => {
                let record = String::from_utf8_lossy(&record[..length]);
                text.push_str(kernel_line(&record).as_deref().unwrap_or(&record));
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => break,
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                text.push_str("[messages were overwritten]\n")
            }
            Err(error) => return Err(error),
        }
    }
    Ok(text)
}

/// Formats `PRIORITY,NUMBER,MICROSECONDS,FLAGS;MESSAGE` with the seconds since the boot.
fn kernel_line(record: &str) -> Option<String> {
    let (head, message) = record.split_once(';')?;
    let uptime = Duration::from_micros(head.split(',').nth(2)?.parse().ok()?);
    Some(format!("[{:>12.6}] {message}", uptime.as_secs_f64()))
}
