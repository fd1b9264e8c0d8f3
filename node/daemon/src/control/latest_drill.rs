//! Keeps the result of the latest drill for the web pages. It is not in the log.
//!
//! A result advises people, and no one signs it. So other hosts only take it from a host that may vote.

use crate::{cluster::peer_client, context::Daemon};
use futures::StreamExt;
use node_api::{Answer, Exit, Failure, peer_messages::PeerRequest};
use node_disk::{
    blocking::run_blocking,
    durable_file::{self, PRIVATE},
};
use protocol::{drill_report::DrillReport, types::id::PeerId};
use std::{io, time::Duration};

const FILE: &str = "drill.json";
const BYTES_MAX: usize = 512 << 10;
const SENT_WITHIN: Duration = Duration::from_secs(2);
const HOSTS_AT_ONCE: usize = 64;

pub(crate) async fn store(daemon: &Daemon, report: &DrillReport) -> Result<(), Failure> {
    let failed = |why: String| {
        Failure::new(Exit::Failed, format!("the result of the drill was not kept: {why}"))
    };
    let (path, bytes) = (
        daemon.data.join(FILE),
        serde_json::to_vec(report).map_err(|error| failed(error.to_string()))?,
    );
    if bytes.len() > BYTES_MAX {
        return Err(failed(format!("it is larger than {BYTES_MAX} bytes")));
    }
    let written = run_blocking(move || durable_file::write_durably(&path, &bytes, PRIVATE)).await;
    written.map_err(io::Error::other).flatten().map_err(|error| failed(error.to_string()))
}

/// Answers with the number of hosts that have it. In a large mesh, only the gossip core gets it.
pub(crate) async fn share(daemon: &Daemon, report: DrillReport) -> Answer {
    store(daemon, &report).await?;
    let may_send = daemon.trust.chain().may_vote(daemon.me);
    let others: Vec<PeerId> = {
        let agent = daemon.agent();
        let members = agent.context().gossiping_members().into_iter().map(|(peer, _)| peer);
        members
            .filter(|peer| {
                may_send && *peer != daemon.me && agent.ledger().roster().is_running(*peer)
            })
            .collect()
    };
    let request = &PeerRequest::KeepDrill(report);
    let sent = futures::stream::iter(others).map(|peer| async move {
        peer_client::ask(daemon, peer, request, SENT_WITHIN).await.is_ok()
    });
    let kept: Vec<bool> = sent.buffer_unordered(HOSTS_AT_ONCE).collect().await;
    Ok((1 + kept.into_iter().filter(|has_it| *has_it).count()).into())
}

pub(crate) async fn read(daemon: &Daemon) -> Result<Option<DrillReport>, Failure> {
    let path = daemon.data.join(FILE);
    let read = run_blocking(move || {
        durable_file::read_if_present(&path)?
            .map(|bytes| Ok(serde_json::from_slice(&bytes)?))
            .transpose()
    })
    .await;
    read.map_err(io::Error::other)
        .flatten()
        .map_err(|error| Failure::new(Exit::Failed, format!("{FILE} can't be read: {error}")))
}
