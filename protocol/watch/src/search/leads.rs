//! Says which ports, disks and servers the errors of the involved services point to.

use super::Search;
use protocol_changes::{
    Kind, Role, ServiceNow, Undo,
    log_lines::{ports_in, server_in},
};
use protocol_types::report::Server;
use std::collections::BTreeSet;

/// The things that the host should look at.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Leads {
    /// The kernel may have killed one of them.
    pub lacks_memory: bool,
    pub lacks_space: bool,
    /// A flood on these ports explains their failure: their own ones, and those of the proxies before them.
    pub visited_ports: BTreeSet<u16>,
    /// The paths that they use. A full disk there explains their failure.
    pub paths: Vec<String>,
    /// The units whose ports another process may hold, deepest first.
    pub wanted_ports: Vec<(String, BTreeSet<u16>)>,
    /// The local ports that an error names, and that no service has had.
    pub refused_ports: BTreeSet<u16>,
    /// The server in the error of the deepest service that names one.
    pub named_server: Option<Server>,
    /// The server in the latest error of the service of the check.
    pub lost_server: Option<Server>,
}

impl Search<'_> {
    pub fn leads(&self, involved: &[ServiceNow]) -> Leads {
        let lines = || involved.iter().flat_map(|one| &one.lines);
        let quotes = || involved.iter().rev().filter_map(|one| one.quote.as_deref());
        let is_killed =
            |line: &String| ["oom", "OOM", "out of memory"].iter().any(|it| line.contains(it));
        let known = involved.iter().filter_map(|one| self.services.get(&one.name));
        let proxies = self.sites.iter().filter(|site| known.clone().any(|it| site.leads_to(it)));
        let visited = proxies.filter_map(|it| self.services.get(&it.server)).chain(known.clone());
        let all_run = involved.iter().all(|it| it.down_since.is_none());
        let wanted_ports = involved.iter().rev().filter_map(|one| {
            let service = self.services.get(&one.name).filter(|it| !it.is_container)?;
            let in_use = Vec::from_iter(one.lines.iter().filter(|line| line.contains("in use")));
            // A program that loops holds its own port now and then, within the unit of its manager.
            let may_lack_port =
                (one.down_since.is_some() && !crate::is_program(&one.name)) || !in_use.is_empty();
            let ports = in_use.iter().flat_map(|line| ports_in(line)).chain(service.ports.clone());
            may_lack_port.then(|| (one.name.clone(), ports.collect()))
        });
        let is_refused_here = |line: &&str| {
            line.contains("refused")
                && ["127.0.0.1", "localhost"].iter().any(|it| line.contains(it))
        };
        let refused = quotes().filter(is_refused_here).flat_map(ports_in);
        Leads {
            lacks_memory: lines().any(is_killed),
            lacks_space: lines().any(|it| it.contains("No space left")),
            visited_ports: visited.filter(|_| all_run).flat_map(|it| it.ports.clone()).collect(),
            paths: known
                .clone()
                .flat_map(|it| it.roots.iter().map(|root| &root.path).chain(&it.logs))
                .cloned()
                .collect(),
            wanted_ports: wanted_ports.collect(),
            refused_ports: refused
                .filter(|port| self.services.values().all(|it| !it.ports.contains(port)))
                .collect(),
            named_server: quotes().find_map(server_in),
            lost_server: involved
                .first()
                .and_then(|it| it.lines.iter().rev().find_map(|it| server_in(it))),
        }
    }

    /// The only server of the deepest service that fails. `backend` is one that may hang without a word.
    pub fn only_server(&self, involved: &[ServiceNow], backend: Option<&String>) -> Option<Server> {
        let ended = involved.iter().rfind(|one| one.down_since.is_some());
        // The first one may be a server, whose settings name its clients.
        let backends = || involved.iter().skip(1);
        let failing =
            ended.or_else(|| backends().rfind(|one| one.quote.is_some() || one.waiting.is_some()));
        let backend = backend.filter(|it| self.service != Some(it));
        self.services.get(failing.map(|it| &it.name).or(backend)?)?.only_server()
    }

    /// Whether it only restores the text of settings. It then changes neither access nor code, and is no release.
    pub fn is_plain_edit(&self, all: &[Undo]) -> bool {
        let is_plain = |undo: &Undo| {
            let is_setting = undo.path.starts_with("/etc/")
                || self
                    .services
                    .values()
                    .any(|it| it.role_of(&undo.path) == Some(Role::Environment));
            let mut states = undo.good.iter().chain(&undo.replaced);
            let has_same_access =
                undo.good.as_ref().zip(undo.replaced.as_ref()).is_none_or(|(a, b)| {
                    (a.uid, a.gid, a.mode, &a.attributes) == (b.uid, b.gid, b.mode, &b.attributes)
                });
            is_setting
                && has_same_access
                && states.all(|it| matches!(it.kind, Kind::File | Kind::Link))
        };
        !all.is_empty() && all.iter().all(is_plain)
    }
}
