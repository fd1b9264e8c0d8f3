//! Assigns each process of the host to a service, and lists what is left.

use crate::{
    managers::{program_service::ProgramService, programs},
    sites,
    system::{
        Facts,
        processes::{self, Process},
        service_memory::uptime,
        sockets,
    },
};
use node_disk::blocking::run_blocking;
use protocol::document::spec::{CheckSpec, ProbeSpec};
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
pub(crate) async fn gaps(facts: &Facts, checks: &[CheckSpec]) -> Result<Gaps, String> {
    let (names, mut notes) = programs::names(facts).await?;
    let rules =
        Vec::from_iter(checks.iter().filter(|check| matches!(check.probe, ProbeSpec::Program(_))));
    let mut members = Vec::new();
    for name in names {
        if !rules.is_empty() && rules.iter().all(|check| check.for_item(&name).is_none()) {
            notes.push(format!("{name}, which no check covers"));
        }
        // One that can't be found has no process, or its manager has a note.
        members.extend(ProgramService::find(facts, &name, false).await.map(|it| it.members()));
    }
    match sites::all(facts).await.as_ref() {
        Ok(found) => notes.extend(found.problems.iter().cloned()),
        Err(why) => notes.push(format!("the sites: {why}")),
    }
    let mut known = BTreeSet::from_iter(programs::managers(facts).await?.iter().map(|it| it.pid));
    let (proc, has_systemd) = (facts.places().proc.clone(), facts.places().systemd.exists());
    let search = run_blocking(move || {
        known.extend(members.iter().flat_map(|it| it.pids(&proc)));
        known.extend([1, std::process::id().cast_signed()]);
        let mut gaps = Gaps { notes, ..Gaps::default() };
        let mut all = processes::list(&proc).map_err(|error| error.to_string())?;
        all.retain(|it| {
            !known.contains(&it.pid)
                && !it.command.is_empty()
                && !processes::is_in_container(&proc, it.pid)
        });
        gaps.add(&proc, &all, has_systemd);
        Ok(gaps)
    });
    search.await.map_err(|error| error.to_string())?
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
