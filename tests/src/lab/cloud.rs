//! A small cloud provider that really creates machines: each one is a network namespace with an
//! agent, which joins the mesh by itself.

use super::{
    Lab, PORT,
    bed::{Bed, run},
    bmc::{power_off, power_on},
};
use crate::{Host, Mesh, until};
use anyhow::{Context, Result};
use std::{
    fs::{self, File},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command},
};

const CLOUD_PORT: u16 = 80;

/// A lab with one host and a provider that can create the others. The provider stops when dropped.
#[derive(Debug)]
pub struct Cloud {
    pub lab: Lab,
    /// The folder of the machines' scripts, and of the programs that steps run.
    pub folder: PathBuf,
    server: Child,
}

impl Cloud {
    /// Starts the first host with these labels. The provider can create `machines` more of them.
    pub fn start(machines: usize, labels: &str) -> Result<Self> {
        let mesh = Mesh::empty()?;
        let bed = Bed::build(1 + machines, &mesh.folder())?;
        let mut lab = Lab { mesh, bmcs: Vec::new(), bed };
        lab.add(labels)?;
        let folder = lab.folder().join("cloud");
        fs::create_dir(&folder)?;
        let uses = machines.to_string();
        let token = lab[0].ok(&["token", "create", "--uses", &uses])?;
        for place in 0..=machines {
            let address = SocketAddr::new(lab.bed.address(place).into(), PORT);
            if place > 0 {
                let mut host = Host::at(&lab.folder(), &format!("h{}", place + 1), address);
                host.through = lab.bed.through(place)?;
                lab.hosts.push(host);
            }
            let (host, space) = (&lab.mesh[place], lab.bed.host(place));
            let labels = labels.split(',').map(|label| format!("--label {label}"));
            let joins = format!(
                "up {} --name {} --listen {address} --http off {}",
                token.trim(),
                host.name,
                labels.collect::<Vec<_>>().join(" ")
            );
            let on = power_on(&lab.bed, host, place, &joins)?;
            let on = format!("[ -z \"$(ip netns pids {space})\" ] || exit 0\n{on}");
            script(&folder.join(format!("{}.on", host.name)), &on)?;
            let off = power_off(&lab.bed, place);
            script(&folder.join(format!("{}.off", host.name)), &off)?;
            let python =
                format!("python3 {}/application.py {}.release", folder.display(), host.name);
            let start = format!(
                "cd {}\nip netns pids {space} | xargs -r ps -o args= -p | grep -q application.py ||\n\
                 setsid ip netns exec {space} {python} < /dev/null > {}.app.log 2>&1 &\n",
                folder.display(),
                host.name,
            );
            script(&folder.join(format!("{}.app", host.name)), &start)?;
            if place > 0 {
                run(&format!("{}/{}.off", folder.display(), host.name), &[])?;
            }
        }
        fs::write(folder.join("application.py"), include_str!("application.py"))?;
        let log = File::create(folder.join("log"))?;
        let server = Command::new("ip")
            .args(["netns", "exec", &lab.bed.hub(), "python3", "-c", include_str!("cloud.py")])
            .arg(lab.bed.hub_address().to_string())
            .arg(CLOUD_PORT.to_string())
            .arg(&folder)
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("starting the cloud provider")?;
        let cloud = Self { lab, folder, server };
        until("the cloud provider answers", || {
            let address = SocketAddr::new(cloud.lab.bed.hub_address().into(), CLOUD_PORT);
            let hub = cloud.lab.bed.hub();
            cloud.lab.bed.inside(&hub, || TcpStream::connect(address)).ok()?.ok()
        })?;
        Ok(cloud)
    }

    /// Returns the address of the provider's API.
    pub fn url(&self) -> String {
        format!("http://{}:{CLOUD_PORT}", self.lab.bed.hub_address())
    }

    /// Writes a program that steps can run.
    pub fn program(&self, name: &str, text: &str) -> Result<()> {
        script(&self.folder.join(name), text)
    }

    /// Cuts the power of a machine. The provider doesn't notice it.
    pub fn cut_power(&self, place: usize) -> Result<()> {
        let off = self.folder.join(format!("{}.off", self.lab[place].name));
        run(&off.to_string_lossy(), &[]).map(drop)
    }
}

impl Drop for Cloud {
    fn drop(&mut self) {
        // Ends the provider with the test. An error means that it has already ended.
        drop(self.server.kill());
        drop(self.server.wait());
    }
}

fn script(file: &Path, text: &str) -> Result<()> {
    Ok(test_support::write_script(file, &format!("#!/bin/sh\n{text}"))?)
}
