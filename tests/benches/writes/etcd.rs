//! Three members of etcd on loopback, with their default settings.

use crate::client::Client;
use anyhow::{Context, Result};
use serde_json::Value;
use std::{
    path::Path,
    process::{Child, Command, Stdio},
};
use tests::{parts::free_port, until};

/// The processes, with their ports for clients.
pub(crate) struct Etcd(Vec<(Child, u16)>);

impl Etcd {
    pub(crate) fn start(folder: &Path) -> Result<Self> {
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let peers = [free_port()?, free_port()?, free_port()?];
        let cluster = peers.map(|peer| format!("etcd-{peer}={}", url(peer))).join(",");
        let mut etcd = Self(Vec::new());
        for peer in peers {
            let port = free_port()?;
            let member = Command::new("etcd")
                .args(["--name", &format!("etcd-{peer}"), "--initial-cluster", &cluster])
                .args(["--listen-client-urls", &url(port), "--advertise-client-urls", &url(port)])
                .args(["--listen-peer-urls", &url(peer)])
                .args(["--initial-advertise-peer-urls", &url(peer)])
                .current_dir(folder)
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn();
            etcd.0.push((member.context("starting etcd: install etcd-server")?, port));
        }
        Ok(etcd)
    }

    /// The port of the leader.
    pub(crate) fn leader(&self) -> Result<u16> {
        let leads = |port: u16| {
            let status = Client::connect(port).ok()?.post("/v3/maintenance/status", "{}").ok()?;
            let status: Value = serde_json::from_str(&status).ok()?;
            (status["leader"] == status["header"]["member_id"]).then_some(port)
        };
        until("etcd has a leader", || self.0.iter().find_map(|(_, port)| leads(*port)))
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for (member, _) in &mut self.0 {
            // An error means that it has already ended.
            drop(member.kill());
            drop(member.wait());
        }
    }
}
