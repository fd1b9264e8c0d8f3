//! Reads units from systemd, and gives it jobs. It connects at the first call.

use super::{
    bus::{self, Received},
    connection::{Cache, Call, Connection, Event},
    error::SystemdError,
    systemctl,
    unit::{Unit, UnitState},
};
use crate::facts::{owner::Owner, places::Places};
use parking_lot::Mutex;
use serde::de::IgnoredAny;
use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{broadcast, mpsc, oneshot},
    time::timeout,
};
use zbus::Message;

/// The same limit as that of `systemctl`.
const ANSWER_WITHIN: Duration = Duration::from_secs(25);
const LOAD_WITHIN: Duration = Duration::from_secs(120);

/// A few properties change without a signal. And systemd sends none while another client doesn't read them.
const UNIT_KEPT: Duration = Duration::from_secs(600);
const LIST_KEPT: Duration = Duration::from_secs(120);

/// One `daemon-reexec` can take two tries.
const READ_TRIES: u32 = 5;

/// dbus-daemon allows 128 calls without an answer.
const CALLS_MAX: usize = 64;
const EVENTS_MAX: usize = 256;

/// Otherwise, `Wants=` would start a database that someone has stopped, or run a migration again.
const ALONE: &str = "ignore-requirements";

const TYPES: &str = "service socket target device mount automount swap timer path slice scope";

#[derive(Debug)]
pub struct Systemd {
    places: Places,
    /// For the manager of a user.
    owner: Option<Owner>,
    calls: Mutex<Option<mpsc::Sender<Call>>>,
    cache: Arc<Mutex<Cache>>,
    events: broadcast::Sender<Event>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobKind {
    Start,
    Restart,
    TryRestart,
    Reload,
}

/// A job that systemd has queued. It goes on without the agent.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) number: u32,
    unit: String,
    events: broadcast::Receiver<Event>,
}

impl Default for Systemd {
    fn default() -> Self {
        Self::new(Places::default())
    }
}

impl Systemd {
    pub fn new(places: Places) -> Self {
        let events = broadcast::Sender::new(EVENTS_MAX);
        Self { places, owner: None, calls: Mutex::default(), cache: Arc::default(), events }
    }

    /// It only uses the socket of this user's manager, and never `systemctl`.
    pub fn of_user(places: Places, owner: Owner) -> Self {
        let systemd = format!("/run/user/{}/systemd/units", owner.uid).into();
        Self { owner: Some(owner), ..Self::new(Places { systemd, ..places }) }
    }

    pub fn events(&self) -> broadcast::Receiver<Event> {
        self.events.subscribe()
    }

    /// Asks for a unit, even if it is not loaded. The name can be an alias, or lack its type.
    pub async fn unit(&self, name: &str) -> Result<Arc<UnitState>, SystemdError> {
        let missing = || SystemdError::Refused(format!("systemd returned no status for {name}"));
        self.find(name).await?.ok_or_else(missing)
    }

    /// `None` if the name is a pattern that fits no unit.
    pub async fn find(&self, name: &str) -> Result<Option<Arc<UnitState>>, SystemdError> {
        let (true, Some(name)) = (self.has_socket()?, with_type(name)) else {
            if self.owner.is_some() {
                return Ok(None);
            }
            let all = systemctl::show(&self.places, name, ANSWER_WITHIN).await?;
            return Ok(all.into_iter().next().map(Arc::new));
        };
        self.read(bus::unit_properties(&name)?, |answer, cache| {
            let (mut state,): (UnitState,) = answer.arguments()?;
            state.ending = cache.endings.of(&state);
            let state = Arc::new(state);
            cache.units.insert(state.name.clone(), (Instant::now(), Arc::clone(&state)));
            Ok(Some(state))
        })
        .await
    }

    /// Like [`Self::unit`], but only asks if the unit has changed. A step must not rely on that.
    pub async fn known_unit(&self, name: &str) -> Result<Arc<UnitState>, SystemdError> {
        let known = with_type(name).and_then(|name| self.cache.lock().units.get(&name).cloned());
        let lives = |pid: i32| pid == 0 || self.places.proc.join(pid.to_string()).exists();
        match known {
            Some((at, state)) if at.elapsed() < UNIT_KEPT && lives(state.main_pid) => Ok(state),
            Some(_) | None => self.unit(name).await,
        }
    }

    /// Whether the latest restart of a unit has followed a failure. Its next run hides that.
    pub(super) fn has_failed_last(&self, name: &str) -> bool {
        self.cache.lock().endings.restarts_after_failure(name)
    }

    /// The units that are not inactive, or have a job.
    pub async fn list(&self) -> Result<Arc<Vec<Unit>>, SystemdError> {
        type Row = (
            String,
            IgnoredAny,
            String,
            String,
            String,
            String,
            IgnoredAny,
            u32,
            IgnoredAny,
            IgnoredAny,
        );
        if !self.has_socket()? {
            let all = systemctl::show(&self.places, "*", ANSWER_WITHIN).await?;
            return Ok(Arc::new(all.iter().map(UnitState::summary).collect()));
        }
        let known = self.cache.lock().list.clone();
        if let Some((_, list)) = known.filter(|(at, _)| at.elapsed() < LIST_KEPT) {
            return Ok(list);
        }
        self.read(bus::manager_call("ListUnits").build(&())?, |answer, cache| {
            let (rows,): (Vec<Row>,) = answer.arguments()?;
            let in_use =
                rows.into_iter().filter_map(|(name, _, load, active, sub, follows, _, job, ..)| {
                    (follows.is_empty() && (active != "inactive" || job != 0)).then_some(Unit {
                        name,
                        load,
                        active,
                        sub,
                    })
                });
            let list = Arc::new(Vec::from_iter(in_use));
            cache.list = Some((Instant::now(), Arc::clone(&list)));
            Ok(list)
        })
        .await
    }

    /// The properties of those listed units that are wanted.
    pub(crate) async fn known_units(
        &self,
        is_wanted: fn(&Unit) -> bool,
    ) -> Result<Vec<Arc<UnitState>>, SystemdError> {
        let (list, mut all) = (self.list().await?, Vec::new());
        for unit in list.iter() {
            if is_wanted(unit) {
                all.push(self.known_unit(&unit.name).await?);
            }
        }
        Ok(all)
    }

    /// Another unit whose files have changed since systemd has read them.
    pub async fn edited_unit(&self, own: &[&String]) -> Result<Option<String>, SystemdError> {
        for Unit { name, .. } in self.list().await?.iter() {
            let has_file =
                [".service", ".timer", ".socket", ".mount"].iter().any(|it| name.ends_with(it));
            if has_file && !own.contains(&name) && self.unit(name).await?.need_daemon_reload {
                return Ok(Some(name.clone()));
            }
        }
        Ok(None)
    }

    /// Lets systemd read the files of all units again.
    pub async fn reload(&self) -> Result<(), SystemdError> {
        self.order(bus::manager_call("Reload").build(&())?, &["daemon-reload"]).await
    }

    /// Without this, the limit for starts refuses a unit that systemd has given up.
    pub async fn reset_failed(&self, unit: &str) -> Result<(), SystemdError> {
        self.order(
            bus::manager_call("ResetFailedUnit").build(&unit)?,
            &["reset-failed", "--", unit],
        )
        .await
    }

    /// Runs a job for this unit alone.
    pub async fn run(&self, kind: JobKind, unit: &str) -> Result<(), SystemdError> {
        if !self.has_socket()? {
            let arguments = [kind.names().1, &format!("--job-mode={ALONE}"), "--", unit];
            return systemctl::run(&self.places, &arguments, LOAD_WITHIN).await.map(drop);
        }
        let ended = timeout(LOAD_WITHIN, self.wait(self.queue(kind, unit).await?)).await;
        ended.unwrap_or(Err(SystemdError::Late(LOAD_WITHIN)))
    }

    pub(super) async fn queue(&self, kind: JobKind, unit: &str) -> Result<Job, SystemdError> {
        let (events, message) =
            (self.events(), bus::manager_call(kind.names().0).build(&(unit, ALONE))?);
        let (path,): (String,) =
            self.call(message, ANSWER_WITHIN, |answer, _| answer.arguments()).await?;
        let number = bus::job_at(&path);
        Ok(Job {
            number: number.ok_or(SystemdError::Malformed(path))?,
            unit: unit.to_owned(),
            events,
        })
    }

    pub(super) async fn wait(
        &self,
        Job { number, unit, mut events }: Job,
    ) -> Result<(), SystemdError> {
        let result = loop {
            match events.recv().await {
                Ok(Event::JobEnded { job, result }) if job == number => break result,
                Ok(Event::JobEnded { .. } | Event::Ended(_)) => {}
                Ok(Event::Reconnected) | Err(_) => {
                    let state = self.unit(&unit).await?;
                    if state.job.0 != number {
                        break if state.is_active() { "done" } else { "failed" }.to_owned();
                    }
                }
            }
        };
        if result == "done" { Ok(()) } else { Err(SystemdError::JobFailed { unit, result }) }
    }

    pub(super) fn has_socket(&self) -> Result<bool, SystemdError> {
        if self.owner.is_some() {
            return Ok(true);
        } else if !self.places.systemd.exists() {
            return Err(SystemdError::Absent);
        }
        Ok(self.calls.lock().is_some()
            || (self.places.systemctl == Places::default().systemctl && self.socket().exists()))
    }

    fn socket(&self) -> PathBuf {
        self.places.systemd.with_file_name("private")
    }

    async fn order(&self, message: Message, arguments: &[&str]) -> Result<(), SystemdError> {
        if self.has_socket()? {
            self.call(message, LOAD_WITHIN, |answer, _| answer.arguments()).await
        } else {
            systemctl::run(&self.places, arguments, LOAD_WITHIN).await.map(drop)
        }
    }

    /// A question can be asked again after `daemon-reexec`, unlike an order.
    async fn read<T: Send + 'static>(
        &self,
        message: Message,
        parse: Parse<T>,
    ) -> Result<T, SystemdError> {
        for _ in 0..READ_TRIES {
            match self.call(message.clone(), ANSWER_WITHIN, parse).await {
                Err(SystemdError::Lost) => {}
                result => return result,
            }
        }
        Err(SystemdError::Lost)
    }

    async fn call<T: Send + 'static>(
        &self,
        message: Message,
        within: Duration,
        parse: Parse<T>,
    ) -> Result<T, SystemdError> {
        let (sender, result) = oneshot::channel();
        let on_answer = move |answer: Result<&Received, _>, cache: &mut Cache| {
            if sender.send(answer.and_then(|answer| parse(answer, cache))).is_err() {
                tracing::debug!("systemd has answered too late");
            }
        };
        let asked = async {
            self.connection().send((message, Box::new(on_answer))).await.ok()?;
            result.await.ok()
        };
        match timeout(within, asked).await {
            Ok(answer) => answer.unwrap_or(Err(SystemdError::Lost)),
            Err(_elapsed) => Err(SystemdError::Late(within)),
        }
    }

    fn connection(&self) -> mpsc::Sender<Call> {
        let mut known = self.calls.lock();
        known.take_if(|calls| calls.is_closed());
        let start = || {
            let (sender, calls) = mpsc::channel(CALLS_MAX);
            let (cache, events) = (Arc::clone(&self.cache), self.events.clone());
            tokio::spawn(
                Connection {
                    socket: self.socket(),
                    owner: self.owner.clone(),
                    calls,
                    cache,
                    events,
                    jobs: None,
                }
                .run(),
            );
            sender
        };
        known.get_or_insert_with(start).clone()
    }
}

type Parse<T> = fn(&Received, &mut Cache) -> Result<T, SystemdError>;

impl JobKind {
    /// Its method, and its command of `systemctl`.
    const fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Start => ("StartUnit", "start"),
            Self::Restart => ("RestartUnit", "restart"),
            Self::TryRestart => ("TryRestartUnit", "try-restart"),
            Self::Reload => ("ReloadUnit", "reload"),
        }
    }
}

/// `None` for a path or a pattern.
fn with_type(name: &str) -> Option<String> {
    let has_type =
        name.rsplit_once('.').is_some_and(|(_, end)| TYPES.split(' ').any(|it| it == end));
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || ":-_.@\\".contains(c));
    is_plain.then(|| if has_type { name.to_owned() } else { format!("{name}.service") })
}
