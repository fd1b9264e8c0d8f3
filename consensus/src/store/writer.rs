//! The log writer: a thread that executes write orders in sequence. sled and `fdatasync` block, so
//! they must not run on the runtime's threads.
//!
//! After a failure, nothing more is written, because the kernel may have dropped any of the
//! unsynced pages.

use crate::{
    disk_hook::Disk,
    raft_types::{LogEntry, LogId, Vote},
    store::{
        error::{Fault, FullDisk, guarded},
        files::LogFiles,
    },
};
use std::{
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};
use tokio::sync::{
    mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    oneshot,
};

/// How long the writer waits for further orders before it makes a checkpoint. No caller waits for
/// that.
const IDLE: Duration = Duration::from_millis(200);

pub(crate) enum Change {
    Append(Vec<LogEntry>),
    Vote(Vote),
    /// Removes all entries from this index on.
    Truncate(u64),
    /// Removes all entries up to and including this one.
    Purge(LogId),
    Stop,
}

pub(crate) enum Order {
    /// The answer comes when the change is durable.
    Write(Change, oneshot::Sender<Result<(), Fault>>),
    /// The commit index has changed. It becomes durable later.
    Committed,
}

#[derive(Debug, Clone)]
pub(crate) enum Orders {
    Thread(mpsc::Sender<Order>),
    /// Sends to the task that writes to a simulated disk.
    Task(UnboundedSender<Order>),
}

impl Orders {
    pub(crate) fn give(&self, order: Order) -> Result<(), Fault> {
        let is_sent = match self {
            Self::Thread(orders) => orders.send(order).is_ok(),
            Self::Task(orders) => orders.send(order).is_ok(),
        };
        is_sent.then_some(()).ok_or_else(|| Fault::GivenUp("the log writer has stopped".to_owned()))
    }
}

pub(crate) struct Writer {
    files: LogFiles,
    /// The error after which the writer stopped writing.
    broken: Option<String>,
    full_disk: FullDisk,
}

impl Writer {
    /// Starts the writer thread, or a task if the disk is simulated. It ends at [`Change::Stop`] or
    /// when all senders are dropped.
    pub(crate) fn start(
        files: LogFiles,
        disk: Option<Arc<dyn Disk>>,
        full_disk: FullDisk,
    ) -> Result<Orders, Fault> {
        let writer = Self { files, broken: None, full_disk };
        if let Some(disk) = disk {
            let (orders, taken) = unbounded_channel();
            drop(tokio::spawn(writer.run_on(disk, taken)));
            return Ok(Orders::Task(orders));
        }
        let (orders, taken) = mpsc::channel();
        thread::Builder::new()
            .name("consensus-log".to_owned())
            .spawn(move || writer.run(&taken))
            .map_err(|error| Fault::io("starting the log writer", &error))?;
        Ok(Orders::Thread(orders))
    }

    fn run(mut self, orders: &mpsc::Receiver<Order>) {
        while let Ok(first) = orders.recv() {
            let further = std::iter::from_fn(|| orders.recv_timeout(IDLE).ok());
            for order in std::iter::once(first).chain(further) {
                let Order::Write(change, done) = order else { continue };
                let stops = matches!(change, Change::Stop);
                // A failed send means that the caller was canceled. The work itself is done.
                drop(done.send(self.write(change)));
                if stops {
                    return;
                }
                if self.files.needs_checkpoint() {
                    break;
                }
            }
            // The next order gets the error.
            drop(self.attempt("making a checkpoint", LogFiles::checkpoint));
        }
    }

    /// Like [`run`](Self::run), but as an async task and with the simulated disk's syncs.
    async fn run_on(mut self, disk: Arc<dyn Disk>, mut orders: UnboundedReceiver<Order>) {
        while let Some(order) = orders.recv().await {
            let Order::Write(change, done) = order else { continue };
            let stops = matches!(change, Change::Stop);
            if let Err(error) = disk.barrier().await {
                self.broken.get_or_insert_with(|| format!("syncing the simulated disk: {error}"));
            }
            let written = self.write(change);
            disk.passed();
            drop(done.send(written));
            if stops {
                return;
            }
        }
    }

    fn write(&mut self, change: Change) -> Result<(), Fault> {
        match change {
            Change::Append(entries) => self.attempt("appending", |files| files.append(entries)),
            Change::Vote(vote) => self.attempt("saving a vote", |files| files.save_vote(vote)),
            Change::Truncate(since) => self.attempt("truncating", |files| files.truncate(since)),
            Change::Purge(upto) => self.attempt("purging", |files| files.purge(upto)),
            Change::Stop => self.attempt("closing the log", LogFiles::checkpoint),
        }
    }

    fn attempt(
        &mut self,
        doing: &str,
        work: impl FnOnce(&mut LogFiles) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        if let Some(why) = &self.broken {
            return Err(Fault::GivenUp(why.clone()));
        }
        let done = guarded(doing, || work(&mut self.files));
        if let Err(fault) = &done {
            tracing::error!(%fault, doing, "the log can no longer be written");
            self.full_disk.note(fault);
            self.broken = Some(fault.to_string());
        }
        done
    }
}
