//! Carries out an admin's order to rename this host.

use crate::context::Daemon;
use protocol::{ledger::renames, types::id::Name};
use std::time::Duration;

/// The command that gave the order must get its answer first.
const ANSWER_FIRST: Duration = Duration::from_millis(500);

const AGAIN: Duration = Duration::from_secs(30);

/// Returns when `hearten.toml` has a new name. The agent then has to restart.
pub(crate) async fn await_order(daemon: &Daemon) {
    let mut applied = daemon.log.applied.subscribe();
    loop {
        let Some(name) = ordered_name(daemon) else {
            if applied.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
            continue;
        };
        tokio::time::sleep(ANSWER_FIRST).await;
        let (data, new) = (daemon.data.clone(), name.clone());
        match node_disk::blocking::run_blocking(move || node_setup::renaming::set_name(&data, &new))
            .await
        {
            Ok(Ok(())) => {
                return tracing::info!(%name, "an admin has renamed this host, so its agent restarts");
            }
            failed => {
                tracing::error!(%name, ?failed, "could not write the new name into hearten.toml; will try again")
            }
        }
        tokio::time::sleep(AGAIN).await;
    }
}

fn ordered_name(daemon: &Daemon) -> Option<Name> {
    let agent = daemon.agent();
    let (name, order) = renames::pending(agent.ledger(), daemon.me)?;
    // A compromised voter can forge the ledger, but not the signature.
    let trust = daemon.trust.chain();
    let is_signed =
        order.order.mesh == trust.mesh_id() && order.is_authorised(&trust.newest().trust);
    let is_free = agent.ledger().roster().by_name(name.as_str()).is_none();
    (is_signed && is_free && agent.is_start_in_ledger() && *name != agent.info().name)
        .then(|| name.clone())
}
