//! Reads the present firewall and routing of this host.

pub mod tool;

use crate::{facts::service_memory::uptime, inventory::is_installed};
use protocol_changes::lockout::{
    Address, DeviceKind, Entry, EntryKind, Link, Network, Routing, Tables, ipsets, parse_iptables,
    parse_nftables,
};
use serde::Deserialize;
use std::{collections::BTreeMap, fs, net::IpAddr, path::Path, time::Duration};
use tool::run;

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
pub fn has_legacy_tables(family: &str) -> bool {
    fs::read(format!("/proc/net/{family}_tables_names")).is_ok_and(|it| !it.is_empty())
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
    for name in ipsets::names_in(&all) {
        match run(&format!("ipset save {name}"), "").await {
            Ok(saved) => ipsets::add(&mut all, &name, &saved),
            // The check of the guard names it.
            Err(why) => tracing::debug!(why, "an ipset can't be read"),
        }
    }
    Ok(all)
}

/// The kernel reports no change of an ipset.
pub fn has_ipsets(network: &Network) -> bool {
    network.tables.contains_key(&ipsets::table_id())
}

pub fn device_kinds(network: &Network) -> BTreeMap<String, DeviceKind> {
    let fact = |device: &str, name: &str| Path::new("/sys/class/net").join(device).join(name);
    let is_of_guest = |port: &str| {
        let [own, peer] = ["ifindex", "iflink"].map(|it| fs::read(fact(port, it)).ok());
        let mut entries = fs::read_dir(fact(port, "")).into_iter().flatten().flatten();
        let is_stacked = entries.any(|it| it.file_name().as_encoded_bytes().starts_with(b"lower_"));
        fact(port, "tun_flags").exists() || (own != peer && !is_stacked)
    };
    let kind = |device: &str| match fs::read_dir(fact(device, "brif")) {
        Ok(ports) => ports
            .flatten()
            .all(|it| is_of_guest(&it.file_name().to_string_lossy()))
            .then_some(DeviceKind::OfGuests),
        Err(_) => fs::read(fact(device, "addr_len"))
            .is_ok_and(|it| it == b"0\n")
            .then_some(DeviceKind::Tunnel),
    };
    let devices = network.routing.addresses.iter().map(|it| &it.device);
    let mut all = BTreeMap::from_iter(devices.filter_map(|it| Some((it.clone(), kind(it)?))));
    all.insert("lo".to_owned(), DeviceKind::OfGuests);
    all
}

pub async fn routing() -> Result<Routing, String> {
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
    let has_ipv6 = Path::new("/proc/net/if_inet6").exists();
    for family in [4].into_iter().chain(has_ipv6.then_some(6)) {
        for (kind, words) in [(EntryKind::Route, "route show table all"), (EntryKind::Rule, "rule")]
        {
            let text = run(&format!("ip -oneline -{family} {words}"), "").await?;
            all.entries.extend(text.lines().filter_map(|it| Entry::parse(kind, family == 6, it)));
        }
    }
    Ok(all)
}
