//! What an engine says about its containers.

use jiff::Timestamp;
use serde::Deserialize;
use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    time::Duration,
};

/// An undo has created it in the place of a stopped one.
pub(super) const STOPPED_LABEL: &str = "org.hearten.stopped";

/// The default of Docker and Podman.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(30);

/// Compose gives each container ten seconds for its stop.
const REPLACED_WITHIN: Duration = Duration::from_secs(30);

/// The end of the name of the file with which an undo of release 0.4.0 has given Compose another image.
pub(crate) const IMAGE_OF_UNDO: &str = ".hearten-undo.json";

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Details {
    pub id: String,
    pub(super) name: String,
    pub state: State,
    pub created: String,
    pub restart_count: u32,
    /// The file in which Docker keeps its output, if there is one.
    pub log_path: String,
    /// The file that it sees as `/etc/hosts`.
    pub hosts_path: String,
    pub config: Config,
    pub host_config: HostConfig,
    pub(super) network_settings: Option<NetworkSettings>,
    /// The ID of its image.
    pub image: String,
    mounts: Option<Vec<Mount>>,
    /// Its program, and the arguments of that.
    path: String,
    args: Option<Vec<String>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Mount {
    r#type: String,
    source: String,
    destination: String,
    #[serde(rename = "RW")]
    is_writable: Option<bool>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct State {
    pub status: String,
    pub pid: i32,
    pub exit_code: i32,
    error: String,
    #[serde(rename = "OOMKilled")]
    pub is_out_of_memory: bool,
    /// Only in the answers of Podman's own API, and not in version 4.3.
    pub(super) stopped_by_user: bool,
    started_at: String,
    finished_at: String,
    pub health: Option<Health>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Health {
    pub status: String,
    pub log: Option<Vec<HealthRun>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct HealthRun {
    pub output: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Config {
    pub(crate) attach_stdin: bool,
    pub(super) labels: Labels,
    pub image: String,
    env: Option<Vec<String>>,
    pub(super) tty: bool,
    pub(super) stop_timeout: Option<i64>,
    healthcheck: Option<HealthCheck>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HealthCheck {
    test: Option<Vec<String>>,
    /// In nanoseconds. 0 is the default.
    timeout: u64,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct HostConfig {
    pub auto_remove: bool,
    pub(crate) port_bindings: Option<BTreeMap<String, serde_json::Value>>,
    pub(super) network_mode: String,
    pid_mode: String,
    ipc_mode: String,
    restart_policy: Option<RestartPolicy>,
}

/// Compose joins paths with commas. Among absolute paths, any other comma is part of a name.
fn paths_in_label(list: &str) -> impl Iterator<Item = &str> {
    let commas = list.match_indices(if list.starts_with('/') { ",/" } else { "," }).map(|it| it.0);
    let mut start = 0;
    commas.chain([list.len()]).map(move |end| &list[std::mem::replace(&mut start, end + 1)..end])
}

impl HostConfig {
    /// The fixed TCP addresses of the host that lead to the container.
    pub fn published(&self) -> Vec<SocketAddr> {
        tcp_bindings(&self.port_bindings).map(|(_, address)| address).collect()
    }
}

/// Each port of a container, with an address of the host that leads to it.
fn tcp_bindings(
    all: &Option<BTreeMap<String, serde_json::Value>>,
) -> impl Iterator<Item = (u16, SocketAddr)> {
    all.iter().flatten().flat_map(|(port, bindings)| {
        bindings.as_array().into_iter().flatten().filter_map(|binding| {
            let ip = binding["HostIp"].as_str().and_then(|it| it.parse().ok());
            let ip = ip.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
            let address = SocketAddr::new(ip, binding["HostPort"].as_str()?.parse().ok()?);
            Some((port.strip_suffix("/tcp")?.parse().ok()?, address))
        })
    })
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct RestartPolicy {
    pub(super) name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Listed {
    #[serde(default)]
    pub(super) id: String,
    #[serde(default)]
    pub(super) state: String,
    pub(super) names: Vec<String>,
    pub(super) labels: Labels,
}

#[derive(Clone, Deserialize)]
pub struct Event {
    #[serde(default, rename = "Type")]
    pub(super) kind: String,
    #[serde(rename = "Action")]
    pub action: String,
    #[serde(rename = "timeNano")]
    pub(crate) nanos: i64,
    #[serde(rename = "Actor")]
    actor: Option<Actor>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Actor {
    #[serde(default, rename = "ID")]
    id: String,
    attributes: Labels,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct NetworkSettings {
    pub(super) networks: Option<BTreeMap<String, Network>>,
    /// While it runs. It also has the ports that the engine has chosen.
    ports: Option<BTreeMap<String, serde_json::Value>>,
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct Network {
    #[serde(default, rename = "IPAddress")]
    pub(super) address: String,
    #[serde(default, rename = "IPPrefixLen")]
    pub(super) prefix_bits: u8,
    #[serde(default, rename = "Aliases")]
    pub(super) aliases: Option<Vec<String>>,
}

type Labels = Option<BTreeMap<String, String>>;

pub(super) fn label<'a>(labels: &'a Labels, key: &str) -> Option<&'a str> {
    labels.as_ref()?.get(key).map(String::as_str)
}

impl Event {
    pub(super) fn container(&self) -> Option<&str> {
        Some(&self.actor.as_ref()?.id)
    }

    pub(super) fn is_about(&self, container: &str) -> bool {
        self.container() == Some(container)
    }

    pub fn attribute(&self, key: &str) -> Option<&str> {
        label(&self.actor.as_ref()?.attributes, key)
    }

    /// `None` unless this is the end of the container.
    pub fn exit_code(&self) -> Option<i32> {
        self.attribute("exitCode").filter(|_| self.action == "die")?.parse().ok()
    }
}

impl Details {
    pub fn label(&self, key: &str) -> Option<&str> {
        label(&self.config.labels, key)
    }

    pub fn labels(&self) -> impl Iterator<Item = (&String, &String)> {
        self.config.labels.iter().flatten()
    }

    pub fn runs(&self) -> bool {
        self.state.status == "running"
    }

    /// Whether its engine could not carry out the latest order to start it.
    pub fn has_failed_start(&self) -> bool {
        let State { status, exit_code, error, .. } = &self.state;
        !error.is_empty()
            && matches!((status.as_str(), exit_code), ("created", _) | ("exited", 126..=128))
    }

    /// Its latest end, or its creation if it has never run.
    pub fn down_since(&self) -> Timestamp {
        self.state.times()[1].max(self.created.parse().unwrap_or_default())
    }

    pub fn is_always_restarted(&self) -> bool {
        matches!(self.restart_policy(), "always" | "unless-stopped")
    }

    pub(crate) fn has_network_of_host(&self) -> bool {
        self.host_config.network_mode == "host"
    }

    pub(super) fn networks(&self) -> impl Iterator<Item = (&String, &Network)> {
        self.network_settings.iter().flat_map(|it| it.networks.iter().flatten())
    }

    /// Its TCP ports, each with an address of the host that leads to it now.
    pub(crate) fn open_ports(&self) -> impl Iterator<Item = (u16, SocketAddr)> {
        self.network_settings.iter().flat_map(|it| tcp_bindings(&it.ports))
    }

    /// The words of its health check. Empty if it has none.
    pub(crate) fn health_test(&self) -> &[String] {
        let test = self.config.healthcheck.as_ref().and_then(|it| it.test.as_deref());
        test.and_then(|words| words.get(1..)).unwrap_or_default()
    }

    /// How long its engine lets one health check run. `None` if it has none.
    pub(crate) fn health_timeout(&self) -> Option<Duration> {
        let check = self.config.healthcheck.as_ref().filter(|_| !self.health_test().is_empty())?;
        Some(if check.timeout == 0 { HEALTH_TIMEOUT } else { Duration::from_nanos(check.timeout) })
    }

    pub fn project(&self) -> Option<&str> {
        self.label("com.docker.compose.project")
    }

    /// Compose stops the clients of a container right before it replaces that. They stay down if it doesn't get ready.
    /// An `up` that has worked starts each container that it creates. Any other one is down because a person wants that.
    fn was_stopped_for(&self, other: &Self) -> bool {
        let list = self.label("com.docker.compose.depends_on").unwrap_or_default();
        let service = other.label("com.docker.compose.service");
        let created: Timestamp = other.created.parse().unwrap_or_default();
        let has_failed = |need: &str| {
            let is_healthy = other.state.health.as_ref().is_some_and(|it| it.status == "healthy");
            other.has_failed_start()
                || [self, other].iter().any(|it| it.state.status == "created")
                || (need.contains(":service_healthy") && !is_healthy)
                || (need.contains(":service_completed_successfully") && other.state.exit_code != 0)
        };
        self.project() == other.project()
            && list.split(',').any(|it| it.split(':').next() == service && has_failed(it))
            && matches!(self.state.status.as_str(), "exited" | "created")
            && !self.is_left_stopped()
            && self.is_always_restarted()
            && created.duration_since(self.down_since()).unsigned_abs() < REPLACED_WITHIN
    }

    /// The clients that wait for one of these containers since a failed `up`, and their own clients.
    pub fn waiting_for<'a>(mut servers: Vec<&'a Self>, all: &'a [Self]) -> Vec<&'a Self> {
        let given = servers.len();
        while let Some(next) = all.iter().find(|one| {
            servers.iter().all(|it| it.id != one.id)
                && servers.iter().any(|it| one.was_stopped_for(it))
        }) {
            servers.push(next);
        }
        servers.split_off(given)
    }

    /// Whether an undo has created it in the place of a stopped one, and it has never run.
    pub fn is_left_stopped(&self) -> bool {
        self.state.status == "created" && self.label(STOPPED_LABEL).is_some()
    }

    pub fn name(&self) -> &str {
        self.name.trim_start_matches('/')
    }

    /// The IDs or names of the containers whose network, processes or shared memory it uses.
    pub fn owners(&self) -> impl Iterator<Item = &str> {
        let HostConfig { network_mode, pid_mode, ipc_mode, .. } = &self.host_config;
        [network_mode, pid_mode, ipc_mode]
            .into_iter()
            .filter_map(|it| it.strip_prefix("container:"))
    }

    pub fn is_guest_of(&self, other: &Self) -> bool {
        self.owners().any(|it| it == other.id || it == other.name())
    }

    /// The files from which Compose has created it, as far as its labels name them.
    pub fn compose_files(&self) -> impl Iterator<Item = &str> {
        let lists = ["config_files", "environment_file"]
            .map(|key| self.label(&format!("com.docker.compose.project.{key}")));
        let all = lists.into_iter().flatten().flat_map(paths_in_label);
        all.filter(|it| it.starts_with('/') && !it.ends_with(IMAGE_OF_UNDO))
    }

    /// The unit that runs it.
    pub fn unit(&self) -> Option<&str> {
        self.label(super::quadlets::UNIT).filter(|_| self.host_config.auto_remove)
    }

    pub fn compose_folder(&self) -> Option<&str> {
        self.label("com.docker.compose.project.working_dir")
    }

    /// The words of `up` with the options of its project, and the name of its service there.
    fn compose_up(&self) -> Option<(Vec<String>, &str)> {
        let engine = if self.label(super::quadlets::UNIT).is_some() { "podman" } else { "docker" };
        let of_compose = |key: &str| self.label(&format!("com.docker.compose.{key}"));
        let folder = self.compose_folder().map(Path::new);
        // Earlier versions of Compose have written relative paths.
        let paths = |list: &str| {
            let all =
                paths_in_label(list).filter(|it| !it.is_empty() && !it.ends_with(IMAGE_OF_UNDO));
            Vec::from_iter(all.map(|it| folder.unwrap_or(Path::new("")).join(it)))
        };
        let files = paths(of_compose("project.config_files")?);
        let variables = paths(of_compose("project.environment_file").unwrap_or_default());
        let other_folder =
            folder.filter(|it| Some(*it) != files.first().and_then(|it| it.parent()));
        let options = (other_folder.map(|it| ("--project-directory", it)).into_iter())
            .chain(files.iter().map(|it| ("-f", it.as_path())))
            .chain(variables.iter().map(|it| ("--env-file", it.as_path())))
            .flat_map(|(option, path)| [option.to_owned(), path.display().to_string()]);
        let first = [engine, "compose", "-p", of_compose("project")?].map(str::to_owned);
        let words = first.into_iter().chain(options).chain(["up", "-d"].map(str::to_owned));
        Some((words.collect(), of_compose("service")?))
    }

    /// The command with which a person creates it anew, and no other container.
    pub fn recreation(&self) -> Option<String> {
        if let Some(unit) = self.unit() {
            return shlex::try_join(["systemctl", "restart", unit]).ok();
        }
        let (words, service) = self.compose_up()?;
        shlex::try_join(words.iter().map(String::as_str).chain(["--no-deps", service])).ok()
    }

    /// The command that brings up its whole project.
    pub(crate) fn start_of_project(&self) -> Option<String> {
        shlex::try_join(self.compose_up()?.0.iter().map(String::as_str)).ok()
    }

    /// Docker also mounts its init program, but doesn't list that.
    pub fn mount_points(&self) -> impl Iterator<Item = &str> {
        let init = ["/sbin/docker-init", "/usr/sbin/docker-init", "/usr/bin/docker-init"];
        self.mounts.iter().flatten().map(|it| it.destination.as_str()).chain(init)
    }

    /// The path on the host of each bind mount and volume, by its path inside.
    pub fn mounted_paths(&self) -> BTreeMap<&str, &str> {
        let all = self.mounts.iter().flatten().filter(|it| !it.source.is_empty());
        all.map(|it| (it.destination.as_str(), it.source.as_str())).collect()
    }

    pub fn bind_mounts(&self) -> impl Iterator<Item = &str> {
        self.mounts.iter().flatten().filter(|it| it.r#type == "bind").map(|it| it.source.as_str())
    }

    /// Where the host has a path of the container. `None` outside its volumes.
    pub fn path_on_host(&self, path: &str) -> Option<String> {
        let is_above = |it: &&Mount| Path::new(path).starts_with(&it.destination);
        let mount =
            self.mounts.iter().flatten().filter(is_above).max_by_key(|it| &it.destination)?;
        let rest = path.strip_prefix(mount.destination.trim_end_matches('/'))?;
        (!mount.source.is_empty()).then(|| format!("{}{rest}", mount.source))
    }

    /// The bind mounts that it can't write, or that it sees where settings belong.
    pub fn protected_mounts(&self) -> impl Iterator<Item = &str> {
        let is_protected =
            |it: &&Mount| it.is_writable == Some(false) || it.destination.starts_with("/etc/");
        self.mounts.iter().flatten().filter(is_protected).map(|it| it.source.as_str())
    }

    pub fn environment_and_command(&self) -> (&[String], Vec<String>) {
        let command = [&self.path].into_iter().chain(self.args.iter().flatten()).cloned();
        (self.config.env.as_deref().unwrap_or_default(), command.collect())
    }

    pub fn published_ports(&self) -> std::collections::BTreeSet<u16> {
        let bindings = self.host_config.port_bindings.iter().flat_map(BTreeMap::values);
        let bindings = bindings.filter_map(serde_json::Value::as_array).flatten();
        bindings.filter_map(|it| it["HostPort"].as_str()?.parse().ok()).collect()
    }

    pub fn restart_policy(&self) -> &str {
        self.host_config.restart_policy.as_ref().map_or("", |policy| &policy.name)
    }
}

impl State {
    /// Why its latest start has failed. Each layer of the engine puts its own words before the cause.
    pub fn start_error(&self) -> Option<&str> {
        let begin = self.error.rmatch_indices(": ").nth(3).map_or(0, |(at, it)| at + it.len());
        self.error.get(begin..).filter(|it| !it.is_empty())
    }

    /// The latest start and the latest end.
    pub fn times(&self) -> [Timestamp; 2] {
        [&self.started_at, &self.finished_at].map(|at| at.parse().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::managers::engines::listing::examples::service;
    use serde_json::{Value, from_value, json};

    fn details(name: &str, more: &[(&str, Value)]) -> Details {
        from_value(service("shop", name, "172.18.0.2", more)).unwrap()
    }

    #[test]
    fn client_only_waits_for_a_container_that_has_not_got_ready() {
        let failed = json!({ "Status": "created", "Error": "no such program" });
        let unhealthy = json!({ "Status": "running", "Health": { "Status": "unhealthy" } });
        for (condition, state, expected) in [
            ("service_started", &failed, true),
            ("service_healthy", &unhealthy, true),
            ("service_started", &unhealthy, false),
            ("service_started", &json!({ "Status": "restarting", "ExitCode": 1 }), false),
        ] {
            let worker = [
                (
                    "Config>Labels>com.docker.compose.depends_on",
                    json!(format!("app:{condition}:false")),
                ),
                ("HostConfig>RestartPolicy>Name", json!("unless-stopped")),
                ("State>Status", json!("exited")),
            ];
            let app = details("app", &[("State", state.clone())]);
            assert_eq!(
                details("worker", &worker).was_stopped_for(&app),
                expected,
                "{condition} {state}"
            );
        }
    }

    #[test]
    fn client_of_a_waiting_client_waits_too() {
        let created = |name, need: &str| {
            details(
                name,
                &[
                    (
                        "Config>Labels>com.docker.compose.depends_on",
                        json!(format!("{need}:service_started")),
                    ),
                    ("HostConfig>RestartPolicy>Name", json!("always")),
                    ("State>Status", json!("created")),
                ],
            )
        };
        let (db, all) = (
            details("db", &[]),
            [created("proxy", "app"), created("app", "db"), created("wiki", "mail")],
        );
        let names = Details::waiting_for(vec![&db], &all).into_iter().map(Details::name);
        assert_eq!(Vec::from_iter(names), ["shop-app-1", "shop-proxy-1"]);
    }

    #[test]
    fn command_has_the_options_with_which_the_project_was_started() {
        for (files, variables, options) in [
            ("/srv/a.yml", "", "-f /srv/a.yml"),
            ("a.yml,/b.yml", "live.env", "-f /srv/a.yml -f /b.yml --env-file /srv/live.env"),
            (
                "/srv/ops/a.yml",
                "/x,/y z",
                "--project-directory /srv -f /srv/ops/a.yml --env-file /x --env-file '/y z'",
            ),
        ] {
            let labels = [
                ("Config>Labels>com.docker.compose.project.working_dir", json!("/srv")),
                ("Config>Labels>com.docker.compose.project.config_files", json!(files)),
                ("Config>Labels>com.docker.compose.project.environment_file", json!(variables)),
            ];
            let (app, up) =
                (details("app", &labels), format!("docker compose -p shop {options} up -d"));
            assert_eq!(app.recreation(), Some(format!("{up} --no-deps app")));
            assert_eq!(app.start_of_project(), Some(up));
        }
    }
}
