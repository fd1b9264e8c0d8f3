//! Replaces an agent's network, disk and effects on the host. Simulations use this to test a whole
//! mesh of real agents with a simulated clock.

use async_trait::async_trait;
use consensus::Disk;
use protocol::{
    agent::{Agent, Input, Output},
    document::Probe,
    types::time::Timestamp,
};
use quinn::AsyncUdpSocket;
use std::{collections::BTreeMap, sync::Arc};

/// The parts to replace. By default, the agent uses those of the host.
#[derive(Default)]
pub struct TestHooks {
    /// The endpoint's socket. If it is replaced, the agent sends no ICMP probes, because no kernel
    /// would answer them.
    pub socket: Option<Arc<dyn AsyncUdpSocket>>,
    /// Carries out effects on the host and sends notifications.
    pub hands: Option<Arc<dyn EffectRunner>>,
    /// Replaces the Raft log's access to the disk.
    pub disk: Option<Arc<dyn Disk>>,
    pub onlooker: Option<Arc<dyn StepObserver>>,
}

impl TestHooks {
    pub const fn effects(&self) -> &Option<Arc<dyn EffectRunner>> {
        &self.hands
    }

    pub const fn step_observer(&self) -> &Option<Arc<dyn StepObserver>> {
        &self.onlooker
    }
}

/// Carries out the agent's effects on hosts and outside the mesh.
#[async_trait]
pub trait EffectRunner: Send + Sync {
    /// Carries out an output and returns the result. `log_now` is the time of the log, for reports.
    async fn carry_out(
        &self,
        output: Output,
        log_now: &(dyn Fn() -> Timestamp + Send + Sync),
    ) -> Option<Input>;

    fn facts(&self) -> BTreeMap<String, String>;
}

pub trait StepObserver: Send + Sync {
    /// Called after the agent has handled `input` and returned `outputs`.
    fn stepped(&self, agent: &Agent, input: &Input, outputs: &[Output]);
}

/// Whether the [`EffectRunner`] carries out an output. The others are messages between agents.
pub(super) fn is_by_hand(output: &Output) -> bool {
    match output {
        // These two kinds of checks only read the agent's state.
        Output::RunCheck { check, .. } => !matches!(check.probe, Probe::Alert(_) | Probe::Mesh(_)),
        Output::Execute(_)
        | Output::TakeEvidence { .. }
        | Output::Notify { .. }
        | Output::CheckIn(_) => true,
        Output::Publish(_)
        | Output::Watch { .. }
        | Output::Suspect { .. }
        | Output::StepDown { .. }
        | Output::Probe { .. }
        | Output::RequestWitnessProbe { .. }
        | Output::Propose { .. }
        | Output::Forward { .. }
        | Output::RecordStart { .. }
        | Output::Confirm { .. }
        | Output::SaveLocalStarts(_)
        | Output::Outdated { .. }
        | Output::ChangeMembers(_) => false,
    }
}
