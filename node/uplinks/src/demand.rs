//! Lets a member of a large mesh keep the whole ledger while something needs it.

use node_agent::shared_agent::SharedAgent;
use node_api::Failure;
use std::time::Duration;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

/// After the last use.
const KEPT_FOR: Duration = Duration::from_secs(15 * 60);

/// A command waits a minute for its answer.
const FETCH_WITHIN: Duration = Duration::from_secs(45);

/// A restarted agent needs this long to find its voter.
const QUORUM_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    #[default]
    None,
    Until(Instant),
    Always,
}

#[derive(Debug, Default)]
pub struct Demand(watch::Sender<Need>);

impl Demand {
    pub fn keep_always(&self) {
        self.0.send_replace(Need::Always);
    }

    pub(crate) fn is_active(&self) -> bool {
        *self.0.borrow() > Need::Until(Instant::now())
    }

    pub(crate) async fn begins(&self) {
        // The sender is in `self`, so the channel can't close.
        drop(self.0.subscribe().wait_for(|need| *need > Need::Until(Instant::now())).await);
    }

    /// Returns at once if the agent has the whole ledger.
    pub async fn fetch(&self, agent: &SharedAgent) -> Result<(), Failure> {
        let began = Instant::now();
        if agent.lock().context().gossip_core().is_some() {
            self.0.send_modify(|need| *need = Need::Until(began + KEPT_FOR).max(*need));
        }
        while agent.has_slice() {
            if began.elapsed()
                > if agent.lock().context().has_quorum() { FETCH_WITHIN } else { QUORUM_WITHIN }
            {
                return Err(only_a_slice(agent));
            }
            sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }
}

/// Names hosts that can help instead.
pub fn only_a_slice(agent: &SharedAgent) -> Failure {
    let agent = agent.lock();
    let mut hosts: Vec<_> = agent
        .context()
        .gossip_core()
        .into_iter()
        .flatten()
        .map(|peer| agent.ledger().roster().name(*peer))
        .collect();
    hosts.sort();
    Failure::unavailable(format!(
        "this host keeps only its own part of a large mesh's data, and no voter has sent the rest: use one of {}",
        hosts.join(", ")
    ))
}
