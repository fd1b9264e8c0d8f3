//! Asks whether a machine is that of its host, and what a power cycle would cost it. Nothing here switches it.

use super::{
    FenceOrder, FenceQuestion, ask_fence_agent,
    likeness::{KnownHost, Likeness},
};
use node_system::{
    environment::Environment,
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

/// How a power cycle may hit another machine, or lose something.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RiskKind {
    /// The machine can't be compared with its host.
    Unverified,
    OtherName,
    OtherMachine,
    ErasedDisk,
    NewAddress,
}

#[derive(Debug)]
pub struct Risk {
    pub kind: RiskKind,
    /// It may contain the secret.
    pub why: String,
}

/// The answers of a power switch about a machine.
#[derive(Debug, Default)]
pub struct Findings {
    /// Its GUID or name. Those differ if another machine has got its address or its number.
    pub identity: Option<String>,
    pub risks: Vec<Risk>,
}

impl RiskKind {
    fn because(self, why: impl Into<String>) -> Risk {
        Risk { kind: self, why: why.into() }
    }
}

/// For the description of a machine in the API of Hetzner or DigitalOcean.
pub fn of_description(machine: &Value, id: &str, host: &KnownHost) -> Findings {
    let why = format!(
        "{id} is {} with other addresses: check the ID, and the project of the token",
        machine["name"]
    );
    let is_other = host.compare(machine) == Likeness::Other;
    let risks = Vec::from_iter(is_other.then(|| RiskKind::OtherMachine.because(why)));
    Findings { identity: None, risks }
}

/// For the machine that the parameters of this order name.
pub async fn of_order(order: &FenceOrder, id: &str, host: &KnownHost) -> Result<Findings, String> {
    let unverified =
        |why| Findings { identity: None, risks: vec![RiskKind::Unverified.because(why)] };
    match order.agent.rsplit('/').next() {
        Some("fence_aws") => of_instance(order, id, host).await,
        Some("fence_ipmilan") => {
            Ok(of_controller(order, id, host).await.unwrap_or_else(unverified))
        }
        Some("fence_pve") => Ok(of_guest(order, id, host).await.unwrap_or_else(unverified)),
        _ => Ok(unverified(format!("{} doesn't describe it", order.agent))),
    }
}

/// A controller tells its GUID to its own host too.
async fn of_controller(order: &FenceOrder, id: &str, host: &KnownHost) -> Result<Findings, String> {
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
    let guid = guid_bytes(&ran.output)
        .ok_or_else(|| format!("the controller tells no GUID: {} {}", ran.end, ran.errors))?;
    let risk = match host.machine.controller.as_deref().and_then(guid_bytes) {
        Some(own) if own == guid => None,
        Some(_) => Some(
            RiskKind::OtherMachine
                .because(format!("{id} is the controller of another machine: check the address")),
        ),
        None => Some(RiskKind::Unverified.because("the host doesn't know its controller")),
    };
    let identity = Some(guid.iter().map(|byte| format!("{byte:02x}")).collect());
    Ok(Findings { identity, risks: Vec::from_iter(risk) })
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
async fn of_guest(order: &FenceOrder, id: &str, host: &KnownHost) -> Result<Findings, String> {
    let log = ask_fence_agent(order, FenceQuestion::VerboseStatus).await?;
    let answers =
        log.lines().filter_map(|line| serde_json::from_str::<Value>(&line[line.find('{')?..]).ok());
    let guest = answers.map(|it| it["data"].clone()).find(|it| it["name"].is_string());
    let guest = guest.ok_or_else(|| format!("{} doesn't tell its name", order.agent))?;
    let why = format!("{id} is named {}: check the ID", guest["name"]);
    let risk = (!host.has_name_of(&guest)).then(|| RiskKind::OtherName.because(why));
    Ok(Findings {
        identity: guest["name"].as_str().map(str::to_owned),
        risks: Vec::from_iter(risk),
    })
}

/// `fence_aws` describes no instance, but lists those that pass a filter of EC2.
async fn of_instance(order: &FenceOrder, id: &str, host: &KnownHost) -> Result<Findings, String> {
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
    let erases = |disk: &String| {
        RiskKind::ErasedDisk.because(format!("a stop would erase its disk \"{disk}\""))
    };
    let mut risks = Vec::from_iter(host.machine.volatile_disk.iter().map(erases));
    if !host.has_reported {
        risks.push(
            RiskKind::Unverified.because(
                "the host has not reported its disks, and a stop erases an instance store",
            ),
        );
    }
    if passes("instance-id", id).await != Ok(true) {
        let why = "doesn't list it; a stop erases an instance store, and changes a public address that is no Elastic IP";
        risks.push(RiskKind::Unverified.because(format!("{} {why}", order.agent)));
        return Ok(Findings { identity: None, risks });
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
        Some(other) => risks.push(
            RiskKind::OtherMachine
                .because(format!("its address belongs to {other}, not to {id}: check the ID")),
        ),
        None => risks.push(RiskKind::Unverified.because("no instance has an address of the host")),
    }
    // EC2 lists only the disks on EBS. It may call `xvda` /dev/sda or /dev/sda1.
    for disk in &host.machine.xen_disks {
        let (filter, pattern) = ("block-device-mapping.device-name", disk.replacen("xv", "*", 1));
        if !passes(filter, &pattern).await? && !passes(filter, &format!("{pattern}1")).await? {
            risks.push(erases(disk));
        }
    }
    if passes("network-interface.association.ip-owner-id", "amazon").await? {
        risks.push(
            RiskKind::NewAddress
                .because("a stop would change its public address: give it an Elastic IP"),
        );
    }
    Ok(Findings { identity: Some(id.to_owned()), risks })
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
