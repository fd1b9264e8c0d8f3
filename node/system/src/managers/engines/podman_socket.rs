//! Reaches the containers of Podman on a host where `podman.socket` is off.
//!
//! That unit stays as it is. The agent gets a transient one, which only root can use, and which stops with the agent.

use crate::{
    environment::Environment,
    facts::Places,
    process::{self, RunOptions},
};
use node_disk::file_names::matching;
use protocol::document::command::Command;
use std::{path::Path, time::Duration};
use tokio_util::sync::CancellationToken;

pub(super) const USUAL: &str = super::error::SOCKETS[1];
const OWN: &str = "/run/hearten-podman.sock";

/// Podman has a folder here for each container that it has run since the boot.
const RUNS: &str = "/run/containers/storage/*-containers/*";
const ALIVE: &str = "/run/libpod/alive";

const START_WITHIN: Duration = Duration::from_secs(20);

static STARTING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

pub(super) fn stands_in_for(socket: &Path) -> bool {
    let has_containers = || matching(RUNS).next().is_some();
    socket == Path::new(USUAL)
        && Path::new(ALIVE).exists()
        && !socket.exists()
        && Places::default().systemd.exists()
        && rustix::process::geteuid().is_root()
        && (Path::new(OWN).exists() || has_containers())
}

/// Returns where to connect for the engine of this socket.
pub(super) async fn open(socket: &Path) -> Result<&Path, String> {
    if !stands_in_for(socket) {
        return Ok(socket);
    }
    let _alone = STARTING.lock().await;
    if Path::new(OWN).exists() {
        return Ok(Path::new(OWN));
    }
    // As in podman.service, the end of the service spares the containers that it has started.
    let words = format!(
        "systemd-run --quiet --collect --unit=hearten-podman --socket-property=ListenStream={OWN} \
         --socket-property=SocketMode=0600 --socket-property=RemoveOnStop=yes --socket-property=PartOf=hearten.service \
         --property=PartOf=hearten.service --property=KillMode=process --property=Delegate=yes \
         env --unset=INVOCATION_ID podman system service"
    );
    let command = Command::Argv(words.split(' ').map(str::to_owned).collect());
    let options = RunOptions::new(START_WITHIN);
    let ran =
        process::run(&command, &Environment::default(), options, &CancellationToken::new()).await;
    ran.end.is_success().then(|| Path::new(OWN)).ok_or_else(|| {
        format!("run `systemctl enable --now podman.socket`, because no other socket could be opened: {}", ran.output.trim())
    })
}
