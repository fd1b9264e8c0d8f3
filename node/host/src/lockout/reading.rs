//! Reads the present version of the network.

use super::tool::run;
use crate::{inventory::is_installed, system::service_memory::uptime};
use protocol_changes::lockout::{
    Address, Entry, EntryKind, Link, Network, Routing, Tables, parse_iptables, parse_nftables,
};
use serde::Deserialize;
use std::{net::IpAddr, time::Duration};

#[derive(Deserialize)]
struct Device {
    ifname: String,
    flags: Vec<String>,
    #[serde(default)]
    addr_info: Vec<DeviceAddress>,
}

#[derive(Deserialize)]
struct DeviceAddress {
    local: IpAddr,
    address: Option<IpAddr>,
    prefixlen: u8,
    scope: String,
    valid_life_time: u32,
    #[serde(default)]
    temporary: bool,
}

pub async fn read() -> Result<Network, String> {
    Ok(Network { tables: tables().await?, routing: routing().await? })
}

/// `family` is `ip` or `ip6`. Running the program instead would load its modules.
pub(super) fn has_legacy_tables(family: &str) -> bool {
    std::fs::read(format!("/proc/net/{family}_tables_names")).is_ok_and(|it| !it.is_empty())
}

async fn tables() -> Result<Tables, String> {
    let mut all = Tables::new();
    if is_installed("nft") {
        all = parse_nftables(&run("nft --stateless list ruleset", "").await?);
    }
    for family in ["ip", "ip6"] {
        for kind in ["nft"].into_iter().chain(has_legacy_tables(family).then_some("legacy")) {
            let (program, save) =
                (format!("{family}tables-{kind}"), format!("{family}tables-{kind}-save"));
            let text = if is_installed(&save) { run(&save, "").await? } else { String::new() };
            for (id, table) in parse_iptables(&program, &text) {
                all.retain(|other, _| Some(other) != id.in_nftables().as_ref());
                all.insert(id, table);
            }
        }
    }
    Ok(all)
}

pub(super) async fn routing() -> Result<Routing, String> {
    let devices = serde_json::from_str::<Vec<Device>>(&run("ip -json address", "").await?);
    let mut all = Routing::default();
    for Device { ifname, flags, addr_info } in
        devices.map_err(|error| format!("`ip -json address`: {error}"))?
    {
        for one in addr_info.into_iter().filter(|it| it.scope == "global" && !it.temporary) {
            all.addresses.push(Address {
                device: ifname.clone(),
                ip: one.local,
                prefix: one.prefixlen,
                peer: one.address,
            });
            let end = uptime() + Duration::from_secs(one.valid_life_time.into());
            all.leases.extend((one.valid_life_time < u32::MAX).then_some((one.local, end)));
        }
        let link = match ["UP", "LOWER_UP"].map(|flag| flags.iter().any(|it| it == flag)) {
            [false, _] => Link::Down,
            [true, false] => Link::NoCarrier,
            [true, true] => Link::Up,
        };
        all.links.insert(ifname, link);
    }
    let has_ipv6 = std::path::Path::new("/proc/net/if_inet6").exists();
    for family in [4].into_iter().chain(has_ipv6.then_some(6)) {
        for (kind, words) in [(EntryKind::Route, "route show table all"), (EntryKind::Rule, "rule")]
        {
            let text = run(&format!("ip -oneline -{family} {words}"), "").await?;
            all.entries.extend(text.lines().filter_map(|it| Entry::parse(kind, family == 6, it)));
        }
    }
    Ok(all)
}
