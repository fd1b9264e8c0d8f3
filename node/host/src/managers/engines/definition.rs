//! All that an engine needs to create a container again, whichever tool has created it.
//!
//! Its text has one line for each part that people compare. A comment at its end has the whole of it.

use super::client::{ContainerError, Engine, SOCKETS};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The name of its image, if an undo had to give the ID.
const IMAGE_LABEL: &str = "org.hearten.image";
const ID_CHARACTERS: usize = 8;
const SHORT_ID_CHARACTERS: usize = 12;

/// These have lines of their own, or say nothing about the service.
const NO_OPTIONS: [&str; 9] = [
    "Image",
    "Env",
    "Labels",
    "Binds",
    "Mounts",
    "PortBindings",
    "ConsoleSize",
    "AttachStdout",
    "AttachStderr",
];
/// Compose and the build of an image keep their own notes there.
const NOTES: [&str; 2] = ["com.docker.compose.", "org.opencontainers."];

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Definition {
    pub(crate) image: String,
    pub(crate) image_id: String,
    config: Map<String, Value>,
    host_config: Map<String, Value>,
    networks: BTreeMap<String, Value>,
    /// By the path in the container.
    pub(crate) mounts: BTreeMap<String, Mount>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mount {
    /// The path on the host. It is empty for a mount in memory.
    pub(crate) source: String,
    volume: Option<String>,
    pub(crate) is_writable: bool,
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

fn docker() -> Engine {
    Engine(SOCKETS[0].into())
}

impl Definition {
    /// Leaves out what the engine has chosen for this very container.
    pub(crate) fn of(answer: &Value) -> Self {
        let id = String::from_iter(text(&answer["Id"]).chars().take(SHORT_ID_CHARACTERS));
        let part = |key: &str| answer[key].as_object().cloned().unwrap_or_default();
        let mut config = part("Config");
        config.retain(|key, value| key != "MacAddress" && !(key == "Hostname" && *value == id));
        let labels = config.get_mut("Labels").and_then(Value::as_object_mut);
        let name = labels.and_then(|all| all.remove(IMAGE_LABEL));
        // Another tool may have copied the label to a container with a new image.
        let name = name.filter(|_| answer["Config"]["Image"] == answer["Image"]);
        let network = |(name, it): (&String, &Value)| {
            let aliases =
                BTreeSet::from_iter(list(&it["Aliases"]).map(text).filter(|it| *it != id));
            let (address, links, options) = (&it["IPAMConfig"], &it["Links"], &it["DriverOpts"]);
            (
                name.clone(),
                json!({ "Aliases": aliases, "IPAMConfig": address, "Links": links, "DriverOpts": options }),
            )
        };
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
            networks: entries(&answer["NetworkSettings"]["Networks"]).map(network).collect(),
            mounts: list(&answer["Mounts"]).map(mount).collect(),
        }
    }

    /// That of a container of Docker.
    pub(crate) async fn read(name: &str) -> Result<Self, ContainerError> {
        let answer = docker().json(&format!("/containers/{name}/json")).await?;
        answer.map(|it| Self::of(&it)).ok_or_else(|| ContainerError::Missing(name.to_owned()))
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        serde_json::from_str(text.lines().last()?.strip_prefix("# ")?).ok()
    }

    pub(crate) fn text(&self) -> String {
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
    pub(crate) fn with_image(mut self, [image, image_id]: [String; 2], defaults: &Value) -> Self {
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

    /// `reference` is the name or the ID of its image. Older engines take only one network here.
    fn request(&self, reference: &str) -> Value {
        let (mut request, mut host) = (json!(self.config), json!(self.host_config));
        request["Image"] = reference.into();
        if reference != self.image {
            request["Labels"][IMAGE_LABEL] = self.image.as_str().into();
        }
        // The engine would give it new volumes for those without a name.
        let mut mounts = Vec::from_iter(list(&host["Mounts"]).cloned());
        for (path, volume) in
            self.mounts.iter().filter_map(|(path, it)| Some((path, it.volume.as_ref()?)))
        {
            let is_bound = list(&host["Binds"]).any(|it| {
                text(it).split(':').nth(1).map(|it| it.trim_end_matches('/')) == Some(path)
            });
            match mounts.iter_mut().find(|it| text(&it["Target"]).trim_end_matches('/') == path) {
                Some(known) => known["Source"] = volume.as_str().into(),
                None if is_bound => {}
                None => mounts.push(json!({ "Type": "volume", "Source": volume, "Target": path })),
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
        mode.and_then(|it| self.networks.get_key_value(it)).or(self.networks.first_key_value())
    }

    /// Creates it with Docker, and doesn't start it.
    pub(crate) async fn create(&self, name: &str, reference: &str) -> Result<(), ContainerError> {
        docker().post(&format!("/containers/create?name={name}"), &self.request(reference)).await?;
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
            json!([{ "Type": "volume", "Source": "5f3a", "Target": "/uploads" }])
        );
        let config = json!({ "Image": request["Image"], "Labels": request["Labels"] });
        assert_eq!(lines(&example(&[("Config", config), ("Mounts", mounts)])), lines(&old));
    }
}
