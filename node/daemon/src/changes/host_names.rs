//! The names and addresses of all hosts, as far as this one knows them.

use crate::context::Daemon;
use node_changes::HostNames;
use std::collections::BTreeSet;

pub(super) fn of(daemon: &Daemon) -> HostNames {
    let hostname = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let own = node_net::own_addresses((std::net::Ipv6Addr::UNSPECIFIED, 0).into());
    let mut own = BTreeSet::from_iter(own.iter().map(|it| it.ip().to_string()));
    own.extend(hostname.split('.').next().map(str::to_owned));
    let mut all = own.clone();
    for (peer, member) in daemon.agent().ledger().roster().members() {
        let names = [member.info().name.to_string(), member.info().address.ip().to_string()];
        own.extend(names.iter().filter(|_| peer == daemon.me).cloned());
        all.extend(names);
    }
    HostNames { own, all }
}
