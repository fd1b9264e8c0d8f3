//! The files from which a boot sets up the firewall and the routing.

use node_disk::file_names::matching;
use node_system::{facts::service_memory::uptime, services::configuration::changed_at};
use std::{cmp::Reverse, time::SystemTime};

const FIREWALL: [&str; 11] = [
    "nftables.conf",
    "nftables*/**/*",
    "iptables/*",
    "ufw/*",
    "default/ufw",
    "firewalld/**/*",
    "sysconfig/*tables*",
    "rc.local",
    "systemd/system/*.wants/firewalld.service",
    "systemd/system/*.wants/*tables.service",
    "systemd/system/*.wants/netfilter-persistent.service",
];
const ROUTING: [&str; 7] = [
    "network/**/*",
    "netplan/*",
    "systemd/network/**/*",
    "NetworkManager/system-connections/*",
    "sysconfig/network*/*",
    "dhcpcd.conf",
    "rc.local",
];

/// The host was reachable after its last boot, so only these can lock it at the next one. The newest comes first.
/// This call blocks.
pub fn changed_since_boot(of_firewall: bool, of_routing: bool) -> Vec<String> {
    let patterns =
        FIREWALL.iter().filter(|_| of_firewall).chain(ROUTING.iter().filter(|_| of_routing));
    let booted_at = SystemTime::now().checked_sub(uptime());
    let files = patterns.flat_map(|it| Vec::from_iter(matching(&format!("/etc/{it}")))).filter_map(
        |path| {
            let at = changed_at(&path.symlink_metadata().ok().filter(|it| !it.is_dir())?);
            let is_backup = path.extension().is_some_and(|it| it == "old");
            (Some(at) > booted_at && !is_backup).then(|| (Reverse(at), path.display().to_string()))
        },
    );
    std::collections::BTreeSet::from_iter(files).into_iter().map(|(_, path)| path).collect()
}
