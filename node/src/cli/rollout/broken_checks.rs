//! Finds out whether the new binary has broken the checks that fail during its trial.
//!
//! The hosts that are not upgraded yet show what fails anyway. If that settles nothing, one host runs
//! the old binary and the new one in turn.

use super::{Fleet, Rollout, failed_on, host_steps::ASK_EVERY, state_of};
use crate::cli::format::message;
use anyhow::{Context, Result, bail, ensure};
use node_api::{upgrade::UpgradeState, views::PeerRow};
use protocol::{
    record::upgrade::UpgradeStep,
    types::id::Name,
    upgrade::{Cause, Comparison, compare},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Instant,
};

/// How many hosts that are not upgraded yet are asked.
const OTHERS_MAX: usize = 256;

/// In a whole upgrade. Afterward, only the numbers decide.
const EXAMINED_MAX: usize = 3;

/// The examinations take at most as long as so many waves.
pub(super) const TURNS_MAX: usize = 4 * EXAMINED_MAX;

impl Fleet<'_> {
    fn compare(&self, others: Range<usize>) -> BTreeMap<Name, Comparison> {
        let [upgraded, others] = [0..self.tried, others].map(|places| {
            Vec::from_iter(
                self.remaining(places).into_iter().map(|place| &self.targets[place].checks),
            )
        });
        compare(&upgraded, &others)
    }

    /// The upgraded hosts with a broken check.
    fn affected(&self) -> Vec<usize> {
        let mut places = self.remaining(0..self.tried);
        places.retain(|place| self.targets[*place].checks.broken().next().is_some());
        places
    }
}

impl Rollout<'_> {
    /// Fails if the new binary is to blame. `trial` starts it.
    pub(super) fn explain_broken_checks(
        &self,
        fleet: &mut Fleet<'_>,
        trial: UpgradeStep,
    ) -> Result<()> {
        while !fleet.affected().is_empty() {
            self.compare_with_others(fleet)?;
            let examined = fleet.targets.iter().filter(|target| target.is_examined).count();
            let next =
                fleet.affected().into_iter().find(|place| !fleet.targets[*place].is_examined);
            let Some(place) = next.filter(|_| examined < EXAMINED_MAX) else { break };
            let target = &mut fleet.targets[place];
            let broken = target.checks.broken().cloned().collect();
            let cleared =
                self.examine(target.host, broken, trial).with_context(|| failed_on(target.host))?;
            target.checks.passed.retain(|check| !cleared.contains(check));
            target.is_examined = true;
            self.look_at(fleet, 0..fleet.tried)?;
        }
        Ok(())
    }

    /// Afterward, only the checks with an unclear cause count as broken.
    fn compare_with_others(&self, fleet: &mut Fleet<'_>) -> Result<()> {
        let others = fleet.tried..fleet.targets.len().min(fleet.tried + OTHERS_MAX);
        let states = fleet.each(&Vec::from_iter(others.clone()), None, |it| {
            state_of(self.session, Some(it.host.id))
        });
        // The latest answer of a silent host still counts.
        for (place, state) in
            states.into_iter().filter_map(|(place, state)| Some((place, state.ok()?)))
        {
            fleet.targets[place].checks.failing = state.failing_checks;
        }
        for (check, comparison) in fleet.compare(others) {
            let Comparison { upgraded, others } = comparison;
            let counts = format!(
                "it is broken on {} of {} upgraded hosts, and on {} of {} others",
                upgraded.broken, upgraded.of, others.broken, others.of
            );
            match comparison.cause() {
                Cause::Upgrade => {
                    bail!("the upgrade failed: the check {check} does not pass any more: {counts}")
                }
                Cause::Unclear => {}
                Cause::Other => {
                    message(&format!("the check {check} fails for another reason: {counts}"));
                    for place in fleet.affected() {
                        let checks = &mut fleet.targets[place].checks;
                        checks
                            .passed
                            .retain(|one| one.base() != check || !checks.failing.contains(one));
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the checks that don't follow the binary. One that stays broken is not among them, because the
    /// new binary may have done lasting damage. A second such host then stops the upgrade.
    fn examine(
        &self,
        host: &PeerRow,
        broken: BTreeSet<Name>,
        trial: UpgradeStep,
    ) -> Result<BTreeSet<Name>> {
        let names = Vec::from_iter(broken.iter().map(Name::as_str)).join(", ");
        message(&format!(
            "{}: {names} fails now; trying the old version again, which can take minutes",
            host.name
        ));
        let state = self.wait_until_idle(host)?;
        self.restart_from(host, &state, UpgradeStep::RollBack)?;
        let recovered = self.reach(host, broken, |state| &state.passing_checks)?;
        let suspects = self.hold(host, recovered.clone(), |state| &state.passing_checks)?;
        let state = self.restart(host, trial)?;
        ensure!(
            self.runs_it(&state),
            state.failed_trial.unwrap_or_else(|| "the new agent was stopped".to_owned())
        );
        let again = self.reach(host, suspects, |state| &state.failing_checks)?;
        if let Some(check) = self.hold(host, again, |state| &state.failing_checks)?.first() {
            bail!("the check {check} does not pass any more, but passes with the old version");
        }
        message(&format!("{}: the version makes no difference, so the upgrade goes on", host.name));
        Ok(recovered)
    }

    /// Returns the checks that get a verdict within `--timeout`.
    fn reach(
        &self,
        host: &PeerRow,
        checks: BTreeSet<Name>,
        with_verdict: fn(&UpgradeState) -> &BTreeSet<Name>,
    ) -> Result<BTreeSet<Name>> {
        let (began, mut found) = (Instant::now(), BTreeSet::new());
        while found != checks && began.elapsed() < self.timeout {
            found.extend(&checks & with_verdict(&self.wait(host, |_| None)?));
            std::thread::sleep(ASK_EVERY);
        }
        Ok(found)
    }

    /// Returns the checks that keep a verdict for the length of `--timeout`.
    fn hold(
        &self,
        host: &PeerRow,
        mut checks: BTreeSet<Name>,
        with_verdict: fn(&UpgradeState) -> &BTreeSet<Name>,
    ) -> Result<BTreeSet<Name>> {
        let began = Instant::now();
        while !checks.is_empty() && began.elapsed() < self.timeout {
            checks = &checks & with_verdict(&self.wait(host, |_| None)?);
            std::thread::sleep(ASK_EVERY);
        }
        Ok(checks)
    }
}
