//! Finds the services that run now, and what their managers would miss at the next start.

use super::look::{Look, Occasion, blocking};
use node_disk::file_names::{path_of, text_of};
use node_system::{
    HostResult,
    access::{self, Writer},
    facts::FRESH,
    managers::{engines::listing, program_service::ProgramService, systemd::UnitState},
    services::{
        listeners::oldest_members,
        members::{self, Members},
    },
};
use protocol_changes::{Lack, Service, Services};
use protocol_watch::BootGap;
use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
};

#[derive(Debug, Clone, Default)]
pub(super) struct Running {
    pub(super) name: String,
    pub(super) service: Arc<Service>,
    /// Oldest first.
    pub(super) pids: Vec<i32>,
    pub(super) unit: Option<Arc<UnitState>>,
    /// The paths that its manager needs, each with its role.
    pub(super) needed: Vec<(&'static str, String)>,
    /// Only for a container or a program.
    pub(super) gap: Option<BootGap>,
}

impl Look<'_> {
    pub(super) async fn unit(&self, name: &str) -> HostResult<Arc<UnitState>> {
        Ok(match self.occasion {
            Occasion::Routine => self.facts.systemd().known_unit(name).await?,
            Occasion::Asked | Occasion::Discovery => self.facts.systemd().unit(name).await?,
        })
    }

    pub(super) async fn running(&self, services: Services) -> HostResult<Vec<Running>> {
        let mut all = Vec::new();
        for (name, service) in services {
            let (service, pids, needed) = (Arc::new(service), Vec::new(), Vec::new());
            let one = Running { name, service, pids, unit: None, needed, gap: None };
            all.extend(if one.service.is_container {
                self.running_container(one).await?
            } else if protocol_watch::is_program(&one.name) {
                self.running_program(one).await
            } else {
                self.running_unit(one).await?
            });
        }
        let proc = self.facts.places().proc.clone();
        let with_pids = move |(one, members): (Running, Members)| {
            let pids = match &one.unit {
                Some(unit) => oldest_members(&proc, &unit.control_group),
                None => members.pids(&proc),
            };
            Running { pids, ..one }
        };
        blocking(move || all.into_iter().map(with_pids).collect()).await
    }

    async fn running_unit(&self, one: Running) -> HostResult<Option<(Running, Members)>> {
        let unit = self.unit(&one.name).await?;
        let needed =
            unit.needed_paths().into_iter().map(|(role, it)| (role, it.to_owned())).collect();
        let (runs, members) = (unit.is_active(), Members::One(unit.main_pid));
        Ok(runs.then_some((Running { unit: Some(unit), needed, ..one }, members)))
    }

    /// Its check reports a manager that can't be asked.
    async fn running_program(&self, one: Running) -> Option<(Running, Members)> {
        let found = ProgramService::find(self.facts, &one.name, false).await.ok();
        let found = found.filter(|it| it.program.runs())?;
        let gap = found.manager.boot_gap(&found.program).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "a manager doesn't say what it would start");
            None
        });
        Some((Running { gap, ..one }, found.members()))
    }

    async fn running_container(&self, one: Running) -> HostResult<Option<(Running, Members)>> {
        let all = listing::all(self.facts, FRESH).await;
        let listed = all.as_ref().as_ref()?.named(&one.name).filter(|it| it.details.runs());
        let Some(listed) = listed else { return Ok(None) };
        let lacks_policy = |policy: &str| ["", "no"].contains(&policy);
        let details = &listed.details;
        let is_of_cluster = details.labels().any(|(key, _)| {
            key.starts_with("com.docker.swarm.") || key.starts_with("io.kubernetes.")
        });
        let is_service = (details.project().is_some() || !one.service.ports.is_empty())
            && !(is_of_cluster || details.host_config.auto_remove || one.service.manager.is_some());
        let gap = (is_service && lacks_policy(details.restart_policy()))
            .then(|| BootGap::NoRestartPolicy { is_of_compose: details.project().is_some() });
        let needed = details.bind_mounts().map(|it| ("mount", it.to_owned())).collect();
        Ok(Some((Running { needed, gap, ..one }, Members::Container(details.state.pid))))
    }
}

pub(super) fn program_of(proc: &Path, pid: i32) -> Option<PathBuf> {
    let path = proc.join(format!("{pid}/exe")).read_link().ok()?;
    Some(path_of(text_of(path).trim_end_matches(" (deleted)")))
}

pub(super) fn arguments_of(proc: &Path, pid: i32) -> Vec<String> {
    let line = members::text(proc, pid, "cmdline");
    line.split('\0').skip(1).filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

/// All calls block.
impl Running {
    pub(super) fn lacks(&self) -> Vec<Lack> {
        let of_path = |(role, path): &(&str, String)| {
            let state = match fs::metadata(path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => "is missing",
                Ok(file) if *role == "program" && file.mode() & 0o111 == 0 => "is not executable",
                Ok(_) | Err(_) => return None,
            };
            Some(Lack { path: path.clone(), text: format!("its {role} {path} {state}") })
        };
        let lack = |path: String, text: String| vec![Lack { path, text }];
        match &self.unit {
            Some(unit) if unit.is_masked() || unit.is_missing() => lack(
                format!("/etc/systemd/system/{}", unit.name),
                "its unit is masked or removed".to_owned(),
            ),
            Some(unit) if !unit.dynamic_user && !has_account(&unit.user) => {
                lack("/etc/passwd".to_owned(), format!("its user {} is missing", unit.user))
            }
            Some(_) | None => self.needed.iter().filter_map(of_path).collect(),
        }
    }

    /// All that its manager passes to it.
    pub(super) fn command_line(&self, proc: &Path) -> String {
        let first = self.pids.first().filter(|_| !self.service.is_container);
        let mut words = first.map(|pid| arguments_of(proc, *pid)).unwrap_or_default();
        words.extend(self.needed.iter().map(|(_, path)| path.clone()));
        words
            .extend(self.unit.iter().flat_map(|it| &it.exec_start).flat_map(|it| it.words.clone()));
        // A unit names its folder itself, perhaps through a link to the newest release.
        words.extend(self.service.folders.iter().filter(|_| self.unit.is_none()).cloned());
        words.join(" ")
    }
}

/// Only `id` knows the accounts of a directory server.
fn has_account(user: &str) -> bool {
    !user.starts_with(char::is_alphabetic)
        || access::public_names().contains(user)
        || Writer::Agent.output(5, &["id", "--", user]).is_ok()
}
