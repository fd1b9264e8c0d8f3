//! Simulated checks, steps and evidence. No program really runs: the scenario defines the effects.
//!
//! If an agent is killed, its programs survive in half of the cases, as on a real host. The agent's
//! next start ends them. A program always ends at its timeout, even without its agent.

use super::{
    agentless_hosts::surgeons::SurgeonId,
    event_queue::Event,
    execution::{Execution, Happened, Task, Worker},
    host::Daemon,
    state::World,
};
use crate::{
    coverage::CoverageGoal,
    invariants::AttemptKey,
    scenario::{HostAction, Moment, ScenarioAction, Who},
};
use protocol::{
    agent::{Input, Observation, Work, WorkOrder},
    document::{AlertProbe, Check, EvidenceItem, Power, Probe},
    record::{
        attempt_report::{AttemptReport, EvidenceSummary},
        local_start::LocalStart,
    },
    types::{
        id::{IncidentId, Name, PeerId},
        outcome::{Outcome, Part},
        verdict::Verdict,
    },
};
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The default duration of a step.
const TAKES: Duration = Duration::from_millis(300);

/// How long a host takes to boot.
const BOOT_TAKES: Duration = Duration::from_secs(20);

impl World<'_> {
    pub(super) fn run_check(&mut self, daemon: Daemon, due: &Check) {
        let process = self.hosts[&daemon.peer].process.as_ref();
        let scheduled = process.and_then(|it| it.agent.scheduled_check(&due.name));
        let check = &scheduled.unwrap_or(due).clone();
        if let Probe::Alert(probe) = &check.probe {
            return self.look_at_alerts(daemon, check, probe);
        }
        if check.items().is_some() {
            let own = self
                .broken
                .keys()
                .filter(|(peer, name)| *peer == daemon.peer && name.base() == check.name);
            let observation = Observation::Items(
                own.filter_map(|(_, name)| name.item().map(str::to_owned)).collect(),
            );
            let input = Input::CheckObserved { check: check.name.clone(), observation };
            self.after(Duration::from_millis(1), Event::Give(daemon, Box::new(input)));
        }
        let service = if check.name.is_remote() { check.name.base() } else { check.name.clone() };
        let service = (daemon.peer, service);
        let verdict = self.verdict_of(&service);
        let details = check.watched_service().map(|name| self.details_of(&service, name.as_str()));
        let summary = match verdict {
            _ if details.as_ref().is_some_and(|details| details.is_stopped()) => "it was stopped",
            Verdict::Pass => "it answers",
            Verdict::Warn => "it answers slowly",
            Verdict::Fail => "it does not answer",
            Verdict::Unknown => "the probe does not work",
        };
        let (check, summary) = (check.name.clone(), summary.to_owned());
        let input =
            Input::CheckRan { check, verdict, summary, details: details.unwrap_or_default() };
        let takes = self.random.millis(2, 30);
        self.after(takes, Event::Give(daemon, Box::new(input)));
    }

    /// Evaluates alerts of external systems, as they are in the agent's own ledger.
    fn look_at_alerts(&mut self, daemon: Daemon, check: &Check, probe: &AlertProbe) {
        let host = &self.hosts[&daemon.peer];
        let Some(process) = &host.process else { return };
        let (verdict, summary) = process.agent.context().judge_alerts(probe, host.now(self.time));
        let input = Input::CheckRan {
            check: check.name.clone(),
            verdict,
            summary,
            details: Default::default(),
        };
        self.after(Duration::from_millis(1), Event::Give(daemon, Box::new(input)));
    }

    pub(super) fn execute(&mut self, daemon: Daemon, order: &WorkOrder) {
        let host = &self.hosts[&daemon.peer];
        let (dies, started_at) = (host.executor_fails, host.wall(self.time));
        let power = self.power_of(order);
        // Two hosts can use the same ID for their own starts, each of which is a first attempt.
        let place = self.place(daemon.peer).and_then(|place| u32::try_from(place + 1).ok());
        let place = place.filter(|_| LocalStart::is_local_id(order.incident));
        let key = (order.incident, place.unwrap_or(order.attempt));
        let variables = &order.variables;
        let task = Task { key, variables, timeout: order.timeout, power, started_at };
        self.begin_execution(Worker::Daemon(daemon), &task, dies);
    }

    /// Starts to execute a step. Returns its duration.
    pub(super) fn begin_execution(
        &mut self,
        worker: Worker,
        task: &Task<'_>,
        dies: bool,
    ) -> Duration {
        let told = |key: &str| task.variables.get(key).map_or("", String::as_str);
        let target = self.named(told("HEARTEN_HOST"));
        // The scenario's effects apply only to the step itself. Verifying it or undoing it always
        // succeeds.
        let (incident, number) = task.key;
        let part = self.raft.truth.incidents().get(&incident).and_then(|incident| {
            Some(incident.attempts.iter().find(|attempt| attempt.number == number)?.part)
        });
        let part = part.or_else(|| self.raft.truth.budget(incident).map(|_| Part::Act));
        let part = part.or(LocalStart::is_local_id(incident).then_some(Part::Act));
        let effect =
            self.scenario.steps.iter().enumerate().filter(|_| part == Some(Part::Act)).find(
                |(index, effect)| {
                    effect.from <= self.time
                        && !self.spent_effects.contains(index)
                        && effect
                            .runbook
                            .as_ref()
                            .is_none_or(|runbook| runbook == told("HEARTEN_RUNBOOK"))
                        && effect.step == told("HEARTEN_STEP")
                        && effect.attempt.is_none_or(|attempt| attempt == number)
                        && effect.peer.is_none_or(|who| self.who(who) == Some(target))
                },
            );
        self.spent_effects
            .extend(effect.filter(|(_, effect)| effect.is_once).map(|(index, _)| index));
        let effect = effect.map(|(_, effect)| effect);
        let nothing = (Outcome::Succeeded, false, TAKES, 100);
        let (mut ends, mut helps, takes, chance) = effect.map_or(nothing, |effect| {
            (effect.ends, effect.helps, effect.takes, effect.chance_percent)
        });
        if !self.random.percent(chance) {
            (ends, helps) = (Outcome::Failed, false);
        }
        // A program that dies early may already have done its work.
        let takes = if dies {
            self.saw(CoverageGoal::ExecutorDied);
            (ends, helps) = (Outcome::Failed, helps && self.random.percent(50));
            self.random.between(Duration::ZERO, takes)
        } else {
            takes
        };
        let breaks = effect.and_then(|effect| effect.breaks.clone());
        let check = Name::parse(told("HEARTEN_CHECK")).ok();
        let check = check.map(|check| check.with_item(told("HEARTEN_ITEM")).unwrap_or(check));
        let runs_out = ends == Outcome::TimedOut || takes >= task.timeout;
        let by = worker.host();
        let execution = Execution {
            worker,
            target,
            check,
            ends,
            helps,
            breaks,
            power: task.power,
            started_at: task.started_at,
            runs_out,
        };
        self.executions.insert(task.key, execution);
        let step = told("HEARTEN_STEP").to_owned();
        let what = format!("executes \"{step}\" for {} ({incident})", self.name(target));
        self.tell(&self.name(by), &what);
        let leads = self.raft.leader == Some(by);
        let happened = Happened::Executed { key: task.key, worker: by, leads };
        self.history.push((self.time, happened));
        let lasts = if runs_out { task.timeout } else { takes };
        self.after(lasts, Event::ExecutionEnds(task.key));
        self.moment(Moment::Executing, by);
        lasts
    }

    /// Returns the host or agentless host with this name, or the first host if there is none.
    fn named(&self, name: &str) -> PeerId {
        let known = |peer: &&PeerId| self.hosts[*peer].info.name.as_str() == name;
        let known = self.order.iter().find(known).copied();
        known.or_else(|| self.agentless_host_named(name)).unwrap_or(self.order[0])
    }

    pub(super) fn execution_ends(&mut self, key: AttemptKey) {
        let Some(execution) = self.executions.remove(&key) else { return };
        let by = execution.worker.host();
        let outcome = if execution.runs_out { Outcome::TimedOut } else { execution.ends };
        let exit_code = match outcome {
            Outcome::Succeeded => Some(0),
            Outcome::Failed | Outcome::Declined => Some(1),
            Outcome::TimedOut | Outcome::Refused | Outcome::Unknown => None,
        };
        self.note(by, &format!("attempt {} of {} ends: {}", key.1, key.0, outcome.as_str()));
        self.history.push((self.time, Happened::Ended { key, outcome }));
        // The power of an agentless host is not simulated.
        let watched = self.hosts.contains_key(&execution.target);
        match execution.power.filter(|_| watched && outcome == execution.ends) {
            Some(Power::Off) if outcome == Outcome::Succeeded => self.power_off(execution.target),
            Some(Power::Reboot) if execution.helps => self.reboot(&execution),
            Some(_) | None if outcome == execution.ends && execution.helps => {
                self.repair(key, &execution);
                if let Some(check) = &execution.breaks {
                    self.break_service((execution.target, check.clone()), Verdict::Fail);
                    let what = format!("{check} breaks by it");
                    self.tell(&self.name(execution.target), &what);
                }
            }
            Some(_) | None => {}
        }
        match execution.worker {
            Worker::Daemon(worker) => {
                let report = AttemptReport {
                    outcome,
                    exit_code,
                    started_at: Some(execution.started_at),
                    finished_at: self.hosts[&worker.peer].wall(self.time),
                    output: String::new(),
                };
                let attempt = if LocalStart::is_local_id(key.0) { 1 } else { key.1 };
                let input = Input::Finished { incident: key.0, attempt, report };
                self.after(Duration::from_millis(1), Event::Give(worker, Box::new(input)));
            }
            Worker::Surgeon(surgery) => self.surgery_ends(surgery, outcome),
        }
        self.moment(Moment::Finished, by);
    }

    /// Returns the effect of an order on its target's power: the action of a fence, or a reboot if
    /// the step requires one.
    fn power_of(&self, order: &WorkOrder) -> Option<Power> {
        if let Work::Fence { power, .. } = order.work {
            return Some(power);
        }
        let incident = self.raft.truth.incidents().get(&order.incident)?;
        let attempt = incident.attempts.iter().find(|given| given.number == order.attempt)?;
        let step = incident.step(attempt.step).filter(|_| attempt.part == Part::Act)?;
        step.reboot.then_some(Power::Reboot)
    }

    /// Reboots the target. Afterwards, the problem is solved.
    fn reboot(&mut self, execution: &Execution) {
        self.power_off(execution.target);
        if let Some(check) = &execution.check {
            self.broken.remove(&(execution.target, check.clone()));
        }
        self.left_alone.remove(&execution.target);
        if let Some(place) = self.place(execution.target) {
            let start = ScenarioAction::Host(Who::Peer(place), HostAction::Start);
            self.after(BOOT_TAKES, Event::Action(Box::new(start)));
        }
    }

    fn repair(&mut self, key: AttemptKey, execution: &Execution) {
        if self.alert_is_mended(execution) {
            return;
        }
        match &execution.check {
            Some(check) => {
                self.restart_service((execution.target, check.clone()), key);
                // All hosts see the same service.
                let known = self.raft.truth.documents().check(check);
                if known.is_some_and(|known| known.from.is_some()) {
                    self.broken.retain(|(_, name), _| name != check);
                }
                self.note(execution.target, &format!("{check} works again"));
            }
            None => {
                self.left_alone.remove(&execution.target);
                self.start(execution.target);
            }
        }
    }

    /// Ends a host's programs: all of them if `all`, otherwise each with a probability of 50 %.
    pub(super) fn end_executions(&mut self, peer: PeerId, all: bool) {
        let under_way: Vec<AttemptKey> = self
            .executions
            .iter()
            .filter(|(_, execution)| execution.worker.host() == peer)
            .map(|(key, _)| *key)
            .collect();
        for key in under_way {
            if all || self.random.percent(50) {
                self.executions.remove(&key);
                self.note(peer, &format!("attempt {} of {} dies with it", key.1, key.0));
            }
        }
    }

    /// Ends the script of a surgeon that died. If `has_done`, the script had already done its work.
    pub(super) fn end_surgery(&mut self, agentless_host: PeerId, who: &SurgeonId, has_done: bool) {
        let is_its = |execution: &Execution| match &execution.worker {
            Worker::Surgeon(surgery) => surgery.turn.who == *who,
            Worker::Daemon(_) => false,
        };
        let under_way = self.executions.iter().find(|(_, execution)| is_its(execution));
        let Some((key, execution)) = under_way.map(|(key, one)| (*key, one.clone())) else {
            return;
        };
        self.executions.remove(&key);
        self.note(agentless_host, &format!("attempt {} of {} dies with it", key.1, key.0));
        if has_done && execution.helps {
            self.repair(key, &execution);
        }
    }

    pub(super) fn take_evidence(
        &mut self,
        daemon: Daemon,
        incident: IncidentId,
        items: &[EvidenceItem],
    ) {
        let mut takes = Duration::ZERO;
        for item in items {
            takes += self.random.millis(10, 400).min(item.timeout);
        }
        // With random faults, evidence is sometimes lost. The repair then waits for the deadline.
        let is_lost = self.scenario.chaos.is_some() && self.random.percent(3);
        if !is_lost {
            self.after(takes, Event::EvidenceReady(daemon, incident));
        }
    }

    pub(super) fn evidence_ready(&mut self, daemon: Daemon, incident: IncidentId) {
        let evidence = EvidenceSummary {
            hash: Sha256::digest(incident.to_string()).into(),
            bytes: 1_000,
            taken_by: daemon.peer,
            items_failed: 0,
            keepers: Vec::new(),
        };
        self.give(daemon, Input::EvidenceTaken { incident, evidence });
    }
}
