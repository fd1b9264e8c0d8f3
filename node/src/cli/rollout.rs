//! Rolls a binary out in three rounds: all hosts download it, then try it, and then keep it.
//!
//! No host keeps the binary before all are healthy with it. The hosts know how far they are, so the
//! same command finishes an interrupted rollout.

use super::waves;
use super::{
    format,
    session::{Operator, Session},
};
use anyhow::{Context, Result, bail, ensure};
use node_api::{
    Exit, Failure, Request,
    upgrade::{UpgradeRequest, UpgradeState},
    views::PeerRow,
};
use protocol::{
    record::{
        operator_command::SignedOrder,
        upgrade::{Instruction, SignedInstruction, TrialLimits, UpgradeStep},
    },
    types::id::PeerId,
};
use std::time::{Duration, Instant};

const ASK_EVERY: Duration = Duration::from_millis(200);

/// The time for an agent to stop, and for the old binary to start after a failed trial.
const RESTART_WITHIN: Duration = Duration::from_secs(30);

pub(super) struct Rollout<'a> {
    pub(super) session: &'a Session,
    pub(super) operator: Operator,
    pub(super) approval: SignedOrder,
    /// The SHA-256 of the binary.
    pub(super) name: String,
    /// The hosts that never restart together with another one.
    pub(super) alone: Vec<PeerId>,
    pub(super) watch: Duration,
    pub(super) timeout: Duration,
}

/// A host, and its state before the rollout.
struct Target<'a> {
    place: usize,
    host: &'a PeerRow,
    before: UpgradeState,
}

pub(super) fn state_of(session: &Session, host: Option<PeerId>) -> Result<UpgradeState, Failure> {
    session.ask_for(Request::Upgrade { host, request: UpgradeRequest::State })
}

impl Rollout<'_> {
    pub(super) fn run(&self, hosts: &[&PeerRow]) -> Result<()> {
        let places: Vec<(usize, &PeerRow)> = hosts.iter().copied().enumerate().collect();
        let mut targets: Vec<Target> = Vec::new();
        for wave in waves::split(&places, |(_, host)| self.alone.contains(&host.id)) {
            let states = waves::each(wave, |(place, host)| {
                progress(*place, hosts.len(), host, "downloading");
                self.prepare(host).with_context(|| {
                    format!("the upgrade has not started, because {} is not ready", host.name)
                })
            })?;
            for ((_, host), before) in
                wave.iter().zip(states).filter(|(_, before)| !self.runs_it(before))
            {
                targets.push(Target { place: targets.len(), host, before });
            }
        }
        let waves = waves::split(&targets, |target| self.alone.contains(&target.host.id));
        if let Err(error) = self.try_all(&targets, &waves) {
            bail!("{error:#}; {}", self.roll_back(&waves, targets.len())?);
        }
        for wave in waves {
            waves::each(wave, |Target { place, host, .. }| {
                progress(*place, targets.len(), host, "keeping the new version");
                self.keep(host).with_context(|| {
                    format!(
                        "the upgrade is incomplete (run this command again to finish it): {}",
                        host.name
                    )
                })
            })?;
        }
        Ok(())
    }

    fn runs_it(&self, state: &UpgradeState) -> bool {
        state.binary.as_ref() == Some(&self.name)
    }

    fn prepare(&self, host: &PeerRow) -> Result<UpgradeState> {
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
                .map_err(|failure| anyhow::anyhow!(failure.message))?;
        }
        Ok(state)
    }

    fn try_all(&self, targets: &[Target], waves: &[&[Target]]) -> Result<()> {
        let for_one = self.watch.saturating_add(self.timeout).saturating_add(RESTART_WITHIN);
        let turns: usize = waves.iter().map(|wave| wave.len().div_ceil(waves::AT_ONCE)).sum();
        let undecided_for = for_one.saturating_mul(u32::try_from(turns + 1)?);
        let step = UpgradeStep::Try(TrialLimits { unhealthy_for: self.timeout, undecided_for });
        let mut tried = 0;
        for wave in waves {
            waves::each(wave, |Target { place, host, .. }| {
                progress(*place, targets.len(), host, "trying the new version");
                self.restart(host, step).with_context(|| failed_on(host))
            })?;
            let began = Instant::now();
            while began.elapsed() < self.watch {
                waves::each(wave, |target| self.check(target))?;
                std::thread::sleep(ASK_EVERY);
            }
            tried += wave.len();
            waves::each(&targets[..tried], |target| self.check(target))?;
        }
        Ok(())
    }

    /// Checks that a host still runs the binary, and is as healthy as before.
    fn check(&self, Target { host, before, .. }: &Target) -> Result<()> {
        let state = self.wait(host, |_| None).with_context(|| failed_on(host))?;
        if !self.runs_it(&state) {
            let reason = state.failed_trial.as_deref().unwrap_or("the new agent was stopped");
            bail!("{}: {reason}", failed_on(host));
        }
        if let Some(check) = state.failing_checks.intersection(&before.passing_checks).next() {
            bail!("{}: the check {check} does not pass any more", failed_on(host));
        }
        Ok(())
    }

    fn keep(&self, host: &PeerRow) -> Result<()> {
        let state = self.restart(host, UpgradeStep::Keep)?;
        ensure!(
            self.runs_it(&state) && !state.is_on_trial,
            "it did not keep the binary: look at its log"
        );
        Ok(())
    }

    /// Ends all trials, and describes the result.
    fn roll_back(&self, waves: &[&[Target]], count: usize) -> Result<String> {
        let mut unknown = Vec::new();
        for wave in waves.iter().rev() {
            let failed = waves::each(wave, |Target { place, host, .. }| {
                if state_of(self.session, Some(host.id)).is_ok_and(|state| !state.is_on_trial) {
                    return Ok(None);
                }
                progress(*place, count, host, "rolling back");
                let error = self.restart(host, UpgradeStep::RollBack).err();
                Ok(error
                    .inspect(|error| progress(*place, count, host, &format!("{error:#}")))
                    .map(|_| host.name.clone()))
            })?;
            unknown.extend(failed.into_iter().flatten());
        }
        if unknown.is_empty() {
            return Ok("all hosts run their previous version".to_owned());
        }
        Ok(format!(
            "these hosts have to roll back by themselves, so check them with `hearten status`: {}",
            unknown.join(", ")
        ))
    }

    /// Sends a step, and waits until the next agent of this host is healthy.
    fn restart(&self, host: &PeerRow, step: UpgradeStep) -> Result<UpgradeState> {
        let before = if step == UpgradeStep::RollBack {
            state_of(self.session, Some(host.id))?
        } else {
            let busy = "a repair is still running (use a longer --timeout to wait for it)";
            self.wait(host, |state| state.is_busy.then_some(busy))?
        };
        match self.send(host, &before, step) {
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

    /// Waits until a host is healthy, and `obstacle` finds nothing.
    fn wait(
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

fn failed_on(host: &PeerRow) -> String {
    format!("the upgrade failed on {}", host.name)
}

fn progress(place: usize, count: usize, host: &PeerRow, text: &str) {
    // The text can come from another host.
    let text = format::table::indented(text, "");
    format::message(&format!("[{}/{count}] {}: {}", place + 1, host.name, text.trim_end()));
}
