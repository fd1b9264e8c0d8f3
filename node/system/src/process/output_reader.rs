//! Reads the output of a command while it runs, and keeps reading if the command leaves a service
//! running.

use crate::process::bounded_output::Output;
use parking_lot::Mutex;
use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};
use tokio::{io::AsyncReadExt, net::unix::pipe, sync::Semaphore, task::JoinHandle, time};
use tokio_util::{
    sync::{CancellationToken, DropGuard},
    task::TaskTracker,
};

/// How long to wait for more output after the command has ended. If the pipe is still open after
/// that, a service that the command started holds it.
pub(super) const DRAIN: Duration = Duration::from_millis(200);

/// The pause after each read of output that is not kept.
const FLOOD_PAUSE: Duration = Duration::from_millis(1);

/// How many pipes of leftover services are kept open and read. Further ones are closed.
static LEFT_PIPES: Semaphore = Semaphore::const_new(256);

static READERS: LazyLock<TaskTracker> = LazyLock::new(TaskTracker::new);

/// Waits until no leftover service holds the output of a command of this process.
pub async fn until_pipes_are_closed() {
    READERS.close();
    READERS.wait().await;
}

/// The output of a command so far.
pub type SharedOutput = Arc<Mutex<Output>>;

pub fn shared_output(max_bytes: usize) -> SharedOutput {
    Arc::new(Mutex::new(Output::new(max_bytes)))
}

/// Reads a pipe in its own task.
///
/// It keeps reading after the command has ended, as long as a leftover service holds the other end.
/// If the pipe were closed, the next line that the service prints would kill it (SIGPIPE).
pub(super) struct Reader {
    kept: SharedOutput,
    _until_ended: DropGuard,
    task: JoinHandle<()>,
}

impl Reader {
    /// Cancels `flooded` as soon as output is left out.
    pub(super) fn start(
        pipe: pipe::Receiver,
        kept: SharedOutput,
        flooded: CancellationToken,
    ) -> Self {
        let ended = CancellationToken::new();
        let task = READERS.spawn(read(pipe, Arc::clone(&kept), ended.clone(), flooded));
        Self { kept, _until_ended: ended.drop_guard(), task }
    }

    /// Waits briefly for more output, and returns the text.
    pub(super) async fn finish(mut self) -> String {
        // If this times out, a service that the command started holds the pipe.
        drop(time::timeout(DRAIN, &mut self.task).await);
        let empty = Output::new(0);
        let kept = &mut *self.kept.lock();
        std::mem::replace(kept, empty).into_text()
    }
}

async fn read(
    mut pipe: pipe::Receiver,
    kept: SharedOutput,
    ended: CancellationToken,
    flooded: CancellationToken,
) {
    let mut buffer = vec![0; 64 * 1024];
    loop {
        let bytes = tokio::select! {
            () = ended.cancelled() => break,
            read = pipe.read(&mut buffer) => match read {
                Ok(0) | Err(_) => return,
                Ok(bytes) => bytes,
            },
        };
        let overflows = {
            let mut output = kept.lock();
            output.push(&buffer[..bytes]);
            output.overflows()
        };
        if overflows {
            flooded.cancel();
            // This limits reading to about 60 MB/s, so that a flood of output costs the agent very
            // little.
            time::sleep(FLOOD_PAUSE).await;
        }
    }
    drop(kept);
    let Ok(_held) = LEFT_PIPES.try_acquire() else {
        tracing::warn!("too many services hold a command's output open: one pipe is closed");
        return;
    };
    let mut buffer = [0; 1024];
    while pipe.read(&mut buffer).await.is_ok_and(|bytes| bytes > 0) {
        time::sleep(FLOOD_PAUSE).await;
    }
}
