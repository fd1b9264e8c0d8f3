//! Keeps the starts that this host has made without a quorum, until the log has them.

use crate::{context::Daemon, storage::saved_state};
use node_disk::{
    blocking::run_blocking,
    durable_file::{seal, write_essential},
};
use protocol::record::local_start::LocalStart;

const FILE: &str = "local-starts";

/// A full disk is a common reason for the missing quorum, so this may use the reserve.
pub(crate) async fn save(daemon: &Daemon, starts: Vec<LocalStart>) -> Result<(), String> {
    let path = daemon.data.join(FILE);
    let written = run_blocking(move || write_essential(&path, &seal(&starts))).await;
    let written =
        written.map_err(std::io::Error::other).flatten().map_err(|error| error.to_string());
    written.inspect_err(|why| {
        tracing::error!(
            why,
            "no service is started without a quorum, because that can't be recorded"
        )
    })
}

pub(crate) fn resume(daemon: &Daemon) {
    let starts = saved_state::load(&daemon.data, FILE);
    daemon.agent().resume_local_starts(starts);
}
