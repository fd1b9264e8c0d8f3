//! Rolls a binary out in three rounds: all hosts download it, then try it, and then keep it.
//!
//! No host keeps the binary before the trial is over. The hosts know how far they are, so the
//! same command finishes an interrupted rollout, and one that has left some members behind.

mod broken_checks;
mod host_steps;

use super::{
    format::{self, summary::Progress},
    session::{Operator, Session},
    waves,
};
use anyhow::{Context, Error, Result, anyhow, bail};
use host_steps::{ASK_EVERY, RESTART_WITHIN};
use node_api::{upgrade::UpgradeState, views::PeerRow};
use protocol::{
    record::{
        operator_command::SignedOrder,
        upgrade::{TrialLimits, UpgradeStep},
    },
    types::id::PeerId,
    upgrade::{HostChecks, Loss},
};
use std::{
    collections::BTreeMap,
    ops::Range,
    time::{Duration, Instant},
};

pub(super) use host_steps::state_of;

pub(super) struct Rollout<'a> {
    pub(super) session: &'a Session,
    pub(super) operator: Operator,
    pub(super) approval: SignedOrder,
    /// The SHA-256 of the binary.
    pub(super) name: String,
    /// The hosts that never restart together with another one, and are never left behind.
    pub(super) alone: Vec<PeerId>,
    pub(super) watch: Duration,
    pub(super) timeout: Duration,
}

struct Target<'a> {
    host: &'a PeerRow,
    checks: HostChecks,
    /// It has run the old binary again, to explain its broken checks.
    is_examined: bool,
}

/// The state of a rollout.
struct Fleet<'a> {
    targets: Vec<Target<'a>>,
    /// The first so many targets have begun their trial.
    tried: usize,
    left_behind: BTreeMap<&'a str, Loss>,
    size: usize,
    at_once: usize,
    progress: Progress,
}

impl<'a> Fleet<'a> {
    /// Leaves out the hosts that were left behind.
    fn remaining(&self, places: Range<usize>) -> Vec<usize> {
        places
            .filter(|place| !self.left_behind.contains_key(&*self.targets[*place].host.name))
            .collect()
    }

    fn each<R: Send>(
        &self,
        places: &[usize],
        doing: Option<&str>,
        work: impl Fn(&Target<'a>) -> R + Sync,
    ) -> Vec<(usize, R)> {
        waves::each(places, self.at_once, |place| {
            let target = &self.targets[*place];
            doing.inspect(|text| {
                self.progress.step(|| line(*place, self.targets.len(), target.host, text))
            });
            (*place, work(target))
        })
    }
}

impl Rollout<'_> {
    /// Returns the names of the members that were left behind.
    pub(super) fn run<'a>(&self, hosts: &[&'a PeerRow]) -> Result<Vec<&'a str>> {
        let size = hosts.len();
        let (at_once, progress) = (waves::at_once(size), Progress::of(size));
        let mut fleet = Fleet {
            targets: Vec::new(),
            tried: 0,
            left_behind: BTreeMap::new(),
            size,
            at_once,
            progress,
        };
        self.download(&mut fleet, hosts)?;
        let waves = self.waves(fleet.targets.iter().map(|target| target.host));
        if let Err(error) = self.try_all(&mut fleet, &waves) {
            bail!("{error:#}; {}", self.roll_back(&fleet, &waves));
        }
        for wave in waves {
            let (places, doing) = (fleet.remaining(wave), Some("keeping the new version"));
            for (place, kept) in fleet.each(&places, doing, |target| self.keep(target.host)) {
                let host = fleet.targets[place].host;
                kept.or_else(|error| self.leave_behind(&mut fleet, host, Loss::Vanished, error))
                    .with_context(|| {
                        format!(
                            "the upgrade is incomplete (run this command again to finish it): {}",
                            host.name
                        )
                    })?;
            }
        }
        Ok(fleet.left_behind.into_keys().collect())
    }

    fn waves<'a>(&self, hosts: impl Iterator<Item = &'a PeerRow>) -> Vec<Range<usize>> {
        waves::split(&Vec::from_iter(hosts.map(|host| self.alone.contains(&host.id))))
    }

    /// Goes on without a member, unless too many have had the same fate.
    fn leave_behind<'a>(
        &self,
        fleet: &mut Fleet<'a>,
        host: &'a PeerRow,
        loss: Loss,
        why: Error,
    ) -> Result<()> {
        let earlier = fleet.left_behind.values().filter(|other| **other == loss).count();
        if self.alone.contains(&host.id) || earlier >= loss.tolerated(fleet.size, fleet.tried) {
            return Err(why);
        }
        format::message(&format::table::one_line(&format!(
            "{} is left behind: {why:#}",
            host.name
        )));
        fleet.left_behind.insert(&host.name, loss);
        Ok(())
    }

    /// Each wave can get the binary from the hosts before it.
    fn download<'a>(&self, fleet: &mut Fleet<'a>, hosts: &[&'a PeerRow]) -> Result<()> {
        for wave in self.waves(hosts.iter().copied()) {
            let states = waves::each(&Vec::from_iter(wave.clone()), fleet.at_once, |place| {
                fleet.progress.step(|| line(*place, hosts.len(), hosts[*place], "downloading"));
                self.prepare(hosts[*place])
            });
            for (host, state) in hosts[wave].iter().copied().zip(states) {
                match state {
                    Ok(state) if self.runs_it(&state) => {}
                    Ok(state) => {
                        let checks = HostChecks {
                            passed: state.passing_checks,
                            failing: state.failing_checks,
                        };
                        fleet.targets.push(Target { host, checks, is_examined: false });
                    }
                    Err(error) => self
                        .leave_behind(fleet, host, Loss::NotReady, error)
                        .with_context(|| {
                            format!(
                                "the upgrade has not started, because {} is not ready",
                                host.name
                            )
                        })?,
                }
            }
        }
        Ok(())
    }

    fn try_all(&self, fleet: &mut Fleet<'_>, waves: &[Range<usize>]) -> Result<()> {
        let for_one = self.watch.saturating_add(self.timeout).saturating_add(RESTART_WITHIN);
        let turns: usize = waves.iter().map(|wave| wave.len().div_ceil(fleet.at_once)).sum();
        let undecided_for =
            for_one.saturating_mul(u32::try_from(turns + 1 + broken_checks::TURNS_MAX)?);
        let step = UpgradeStep::Try(TrialLimits { unhealthy_for: self.timeout, undecided_for });
        for wave in waves {
            fleet.tried = wave.end;
            self.begin_trials(fleet, wave.clone(), step)?;
            let began = Instant::now();
            while began.elapsed() < self.watch {
                let asked = Instant::now();
                self.look_at(fleet, wave.clone())?;
                std::thread::sleep(
                    ASK_EVERY.max(asked.elapsed()).min(self.watch.saturating_sub(began.elapsed())),
                );
            }
            self.look_at(fleet, 0..wave.end)?;
            self.explain_broken_checks(fleet, step)?;
        }
        Ok(())
    }

    fn begin_trials(
        &self,
        fleet: &mut Fleet<'_>,
        wave: Range<usize>,
        step: UpgradeStep,
    ) -> Result<()> {
        let begin = |Target { host, .. }: &Target<'_>| {
            let before = self.wait_until_idle(host).map_err(|error| (Loss::NotReady, error))?;
            self.restart_from(host, &before, step).map_err(|error| (self.loss_of(host), error))?;
            Ok(before)
        };
        for (place, begun) in
            fleet.each(&Vec::from_iter(wave), Some("trying the new version"), begin)
        {
            let Target { host, checks, .. } = &mut fleet.targets[place];
            let host = *host;
            match begun {
                // Its download can be long ago.
                Ok(UpgradeState { passing_checks, failing_checks, .. }) => {
                    checks.passed.extend(passing_checks);
                    checks.passed.retain(|check| !failing_checks.contains(check));
                }
                Err((loss, error)) => {
                    self.leave_behind(fleet, host, loss, error).with_context(|| failed_on(host))?
                }
            }
        }
        Ok(())
    }

    /// Checks that these hosts still run the binary, and notes their failing checks.
    fn look_at(&self, fleet: &mut Fleet<'_>, places: Range<usize>) -> Result<()> {
        let look = |Target { host, .. }: &Target<'_>| {
            let state = self.wait(host, |_| None).map_err(|error| (self.loss_of(host), error))?;
            match (self.runs_it(&state), state.failed_trial) {
                (true, _) => Ok(state.failing_checks),
                (false, Some(reason)) => Err((Loss::FailedTrial, anyhow!(reason))),
                (false, None) => Err((Loss::Vanished, anyhow!("the new agent was stopped"))),
            }
        };
        for (place, failing) in fleet.each(&fleet.remaining(places), None, look) {
            let host = fleet.targets[place].host;
            match failing {
                Ok(failing) => fleet.targets[place].checks.failing = failing,
                Err((loss, error)) => {
                    self.leave_behind(fleet, host, loss, error).with_context(|| failed_on(host))?
                }
            }
        }
        Ok(())
    }

    /// For a host that has not become healthy in time.
    fn loss_of(&self, host: &PeerRow) -> Loss {
        match state_of(self.session, Some(host.id)) {
            Ok(state) if state.failed_trial.is_some() || state.is_on_trial => Loss::FailedTrial,
            Ok(_) | Err(_) => Loss::Vanished,
        }
    }

    /// Ends all trials, and describes the result.
    fn roll_back(&self, fleet: &Fleet<'_>, waves: &[Range<usize>]) -> String {
        let mut unknown = Vec::new();
        for wave in waves.iter().rev().filter(|wave| wave.start < fleet.tried) {
            let is_over = |it: &Target<'_>| {
                state_of(self.session, Some(it.host.id)).is_ok_and(|it| !it.is_on_trial)
            };
            let all = fleet.each(&Vec::from_iter(wave.clone()), None, is_over);
            let on_trial = Vec::from_iter(
                all.into_iter().filter(|(_, is_over)| !is_over).map(|(place, _)| place),
            );
            let end = |target: &Target<'_>| self.restart(target.host, UpgradeStep::RollBack);
            for (place, ended) in fleet.each(&on_trial, Some("rolling back"), end) {
                let (host, Err(error)) = (fleet.targets[place].host, ended) else { continue };
                fleet
                    .progress
                    .step(|| line(place, fleet.targets.len(), host, &format!("{error:#}")));
                unknown.push(&host.name);
            }
        }
        if unknown.is_empty() {
            return "all hosts run their previous version".to_owned();
        }
        format!(
            "these hosts have to roll back by themselves, so check them with `hearten status`: {}",
            format::summary::names(&unknown).join(", ")
        )
    }
}

fn failed_on(host: &PeerRow) -> String {
    format!("the upgrade failed on {}", host.name)
}

fn line(place: usize, count: usize, host: &PeerRow, text: &str) -> String {
    // The text can come from another host.
    let text = format::table::indented(text, "");
    format!("[{}/{count}] {}: {}", place + 1, host.name, text.trim_end())
}
