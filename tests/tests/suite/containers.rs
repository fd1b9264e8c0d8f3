//! Checks, steps and evidence for containers, with a real Podman that has its own folder and socket.

use anyhow::{Result, ensure};
use serde_json::Value;
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};
use tests::{
    Mesh,
    parts::{evidence, program},
    until,
};

struct Podman {
    folder: PathBuf,
    service: Option<Child>,
}

impl Podman {
    fn start(folder: &Path, busybox: &Path) -> Result<Self> {
        let mut podman = Self { folder: folder.to_owned(), service: None };
        fs::create_dir_all(folder.join("image/bin"))?;
        for name in ["sh", "sleep", "test"] {
            fs::copy(busybox, folder.join("image/bin").join(name))?;
        }
        let settings = format!(
            "[containers]\nnetns = 'none'\nlog_driver = 'k8s-file'\ndefault_ulimits = ['nofile=1024:1024', 'nproc=1024:1024']\n\
             [engine]\nruntime = 'runc'\ncgroup_manager = 'cgroupfs'\nevents_logger = 'file'\ntmp_dir = '{}/tmp'\n",
            folder.display()
        );
        fs::write(folder.join("containers.conf"), settings)?;
        let address = format!("unix://{}", podman.socket().display());
        podman.service = Some(
            podman
                .command()
                .args(["system", "service", "--time=0", &address])
                .stderr(Stdio::null())
                .spawn()?,
        );
        until("Podman listens", || podman.socket().exists().then_some(()))?;
        Ok(podman)
    }

    fn socket(&self) -> PathBuf {
        self.folder.join("api.sock")
    }

    fn command(&self) -> Command {
        let mut command = Command::new("podman");
        command
            .env("CONTAINERS_CONF", self.folder.join("containers.conf"))
            .arg("--storage-driver=vfs");
        command
            .arg("--root")
            .arg(self.folder.join("root"))
            .arg("--runroot")
            .arg(self.folder.join("run"));
        command
    }

    fn ok(&self, arguments: &[&str]) -> Result<String> {
        let output = self.command().args(arguments).output()?;
        ensure!(
            output.status.success(),
            "podman {arguments:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8(output.stdout)?.trim().to_owned())
    }

    /// Its program ignores SIGTERM, so a stop ends with the same exit code as a crash.
    fn run(&self, name: &str, options: &[&str]) -> Result<String> {
        let image = self.folder.join("image").display().to_string();
        let program =
            ["--rootfs", &image, "/bin/sh", "-c", "echo serving since today; exec sleep 600"];
        self.ok(
            &[&["run", "--detach", "--stop-timeout=4", "--name", name], options, &program].concat()
        )
    }

    fn crash(&self, name: &str) -> Result<()> {
        let pid = self.ok(&["inspect", "--format={{.State.Pid}}", name])?;
        ensure!(Command::new("kill").args(["-9", &pid]).status()?.success());
        Ok(())
    }
}

impl Drop for Podman {
    fn drop(&mut self) {
        let removed = self.ok(&["rm", "--all", "--force", "--time=0"]);
        let ended =
            self.service.as_mut().map(|service| service.kill().and_then(|()| service.wait()));
        if removed.is_err() || ended.is_some_and(|ended| ended.is_err()) {
            eprintln!("Podman was not cleaned up: {removed:?}");
        }
    }
}

fn start(keys: &str) -> Result<(Podman, Mesh)> {
    program("podman", "podman")?;
    let busybox = program("busybox", "busybox-static")?;
    let mesh = Mesh::sized(1)?;
    let podman = Podman::start(&mesh.folder().join("podman"), &busybox)?;
    podman.run(
        "web",
        &["--health-cmd=test ! -e /sick", "--health-interval=disable", "--health-retries=1"],
    )?;
    podman.ok(&["healthcheck", "run", "web"])?;
    mesh.apply(&format!(
        "[[check]]\nname = 'c'\n{}\n[[runbook]]\nname = 'r'\non = {{ check = 'c' }}\n\
         evidence = [{{ container = true }}]\nstep = [{{ name = 'restart', restart_container = true }}]\n",
        keys.replace("SOCKET", &podman.socket().display().to_string())
    ))?;
    Ok((podman, mesh))
}

fn wait_for(mesh: &Mesh, check: &str, summary: &str) -> Result<()> {
    until(summary, || {
        let host = mesh[0].ok(&["host", "show", "h1"]).ok()?;
        host.lines().any(|line| line.contains(check) && line.contains(summary)).then_some(())
    })
}

fn resolved(mesh: &Mesh, check: &str) -> Result<Value> {
    mesh.incident(0, "the repair", |incident| {
        incident["trigger"]["check"] == check && incident["state"] == "resolved"
    })
}

#[test]
#[ignore = "needs root and Debian packages"]
fn crashed_container_is_restarted_at_once_with_its_log_as_evidence() -> Result<()> {
    let started = start("every = '1h'\ncontainer = { name = 'app', socket = 'SOCKET' }")?;
    let (podman, mesh) = &started;
    let (code, said) = mesh[0].fails(&["check", "run", "c"])?;
    ensure!(code == 7, "{said}");
    podman.run("app", &[])?;
    mesh.apply(&format!(
        "[[check]]\nname = 'c'\nevery = '2h'\ncontainer = {{ name = 'app', socket = '{}' }}",
        podman.socket().display()
    ))?;
    wait_for(mesh, "c", "app runs")?;
    podman.ok(&["restart", "app"])?;
    podman.ok(&["stop", "app"])?;
    podman.ok(&["start", "app"])?;
    // The agent holds a handle of the process once it has seen the container again.
    let pid = format!("\nPid:\t{}\n", podman.ok(&["inspect", "--format={{.State.Pid}}", "app"])?);
    let files = format!("/proc/{}/fdinfo", mesh[0].pid()?);
    until("the new process is watched", || {
        fs::read_dir(&files)
            .ok()?
            .flatten()
            .find(|file| fs::read_to_string(file.path()).is_ok_and(|text| text.contains(&pid)))
    })?;
    ensure!(mesh.incidents(0)?.is_empty(), "a restart by an admin is no crash");

    podman.crash("app")?;
    let incident = resolved(mesh, "c")?;
    ensure!(incident["attempts"][0]["outcome"] == "succeeded", "{incident:#}");
    ensure!(evidence(&mesh[0], &incident)?.contains(" serving since today\n"));
    Ok(())
}

#[test]
#[ignore = "needs root and Debian packages"]
fn pattern_covers_new_containers_and_their_health_but_not_those_that_were_stopped() -> Result<()> {
    let started =
        start("every = '1s'\nexcept = 'tmp-*'\ncontainer = { name = '*', socket = 'SOCKET' }")?;
    let (podman, mesh) = &started;
    wait_for(mesh, "c:web", "web runs and is healthy")?;
    for name in ["tmp-1", "stopped", "later"] {
        podman.run(name, &[])?;
    }
    wait_for(mesh, "c:stopped", "stopped runs")?;
    wait_for(mesh, "c:later", "later runs")?;
    podman.ok(&["stop", "stopped"])?;
    podman.crash("tmp-1")?;
    podman.crash("later")?;
    resolved(mesh, "c:later")?;
    until("the stopped container is dropped", || {
        (!mesh[0].ok(&["host", "show", "h1"]).ok()?.contains("c:stopped")).then_some(())
    })?;
    ensure!(mesh.incidents(0)?.len() == 1, "{:#?}", mesh.incidents(0));

    podman.run("held", &[])?;
    wait_for(mesh, "c:held", "held runs")?;
    mesh[0].ok(&["check", "run", "c"])?;
    podman.ok(&["pause", "held"])?;
    wait_for(mesh, "c:held", "unknown")?;
    ensure!(mesh.incidents(0)?.len() == 1, "a pause starts no runbook");
    let run = mesh[0].hearten(&["check", "run", "c"])?;
    let said = String::from_utf8(run.stdout)?;
    ensure!(
        run.status.code() == Some(7) && said.contains("c:held: "),
        "the worst item counts: {said}"
    );
    podman.ok(&["unpause", "held"])?;

    fs::write(podman.folder.join("image/sick"), "")?;
    ensure!(podman.ok(&["healthcheck", "run", "web"]).is_err());
    mesh.incident(0, "the sick container", |incident| {
        incident["trigger"].to_string().contains("web is unhealthy")
    })?;
    Ok(())
}
