//! Keeps the address for phones open while the mesh has an invited browser, or an invitation is open.

use crate::{cluster::peer_client, context::Daemon};
use node_api::{peer_fields::InvitingRequest, peer_messages::PeerRequest};
use node_http::{Files, web::phones::serve_phones};
use node_setup::phone_address::{PORT, PhoneFiles, url_of};
use std::{net::SocketAddr, sync::Arc, time::Duration};

const LOOK_EVERY: Duration = Duration::from_secs(10);

const TELL_WITHIN: Duration = Duration::from_secs(2);

/// Tells the other voters that an invitation is open here. The command repeats it, so one message may get lost.
pub(crate) fn tell_voters(daemon: &Arc<Daemon>) {
    for voter in daemon.raft_status().voters.into_keys().filter(|voter| *voter != daemon.me) {
        let own = Arc::clone(daemon);
        daemon.shutdown.work.spawn(async move {
            let request = PeerRequest::Inviting(InvitingRequest {});
            if let Err(why) = peer_client::ask(&own, voter, &request, TELL_WITHIN).await {
                tracing::debug!(%why, "a voter has not opened its address for phones");
            }
        });
    }
}

/// Any member can claim that an invitation is open. So only an operator's `web_url` makes this host serve phones.
pub(crate) fn open_if_listed(daemon: &Daemon) -> Result<(), String> {
    let urls = daemon.agent().ledger().settings().web_urls.clone();
    let own = daemon.agent().context().entrance_of(daemon.me);
    let listed = own.map(|at| at.ip()).filter(|ip| urls.contains(&url_of(*ip)));
    let ip = listed.filter(|ip| !ip.is_loopback()).ok_or("web_url has no address of this host")?;
    let files = PhoneFiles::of(&daemon.data);
    let prepare = || {
        if files.address()?.is_none() {
            files
                .prepare(&ip.to_string(), SocketAddr::new(daemon.net().local_addr()?.ip(), PORT))?;
            daemon.monitoring.problems.collect_facts_again();
        }
        anyhow::Ok(())
    };
    let prepared = prepare().inspect_err(|error| tracing::warn!(%error, "phones are not served"));
    prepared.map_err(|error| error.to_string())?;
    daemon.invitations.renew_elsewhere(daemon.now().mono);
    Ok(())
}

pub(crate) async fn keep(daemon: Arc<Daemon>) {
    let files = PhoneFiles::of(&daemon.data);
    let serving = async {
        let (mut address, mut problem) = (wanted(&daemon, &files).1, None);
        loop {
            let Some(at) = address else {
                address = changed(&daemon, &files, address).await;
                continue;
            };
            let tls = Files { certificate: files.certificate.clone(), key: files.key.clone() };
            tokio::select! {
                next = changed(&daemon, &files, address) => address = next,
                Err(why) = serve_phones(Arc::<Daemon>::clone(&daemon), Arc::<Daemon>::clone(&daemon), at, tls) => {
                    if problem.replace(why.clone()).as_ref() != Some(&why) {
                        tracing::error!(why, "the address for phones can't be opened; will try again");
                    }
                    tokio::time::sleep(LOOK_EVERY).await;
                    address = wanted(&daemon, &files).1;
                }
            }
        }
    };
    daemon.shutdown.stop.run_until_cancelled(Box::pin(serving)).await;
}

/// Whether this host has such an address, and that address if it should be open now.
fn wanted(daemon: &Daemon, files: &PhoneFiles) -> (bool, Option<SocketAddr>) {
    let address = files.address();
    let address = address.inspect_err(|error| tracing::error!(%error, "phones are not served"));
    let address = address.ok().flatten();
    let has_browsers =
        daemon.agent().ledger().mesh().is_some_and(|mesh| !mesh.trust.newest().browsers.is_empty());
    let is_used = has_browsers || daemon.invitations.is_any_open(daemon.now().mono);
    (address.is_some(), address.filter(|_| is_used))
}

async fn changed(
    daemon: &Daemon,
    files: &PhoneFiles,
    from: Option<SocketAddr>,
) -> Option<SocketAddr> {
    loop {
        let (is_set, address) = wanted(daemon, files);
        if address != from {
            return address;
        }
        tokio::select! {
            () = daemon.invitations.renewed.notified() => {}
            () = tokio::time::sleep(LOOK_EVERY), if is_set => {}
        }
    }
}
