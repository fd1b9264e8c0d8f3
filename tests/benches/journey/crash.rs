//! Measures the time from `kill -9` of a service to the start of its repair, for Hearten and monit.

use crate::{figures::Figures, now_nanos, settled};
use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use std::{
    fmt::Write,
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};
use tests::{Mesh, until};

/// A program that ends when this is dropped.
pub(crate) struct Running(pub(crate) Child);

impl Drop for Running {
    fn drop(&mut self) {
        if let Err(error) = self.0.kill().and_then(|()| self.0.wait()) {
            eprintln!("could not end a program: {error}");
        }
    }
}

/// A daemon, and a script that records the time and starts it again.
struct Service(PathBuf);

impl Service {
    fn start(folder: &Path, name: &str) -> Result<Self> {
        let service = Self(folder.join(name));
        let (path, stamp) = (service.0.display(), tests::binary("stamp"));
        let script = format!(
            "#!/bin/sh\n{} {path}.started\nsetsid sleep 3600 </dev/null >/dev/null 2>&1 &\necho $! >{path}.pid\n",
            stamp.display()
        );
        fs::write(&service.0, script)?;
        fs::set_permissions(&service.0, PermissionsExt::from_mode(0o700))?;
        ensure!(Command::new(&service.0).status()?.success(), "the service did not start");
        Ok(service)
    }

    fn kill(&self) -> Result<()> {
        let pid = fs::read_to_string(self.0.with_extension("pid"))?.trim().parse()?;
        Ok(kill_process(Pid::from_raw(pid).context("a process ID")?, Signal::KILL)?)
    }

    fn measure(&self, figures: &mut Figures, more: serde_json::Value) -> Result<()> {
        let stamps = self.0.with_extension("started");
        fs::remove_file(&stamps)?;
        let killed = now_nanos()?;
        self.kill()?;
        let started = until("the repair has started", || {
            fs::read_to_string(&stamps).ok()?.trim().parse().ok()
        })?;
        figures.took(killed, started, more)
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        if let Err(error) = self.kill() {
            eprintln!("could not end {}: {error}", self.0.display());
        }
    }
}

/// Each run has its own service, so that Hearten can keep its default cooldown.
pub(crate) fn measure(mesh: &Mesh, runs: u32, ours: &mut Figures, out: &Path) -> Result<()> {
    let (folder, mut theirs) = (mesh.folder(), Figures::new("crash-monit", out)?);
    let (mut documents, mut services) = (String::new(), Vec::new());
    for (run, host) in (0..runs).zip(mesh.hosts.iter().cycle()) {
        let (service, host) = (Service::start(&folder, &format!("service-{run}"))?, &host.name);
        let path = service.0.display();
        writeln!(
            documents,
            "[[check]]\nname = 'c{run}'\nprocess = {{ pidfile = '{path}.pid' }}\nwhere = {{ id = '{host}' }}\n\
             [[runbook]]\nname = 'r{run}'\non = {{ check = 'c{run}' }}\nstep = [{{ name = 'start', run = ['{path}'] }}]"
        )?;
        services.push((service, host));
    }
    for host in &mesh.hosts {
        writeln!(documents, "[[host]]\nname = '{0}'\nlabels = {{ id = '{0}' }}", host.name)?;
    }
    mesh.apply(&documents)?;
    let watched = Service::start(&folder, "of-monit")?;
    let (file, path) = (folder.join("monitrc"), watched.0.display());
    fs::write(
        &file,
        format!(
            "set daemon 1\nset pidfile {path}.own\nset idfile {path}.id\nset statefile {path}.state\n\
         check process service with pidfile {path}.pid\nstart program = \"{path}\"\nstop program = \"/bin/true\"\n"
        ),
    )?;
    fs::set_permissions(&file, PermissionsExt::from_mode(0o600))?;
    let monit = Command::new("monit")
        .arg("-Ic")
        .arg(&file)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    let _monit = Running(monit.context("starting monit: install the package `monit`")?);
    for (service, host) in &services {
        settled(mesh)?;
        let leads = mesh[0].status().is_some_and(|status| status["leader"] == host.as_str());
        // The random part spreads the kills over the cycle of monit.
        std::thread::sleep(Duration::from_millis(rand::random_range(2_000..3_000)));
        service.measure(ours, json!({"host": host, "leads": leads}))?;
        std::thread::sleep(Duration::from_millis(500));
        watched.measure(&mut theirs, json!({}))?;
    }
    theirs.show(runs);
    Ok(())
}
