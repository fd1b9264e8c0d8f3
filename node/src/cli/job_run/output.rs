//! Gets the end of a job's output, without hiding write errors from the job.
//!
//! The job writes to files and devices itself, and the end of a file is read afterward. Pipes,
//! sockets and `/dev/null` can't be read back, so that output passes through the wrapper.

use super::taps::Pipe;
use parking_lot::Mutex;
use protocol::{text::decode_output, types::job::BODY_BYTES_MAX};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::{ioctl_fionread, retry_on_intr},
};
use std::{
    fs::{self, File},
    io::{self, PipeReader, PipeWriter, Read},
    os::{
        fd::{AsFd, AsRawFd},
        unix::{
            fs::{FileExt, FileTypeExt, MetadataExt},
            process::CommandExt,
        },
    },
    panic::resume_unwind,
    process::{Command, Stdio},
    sync::{Arc, mpsc},
    thread::{self, JoinHandle},
    time::Duration,
};

const TAIL_BYTES: u16 = 8 << 10;

/// The default capacity of a pipe.
const BUFFER_BYTES: usize = 64 << 10;

/// A filter of the job, such as `tee`, writes its last lines just after the job has exited.
const LAST_OUTPUT_WITHIN: Duration = Duration::from_millis(250);

#[derive(Default)]
pub(super) struct JobOutput {
    /// For standard output and standard error: the file, and its length at the start.
    files: [Option<(File, u64)>; 2],
    relayed: Arc<Mutex<Vec<u8>>>,
}

/// The threads that copy output.
pub(super) struct OutputRelays {
    threads: Vec<JoinHandle<io::Result<()>>>,
    /// Disconnects when all threads have ended.
    ended: mpsc::Receiver<()>,
    /// The threads stop when this is closed.
    stop: PipeWriter,
    /// The shell of the job may open it at any time.
    tap: Option<PipeWriter>,
}

impl JobOutput {
    /// The output in `discarded` is only reported.
    pub(super) fn attach(
        command: &mut Command,
        discarded: Option<Pipe>,
    ) -> io::Result<(Self, OutputRelays)> {
        let out = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        let errors = File::from(io::stderr().as_fd().try_clone_to_owned()?);
        let identity = |file: &File| file.metadata().map(|file| (file.dev(), file.ino()));
        // After `2>&1`, only a single pipe keeps the order.
        let is_merged = identity(&out)? == identity(&errors)?;
        let targets = if is_merged { vec![out] } else { vec![out, errors] };
        let ((stopped, stop), (running, ended)) = (io::pipe()?, mpsc::channel::<()>());
        let (discarded, tap) = discarded.unzip();
        let (mut output, mut pairs) = (Self::default(), Vec::new());
        if let Some(from) = discarded {
            pairs.push((from, File::options().write(true).open("/dev/null")?));
        }
        for (place, to) in targets.into_iter().enumerate() {
            let target = to.metadata()?;
            let kind = target.file_type();
            let is_null = kind.is_char_device()
                && fs::metadata("/dev/null").is_ok_and(|null| null.rdev() == target.rdev());
            if kind.is_file() {
                output.files[place] = Some((to, target.len()));
            } else if is_null || ((kind.is_fifo() || kind.is_socket()) && !is_closed(&to)?) {
                let (from, writer) = io::pipe()?;
                if place == 0 {
                    command.stdout(writer.try_clone()?);
                }
                if place == 1 || is_merged {
                    command.stderr(writer);
                }
                pairs.push((from, to));
            }
        }
        let mut threads = Vec::new();
        for (from, to) in pairs {
            let relay = OutputRelay { from, to, tail: Arc::clone(&output.relayed) };
            let (stopped, running) = (stopped.try_clone()?, running.clone());
            threads.push(thread::spawn(move || {
                let _running = running;
                relay.run(&stopped)
            }));
        }
        Ok((output, OutputRelays { threads, ended, stop, tap }))
    }

    /// Whole lines if possible, because half of a secret could not be masked.
    pub(super) fn last_lines(self, note: &str) -> String {
        let [out, errors] = self.files.map(|file| {
            file.map_or_else(Vec::new, |(file, start)| {
                tail_of(&file, start).unwrap_or_else(|error| {
                    format!("hearten: the output file can't be read: {error}\n").into_bytes()
                })
            })
        });
        let relayed = self.relayed.lock().clone();
        let bytes = [out, relayed, errors, note.as_bytes().to_vec()].concat();
        let text = decode_output(&bytes);
        let text = text.trim_end();
        let start = text.ceil_char_boundary(text.len().saturating_sub(BODY_BYTES_MAX));
        let end = &text[start..];
        end.split_once('\n').filter(|_| start > 0).map_or(end, |(_, whole)| whole).to_owned()
    }
}

impl OutputRelays {
    /// Call it after the job has exited. An error means that output was lost.
    pub(super) fn finish(self) -> io::Result<()> {
        drop(self.tap);
        while self.ended.recv_timeout(LAST_OUTPUT_WITHIN).is_ok() {}
        drop(self.stop);
        let mut result = Ok(());
        for thread in self.threads {
            result = result.and(thread.join().unwrap_or_else(|panic| resume_unwind(panic)));
        }
        result
    }
}

struct OutputRelay {
    from: PipeReader,
    to: File,
    tail: Arc<Mutex<Vec<u8>>>,
}

impl OutputRelay {
    /// Closes the job's pipe as soon as the target is closed, so the job notices that as usual.
    fn run(mut self, stopped: &PipeReader) -> io::Result<()> {
        let mut buffer = vec![0; BUFFER_BYTES];
        loop {
            let mut watched = [
                PollFd::new(stopped, PollFlags::IN),
                PollFd::new(&self.from, PollFlags::IN),
                PollFd::new(&self.to, PollFlags::empty()),
            ];
            retry_on_intr(|| poll(&mut watched, None))?;
            let [is_stopped, can_read, _] = watched.map(|one| !one.revents().is_empty());
            if is_stopped {
                break;
            }
            if !can_read || self.copy(&mut buffer)? == 0 {
                return Ok(());
            }
        }
        let mut left = usize::try_from(ioctl_fionread(&self.from)?).map_err(io::Error::other)?;
        while left > 0 {
            left = left.saturating_sub(self.copy(&mut buffer)?);
        }
        // Without `cat`, the wrapper stays as long as the pipe is open.
        if is_closed(&self.from)? || self.hand_over().is_err() {
            while self.copy(&mut buffer)? > 0 {}
        }
        Ok(())
    }

    /// A program that the job has left running would die of SIGPIPE without a reader.
    fn hand_over(&self) -> io::Result<()> {
        let mut cat = Command::new("/bin/cat");
        cat.stdin(self.from.try_clone()?).stdout(self.to.try_clone()?).stderr(Stdio::null());
        cat.current_dir("/").process_group(0).spawn().map(drop)
    }

    fn copy(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.from.read(buffer)?;
        let mut rest = &buffer[..length];
        let mut tail = self.tail.lock();
        tail.extend_from_slice(rest);
        let excess = tail.len().saturating_sub(TAIL_BYTES.into());
        tail.drain(..excess);
        drop(tail);
        while !rest.is_empty() {
            match retry_on_intr(|| rustix::io::write(&self.to, rest)) {
                Err(rustix::io::Errno::AGAIN) => {
                    retry_on_intr(|| poll(&mut [PollFd::new(&self.to, PollFlags::OUT)], None))?;
                }
                written => rest = &rest[written?..],
            }
        }
        Ok(length)
    }
}

/// Whether the other end of a pipe or socket is gone.
fn is_closed(end: &impl AsFd) -> io::Result<bool> {
    let at_once = Timespec { tv_sec: 0, tv_nsec: 0 };
    Ok(retry_on_intr(|| poll(&mut [PollFd::new(end, PollFlags::empty())], Some(&at_once)))? > 0)
}

fn tail_of(file: &File, old_length: u64) -> io::Result<Vec<u8>> {
    let length = file.metadata()?.len();
    // A file that is shorter now was truncated.
    let count = length.checked_sub(old_length).unwrap_or(length).min(TAIL_BYTES.into());
    let mut bytes = vec![0; usize::try_from(count).map_err(io::Error::other)?];
    if count > 0 {
        // The inherited descriptor is only open for writing.
        let readable = File::open(format!("/proc/self/fd/{}", file.as_raw_fd()))?;
        readable.read_exact_at(&mut bytes, length - count)?;
    }
    Ok(bytes)
}
