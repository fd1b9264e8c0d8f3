//! The agent behind its lock.

use crate::clock::Clock;
use protocol::{
    agent::{Agent, Input},
    internal::{AnyInput, Envelope},
    types::time::Timestamp,
};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::mpsc;

/// Clones share the agent.
#[derive(Clone)]
pub struct SharedAgent {
    /// Not from `parking_lot`, because the guard is part of released signatures.
    agent: Arc<Mutex<Agent>>,
    clock: Clock,
    inputs: Envelope<mpsc::Sender<Input>, mpsc::Sender<AnyInput>>,
}

impl SharedAgent {
    pub fn new(agent: Agent, clock: Clock, inputs: mpsc::Sender<Input>) -> Self {
        Self { agent: Arc::new(Mutex::new(agent)), clock, inputs: inputs.into() }
    }

    /// Like [`Self::new`], with a queue that takes new inputs too.
    #[doc(hidden)]
    pub fn with_any_inputs(agent: Agent, clock: Clock, inputs: mpsc::Sender<AnyInput>) -> Self {
        Self { agent: Arc::new(Mutex::new(agent)), clock, inputs: Envelope::New(inputs) }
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
        match &self.inputs {
            Envelope::Released(queue) => drop(queue.reserve_many(queue.max_capacity()).await),
            Envelope::New(queue) => drop(queue.reserve_many(queue.max_capacity()).await),
        }
    }

    /// Sends an input to the agent. Waits while the queue is full.
    pub async fn send(&self, input: Input) {
        self.send_any(input.into()).await;
    }

    /// Like [`Self::send`]. A new input needs [`Self::with_any_inputs`].
    #[doc(hidden)]
    pub async fn send_any(&self, input: AnyInput) {
        let is_sent = match (&self.inputs, input) {
            (Envelope::New(queue), input) => queue.send(input).await.is_ok(),
            (Envelope::Released(queue), Envelope::Released(input)) => {
                queue.send(input).await.is_ok()
            }
            (Envelope::Released(_), Envelope::New(_)) => {
                unreachable!("this queue takes only released inputs")
            }
        };
        if !is_sent {
            tracing::debug!("the agent is stopping: an input was dropped");
        }
    }
}
