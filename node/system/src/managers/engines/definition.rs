//! All that an engine needs to create a container again, whichever tool has created it.
//!
//! Its text has one line for each part that people compare. A comment at its end has the whole of it.

use super::{ContainerError, answers::STOPPED_LABEL, docker::docker};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    path::Path,
};

/// The name of its image, if an undo had to give the ID.
const IMAGE_LABEL: &str = "org.hearten.image";
const ID_CHARACTERS: usize = 8;
const SHORT_ID_CHARACTERS: usize = 12;

/// These have lines of their own, or say nothing about the service.
const NO_OPTIONS: [&str; 10] = [
    "Image",
    "MacAddress",
    "Env",
    "Labels",
    "Binds",
    "Mounts",
    "PortBindings",
    "ConsoleSize",
    "AttachStdout",
    "AttachStderr",
];
/// Each can be `container:ID`. The container is then a guest of that owner.
const SHARED: [&str; 3] = ["NetworkMode", "PidMode", "IpcMode"];
/// The engine reports these for the guest of a network, but refuses some of them for a new one.
const OF_OWNER: [&str; 3] = ["Hostname", "Domainname", "ExposedPorts"];
/// Compose and the build of an image keep their own notes there.
const NOTES: [&str; 2] = ["com.docker.compose.", "org.opencontainers."];

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Definition {
    pub image: String,
    pub image_id: String,
    config: Map<String, Value>,
    host_config: Map<String, Value>,
    networks: BTreeMap<String, Value>,
    /// By the path in the container.
    pub mounts: BTreeMap<String, Mount>,
    /// By network. They are not recorded, because an engine may choose new ones at each start.
    #[serde(skip)]
    mac_addresses: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// The path on the host. It is empty for a mount in memory.
    pub source: String,
    volume: Option<String>,
    pub is_writable: bool,
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Versions of an engine write an unset option in different ways.
fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(it) => *it,
        Value::Number(it) => it.as_u64() != Some(0),
        Value::String(it) => !it.is_empty(),
        Value::Array(all) => !all.is_empty(),
        Value::Object(all) => !all.is_empty(),
    }
}

impl Definition {
    /// Leaves out what the engine has chosen for this very container.
    pub fn of(answer: &Value) -> Self {
        let id = String::from_iter(text(&answer["Id"]).chars().take(SHORT_ID_CHARACTERS));
        let part = |key: &str| answer[key].as_object().cloned().unwrap_or_default();
        let mut config = part("Config");
        config.retain(|key, value| {
            (key != "MacAddress" || is_set(value)) && !(key == "Hostname" && *value == id)
        });
        let labels = config.get_mut("Labels").and_then(Value::as_object_mut);
        let name = labels.and_then(|all| {
            all.remove(STOPPED_LABEL);
            all.remove(IMAGE_LABEL)
        });
        // Another tool may have copied the label to a container with a new image.
        let name = name.filter(|_| answer["Config"]["Image"] == answer["Image"]);
        let network = |(name, it): (&String, &Value)| {
            let aliases =
                BTreeSet::from_iter(list(&it["Aliases"]).map(text).filter(|it| *it != id));
            let (address, links, options) = (&it["IPAMConfig"], &it["Links"], &it["DriverOpts"]);
            let mut settings = json!({ "Aliases": aliases, "IPAMConfig": address, "Links": links, "DriverOpts": options });
            if is_set(&it["GwPriority"]) {
                settings["GwPriority"] = it["GwPriority"].clone();
            }
            (name.clone(), settings)
        };
        // Older engines derive it from the IP address, which another container may get.
        let mac_address = |(name, it): (&String, &Value)| {
            let (mac, ip) = (text(&it["MacAddress"]), text(&it["IPAddress"]).parse::<Ipv4Addr>());
            let bytes = ip.iter().flat_map(Ipv4Addr::octets).map(|it| format!(":{it:02x}"));
            let is_derived = mac.starts_with(&format!("02:42{}", String::from_iter(bytes)));
            (!mac.is_empty() && !is_derived).then(|| (name.clone(), mac))
        };
        let networks = || entries(&answer["NetworkSettings"]["Networks"]);
        let mount = |it: &Value| {
            let volume = (it["Type"] == "volume").then(|| text(&it["Name"]));
            (
                text(&it["Destination"]),
                Mount { source: text(&it["Source"]), volume, is_writable: it["RW"] != false },
            )
        };
        Self {
            image: text(name.as_ref().unwrap_or(&answer["Config"]["Image"])),
            image_id: text(&answer["Image"]),
            config,
            host_config: part("HostConfig"),
            networks: networks().map(network).collect(),
            mac_addresses: networks().filter_map(mac_address).collect(),
            mounts: list(&answer["Mounts"]).map(mount).collect(),
        }
    }

    /// That of a container of Docker.
    pub async fn read(name: &str) -> Result<Self, ContainerError> {
        let answer = docker().json(&format!("/containers/{name}/json")).await?;
        answer.map(|it| Self::of(&it)).ok_or_else(|| ContainerError::Missing(name.to_owned()))
    }

    pub fn parse(text: &str) -> Option<Self> {
        serde_json::from_str(text.lines().last()?.strip_prefix("# ")?).ok()
    }

    pub fn text(&self) -> String {
        let (mut lines, null) = (BTreeSet::new(), Value::Null);
        let of_config = |key: &str| self.config.get(key).unwrap_or(&null);
        lines.extend(list(of_config("Env")).map(|it| format!("variable {}", text(it))));
        let labels = entries(of_config("Labels"))
            .filter(|(key, _)| !NOTES.iter().any(|it| key.starts_with(it)));
        lines.extend(labels.map(|(key, value)| format!("label {key}={}", text(value))));
        for (port, bindings) in entries(self.host_config.get("PortBindings").unwrap_or(&null)) {
            let all =
                list(bindings).map(|it| [text(&it["HostIp"]), text(&it["HostPort"])].join(":"));
            let all = Vec::from_iter(all.map(|it| it.trim_start_matches(':').to_owned()));
            lines.insert(format!("port {port}={}", all.join(",")));
        }
        for (path, Mount { source, volume, is_writable }) in &self.mounts {
            let access = if *is_writable { "" } else { ":ro" };
            lines.insert(format!("mount {path}={}{access}", volume.as_ref().unwrap_or(source)));
        }
        for (name, it) in &self.networks {
            lines.insert(format!(
                "network {name}={}",
                Vec::from_iter(list(&it["Aliases"]).map(text)).join(",")
            ));
        }
        let options = self.config.iter().chain(&self.host_config);
        let options =
            options.filter(|(key, value)| is_set(value) && !NO_OPTIONS.contains(&key.as_str()));
        lines.extend(options.map(|(key, value)| format!("option {key}={value}")));
        let id = String::from_iter(
            self.image_id.trim_start_matches("sha256:").chars().take(ID_CHARACTERS),
        );
        // Neither a second line nor a comment may hide a difference.
        let lines =
            lines.iter().map(|it| it.replace(['\n', '\r'], "\\n").replace(" #", " \\#") + "\n");
        format!("image {} {id}\n{}# {}\n", self.image, String::from_iter(lines), json!(self))
    }

    /// The same with another image. `defaults` has the settings of the present one, which don't carry over.
    pub fn with_image(mut self, [image, image_id]: [String; 2], defaults: &Value) -> Self {
        self.config.retain(|key, value| key == "Labels" || defaults[key] != *value);
        if let Some(Value::Array(all)) = self.config.get_mut("Env") {
            all.retain(|one| list(&defaults["Env"]).all(|it| it != one));
        }
        if let Some(Value::Object(all)) = self.config.get_mut("Labels") {
            all.retain(|key, value| {
                defaults["Labels"][key] != *value && key != "com.docker.compose.image"
            });
        }
        Self { image, image_id, ..self }
    }

    fn owner(&self, key: &str) -> Option<&str> {
        self.host_config.get(key)?.as_str()?.strip_prefix("container:")
    }

    /// Gives it other owners. `successor` gets the option and the ID of each present one.
    pub fn with_owners(mut self, successor: impl Fn(&str, &str) -> Option<String>) -> Self {
        for key in SHARED {
            if let Some(owner) = self.owner(key).and_then(|it| successor(key, it)) {
                self.host_config.insert(key.to_owned(), format!("container:{owner}").into());
            }
        }
        self
    }

    /// Fits an earlier definition into the place of the `present` one. That has the owners which have replaced its own,
    /// and the addresses that its neighbors know.
    pub fn in_place_of(mut self, present: &Self, exists: impl Fn(&str) -> bool) -> Self {
        let written = |it: &Self| it.config.get("MacAddress").map(text);
        let first = self.first_network().map(|(name, _)| name.clone());
        for (name, settings) in &mut self.networks {
            if let Some(mac) = present.mac_addresses.get(name)
                && written(present).as_ref() != Some(mac)
                && !(self.config.contains_key("MacAddress") && first.as_ref() == Some(name))
            {
                settings["MacAddress"] = mac.as_str().into();
            }
        }
        self.with_owners(|key, id| present.owner(key).filter(|_| !exists(id)).map(str::to_owned))
    }

    /// Whether both have the same lines, apart from all that comes with a new owner.
    pub fn is_like(&self, other: &Self) -> bool {
        let [own, other] = [self, other].map(|it| {
            let plain = Self { config: it.own_config(), ..it.clone() };
            let text = plain.with_owners(|_, _| Some(String::new())).text();
            Vec::from_iter(text.lines().filter(|it| !it.starts_with('#')).map(str::to_owned))
        });
        own == other
    }

    /// Without the parts that the engine has copied from its owner or its host.
    fn own_config(&self) -> Map<String, Value> {
        let mut config = self.config.clone();
        if self.owner("NetworkMode").is_some() {
            config.retain(|key, _| !OF_OWNER.contains(&key.as_str()));
        } else if self.host_config.get("UTSMode").is_some_and(|it| it == "host") {
            config.remove("Hostname");
        }
        config
    }

    /// Whether a file can be copied to this path of a new container.
    pub fn can_take(&self, path: &str) -> bool {
        let tmpfs = self.host_config.get("Tmpfs").into_iter().flat_map(entries).map(|it| it.0);
        !self.host_config.get("ReadonlyRootfs").is_some_and(is_set)
            && !self.mounts.keys().chain(tmpfs).any(|it| Path::new(path).starts_with(it))
    }

    /// `reference` is the name or the ID of its image. Older engines take only one network here.
    fn request(&self, reference: &str) -> Value {
        let (mut request, mut host) = (json!(self.own_config()), json!(self.host_config));
        request["Image"] = reference.into();
        if reference != self.image {
            request["Labels"][IMAGE_LABEL] = self.image.as_str().into();
        }
        // The engine would give it new volumes for those without a name.
        let mut mounts = Vec::from_iter(list(&host["Mounts"]).cloned());
        for (path, mount) in &self.mounts {
            let Some(volume) = &mount.volume else { continue };
            let is_bound = list(&host["Binds"]).any(|it| {
                text(it).split(':').nth(1).map(|it| it.trim_end_matches('/')) == Some(path)
            });
            match mounts.iter_mut().find(|it| text(&it["Target"]).trim_end_matches('/') == path) {
                Some(known) => known["Source"] = volume.as_str().into(),
                None if is_bound => {}
                None => mounts.push(
                    json!({ "Type": "volume", "Source": volume, "Target": path, "ReadOnly": !mount.is_writable }),
                ),
            }
        }
        host["Mounts"] = mounts.into();
        request["HostConfig"] = host;
        request["NetworkingConfig"]["EndpointsConfig"] =
            json!(BTreeMap::from_iter(self.first_network()));
        request
    }

    fn first_network(&self) -> Option<(&String, &Value)> {
        let mode = self.host_config.get("NetworkMode").and_then(Value::as_str);
        let mode = mode.map(|it| if it == "default" { "bridge" } else { it });
        mode.and_then(|it| self.networks.get_key_value(it)).or(self.networks.first_key_value())
    }

    /// Creates it with Docker, and doesn't start it.
    pub async fn create(
        &self,
        name: &str,
        reference: &str,
        stays_stopped: bool,
    ) -> Result<(), ContainerError> {
        let mut request = self.request(reference);
        if stays_stopped {
            request["Labels"][STOPPED_LABEL] = "true".into();
        }
        docker().post(&format!("/containers/create?name={name}"), &request).await?;
        for (network, settings) in
            self.networks.iter().filter(|it| Some(*it) != self.first_network())
        {
            let request = json!({ "Container": name, "EndpointConfig": settings });
            docker().post(&format!("/networks/{network}/connect"), &request).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::managers::engines::listing::examples::service;

    fn example(more: &[(&str, Value)]) -> Definition {
        Definition::of(&service("shop", "app", "172.18.0.2", more))
    }

    fn lines(definition: &Definition) -> Vec<String> {
        definition.text().lines().filter(|it| !it.starts_with('#')).map(str::to_owned).collect()
    }

    #[test]
    fn new_container_of_the_same_definition_has_the_same_lines() {
        let other = [
            ("Id", json!("fedcba9876543210")),
            ("Config>Hostname", json!("fedcba987654")),
            ("Config>Labels>com.docker.compose.replace", json!("app0123")),
            ("HostConfig>Dns", json!([])),
            (
                "NetworkSettings>Networks>shop",
                json!({ "IPAddress": "172.18.0.7", "Aliases": ["fedcba987654", "app"] }),
            ),
        ];
        assert_eq!(lines(&example(&other)), lines(&example(&[])));
        assert_eq!(lines(&example(&[])), ["image app 00112233", "network shop=app"]);
    }

    fn guest(owner: &str, port: &str) -> Definition {
        example(&[
            ("HostConfig>NetworkMode", json!(format!("container:{owner}"))),
            ("Config>Hostname", json!(owner)),
            ("Config>ExposedPorts", json!({ "80/tcp": {} })),
            ("Config>Env", json!([format!("PORT={port}")])),
        ])
    }

    #[test]
    fn guest_joins_the_successor_of_its_owner_without_the_settings_of_that() {
        for (exists, owner) in [(true, "container:old"), (false, "container:new")] {
            let earlier = guest("old", "7000").in_place_of(&guest("new", "7001"), |_| exists);
            let request = earlier.request("app");
            assert_eq!(request["HostConfig"]["NetworkMode"], owner);
            assert_eq!([request.get("Hostname"), request.get("ExposedPorts")], [None; 2]);
        }
        assert!(guest("old", "7000").is_like(&guest("new", "7000")));
        assert!(!guest("old", "7000").is_like(&guest("old", "7001")));
    }

    #[test]
    fn new_container_keeps_each_mac_address_that_is_not_derived() {
        let with = |mac: &str| example(&[("NetworkSettings>Networks>shop>MacAddress", json!(mac))]);
        for (mac, is_kept) in [("0a:00:00:00:00:07", true), ("02:42:ac:12:00:02", false)] {
            let request = example(&[]).in_place_of(&with(mac), |_| true).request("app");
            let found =
                request["NetworkingConfig"]["EndpointsConfig"]["shop"]["MacAddress"].as_str();
            assert_eq!(found, is_kept.then_some(mac));
            assert_eq!(with(mac).text(), example(&[]).text());
        }
        let written = example(&[("Config>MacAddress", json!("0a:00:00:00:00:01"))]);
        assert_eq!(lines(&written), lines(&example(&[])));
        let request = written.in_place_of(&with("0a:00:00:00:00:07"), |_| true).request("app");
        assert_eq!(request["MacAddress"], "0a:00:00:00:00:01");
        assert_eq!(request["NetworkingConfig"]["EndpointsConfig"]["shop"].get("MacAddress"), None);
    }

    #[test]
    fn each_value_stays_in_its_line_and_comes_back_whole() {
        let definition =
            example(&[("Config>Env", json!(["A=1 #2\n# 3"])), ("HostConfig>Memory", json!(64))]);
        assert_eq!(lines(&definition)[2..], ["option Memory=64", r"variable A=1 \#2\n# 3"]);
        assert_eq!(Definition::parse(&definition.text()), Some(definition));
    }

    #[test]
    fn new_container_gets_the_same_volumes_and_keeps_the_name_of_its_image() {
        let volume = |name, path| json!({ "Type": "volume", "Name": name, "Destination": path });
        let mounts = json!([volume("orders", "/data"), volume("5f3a", "/uploads")]);
        let old = example(&[
            ("Mounts", mounts.clone()),
            ("HostConfig>Binds", json!(["orders:/data:rw"])),
        ]);
        let request = old.request(&old.image_id);
        assert_eq!(
            request["HostConfig"]["Mounts"],
            json!([{ "Type": "volume", "Source": "5f3a", "Target": "/uploads", "ReadOnly": false }])
        );
        let config = json!({ "Image": request["Image"], "Labels": request["Labels"] });
        assert_eq!(lines(&example(&[("Config", config), ("Mounts", mounts)])), lines(&old));
    }
}
