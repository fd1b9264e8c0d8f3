//! Signs the steps of an upgrade for one host, and waits for their results.

use super::Rollout;
use crate::cli::session::Session;
use anyhow::{Result, anyhow, bail, ensure};
use node_api::{
    Exit, Failure, Request,
    upgrade::{UpgradeRequest, UpgradeState},
    views::PeerRow,
};
use protocol::{
    record::upgrade::{Instruction, SignedInstruction, UpgradeStep},
    types::id::PeerId,
};
use std::time::{Duration, Instant};

pub(super) const ASK_EVERY: Duration = Duration::from_millis(200);

/// The time for an agent to stop, and for the old binary to start after a failed trial.
pub(super) const RESTART_WITHIN: Duration = Duration::from_secs(30);

pub(in crate::cli) fn state_of(
    session: &Session,
    host: Option<PeerId>,
) -> Result<UpgradeState, Failure> {
    session.ask_for(Request::Upgrade { host, request: UpgradeRequest::State })
}

impl Rollout<'_> {
    pub(super) fn runs_it(&self, state: &UpgradeState) -> bool {
        state.binary.as_ref() == Some(&self.name)
    }

    pub(super) fn prepare(&self, host: &PeerRow) -> Result<UpgradeState> {
        let lacks_approval = |state: &UpgradeState| state.approval.as_ref() != Some(&self.approval);
        let mut state = self
            .wait(host, |state| lacks_approval(state).then_some("its log has another approval"))?;
        if state.is_on_trial {
            // An upgrade was interrupted. Only the old binary shows which checks have to pass.
            self.restart(host, UpgradeStep::RollBack)?;
            std::thread::sleep(self.watch);
            state = self.wait(host, |_| None)?;
        }
        if !self.runs_it(&state) {
            self.send(host, &state, UpgradeStep::Fetch)
                .map_err(|failure| anyhow!(failure.message))?;
        }
        Ok(state)
    }

    pub(super) fn keep(&self, host: &PeerRow) -> Result<()> {
        let state = self.restart(host, UpgradeStep::Keep)?;
        ensure!(
            self.runs_it(&state) && !state.is_on_trial,
            "it did not keep the binary: look at its log"
        );
        Ok(())
    }

    /// Sends a step, and waits until the next agent of this host is healthy.
    pub(super) fn restart(&self, host: &PeerRow, step: UpgradeStep) -> Result<UpgradeState> {
        let before = if step == UpgradeStep::RollBack {
            state_of(self.session, Some(host.id))?
        } else {
            self.wait_until_idle(host)?
        };
        self.restart_from(host, &before, step)
    }

    pub(super) fn restart_from(
        &self,
        host: &PeerRow,
        before: &UpgradeState,
        step: UpgradeStep,
    ) -> Result<UpgradeState> {
        match self.send(host, before, step) {
            // The restart can cut off the answer.
            Ok(_) | Err(Failure { exit_code: Exit::Unavailable, .. }) => {}
            Err(failure) => bail!(failure.message),
        }
        self.wait(host, |state| (state.run == before.run).then_some("it has not restarted"))
    }

    fn send(
        &self,
        host: &PeerRow,
        state: &UpgradeState,
        step: UpgradeStep,
    ) -> Result<UpgradeState, Failure> {
        let approval = self.approval.clone();
        let instruction = Instruction { approval, host: host.id, run: state.run, step };
        let signature = self.operator.key.sign(&instruction.signed_bytes())?;
        let request = UpgradeRequest::Step(Box::new(SignedInstruction { instruction, signature }));
        self.session.ask_for(Request::Upgrade { host: Some(host.id), request })
    }

    pub(super) fn wait_until_idle(&self, host: &PeerRow) -> Result<UpgradeState> {
        let busy = "a repair is still running (use a longer --timeout to wait for it)";
        self.wait(host, |state| state.is_busy.then_some(busy))
    }

    /// Waits until a host is healthy, and `obstacle` finds nothing.
    pub(super) fn wait(
        &self,
        host: &PeerRow,
        obstacle: impl Fn(&UpgradeState) -> Option<&'static str>,
    ) -> Result<UpgradeState> {
        let began = Instant::now();
        loop {
            let problem = match state_of(self.session, Some(host.id)) {
                Ok(state) => match obstacle(&state).or(state.problem.as_deref()) {
                    Some(problem) => problem.to_owned(),
                    None => return Ok(state),
                },
                Err(failure) => failure.message,
            };
            ensure!(began.elapsed() < self.timeout.saturating_add(RESTART_WITHIN), problem);
            std::thread::sleep(ASK_EVERY);
        }
    }
}
