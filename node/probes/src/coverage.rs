//! Assigns each process of the host to a service, and lists what is left.

use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    facts::{
        Facts,
        processes::{self, Process},
        service_memory::uptime,
        sockets,
    },
    managers::{
        engines, program_service::ProgramService, programs, systemd::journal_stream::JournalStream,
    },
    sites,
};
use protocol::document::{Check, Probe};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

/// A process that a login has left behind is named after so many seconds.
const LASTING_SECONDS: u64 = 3_600;

#[derive(Debug, Default)]
pub(crate) struct Gaps {
    /// The TCP ports of no service, each with its program.
    pub(crate) ports: BTreeMap<u16, String>,
    pub(crate) notes: Vec<String>,
}

/// `checks` are those of this host. Until a mesh has recipes, `discover` offers them, so their services count as watched.
pub(crate) async fn gaps(facts: &Facts, checks: &[Check]) -> HostResult<Gaps> {
    let of_programs = checks.iter().filter(|it| matches!(it.probe, Probe::Program(_)));
    let patterns = Vec::from_iter(of_programs.filter_map(|it| Some(it.items()?.pattern)));
    let (names, mut notes) = programs::names(facts, &patterns).await?;
    let mut account = |name: &str, is_of_kind: fn(&Probe) -> bool| {
        let mut rules =
            checks.iter().filter(|it| it.items().is_some() && is_of_kind(&it.probe)).peekable();
        let is_named =
            || checks.iter().any(|it| it.watched_service().is_some_and(|it| it.as_str() == name));
        if rules.peek().is_some() && rules.all(|it| it.for_item(name).is_none()) && !is_named() {
            notes.push(format!("{name}, which no check covers"));
        }
    };
    let mut members = Vec::new();
    for name in names {
        account(&name, |it| matches!(it, Probe::Program(_)));
        // One that can't be found has no process, or its manager has a note.
        members.extend(ProgramService::find(facts, &name, false).await.map(|it| it.members()));
    }
    let is_of_containers = |it: &Probe| matches!(it, Probe::Container(_));
    if checks.iter().any(|it| is_of_containers(&it.probe)) && !engines::must_rest(facts, None).await
    {
        // That check reports an engine that doesn't answer.
        engines::running(None)
            .await
            .iter()
            .flatten()
            .for_each(|name| account(name, is_of_containers));
    }
    if facts.places().systemd.exists() {
        let units = facts.recent_unit_states().await;
        let lasting = units.iter().flatten().filter(|it| it.is_lasting() && it.main_pid != 0);
        for unit in
            lasting.filter(|it| !it.name.contains("getty") && !it.name.starts_with("hearten"))
        {
            account(&unit.name, |it| matches!(it, Probe::Unit(_) | Probe::Work(_)));
        }
    }
    let mut servers = Vec::new();
    match sites::all(facts).await.as_ref() {
        Ok(found) => {
            servers.clone_from(&found.container_pids);
            found
                .sites
                .iter()
                .for_each(|site| account(&site.url, |it| matches!(it, Probe::Site(_))));
            notes.extend(found.problems.iter().cloned());
            if !found.sites.is_empty() && sites::firewall::has_legacy_rules(&facts.places().proc) {
                notes.push("the rules of iptables-legacy, except through a neighbor".to_owned());
            }
        }
        Err(why) => notes.push(format!("the sites: {why}")),
    }
    notes.extend(facts.shared::<JournalStream>().problem());
    let mut known = BTreeSet::from_iter(programs::managers(facts).await?.iter().map(|it| it.pid));
    let (proc, has_systemd) = (facts.places().proc.clone(), facts.places().systemd.exists());
    let search = run_blocking(move || {
        known.extend(members.iter().flat_map(|it| it.pids(&proc)));
        known.extend([1, std::process::id().cast_signed()]);
        let mut gaps = Gaps { notes, ..Gaps::default() };
        let mut all = processes::list(&proc)?;
        let mounts = |pid: &i32| proc.join(format!("{pid}/ns/mnt")).read_link().ok();
        let read = BTreeSet::from_iter(servers.iter().filter_map(mounts));
        let unread = all.iter().filter(|it| {
            has_systemd
                && (sites::is_server(&it.name) || it.name == sites::TRAEFIK)
                && !it.is_dead()
                && mounts(&it.pid).is_none_or(|it| !read.contains(&it))
        });
        let unread = unread.filter_map(|it| match processes::unit_of(&proc, it.pid) {
            _ if processes::is_in_container(&proc, it.pid) => {
                Some(format!("{} in a container", it.name))
            }
            Some(unit)
                if sites::is_server(unit.split(['@', '.']).next()?)
                    || unit.starts_with("hearten") =>
            {
                None
            }
            unit => Some(unit.unwrap_or_else(|| it.name.clone())),
        });
        gaps.notes.extend(BTreeSet::from_iter(
            unread.map(|it| format!("the sites of {it}, except through its access log")),
        ));
        // One of these runs beside each container of a user's own engine.
        let rootless = all.iter().filter(|it| {
            ["rootlesskit", "conmon"].contains(&it.name.as_str()) && it.user != "root"
        });
        gaps.notes.extend(BTreeSet::from_iter(
            rootless.map(|it| format!("the containers of {}, whose engine is rootless", it.user)),
        ));
        all.retain(|it| {
            !known.contains(&it.pid)
                && !it.command.is_empty()
                && !processes::is_in_container(&proc, it.pid)
        });
        gaps.add(&proc, &all, has_systemd);
        Ok(gaps)
    });
    search.await?
}

impl Gaps {
    /// Without systemd, no process has a service, and the survey says that. Only public ports are then named.
    fn add(&mut self, proc: &Path, all: &[Process], has_systemd: bool) {
        let open = sockets::listeners(proc)
            .into_iter()
            .filter(|(one, _)| has_systemd || !one.local.ip().is_loopback());
        let open = BTreeMap::from_iter(open.map(|(one, _)| (one.inode, one.local.port())));
        let mut notes = BTreeSet::new();
        for one @ Process { pid, name, user, .. } in all {
            if programs::is_manager(one) {
                notes.insert(format!("the programs of {name} ({pid}): it has no Unix socket, or its user has three other managers"));
            }
            if processes::unit_of(proc, *pid).is_some() {
                continue;
            }
            let ports =
                Vec::from_iter(sockets::held_by(proc, *pid).filter_map(|inode| open.get(&inode)));
            let is_lasting = one.started_after_seconds + LASTING_SECONDS < uptime().as_secs();
            let is_of_login =
                || processes::cgroups(proc, *pid).iter().any(|path| path.contains("/session-"));
            if ports.is_empty() && one.parent == 1 && is_lasting && is_of_login() {
                notes.insert(format!("the process {name} of {user}, which is no service"));
            }
            self.ports.extend(ports.into_iter().map(|port| (*port, name.clone())));
        }
        self.notes.extend(notes);
    }
}
