//! The demo's hosts on loopback, each with its own data directory and agent.

use super::cleanup::{self, ProcessCleanup};
use anyhow::{Context, bail, ensure};
use node_api::{
    self as control, Query,
    views::{StatusView, envelope},
};
use node_setup::data_dir;
use rustix::process::Pid;
use serde::de::DeserializeOwned;
use std::{
    fs::OpenOptions,
    net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

/// How long to wait for any event before the demo fails.
const PATIENCE: Duration = Duration::from_secs(30);

pub(super) struct Host {
    pub(super) name: String,
    pub(super) role: &'static str,
    address: SocketAddr,
    pub(super) http: SocketAddr,
    daemon: Option<Child>,
}

pub(super) struct Stage {
    pub(super) program: PathBuf,
    pub(super) hosts: Vec<Host>,
    pub(super) service: SocketAddr,
    pub(super) shop: SocketAddr,
    pub(super) curtain: Arc<ProcessCleanup>,
    folder: PathBuf,
}

impl Stage {
    /// Prepares `peers` hosts: one web host, and hosts that run an application.
    pub(super) fn new(peers: usize) -> anyhow::Result<Self> {
        let folder = tempfile::Builder::new().prefix("hearten-demo-").tempdir()?.keep();
        let program = std::env::current_exe().context("finding this program")?;
        // The system uses ports from 32768 for outgoing connections. One of these could be taken
        // before its host starts.
        let mut free = (rand::random_range(20_000..31_000)..32_000)
            .map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
            .filter(|at| TcpListener::bind(at).is_ok() && UdpSocket::bind(at).is_ok());
        let mut free_address = || free.next().context("no port below 32000 is free on loopback");
        let (service, shop) = (free_address()?, free_address()?);
        let mut hosts = Vec::new();
        for number in 1..=peers {
            let address = free_address()?;
            let (role, number) = if number == 2 { ("web", 1) } else { ("app", number) };
            let name =
                format!("{role}-{}", if role == "app" && number > 2 { number - 1 } else { number });
            hosts.push(Host { name, role, address, http: free_address()?, daemon: None });
        }
        Ok(Self { program, hosts, service, shop, curtain: Arc::default(), folder })
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(super) fn data(&self, host: usize) -> PathBuf {
        self.folder.join(&self.hosts[host].name)
    }

    /// Runs a command on a host, as an operator would. It has to succeed.
    pub(super) fn hearten(&self, host: usize, arguments: &[&str]) -> anyhow::Result<String> {
        let mut command = Command::new(&self.program);
        command.arg("--data-dir").arg(self.data(host)).args(arguments).stdin(Stdio::null());
        command.env("HEARTEN_OPERATOR_KEY", self.data(0).join("operator.key"));
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let running = self.curtain.start(&mut command)?;
        let Output { status, stdout, stderr } = running.wait_with_output()?;
        ensure!(
            status.success(),
            "hearten {}: {}",
            arguments.join(" "),
            String::from_utf8_lossy(&stderr)
        );
        Ok(String::from_utf8_lossy(&stdout).into_owned())
    }

    /// Adds a host to the mesh. The first host creates the mesh, the others join with a token.
    pub(super) fn enter(&mut self, host: usize) -> anyhow::Result<()> {
        let Host { name, role, address, http, .. } = &self.hosts[host];
        let (address, label) = (address.to_string(), format!("role={role}"));
        let zone = format!("zone={}", ["a", "b", "c"][host % 3]);
        let options = [
            "--name",
            name,
            "--listen",
            &address,
            "--advertise",
            &address,
            "--http",
            &http.to_string(),
            "--label",
            &label,
            "--label",
            &zone,
        ];
        if host == 0 {
            self.hearten(host, &[&["init", "--mesh", "demo"], &options[..]].concat())?;
        } else {
            let token = self.hearten(0, &["token", "create"])?;
            let peer = self.hosts[0].address.to_string();
            let join = ["join", "--via", &peer, token.trim()];
            self.hearten(host, &[&join, &options[..]].concat())?;
        }
        self.start(host)
    }

    pub(super) fn start(&mut self, host: usize) -> anyhow::Result<()> {
        let path = self.folder.join(format!("{}.log", self.hosts[host].name));
        let log = OpenOptions::new().create(true).append(true).open(path)?;
        let mut command = Command::new(&self.program);
        command.arg("--data-dir").arg(self.data(host)).arg("run").stdin(Stdio::null());
        command.stdout(log.try_clone()?).stderr(log);
        self.hosts[host].daemon =
            Some(self.curtain.start(&mut command).context("starting an agent")?);
        let data = self.data(host);
        self.until("an agent answers", || control::call(&data, &Query::Status.into()).ok())
            .map(drop)
    }

    /// Kills a host's agent, even if a step started it.
    pub(super) fn kill(&mut self, host: usize) -> anyhow::Result<()> {
        cleanup::kill(pid_of(&self.data(host)).context("the agent runs")?);
        if let Some(mut daemon) = self.hosts[host].daemon.take() {
            daemon.wait()?;
        }
        Ok(())
    }

    pub(super) fn ask<T: DeserializeOwned>(&self, host: usize, query: Query) -> Option<T> {
        envelope::read(&control::call(&self.data(host), &query.into()).ok()?).ok()
    }

    pub(super) fn status(&self, host: usize) -> Option<StatusView> {
        self.ask(host, Query::Status)
    }

    /// Waits until `look` finds something.
    pub(super) fn until<T>(
        &self,
        what: &str,
        mut look: impl FnMut() -> Option<T>,
    ) -> anyhow::Result<T> {
        let began = Instant::now();
        loop {
            if let Some(found) = look() {
                return Ok(found);
            }
            ensure!(!self.curtain.has_fallen(), "the demo is being stopped");
            if began.elapsed() > PATIENCE {
                bail!("gave up after {PATIENCE:?}, waiting until {what}");
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

/// The process that has locked a data directory.
fn pid_of(data: &Path) -> Option<Pid> {
    let held = data_dir::DataDir::open(data).err()?;
    let node_setup::SetupError::InUse { pid, .. } = held else { return None };
    Pid::from_raw(pid.parse().ok()?)
}
