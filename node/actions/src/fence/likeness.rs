//! Decides whether a provider's description is that of a host. Names and private addresses repeat in each project.

use node_system::facts::machine::Machine;
use protocol::agent::paths::facts;
use serde_json::Value;
use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Likeness {
    Same,
    /// It is enough for an ID that an operator has named.
    Possible,
    Other,
}

pub struct KnownHost {
    pub name: String,
    pub addresses: Vec<IpAddr>,
    pub machine: Machine,
    /// Otherwise, nothing is known about its machine.
    pub has_reported: bool,
}

impl KnownHost {
    /// A host with its address in the log, and the facts of its last report.
    pub fn new(
        name: String,
        address: Option<SocketAddr>,
        facts: &BTreeMap<String, String>,
    ) -> Self {
        Self {
            name,
            addresses: facts::addresses(facts).chain(address).map(|it| it.ip()).collect(),
            machine: Machine::from_facts(facts),
            has_reported: !facts.is_empty(),
        }
    }

    pub fn has_name_of(&self, machine: &Value) -> bool {
        let first = |name: &str| name.split('.').next().map(str::to_lowercase);
        machine["name"].as_str().and_then(first) == first(&self.name)
    }

    pub fn compare(&self, machine: &Value) -> Likeness {
        let has = |text: &&str| self.addresses.iter().any(|ip| is_in(text, *ip));
        let [public, private] = addresses_of(machine);
        let (has_name, has_private) = (self.has_name_of(machine), private.iter().any(has));
        if public.iter().any(has) {
            Likeness::Same
        } else if self.addresses.iter().any(|ip| is_public(*ip)) || !(has_name || has_private) {
            Likeness::Other
        } else if public.is_empty() && has_name && has_private {
            Likeness::Same
        } else {
            Likeness::Possible
        }
    }
}

/// The public and the private ones, as Hetzner or DigitalOcean lists them.
fn addresses_of(machine: &Value) -> [Vec<&str>; 2] {
    let list = |path| machine.pointer(path).and_then(Value::as_array).into_iter().flatten();
    let of_type = |kind| {
        list("/networks/v4")
            .chain(list("/networks/v6"))
            .filter(move |it| it["type"] == kind)
            .map(|it| &it["ip_address"])
    };
    let public = ["ipv4", "ipv6"].map(|it| &machine["public_net"][it]["ip"]);
    [
        of_type("public").chain(public).filter_map(Value::as_str).collect(),
        of_type("private")
            .chain(list("/private_net").map(|it| &it["ip"]))
            .filter_map(Value::as_str)
            .collect(),
    ]
}

fn is_in(text: &str, ip: IpAddr) -> bool {
    match (text.strip_suffix("/64").map(str::parse), ip) {
        (Some(Ok(IpAddr::V6(network))), IpAddr::V6(ip)) => {
            network.segments()[..4] == ip.segments()[..4]
        }
        _ => text.parse() == Ok(ip),
    }
}

fn is_public(ip: IpAddr) -> bool {
    !ip.is_loopback()
        && match ip {
            // VPNs use the shared range of RFC 6598.
            IpAddr::V4(ip) => !ip.is_private() && !matches!(ip.octets(), [100, 64..128, ..]),
            IpAddr::V6(ip) => !ip.is_unique_local(),
        }
}

#[cfg(test)]
mod tests {
    use super::{Likeness::*, *};

    #[test]
    fn only_a_public_address_tells_projects_apart() {
        for (own, name, public, private, expected) in [
            ("10.0.0.1 192.0.2.1", "ubuntu-4gb", Some("192.0.2.1"), "", Same),
            ("2001:db8::1", "web-1.example.org", Some("2001:db8::/64"), "", Same),
            ("10.0.0.1", "web-1.example.org", None, "10.0.0.1", Same),
            ("10.0.0.1", "web-1", Some("192.0.2.7"), "10.0.0.1", Possible),
            ("100.64.0.1", "web-1", Some("192.0.2.7"), "", Possible),
            ("10.0.0.1 192.0.2.1", "web-1", Some("192.0.2.7"), "10.0.0.1", Other),
            ("10.0.0.1", "db-1", None, "10.0.0.9", Other),
        ] {
            let addresses = own.split(' ').map(|it| it.parse().unwrap()).collect();
            let host = KnownHost {
                name: "web-1".to_owned(),
                addresses,
                machine: Machine::default(),
                has_reported: true,
            };
            let machine = serde_json::json!({ "name": name, "public_net": { "ipv4": { "ip": public } }, "private_net": [{ "ip": private }] });
            assert_eq!(host.compare(&machine), expected, "{own} {machine}");
        }
    }
}
