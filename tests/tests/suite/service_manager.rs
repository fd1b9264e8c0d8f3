//! The messages that an agent sends to systemd, received on a fake `NOTIFY_SOCKET`.

use anyhow::{Result, ensure};
use std::os::{
    linux::net::SocketAddrExt,
    unix::net::{SocketAddr, UnixDatagram},
};
use tests::{Mesh, PATIENCE, until};

#[test]
fn agent_reports_that_it_is_ready_and_feeds_the_watchdog() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let path = mesh.folder().join("notify").display().to_string();
    let host = &mut mesh.hosts[0];
    for (name, address) in [
        (path.clone(), SocketAddr::from_pathname(&path)?),
        (format!("@{path}"), SocketAddr::from_abstract_name(&path)?),
    ] {
        let systemd = UnixDatagram::bind_addr(&address)?;
        systemd.set_read_timeout(Some(PATIENCE))?;
        host.kill()?;
        host.start_with(&["run"], &[("NOTIFY_SOCKET", &name), ("WATCHDOG_USEC", "400000")])?;
        for expected in ["READY=1", "WATCHDOG=1", "WATCHDOG=1"] {
            let mut message = [0; 64];
            let length = systemd.recv(&mut message)?;
            ensure!(str::from_utf8(&message[..length])? == expected);
        }
    }
    until("the agent misses the socket", || {
        std::fs::read_to_string(host.log()).ok()?.find("could not send WATCHDOG=1")
    })?;
    host.answers()
}
