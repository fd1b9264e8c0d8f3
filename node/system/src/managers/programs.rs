//! Finds the managers that run programs of their own, and keeps their latest answers.
//!
//! The name of a program begins with that of its manager: `supervisord/web`, `pm2/anna/api`, `systemd/anna/bot.service`.

use super::{
    ownership, pm2,
    program::{ManagerError, PROGRAMS_MAX, Program},
    supervisord,
    systemd::{Systemd, users},
};
use crate::{
    HostResult,
    facts::{
        Facts,
        owner::Owner,
        processes::{self, Process},
        sockets,
    },
};
use node_net::accounts::User;
use protocol_watch::{
    BootGap, ServiceId, ServiceKind,
    gate::Rival,
    life::{Life, Phase},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::time::timeout;

const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// Services often crash on an overloaded host. A step that gives up there wakes a person.
const ANSWER_FOR_STEP_WITHIN: Duration = Duration::from_secs(30);

/// An answer costs the manager milliseconds. It is kept while all its programs keep their processes.
const KEPT_WHILE_WELL: Duration = Duration::from_secs(45);
const KEPT_WHILE_DOWN: Duration = Duration::from_secs(12);
const KEPT_MIN: Duration = Duration::from_secs(1);

const MANAGERS_OF_USER_MAX: u32 = 3;

type Answer = Result<Arc<Vec<Program>>, ManagerError>;

#[derive(Debug)]
pub struct Manager {
    /// Such as `pm2/anna`.
    pub name: String,
    pub pid: i32,
    /// The unit whose main process it is, or that has started it.
    pub unit: Option<String>,
    owner: Owner,
    client: Client,
    has_checks: AtomicBool,
    answer: tokio::sync::Mutex<Option<(Instant, Answer)>>,
}

#[derive(Debug)]
enum Client {
    Supervisord(PathBuf),
    Pm2(PathBuf),
    User(Box<Systemd>),
}

/// The result of the latest search. All processes are only read again if other sockets could be those of a manager.
#[derive(Default)]
struct Search {
    sockets: BTreeMap<u64, String>,
    users: Vec<i32>,
    managers: Vec<Arc<Manager>>,
}

/// Whether it is supervisord or pm2, even without a socket.
pub fn is_manager(process: &Process) -> bool {
    supervisord::is_manager(process) || pm2::is_manager(process)
}

pub async fn managers(facts: &Facts) -> HostResult<Vec<Arc<Manager>>> {
    let (host, units) = (facts.clone(), facts.recent_unit_states().await);
    let found = facts.recent(move || {
        // A host without systemd has no units.
        let of_users =
            units.iter().flatten().filter(|it| it.name.starts_with("user@") && it.is_active());
        let search = host.shared::<parking_lot::Mutex<Search>>();
        search.lock().update(&host, of_users.map(|unit| unit.main_pid).collect())
    });
    let mut all = found.await.as_ref().clone()?;
    let count = all.len();
    all.retain(|one| lives(&facts.places().proc, one.pid));
    if all.len() < count {
        facts.forget();
    }
    Ok(all)
}

/// The manager in this unit, if its programs have checks of their own.
pub async fn manager_in(facts: &Facts, unit: &str) -> HostResult<Option<i32>> {
    let is_there = |one: &&Arc<Manager>| {
        one.unit.as_deref() == Some(unit) && one.has_checks.load(Ordering::Relaxed)
    };
    Ok(managers(facts).await?.iter().find(is_there).map(|one| one.pid))
}

/// The names of the programs of the host, and a line for each manager that is left out. `patterns` are those of root's checks.
pub async fn names(facts: &Facts, patterns: &[&str]) -> HostResult<(Vec<String>, Vec<String>)> {
    let (all, mut names, mut problems) = (managers(facts).await?, BTreeSet::new(), Vec::new());
    let answers = futures::future::join_all(all.iter().map(|one| one.programs(facts, false))).await;
    let is_granted = |manager: &str| {
        ownership::user_in(manager).is_none_or(|it| ownership::is_named(it, patterns))
    };
    // It stays one of the host while it is down.
    let has_served =
        |name: &String| facts.services().get(&ServiceId::program(name)).expected.serves_host;
    for (manager, answer) in all.iter().zip(answers) {
        let programs = match answer {
            Ok(programs) => programs,
            Err(why) => {
                problems.push(format!("the programs of {}: {why}", manager.name));
                continue;
            }
        };
        let mut own = Vec::from_iter(programs.iter().map(|one| manager.name_of(one)));
        if !is_granted(&manager.name) && !own.iter().all(has_served) {
            let serves = ownership::serves_host(facts, manager, &programs).await?;
            for name in own.iter().filter(|it| !has_served(it)) {
                if serves {
                    facts.services().live(&ServiceId::program(name), Life::ServesHost);
                } else if !manager.has_checks.load(Ordering::Relaxed)
                    && facts.services().get(&ServiceId::program(name)).expected.should_run
                {
                    facts.services().live(&ServiceId::program(name), Life::Unwanted);
                }
            }
            own.retain(has_served);
            problems.extend(
                (!serves).then(|| format!("the programs of {}, which serve no site", manager.name)),
            );
        }
        for name in own {
            if let Some(name) = names.replace(name) {
                problems.push(format!("a second program with the name {name}"));
            }
        }
    }
    // Their manager may be gone.
    let is_of_host = |name: &String| {
        name.rsplit_once('/').is_some_and(|(manager, _)| is_granted(manager)) || has_served(name)
    };
    names.extend(watched(facts).into_iter().filter(is_of_host));
    Ok((names.into_iter().collect(), problems))
}

/// The programs that a check has seen run.
pub fn watched(facts: &Facts) -> Vec<String> {
    facts
        .services()
        .ask(|it| it.names(|id, it| id.kind == ServiceKind::Program && it.expected.should_run))
}

fn lives(proc: &Path, pid: i32) -> bool {
    proc.join(pid.to_string()).exists()
}

impl Search {
    /// This call blocks.
    fn update(&mut self, facts: &Facts, mut of_users: Vec<i32>) -> HostResult<Vec<Arc<Manager>>> {
        let proc = &facts.places().proc;
        let mut found = sockets::bound_paths(proc);
        found.retain(|_, path| supervisord::socket_of(path).or(pm2::socket_of(path)).is_some());
        of_users
            .retain(|pid| processes::one(proc, *pid).is_some_and(|it| users::lingers(&it.user)));
        if (&found, &of_users) != (&self.sockets, &self.users)
            || self.managers.iter().any(|one| !lives(proc, one.pid))
        {
            let all = processes::list(proc)?;
            (self.sockets, self.users) = (found, of_users);
            let known =
                |process: &Process| self.managers.iter().find(|it| it.pid == process.pid).cloned();
            self.managers =
                all.iter().filter_map(|it| known(it).or_else(|| self.manager(facts, it))).collect();
            let mut counts = BTreeMap::new();
            self.managers.retain(|one| {
                let count =
                    counts.entry(one.owner.uid).and_modify(|count| *count += 1).or_insert(1);
                *count <= MANAGERS_OF_USER_MAX || one.owner.uid == 0
            });
        }
        Ok(self.managers.clone())
    }

    fn manager(&self, facts: &Facts, process: &Process) -> Option<Arc<Manager>> {
        let (proc, pid) = (&facts.places().proc, process.pid);
        if !(is_manager(process) || self.users.contains(&pid))
            || processes::is_in_container(proc, pid)
        {
            return None;
        }
        let owner = Owner::of(proc, pid)?;
        let mut paths = sockets::held_by(proc, pid)
            .filter_map(|inode| Some(self.sockets.get(&inode)?.as_str()));
        let (kind, client) = if self.users.contains(&pid) {
            (
                "systemd",
                Client::User(Systemd::of_user(facts.places().clone(), owner.clone()).into()),
            )
        } else if pm2::is_manager(process) {
            ("pm2", Client::Pm2(paths.find_map(pm2::socket_of)?.into()))
        } else {
            ("supervisord", Client::Supervisord(paths.find_map(supervisord::socket_of)?.into()))
        };
        let name = if owner.uid == 0 {
            kind.to_owned()
        } else {
            format!("{kind}/{}", User::name_of(owner.uid))
        };
        let unit = processes::unit_of(proc, pid);
        Some(Arc::new(Manager {
            name,
            pid,
            unit,
            owner,
            client,
            has_checks: false.into(),
            answer: None.into(),
        }))
    }
}

impl Manager {
    /// Why a boot would not start this program. A user's systemd is started by lingering.
    pub async fn boot_gap(&self, program: &Program) -> Result<Option<BootGap>, ManagerError> {
        Ok(match &self.client {
            Client::User(_) => None,
            Client::Pm2(_) | Client::Supervisord(_) if self.unit.is_none() => {
                Some(BootGap::ManagerByHand { manager: self.name.clone() })
            }
            Client::Pm2(socket) => (!pm2::is_saved(&self.owner, socket, program).await?)
                .then(|| BootGap::NotSaved { user: User::name_of(self.owner.uid) }),
            Client::Supervisord(socket) => {
                supervisord::lacks_autostart(&self.owner, socket, program)
                    .await?
                    .then_some(BootGap::NoAutostart)
            }
        })
    }

    /// A user has chosen the name, and it becomes an item.
    pub(super) fn name_of(&self, program: &Program) -> String {
        let plain =
            |c: char| if c.is_ascii_alphanumeric() || "._@:-\\".contains(c) { c } else { '_' };
        format!("{}/{}", self.name, String::from_iter(program.name.chars().take(100).map(plain)))
    }

    pub(super) async fn programs(&self, facts: &Facts, is_for_step: bool) -> Answer {
        let mut known = self.answer.lock().await;
        let kept = |one: &Program| match one.facts.phase {
            Phase::Running(_) if lives(&facts.places().proc, one.pid) => KEPT_WHILE_WELL,
            Phase::Ended(_) | Phase::Retrying | Phase::Paused => KEPT_WHILE_DOWN,
            Phase::Running(_) | Phase::Changing => KEPT_MIN,
        };
        let is_current = |(at, answer): &&(Instant, Answer)| match answer {
            _ if is_for_step => false,
            _ if at.elapsed() < KEPT_MIN => true,
            Ok(all) => at.elapsed() < all.iter().map(kept).min().unwrap_or(KEPT_WHILE_WELL),
            Err(_) => at.elapsed() < KEPT_WHILE_DOWN,
        };
        if let Some((_, answer)) = known.as_ref().filter(is_current) {
            return answer.clone();
        }
        let asked = async {
            match &self.client {
                Client::Supervisord(socket) => supervisord::list(&self.owner, socket).await,
                Client::Pm2(socket) => pm2::list(&self.owner, socket).await,
                Client::User(systemd) => {
                    let own = |name: &String| {
                        Some(name.rsplit_once('/').filter(|it| it.0 == self.name)?.1.to_owned())
                    };
                    let names = watched(facts).iter().filter_map(own).collect();
                    users::list(systemd, names, is_for_step).await
                }
            }
        };
        let within = if is_for_step { ANSWER_FOR_STEP_WITHIN } else { ANSWER_WITHIN };
        let answer = timeout(within, asked).await.unwrap_or(Err(ManagerError::Late));
        let answer = answer.and_then(|all| self.checked(&facts.places().proc, all));
        known.insert((Instant::now(), answer)).1.clone()
    }

    /// A user could answer with the processes of another one.
    fn checked(&self, proc: &Path, mut all: Vec<Program>) -> Answer {
        if all.len() > PROGRAMS_MAX {
            return Err(ManagerError::TooMany);
        }
        let own = format!("/user@{}.service/", self.owner.uid);
        for one in &mut all {
            one.cgroup.take_if(|path| !path.contains(&own) || path.contains("/.."));
            if processes::stat(&proc.join(one.pid.to_string())).is_none_or(|it| it.ppid != self.pid)
            {
                one.pid = 0;
            }
        }
        Ok(Arc::new(all))
    }

    /// From now on, the checks of its unit leave the ports and processes of its programs alone.
    pub fn record_check(&self) {
        self.has_checks.store(true, Ordering::Relaxed);
    }

    pub(super) async fn rival(&self, program: &Program) -> Result<Option<Rival>, ManagerError> {
        let Client::User(systemd) = &self.client else { return Ok(None) };
        users::rival(systemd, program).await
    }

    /// Restarts it if it runs.
    pub(super) async fn start(&self, program: &Program) -> Result<(), ManagerError> {
        let result = match &self.client {
            Client::Supervisord(socket) => supervisord::start(&self.owner, socket, program).await,
            Client::Pm2(socket) => pm2::start(&self.owner, socket, program).await,
            Client::User(systemd) => users::start(systemd, program).await,
        };
        *self.answer.lock().await = None;
        result
    }
}
