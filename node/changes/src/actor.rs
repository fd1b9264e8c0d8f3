//! The process behind a change: its author, and the services that it is part of.

use node_disk::file_names::text_of;
use node_net::accounts::User;
use node_system::{facts::processes, managers::programs, services::members};
use protocol_changes::{Author, Seat, Service, Services};
use std::{collections::BTreeSet, path::Path};

const ANCESTORS_MAX: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Actor {
    cgroup: String,
    uid: u32,
    /// The user of its login. The services of a user have no login of their own.
    login: Option<u32>,
    folder: String,
    pub(super) seat: Seat,
}

pub(super) fn cgroup_of(proc: &Path, pid: i32) -> Option<String> {
    cgroup_in(&members::text(proc, pid, "cgroup"))
}

fn cgroup_in(text: &str) -> Option<String> {
    processes::cgroups_in(text).into_iter().max_by_key(String::len)
}

/// pm2 and supervisord keep the login of the person who has started them.
fn is_below_manager(proc: &Path, pid: i32) -> bool {
    let parent = |pid: &i32| {
        processes::stat(&proc.join(pid.to_string())).map(|it| it.ppid).filter(|it| *it > 1)
    };
    let first = std::iter::successors(Some(pid), parent).take(ANCESTORS_MAX).last();
    first.and_then(|pid| processes::one(proc, pid)).is_some_and(|it| programs::is_manager(&it))
}

/// A service has none, so its ancestors are not read.
fn terminals_of(proc: &Path, pid: i32) -> BTreeSet<i32> {
    let stat = |pid: i32| processes::stat(&proc.join(pid.to_string())).filter(|it| it.tty_nr != 0);
    let all = std::iter::successors(stat(pid), |it| stat(it.ppid));
    all.take(4 * ANCESTORS_MAX).map(|it| it.tty_nr).collect()
}

pub(super) fn user_of(proc: &Path, pid: i32) -> Option<u32> {
    let status = members::text(proc, pid, "status");
    status
        .lines()
        .find_map(|line| line.strip_prefix("Uid:")?.split_whitespace().nth(1)?.parse().ok())
}

impl Actor {
    /// `None` if the process is gone.
    pub(super) fn of(proc: &Path, pid: i32) -> Option<Self> {
        // Each microsecond counts, so all is read before any of it is parsed.
        let [groups, login, session] =
            ["cgroup", "loginuid", "sessionid"].map(|file| members::text(proc, pid, file));
        let (uid, login) = (user_of(proc, pid), login.parse().ok());
        let (cgroup, uid) = (cgroup_in(&groups)?, uid.or(login.filter(|it| *it != u32::MAX))?);
        let is_of_user = cgroup.contains("/user@") && cgroup.ends_with(".service");
        let folder = proc.join(format!("{pid}/cwd")).read_link().unwrap_or_default();
        let login =
            login.filter(|uid| *uid != u32::MAX && !is_of_user && !is_below_manager(proc, pid));
        let session = session.parse().ok().filter(|_| login.is_some());
        let seat = Seat { login: session, terminals: terminals_of(proc, pid) };
        Some(Self { cgroup, uid, login, folder: text_of(folder), seat })
    }

    pub(super) fn author(&self) -> Author {
        let is_unit = |part: &&str| part.ends_with(".service") || part.ends_with(".scope");
        let unit = self.cgroup.rsplit('/').find(is_unit);
        // cron gives its jobs a login too. Without logind, a session stays in the unit of its server.
        let is_job = |unit: &&str| match self.login {
            Some(_) => unit.starts_with("cron"),
            None => {
                unit.ends_with(".service")
                    || ["docker-", "libpod-"].iter().any(|it| unit.starts_with(it))
            }
        };
        match unit.filter(is_job) {
            Some(unit) => Author::Unit(unit.to_owned()),
            None => Author::User(User::name_of(self.login.unwrap_or(self.uid))),
        }
    }

    pub(super) const fn has_login(&self) -> bool {
        self.login.is_some()
    }

    pub(super) fn is_in(&self, cgroup: &str) -> bool {
        self.login.is_none() && cgroup.len() > 1 && Path::new(&self.cgroup).starts_with(cgroup)
    }

    /// A program shares the cgroup of its manager, and is known by its folder.
    pub(super) fn services<'a>(&self, all: &'a Services) -> Vec<(&'a String, &'a Service)> {
        let is_program = |(_, it): &(&String, &Service)| it.manager.is_some() && !it.is_container;
        let (mut programs, others): (Vec<_>, Vec<_>) =
            all.iter().filter(|(_, it)| self.is_in(&it.cgroup)).partition(is_program);
        programs.retain(|(_, it)| it.folders.contains(&self.folder));
        if programs.is_empty() { others } else { programs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn author_is_the_login_or_else_the_unit() {
        for (cgroup, login, expected) in [
            ("/user.slice/user-54321.slice/session-3.scope", Some(54_321), "the user 54321"),
            ("/system.slice/ssh.service", Some(54_321), "the user 54321"),
            ("/system.slice/cron.service", Some(0), "cron.service"),
            ("/system.slice/puppet.service/run", None, "puppet.service"),
            ("/system.slice/docker-1a.scope", None, "docker-1a.scope"),
        ] {
            let (folder, seat) = Default::default();
            let actor = Actor { cgroup: cgroup.to_owned(), uid: 0, login, folder, seat };
            assert_eq!(actor.author().to_string(), expected);
        }
    }
}
