//! Reports to systemd that the agent is ready, and feeds its watchdog. See sd_notify(3).
//!
//! The agent never sends `STOPPING=1`. It may replace its own program after it has stopped, and systemd
//! would then kill it.

use crate::lifecycle::service_socket::{send, watchdog_timeout};
use std::{
    env,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio_util::sync::CancellationToken;

/// Tells systemd that the agent is ready, and that its event loop runs.
pub(crate) struct SystemdReporter {
    pub(crate) stop: CancellationToken,
    pub(crate) last_loop_at: Arc<AtomicU64>,
}

/// Runs until the agent stops. Readiness needs no quorum, because all hosts may be booting.
pub(crate) async fn report(task: SystemdReporter) {
    let Some(socket) = env::var_os("NOTIFY_SOCKET") else { return };
    let notify = |message| {
        if let Err(error) = send(&socket, message) {
            tracing::warn!(%error, ?socket, "could not send {message} to systemd");
        }
    };
    notify("READY=1");
    let Some(timeout) = watchdog_timeout() else { return };
    let mut reported = None;
    loop {
        // The event loop handles an input every second. If it hangs, systemd must restart the agent.
        let last_loop_at = task.last_loop_at.load(Ordering::Relaxed);
        if reported.replace(last_loop_at) != Some(last_loop_at) {
            notify("WATCHDOG=1");
        }
        tokio::select! {
            () = task.stop.cancelled() => return,
            () = tokio::time::sleep(timeout / 4) => {}
        }
    }
}
