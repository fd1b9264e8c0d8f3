//! Remembers the programs behind sites that belong to no service, such as one in tmux. No manager knows them once they are gone.

use node_disk::{blocking::run_blocking, file_names::text_of};
use node_system::{
    HostResult,
    facts::{Facts, processes, sockets},
    sites::{self, route::route_of},
};
use parking_lot::Mutex;
use protocol::story::{Cause, Program};
use protocol_changes::Services;
use protocol_watch::Backend;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

/// By port, each with the inode of its socket.
#[derive(Debug, Default)]
pub(super) struct Unmanaged(Mutex<BTreeMap<u16, (u64, Option<Program>)>>);

impl Unmanaged {
    pub(super) async fn update(facts: &Facts, services: &Services) -> HostResult<()> {
        let (sites, proc) = (sites::all(facts).await, facts.places().proc.clone());
        let managed = BTreeSet::from_iter(services.values().flat_map(|it| &it.ports).copied());
        let known = facts.shared::<Self>();
        let look = move || {
            let routes = sites.as_ref().iter().flat_map(|it| &it.sites).map(route_of);
            let ports = routes.flat_map(|it| it.backends).filter_map(|it| match it {
                Backend::Tcp { port, .. } => Some(port),
                Backend::Socket(_) | Backend::Container(_) => None,
            });
            known.look_at(&proc, &ports.filter(|it| !managed.contains(it)).collect());
        };
        Ok(run_blocking(look).await?)
    }

    /// This call blocks.
    fn look_at(&self, proc: &Path, ports: &BTreeSet<u16>) {
        let mut known = self.0.lock();
        known.retain(|port, _| ports.contains(port));
        let open = if ports.is_empty() { Vec::new() } else { sockets::listeners(proc) };
        let open = BTreeMap::from_iter(open.iter().map(|(it, _)| (it.local.port(), it.inode)));
        for (port, inode) in open.into_iter().filter(|(port, _)| ports.contains(port)) {
            if known.get(&port).is_none_or(|(earlier, _)| *earlier != inode) {
                known.insert(port, (inode, holder_of(proc, inode)));
            }
        }
    }

    pub(super) fn add_to(&self, causes: &mut [Cause]) {
        for cause in causes {
            if let Cause::ClosedPort { port, former } = cause {
                *former = self.0.lock().get(port).and_then(|(_, program)| program.clone());
            }
        }
    }
}

/// Without its arguments, because they can have a password that no file reveals.
fn holder_of(proc: &Path, inode: u64) -> Option<Program> {
    let mut all = processes::list(proc).ok()?.into_iter().filter(|it| it.pid != 1);
    let process = all.find(|it| sockets::held_by(proc, it.pid).any(|held| held == inode))?;
    let folder = text_of(&proc.join(format!("{}/cwd", process.pid)).read_link().ok()?);
    Some(Program { name: process.name, user: process.user, folder })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_is_remembered_until_no_site_needs_its_port() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let (port, known) = (listener.local_addr().unwrap().port(), Unmanaged::default());
        let text = |ports: &[u16]| {
            known.look_at(Path::new("/proc"), &ports.iter().copied().collect());
            let mut causes = [Cause::ClosedPort { port, former: None }];
            known.add_to(&mut causes);
            causes[0].to_string()
        };
        let (first, folder) = (text(&[port]), std::env::current_dir().unwrap());
        assert!(first.ends_with(&format!(" in {}", folder.display())), "{first}");
        drop(listener);
        assert_eq!(text(&[port]), first);
        assert_eq!(text(&[]), format!("nothing listens on port {port}"));
    }
}
