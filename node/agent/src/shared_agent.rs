//! The agent behind its lock.

use crate::clock::Clock;
use protocol::{
    agent::{Agent, Input},
    types::time::Timestamp,
};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::mpsc;

/// Clones share the agent.
#[derive(Clone)]
pub struct SharedAgent {
    agent: Arc<Mutex<Agent>>,
    clock: Clock,
    inputs: mpsc::Sender<Input>,
}

impl SharedAgent {
    pub fn new(agent: Agent, clock: Clock, inputs: mpsc::Sender<Input>) -> Self {
        Self { agent: Arc::new(Mutex::new(agent)), clock, inputs }
    }

    /// Hold the lock only briefly, and never across an await.
    pub fn lock(&self) -> MutexGuard<'_, Agent> {
        // Only one task changes the agent, so its data is intact even if another thread panicked.
        self.agent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The current time of the log, as the agent estimates it.
    pub fn log_now(&self) -> Timestamp {
        let now = self.clock.now();
        self.lock().log_now(now)
    }

    pub fn has_slice(&self) -> bool {
        self.lock().ledger().is_slice()
    }

    /// Waits until the agent has taken all inputs.
    pub async fn drained(&self) {
        // It fails if the agent has stopped, which ends the wait too.
        drop(self.inputs.reserve_many(self.inputs.max_capacity()).await);
    }

    /// Sends an input to the agent. Waits while the queue is full.
    pub async fn send(&self, input: Input) {
        if self.inputs.send(input).await.is_err() {
            tracing::debug!("the agent is stopping: an input was dropped");
        }
    }
}
