//! Starts a supervisor right after a crash, while the mesh still decides on the repair.
//!
//! The start of a supervisor takes about as long as that decision. Without an order it does nothing, and ends when its
//! input is closed.

use super::{
    client::{self, Pipes, Supervisor},
    files::{FOLDER, new_run},
    supervisor::StepOrder,
};
use anyhow::Context;
use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::sync::Mutex;

/// A step that comes later has waited for something else.
const KEPT_FOR: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct SpareSupervisor(Mutex<Option<Waiting>>);

#[derive(Debug)]
struct Waiting {
    pipes: Pipes,
    run: String,
    log: PathBuf,
}

impl SpareSupervisor {
    /// Returns when the supervisor is no longer kept.
    pub async fn keep_ready(&self, data: &Path) -> anyhow::Result<()> {
        let (log, run) = (data.join(FOLDER).join("spare"), new_run());
        {
            let mut waiting = self.0.lock().await;
            if waiting.is_some() {
                return Ok(());
            }
            remove(&log)?;
            let pipes = client::spawn(&log, &run, "the step after a crash").await?;
            *waiting = Some(Waiting { pipes, run: run.clone(), log: log.clone() });
        }
        tokio::time::sleep(KEPT_FOR).await;
        let mut waiting = self.0.lock().await;
        waiting.take_if(|waiting| waiting.run == run).map_or(Ok(()), |_unused| remove(&log))
    }

    /// Like [`Supervisor::start`], but uses the spare one if there is one.
    pub async fn start(&self, order: &mut StepOrder) -> anyhow::Result<Supervisor> {
        let mut waiting = self.0.lock().await;
        let Some(Waiting { pipes, run, log }) = waiting.take() else {
            drop(waiting);
            return Supervisor::start(order).await;
        };
        order.files.run = run;
        fs::rename(&log, order.files.log()).with_context(|| format!("moving {}", log.display()))?;
        drop(waiting);
        Supervisor::instruct(pipes, order).await
    }
}

fn remove(log: &Path) -> anyhow::Result<()> {
    match fs::remove_file(log) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("removing {}", log.display()))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}
