//! A mesh of hosts on loopback.

use crate::{Host, Turn, logs, parts::free_port, until};
use anyhow::{Context, Result};
use node_api::Query;
use serde_json::Value;
use std::{ops::Index, path::PathBuf};
use tempfile::TempDir;

/// The maximum number of voters by default.
const VOTERS_MAX: usize = 5;

#[derive(Debug)]
pub struct Mesh {
    /// The hosts. The first one founded the mesh and has the operator's key.
    pub hosts: Vec<Host>,
    folder: Option<TempDir>,
    _turn: Turn,
}

impl Mesh {
    /// Starts a mesh of hosts named `h1`, `h2`, … with these labels, such as `role=web,zone=a`.
    /// Waits until all are up and the expected number of voters exists.
    pub fn of(labels: &[&str]) -> Result<Self> {
        let mut mesh = Self::empty()?;
        for labels in labels {
            mesh.add(labels)?;
        }
        mesh.settled()?;
        Ok(mesh)
    }

    /// Creates a mesh without hosts. Add them with [`Self::add`].
    pub fn empty() -> Result<Self> {
        // Evidence follows no links.
        let temporary = std::env::temp_dir().canonicalize()?;
        let folder = tempfile::Builder::new().prefix("hearten-").tempdir_in(temporary)?;
        Ok(Self { hosts: Vec::new(), folder: Some(folder), _turn: Turn::take() })
    }

    /// Starts a mesh of `count` hosts without labels.
    pub fn sized(count: usize) -> Result<Self> {
        Self::of(&vec![""; count])
    }

    /// Starts a mesh in which each host serves HTTP on loopback.
    pub fn with_http(count: usize) -> Result<Self> {
        let mut mesh = Self::empty()?;
        for number in 1..=count {
            let mut host = Host::new(&mesh.folder(), &format!("h{number}"))?;
            host.http = Some(free_port()?);
            mesh.add_host(host, "")?;
        }
        mesh.settled()?;
        Ok(mesh)
    }

    /// Returns the folder of the mesh, in which tests can create files.
    pub fn folder(&self) -> PathBuf {
        self.folder.as_ref().map(|folder| folder.path().to_owned()).unwrap_or_default()
    }

    /// Adds a host. The first host founds the mesh, and the others join it.
    pub fn add(&mut self, labels: &str) -> Result<usize> {
        let host = Host::new(&self.folder(), &format!("h{}", self.hosts.len() + 1))?;
        self.add_host(host, labels)
    }

    /// Adds an existing host.
    pub fn add_host(&mut self, host: Host, labels: &str) -> Result<usize> {
        let place = self.join(host, labels, &[])?;
        // The first three hosts vote because of their tokens. A mesh of five has five voters.
        if self.hosts.len() == VOTERS_MAX {
            for host in &self.hosts[3..] {
                self.hosts[0].ok(&["host", "promote", &host.name])?;
            }
        }
        Ok(place)
    }

    /// Adds a host with a token that gives no vote.
    pub fn add_member(&mut self) -> Result<usize> {
        let host = Host::new(&self.folder(), &format!("h{}", self.hosts.len() + 1))?;
        self.join(host, "", &["--member"])
    }

    /// Lets hosts join, but not start, until the mesh is large.
    pub fn make_large(&self) -> Result<()> {
        self.grow_to(protocol::ledger::gossip_core::SMALL_MESH_MAX + 1)
    }

    /// Lets hosts join, but not start, until the mesh has this size.
    pub fn grow_to(&self, size: usize) -> Result<()> {
        let token = self[0].ok(&["token", "create", "--member", "--uses", "200"])?;
        for number in self.hosts.len() + 1..=size {
            let mut host = Host::new(&self.folder(), &format!("h{number}"))?;
            host.through.clone_from(&self[0].through);
            host.address.set_ip(self[0].address.ip());
            host.ok_inside(&[
                "join",
                token.trim(),
                "--name",
                &host.name,
                "--listen",
                &host.address.to_string(),
            ])?;
        }
        Ok(())
    }

    /// Adds a host with a token that has these options.
    pub fn join(&mut self, mut host: Host, labels: &str, token_options: &[&str]) -> Result<usize> {
        let address = host.address.to_string();
        let mut arguments =
            vec!["--name", &host.name, "--listen", &address, "--advertise", &address];
        let http = host.http.map_or("off".to_owned(), |port| format!("127.0.0.1:{port}"));
        arguments.extend(["--http", &http]);
        for label in labels.split(',').filter(|label| !label.is_empty()) {
            arguments.extend(["--label", label]);
        }
        if let Some(founder) = self.hosts.first() {
            let token = founder.ok(&[&["token", "create"], token_options].concat())?;
            let peer = founder.address.to_string();
            let mut join = vec!["join", "--via", &peer, token.trim()];
            join.extend(arguments);
            host.ok_inside(&join)?;
        } else {
            let mut init = vec!["init"];
            init.extend(arguments);
            host.ok(&init)?;
        }
        host.start()?;
        if self.hosts.is_empty() {
            until("the mesh is founded", || {
                host.status().filter(|status| status["mesh"] != "" && status["quorum"] == true)
            })?;
        }
        self.hosts.push(host);
        Ok(self.hosts.len() - 1)
    }

    /// Waits until all hosts see each other as up and the expected number of voters exists. All
    /// hosts must be running.
    pub fn settled(&self) -> Result<()> {
        let count = self.hosts.len();
        let voters = match count {
            0..3 => 1,
            3..5 => 3,
            _ => 5,
        };
        until("all are alive and enough of them vote", || {
            let all_agree = self.hosts.iter().all(|host| {
                let Some(status) = host.status() else { return false };
                let Some(peers) = status["hosts"].as_array() else { return false };
                let alive = peers.iter().filter(|peer| peer["state"] == "up").count();
                let votes =
                    peers.iter().filter(|p| p["role"] == "voter" || p["role"] == "leader").count();
                status["quorum"] == true && alive == count && votes == voters
            });
            all_agree.then_some(())
        })
        .with_context(|| format!("{:#?}", self.hosts.iter().map(Host::status).collect::<Vec<_>>()))
    }

    /// Returns the leader. Waits until there is one.
    pub fn leader(&mut self) -> Result<usize> {
        until("there is a leader", || {
            let running: Vec<usize> =
                (0..self.hosts.len()).filter(|n| self.hosts[*n].is_running()).collect();
            let named = running.iter().find_map(|n| {
                let status = self.hosts[*n].status()?;
                (status["quorum"] == true).then_some(())?;
                status["leader"].as_str().map(str::to_owned)
            })?;
            running.into_iter().find(|n| self.hosts[*n].name == named)
        })
    }

    /// Returns a running voter that is neither the leader nor the founder. Waits until there is
    /// one.
    pub fn follower(&mut self) -> Result<usize> {
        let leader = self.leader()?;
        let candidates: Vec<usize> =
            (1..self.hosts.len()).filter(|n| *n != leader && self.hosts[*n].is_running()).collect();
        until("there is a follower that votes", || {
            candidates.iter().copied().find(|n| {
                let row = self.hosts[leader].peer(&self.hosts[*n].name);
                row.is_some_and(|row| row["role"] == "voter")
            })
        })
    }

    /// Returns the index of the host with this name.
    pub fn place(&self, name: &str) -> Result<usize> {
        let place = self.hosts.iter().position(|host| host.name == name);
        place.with_context(|| format!("no host is called {name}"))
    }

    /// Returns the path of the operator's key on the founder's host.
    pub fn key(&self) -> String {
        self.hosts[0].data.join("operator.key").to_string_lossy().into_owned()
    }

    /// Adds an operator with these options, and connects their laptop.
    pub fn laptop(&self, operator: &str, options: &[&str]) -> Result<Host> {
        let laptop = Host::laptop(&self.folder(), operator)?;
        let key = laptop.ok(&["operator", "key", "--create"])?;
        self[0].ok(&[&["operator", "add", operator, key.trim()], options].concat())?;
        laptop.ok(&["connect", self[0].ok(&["operator", "remote", operator])?.trim()])?;
        Ok(laptop)
    }

    /// Applies documents as the operator, on the founder's host. Waits until each host that follows
    /// the log has them, so that the test can go on with any host.
    pub fn apply(&self, documents: &str) -> Result<String> {
        let printed = self.apply_at(0, documents)?;
        let revisions = || {
            let statuses =
                self.hosts.iter().filter(|host| !host.is_paused()).filter_map(Host::status);
            let following = statuses.filter(|status| status["quorum"] == true);
            following.filter_map(|status| status["revision"].as_u64())
        };
        let newest = revisions().max().unwrap_or_default();
        until(&format!("all hosts with a quorum have revision {newest}"), || {
            revisions().all(|revision| revision >= newest).then_some(())
        })?;
        Ok(printed)
    }

    /// Applies documents as the operator, on this host. Other hosts may not have them yet.
    pub fn apply_at(&self, host: usize, documents: &str) -> Result<String> {
        let file = self.folder().join("documents.toml");
        std::fs::write(&file, documents)?;
        self.hosts[host].ok(&["apply", &file.to_string_lossy(), "--key", &self.key()])
    }

    /// Applies a `[[host]]` document with these facts for each host.
    pub fn describe(&self, facts: impl Fn(usize) -> String) -> Result<()> {
        let document = |(place, host): (usize, &Host)| {
            format!("[[host]]\nname = \"{}\"\n{}\n", host.name, facts(place))
        };
        let documents: String = self.hosts.iter().enumerate().map(document).collect();
        self.apply(&documents).map(drop)
    }

    /// Returns the incidents that `host` knows, newest first.
    pub fn incidents(&self, host: usize) -> Result<Vec<Value>> {
        let list =
            self.hosts[host].ask(Query::Incidents { open: false, peer: None, since: None })?;
        Ok(list["incidents"].as_array().cloned().unwrap_or_default())
    }

    /// Waits until `host` knows an incident that matches `fits`, and returns it with all details.
    /// The error lists the existing incidents.
    pub fn incident(
        &self,
        host: usize,
        what: &str,
        fits: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        until(what, || {
            let incidents = self.incidents(host).ok()?;
            let id = incidents.iter().find(|incident| fits(incident))?["id"].as_str()?.to_owned();
            self.hosts[host].json(&["incident", "show", &id]).ok()
        })
        .with_context(|| format!("{:#?}", self.incidents(host)))
    }
}

impl Index<usize> for Mesh {
    type Output = Host;
    fn index(&self, place: usize) -> &Host {
        &self.hosts[place]
    }
}

impl Drop for Mesh {
    fn drop(&mut self) {
        self.hosts.clear();
        if let Err(error) = logs::save(&self.folder()) {
            eprintln!("the mesh's logs are lost: {error:#}");
        }
        if (std::thread::panicking() || std::env::var_os("HEARTEN_KEEP").is_some())
            && let Some(folder) = self.folder.take()
        {
            eprintln!("the mesh's data and logs are kept in {}", folder.keep().display());
        }
    }
}
