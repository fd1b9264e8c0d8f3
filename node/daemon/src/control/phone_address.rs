//! Keeps the address for phones open while the mesh has an invited browser, or an invitation is open.

use crate::context::Daemon;
use node_http::{Files, web::phones};
use node_setup::phone_address::PhoneFiles;
use std::{net::SocketAddr, sync::Arc, time::Duration};

const LOOK_EVERY: Duration = Duration::from_secs(10);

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
                Err(why) = phones::serve(Arc::<Daemon>::clone(&daemon), at, tls) => {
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
