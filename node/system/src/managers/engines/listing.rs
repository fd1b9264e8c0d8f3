//! All containers of the host, and which of them need each other.
//!
//! One request lists them. Only a container that has changed since the last list is asked for its details.

use super::{
    ContainerError,
    answers::{Listed, label},
    client::{Engine, engines, must_rest},
    container::Container,
    definition::Definition,
};
use crate::facts::{Facts, Found, sockets};
use ipnet::IpNet;
use parking_lot::Mutex;
use protocol_watch::ServiceId;
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    ops::Deref,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

/// The running ones come first. A host can have thousands that have ended.
const CONTAINERS_MAX: usize = 500;
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// A container as it was at its latest start or end. Its health may have changed since.
#[derive(Debug)]
pub struct Entry {
    container: Container,
    /// Its [`Definition`].
    pub text: String,
}

impl Deref for Entry {
    type Target = Container;

    fn deref(&self) -> &Container {
        &self.container
    }
}

#[derive(Debug, Default)]
pub struct Containers(Vec<Arc<Entry>>);

#[derive(Default)]
struct Known(Mutex<BTreeMap<ServiceId, Arc<Entry>>>);

/// Whether a container has ended during this pause. A deploy does that, and its sites must be found again.
#[derive(Default)]
struct IsDeploy(AtomicBool);

/// An engine that can't be asked keeps its last list. The check of its containers reports it.
pub async fn all(facts: &Facts, age_max: Duration) -> Found<Containers> {
    let host = facts.clone();
    let collect = async move {
        let (known, rests) = (host.shared::<Known>(), must_rest(&host, None).await);
        let (IsDeploy(flag), proc) = (&*host.shared(), &host.places().proc);
        let is_deploy =
            rests && (flag.load(Relaxed) || known.0.lock().values().any(|it| it.has_ended(proc)));
        flag.store(is_deploy, Relaxed);
        for engine in engines(None).into_iter().flatten() {
            if rests && (!is_deploy || engine.is_stopped().await) {
                continue;
            }
            let listed = tokio::time::timeout(ANSWER_WITHIN, known.update(&engine, proc));
            if let failure @ (Err(_) | Ok(Err(_))) = listed.await {
                tracing::debug!(?failure, "the containers are not listed");
            }
        }
        Ok(Containers(known.0.lock().values().cloned().collect()))
    };
    facts.no_older_than(age_max, collect).await
}

impl Known {
    async fn update(&self, engine: &Engine, proc: &Path) -> Result<(), ContainerError> {
        let mut listed =
            engine.json::<Vec<Listed>>("/containers/json?all=1").await?.unwrap_or_default();
        listed.retain(|it| label(&it.labels, "com.docker.compose.oneoff") != Some("True"));
        listed.sort_by_key(|it| it.state != "running");
        let mut keys = BTreeSet::new();
        for one in listed.iter().take(CONTAINERS_MAX) {
            let mut names = one.names.iter().map(|it| it.trim_start_matches('/'));
            let Some(key) = names.find(|it| !it.contains('/')).map(|it| engine.id_of(it)) else {
                continue;
            };
            let is_current = self.0.lock().get(&key).is_some_and(|it| {
                (&it.details.id, &it.details.state.status) == (&one.id, &one.state)
                    && !it.has_ended(proc)
            });
            if (super::events::take_update(&one.id) || !is_current)
                && let Some(entry) = inspect(engine, &one.id).await?
            {
                self.0.lock().insert(key.clone(), Arc::new(entry));
            }
            keys.insert(key);
        }
        self.0.lock().retain(|key, it| it.engine.0 != engine.0 || keys.contains(key));
        Ok(())
    }
}

async fn inspect(engine: &Engine, id: &str) -> Result<Option<Entry>, ContainerError> {
    let answer = engine.json::<serde_json::Value>(&format!("/containers/{id}/json")).await?;
    answer.map(|it| Entry::of(engine.clone(), &it)).transpose()
}

impl Entry {
    fn of(engine: Engine, answer: &serde_json::Value) -> Result<Self, ContainerError> {
        let details =
            Deserialize::deserialize(answer).map_err(|error| engine.error(error.to_string()))?;
        Ok(Self { container: Container { engine, details }, text: Definition::of(answer).text() })
    }

    /// Whether it has ended or was replaced since it was listed.
    pub fn has_ended(&self, proc: &Path) -> bool {
        self.details.runs() && !proc.join(self.details.state.pid.to_string()).exists()
    }

    fn service(&self) -> Option<&str> {
        self.details.label("com.docker.compose.service")
    }

    pub fn has_address(&self, host: &str) -> bool {
        self.details.networks().any(|(_, it)| it.address == host)
    }

    pub(crate) fn shares_network_with(&self, other: &Self) -> bool {
        self.details.networks().any(|(name, _)| other.details.networks().any(|it| it.0 == name))
    }

    fn is_called(&self, host: &str) -> bool {
        let mut aliases = self.details.networks().flat_map(|(_, it)| it.aliases.iter().flatten());
        self.name() == host || self.service() == Some(host) || aliases.any(|it| it == host)
    }
}

impl Containers {
    pub fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.0.iter().map(Arc::as_ref)
    }

    pub fn named(&self, name: &str) -> Option<&Entry> {
        self.iter().find(|it| it.name() == name)
    }

    /// The containers that this name or address means to a client. One that has left their network is still meant.
    pub fn at<'a>(&'a self, client: &Entry, host: &str) -> Vec<&'a Entry> {
        let all = Vec::from_iter(self.iter().filter(|it| {
            it.name() != client.name() && (it.has_address(host) || it.is_called(host))
        }));
        let is_of_project = |it: &Entry| {
            it.details.project().is_some() && it.details.project() == client.details.project()
        };
        let is_near = |it: &&Entry| it.has_address(host) || it.shares_network_with(client);
        let near = Vec::from_iter(all.iter().copied().filter(is_near));
        if near.is_empty() {
            all.into_iter().filter(|it| is_of_project(it)).collect()
        } else {
            near
        }
    }

    /// The container whose network this one has joined.
    pub fn network_of(&self, guest: &Entry) -> Option<&Entry> {
        let owner = guest.details.host_config.network_mode.strip_prefix("container:")?;
        self.iter().find(|it| it.details.id == owner || it.name() == owner)
    }

    /// Whether this name or address is one of a container, or may have been. It is then no other host.
    pub fn is_inside(&self, host: &str) -> bool {
        let Ok(ip) = host.parse::<IpAddr>() else {
            return self.iter().any(|it| it.is_called(host));
        };
        let mut networks = self.iter().flat_map(|it| it.details.networks());
        networks.any(|(_, it)| {
            let subnet =
                it.address.parse().ok().and_then(|own| IpNet::new(own, it.prefix_bits).ok());
            subnet.is_some_and(|it| it.prefix_len() > 0 && it.contains(&ip))
        })
    }

    /// The containers that Compose starts before this one, that its variables name, or that it is connected to.
    /// This call blocks.
    pub fn needed_by(&self, client: &Entry, proc: &Path) -> BTreeSet<String> {
        let details = &client.details;
        let list = details.label("com.docker.compose.depends_on").unwrap_or_default();
        // A job has ended long before.
        let lasting = list.split(',').filter(|it| !it.contains(":service_completed_successfully"));
        let services = Vec::from_iter(lasting.filter_map(|it| it.split(':').next()));
        let written = self.iter().filter(|it| {
            it.details.project() == details.project()
                && it.service().is_some_and(|it| services.contains(&it))
        });
        let values =
            details.environment_and_command().0.iter().filter_map(|it| Some(it.split_once('=')?.1));
        let mut hosts = BTreeSet::from_iter(values.filter_map(host_in).map(str::to_owned));
        if details.runs() && !details.has_network_of_host() {
            // The network is its own, so its ended connections count too.
            let all = sockets::read(&proc.join(details.state.pid.to_string())).unwrap_or_default();
            let ports = BTreeSet::from_iter(
                all.iter().filter(|it| it.state == "listen").map(|it| it.local.port()),
            );
            let opened = all.iter().filter(|it| !ports.contains(&it.local.port()));
            hosts.extend(opened.map(|it| it.remote.ip().to_canonical().to_string()));
        }
        let used =
            hosts.iter().flat_map(|host| self.at(client, host)).filter(|it| it.details.runs());
        written.chain(used).map(|it| it.name().to_owned()).collect()
    }
}

/// The host in a value such as `db`, `db:5432` or `redis://user:secret@cache:6379/0`.
fn host_in(value: &str) -> Option<&str> {
    let rest = value.split_once("://").map_or(value, |it| it.1);
    rest.split('/').next()?.rsplit('@').next()?.split(':').next().filter(|it| !it.is_empty())
}

#[cfg(test)]
pub mod examples {
    use super::*;
    use serde_json::{Value, json};

    /// A running service of Compose. `more` replaces parts of the engine's answer.
    pub fn service(project: &str, name: &str, address: &str, more: &[(&str, Value)]) -> Value {
        let mut answer = json!({
            "Id": format!("{name}0123456789abcdef"), "Name": format!("/{project}-{name}-1"), "Image": "sha256:0011223344556677",
            "State": { "Status": "running" }, "HostConfig": {},
            "Config": { "Image": name, "Labels": { "com.docker.compose.project": project, "com.docker.compose.service": name } },
            "NetworkSettings": { "Networks": { project: { "IPAddress": address, "IPPrefixLen": 16, "Aliases": [name] } } },
        });
        for (path, value) in more {
            *path.split('>').fold(&mut answer, |part, key| &mut part[key]) = value.clone();
        }
        answer
    }

    pub fn containers(all: &[Value]) -> Containers {
        let entry = |it| Arc::new(Entry::of(Engine("/run/docker.sock".into()), it).unwrap());
        Containers(all.iter().map(entry).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::{examples::*, *};
    use serde_json::json;

    #[test]
    fn service_needs_what_compose_or_its_variables_name_in_its_own_project() {
        let needs = json!("db:service_healthy:false,migrate:service_completed_successfully:false");
        let own = [
            ("Config>Labels>com.docker.compose.depends_on", needs),
            ("Config>Env", json!(["CACHE=redis://anna:queue@cache:6379/0", "TITLE=mail"])),
        ];
        let others =
            ["db", "migrate", "cache", "queue"].map(|it| service("shop", it, "172.18.0.9", &[]));
        let foreign = ["db", "mail"].map(|it| service("wiki", it, "172.19.0.9", &[]));
        let all = containers(
            &[&[service("shop", "app", "172.18.0.2", &own)], &others[..], &foreign].concat(),
        );
        let found = all.needed_by(all.named("shop-app-1").unwrap(), Path::new("/nowhere"));
        assert_eq!(Vec::from_iter(found), ["shop-cache-1", "shop-db-1"]);
        assert_eq!(
            ["172.18.7.7", "db", "10.0.0.4", "db-1"].map(|it| all.is_inside(it)),
            [true, true, false, false]
        );
    }
}
