//! Announces this agent to the mesh: that it started or stopped, the boot id of its host, and its
//! health report. Facts are sent to the leader again until the log contains them.

use super::{Agent, BOOT_ID, Output, PendingFact, failure_detector::self_health};
use crate::{
    record::Record,
    types::{
        health_report::Report, member::MemberStatus as Running, report::ReportDetails, time::Now,
        verdict::Verdict,
    },
};
use std::time::Duration;

/// With more hosts, a report costs so much that only bad news gets one at once.
const REPORTS_ALL_MAX: usize = 16;

/// A host with more checks sends one report per second. All its sites can change together.
const CHECKS_AT_ONCE_MAX: usize = 400;

impl Agent {
    /// Overloaded hosts would otherwise add to the load by reporting it.
    pub(super) fn saves_reports(&self) -> bool {
        self.context.expected().count > REPORTS_ALL_MAX
    }

    pub(super) fn publish_result(&mut self, now: Now, verdict: Verdict, out: &mut Vec<Output>) {
        let is_long = self.own_checks().nth(CHECKS_AT_ONCE_MAX).is_some();
        let is_in_burst = is_long && now.mono < self.published.0 + Duration::from_secs(1);
        if is_in_burst || (verdict == Verdict::Pass && self.saves_reports()) {
            self.published.1 = true;
        } else {
            self.tell(now, out);
        }
    }

    /// Passing results share one report per second.
    pub(super) fn publish_waiting_results(&mut self, now: Now, out: &mut Vec<Output>) {
        let (at, is_waiting) = self.published;
        if self.context.take_path_news() || is_waiting && now.mono >= at + Duration::from_secs(1) {
            self.tell(now, out);
        }
    }

    /// Announces that this agent has started or is stopping, until the log contains it.
    pub(super) fn announce(&mut self, now: Now, out: &mut Vec<Output>) {
        let place = Some(self.context.ledger.position());
        if self.announced == place && self.stopping.is_none() {
            return;
        }
        let Some(member) = self.context.ledger.roster().member(self.context.info.id) else {
            return;
        };
        let (forwarding, record) = match self.stopping {
            // Otherwise, other repairs would have to wait until the budgets expire.
            Some(_) if self.local.is_returning() => return,
            Some(true) => (PendingFact::Leave, Record::PeerLeft { peer: self.context.info.id }),
            Some(false) if member.status() == Running::Stopped => return,
            Some(false) => (PendingFact::Stop, Record::PeerStopped { peer: self.context.info.id }),
            None if member.status() == Running::Running && *member.info() == self.context.info => {
                self.announced = place;
                self.was_announced = true;
                self.forwarded.remove(&PendingFact::Start);
                return;
            }
            None if self.context.info.is_outdated_by(member.info()) => {
                self.announced = place;
                let newest = Box::new(member.info().clone());
                out.push(Output::Outdated { newest, is_copied: self.was_announced });
                return;
            }
            None => (PendingFact::Start, Record::PeerStarted { peer: self.context.info.clone() }),
        };
        self.forward(now, forwarding, record, out);
    }

    /// Announces the boot id of this host, until the log contains it. Waits until the log knows
    /// that this agent has started.
    pub(super) fn announce_boot(&mut self, now: Now, out: &mut Vec<Output>) {
        let place = Some(self.context.ledger.position());
        if self.announced_boot == place {
            return;
        }
        let Some(boot_id) = self.facts.get(BOOT_ID) else { return };
        let member = self.context.ledger.roster().member(self.context.info.id);
        let known =
            member.filter(|member| member.info().generation == self.context.info.generation);
        if known.is_none_or(|known| known.boot_id.as_ref() == Some(boot_id)) {
            self.announced_boot = place;
            self.forwarded.remove(&PendingFact::Boot);
            return;
        }
        let record = Record::HostRebooted { peer: self.context.info.id, boot_id: boot_id.clone() };
        self.forward(now, PendingFact::Boot, record, out);
    }

    /// Creates this agent's health report and publishes it through gossip and directly to the
    /// leader.
    pub(super) fn tell(&mut self, now: Now, out: &mut Vec<Output>) {
        self.sequence += 1;
        self.published = (now.mono, false);
        let mut facts = self.facts.clone();
        if let Some(why) = self.context.self_health.why(now.mono) {
            facts.insert(self_health::FACT.to_owned(), why.to_owned());
        }
        self.reported_facts = facts.clone();
        facts.extend(self.leader.dead_man_switch.check_in_fact());
        facts.extend(self.leader.notification_queue.notification_facts());
        facts.extend(self.quorum.fact(self.context.info.id));
        facts.extend(self.context.path_facts());
        let report = Report {
            peer: self.context.info.id,
            generation: self.context.info.generation,
            sequence: self.sequence,
            checks: self.checks.states(),
            facts,
            details: ReportDetails {
                checks: self.checks.details(),
                is_quiet: self.context.pauses.is_quiet,
                risks: self.context.risks.clone(),
                changed_at: self.context.changed_at,
            },
        };
        self.context.view.keep(report.clone().into());
        out.push(Output::Publish(self.context.for_sending(report)));
    }

    /// Sends a fact to the leader, unless it was sent a moment ago. Callers repeat this until the
    /// log contains the fact.
    pub(crate) fn forward(
        &mut self,
        now: Now,
        forwarding: PendingFact,
        record: Record,
        out: &mut Vec<Output>,
    ) {
        let earlier = self.forwarded.get(&forwarding);
        if earlier.is_some_and(|it| it.due > now.mono) {
            return;
        }
        // Thousands of members would bury a busy leader in copies. A failure is still repeated at once.
        let is_relayed = self.context.ledger.is_slice();
        let wait_min = if is_relayed { crate::uplink::RELAYED_WITHIN } else { Duration::ZERO };
        let sent = earlier.copied().unwrap_or_default().sent(now.mono, wait_min);
        self.forwarded.insert(forwarding.clone(), sent);
        let entry = self.context.entry(now, record);
        out.push(Output::Forward { forwarding, entry });
    }

    pub(super) fn forwarded_back(
        &mut self,
        now: Now,
        forwarding: &PendingFact,
        result: &Result<crate::ledger::outcome::Outcome, String>,
    ) {
        if let (PendingFact::Pause(number), Ok(_answered)) = (forwarding, result) {
            self.context.pauses.logged(*number);
        }
        if let (PendingFact::LocalStart(number), Ok(_answered)) = (forwarding, result) {
            self.local_starts.logged(*number);
        }
        match result {
            // The log has accepted it, and the replica will soon show it.
            Ok(Ok(_)) => {}
            Ok(Err(_refusal)) => match forwarding {
                PendingFact::Report(incident, attempt) => {
                    self.worker.drop_report(*incident, *attempt);
                }
                PendingFact::Evidence(incident) => self.worker.drop_evidence(*incident),

                PendingFact::Start
                | PendingFact::Stop
                | PendingFact::Leave
                | PendingFact::Boot
                | PendingFact::Pause(_)
                | PendingFact::BudgetRequest(_)
                | PendingFact::BudgetReturn(_)
                | PendingFact::LocalStart(_) => {}
            },
            Err(_not_reached) => {
                if let Some(forwarded) = self.forwarded.get_mut(forwarding) {
                    forwarded.record_failure(now.mono);
                }
            }
        }
    }

    pub(crate) fn forget_forwarding(&mut self, forwarding: &PendingFact) {
        self.forwarded.remove(&forwarding.clone());
    }
}
