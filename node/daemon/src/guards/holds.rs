//! Keeps held versions from automatic updates, and tells the leader when one has worked here after all.

use super::trial::{LOOK_EVERY, has_served, tell_leader, unloaded, unwell_checks};
use crate::context::Daemon;
use node_api::views::holds::HoldRow;
use node_changes::updates::{self, has_at_least};
use node_disk::blocking::run_blocking;
use protocol::{agent::leader::update_turns::TurnRequest, ledger::package_holds::PackageHold};
use std::{io, sync::Arc};

pub(super) fn own_holds(daemon: &Daemon) -> Vec<HoldRow> {
    let now = daemon.now();
    HoldRow::all(daemon.agent().own_holds(now))
}

pub(crate) async fn follow_holds(daemon: Arc<Daemon>) {
    let mut known = Vec::new();
    loop {
        let goes_on =
            daemon.shutdown.stop.run_until_cancelled(daemon.clock.tick(LOOK_EVERY)).await.is_some();
        let held = if goes_on { HoldRow::versions(&own_holds(&daemon)) } else { Vec::new() };
        if held != known {
            known.clone_from(&held);
            if let Err(error) = run_blocking(move || updates::exclude(&held, &[]))
                .await
                .map_err(io::Error::other)
                .flatten()
            {
                tracing::warn!(%error, "unattended-upgrades learns of the held packages only with the next lists of apt");
            }
        }
        if !goes_on {
            return;
        }
    }
}

pub(super) fn is_held(daemon: &Daemon, name: &str, version: &str) -> bool {
    own_holds(daemon).iter().any(|it| it.package == name && it.version == version)
}

/// Looks at the holds that this host has caused, once their time is over.
pub(super) async fn prove_versions(daemon: &Daemon) {
    let at = daemon.log_now();
    let is_due = |it: &&PackageHold| it.peer == daemon.me && it.until <= at;
    let due = Vec::from_iter(daemon.agent().ledger().package_holds(at).filter(is_due).cloned());
    for hold in due {
        let except = unwell_checks(daemon, Some(&hold.service));
        if runs_versions(daemon, &hold).await
            && has_served(daemon, except).await
            && runs_versions(daemon, &hold).await
        {
            tell_leader(
                daemon,
                TurnRequest { proven_hold: Some(hold.number), ..TurnRequest::default() },
            )
            .await;
        }
    }
}

async fn runs_versions(daemon: &Daemon, hold: &PackageHold) -> bool {
    let packages = hold.packages.clone();
    let is_installed =
        run_blocking(move || packages.iter().all(|(name, it)| has_at_least(name, it)));
    let serves = |daemon: &Daemon| {
        let agent = daemon.agent();
        agent
            .passing_checks()
            .iter()
            .any(|it| agent.view().details(daemon.me, it).service == hold.service)
    };
    serves(daemon)
        && matches!(is_installed.await, Ok(true))
        && unloaded(daemon, &hold.packages)
            .await
            .iter()
            .all(|(_, it)| !hold.service.is_empty() && *it != hold.service)
}
