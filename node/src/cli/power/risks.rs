//! Asks whether a machine is that of its host, and what a power cycle would cost it. Nothing here switches it.

use super::{
    likeness::{KnownHost, Likeness},
    machines::Machines,
    providers::Switch,
};
use crate::cli::arguments::later_commands::PowerKind;
use node_host::{
    environment::Environment,
    fence::FenceOrder,
    internal::{FenceQuestion, ask_fence_agent},
    process::{self, RunOptions},
};
use protocol::document::command::Command;
use serde_json::Value;
use std::collections::BTreeMap;

/// The parameters of `fence_ipmilan`, with the same options of `ipmitool`.
const IPMI_OPTIONS: [(&str, &str); 7] = [
    ("ip", "-H"),
    ("ipport", "-p"),
    ("username", "-U"),
    ("auth", "-A"),
    ("cipher", "-C"),
    ("privlvl", "-L"),
    ("target", "-t"),
];
const GET_DEVICE_GUID: [&str; 3] = ["raw", "6", "8"];

/// Its text may contain the secret.
pub(super) enum Risk {
    /// The power cycle would hit another machine, or lose something.
    Harm(String),
    /// Why that can't be ruled out.
    Unverified(String),
}

pub(super) async fn find(
    machines: &Machines<'_>,
    id: &str,
    host: &KnownHost,
) -> Result<Vec<Risk>, String> {
    let (agent, key) = match &machines.account.provider.switch {
        Switch::FenceAgent { agent, id: (key, _) } => (agent, key),
        Switch::Api(api) => {
            let machine = machines.description(api, id).await?;
            let why = format!(
                "{id} is {} with other addresses: check the ID, and the project of the token",
                machine["name"]
            );
            return Ok(Vec::from_iter(
                (host.compare(&machine) == Likeness::Other).then_some(Risk::Harm(why)),
            ));
        }
    };
    let order = machines.order(agent, (key, id));
    let found = match machines.account.kind {
        PowerKind::Aws => return of_instance(&order, id, host).await,
        PowerKind::Ipmi => of_controller(&order, id, host).await,
        PowerKind::Proxmox => of_guest(&order, id, host).await,
        PowerKind::Hetzner | PowerKind::Digitalocean => Ok(()),
    };
    Ok(Vec::from_iter(found.err()))
}

/// A controller tells its GUID to its own host too.
async fn of_controller(order: &FenceOrder, id: &str, host: &KnownHost) -> Result<(), Risk> {
    let unknown = || Risk::Unverified("the host doesn't know its controller".to_owned());
    let own = host.machine.controller.as_deref().and_then(guid_bytes).ok_or_else(unknown)?;
    let value = |key: &str| order.params.get(key).map(String::as_str);
    let interface = if value("lanplus") == Some("0") { "lan" } else { "lanplus" };
    let options = IPMI_OPTIONS.into_iter().filter_map(|(key, option)| Some([option, value(key)?]));
    let words = [value("ipmitool_path").unwrap_or("ipmitool"), "-E", "-I", interface];
    let words = words.into_iter().chain(options.flatten()).chain(GET_DEVICE_GUID);
    let password = value("password").map(|it| ("IPMI_PASSWORD".to_owned(), it.to_owned()));
    let ran = process::run(
        &Command::Argv(words.map(str::to_owned).collect()),
        &Environment::from(BTreeMap::from_iter(password)),
        RunOptions { apart: true, ..RunOptions::new(order.timeout) },
        &Default::default(),
    )
    .await;
    match guid_bytes(&ran.output) {
        Some(other) if other == own => Ok(()),
        Some(_) => {
            Err(Risk::Harm(format!("{id} is the controller of another machine: check the address")))
        }
        None => Err(Risk::Unverified(format!(
            "the controller tells no GUID: {} {}",
            ran.end, ran.errors
        ))),
    }
}

/// In the order of IPMI, as `ipmitool` prints them. Linux prints groups, and turns the first three around.
fn guid_bytes(text: &str) -> Option<Vec<u8>> {
    let digits = text.replace(['-', ' ', '\n'], "");
    let mut bytes =
        u128::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 32)?.to_be_bytes();
    if text.contains('-') {
        [0..4, 4..6, 6..8].into_iter().for_each(|group| bytes[group].reverse());
    }
    // A controller that has none fills it with one value.
    bytes.iter().any(|it| *it != bytes[0]).then(|| bytes.to_vec())
}

/// The `list` of `fence_pve` 4.12 fails on numeric IDs. But its log has the answers of Proxmox.
async fn of_guest(order: &FenceOrder, id: &str, host: &KnownHost) -> Result<(), Risk> {
    let log =
        ask_fence_agent(order, FenceQuestion::VerboseStatus).await.map_err(Risk::Unverified)?;
    let answers =
        log.lines().filter_map(|line| serde_json::from_str::<Value>(&line[line.find('{')?..]).ok());
    match answers.map(|it| it["data"].clone()).find(|it| it["name"].is_string()) {
        Some(guest) if host.has_name_of(&guest) => Ok(()),
        Some(guest) => Err(Risk::Harm(format!("{id} is named {}: check the ID", guest["name"]))),
        None => Err(Risk::Unverified(format!("{} doesn't tell its name", order.agent))),
    }
}

/// `fence_aws` describes no instance, but lists those that pass a filter of EC2.
async fn of_instance(order: &FenceOrder, id: &str, host: &KnownHost) -> Result<Vec<Risk>, String> {
    let instances = async |filter: &str, value: &str| {
        let mut order = order.clone();
        order.params.insert("filter".to_owned(), format!("{filter}={value}"));
        let listed = ask_fence_agent(&order, FenceQuestion::List).await?;
        let ids =
            listed.lines().filter_map(|it| it.split(',').next()).filter(|it| it.starts_with("i-"));
        Ok::<_, String>(Vec::from_iter(ids.map(str::to_owned)))
    };
    let passes = async |filter: &str, value: &str| {
        Ok::<_, String>(instances(filter, value).await?.iter().any(|it| it == id))
    };
    let erases = |disk: &String| Risk::Harm(format!("a stop would erase its disk \"{disk}\""));
    let mut risks = Vec::from_iter(host.machine.volatile_disk.iter().map(erases));
    if !host.has_reported {
        risks.push(Risk::Unverified(
            "the host has not reported its disks, and a stop erases an instance store".to_owned(),
        ));
    }
    if passes("instance-id", id).await != Ok(true) {
        let why = "doesn't list it; a stop erases an instance store, and changes a public address that is no Elastic IP";
        risks.push(Risk::Unverified(format!("{} {why}", order.agent)));
        return Ok(risks);
    }
    let mut owners = Vec::new();
    for ip in &host.addresses {
        let key = if ip.is_ipv4() {
            "addresses.private-ip-address"
        } else {
            "ipv6-addresses.ipv6-address"
        };
        owners.extend(instances(&format!("network-interface.{key}"), &ip.to_string()).await?);
    }
    match owners.first() {
        Some(_) if owners.iter().any(|it| it == id) => {}
        Some(other) => risks
            .push(Risk::Harm(format!("its address belongs to {other}, not to {id}: check the ID"))),
        None => risks.push(Risk::Unverified("no instance has an address of the host".to_owned())),
    }
    // EC2 lists only the disks on EBS. It may call `xvda` /dev/sda or /dev/sda1.
    for disk in &host.machine.xen_disks {
        let (filter, pattern) = ("block-device-mapping.device-name", disk.replacen("xv", "*", 1));
        if !passes(filter, &pattern).await? && !passes(filter, &format!("{pattern}1")).await? {
            risks.push(erases(disk));
        }
    }
    if passes("network-interface.association.ip-owner-id", "amazon").await? {
        risks.push(Risk::Harm(
            "a stop would change its public address: give it an Elastic IP".to_owned(),
        ));
    }
    Ok(risks)
}

#[cfg(test)]
mod tests {
    use super::guid_bytes;

    #[test]
    fn guid_of_linux_equals_that_of_ipmitool_unless_it_is_empty() {
        for text in [
            " 00 01 02 03 04 05 06 07 08 09 0a 0b 0c 0d 0e 0f\n",
            "03020100-0504-0706-0809-0a0b0c0d0e0f",
        ] {
            assert_eq!(guid_bytes(text), Some(Vec::from_iter(0..16)));
        }
        for text in ["", "01 02", "ffffffff-ffff-ffff-ffff-ffffffffffff"] {
            assert_eq!(guid_bytes(text), None);
        }
    }
}
