//! Reports what this host observes of the peers that it monitors to the agent.

use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_net::{Net, peer_monitor::MonitorEvent};
use protocol::{agent::Input, types::id::PeerId};
use std::collections::BTreeSet;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

/// Maximum number of observations that wait for the agent.
const WAITING_MAX: usize = 64;

/// Passes the results of pings to the agent.
pub(crate) struct PeerWatcher {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) net: Net,
    pub(crate) watched: watch::Sender<BTreeSet<PeerId>>,
}

pub(crate) async fn run(task: PeerWatcher) {
    let (tell, mut told) = mpsc::channel(WAITING_MAX);
    let watching = task.net.watch(task.clock.started(), task.watched.subscribe(), tell);
    let telling = async {
        while let Some(told) = told.recv().await {
            task.agent.send(input(told)).await;
        }
    };
    tokio::select! {
        () = watching => {}
        () = telling => {}
        () = task.stop.cancelled() => return,
    }
    // The endpoint is closed, so the agent is about to stop.
    task.stop.cancelled().await;
}

fn input(told: MonitorEvent) -> Input {
    match told {
        MonitorEvent::Ward(peer, seen) => Input::PeerWatchChanged { peer, seen },
        MonitorEvent::Late(by) => {
            Input::TaskDelayed { what: format!("its watch was {} ms late", by.as_millis()) }
        }
    }
}
