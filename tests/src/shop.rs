//! A mesh with something of everything, for the tests of the web interface, the API and the metrics.

use crate::{Hook, Host, Mesh, parts::free_port, post};
use anyhow::{Context, Result, ensure};
use serde_json::json;

/// Markup that must appear as text wherever it is shown.
pub const ATTACK: &str = "\"><img src=x onerror=alert(1)>";

#[derive(Debug)]
pub struct Shop {
    pub mesh: Mesh,
    pub hook: Hook,
}

impl Shop {
    /// Starts the first hosts of db-1, web-1 and web-2, without documents.
    pub fn start(hosts: usize) -> Result<Self> {
        let mut mesh = Mesh::empty()?;
        for (name, labels) in [
            ("db-1", "role=db,zone=fra"),
            ("web-1", "role=web,zone=fra"),
            ("web-2", "role=web,zone=ams"),
        ]
        .into_iter()
        .take(hosts)
        {
            let mut host = Host::new(&mesh.folder(), name)?;
            host.http = Some(free_port()?);
            mesh.add_host(host, labels)?;
        }
        mesh.settled()?;
        Ok(Self { mesh, hook: Hook::listen()? })
    }

    pub fn port(&self, host: usize) -> u16 {
        self.mesh[host].http.unwrap_or_default()
    }

    /// Applies the documents, lets a job check in, and raises an alert.
    pub fn open(&self) -> Result<()> {
        let documents =
            include_str!("shop.toml").replace("FOLDER", &self.mesh.folder().to_string_lossy());
        self.mesh.apply(&documents.replace("HOOK", &self.hook.url()))?;
        let labels = json!({ "alertname": ATTACK, "array": ATTACK });
        let alert = json!([{ "labels": labels, "annotations": { "summary": ATTACK } }]);
        ensure!(post(self.port(0), "/api/v2/alerts", alert.to_string().as_bytes())?.0 == 200);
        ensure!(crate::web::get(self.port(0), "/ping/any/nightly-backup", "")?.status == 200);
        Ok(())
    }

    /// Makes a check fail with this output. Returns the ID of its incident once it has this state.
    pub fn fail(&self, host: &str, check: &str, output: &str, state: &str) -> Result<String> {
        let known = self.mesh.incidents(0)?;
        let (draft, file) = (self.mesh.folder().join("draft"), format!("{host}.{check}"));
        std::fs::write(&draft, output)?;
        std::fs::rename(draft, self.mesh.folder().join(file))?;
        let incident = self.mesh.incident(0, state, |one| {
            one["trigger"]["check"] == check
                && one["state"] == state
                && known.iter().all(|old| old["id"] != one["id"])
        })?;
        incident["id"].as_str().map(str::to_owned).context("an id")
    }
}
