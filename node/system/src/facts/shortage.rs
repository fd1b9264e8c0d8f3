//! Finds out whether this process can still open files and start processes.

use rustix::io::Errno;
use std::{
    fmt, io,
    os::fd::AsFd,
    time::{Duration, Instant},
};

/// A check or a notification needs several descriptors at once.
const DESCRIPTORS_MIN: usize = 8;

const SHARED_FOR: Duration = Duration::from_millis(10);
const STACK_BYTES: usize = 64 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shortage {
    Descriptors,
    Processes,
}

impl Shortage {
    /// The setting of the systemd unit that sets the limit.
    pub const fn setting(self) -> &'static str {
        match self {
            Self::Descriptors => "LimitNOFILE",
            Self::Processes => "TasksMax",
        }
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Descriptors => "the agent is out of file descriptors",
            Self::Processes => "the agent cannot start processes",
        })
    }
}

pub fn of_descriptors() -> Option<Shortage> {
    // A new pipe also counts against the limit of the whole system.
    let opened = io::pipe().and_then(|(reader, _writer)| {
        let copies = (2..DESCRIPTORS_MIN).map(|_| reader.as_fd().try_clone_to_owned());
        copies.collect::<io::Result<Vec<_>>>()
    });
    let errno = Errno::from_io_error(&opened.err()?)?;
    // Linux refuses a copy with EINVAL if the limit is below the lowest number that Rust asks for.
    [Errno::MFILE, Errno::NFILE, Errno::INVAL].contains(&errno).then_some(Shortage::Descriptors)
}

/// Lets the checks that begin together share one look.
#[derive(Default)]
pub struct LatestLook(parking_lot::Mutex<Option<(Instant, Option<Shortage>)>>);

impl LatestLook {
    pub fn of_descriptors(&self) -> Option<Shortage> {
        let mut latest = self.0.lock();
        latest.take_if(|(at, _)| at.elapsed() > SHARED_FOR);
        latest.get_or_insert_with(|| (Instant::now(), of_descriptors())).1
    }
}

/// Threads count against the same limits as processes, and are cheaper to try.
pub fn of_processes() -> Option<Shortage> {
    let started = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(|| {});
    started.is_err().then_some(Shortage::Processes)
}
