//! A virtual network lab on one machine, for tests that need more than loopback.
//!
//! Each host is a network namespace with one cable to a switch. It has an address, a firewall, a
//! boot id and, if the test needs it, a BMC. Its agent runs in the namespace. Tests can cause
//! failures: see [`faults`] for the network and the processes, [`bmc`] for the power, and [`wire`]
//! for a cable that delays, repeats and reorders packets.
//!
//! The lab needs root and Debian's packages `iproute2` and `nftables`. Use [`require`] to check for
//! them. It does not touch the machine's own network. Dropping the lab removes its namespaces. The
//! next test program removes those of a killed one.

pub mod bed;
pub mod bmc;
pub mod cloud;
pub mod faults;
pub mod sampler;
pub mod service;
pub mod wire;

pub use bed::Bed;
pub use bmc::{Bmc, Manner};
pub use cloud::Cloud;
pub use sampler::Sampler;
pub use wire::{Manners, Wire};

use crate::{Hook, Host, Mesh, local_user::require_root, parts::program, until};
use anyhow::{Context, Result};
use std::{
    fs::Permissions,
    net::SocketAddr,
    ops::{Deref, DerefMut},
    os::unix::fs::PermissionsExt,
};

/// The port of all agents. Each host has its own address.
const PORT: u16 = 4327;

/// Fails unless the lab can run here with these additional programs, given with their Debian
/// packages.
pub fn require(programs: &[(&str, &str)]) -> Result<()> {
    require_root()?;
    let always = [("ip", "iproute2"), ("nft", "nftables")];
    always.iter().chain(programs).try_for_each(|(name, package)| program(name, package).map(drop))
}

/// The programs needed for fencing through a BMC, with their Debian packages.
pub const FENCING: [(&str, &str); 4] = [
    ("ipmi_sim", "openipmi"),
    ("ipmitool", "ipmitool"),
    ("fence_ipmilan", "fence-agents"),
    ("arping", "iputils-arping"),
];

/// A mesh whose hosts run in a virtual network.
#[derive(Debug)]
pub struct Lab {
    /// The mesh. Host *n* of the mesh is host *n* of the network.
    pub mesh: Mesh,
    /// The BMC of each host, if the test needs them.
    pub bmcs: Vec<Bmc>,
    /// The network. Dropped last, because this kills the processes that still run in it.
    pub bed: Bed,
}

impl Lab {
    /// Starts a mesh with these host labels in its own network, like [`Mesh::of`].
    pub fn of(labels: &[&str]) -> Result<Self> {
        let mesh = Mesh::empty()?;
        let bed = Bed::build(labels.len(), &mesh.folder())?;
        let mut lab = Self { mesh, bmcs: Vec::new(), bed };
        for labels in labels {
            lab.add(labels)?;
        }
        lab.mesh.settled()?;
        Ok(lab)
    }

    /// Starts a mesh of `count` hosts without labels.
    pub fn sized(count: usize) -> Result<Self> {
        Self::of(&vec![""; count])
    }

    /// Starts a mesh in which each host has a BMC with this behavior. A `[[host]]` document has its
    /// address, and each host's secrets have its password.
    pub fn with_bmcs(labels: &[&str], manners: impl Fn(usize) -> Manner) -> Result<Self> {
        let mesh = Mesh::empty()?;
        let bed = Bed::build(labels.len(), &mesh.folder())?;
        let mut lab = Self { mesh, bmcs: Vec::new(), bed };
        for (host, labels) in labels.iter().enumerate() {
            lab.add(labels)?;
            let secrets = lab.mesh[host].data.join("secrets.toml");
            std::fs::write(&secrets, format!("bmc-password = \"{}\"\n", bmc::PASSWORD))?;
            std::fs::set_permissions(&secrets, Permissions::from_mode(0o600))?;
            let bmc = Bmc::attach(&lab.bed, &lab.mesh[host], host, manners(host))?;
            lab.bmcs.push(bmc);
        }
        lab.mesh.settled()?;
        let bmcs = lab.bmcs.iter().map(|bmc| bmc.address.to_string()).collect::<Vec<_>>();
        lab.mesh.describe(|host| format!("labels = {{ bmc = \"{}\" }}", bmcs[host]))?;
        lab.pinged()?;
        Ok(lab)
    }

    /// Waits until each voter has pinged all other hosts. Before that, none of them can count as dead.
    pub fn pinged(&self) -> Result<()> {
        until("the voters have pinged all hosts", || {
            let status = self.mesh[0].status()?;
            let rows = status["hosts"].as_array()?;
            for row in rows.iter().filter(|it| it["role"] == "leader" || it["role"] == "voter") {
                let host = &self.mesh[self.mesh.place(row["name"].as_str()?).ok()?];
                let bytes = std::fs::read(host.data.join("pings.json")).ok()?;
                let pings: serde_json::Value = serde_json::from_slice(&bytes).ok()?;
                (pings.as_object()?.len() + 1 == rows.len()).then_some(())?;
            }
            Some(())
        })
    }

    /// Starts the agent of the next host in the network and adds it to the mesh.
    fn add(&mut self, labels: &str) -> Result<usize> {
        let place = self.mesh.hosts.len();
        let address = SocketAddr::new(self.bed.address(place).into(), PORT);
        let mut host = Host::at(&self.mesh.folder(), &format!("h{}", place + 1), address);
        host.through = self.bed.through(place)?;
        self.mesh.add_host(host, labels)
    }

    /// Starts a webhook server that all hosts can reach.
    pub fn hook(&self) -> Result<Hook> {
        let address = self.bed.hub_address();
        let listener = self.bed.inside(&self.bed.hub(), move || {
            std::net::TcpListener::bind((address, 0)).context("the hook's socket")
        })??;
        Hook::on(listener)
    }

    /// Returns the lines of a file in the mesh's folder. A missing file has none.
    pub fn lines(&self, name: &str) -> Vec<String> {
        let text = std::fs::read_to_string(self.mesh.folder().join(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    /// Makes a host hang: all its processes are stopped, and all its packets are dropped.
    pub fn hang(&self, host: usize) -> Result<()> {
        self.signal_all(host, "STOP")?;
        self.wall(host, faults::Wall::Silent)
    }

    /// Changes the address of a host and restarts its agent, as after a move to another network.
    pub fn renumber(&mut self, host: usize) -> Result<()> {
        self.mesh.hosts[host].stop()?;
        let old = self.bed.address(host).to_string();
        self.bed.renumber(host)?;
        let new = self.bed.address(host);
        let file = self.mesh[host].data.join("hearten.toml");
        let text = std::fs::read_to_string(&file).context("the host's configuration")?;
        // Other lines may contain addresses of other hosts, so they stay the same.
        let mine = |line: &str| line.starts_with("listen") || line.starts_with("advertise");
        let moved = |line: &str| {
            if mine(line) { line.replace(&old, &new.to_string()) } else { line.to_owned() }
        };
        std::fs::write(&file, text.lines().map(moved).collect::<Vec<_>>().join("\n") + "\n")?;
        let host = &mut self.mesh.hosts[host];
        host.address = SocketAddr::new(new.into(), PORT);
        host.start()
    }

    /// Waits until host `looker` sees all hosts as up and no incident is open.
    pub fn calm(&self, looker: usize) -> Result<()> {
        self.calm_except(looker, &[])
    }

    /// Like [`Self::calm`], but the hosts with these names may be in any state.
    pub fn calm_except(&self, looker: usize, names: &[&str]) -> Result<()> {
        let count = self.mesh.hosts.len();
        let is_excepted = |name: &serde_json::Value| names.iter().any(|it| name == it);
        until("everybody is alive and every incident over", || {
            let status = self.mesh[looker].status()?;
            let peers = status["hosts"].as_array()?;
            let alive =
                peers.iter().filter(|it| it["state"] == "up" || is_excepted(&it["name"])).count();
            let calm = status["quorum"] == true && alive == count;
            let incidents = self.mesh.incidents(looker).ok()?;
            let over = |state: &serde_json::Value| state == "resolved" || state == "closed";
            (calm && incidents.iter().all(|it| over(&it["state"]) || is_excepted(&it["host"])))
                .then_some(())
        })
        .with_context(|| format!("{:#?}", self.mesh.incidents(looker)))
    }
}

impl Deref for Lab {
    type Target = Mesh;
    fn deref(&self) -> &Mesh {
        &self.mesh
    }
}

impl DerefMut for Lab {
    fn deref_mut(&mut self) -> &mut Mesh {
        &mut self.mesh
    }
}
