//! Finds the hosts whose kernel doesn't answer while they are well. Each voter does, because it may lead next.

use super::probe::probe;
use crate::context::Daemon;
use futures::{StreamExt, stream};
use node_api::finding::{Area, Finding};
use protocol::{record::ProbeResult, trigger::description::shortened, types::id::PeerId};
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

const ROUND_EVERY: Duration = Duration::from_secs(5);
const HOSTS_PER_ROUND: usize = 128;
const ASKED_AT_ONCE: usize = 16;
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// When a host is asked again. Someone may be correcting the firewall of one that is mute.
const AFTER_ANSWER: Duration = Duration::from_secs(600);
const AFTER_SILENCE: Duration = Duration::from_secs(60);

pub(crate) async fn run(daemon: Arc<Daemon>) {
    let surveying = async {
        let mut next: BTreeMap<PeerId, Instant> = BTreeMap::new();
        loop {
            daemon.clock.tick(ROUND_EVERY).await;
            if daemon.test_hooks.socket.is_some() || !daemon.trust.chain().may_vote(daemon.me) {
                continue;
            }
            let now = Instant::now();
            next.retain(|_, due| now < *due);
            let due: Vec<PeerId> = {
                let agent = daemon.agent();
                let hosts = agent.ledger().roster().running().map(|(peer, _)| peer);
                let others = hosts.filter(|peer| *peer != daemon.me && !next.contains_key(peer));
                others
                    .filter(|peer| agent.view().is_alive(*peer) == Some(true))
                    .take(HOSTS_PER_ROUND)
                    .collect()
            };
            let mut answers =
                stream::iter(due).map(|peer| ask(&daemon, peer)).buffer_unordered(ASKED_AT_ONCE);
            while let Some((peer, answer)) = answers.next().await {
                next.insert(
                    peer,
                    now + if answer == Some(true) { AFTER_ANSWER } else { AFTER_SILENCE },
                );
                if let Some(has_answered) = answer {
                    daemon.agent().record_kernel_answer(peer, has_answered);
                }
            }
        }
    };
    daemon.shutdown.stop.run_until_cancelled(Box::pin(surveying)).await;
}

/// Silence counts only if the agent answers before and after it. Otherwise, the host may just have died.
async fn ask(daemon: &Daemon, peer: PeerId) -> (PeerId, Option<bool>) {
    let answer = async {
        let kernel = || daemon.net().has_kernel_answered(peer, ANSWER_WITHIN);
        let is_well = async || (probe(daemon, peer).await == ProbeResult::Reached).then_some(());
        if kernel().await? {
            return Some(true);
        }
        is_well().await?;
        let has_answered = kernel().await?;
        is_well().await.map(|()| has_answered)
    };
    (peer, Box::pin(answer).await)
}

pub(crate) fn finding(daemon: &Daemon) -> Option<Finding> {
    let agent = daemon.agent();
    let roster = agent.ledger().roster();
    let mute = Vec::from_iter(agent.mute_kernels().filter(|peer| roster.is_running(*peer)));
    let names = shortened(mute.iter().map(|peer| roster.name(*peer).to_string()));
    let address = roster.member(*mute.first()?)?.info().address.ip();
    let summary = format!(
        "no ping is answered by {names}, so a dead host looks like a hung agent, and is not reset: allow ping in the firewall"
    );
    Some(Area::Ports.warning(summary, format!("ping {address}")))
}
