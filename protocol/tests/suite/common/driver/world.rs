//! Carries out the outputs of the agents on simulated hosts.

use super::{Driver, Effect, id, number, sign_report_in};
use protocol::{
    agent::{DeliveryError, Input, Output, WorkOrder, voters::MemberChange},
    document::Probe,
    record::{
        ProbeResult,
        attempt_report::{AttemptReport, EvidenceSummary},
    },
    types::{id::PeerId, outcome::Outcome, time::Timestamp, verdict::Verdict},
};

impl Driver {
    pub(super) fn carry_out(&mut self, n: u64, output: Output) {
        let answer = match output {
            Output::RunCheck { check, .. } => {
                if let Some(observation) =
                    self.hosts[&n].observations.get(check.name.as_str()).cloned()
                {
                    self.post(n, Input::CheckObserved { check: check.name.clone(), observation });
                }
                let host = &self.hosts[&n];
                let (verdict, summary) = if let Probe::Alert(probe) = &check.probe {
                    host.agent.context().judge_alerts(probe, self.clock(n))
                } else {
                    let summary = host.summaries.get(check.name.as_str());
                    (
                        host.finds(check.name.as_str()),
                        summary.map_or("as it is", |it| it).to_owned(),
                    )
                };
                let details = host.details.get(check.name.as_str()).cloned().unwrap_or_default();
                Input::CheckRan { verdict, check: check.name, summary, details }
            }
            Output::Publish(report) => {
                let mut others = self.others(n);
                others.retain(|other| self.hears(*other, n));
                for other in others {
                    let signed = sign_report_in(n, report.clone(), self.ledger.format());
                    self.post(other, Input::ReportReceived(signed));
                }
                return;
            }
            // Tests set the results of the watch themselves.
            Output::Watch { .. } => return,
            Output::Suspect { peer, seen } => {
                if let Some(leader) = self.leader {
                    self.post(leader, Input::Suspected { peer, seen });
                }
                return;
            }
            Output::StepDown { .. } => {
                self.leader = None;
                self.report_raft_status();
                return;
            }
            Output::Probe { peer } => {
                let running = self
                    .queue
                    .iter()
                    .filter(|(to, input)| *to == n && matches!(input, Input::Probed { .. }));
                let is_late = running.count() >= self.probes_at_once;
                Input::Probed {
                    peer,
                    seen: if is_late { ProbeResult::NoAnswer } else { self.seen(n, peer) },
                }
            }
            Output::RequestWitnessProbe { witness, peer } => {
                let m = number(witness);
                let seen = self.hosts[&m].up.then(|| self.seen(m, peer));
                Input::WitnessAnswered { witness, peer, seen }
            }
            Output::Propose { proposal, entry } => {
                let result = if self.leader == Some(n) {
                    Ok(self.commit(entry))
                } else {
                    Err("not the leader".to_owned())
                };
                Input::Proposed { proposal, result }
            }
            Output::Forward { forwarding, entry } => {
                let allowed = protocol::ledger::record_limits::may_forward(id(n), &entry);
                let result = match (self.leader, allowed) {
                    (None, _) => Err("no leader".to_owned()),
                    (Some(_), Err(refusal)) => Ok(Err(refusal)),
                    (Some(_), Ok(())) => Ok(self.commit(entry).1),
                };
                Input::Forwarded { forwarding, result }
            }
            Output::SaveLocalStarts(starts) if self.hosts[&n].disk => {
                self.local_starts.insert(n, starts);
                Input::LocalStartsSaved(Ok(()))
            }
            Output::SaveLocalStarts(_) => Input::LocalStartsSaved(Err("no space".to_owned())),
            Output::RecordStart { incident, attempt } => {
                if !self.hosts[&n].disk {
                    return;
                }
                let first = self.host(n).started.insert((incident, attempt));
                assert!(first, "attempt {attempt} of {incident} is started twice");
                Input::StartRecorded { incident, attempt }
            }
            Output::Confirm { voter, assignment } => {
                self.to_confirm.push((n, number(voter), assignment));
                return;
            }
            Output::Execute(order) => match self.execute(&order) {
                Some(input) => input,
                None => return,
            },
            Output::TakeEvidence { incident, .. } => Input::EvidenceTaken {
                incident,
                evidence: EvidenceSummary {
                    hash: [1; 32],
                    bytes: 1,
                    taken_by: id(n),
                    items_failed: 0,
                    keepers: Vec::new(),
                },
            },
            Output::Notify { .. } if !self.channel_answers => return,
            Output::Notify { message, .. } => Input::NoticeSent {
                incident: message.incident,
                notice: message.notice,
                result: match (self.channel, self.refusing.get(message.notifier.as_str())) {
                    (Err(()), _) => Err(DeliveryError::this_time("503")),
                    (Ok(()), Some(refusal)) => Err(refusal.clone()),
                    (Ok(()), None) => Ok("200".to_owned()),
                },
            },
            Output::CheckIn(_) => Input::CheckedIn(match self.switch {
                Ok(()) => Ok(()),
                Err(()) => Err("503".to_owned()),
            }),
            // Tests look for it in the outputs.
            Output::Outdated { .. } => return,
            Output::ChangeMembers(change) => {
                self.change(change);
                Input::MembersChanged(Ok(()))
            }
        };
        self.post(n, answer);
    }

    /// Lets the voters answer whether attempts may start.
    pub(super) fn confirm(&mut self) {
        for (worker, voter, asked) in std::mem::take(&mut self.to_confirm) {
            let host = &self.hosts[&voter];
            if !host.up {
                continue;
            }
            let answer = host.agent.context().confirm(self.clock(voter), id(worker), &asked);
            let (incident, attempt) = (asked.incident, asked.attempt);
            let answer = answer.map_err(|refusal| refusal.to_string());
            let input = Input::Confirmed { voter: id(voter), incident, attempt, answer };
            self.post(worker, input);
        }
    }

    fn change(&mut self, change: MemberChange) {
        match change {
            MemberChange::AddLearner(peer, raft_id) => {
                self.learners.insert(peer, raft_id);
            }
            MemberChange::RemoveLearner(peer, _) => {
                self.learners.remove(&peer);
            }
            MemberChange::SetVoters(voters) => {
                self.learners.retain(|peer, _| !voters.contains_key(peer));
                self.voters = voters;
            }
        }
        self.report_raft_status();
    }

    fn seen(&self, witness: u64, peer: PeerId) -> ProbeResult {
        let truth =
            if self.hosts[&number(peer)].up { ProbeResult::Reached } else { ProbeResult::NoAnswer };
        let lies = self.lied_about.is_empty() || self.lied_about.contains(&number(peer));
        self.lies.get(&witness).copied().filter(|_| lies).unwrap_or(truth)
    }

    fn execute(&mut self, order: &WorkOrder) -> Option<Input> {
        let step = step_of(order);
        let effect = *self.effects.get(&step)?;
        let target = order.variables["HEARTEN_HOST"].clone();
        let outcome = match effect {
            Effect::Hangs => return None,
            Effect::Fails | Effect::Declines => Outcome::Failed,
            Effect::InVain => Outcome::Succeeded,
            Effect::HealsAll => {
                for host in self.hosts.values_mut() {
                    host.verdict = Verdict::Pass;
                    host.findings.clear();
                }
                Outcome::Succeeded
            }
            Effect::Heals => {
                let n: u64 = target.trim_start_matches("web-").parse().expect("a number");
                self.host(n).verdict = Verdict::Pass;
                if !self.hosts[&n].up {
                    self.restart(n);
                }
                Outcome::Succeeded
            }
        };
        let output = match effect {
            Effect::Fails => "no space left on device",
            Effect::Declines => "left alone: a person has to renew it",
            Effect::Heals | Effect::InVain | Effect::Hangs | Effect::HealsAll => "",
        };
        let finished_at = Timestamp::from_millis(self.now);
        let report = AttemptReport {
            outcome,
            exit_code: Some(0),
            started_at: Some(finished_at),
            finished_at,
            output: output.to_owned(),
        };
        let report = protocol::formats::attempts::read(report);
        Some(Input::Finished { incident: order.incident, attempt: order.attempt, report })
    }
}

/// Returns the name of the executed step, such as `restart` or `undo restart`.
pub(super) fn step_of(order: &WorkOrder) -> String {
    let step = &order.variables["HEARTEN_STEP"];
    match order.variables.get("HEARTEN_PART") {
        Some(part) => format!("{part} {step}"),
        None => step.clone(),
    }
}
