//! Notices at once when the service behind a check ends.
//!
//! A check that passes gets a task that waits for its process, unit or container. That costs nothing
//! until it ends.
//!
//! - `targets` finds the processes behind a check.
//! - `exits` waits for a process, and `kill_events` learns whether a signal has killed it.

mod exits;
mod kill_events;
pub(crate) mod targets;

use crate::checks::{Judged, systemd_unit::status_of};
use exits::Watched;
use kill_events::KillEvents;
use node_system::{
    facts::Facts,
    managers::{
        engines::{
            self, Container, ContainerError,
            service::{record, record_removal},
        },
        systemd::Event,
    },
};
use parking_lot::Mutex;
use protocol::{
    document::{
        Check, Probe,
        spec::{ContainerSpec, UnitSpec},
    },
    types::{id::Name, verdict::Verdict},
};
use protocol_watch::life::ContainerExit;
use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};
use tokio::{sync::mpsc, time::sleep};
use tokio_util::task::AbortOnDropHandle;

/// Searching for a listener is expensive, and most that are not found are on another host.
const SEARCH_AGAIN: Duration = Duration::from_secs(600);

/// A service that ends more often in quick succession is only watched again after a pause.
const BURST_MAX: u32 = 16;
const PAUSE: Duration = Duration::from_secs(2);

/// How long an engine may need to record that someone has stopped a container.
const ENGINE_RECORDS_WITHIN: Duration = Duration::from_millis(300);

const ANSWER_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ended {
    pub check: Name,
    pub is_crash: bool,
}

/// Clones share the watches.
#[derive(Clone)]
pub struct ServiceWatch {
    sources: Arc<Sources>,
    watches: Arc<Mutex<BTreeMap<Name, Watch>>>,
}

struct Sources {
    facts: Facts,
    ended: mpsc::UnboundedSender<Ended>,
    /// When the service of each check has last ended.
    ends: Mutex<BTreeMap<Name, Instant>>,
    kills: OnceLock<KillEvents>,
}

struct Watch {
    check: Check,
    task: AbortOnDropHandle<()>,
    since: Instant,
    burst: u32,
    service: Arc<Mutex<Service>>,
}

/// Facts about the processes behind a check. It lasts from one watch to the next.
#[derive(Default)]
struct Service {
    /// Their systemd unit, unless that has crashed.
    unit: Option<String>,
    were_found: bool,
}

impl ServiceWatch {
    pub fn new(facts: Facts) -> (Self, mpsc::UnboundedReceiver<Ended>) {
        let (ended, receiver) = mpsc::unbounded_channel();
        let sources = Sources { facts, ended, ends: Mutex::default(), kills: OnceLock::new() };
        (Self { sources: Arc::new(sources), watches: Arc::default() }, receiver)
    }

    /// Stops watching for the other checks.
    pub fn retain(&self, is_wanted: impl Fn(&Name) -> bool) {
        self.watches.lock().retain(|name, _| is_wanted(name));
        self.sources.ends.lock().retain(|name, _| is_wanted(name));
        // That also closes the log of a removed check.
        self.sources.facts.run_memory().expire();
    }

    /// Whether the service of this check has just ended. It says so once.
    pub fn take_end(&self, check: &Name) -> bool {
        self.sources.ends.lock().remove(check).is_some_and(|at| at.elapsed() < PAUSE)
    }

    /// Watches the service of a check that has just run, unless that is done already.
    pub fn follow(&self, check: &Check, verdict: Verdict) {
        let kind = check.probe.kind();
        let is_up = matches!(verdict, Verdict::Pass | Verdict::Warn) && check.items().is_none();
        if kind != "unit" && !(is_up && ["process", "http", "tcp", "container"].contains(&kind)) {
            return;
        }
        let mut watches = self.watches.lock();
        let known = watches
            .get(&check.name)
            .filter(|watch| watch.check.probe == check.probe && watch.check.except == check.except);
        if known.is_some_and(|watch| !watch.task.is_finished()) {
            return;
        }
        let burst = known
            .filter(|watch| watch.since.elapsed() < 2 * PAUSE)
            .map_or(0, |watch| watch.burst + 1);
        let service = known.map(|watch| Arc::clone(&watch.service)).unwrap_or_default();
        let (sources, owned, of_task) =
            (Arc::clone(&self.sources), check.clone(), Arc::clone(&service));
        let task = AbortOnDropHandle::new(tokio::spawn(async move {
            if burst > BURST_MAX {
                sleep(PAUSE).await;
            }
            let end = sources.wait(&owned, &of_task).await;
            let were_found = std::mem::replace(&mut of_task.lock().were_found, end.is_some());
            match end {
                Some(is_crash) => sources.report(&owned.name, is_crash),
                // The last ones have ended since the run.
                None if were_found => sources.report(&owned.name, false),
                None if ["http", "tcp"].contains(&owned.probe.kind()) => sleep(SEARCH_AGAIN).await,
                None => {}
            }
        }));
        watches.insert(
            check.name.clone(),
            Watch { check: check.clone(), task, since: Instant::now(), burst, service },
        );
    }

    /// Asks systemd why the service of a check fails, if that check doesn't name it.
    pub async fn explain(&self, check: &Check, judged: Judged) -> Judged {
        let unit =
            self.watches.lock().get(&check.name).and_then(|it| it.service.lock().unit.clone());
        let Some(unit) = unit.filter(|_| judged.run.verdict == Verdict::Fail) else {
            return judged;
        };
        match self.sources.facts.systemd().unit(&unit).await {
            Ok(state) => judged.replaced(|it| status_of(&unit, &state).explain(it)),
            Err(error) => {
                tracing::debug!(%error, unit, "the state of a unit is unknown");
                judged
            }
        }
    }
}

impl Sources {
    fn report(&self, check: &Name, is_crash: bool) {
        tracing::debug!(%check, is_crash, "the service of a check has ended");
        self.facts.forget();
        self.ends.lock().insert(check.clone(), Instant::now());
        if self.ended.send(Ended { check: check.clone(), is_crash }).is_err() {
            tracing::debug!("the agent is stopping");
        }
    }

    /// Returns whether the end was a crash, or `None` if there is nothing to wait for.
    async fn wait(&self, check: &Check, service: &Mutex<Service>) -> Option<bool> {
        if check.probe.kind() == "unit" {
            return self.follow_units(check).await;
        } else if let Probe::Container(probe) = &check.probe {
            return self.wait_for_container(probe).await;
        }
        let kills = self.kills.get_or_init(KillEvents::listen);
        let mut all = Vec::new();
        for process in targets::processes(&self.facts, &check.probe).await? {
            match Watched::open(&self.facts, &process).await {
                Ok(Some(watched)) => all.push(watched),
                Ok(None) => return Some(false),
                Err(error) => {
                    tracing::debug!(%error, check = %check.name, "a process cannot be watched")
                }
            }
        }
        service.lock().unit.clone_from(&all.first()?.unit);
        let ends = all.iter().map(|one| {
            Box::pin(async move {
                one.end().await;
                one
            })
        });
        let (ended, ..) = futures::future::select_all(ends).await;
        let is_crash = ended.has_crashed(&self.facts, kills).await;
        if is_crash {
            service.lock().unit = None;
        }
        Some(is_crash)
    }

    /// The check itself finds out whether a unit has crashed.
    async fn follow_units(&self, check: &Check) -> Option<bool> {
        let mut stops = self.facts.systemd().events();
        let (items, mut name) = (check.items(), check.name.item().map(str::to_owned));
        if let (Probe::Unit(UnitSpec { name: written, .. }), None, None) =
            (&check.probe, items, &name)
        {
            // The name can be an alias, or lack its type.
            name = Some(self.facts.systemd().known_unit(written).await.ok()?.name.clone());
        }
        loop {
            let is_concerned = match stops.recv().await {
                Ok(Event::Ended(unit)) => {
                    items.map_or(Some(&unit) == name.as_ref(), |items| items.covers(&unit))
                }
                Ok(Event::JobEnded { .. }) => false,
                Ok(Event::Reconnected)
                | Err(tokio::sync::broadcast::error::RecvError::Lagged(_)) => true,
                Err(tokio::sync::broadcast::error::RecvError::Closed) => return None,
            };
            if is_concerned && items.is_some() {
                // Listing all units is slow, so one run serves the events of this pause.
                sleep(PAUSE).await;
                stops = stops.resubscribe();
            }
            if is_concerned {
                self.report(&check.name, false);
            }
        }
    }

    async fn wait_for_container(&self, probe: &ContainerSpec) -> Option<bool> {
        let find = || async {
            if engines::must_rest(&self.facts, probe.socket.as_deref()).await {
                return Err(ContainerError::NoEngine);
            }
            Container::find(&probe.name, probe.socket.as_deref()).await
        };
        let running = tokio::time::timeout(ANSWER_WITHIN, find()).await.ok()?.ok()?;
        let pid = running.details.state.pid;
        // Each stop of such a container ends with SIGKILL, which Podman may not log.
        let look_for_stops = async {
            let lasts = running.stopping_lasts().await?;
            loop {
                if !node_system::facts::processes::handles_sigterm(&self.facts.places().proc, pid)
                    && let Ok(container) = find().await
                    && record(&self.facts, &container)
                        .await
                        .is_ok_and(|history| history.was_stopped == Some(true))
                {
                    return Some(());
                }
                sleep(lasts / 3).await;
            }
        };
        if let Some(process) = exits::open(pid).ok()? {
            tokio::select! {
                () = exits::end_of(&process) => {}
                _ = look_for_stops => exits::end_of(&process).await,
            }
        }
        engines::quadlets::record_waiting_stop(&self.facts, &running.details).await;
        let crashed = async {
            while find().await.is_ok_and(|one| {
                one.details.state.status == "running" && one.details.state.pid == pid
            }) {
                sleep(ENGINE_RECORDS_WITHIN / 10).await;
            }
            sleep(ENGINE_RECORDS_WITHIN).await;
            // The engine soon forgets who has ended it.
            if engines::must_rest(&self.facts, probe.socket.as_deref()).await {
                return Ok(false);
            }
            record_removal(&self.facts, &running).await?;
            let container = find().await?;
            let history = record(&self.facts, &container).await?;
            let exit = ContainerExit {
                has_ended: container.has_ended(),
                has_ended_well: container.has_ended_well(),
                is_restarted_by_engine: container.is_restarted_by_engine(),
            };
            Ok::<_, ContainerError>(exit.is_crash(&history))
        };
        // The check runs next, and reports an engine that doesn't answer.
        Some(tokio::time::timeout(ANSWER_WITHIN, crashed).await == Ok(Ok(true)))
    }
}
