//! The task that keeps the connection to systemd. It passes calls on, and follows the signals.
//!
//! It handles answers and signals in their order. So an answer stays in the cache until a signal outdates it.

use super::{
    bus::{self, Bus, Received},
    endings::Endings,
    error::SystemdError,
    unit::{Unit, UnitState},
};
use crate::facts::{owner::Owner, package_managers, service_memory::uptime};
use parking_lot::Mutex;
use serde::de::IgnoredAny;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::{broadcast, mpsc};
use zbus::Message;

/// `daemon-reexec` closes the socket. The pause between two tries is this part of the time since then.
const PAUSE_PARTS: u32 = 50;
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// For this long after a loss, calls wait for the next connection.
const RETURNS_WITHIN: Duration = Duration::from_secs(20);

#[derive(Debug, Clone)]
pub enum Event {
    /// This unit has ended, or more is known about its end.
    Ended(String),
    JobEnded {
        job: u32,
        result: String,
    },
    /// Any unit may have changed.
    Reconnected,
}

/// What is known without a call, and when it was read.
#[derive(Debug, Default)]
pub(super) struct Cache {
    pub(super) units: BTreeMap<String, (Instant, Arc<UnitState>)>,
    pub(super) list: Option<(Instant, Arc<Vec<Unit>>)>,
    pub(super) endings: Endings,
}

impl Cache {
    pub(super) fn clear(&mut self) {
        (self.units, self.list) = Default::default();
    }
}

pub(super) type OnAnswer = Box<dyn FnOnce(Result<&Received, SystemdError>, &mut Cache) + Send>;
pub(super) type Call = (Message, OnAnswer);

pub(super) struct Connection {
    pub(super) socket: PathBuf,
    pub(super) owner: Option<Owner>,
    pub(super) calls: mpsc::Receiver<Call>,
    pub(super) cache: Arc<Mutex<Cache>>,
    pub(super) events: broadcast::Sender<Event>,
    /// How many jobs systemd has queued since the boot, as far as we have heard.
    pub(super) jobs: Option<u32>,
}

impl Connection {
    /// Runs until the client is dropped.
    pub(super) async fn run(mut self) {
        let mut lost_at = None;
        while !self.calls.is_closed() {
            match Bus::connect(&self.socket, self.owner.as_ref()).await {
                Ok(bus) => {
                    // The facts behind an order that has waited may no longer be true.
                    if lost_at.is_some() {
                        self.refuse_calls(&SystemdError::Lost);
                    }
                    self.cache.lock().endings.listen_from(uptime());
                    let Err(error) = self.serve(bus).await else { return };
                    tracing::info!(%error, "will connect to systemd again");
                    self.cache.lock().clear();
                    lost_at = Some(Instant::now());
                }
                Err(_) if lost_at.is_some_and(|at| at.elapsed() < RETURNS_WITHIN) => {}
                Err(error) => self.refuse_calls(&error),
            }
            // The next call starts a new task.
            let Some(lost_at) = lost_at else { return };
            tokio::time::sleep((lost_at.elapsed() / PAUSE_PARTS).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
    }

    fn refuse_calls(&mut self, error: &SystemdError) {
        while let Ok((_, on_answer)) = self.calls.try_recv() {
            on_answer(Err(error.clone()), &mut self.cache.lock());
        }
    }

    async fn serve(&mut self, mut bus: Bus) -> Result<(), SystemdError> {
        let counting = bus.send(&bus::manager_property("NInstalledJobs")?).await?;
        let mut waiting = BTreeMap::new();
        loop {
            tokio::select! {
                call = self.calls.recv(), if waiting.len() < self.calls.max_capacity() => {
                    let Some((message, on_answer)) = call else { return Ok(()) };
                    waiting.insert(bus.send(&message).await?, on_answer);
                }
                received = bus.receive() => {
                    let received = received?;
                    if received.answers == Some(counting) {
                        self.compare_jobs(received.arguments().map(|(count,)| count));
                    } else if let Some(on_answer) = received.answers.and_then(|it| waiting.remove(&it)) {
                        on_answer(Ok(&received), &mut self.cache.lock());
                    } else {
                        self.hear(&received)?;
                    }
                }
            }
            // A reload sends thousands of signals, and the mesh shares this thread.
            tokio::task::consume_budget().await;
        }
    }

    /// The stop of a crashed unit leaves no trace in that unit. But systemd counts its jobs.
    fn compare_jobs(&mut self, counted: Result<u32, SystemdError>) {
        let Some(heard) = self.jobs.replace(counted.clone().unwrap_or(0)) else { return };
        if counted != Ok(heard) {
            tracing::info!(heard, ?counted, "systemd has run a job while the connection was lost");
            self.cache.lock().endings.record_missed_job();
        }
        self.announce(Event::Reconnected);
    }

    fn hear(&mut self, received: &Received) -> Result<(), SystemdError> {
        let mut cache = self.cache.lock();
        match (received.signal.as_deref(), &received.unit) {
            (Some("PropertiesChanged"), Some(name)) => {
                cache.units.remove(name);
                // They change all the time, and have no checks.
                if name.ends_with(".scope") {
                    return Ok(());
                }
                cache.list = None;
                let (interface, state, IgnoredAny): (String, UnitState, _) =
                    received.arguments()?;
                if interface.strip_prefix(bus::SYSTEMD) == Some(".Unit") {
                    if state.is_down() {
                        package_managers::record_installer(Path::new("/proc"));
                    }
                    for unit in cache.endings.record_state(name, &state) {
                        cache.units.remove(&unit);
                        self.announce(Event::Ended(unit));
                    }
                } else {
                    cache.endings.record_result(name, state.result);
                }
            }
            (Some("PropertiesChanged"), None) if let Some(job) = received.job => {
                let (IgnoredAny, changed, IgnoredAny): (_, serde_json::Value, _) =
                    received.arguments()?;
                cache.endings.record_job_state(job, changed["State"] == "running");
            }
            (Some("JobNew"), _) => self.jobs = self.jobs.map(|count| count.wrapping_add(1)),
            (Some("JobRemoved"), _) => {
                let (job, IgnoredAny, unit, result): (u32, _, String, String) =
                    received.arguments()?;
                cache.units.remove(&unit);
                cache.list = None;
                for unit in cache.endings.record_job_end(&unit, job, &result) {
                    cache.units.remove(&unit);
                    self.announce(Event::Ended(unit));
                }
                self.announce(Event::JobEnded { job, result });
            }
            (Some("UnitRemoved"), _) => {
                let (unit, IgnoredAny): (String, _) = received.arguments()?;
                cache.units.remove(&unit);
            }
            (Some("Reloading" | "UnitFilesChanged"), _) => cache.clear(),
            (Some("NameOwnerChanged"), _) => return Err(SystemdError::Lost),
            _ => {}
        }
        Ok(())
    }

    fn announce(&self, event: Event) {
        if let Err(unheard) = self.events.send(event) {
            tracing::trace!(event = ?unheard.0, "no check waits for systemd");
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.cache.lock().clear();
    }
}
